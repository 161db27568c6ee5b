package io.etcdagent.daemon.operation;

import io.etcdagent.daemon.cluster.ClusterView;
import io.etcdagent.daemon.coordination.CoordinationException;
import io.etcdagent.daemon.coordination.DisruptionRecord;
import io.etcdagent.daemon.coordination.DisruptionRecord.Disruption;
import io.etcdagent.daemon.etcd.Member;
import io.etcdagent.daemon.etcd.MemberId;
import io.etcdagent.daemon.unit.UnitException;
import io.etcdagent.protocol.OperationKind;
import io.etcdagent.protocol.OperationView;
import java.util.Optional;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Removes a disruption record if its owner does not.
 *
 * <p>A healthy member proves little: its agent may be paused right before the stop, after all its checks. Only that
 * agent can know, so only it unlocks without force, and only while no operation runs. Two agents never share a node
 * (see {@link io.etcdagent.daemon.storage.StateDirectory}).
 */
public record DisruptionUnlocker(Dependencies deps, Operations operations) {

    private static final Logger log = LoggerFactory.getLogger(DisruptionUnlocker.class);

    /**
     * Removes the record.
     *
     * @param operation the operation that the record must name
     * @param force whether the caller vouches for the recorded node. The record must still belong to the named
     *     operation, and nobody can vouch for this node while its own agent is busy
     * @throws CoordinationException when the record cannot be read or removed, or is of another version
     */
    public void unlock(String operation, String reason, String requestedBy, boolean force)
            throws RequestRefusedException, CoordinationException {
        DisruptionRecord.StoredDisruption standing = deps.record()
                .read()
                .orElseThrow(() -> refused("there is no disruption record, so there is nothing to unlock"));
        Disruption disruption = standing.disruption();
        if (!disruption.operation().equals(operation)) {
            throw refused("the disruption record belongs to operation " + disruption.operation() + ", not to "
                    + operation
                    + ": " + disruption.describe() + "; see: etcd-agentctl lock");
        }
        boolean ofThisNode = deps.node()
                .get()
                .filter(local -> local.member().hex().equals(disruption.memberId()))
                .isPresent();
        String label = disruption.memberName() + " (" + disruption.memberId() + ")";
        if (ofThisNode) {
            refuseWhileBusy(label);
        }
        if (!force) {
            if (!ofThisNode) {
                throw refused("only the agent of " + label + " can know that nothing is about to be stopped there:"
                        + " run this on " + disruption.host() + "; if that host or its agent is gone for good:"
                        + " etcd-agentctl unlock " + operation + " --force --reason TEXT");
            }
            refuseUnlessOver(disruption, label);
        }
        deps.record().clear(standing.token());
        log.warn(
                "the disruption record was removed{} by {}: {}; it said: {}",
                force ? " by force" : "",
                requestedBy,
                reason,
                disruption.describe());
    }

    private static RequestRefusedException refused(String words) {
        return new RequestRefusedException(RequestRefusedException.Reason.CONFLICT, words);
    }

    private void refuseWhileBusy(String label) throws RequestRefusedException {
        if (!operations.hasCheckedPendingWork()) {
            throw refused("the agent of " + label
                    + " has just started and is checking for unfinished operations; try again in a moment");
        }
        Optional<OperationView> busy = operations.current();
        if (busy.isPresent()) {
            throw refused(
                    "operation " + busy.get().id() + " (" + busy.get().kind().wireName() + ", "
                            + busy.get().phase().wireName() + ") is running on " + label
                            + " and removes the record when it ends; see: etcd-agentctl status");
        }
    }

    private void refuseUnlessOver(Disruption disruption, String label) throws RequestRefusedException {
        if (disruption.kind() == OperationKind.STOP) {
            throw refused(label + " was stopped for maintenance; start it again with: etcd-agentctl start");
        }
        if (disruption.kind() == OperationKind.REBOOT_LOCK
                && operations.pendingWork() instanceof PendingWork.Maintenance held) {
            throw refused(held.words());
        }
        if (!disruption.leavesEtcdRunning()) {
            if (operations.pendingWork() instanceof PendingWork.Cleanup unfinished) {
                // An operator's step may be working on etcd, and the start below would disturb it.
                throw refused("the disruption record cannot be removed yet: " + unfinished.words());
            }
            try {
                // systemd may still have a stop in its queue; a start takes that back.
                deps.starter().startOrFail();
            } catch (UnitException e) {
                throw refused("it is not known whether " + label
                        + " is about to be stopped, because its unit cannot be started: " + e.getMessage());
            }
        }
        ClusterView cluster = deps.cluster();
        Optional<Member> member = cluster.find(MemberId.parse(disruption.memberId()));
        Optional<String> unhealthy = member.isEmpty()
                ? Optional.of(label + " is not on the member list")
                : cluster.unhealthyReason(member.get());
        if (unhealthy.isPresent()) {
            throw refused(unhealthy.get() + "; no other member may be stopped until it is healthy; "
                    + (disruption.leavesEtcdRunning()
                            ? "wait until it answers again; if its etcd is down, this agent did not stop it and does"
                                    + " not start it; start it manually: "
                                    + deps.unit().manualCommands().start()
                            : "start it first: etcd-agentctl start"));
        }
    }
}
