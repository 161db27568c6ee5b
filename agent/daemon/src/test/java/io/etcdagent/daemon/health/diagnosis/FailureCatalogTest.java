package io.etcdagent.daemon.health.diagnosis;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertTrue;

import io.etcdagent.daemon.host.systemd.LogLine;
import io.etcdagent.daemon.testing.ClusterFixture;
import io.etcdagent.protocol.DiagnosisId;
import io.etcdagent.protocol.DiagnosisReport.RecoveryAdvice;
import io.etcdagent.protocol.NextStep;
import io.etcdagent.protocol.Reason;
import java.io.IOException;
import java.io.InputStream;
import java.nio.charset.StandardCharsets;
import java.util.List;
import java.util.Objects;
import java.util.Optional;
import java.util.Set;
import java.util.TreeSet;
import java.util.stream.Collectors;
import java.util.stream.Stream;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.MethodSource;

/** Checks the catalog against log lines from etcd 3.3 to 3.6. */
final class FailureCatalogTest {

    /** A log line and the diagnosis that it indicates. */
    record LogSample(String id, String version, String line) {
        static LogSample parse(String row) {
            String[] fields = row.split(" ", 3);
            return new LogSample(fields[0], fields[1], fields[2]);
        }
    }

    static List<LogSample> samples() throws IOException {
        return rows("log-samples.txt").map(LogSample::parse).toList();
    }

    static List<String> nearMisses() throws IOException {
        return rows("near-misses.txt").toList();
    }

    static List<Failure> failures() {
        return FailureCatalog.ALL;
    }

    private static Stream<String> rows(String resource) throws IOException {
        try (InputStream stream =
                Objects.requireNonNull(FailureCatalogTest.class.getResourceAsStream(resource), resource)) {
            return new String(stream.readAllBytes(), StandardCharsets.UTF_8)
                    .lines()
                    .filter(row -> !row.startsWith("#"));
        }
    }

    @ParameterizedTest
    @MethodSource("samples")
    void findLogMatch_sampleLine_matchesExpectedFailure(LogSample sample) {
        Optional<String> actualId = findFailureId(sample.line())
                .or(
                        () -> EvidenceFixture.diagnose(EvidenceFixture.crashLooping(3, 1)
                                        .withLog(sample.line())
                                        .evidence())
                                .reasons()
                                .stream()
                                .findFirst()
                                .map(Reason::id));
        assertEquals(Optional.of(sample.id()), actualId);
    }

    @ParameterizedTest
    @MethodSource("nearMisses")
    void findLogMatch_nearMiss_returnsEmpty(String line) {
        assertEquals(Optional.empty(), findFailureId(line));
    }

    private static Optional<String> findFailureId(String line) {
        return FailureCatalog.findLogMatch(LogLine.parse(line), true)
                .map(match -> match.failure().id().wireName());
    }

    @ParameterizedTest
    @MethodSource("failures")
    void failure_hasLogSamplesFromSeveralVersionsOrProofConditions(Failure failure) throws IOException {
        Set<String> versions = samples().stream()
                .filter(sample -> sample.id().equals(failure.id().wireName()))
                .map(LogSample::version)
                .collect(Collectors.toCollection(TreeSet::new));
        assertTrue(
                failure.logPatterns().isEmpty() || versions.size() > 1,
                failure.id().wireName());
        assertFalse(
                failure.logPatterns().isEmpty() && failure.proof().isEmpty(),
                "neither a log pattern nor a proof: " + failure.id().wireName());
        assertFalse(failure.preconditions().isEmpty(), "a log line requires a precondition");
    }

    @ParameterizedTest
    @MethodSource("failures")
    void failure_hasCompleteSentencesAndAdvice(Failure failure) {
        assertTrue(
                failure.id().wireName().matches("[a-z0-9]+(-[a-z0-9]+)*"),
                failure.id().wireName());
        Evidence evidence = EvidenceFixture.of(3).evidence();
        for (String sentence : List.of(failure.description().apply(evidence), failure.warning())) {
            assertTrue(sentence.matches("(?:[A-Z{]|etcd|systemd).*\\."), sentence);
        }
        assertTrue(failure.explanation() == null || failure.explanation().endsWith("."), failure.explanation());
        assertTrue(!failure.retry() || !failure.advice().isEmpty(), failure.id().wireName());
        Stream.concat(
                        Stream.of(
                                        failure.description().apply(evidence),
                                        Objects.requireNonNullElse(failure.explanation(), ""),
                                        failure.warning())
                                .map(evidence::expand),
                        failure.advice().stream()
                                .flatMap(advice -> advice.steps(evidence).stream())
                                .map(ClusterFixture.SPELLING::spell)
                                .map(NextStep::text))
                .forEach(text -> assertFalse(text.matches(".*[{}].*"), text));
    }

    @Test
    void ids_areUniqueAndIncludeRecoverableFailures() {
        List<DiagnosisId> ids = FailureCatalog.ALL.stream().map(Failure::id).toList();
        assertEquals(ids.size(), Set.copyOf(ids).size(), ids.toString());
        List<DiagnosisId> recoverable = FailureCatalog.ALL.stream()
                .filter(failure -> failure.recovery() == RecoveryAdvice.RECOMMENDED)
                .map(Failure::id)
                .toList();
        assertTrue(
                recoverable.containsAll(List.of(DiagnosisId.ROLLED_BACK, DiagnosisId.WIPED, DiagnosisId.REMOVED)),
                recoverable.toString());
    }
}
