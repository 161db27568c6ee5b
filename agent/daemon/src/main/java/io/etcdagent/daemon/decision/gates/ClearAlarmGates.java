package io.etcdagent.daemon.decision.gates;

import static io.etcdagent.daemon.decision.gates.Gate.hard;
import static io.etcdagent.daemon.decision.gates.GateMessages.SHOW_ALARMS;
import static io.etcdagent.daemon.decision.gates.GateMessages.SHOW_LOCK;
import static io.etcdagent.daemon.decision.gates.GateMessages.join;
import static io.etcdagent.daemon.decision.gates.GateMessages.joinSentences;
import static io.etcdagent.daemon.decision.gates.GateResult.fail;
import static io.etcdagent.daemon.decision.gates.GateResult.pass;

import io.etcdagent.daemon.decision.gates.StopGates.RecordState;
import io.etcdagent.daemon.etcd.client.Alarm;
import io.etcdagent.daemon.etcd.client.Member;
import io.etcdagent.daemon.observation.cluster.ClusterView;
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

    /** The gates in display order. */
    public static final List<Gate<NospaceContext>> GATES = List.of(
            hard(GateId.CLUSTER_REACHABLE, context -> clusterReachable(context.cluster())),
            hard(GateId.NOSPACE_ACTIVE, context -> noSpaceAlarm(context.cluster())),
            hard(GateId.NO_OTHER_ALARM, context -> noOtherAlarm(context.cluster())),
            hard(GateId.ALL_MEMBERS_HEALTHY, context -> allMembersHealthy(context.cluster())),
            hard(GateId.NO_OTHER_DISRUPTION, context -> StopGates.noOtherDisruption(context.record())),
            hard(GateId.LOCK_FREE, context -> lockFree(context.lockQueue())));

    private ClearAlarmGates() {}

    /**
     * The input of the NOSPACE gates.
     *
     * @param cluster a fresh observation of all members
     * @param lockQueue descriptions of the lock's holder and waiters; empty if the queue could not be read
     */
    public record NospaceContext(ClusterView cluster, Optional<List<String>> lockQueue, RecordState record) {}

    /** Evaluates every gate in order, or only the first one if the cluster is unreachable. */
    public static List<GateView> check(NospaceContext context) {
        return Gate.check(findReadError(context.cluster()).isEmpty() ? GATES : GATES.subList(0, 1), context, Set.of());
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
        return cluster.alarms().stream().anyMatch(ClearAlarmGates::isNoSpace)
                ? pass("A NOSPACE alarm is active.")
                : fail("No NOSPACE alarm is active, so there is nothing to clear.", SHOW_ALARMS);
    }

    private static GateResult noOtherAlarm(ClusterView cluster) {
        List<Alarm> otherAlarms =
                cluster.alarms().stream().filter(alarm -> !isNoSpace(alarm)).toList();
        if (otherAlarms.isEmpty()) {
            return pass("No other alarm is active.");
        }
        return fail(
                "Other active alarms: "
                        + join(
                                otherAlarms,
                                alarm -> alarm.kind() + " on " + alarm.member().hex()) + ".",
                "This command never disarms other alarms. A member with corrupt data must be replaced.",
                SHOW_ALARMS);
    }

    public static boolean isNoSpace(Alarm alarm) {
        return alarm.kind().equals("NOSPACE");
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
        if (cluster.isListStale()) {
            problems.add("The member list is not confirmed by a quorum");
        }
        return problems.isEmpty() ? pass("All members are serving.") : fail(joinSentences(problems));
    }

    /**
     * Passes if the lock is not in use. An operation waiting for the lock would proceed as soon as the alarm is
     * cleared.
     */
    private static GateResult lockFree(Optional<List<String>> queue) {
        if (queue.isEmpty()) {
            return fail("Cannot read the queue of the restart lock.", SHOW_LOCK);
        }
        return queue.get().isEmpty()
                ? pass("The restart lock is free.")
                : fail("The restart lock is in use: " + String.join(", ", queue.get()) + ".", SHOW_LOCK);
    }
}
