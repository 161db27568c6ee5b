package io.etcdagent.daemon.gates;

import static io.etcdagent.daemon.gates.Gate.fail;
import static io.etcdagent.daemon.gates.Gate.pass;

import io.etcdagent.daemon.cluster.ClusterView;
import io.etcdagent.daemon.cluster.ClusterView.MemberObservation;
import io.etcdagent.daemon.etcd.MemberStatus;
import io.etcdagent.daemon.gates.Gate.GateResult;
import io.etcdagent.protocol.FileSize;
import io.etcdagent.protocol.GateId;
import io.etcdagent.protocol.GateView;
import io.etcdagent.protocol.GateView.RetryOption;
import java.util.Optional;
import java.util.OptionalLong;
import java.util.Set;

/**
 * A member's disk has room for the second backend file that a defragmentation writes. Without it, etcd before 3.6 may
 * panic, and the partial file fills the disk (etcd issues 15001 and 18810).
 */
public final class DiskSpaceGate {

    private DiskSpaceGate() {}

    /**
     * Checks this node's member before {@code defragment}. A known shortage cannot be overridden; an operator may vouch
     * for a disk that the agent cannot inspect.
     */
    public static GateView checkLocalMember(ClusterView cluster, OptionalLong freeBytes, Set<GateId> overrides) {
        Optional<MemberStatus> status = cluster.localId().flatMap(cluster::status);
        if (status.isEmpty()) {
            return fail("The local member does not report the size of its backend file.", "See: etcd-agentctl diagnose")
                    .toView(GateId.DISK_SPACE, true, overrides);
        }
        String label = cluster.label(status.get().memberId());
        long required = status.get().defragmentSpaceBytes();
        if (freeBytes.isEmpty()) {
            return unknown(label, required, "Check the file system of its data directory with df")
                    .retryWith(RetryOption.override(GateId.DISK_SPACE))
                    .toView(GateId.DISK_SPACE, false, overrides);
        }
        return known(label, required, freeBytes.getAsLong(), "Free that much on its file system, or enlarge it")
                .toView(GateId.DISK_SPACE, true, overrides);
    }

    /**
     * Checks any member before it is defragmented under the alarm NOSPACE. The agent on its own host measures its disk
     * directly, so the remedy sends the operator there.
     */
    public static GateView checkForAlarmClearing(MemberObservation member, boolean isLocal, OptionalLong freeBytes) {
        String label = member.member().label();
        long required = member.status().orElseThrow().defragmentSpaceBytes();
        String onItsHost = "On the host of " + member.member().name();
        String byHand =
                "check df, then: etcdctl --endpoints " + member.endpoint().orElseThrow()
                        + " --command-timeout 1h defrag; then on any host with an agent: etcd-agentctl alarms clear";
        GateResult finding = freeBytes.isPresent()
                ? known(
                        label,
                        required,
                        freeBytes.getAsLong(),
                        onItsHost
                                + ", free that much or enlarge the file system, then run there: etcd-agentctl alarms clear")
                : unknown(
                        label,
                        required,
                        onItsHost
                                + (isLocal ? ", " : ", run: etcd-agentctl alarms clear. If it has no agent, ")
                                + byHand);
        return finding.toView(GateId.DISK_SPACE, true, Set.of());
    }

    private static GateResult known(String label, long required, long free, String remedy) {
        String evidence = label + " needs " + FileSize.format(required) + " of disk space to defragment, and has "
                + FileSize.format(free);
        return free >= required
                ? pass(evidence + ".")
                : fail(evidence + ": " + FileSize.format(required - free) + " is missing.", remedy);
    }

    private static GateResult unknown(String label, long required, String remedy) {
        return fail(
                label + " needs " + FileSize.format(required)
                        + " of disk space to defragment, and no agent confirms that it has that much.",
                remedy);
    }
}
