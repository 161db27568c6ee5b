package io.etcdagent.daemon.api;

import io.etcdagent.daemon.cluster.coordination.DisruptionRecord.Disruption;
import io.etcdagent.protocol.Action.Operate;
import io.etcdagent.protocol.AgentView;
import io.etcdagent.protocol.AlarmsView;
import io.etcdagent.protocol.AlarmsView.AlarmView;
import io.etcdagent.protocol.BackupsView;
import io.etcdagent.protocol.BackupsView.BackupTask;
import io.etcdagent.protocol.BackupsView.BackupView;
import io.etcdagent.protocol.BackupsView.LatestBackup;
import io.etcdagent.protocol.DiagnosisId;
import io.etcdagent.protocol.DiagnosisReport;
import io.etcdagent.protocol.DiagnosisReport.RecoveryAdvice;
import io.etcdagent.protocol.FailureTolerance;
import io.etcdagent.protocol.GateId;
import io.etcdagent.protocol.GateView;
import io.etcdagent.protocol.HealthReport;
import io.etcdagent.protocol.HealthReport.ClusterHealth;
import io.etcdagent.protocol.HealthReport.NodeHealth;
import io.etcdagent.protocol.HealthReport.UnitView;
import io.etcdagent.protocol.LockView;
import io.etcdagent.protocol.MembersView;
import io.etcdagent.protocol.NextStep;
import io.etcdagent.protocol.Notice;
import io.etcdagent.protocol.OperationEvent;
import io.etcdagent.protocol.OperationKind;
import io.etcdagent.protocol.OperationState;
import io.etcdagent.protocol.OperationView;
import io.etcdagent.protocol.Phase;
import io.etcdagent.protocol.Place;
import io.etcdagent.protocol.Reason;
import io.etcdagent.protocol.RepairAction;
import io.etcdagent.protocol.RestorePreview;
import io.etcdagent.protocol.RolloutKind;
import io.etcdagent.protocol.RolloutState;
import io.etcdagent.protocol.RolloutView;
import io.etcdagent.protocol.RolloutView.RolloutMemberState;
import io.etcdagent.protocol.RolloutView.RolloutMemberView;
import io.etcdagent.protocol.RolloutView.RolloutPause;
import io.etcdagent.protocol.Verdict;
import java.time.Duration;
import java.util.List;
import java.util.Map;
import java.util.stream.Stream;

/** Sample messages. */
public final class Samples {

    public static final String TIME = "2026-11-23T03:00:00Z";
    static final String OPERATION_ID = "5f3a";

    static final GateView FAILED_GATE =
            new GateView(GateId.NO_ALARM, false, false, "NOSPACE on etcd-2", "etcdctl alarm disarm", false);
    static final LockView LOCK = new LockView(null, List.of(), null);
    static final AlarmsView ALARMS = new AlarmsView(
            List.of(new AlarmView("7c37f7dc10558fae", "etcd-1", "NOSPACE", "Quota exceeded.", "Clear the alarm.")));
    static final BackupsView BACKUPS = new BackupsView(
            "/var/lib/etcd-agent/backups",
            21_600L,
            new LatestBackup("7c37f7dc10558fae", "etcd-1", "host1", "etcd-20261123T030000Z-r41.db", 60),
            List.of(new BackupView(
                    "etcd-20261123T030000Z-r41.db",
                    TIME,
                    41,
                    20_512,
                    false,
                    BackupsView.BackupReason.UPGRADE,
                    "3.6.17",
                    true,
                    true,
                    false)),
            new BackupTask(TIME, OperationState.RUNNING, "creating a backup", null, false, null),
            List.of(new BackupTask(TIME, OperationState.FAILED, "No room.", null, false, Notice.of("No room."))),
            null,
            List.of(new BackupsView.BackupSource("7c37f7dc10558fae", "etcd-1")),
            3);
    static final RestorePreview RESTORE_PREVIEW = new RestorePreview(
            List.of(new RestorePreview.PrefixChanges("/registry/pods/", 3, 2, 1)),
            RestorePreview.AccessChange.TURNED_OFF,
            null,
            2,
            true,
            List.of("/service"));
    private static final List<AgentView> AGENTS = List.of(new AgentView(
            "7c37f7dc10558fae", "etcd-1", "host1", "0.1.0", TIME, Map.of("guard", "on"), List.of("disk-free")));

    static final String LOG_LINE = "panic: tocommit(61) is out of range";
    static final DiagnosisReport DIAGNOSIS = new DiagnosisReport(
            "7c37f7dc10558fae",
            "etcd-1",
            "host1",
            false,
            "etcd.service has failed",
            List.of(Reason.of(DiagnosisId.WIPED, "The data directory was wiped.")
                    .withLogLine(LOG_LINE)
                    .withDetails(List.of("The directory is empty."))
                    .withNext(List.of(
                            NextStep.forUnit(Place.HERE, "To replace it", Operate.RECOVER)
                                    .on("host1")
                                    .optional(),
                            NextStep.manual("Check the disk.")))
                    .withCaution("Do not start it.")
                    .withRecovery(RecoveryAdvice.RECOMMENDED)),
            List.of(LOG_LINE),
            List.of(),
            TIME,
            RepairAction.RECOVER,
            List.of(NextStep.findCause()));
    public static final String METRICS = "# HELP up Test metric.\n# TYPE up gauge\nup 1\n";
    static final MembersView MEMBERS = new MembersView("cdf818194e3a8c32", List.of(), false, 7, AGENTS);

    private Samples() {}

    static HealthReport health(Verdict node, Verdict cluster, boolean stale) {
        return new HealthReport(
                new ClusterHealth("cdf818194e3a8c32", cluster, List.of("cluster reason"), null),
                List.of(),
                node(node, stale),
                null,
                null);
    }

    public static HealthReport degradedHealth(String reason) {
        HealthReport report = health(Verdict.DEGRADED, Verdict.DEGRADED, false);
        return new HealthReport(
                new ClusterHealth("cdf818194e3a8c32", Verdict.DEGRADED, List.of(reason), new FailureTolerance(0, 3, 2)),
                report.members(),
                report.node(),
                null,
                null);
    }

    private static NodeHealth node(Verdict verdict, boolean stale) {
        UnitView unit = new UnitView("etcd.service", "systemd", "active", "running", "0f3a", TIME, 4711, "success");
        return node(verdict, unit, Duration.ofMillis(12), stale);
    }

    /** Returns a {@code NodeHealth} whose latest check has the given age. */
    public static NodeHealth node(Verdict verdict, UnitView unit, Duration age, boolean stale) {
        return new NodeHealth(
                "7c37f7dc10558fae",
                "etcd-1",
                "host1",
                verdict,
                List.of("node reason"),
                unit,
                TIME,
                age.toMillis(),
                stale,
                "0.1.0");
    }

    static OperationView operation(OperationState state, String message) {
        return operation(OperationKind.RESTART, state, Phase.QUEUE, message);
    }

    public static OperationView operation(
            OperationKind kind, OperationState state, Phase phase, String message, GateView... gates) {
        return new OperationView(
                OPERATION_ID,
                kind,
                "7c37f7dc10558fae",
                "etcd-1",
                state,
                phase,
                message,
                "uid=0 (root) pid=1",
                "kernel",
                TIME,
                null,
                List.of(gates),
                null,
                null,
                null,
                false,
                null,
                null,
                null,
                null,
                null,
                null,
                null);
    }

    /** Returns a disruption record for member node2. */
    public static Disruption disruption(String operation, OperationKind kind, Phase phase, String since) {
        return new Disruption(
                operation, kind, "cdf8", "c029", "node2", "host2", phase, "a new disk", "uid 0", since, null);
    }

    public static OperationEvent event(long sequence, String message) {
        return new OperationEvent(sequence, TIME, sequence, operation(OperationState.RUNNING, message), null, true);
    }

    public static RolloutView rollout(RolloutState state) {
        return rollout("r1", state, 0);
    }

    /** Returns a rollout with members in the given states. */
    public static RolloutView rollout(String id, RolloutState state, long revision, RolloutMemberState... members) {
        return new RolloutView(
                id,
                RolloutKind.RESTART,
                state,
                "etcd-1 next",
                "kernel",
                "uid=0 (root) pid=1",
                TIME,
                null,
                false,
                2000,
                null,
                state == RolloutState.PAUSED ? new RolloutPause("uid=0 (root) pid=1", "incident", TIME) : null,
                List.of(),
                List.of(),
                Stream.of(members)
                        .map(member ->
                                new RolloutMemberView("1", "m1", member, null, "", null, null, List.of(), null, null))
                        .toList(),
                revision,
                null,
                null,
                null,
                null);
    }
}
