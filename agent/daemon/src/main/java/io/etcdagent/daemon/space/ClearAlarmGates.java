package io.etcdagent.daemon.space;

import static io.etcdagent.daemon.operation.gates.GateMessages.SHOW_ALARMS;
import static io.etcdagent.daemon.operation.gates.GateMessages.joinSentences;
import static io.etcdagent.daemon.operation.gates.GateResult.fail;
import static io.etcdagent.daemon.operation.gates.GateResult.pass;

import io.etcdagent.daemon.cluster.view.ClusterView;
import io.etcdagent.daemon.cluster.view.LostFiles;
import io.etcdagent.daemon.cluster.view.RemainingQuorum;
import io.etcdagent.daemon.etcd.model.Alarm;
import io.etcdagent.daemon.etcd.model.Member;
import io.etcdagent.daemon.operation.gates.Gate;
import io.etcdagent.daemon.operation.gates.GateResult;
import io.etcdagent.daemon.operation.gates.PreflightGate;
import io.etcdagent.daemon.operation.gates.StopGates;
import io.etcdagent.daemon.operation.gates.StopGates.LockState;
import io.etcdagent.daemon.operation.gates.StopGates.RecordState;
import io.etcdagent.daemon.operation.preflight.PreflightFinding.Kind;
import io.etcdagent.daemon.operation.preflight.Procedure;
import io.etcdagent.protocol.GateId;
import io.etcdagent.protocol.GateView;
import java.util.ArrayList;
import java.util.List;
import java.util.Optional;
import java.util.Set;

/**
 * The gates for clearing the NOSPACE alarm, checked again before each member is defragmented. etcd rejects new leases
 * while the alarm is active, so the restart lock cannot be acquired.
 */
public final class ClearAlarmGates {

    private ClearAlarmGates() {}

    /**
     * Evaluates every gate in order, or only the first one if the cluster is unreachable. The lock must be free, because
     * an operation that waits for it would proceed as soon as the alarm is cleared.
     */
    public static List<GateView> check(ClusterView cluster, LostFiles lost, LockState lock, RecordState record) {
        GateView reachable = clusterReachable(cluster).toView(GateId.CLUSTER_REACHABLE);
        if (!reachable.passed()) {
            return List.of(reachable);
        }
        List<GateView> gates = new ArrayList<>(List.of(
                reachable,
                noSpaceAlarm(cluster).toView(GateId.NOSPACE_ACTIVE),
                StopGates.noAlarm(cluster, Set.of(Alarm.Type.NOSPACE)).toView(GateId.NO_ALARM),
                allMembersHealthy(cluster).toView(GateId.ALL_MEMBERS_HEALTHY),
                StopGates.noOtherDisruption(record).toView(GateId.NO_OTHER_DISRUPTION),
                StopGates.lockAvailable(lock).toView(GateId.LOCK_AVAILABLE)));
        findDamage(cluster, lost).ifPresent(gates::add);
        return Gate.pruneCauses(gates);
    }

    /** Every member is defragmented, so the damage that another agent has published counts too. */
    private static Optional<GateView> findDamage(ClusterView cluster, LostFiles lost) {
        return lost.damagedDatabases().stream()
                .findFirst()
                .map(finding -> fail(
                        finding.describe(cluster) + ", and a defragmentation would crash it.",
                        // The alarm blocks the restart lock, and with it the agent's own stop and recovery.
                        RemainingQuorum.of(cluster).without(finding.member()).answer() == RemainingQuorum.Answer.YES
                                ? "Stop etcd on that host with systemctl. The health report there then says how to replace it."
                                : "The cluster cannot spare that member. Restore a backup."))
                .map(result -> PreflightGate.checkAs(
                        GateId.PREFLIGHT, Kind.DATABASE_DAMAGED, Procedure.CLEAR_ALARM, result, Set.of()));
    }

    private static Optional<String> findReadError(ClusterView cluster) {
        return cluster.alarmsFailure()
                .or(() -> cluster.members().isEmpty() ? Optional.of("no member list is available") : Optional.empty());
    }

    private static GateResult clusterReachable(ClusterView cluster) {
        return findReadError(cluster)
                .map(error -> fail("Cannot read the alarms: " + error + ".", "Restore the quorum first."))
                .orElseGet(() -> pass("The cluster has a quorum, and its alarms are readable."));
    }

    private static GateResult noSpaceAlarm(ClusterView cluster) {
        return cluster.alarms().stream().anyMatch(Alarm::isNoSpace)
                ? pass("A NOSPACE alarm is active.")
                : fail("No NOSPACE alarm is active, so there is nothing to clear.", SHOW_ALARMS);
    }

    /**
     * Passes if all members are serving, because a member does not respond while it is being defragmented. A rollback
     * does not fail this gate, because no member is stopped and the alarm blocks the write that would accept the
     * rollback.
     */
    private static GateResult allMembersHealthy(ClusterView cluster) {
        List<String> problems = new ArrayList<>();

        for (Member member : cluster.members().orElseThrow().members()) {
            cluster.unavailableReason(member).ifPresent(problems::add);
        }
        if (cluster.isListUnconfirmed()) {
            problems.add("The member list is not confirmed by a quorum");
        }
        return problems.isEmpty() ? pass("All members are serving.") : fail(joinSentences(problems));
    }
}
