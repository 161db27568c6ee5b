package io.etcdagent.daemon.gates;

import static io.etcdagent.daemon.gates.Gate.fail;
import static io.etcdagent.daemon.gates.Gate.hard;
import static io.etcdagent.daemon.gates.Gate.pass;

import io.etcdagent.daemon.cluster.ClusterView;
import io.etcdagent.daemon.etcd.Alarm;
import io.etcdagent.daemon.etcd.Member;
import io.etcdagent.daemon.gates.Gate.GateResult;
import io.etcdagent.daemon.gates.StopGates.RecordState;
import io.etcdagent.protocol.GateId;
import io.etcdagent.protocol.GateView;
import java.util.ArrayList;
import java.util.List;
import java.util.Optional;
import java.util.Set;

/**
 * What must hold before the NOSPACE alarm is cleared, and again before each member is defragmented for that. While the
 * alarm is active, etcd rejects every new lease, so nobody can take the restart lock.
 */
public final class NospaceGates {

    /** In the order in which operators read them. */
    public static final List<Gate<NospaceContext>> GATES = List.of(
            hard(GateId.CLUSTER_REACHABLE, context -> clusterReachable(context.cluster())),
            hard(GateId.NO_SPACE_ALARM, context -> noSpaceAlarm(context.cluster())),
            hard(GateId.NO_OTHER_ALARM, context -> noOtherAlarm(context.cluster())),
            hard(GateId.ALL_MEMBERS_HEALTHY, context -> allMembersHealthy(context.cluster())),
            hard(GateId.NO_OTHER_DISRUPTION, context -> StopGates.noOtherDisruption(context.record())),
            hard(GateId.LOCK_FREE, context -> lockFree(context.lockQueue())));

    private static final String LOOK_AT_HEALTH = "See: etcd-agentctl health";

    private NospaceGates() {}

    /**
     * All facts that these gates use.
     *
     * @param cluster a fresh check of all members
     * @param lockQueue the operations that hold the restart lock or wait for it, in words; empty if the queue could not
     *     be read
     */
    public record NospaceContext(ClusterView cluster, Optional<List<String>> lockQueue, RecordState record) {}

    /** Checks every gate, always in the same order; only the first one if the cluster is unknown. */
    public static List<GateView> check(NospaceContext context) {
        return Gate.check(whyUnknown(context.cluster()).isEmpty() ? GATES : GATES.subList(0, 1), context, Set.of());
    }

    private static Optional<String> whyUnknown(ClusterView cluster) {
        return cluster.alarmsFailure()
                .or(() -> cluster.members().isEmpty() ? Optional.of("there is no member list") : Optional.empty());
    }

    private static GateResult clusterReachable(ClusterView cluster) {
        return whyUnknown(cluster)
                .map(reason ->
                        fail("The alarms could not be read: " + reason, "Restore the quorum first. " + LOOK_AT_HEALTH))
                .orElseGet(() -> pass("The cluster has a quorum, and its alarms could be read."));
    }

    private static GateResult noSpaceAlarm(ClusterView cluster) {
        return cluster.alarms().stream().anyMatch(NospaceGates::isNoSpace)
                ? pass("A NOSPACE alarm is active.")
                : fail(
                        "No NOSPACE alarm is active: etcd accepts writes.",
                        "There is nothing to clear. See: etcd-agentctl alarms");
    }

    private static GateResult noOtherAlarm(ClusterView cluster) {
        List<Alarm> others =
                cluster.alarms().stream().filter(alarm -> !isNoSpace(alarm)).toList();
        return others.isEmpty()
                ? pass("No other alarm is active.")
                : fail(
                        "Other active alarms: "
                                + StopGates.joined(
                                        others,
                                        alarm -> alarm.kind() + " at "
                                                + alarm.member().hex())
                                + ".",
                        "A member whose data is corrupt must be replaced; this alarm is never disarmed here. See:"
                                + " etcd-agentctl alarms");
    }

    private static boolean isNoSpace(Alarm alarm) {
        return alarm.kind().equals("NOSPACE");
    }

    private static GateResult allMembersHealthy(ClusterView cluster) {
        List<String> unhealthy = new ArrayList<>();
        for (Member member : cluster.members().orElseThrow().members()) {
            cluster.unhealthyReason(member).ifPresent(unhealthy::add);
        }
        if (cluster.isListStale()) {
            unhealthy.add("no quorum confirms the member list now");
        }
        return unhealthy.isEmpty()
                ? pass("Every member is healthy.")
                : fail(
                        String.join("; ", unhealthy) + ".",
                        "A member does not answer while it is defragmented, so all others must. " + LOOK_AT_HEALTH);
    }

    private static GateResult lockFree(Optional<List<String>> queue) {
        String remedy =
                "Whoever waits for the lock would continue as soon as the alarm is cleared. See: etcd-agentctl lock";
        if (queue.isEmpty()) {
            return fail("The queue for the restart lock could not be read.", remedy);
        }
        return queue.get().isEmpty()
                ? pass("Nobody holds the restart lock or waits for it.")
                : fail("The restart lock is held or waited for: " + String.join("; ", queue.get()) + ".", remedy);
    }
}
