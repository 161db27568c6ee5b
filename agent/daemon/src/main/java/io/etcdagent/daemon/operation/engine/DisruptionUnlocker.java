package io.etcdagent.daemon.operation.engine;

import io.etcdagent.daemon.cluster.assessment.LocalNode;
import io.etcdagent.daemon.cluster.coordination.CoordinationException;
import io.etcdagent.daemon.cluster.coordination.DisruptionRecord;
import io.etcdagent.daemon.cluster.coordination.DisruptionRecord.Disruption;
import io.etcdagent.daemon.cluster.coordination.DisruptionRecord.StoredDisruption;
import io.etcdagent.daemon.cluster.coordination.MemberState;
import io.etcdagent.daemon.cluster.steps.Steps;
import io.etcdagent.daemon.cluster.view.ClusterView;
import io.etcdagent.daemon.etcd.model.Member;
import io.etcdagent.daemon.etcd.model.MemberId;
import io.etcdagent.daemon.host.systemd.UnitException;
import io.etcdagent.daemon.host.time.Time;
import io.etcdagent.daemon.operation.PendingWork;
import io.etcdagent.daemon.operation.gates.RequestRefusedException;
import io.etcdagent.daemon.operation.member.ClusterObserver;
import io.etcdagent.daemon.operation.member.EtcdStarter;
import io.etcdagent.daemon.operation.member.LocalEtcd;
import io.etcdagent.protocol.Action.Show;
import io.etcdagent.protocol.NextStep;
import io.etcdagent.protocol.Notice;
import io.etcdagent.protocol.OperationView;
import io.etcdagent.protocol.UnlockRequest;
import java.util.Optional;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Removes a disruption record that its owner has failed to remove.
 *
 * <p>A healthy member does not prove that the record is obsolete, because its agent may be paused between the final
 * gate check and the stop. An unlock without force is therefore allowed only on that agent, and only while no operation
 * is running. Two agents never share a node (see {@link io.etcdagent.daemon.host.files.StateDirectory}).
 */
public final class DisruptionUnlocker {

    private static final Logger log = LoggerFactory.getLogger(DisruptionUnlocker.class);

    private final LocalEtcd localEtcd;
    private final ClusterObserver observer;
    private final DisruptionRecord disruptionRecord;
    private final EtcdStarter starter;
    private final Operations operations;
    private final Time time;

    public DisruptionUnlocker(
            LocalEtcd localEtcd,
            ClusterObserver observer,
            DisruptionRecord disruptionRecord,
            EtcdStarter starter,
            Operations operations,
            Time time) {
        this.localEtcd = localEtcd;
        this.observer = observer;
        this.disruptionRecord = disruptionRecord;
        this.starter = starter;
        this.operations = operations;
        this.time = time;
    }

    /**
     * Removes the disruption record.
     *
     * @param operationId the operation to which the record must belong
     * @param force whether to skip the checks of the member named in the record; even with force, a record of the local
     *     member is not removed while this agent is busy
     * @throws CoordinationException if the record cannot be read or removed, or has an unsupported version
     */
    public void unlock(String operationId, String reason, String requestedBy, boolean force)
            throws RequestRefusedException, CoordinationException {
        StoredDisruption record = disruptionRecord
                .read()
                .orElseThrow(() -> refusal(Notice.of("There is no disruption record to remove.")));
        Disruption disruption = record.disruption();
        if (!disruption.operation().equals(operationId)) {
            throw refusal(Notice.of("The disruption record belongs to operation " + disruption.operation() + ", not to "
                            + operationId + ".")
                    .withDetail(disruption.describe())
                    .withNext(NextStep.here("To see the record", Show.LOCK)));
        }
        LocalNode node = localEtcd.node().orElse(null);
        boolean local = node != null && node.isOriginOf(disruption);
        String label = Member.label(disruption.memberName(), MemberId.parse(disruption.memberId()));
        if (local) {
            refuseIfBusy(label);
        }
        if (!force) {
            if (!local) {
                Notice notice = Notice.of("Unlock refused: the record belongs to the agent on " + label
                                + ", whose operation may still be in progress.")
                        .withNext(UnlockRequest.step(operationId, disruption.host()));
                throw refusal(
                        disruption.isRecentReboot(time.now())
                                ? notice
                                : notice.withNext(localEtcd
                                        .spelling()
                                        .spell(UnlockRequest.forceStep(operationId, disruption.host()))));
            }
            refuseIfStillDisrupted(disruption, label);
        }
        disruptionRecord.clear(record.token());
        log.warn(
                "Disruption record removed{} by {} (reason: {}): {}",
                force ? " by force" : "",
                requestedBy,
                reason,
                disruption.describeInFull());
    }

    private static RequestRefusedException refusal(Notice notice) {
        return new RequestRefusedException(RequestRefusedException.Reason.CONFLICT, notice);
    }

    private void refuseIfBusy(String label) throws RequestRefusedException {
        if (!operations.hasCheckedPendingWork()) {
            throw refusal(
                    Notice.of("The agent on " + label + " has just started and is checking for unfinished operations.")
                            .withDetail("Retry in a moment."));
        }
        OperationView running = operations.current().orElse(null);
        if (running != null) {
            throw refusal(Notice.of("An operation (" + running.kind().wireName() + ", phase "
                            + running.phase().wireName() + ") is running on " + label
                            + " and will remove the record when it ends.")
                    .withNext(NextCommands.STATUS));
        }
    }

    private void refuseIfStillDisrupted(Disruption disruption, String label) throws RequestRefusedException {
        PendingWork pending = operations.pendingWork();
        Optional<Notice> obstacle = switch (disruption.plannedState()) {
            case STOPPED, STOPPED_FOR_COMMAND, STOPPED_FOR_REBOOT, STOPPED_FOR_REBUILD, GUARDED_RESTART ->
                Optional.of(Notice.of("Unlock refused: " + label + " was stopped for maintenance.")
                        .withNext(localEtcd
                                .spelling()
                                .spell(pending instanceof PendingWork.Owned ? Steps.AWAIT_OWNER : Steps.START)));
            case REBOOTING ->
                pending.intent().keepsStopped() ? Optional.of(pending.notice()) : cancelQueuedStop(pending, label);
            case DEFRAGMENTING -> Optional.empty();
            case IDLE,
                    PREPARING,
                    RESTARTING,
                    STARTING,
                    HELD_DOWN,
                    STOPPING,
                    STOP_FAILED,
                    PREPARING_CHANGE,
                    CHANGING_MEMBERS -> cancelQueuedStop(pending, label);
        };
        if (obstacle.isPresent()) {
            throw refusal(obstacle.get());
        }
        ClusterView cluster = observer.observeCluster();
        Optional<Member> member = localEtcd.node().map(LocalNode::member).flatMap(cluster::find);
        Optional<String> unhealthyReason = member.isEmpty()
                ? Optional.of(label + " is not in the member list")
                : cluster.unhealthyReason(member.get());
        if (unhealthyReason.isPresent()) {
            Notice notice = Notice.of("The disruption record cannot be removed until the member is healthy.")
                    .withDetail(unhealthyReason.get());
            throw refusal(
                    disruption.plannedState() == MemberState.DEFRAGMENTING
                            ? notice.withDetail("The member does not respond until its defragmentation has finished.")
                                    .withNext(NextStep.findCause())
                            : notice.withNext(localEtcd.spelling().spell(Steps.START)));
        }
    }

    /** Starts etcd, which cancels a stop job that may still be queued in systemd. Returns why that is not possible. */
    private Optional<Notice> cancelQueuedStop(PendingWork pending, String label) {
        if (pending instanceof PendingWork.Cleanup) {
            // The start would interfere with the cleanup.
            return Optional.of(pending.notice().asCauseOf("The disruption record cannot be removed yet."));
        }
        try {
            starter.startOrFail();
            return Optional.empty();
        } catch (UnitException e) {
            return Optional.of(Notice.of("Cannot determine whether " + label + " is about to be stopped.")
                    .withDetail("Cannot start the unit: " + e.getMessage()));
        }
    }
}
