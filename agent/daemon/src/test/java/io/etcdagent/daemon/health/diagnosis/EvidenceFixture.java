package io.etcdagent.daemon.health.diagnosis;

import io.etcdagent.daemon.cluster.assessment.Assessment;
import io.etcdagent.daemon.cluster.assessment.Assessment.Intent;
import io.etcdagent.daemon.cluster.assessment.LocalData;
import io.etcdagent.daemon.cluster.assessment.RebuildSource;
import io.etcdagent.daemon.cluster.assessment.UniqueWrites;
import io.etcdagent.daemon.cluster.coordination.MemberState;
import io.etcdagent.daemon.cluster.view.ClusterView;
import io.etcdagent.daemon.cluster.view.ConfigItem;
import io.etcdagent.daemon.cluster.view.Detail.Suspicion;
import io.etcdagent.daemon.cluster.view.Finding;
import io.etcdagent.daemon.cluster.view.HealthObservation;
import io.etcdagent.daemon.cluster.view.HighWaterMarks.Mark;
import io.etcdagent.daemon.cluster.view.HighWaterMarks.Marks;
import io.etcdagent.daemon.cluster.view.LastOperation;
import io.etcdagent.daemon.cluster.view.NodeIdentity;
import io.etcdagent.daemon.cluster.view.Symptom;
import io.etcdagent.daemon.etcd.model.MemberId;
import io.etcdagent.daemon.etcd.settings.EtcdSettings;
import io.etcdagent.daemon.etcd.settings.LocalMember;
import io.etcdagent.daemon.etcd.settings.NextStart;
import io.etcdagent.daemon.etcd.settings.UncertainSettings;
import io.etcdagent.daemon.etcd.tls.CertificateFile;
import io.etcdagent.daemon.etcd.tls.CertificateInfo;
import io.etcdagent.daemon.health.diagnosis.DiskEvidence.DirectoryState;
import io.etcdagent.daemon.health.resources.Leftovers;
import io.etcdagent.daemon.health.resources.NodeMeasurements.DiskSpace;
import io.etcdagent.daemon.host.spelling.KubeadmSpelling;
import io.etcdagent.daemon.host.spelling.Spelling;
import io.etcdagent.daemon.host.spelling.UnitSpelling;
import io.etcdagent.daemon.host.systemd.OsError;
import io.etcdagent.daemon.host.systemd.ServiceResult;
import io.etcdagent.daemon.host.systemd.StartFailure;
import io.etcdagent.daemon.host.systemd.UnitException;
import io.etcdagent.daemon.host.systemd.UnitState;
import io.etcdagent.daemon.host.systemd.UnitState.ActiveState;
import io.etcdagent.daemon.operation.preflight.PreflightFinding;
import io.etcdagent.daemon.operation.preflight.PreflightReport;
import io.etcdagent.daemon.testing.ClusterFixture;
import io.etcdagent.datadir.wal.WalReader;
import io.etcdagent.datadir.wal.WalSummary;
import io.etcdagent.protocol.DiagnosisReport;
import io.etcdagent.protocol.NextStep;
import io.etcdagent.protocol.OperationState;
import io.etcdagent.protocol.Phase;
import java.nio.file.Path;
import java.time.Duration;
import java.time.Instant;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.OptionalLong;
import java.util.function.Consumer;

/** Builds evidence for member m1 of an initially healthy cluster led by m2. */
public final class EvidenceFixture {

    static final Instant NOW = Instant.parse("2026-11-27T03:00:00Z");
    static final LocalData PRESENT = new LocalData(LocalData.State.PRESENT, Optional.empty(), Optional.empty());
    static final Path DATA = Path.of("/var/lib/etcd");
    static final UnitState STOPPED = unit(ActiveState.INACTIVE, "dead", "success", 0, 0);
    static final UnitState WAITING = new UnitState(
            ActiveState.ACTIVATING, "start", Optional.of("run"), Optional.of(NOW), 42, ServiceResult.SUCCESS, 0, 0);
    private static final long AMPLE_FREE_BYTES = 50_000_000_000L;

    private final ClusterFixture cluster;
    private Optional<UnitState> unit = Optional.of(unit(ActiveState.ACTIVE, "running", "success", 0, 0));
    private Optional<UnitException> unitFailure = Optional.empty();
    private Optional<DiskEvidence> disk =
            Optional.of(disk(DirectoryState.NOT_EMPTY, 3, OptionalLong.of(100), AMPLE_FREE_BYTES));
    private Optional<CertificateInfo> certificate = Optional.empty();
    private Optional<OsError> missedStart = Optional.empty();
    private Optional<LastOperation> lastOperation = Optional.empty();
    private Map<MemberId, Mark> marks = Map.of();
    private final Map<String, String> settingValues = new HashMap<>(Map.of(
            "name",
            "m1",
            "data-dir",
            DATA.toString(),
            "initial-advertise-peer-urls",
            ClusterFixture.peerUrl(1).toString()));
    private final Map<Recheck, Evidence.ConditionResult> rechecks = new HashMap<>();
    private UniqueWrites uniqueWrites = UniqueWrites.NONE;
    private Spelling spelling = new UnitSpelling("etcd.service");
    private Intent intent = Intent.NONE;
    private Optional<RebuildSource> rebuildSource = Optional.empty();
    private PreflightReport preflight = PreflightReport.PASSED;
    private boolean settingsCertain = true;
    private StartFailure startFailure = StartFailure.NONE;
    private List<String> currentLog = List.of();
    private List<String> previousLog = List.of();

    private EvidenceFixture(ClusterFixture cluster) {
        this.cluster = cluster;
    }

    /** Returns the steps that a health report or a refusal gives for the cluster. */
    public static List<NextStep> planFor(ClusterFixture cluster) {
        return FailureMatcher.recommend(
                        new EvidenceFixture(cluster).diskUnknown().evidence(), false)
                .nextSteps();
    }

    public static EvidenceFixture of(int size) {
        return new EvidenceFixture(ClusterFixture.withLeader(size, 2));
    }

    /** Returns a fixture in which m1 keeps exiting with the given status. */
    public static EvidenceFixture crashLooping(int size, int status) {
        return down(
                size, unit(ActiveState.ACTIVATING, "auto-restart", status == 0 ? "success" : "exit-code", status, 7));
    }

    /** Returns a fixture in which m1 is unreachable and its unit has the given state. */
    static EvidenceFixture down(int size, UnitState unit) {
        EvidenceFixture evidence = of(size).cluster(cluster -> cluster.unreachable(1));
        evidence.unit = Optional.of(unit);
        return evidence;
    }

    static UnitState unit(ActiveState state, String subState, String result, int status, int restarts) {
        return new UnitState(
                state,
                subState,
                Optional.of("run"),
                Optional.of(NOW),
                0,
                ServiceResult.parse(result),
                status,
                restarts);
    }

    static DiskEvidence disk(DirectoryState state, int segments, OptionalLong snapshot, long free) {
        return disk(DATA, state, segments, snapshot, free);
    }

    static DiskEvidence disk(Path directory, DirectoryState state, int segments, OptionalLong snapshot, long free) {
        return new DiskEvidence(
                directory,
                state,
                directory.resolve("member/wal"),
                segments,
                segments > 0,
                snapshot,
                new DiskSpace(directory, free, free, Optional.empty()),
                Optional.empty(),
                Optional.empty(),
                OptionalLong.empty(),
                Optional.empty(),
                segments > 0 ? PRESENT : LocalData.NONE,
                false,
                false,
                false,
                Optional.empty());
    }

    static DiskEvidence diskWithoutData(DirectoryState state) {
        return disk(state, 0, OptionalLong.empty(), AMPLE_FREE_BYTES);
    }

    public EvidenceFixture cluster(Consumer<ClusterFixture> change) {
        change.accept(cluster);
        return this;
    }

    EvidenceFixture unitError(UnitException.Kind kind) {
        unit = Optional.empty();
        unitFailure = Optional.of(new UnitException(kind, "simulated error"));
        return this;
    }

    EvidenceFixture disk(DiskEvidence diskEvidence) {
        disk = Optional.of(diskEvidence);
        return this;
    }

    /** Gives m1 an intact WAL that ends at the given index, and no snapshot. */
    EvidenceFixture walEndingAt(long lastIndex) {
        WalSummary wal = new WalSummary(
                DATA.toString(),
                false,
                Optional.empty(),
                Optional.empty(),
                Optional.empty(),
                Optional.empty(),
                new WalReader.WalPosition("0.wal", 0),
                List.of(),
                Optional.empty(),
                lastIndex,
                true);
        return disk(new DiskEvidence(
                DATA,
                DirectoryState.NOT_EMPTY,
                DATA.resolve("member/wal"),
                1,
                true,
                OptionalLong.empty(),
                new DiskSpace(DATA, AMPLE_FREE_BYTES, AMPLE_FREE_BYTES, Optional.empty()),
                Optional.of(wal),
                Optional.empty(),
                OptionalLong.empty(),
                Optional.empty(),
                lastIndex > 0 ? PRESENT : LocalData.NONE,
                false,
                false,
                false,
                Optional.empty()));
    }

    public EvidenceFixture uniqueWrites(UniqueWrites.Level level) {
        uniqueWrites = new UniqueWrites(level, "Evidence.");
        return this;
    }

    /** Gives m1 intact files whose database records the alarm CORRUPT. */
    EvidenceFixture missedStart(OsError reason) {
        missedStart = Optional.of(reason);
        return this;
    }

    EvidenceFixture storedCorruptAlarm() {
        return files(PRESENT, /* corruptAlarm= */ true, /* blank= */ false);
    }

    EvidenceFixture storedData(LocalData data) {
        return files(data, /* corruptAlarm= */ false, /* blank= */ false);
    }

    /** Gives m1 the files of a start that has ended before the first election. */
    EvidenceFixture blankData(LocalData data) {
        return files(data, /* corruptAlarm= */ false, /* blank= */ true);
    }

    private EvidenceFixture files(LocalData data, boolean corruptAlarm, boolean blank) {
        return disk(new DiskEvidence(
                DATA,
                DirectoryState.NOT_EMPTY,
                DATA.resolve("member/wal"),
                data.isAbsent() ? 0 : 1,
                true,
                OptionalLong.empty(),
                new DiskSpace(DATA, AMPLE_FREE_BYTES, AMPLE_FREE_BYTES, Optional.empty()),
                Optional.empty(),
                Optional.empty(),
                OptionalLong.empty(),
                Optional.empty(),
                data,
                false,
                corruptAlarm,
                blank,
                Optional.empty()));
    }

    EvidenceFixture rebuildSource(RebuildSource source) {
        rebuildSource = Optional.of(source);
        return this;
    }

    EvidenceFixture recheck(Recheck recheck, boolean stillHolds) {
        rechecks.put(recheck, Evidence.ConditionResult.of(stillHolds, stillHolds ? "It still is." : "No longer."));
        return this;
    }

    EvidenceFixture diskUnknown() {
        disk = Optional.empty();
        return this;
    }

    EvidenceFixture certificate(Instant notAfter) {
        certificate = Optional.of(
                new CertificateInfo("CN=m1", false, NOW.minus(Duration.ofDays(365)), notAfter, List.of(), true, true));
        return this;
    }

    EvidenceFixture setting(String name, String value) {
        settingValues.put(name, value);
        return this;
    }

    EvidenceFixture settingsUnreadable() {
        settingsCertain = false;
        return this;
    }

    EvidenceFixture stoppedForMaintenance() {
        lastOperation = Optional.of(
                new LastOperation(MemberState.STOPPED, OperationState.RUNNING, Phase.STOPPED, Optional.empty()));
        return this;
    }

    EvidenceFixture restarting() {
        intent = Intent.KEEP_RUNNING;
        lastOperation = Optional.of(
                new LastOperation(MemberState.RESTARTING, OperationState.RUNNING, Phase.VERIFY, Optional.empty()));
        return this;
    }

    EvidenceFixture highWaterMark(long term, long index) {
        marks = Map.of(ClusterFixture.id(1), new Mark(term, index, "2026-11-27T02:00:00Z"));
        return this;
    }

    EvidenceFixture withLog(String... lines) {
        currentLog = List.of(lines);
        return this;
    }

    /** Sets the unit's property ExecStartPre, and systemd's messages in the journal. */
    EvidenceFixture systemdSays(List<String> commands, String... journal) {
        return systemdSays(commands, List.of(), List.of(journal));
    }

    EvidenceFixture systemdSays(List<String> before, List<String> after, List<String> journal) {
        startFailure = StartFailure.of(unit.orElseThrow(), before, after, journal);
        return this;
    }

    EvidenceFixture withPreviousLog(String... lines) {
        previousLog = List.of(lines);
        return this;
    }

    EvidenceFixture preflight(PreflightFinding.Kind kind) {
        preflight = new PreflightReport(List.of(new PreflightFinding(kind, "Problem.", "Fix it")));
        return this;
    }

    EvidenceFixture staticPod(NextStart.Pod pod, PreflightFinding... findings) {
        spelling = new KubeadmSpelling("host1");
        preflight = new PreflightReport(List.of(findings), Optional.empty(), Optional.of(pod));
        return this;
    }

    EvidenceFixture changed(ConfigItem item) {
        return changed(Suspicion.SUSPECT, List.of(item));
    }

    EvidenceFixture changed(Suspicion suspicion, List<ConfigItem> items) {
        cluster.finding(
                Finding.of(Symptom.CHANGED, ClusterFixture.id(1), suspicion).withClues(Finding.Clues.of(items)));
        return this;
    }

    public List<NextStep> steps() {
        return FailureMatcher.recommend(evidence(), true).nextSteps();
    }

    public Assessment assess() {
        return FailureMatcher.assess(evidence());
    }

    Evidence evidence() {
        ClusterView view = cluster.cluster().with(copy -> copy.marks(new Marks(marks, Map.of())));
        return new Evidence(
                new NodeIdentity("host1", "1", "etcd.service", "systemd", spelling),
                new HealthObservation(view, unit, unitFailure, NOW),
                Optional.of(localMember()),
                disk,
                new EtcdLog(EtcdLog.parse(currentLog), EtcdLog.parse(previousLog), startFailure),
                Optional.empty(),
                missedStart,
                lastOperation,
                new Context(
                        intent,
                        cluster.findings(view),
                        view,
                        uniqueWrites,
                        preflight,
                        Optional.empty(),
                        List.of(),
                        false,
                        rebuildSource),
                new Present(rechecks, Leftovers.NONE),
                List.of());
    }

    private LocalMember localMember() {
        EtcdSettings settings = EtcdSettings.of(settingValues, "in /etc/default/etcd", Path.of("/var/lib/etcd-data"));
        return new LocalMember(
                settingsCertain ? settings : UncertainSettings.of(settings),
                Optional.empty(),
                Optional.empty(),
                Optional.empty(),
                Optional.empty(),
                certificate.map(
                        info -> new CertificateFile(Path.of("/etc/etcd/pki/m1.pem"), List.of(info), Optional.empty())));
    }

    /** Returns the matching failures, of which the first has the plan. */
    static DiagnosisReport diagnose(Evidence evidence) {
        DiagnosisReport report = FailureMatcher.recommend(evidence, true).report();
        return report.withReasons(report.reasons().stream()
                .map(reason -> reason.withNext(reason.equals(report.reasons().get(0)) ? report.next() : List.of()))
                .toList());
    }
}
