package io.etcdagent.daemon.operation;

import io.etcdagent.daemon.cluster.assessment.LocalNode;
import io.etcdagent.daemon.cluster.coordination.CoordinationException;
import io.etcdagent.daemon.cluster.coordination.CoordinationException.ContentionException;
import io.etcdagent.daemon.cluster.coordination.RestartLock;
import io.etcdagent.daemon.cluster.view.ClusterView;
import io.etcdagent.daemon.cluster.view.ClusterView.MemberObservation;
import io.etcdagent.daemon.etcd.client.EtcdConnection;
import io.etcdagent.daemon.etcd.client.EtcdConnections;
import io.etcdagent.daemon.etcd.client.EtcdException;
import io.etcdagent.daemon.etcd.model.KeyValue;
import io.etcdagent.daemon.etcd.model.MemberId;
import io.etcdagent.daemon.host.systemd.RescueTimer;
import io.etcdagent.daemon.host.systemd.UnitException;
import io.etcdagent.daemon.host.systemd.UnitState;
import io.etcdagent.daemon.host.time.Deadline;
import io.etcdagent.daemon.operation.gates.Gate;
import io.etcdagent.daemon.operation.member.ClusterObserver;
import io.etcdagent.daemon.operation.member.LeadershipTransfer;
import io.etcdagent.daemon.operation.member.LocalEtcd;
import io.etcdagent.daemon.operation.state.OperationCheckpoint;
import io.etcdagent.protocol.Action.Shell;
import io.etcdagent.protocol.Durations;
import io.etcdagent.protocol.GateId;
import io.etcdagent.protocol.GateView;
import io.etcdagent.protocol.NextStep;
import io.etcdagent.protocol.Notice;
import io.etcdagent.protocol.OperationRequest;
import io.etcdagent.protocol.Phase;
import java.time.Duration;
import java.util.List;
import java.util.Objects;
import java.util.Optional;
import java.util.function.Function;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * The steps for stopping the local member safely. The methods are declared in execution order. All operations that take
 * the restart lock use these steps, so no operation can bypass a gate.
 *
 * <p>Every step up to {@link #recheckAndCommit} can be undone, and a failure leaves the member unchanged.
 */
public final class SafeStop {

    private static final Logger log = LoggerFactory.getLogger(SafeStop.class);

    /** The maximum time between arming the rescue timer and stopping etcd in a restart. */
    public static final Duration MAX_STOP_DELAY = Duration.ofMinutes(1);

    /** How long the final gate check is valid. The check can expire if it is slow, or the host is suspended. */
    private static final Duration MAX_CHECK_AGE = Duration.ofSeconds(10);

    /**
     * The first interval between gate checks. It is short, because a gate may fail briefly right after the previous
     * member of a rollout has restarted.
     */
    private static final Duration INITIAL_GATE_POLL_INTERVAL = Duration.ofMillis(30);

    private static final Duration GATE_POLL_INTERVAL = Duration.ofMillis(250);

    /** How long {@link #stopAgain} waits for its gates, which may fail briefly after another program has started etcd. */
    private static final Duration REPEATED_GATE_TIMEOUT = Duration.ofSeconds(15);

    private static final Duration LEADER_POLL_INTERVAL = Duration.ofMillis(20);
    private static final Duration TRANSFER_TIMEOUT = Duration.ofSeconds(10);
    private static final Duration STATUS_TIMEOUT = Duration.ofSeconds(1);

    private final OperationRun run;
    private final Function<GateStage, List<GateView>> gates;
    private final GateCheck gateCheck;
    private final RestartLock lock;
    private final LocalEtcd localEtcd;
    private final MemberLifecycle lifecycle;
    private final ClusterObserver observer;
    private final EtcdConnections connections;

    private RestartLock.@Nullable Claim claim;

    /** The leadership transfer that this operation has made, if any. */
    private @Nullable LeadershipTransfer transfer;

    /** The deadline for stopping etcd, or null if the rescue timer has not been armed. */
    private @Nullable Deadline stopDeadline;

    /** When the latest gate check expires. */
    private @Nullable Deadline checkDeadline;

    SafeStop(OperationRun run, OperationServices services, Function<GateStage, List<GateView>> gates) {
        this.run = run;
        this.gates = gates;
        this.gateCheck = services.gates();
        this.lock = services.coordination().lock();
        this.localEtcd = services.localEtcd();
        this.lifecycle = services.lifecycle();
        this.observer = services.observer();
        this.connections = services.connections();
    }

    /**
     * Runs all steps of a restart from {@link #transferLeadership} to {@link #stopEtcd}. Unless this throws, the point of no return
     * has passed, and the caller must start etcd even if the stop has failed.
     *
     * @return the failure, or empty if etcd stopped cleanly
     */
    public Optional<String> stopForRestart() throws OperationAbortedException, InterruptedException {
        transferLeadership();
        run.recordInvocationId();
        writeRecord();
        armRescueTimer(MAX_STOP_DELAY);
        run.enterPhase(Phase.STOP, "stopping etcd");
        recheckAndCommit();
        return stopEtcd();
    }

    /** Joins the queue for the restart lock and blocks until this operation holds it. */
    public void acquireLock() throws OperationAbortedException, InterruptedException {
        if (localEtcd.latestView().servingVoters().isEmpty()) {
            // No voter was serving, so a request for the lock would only time out. Refuse now if the gates agree.
            List<GateView> failedGates = Gate.failed(gates.apply(GateStage.withoutLock(run)));
            if (failedGates.stream().anyMatch(gate -> gate.is(GateId.CLUSTER_REACHABLE))) {
                throw OperationAbortedException.refused(failedGates);
            }
        }
        run.enterPhase(Phase.QUEUE, "waiting for this member's turn");
        try {
            awaitLock();
        } catch (ContentionException e) {
            throw OperationAbortedException.refused(e);
        } catch (CoordinationException e) {
            if (claim != null) {
                throw OperationAbortedException.failed(e);
            }
            // The usual cause is a lost quorum, so report the failed gates, which are more informative than a timeout.
            List<GateView> failedGates = Gate.failed(gates.apply(GateStage.withoutLock(run)));
            throw failedGates.isEmpty()
                    ? OperationAbortedException.failed(e)
                    : OperationAbortedException.refused(e.getMessage(), failedGates);
        }
    }

    private void awaitLock() throws OperationAbortedException, CoordinationException, InterruptedException {
        RestartLock.Claim newClaim = lock.join(run.disruption());
        claim = newClaim;
        run.onCancel(newClaim::wake);
        boolean acquired = newClaim.await(new RestartLock.WaitHandler() {
            @Override
            public void onWaitingFor(KeyValue predecessor, int waitersAhead) {
                run.reportProgress("waiting for the restart lock behind " + lock.describeOwner(predecessor)
                        + " (queue position " + waitersAhead + ")");
            }

            @Override
            public boolean isCanceled() {
                // Called on every poll of the queue. Record a heartbeat, so that a long wait is not treated as a stall.
                run.events().recordHeartbeat();
                return run.isCanceled();
            }
        });
        if (!acquired) {
            throw OperationAbortedException.canceled();
        }
    }

    private RestartLock.Claim claim() {
        return Objects.requireNonNull(claim, "The restart lock has not been acquired");
    }

    /** Releases the lock or leaves the lock queue, if necessary. Call {@link OperationRun#undo} first. */
    public void releaseLock() {
        if (claim != null) {
            claim.close();
            claim = null;
        }
    }

    /** Returns the stage between {@link #acquireLock} and {@link #writeRecord}. */
    public GateStage lockedStage() {
        return new GateStage(run.request(), run, claim(), false);
    }

    /** Waits until all gates pass, and refuses the operation if its gate timeout expires first. */
    public void awaitGates() throws OperationAbortedException, InterruptedException {
        run.enterPhase(Phase.CHECK, "running the safety checks");
        List<GateView> results = run.poller(GATE_POLL_INTERVAL)
                .withBackoffFrom(INITIAL_GATE_POLL_INTERVAL)
                .poll(
                        run.time().after(run.gateTimeout()),
                        () -> gates.apply(lockedStage()),
                        latest -> Gate.failed(latest).isEmpty() || run.isCanceled(),
                        latest -> run.events().reportWaiting(Gate.failed(latest)));
        List<GateView> failedGates = Gate.failed(results);
        if (!failedGates.isEmpty()) {
            throw run.isCanceled()
                    ? OperationAbortedException.canceled()
                    : OperationAbortedException.refused(failedGates);
        }
        List<GateView> overriddenGates = Gate.overridden(results);
        if (!overriddenGates.isEmpty()) {
            run.reportProgress("overriding " + Gate.summary(overriddenGates));
        }
    }

    /**
     * Transfers leadership to another voter if the local member is the leader, so that the stop causes no election.
     * Returns once the new leader confirms the transfer.
     */
    public void transferLeadership() throws OperationAbortedException, InterruptedException {
        run.enterPhase(Phase.MOVE_LEADER, "checking whether leadership must be transferred");
        moveLeader();
    }

    /** Like {@link #transferLeadership}, but enters no phase, so it also serves after the point of no return. */
    public void moveLeader() throws OperationAbortedException, InterruptedException {
        ClusterView cluster = observer.observeCluster();
        run.recordBaseline(cluster);
        LocalNode node = run.node();
        boolean leader = cluster.observation(node.member())
                .map(MemberObservation::isLeader)
                .orElse(false);
        if (!leader) {
            run.events().reportMinor(node.memberName() + " is not the leader");
            return;
        }
        LeadershipTransfer planned =
                LeadershipTransfer.plan(cluster, node.member()).orElse(null);
        if (planned == null) {
            run.reportProgress("no other voter can become the leader; continuing because an outage is allowed");
            return;
        }
        String targetLabel = planned.target().label();
        try {
            localEtcd.connection().moveLeader(planned.target().id(), TRANSFER_TIMEOUT);
        } catch (EtcdException e) {
            throw OperationAbortedException.failed(
                    Notice.of("Cannot transfer leadership to " + targetLabel + ": " + e.getMessage())
                            .withDetail("Retry when the cluster is stable."),
                    e);
        }
        awaitConfirmation(planned);
        transfer = planned;
        run.reportProgress("leadership transferred to " + cluster.name(planned.target()));
    }

    private void awaitConfirmation(LeadershipTransfer planned) throws OperationAbortedException, InterruptedException {
        EtcdConnection connection = connections.get(planned.endpoint());
        Optional<String> error = run.poller(LEADER_POLL_INTERVAL)
                .poll(run.time().after(TRANSFER_TIMEOUT), () -> checkLeaderChanged(connection), Optional::isEmpty);
        if (error.isPresent()) {
            throw OperationAbortedException.failed(
                    planned.target().label() + " did not confirm the leadership transfer within "
                            + Durations.format(TRANSFER_TIMEOUT) + ": " + error.get());
        }
    }

    /** Returns the error, or empty if the member reports a leader other than the local member. */
    private Optional<String> checkLeaderChanged(EtcdConnection connection) {
        try {
            MemberId leader = connection.status(STATUS_TIMEOUT).leader();
            if (leader.isNone()) {
                return Optional.of("no leader");
            }
            return leader.equals(run.node().member())
                    ? Optional.of("the leader is still " + run.node().label())
                    : Optional.empty();
        } catch (EtcdException e) {
            return Optional.of(e.getMessage());
        }
    }

    /** Writes the disruption record, which prevents all other agents from stopping their members. */
    public void writeRecord() throws OperationAbortedException {
        run.enterPhase(Phase.RECORD, "writing the disruption record");
        try {
            run.writeRecord(claim().lockKey());
        } catch (ContentionException e) {
            throw OperationAbortedException.refused(e);
        } catch (CoordinationException e) {
            throw OperationAbortedException.failed(e);
        }
    }

    /**
     * Takes over the disruption record of a resumed operation that is past its point of no return. If the record was
     * removed, waits for the restart lock like any other operation and recreates the record.
     */
    public void restoreRecord() throws OperationAbortedException, CoordinationException, InterruptedException {
        if (run.findRecord().isPresent()) {
            run.takeOverRecord();
            return;
        }
        try {
            awaitLock();
            run.writeRecord(claim().lockKey());
        } finally {
            releaseLock();
        }
    }

    /**
     * Arms the systemd timer that starts etcd if the agent crashes.
     *
     * @param maxStopDelay how soon etcd must be stopped, so that the timer cannot elapse before the stop
     */
    public void armRescueTimer(Duration maxStopDelay) throws OperationAbortedException {
        run.enterPhase(Phase.RESCUE_TIMER, rescueTimer().description());
        run.timerRenewal().markArmed();
        stopDeadline = run.time().after(maxStopDelay);
        try {
            rescueTimer().arm();
        } catch (UnitException e) {
            throw OperationAbortedException.failed("Cannot arm the rescue timer", e);
        }
    }

    /**
     * Disarms a rescue timer that a previous operation may have left armed, so that it cannot start the stopped member.
     */
    public void disarmRescueTimer() throws OperationAbortedException {
        try {
            rescueTimer().disarm();
        } catch (UnitException e) {
            throw OperationAbortedException.failed(e);
        }
    }

    private RescueTimer rescueTimer() {
        return localEtcd.unit().rescueTimer();
    }

    /** Evaluates all gates again, after the disruption record was written. */
    public void recheck() throws OperationAbortedException {
        checkDeadline = run.time().after(MAX_CHECK_AGE);
        requirePassed(gates.apply(new GateStage(run.request(), run, claim(), true)));
    }

    /**
     * Refuses the operation if a gate has failed. If the other voters' health or quorum fails after this operation has
     * transferred leadership, first tries to take the leadership back, because the new leader may be unable to reach a voter.
     */
    private void requirePassed(List<GateView> results) throws OperationAbortedException {
        List<GateView> failedGates = Gate.failed(results);
        if (transfer != null
                && failedGates.stream()
                        .anyMatch(gate -> gate.is(GateId.OTHERS_HEALTHY) || gate.is(GateId.QUORUM_AFTER_STOP))) {
            transfer.revert(connections, run.time());
        }
        if (!failedGates.isEmpty()) {
            throw OperationAbortedException.refused(failedGates);
        }
    }

    /**
     * Evaluates the gates as late as possible and passes the point of no return. The caller must have checkpointed the next
     * phase already: on a failing disk, which may be the reason for the restart, that write would let the gate check go out of
     * date.
     */
    public void recheckAndCommit() throws OperationAbortedException {
        recheck();
        if (stopDeadline != null) {
            requireRescueTimer();
        }
        if (claim().isLost()) {
            throw OperationAbortedException.failed("The restart lock may have expired.");
        }
        commitUnlessExpired();
    }

    private void commitUnlessExpired() throws OperationAbortedException {
        if (isExpired(checkDeadline) || isExpired(stopDeadline)) {
            throw OperationAbortedException.failed(
                    "The safety checks took so long that their result is out of date. Retry the operation.");
        }
        run.commit();
    }

    private static boolean isExpired(@Nullable Deadline deadline) {
        return deadline != null && deadline.isExpired();
    }

    /** Verifies that the timer was not disarmed externally. It cannot have elapsed yet (see {@link #stopEtcd}). */
    private void requireRescueTimer() throws OperationAbortedException {
        try {
            rescueTimer().requireArmed();
        } catch (UnitException e) {
            throw OperationAbortedException.failed("Cannot verify that the rescue timer is armed", e);
        }
    }

    /**
     * Stops etcd.
     *
     * <p>A frozen agent cannot leave etcd down. The final gate check ends within a minute of arming the timer, which is
     * at least four minutes before the timer elapses. If the agent freezes after that check, systemd's watchdog kills
     * the agent within those four minutes (WatchdogSec= and WatchdogSignal= in etcd-agent.service), and a request to
     * the root helper, which calls systemd, ends within seconds. If the whole machine was paused, the timer and the watchdog are
     * due at the same time. If the agent still stops etcd in that case, this method detects the expired deadline and
     * immediately re-arms the timer.
     *
     * @return the failure, or empty if etcd stopped cleanly
     * @throws OperationAbortedException if etcd is still running
     */
    public Optional<String> stopEtcd() throws OperationAbortedException, InterruptedException {
        Optional<String> failure = Optional.empty();
        try {
            lifecycle.stopEtcd(run);
        } catch (UnitException e) {
            log.warn("etcd did not stop cleanly on {}: {}", run.node().label(), e.getMessage());
            if (e.kind() == UnitException.Kind.STILL_LISTENING) {
                restoreUnit(e);
            } else if (revertStop()) {
                throw OperationAbortedException.failed("etcd could not be stopped and is still running", e);
            }
            failure = Optional.of("etcd did not stop cleanly: " + e.getMessage());
        }
        if (isExpired(stopDeadline)) {
            run.timerRenewal().arm();
        }
        return failure;
    }

    /**
     * Stops etcd again during a maintenance, in case another program has started it. The member's disruption record must still
     * exist. Writes neither the record nor the checkpoint, so a crash or a refusal leaves the maintenance as it was.
     * For a start, the rescue timer is armed too.
     *
     * @param request selects the gates
     * @throws OperationAbortedException if a gate fails, or etcd goes on running. A stop job may then still be queued
     */
    public void stopAgain(OperationRequest request) throws OperationAbortedException, InterruptedException {
        transfer = null;
        requirePassed(gateCheck.checkHost(new GateStage(request, run, null, false)));
        if (request.allowOutage()
                && run.readUnitState().isDown()
                && observer.observeCluster().servingVoters().isEmpty()) {
            // etcd is down already, and the operator has accepted the outage. The cluster gates would need a quorum.
            return;
        }
        GateStage stage = new GateStage(request, run, null, true);
        requirePassed(run.poller(GATE_POLL_INTERVAL)
                .poll(
                        run.time().after(REPEATED_GATE_TIMEOUT),
                        () -> gateCheck.checkRepeatedStop(stage, run.node()),
                        latest -> Gate.failed(latest).isEmpty() || run.isCanceled()));
        moveLeader();
        if (run.isStart()) {
            stopDeadline = run.time().after(MAX_STOP_DELAY);
            run.timerRenewal().arm();
            requireRescueTimer();
        }
        Optional<String> invocationId = run.readUnitState().invocationId();
        checkDeadline = run.time().after(MAX_CHECK_AGE);
        requirePassed(gateCheck.checkRepeatedStop(stage, run.node()));
        commitUnlessExpired();
        try {
            stopEtcdOrAbort();
        } catch (OperationAbortedException e) {
            // Ignore the failure if the unit has a new invocation: the old etcd did stop, and another program has
            // started a new one at once.
            UnitState state = run.readUnitState();
            if (state.hasEnded() || state.invocationId().equals(invocationId)) {
                throw e;
            }
        } finally {
            if (isExpired(stopDeadline)) {
                run.timerRenewal().arm();
            }
        }
    }

    /** Stops etcd. Unlike {@link #stopEtcd}, aborts the operation on any failure, and does not try to start etcd again. */
    public void stopEtcdOrAbort() throws OperationAbortedException, InterruptedException {
        try {
            lifecycle.stopEtcd(run);
        } catch (UnitException e) {
            throw OperationAbortedException.failed("Cannot stop etcd", e);
        }
    }

    /**
     * Handles a unit that has stopped while etcd's ports stay open: starts the unit again, and aborts unless the ports are
     * closed afterward. Holds the disruption record until the start has succeeded or failed, because the start may replace a
     * leftover etcd container, and so take the member down.
     */
    private void restoreUnit(UnitException cause) throws OperationAbortedException, InterruptedException {
        run.updateCheckpoint(OperationCheckpoint::afterIneffectiveStop);
        run.advance(Phase.START, "starting the unit again, because etcd did not stop with it");
        lifecycle.newStart(run).awaitHealthyOrCrashLoop(run.time().after(lifecycle.verifyTimeout()));
        if (lifecycle.mayBeListening()) {
            Notice notice = Notice.of(run.request().kind().displayName() + " failed: etcd did not stop with its unit.")
                    .withDetail(cause.getMessage())
                    .withNext(NextStep.here("To find the process", new Shell("ss -ltnp")));
            throw OperationAbortedException.incomplete(notice, List.of());
        }
    }

    /**
     * Starts etcd after a failed stop, which also cancels a stop job that is still queued in systemd.
     *
     * @return whether the original invocation of etcd is still running
     */
    private boolean revertStop() {
        try {
            lifecycle.starter().startOrFail();
            UnitState state = localEtcd.unit().state();
            return state.isActive() && run.checkpoint().isPreviousInvocation(state);
        } catch (UnitException e) {
            log.warn("Cannot revert the failed stop: {}", e.getMessage());
            return false;
        }
    }
}
