package io.etcdagent.daemon;

import static java.nio.charset.StandardCharsets.UTF_8;
import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertTrue;

import com.code_intelligence.jazzer.junit.FuzzTest;
import io.etcdagent.daemon.api.Samples;
import io.etcdagent.daemon.backup.LatestBackupTracker.LatestBackupRecord;
import io.etcdagent.daemon.cluster.assessment.RebuildRecord;
import io.etcdagent.daemon.cluster.coordination.CoordinationException.UnsupportedFormatException;
import io.etcdagent.daemon.cluster.coordination.InvalidValueScanner.Section;
import io.etcdagent.daemon.cluster.coordination.Keys;
import io.etcdagent.daemon.cluster.coordination.StoredFormat;
import io.etcdagent.daemon.cluster.coordination.VersionedJson;
import io.etcdagent.daemon.cluster.view.HighWaterMarks.Acceptance;
import io.etcdagent.daemon.cluster.view.HighWaterMarks.Loss;
import io.etcdagent.daemon.cluster.view.HighWaterMarks.Mark;
import io.etcdagent.daemon.cluster.view.HighWaterMarks.PersistedState;
import io.etcdagent.daemon.config.KeySpace;
import io.etcdagent.daemon.etcd.model.KeyValue;
import io.etcdagent.daemon.health.diagnosis.FindingExchange;
import io.etcdagent.daemon.rollout.PreflightSurvey;
import io.etcdagent.daemon.rollout.RolloutStore.CurrentPointer;
import io.etcdagent.daemon.rollout.StoredRollouts;
import io.etcdagent.daemon.space.DiskSpaceReports.Report;
import io.etcdagent.daemon.testing.FakeTime;
import io.etcdagent.protocol.AgentView;
import io.etcdagent.protocol.OperationKind;
import io.etcdagent.protocol.Phase;
import java.time.Instant;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.regex.Matcher;
import java.util.regex.Pattern;
import java.util.stream.Collectors;
import java.util.stream.Stream;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.EnumSource;
import org.junit.jupiter.params.provider.MethodSource;

/**
 * Fuzzes every value under the agents' prefix. A value must either be usable, or be rejected with a short message that
 * does not include the value.
 */
final class KeySpaceFuzzTest {

    private static final String NOW = "2026-11-23T12:00:00Z";
    private static final Keys KEYS = new Keys("/p");
    private static final List<Section> SECTIONS =
            KeySpace.sections(KEYS, new FakeTime(System::nanoTime, () -> Instant.parse(NOW)));

    private static final Mark HIGH_MARK = new Mark(2, 90, NOW);
    private static final Loss LOSS = new Loss("a1", "m1", HIGH_MARK, new Mark(2, 50, NOW), "h1", null);
    private static final Acceptance ACCEPTED = new Acceptance(1, "c2", "c1", List.of("a1"), "uid 0", "restored");

    private static final Pattern MESSAGE = Pattern.compile("[\\x20-\\x7e]{1,200}");
    private static final String MARKER = "untrusted";

    /** Matches a JSON string, a number, or a non-nested array or object. */
    private static final Pattern TOKEN =
            Pattern.compile("(?=(\"[^\"]*\"(?=[:,}\\]])|(?<=:)-?\\d+|\\[[^\\[\\]]*]|\\{[^{}]*}))");

    private static final List<String> HOSTILE_TOKENS = List.of(
            "null", "-1", "9223372036854775807", "1e999", "\"\"", "\"" + MARKER + "\\u0000\"", "{}", "[null]", "[{}]");

    /** A key with a valid value. */
    enum Target {
        DISRUPTION(
                KEYS.disruption(),
                StoredFormat.DISRUPTION,
                Samples.disruption("op-1", OperationKind.STOP, Phase.STOP, NOW)),
        LOCK(
                KEYS.restartLockQueue() + "1",
                StoredFormat.LOCK_CLAIM,
                Samples.disruption("op-1", OperationKind.RESTART, Phase.QUEUE, NOW)),
        AGENT(
                KEYS.agents() + "a1",
                StoredFormat.REGISTRATION,
                new AgentView("a1", "m1", "h1", "0.1.0", NOW, Map.of("guard", "on"), List.of("disk-free"))),
        ROLLOUT(KEYS.rollout("r1"), StoredRollouts.sample("r1")),
        PREVIOUS_ROLLOUT(KEYS.rollout("r1"), StoredRollouts.PREVIOUS_WITH_STEPS),
        PREFLIGHT(
                KEYS.preflightAnswers() + "a1",
                StoredFormat.PREFLIGHT_ANSWER,
                new PreflightSurvey.Answer(
                        1, new PreflightSurvey.Blocker("NO_DATA", List.of("data-dir"), true), false, false, "OFFLINE")),
        CURRENT_ROLLOUT(KEYS.currentRollout(), StoredFormat.CURRENT_ROLLOUT, new CurrentPointer("r1")),
        HIGH_WATER(
                KEYS.highWaterMarks() + "a1",
                StoredFormat.HIGH_WATER_RECORD,
                new PersistedState("c1", "a1", "i1", HIGH_MARK, HIGH_MARK, List.of(LOSS), LOSS, ACCEPTED)),
        ACCEPTANCE(KEYS.highWaterMarks() + "accepted", StoredFormat.ROLLBACK_ACCEPTANCE, ACCEPTED),
        DISK_SPACE(KEYS.diskSpaceReports() + "a1", StoredFormat.DISK_SPACE, new Report(1)),
        FINDING(
                KEYS.findings() + "a1",
                StoredFormat.FINDINGS,
                new FindingExchange.Published(
                        "down",
                        List.of("b2"),
                        1,
                        "wiped",
                        "recover",
                        1,
                        "host1",
                        List.of("ETCD_NAME"),
                        List.of(new FindingExchange.Entry("changed", List.of(), 0, "", "none", List.of("unit:"))))),
        LATEST_BACKUP(
                KEYS.latestBackup(),
                StoredFormat.LATEST_BACKUP,
                new LatestBackupRecord("a1", "m1", "h1", "etcd.db", NOW, 1)),
        REBUILD(KEYS.rebuild(), StoredFormat.REBUILD_RECORD, new RebuildRecord("c1", 1, 1, "c0", null));

        private final String key;
        private final String sample;

        Target(String key, StoredFormat format, Record sample) {
            this(key, VersionedJson.write(format, sample));
        }

        Target(String key, String sample) {
            this.key = key;
            this.sample = sample;
        }

        private Section section() {
            return SECTIONS.stream()
                    .filter(section -> key.startsWith(section.key()))
                    .findFirst()
                    .orElseThrow();
        }

        /** Returns the reason why the value is rejected, or an empty string if it is valid. */
        private String read(String value) {
            KeyValue entry = new KeyValue(key, value, 1, 1, 1);
            try {
                section().reader().read(entry);
            } catch (UnsupportedFormatException e) {
                assertTrue(MESSAGE.matcher(e.getMessage()).matches(), e::getMessage);
                return e.getMessage();
            }
            if (this == ROLLOUT || this == PREVIOUS_ROLLOUT) {
                StoredRollouts.exercise(entry);
            }
            return "";
        }
    }

    @Test
    void targets_coverEverySection() {
        assertEquals(
                Set.copyOf(SECTIONS),
                Stream.of(Target.values()).map(Target::section).collect(Collectors.toSet()));
    }

    @ParameterizedTest
    @EnumSource
    void read_eachTokenReplaced_isUsableOrRejected(Target target) {
        String sample = target.sample;
        assertEquals("", target.read(sample));
        Matcher token = TOKEN.matcher(sample);
        while (token.find()) {
            for (String replacement : HOSTILE_TOKENS) {
                String reason =
                        target.read(sample.substring(0, token.start(1)) + replacement + sample.substring(token.end(1)));
                assertFalse(reason.contains(MARKER), reason);
            }
        }
    }

    static Stream<byte[]> seeds() {
        return Stream.of(Target.values()).map(target -> target.sample.getBytes(UTF_8));
    }

    /**
     * Reads each input as every type of value, because Jazzer can run only one fuzz test per JVM. Without {@code
     * JAZZER_FUZZ}, only the seeds are replayed. To run coverage-guided fuzzing, optionally for a single {@link Target}:
     * <pre>
     * JAZZER_FUZZ=1 mvn verify -pl agent/daemon -am -DexcludedGroups=none -Dsurefire.failIfNoSpecifiedTests=false \
     * -Dtest=KeySpaceFuzzTest#read_arbitraryBytes_isUsableOrRejected -Djazzer.max_duration=10m -Dfuzz.target=ROLLOUT
     * </pre>
     */
    @Tag("long")
    @Timeout(4 * 3600)
    @MethodSource("seeds")
    @FuzzTest
    void read_arbitraryBytes_isUsableOrRejected(byte[] input) {
        String selected = System.getProperty("fuzz.target");
        for (Target target : selected == null ? List.of(Target.values()) : List.of(Target.valueOf(selected))) {
            target.read(new String(input, UTF_8));
        }
    }
}
