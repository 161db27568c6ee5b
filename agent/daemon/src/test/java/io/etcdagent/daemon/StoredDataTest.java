package io.etcdagent.daemon;

import static java.util.Objects.requireNonNull;
import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertNotEquals;
import static org.junit.jupiter.api.Assertions.assertNotNull;
import static org.junit.jupiter.api.Assertions.assertTrue;
import static org.junit.jupiter.api.Assertions.fail;

import com.google.gson.JsonElement;
import com.google.gson.JsonNull;
import com.google.gson.JsonParser;
import io.etcdagent.daemon.backup.BackupFiles;
import io.etcdagent.daemon.backup.BackupNotes;
import io.etcdagent.daemon.backup.LatestBackupTracker;
import io.etcdagent.daemon.cluster.assessment.KnownDamage;
import io.etcdagent.daemon.cluster.assessment.RebuildRecord;
import io.etcdagent.daemon.cluster.coordination.CoordinationException;
import io.etcdagent.daemon.cluster.coordination.DisruptionRecord;
import io.etcdagent.daemon.cluster.coordination.DisruptionRecord.Disruption;
import io.etcdagent.daemon.cluster.coordination.InvalidValueScanner.Section;
import io.etcdagent.daemon.cluster.coordination.Keys;
import io.etcdagent.daemon.cluster.coordination.StoredFormat;
import io.etcdagent.daemon.cluster.coordination.VersionedJson;
import io.etcdagent.daemon.cluster.history.DivergenceDetector;
import io.etcdagent.daemon.cluster.probe.MemberCache;
import io.etcdagent.daemon.cluster.view.HighWaterMarks;
import io.etcdagent.daemon.cluster.view.HighWaterMarks.PersistedState;
import io.etcdagent.daemon.cluster.view.NodeIdentity;
import io.etcdagent.daemon.config.KeySpace;
import io.etcdagent.daemon.etcd.model.KeyValue;
import io.etcdagent.daemon.etcd.model.MemberId;
import io.etcdagent.daemon.etcd.settings.StoredLastRun;
import io.etcdagent.daemon.health.diagnosis.FindingExchange;
import io.etcdagent.daemon.health.report.IncidentHistory;
import io.etcdagent.daemon.host.files.AtomicFile;
import io.etcdagent.daemon.host.files.DataDirectory;
import io.etcdagent.daemon.host.files.Volumes;
import io.etcdagent.daemon.host.time.SystemTime;
import io.etcdagent.daemon.host.time.Time;
import io.etcdagent.daemon.operation.comparison.DependentServices;
import io.etcdagent.daemon.operation.comparison.ResultCheck;
import io.etcdagent.daemon.operation.engine.OperationHistory;
import io.etcdagent.daemon.operation.engine.StoredOperations;
import io.etcdagent.daemon.operation.preflight.MemberSetup;
import io.etcdagent.daemon.operation.preflight.PendingRestartCheck;
import io.etcdagent.daemon.operation.state.FileOperationStore;
import io.etcdagent.daemon.operation.state.OperationCheckpoint;
import io.etcdagent.daemon.operation.state.OperationStore;
import io.etcdagent.daemon.restore.RestoredData;
import io.etcdagent.daemon.rollout.PreflightSurvey;
import io.etcdagent.daemon.rollout.Rollout;
import io.etcdagent.daemon.rollout.RolloutHistory;
import io.etcdagent.daemon.rollout.RolloutStore;
import io.etcdagent.daemon.rollout.StoredRollouts;
import io.etcdagent.daemon.space.DiskSpaceReports;
import io.etcdagent.daemon.testing.FakeUnit;
import io.etcdagent.daemon.testing.TestConnections;
import io.etcdagent.daemon.undelete.UndeleteHistory;
import io.etcdagent.protocol.AgentView;
import io.etcdagent.protocol.HistoryEntry;
import io.etcdagent.protocol.IncidentKind;
import io.etcdagent.protocol.OperationKind;
import io.etcdagent.protocol.OperationState;
import io.etcdagent.protocol.OperationView;
import io.etcdagent.protocol.Phase;
import io.etcdagent.protocol.RequestKind;
import io.etcdagent.protocol.RequestOutcome;
import io.etcdagent.protocol.RolloutState;
import io.etcdagent.protocol.RolloutView;
import io.etcdagent.protocol.RolloutView.RolloutMemberState;
import io.etcdagent.protocol.json.Messages;
import java.io.IOException;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.TreeSet;
import java.util.function.Function;
import java.util.stream.Stream;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.MethodSource;

/**
 * Opens what real agents of each release have stored. A change that fails here loses data in an upgrade, often with no
 * more than a warning in the log, so give the format a reader for the old content and leave the captures alone.
 *
 * <p>{@code agent/host-tests/suites/stored.sh} has made them. Each {@code stored/RELEASE/MOMENT} has one host's {@code
 * state} directory, the agent's files in etcd's {@code data} directory, and {@code keys.tsv} if a member was running.
 */
class StoredDataTest {
    private static final String HOST_WAS_ASKED = "Opening a file must not ask the host";

    private static final Path CAPTURES = Path.of("src/test/resources/stored");
    private static final Keys KEYS = new Keys("/etcd-agent");
    private static final Time TIME = new SystemTime();

    /** A versioned format, with a pattern for the names of its files or keys. */
    private record Format(String names, StoredFormat format, Class<? extends Record> type) {

        Record read(String name, String json) throws CoordinationException {
            return format == StoredFormat.ROLLOUT
                    ? StoredRollouts.read(new KeyValue(name, json, 1, 1, 0))
                    : VersionedJson.read(json, format, type, name);
        }
    }

    /** What an agent has moved aside when it changed clusters. */
    private static final String OF_FORMER_CLUSTER = "(\\.cluster-.*)?";

    private static final List<Format> FORMATS = List.of(
            new Format("/etcd-agent/lock/restart/.*", StoredFormat.LOCK_CLAIM, Disruption.class),
            new Format("/etcd-agent/disruption", StoredFormat.DISRUPTION, Disruption.class),
            new Format("/etcd-agent/agents/.*", StoredFormat.REGISTRATION, AgentView.class),
            new Format("/etcd-agent/rollouts/\\d.*", StoredFormat.ROLLOUT, Rollout.class),
            new Format("/etcd-agent/rollouts/current", StoredFormat.CURRENT_ROLLOUT, RolloutStore.CurrentPointer.class),
            new Format("/etcd-agent/preflight/.*", StoredFormat.PREFLIGHT_ANSWER, PreflightSurvey.Answer.class),
            new Format("/etcd-agent/high-water/\\p{XDigit}+", StoredFormat.HIGH_WATER_RECORD, PersistedState.class),
            new Format(
                    "/etcd-agent/high-water/accepted",
                    StoredFormat.ROLLBACK_ACCEPTANCE,
                    HighWaterMarks.Acceptance.class),
            new Format(
                    "/etcd-agent/backup/latest",
                    StoredFormat.LATEST_BACKUP,
                    LatestBackupTracker.LatestBackupRecord.class),
            new Format("/etcd-agent/disk-space/.*", StoredFormat.DISK_SPACE, DiskSpaceReports.Report.class),
            new Format("/etcd-agent/findings/.*", StoredFormat.FINDINGS, FindingExchange.Published.class),
            new Format("/etcd-agent/rebuild", StoredFormat.REBUILD_RECORD, RebuildRecord.class),
            new Format("state/operation.json", StoredFormat.CHECKPOINT, OperationCheckpoint.class),
            new Format("state/operations/.*", StoredFormat.OPERATION_HISTORY, OperationHistory.SavedOperation.class),
            new Format("state/rollouts.json", StoredFormat.ROLLOUT_HISTORY, RolloutHistory.SavedRollouts.class),
            new Format("state/incidents.json", StoredFormat.INCIDENTS, IncidentHistory.SavedIncidents.class),
            new Format(
                    "state/members.json" + OF_FORMER_CLUSTER, StoredFormat.MEMBERS, MemberCache.PersistedMembers.class),
            new Format("state/high-water.json" + OF_FORMER_CLUSTER, StoredFormat.HIGH_WATER_FILE, PersistedState.class),
            new Format("state/baseline.json", StoredFormat.BASELINE, PendingRestartCheck.Baseline.class),
            new Format("state/dependents.json", StoredFormat.DEPENDENTS, DependentServices.SavedServices.class),
            new Format("state/divergence.json", StoredFormat.DIVERGENCE, DivergenceDetector.Saved.class),
            new Format("state/last-good.json", StoredFormat.LAST_GOOD, MemberSetup.class),
            new Format("state/undeletes.json", StoredFormat.UNDELETE_HISTORY, UndeleteHistory.SavedUndeletes.class),
            new Format("state/backups.json", StoredFormat.BACKUP_NOTES, BackupNotes.Saved.class),
            new Format("state/before.json", StoredFormat.BEFORE, ResultCheck.Saved.class),
            new Format("state/damage.json", StoredFormat.DAMAGE, KnownDamage.Damage.class),
            new Format("state/rebuild.json", StoredFormat.REBUILD_FILE, RebuildRecord.class),
            new Format(
                    "data/staged-by-etcd-agent/manifest.json",
                    StoredFormat.REBUILD_MANIFEST,
                    RestoredData.RebuildManifest.class));

    /** The patterns of the names without a versioned format, each with the test that opens it, or the reason for none. */
    private static final List<String> UNVERSIONED = List.of(
            "state/last-run.json", // lastRun_…
            "state/(ended-rollouts|data-volumes|backup-volumes|backups/etcd-.*\\.db)", // idleHost_…
            "data/(\\.touch/rebuild-on-.*|staged-by-etcd-agent/old-data-moved)", // restore_…
            "state/backups/rehearsal", // only the rehearsal hook reads it
            "state/agent.lock", // has no content
            "/etcd-agent/preflight-request"); // only its revision matters for a restart

    /** The fields that a release has stored and that are deliberately not written back as they were. */
    private static final Map<String, Set<String>> RETIRED_FIELDS = Map.of(
            "0.5.0",
            Set.of(
                    // Told the files of 0.4.0 apart, and is always true.
                    "OPERATION_HISTORY.listed",
                    // A rollout now pauses at its first failure.
                    "ROLLOUT.view.failureBudget",
                    // The phase "hook" is now named "stopped"; see maintenance_….
                    "DISRUPTION.phase"));

    @TempDir
    Path directory;

    static List<String> releases() throws IOException {
        return list(CAPTURES);
    }

    static List<String> moments() throws IOException {
        List<String> moments = new ArrayList<>();
        for (String release : releases()) {
            list(CAPTURES.resolve(release)).forEach(moment -> moments.add(release + "/" + moment));
        }
        return moments;
    }

    @Test
    void captures_includeSupportedReleasesAndEveryListedFormat() throws IOException {
        List<String> names = new ArrayList<>();
        for (String moment : moments()) {
            contents(CAPTURES.resolve(moment)).forEach(stored -> names.add(stored.getKey()));
        }

        assertTrue(releases().containsAll(List.of("0.5.0", "0.6.0", "0.7.0")));
        assertEquals(
                List.of(),
                Stream.concat(FORMATS.stream().map(Format::names), UNVERSIONED.stream())
                        .filter(pattern -> names.stream().noneMatch(name -> name.matches(pattern)))
                        .toList());
    }

    @ParameterizedTest
    @MethodSource("releases")
    void everyFileAndKey_readAndWritten_losesNothing(String release) throws Exception {
        Set<String> lost = new TreeSet<>();
        for (String moment : list(CAPTURES.resolve(release))) {
            for (Map.Entry<String, String> stored :
                    contents(CAPTURES.resolve(release).resolve(moment))) {
                String name = stored.getKey();
                if (UNVERSIONED.stream().anyMatch(name::matches)) {
                    continue;
                }
                Format format = formatOf(name);
                String written = VersionedJson.write(format.format(), format.read(name, stored.getValue()));
                collectLost(format.format().name(), parse(stored.getValue()), parse(written), lost);
            }
        }

        assertEquals(RETIRED_FIELDS.getOrDefault(release, Set.of()), lost);
    }

    @ParameterizedTest
    @MethodSource("moments")
    void everyKey_isValid(String moment) throws Exception {
        List<Section> sections = KeySpace.sections(KEYS, TIME);
        for (KeyValue entry : keys(CAPTURES.resolve(moment))) {
            if (!entry.key().equals(KEYS.preflightRequest())) {
                sections.stream()
                        .filter(section -> entry.key().startsWith(section.key()))
                        .findFirst()
                        .orElseThrow(() -> new AssertionError("No agent reads " + entry.key()))
                        .reader()
                        .read(entry);
            }
        }
    }

    @ParameterizedTest
    @MethodSource("moments")
    void stateDirectory_openedByItsOwners_hasNothingMovedAsideOrSkipped(String moment) throws Exception {
        Path state = open(moment);
        List<String> files = list(state);
        FakeUnit unit = new FakeUnit();

        try (TestConnections connections = TestConnections.plain()) {
            new DivergenceDetector(connections, state, TIME).close();
        }
        var unusedServices = new DependentServices(unit, state.resolve("dependents.json"), Duration.ZERO, TIME);
        var unusedCheck =
                new PendingRestartCheck(unit, () -> fail(HOST_WAS_ASKED), pid -> fail(HOST_WAS_ASKED), state, TIME);
        var unusedIncidents = incidents(state);
        var unusedRollouts = StoredRollouts.history(state.resolve("rollouts.json"));
        var unusedMarks = HighWaterMarks.stateFile(state).read(PersistedState::marks);
        var unusedSetup = MemberSetup.lastGoodFile(state).read(Function.identity());

        assertEquals(
                3, new MemberCache(state, TIME).list().orElseThrow().members().size());
        assertNotNull(checkpoint(state));
        Path operations = state.resolve("operations");
        assertEquals(list(operations).size(), StoredOperations.read(operations).size());
        assertEquals(files, list(state));
    }

    @ParameterizedTest
    @MethodSource("moments")
    void lastRun_loaded_losesNothing(String moment) throws IOException {
        Path state = open(moment);
        Set<String> lost = new TreeSet<>();

        collectLost(
                "",
                parse(Files.readString(state.resolve("last-run.json"))),
                parse(Messages.toJson(StoredLastRun.load(state))),
                lost);

        assertEquals(Set.of(), lost);
        assertEquals(
                "/var/lib/etcd/default", StoredLastRun.load(state).variables().get("ETCD_DATA_DIR"));
    }

    @ParameterizedTest
    @MethodSource("releases")
    void maintenance_ofAnyKind_isStillInProgress(String release) throws Exception {
        Map<String, OperationKind> kinds = Map.of(
                "maintenance", OperationKind.STOP,
                "command", OperationKind.STOP_FOR_COMMAND,
                "reboot", OperationKind.REBOOT_LOCK);
        for (Map.Entry<String, OperationKind> kind : kinds.entrySet()) {
            String moment = release + "/" + kind.getKey();
            OperationCheckpoint checkpoint = checkpoint(open(moment));
            Disruption record = DisruptionRecord.FORMAT.read(key(moment, KEYS.disruption()));

            assertEquals(kind.getValue(), checkpoint.kind());
            assertEquals(OperationState.RUNNING, checkpoint.state());
            assertEquals(Phase.STOPPED, checkpoint.phase());
            assertEquals(Phase.STOPPED, record.phase());
            assertEquals(checkpoint.operationId(), record.operation());
            assertEquals("host1", record.memberName());
        }
        assertEquals(
                List.of("indirect.service", "part.service", "requiring.service"),
                file(release + "/maintenance", "state/dependents.json", DependentServices.SavedServices.class)
                        .names());
    }

    @ParameterizedTest
    @MethodSource("releases")
    void rollout_atSecondMember_isStillRunning(String release) throws Exception {
        String moment = release + "/rollout";
        String id = VersionedJson.readStrict(
                        key(moment, KEYS.currentRollout()).value(),
                        StoredFormat.CURRENT_ROLLOUT,
                        RolloutStore.CurrentPointer.class,
                        moment)
                .id();
        Rollout rollout = StoredRollouts.read(key(moment, KEYS.rollout(id)));
        OperationCheckpoint checkpoint = checkpoint(open(moment));

        assertEquals(RolloutState.RUNNING, rollout.view().state());
        assertEquals("new certificates", rollout.view().reason());
        assertEquals(
                List.of(RolloutMemberState.SUCCEEDED, RolloutMemberState.RUNNING, RolloutMemberState.PENDING),
                rollout.view().members().stream()
                        .map(RolloutView.RolloutMemberView::state)
                        .toList());
        assertEquals(OperationKind.RESTART, checkpoint.kind());
        assertEquals(checkpoint.memberId(), rollout.view().members().get(1).id());
        assertEquals(checkpoint.previousInvocationId(), rollout.invocationId());
    }

    @ParameterizedTest
    @MethodSource("releases")
    void rollbackAndDivergence_areStillKnown(String release) throws Exception {
        Path state = open(release + "/rollback");
        PersistedState marks =
                HighWaterMarks.stateFile(state).read(Function.identity()).orElseThrow();
        MemberId local = new MemberCache(state, TIME).localId().orElseThrow();
        DivergenceDetector.Saved divergence =
                file(release + "/divergence", "state/divergence.json", DivergenceDetector.Saved.class);

        assertTrue(marks.reportsRollbackOf(local));
        assertTrue(marks.rollbacks().get(0).actual().index() < marks.localMark().index());
        assertEquals(List.of(checkpoint(open(release + "/recover")).memberId()), divergence.diverged());
        assertTrue(divergence.majority().contains(local.hex()));
    }

    @ParameterizedTest
    @MethodSource("releases")
    void recovery_pastPointOfNoReturn_keepsItsPlan(String release) throws Exception {
        OperationCheckpoint checkpoint = checkpoint(open(release + "/recover"));
        Disruption record = DisruptionRecord.FORMAT.read(key(release + "/recover", KEYS.disruption()));
        FindingExchange.Published finding = FindingExchange.FORMAT.read(
                key(release + "/lost-data", KEYS.finding(MemberId.parse(checkpoint.memberId()))));

        assertEquals(
                List.of("down", "wiped", "recover"), List.of(finding.symptom(), finding.detail(), finding.action()));
        assertEquals(OperationKind.RECOVER, checkpoint.kind());
        assertEquals(
                checkpoint.memberId(), requireNonNull(checkpoint.replacement()).removedId());
        assertEquals(record.memberId(), requireNonNull(checkpoint.replacement()).addedId());
    }

    @ParameterizedTest
    @MethodSource("releases")
    void restore_pastPointOfNoReturn_keepsItsPlanOnEveryHost(String release) throws Exception {
        Path source = open(release + "/restore");
        String newCluster = file(
                        release + "/restore",
                        "data/staged-by-etcd-agent/manifest.json",
                        RestoredData.RebuildManifest.class)
                .clusterId();
        OperationCheckpoint join = checkpoint(open(release + "/join"));

        assertEquals(OperationKind.RESTORE, checkpoint(source).kind());
        assertNotEquals(newCluster, checkpoint(source).clusterId());
        assertTrue(dataBeside(source).isOldDataMoved());
        assertEquals(
                Optional.of("host1"),
                dataBeside(open(release + "/stopped-for-restore")).awaitedRebuild());
        assertEquals(newCluster, requireNonNull(join.join()).target().clusterId());
        assertEquals(List.of("host1", "host2", "host3"), join.acceptLoss());
        assertEquals(
                newCluster,
                RebuildRecord.FORMAT
                        .read(key(release + "/idle", KEYS.rebuild()))
                        .clusterId());
    }

    @ParameterizedTest
    @MethodSource("releases")
    void idleHost_keepsItsHistory(String release) throws Exception {
        Path state = open(release + "/idle");
        List<HistoryEntry> rollouts = StoredRollouts.history(state.resolve("rollouts.json"));

        assertEquals(
                List.of(RequestKind.ROLLING_DEFRAGMENT, RequestKind.ROLLING_RESTART),
                rollouts.stream().map(HistoryEntry::kind).toList());
        for (HistoryEntry rollout : rollouts) {
            assertEquals(RequestOutcome.SUCCEEDED, rollout.outcome());
            assertTrue(StoredRollouts.hasEnded(state.resolve("ended-rollouts"), rollout.id()));
        }
        assertTrue(StoredOperations.read(state.resolve("operations")).stream()
                .map(OperationView::reason)
                .toList()
                .containsAll(List.of("replace a disk", "patch day", "new certificates", "keys were deleted")));
        assertTrue(incidents(state).list().stream()
                .anyMatch(incident -> incident.kind() == IncidentKind.MEMBER_DOWN
                        && incident.members().contains("host3")));
    }

    @ParameterizedTest
    @MethodSource("releases")
    void idleHost_keepsItsBackupsAndSetup(String release) throws Exception {
        Path state = open(release + "/idle");
        List<String> backups = BackupFiles.list(state.resolve("backups")).stream()
                .map(BackupFiles.Backup::name)
                .toList();
        MemberSetup setup =
                MemberSetup.lastGoodFile(state).read(Function.identity()).orElseThrow();

        assertEquals(2, backups.size());
        assertTrue(backups.contains(LatestBackupTracker.LATEST_FORMAT
                .read(key(release + "/idle", KEYS.latestBackup()))
                .file()));
        assertEquals("\"host1\"", requireNonNull(setup.parts().get("ETCD_NAME")).state());
        assertRemembers(Volumes.ofData(state), "/var/lib/etcd/default", "/var/lib/etcd");
        assertRemembers(Volumes.ofBackups(state), "/var/lib/etcd-agent/backups", "/var/lib/etcd-agent/backups");
    }

    /** A remembered volume shows as a missing one, unless the machine that runs this test has it too. */
    private static void assertRemembers(Volumes volumes, String directory, String mountPoint) throws IOException {
        boolean mountedHere = Files.readString(Path.of("/proc/self/mountinfo"), StandardCharsets.ISO_8859_1)
                .contains(" " + mountPoint + " ");
        assertTrue(
                mountedHere || volumes.findMissing(List.of(Path.of(directory))).equals(Optional.of(mountPoint)));
    }

    // ---- the captures ----

    /** Returns the state directory in a copy of the moment, because a reader may move a file aside. */
    private Path open(String moment) throws IOException {
        Path source = CAPTURES.resolve(moment);
        Path copy = Files.createTempDirectory(directory, "moment");
        for (Path file : filesBelow(source)) {
            Path target = copy.resolve(source.relativize(file));
            Files.createDirectories(target.getParent());
            Files.copy(file, target);
        }
        return copy.resolve("state");
    }

    private static DataDirectory dataBeside(Path state) {
        return new DataDirectory(state.resolveSibling("data"), Optional.empty());
    }

    private static OperationCheckpoint checkpoint(Path state) throws Exception {
        return new FileOperationStore(new AtomicFile(state.resolve(OperationStore.FILE_NAME)))
                .read()
                .orElseThrow();
    }

    private static IncidentHistory incidents(Path state) {
        FakeUnit unit = new FakeUnit();
        NodeIdentity node = new NodeIdentity("host1", "1", unit.name(), "systemd", unit.spelling());
        return new IncidentHistory(
                state.resolve("incidents.json"), node, unit, () -> "boot", Duration.ofSeconds(5), TIME);
    }

    private static Format formatOf(String name) {
        return FORMATS.stream()
                .filter(format -> name.matches(format.names()))
                .findFirst()
                .orElseThrow(() -> new AssertionError("No reader is known for " + name));
    }

    private static <T extends Record> T file(String moment, String name, Class<T> type) throws Exception {
        return type.cast(formatOf(name)
                .read(name, Files.readString(CAPTURES.resolve(moment).resolve(name))));
    }

    private static KeyValue key(String moment, String key) throws IOException {
        return keys(CAPTURES.resolve(moment)).stream()
                .filter(entry -> entry.key().equals(key))
                .findFirst()
                .orElseThrow(() -> new AssertionError(moment + " has no key " + key));
    }

    /** Reads the lines of the dump: a key, its lease and its value. */
    private static List<KeyValue> keys(Path moment) throws IOException {
        Path dump = moment.resolve("keys.tsv");
        return Files.exists(dump)
                ? Files.readAllLines(dump).stream()
                        .map(line -> line.split("\t", 3))
                        .map(fields -> new KeyValue(fields[0], fields[2], 1, 1, Long.parseLong(fields[1])))
                        .toList()
                : List.of();
    }

    /** Returns the name and the content of every key and file. */
    private static List<Map.Entry<String, String>> contents(Path moment) throws IOException {
        List<Map.Entry<String, String>> contents = new ArrayList<>();
        keys(moment).forEach(entry -> contents.add(Map.entry(entry.key(), entry.value())));
        for (Path file : filesBelow(moment)) {
            if (!file.endsWith("keys.tsv")) {
                contents.add(Map.entry(moment.relativize(file).toString(), Files.readString(file)));
            }
        }
        return contents;
    }

    private static List<Path> filesBelow(Path root) throws IOException {
        try (Stream<Path> files = Files.walk(root)) {
            return files.filter(Files::isRegularFile).toList();
        }
    }

    private static List<String> list(Path parent) throws IOException {
        if (!Files.exists(parent)) {
            return List.of();
        }
        try (Stream<Path> entries = Files.list(parent)) {
            return entries.map(entry -> entry.getFileName().toString()).sorted().toList();
        }
    }

    // ---- comparing JSON ----

    /** Parses a value without its version, which may have been raised since. */
    private static JsonElement parse(String json) {
        JsonElement value = JsonParser.parseString(json);
        value.getAsJsonObject().remove("version");
        return value;
    }

    /** Adds the path of each stored field that is missing or different in what was written. New fields do no harm. */
    private static void collectLost(String path, JsonElement stored, JsonElement written, Set<String> lost) {
        if (stored.isJsonObject() && written.isJsonObject()) {
            Map<String, JsonElement> fields = written.getAsJsonObject().asMap();
            stored.getAsJsonObject()
                    .asMap()
                    .forEach((name, value) ->
                            collectLost(path + "." + name, value, fields.getOrDefault(name, JsonNull.INSTANCE), lost));
        } else if (stored.isJsonArray()
                && written.isJsonArray()
                && stored.getAsJsonArray().size() == written.getAsJsonArray().size()) {
            for (int i = 0; i < stored.getAsJsonArray().size(); i++) {
                collectLost(
                        path,
                        stored.getAsJsonArray().get(i),
                        written.getAsJsonArray().get(i),
                        lost);
            }
        } else if (!stored.toString().equals(written.toString())) {
            lost.add(path);
        }
    }
}
