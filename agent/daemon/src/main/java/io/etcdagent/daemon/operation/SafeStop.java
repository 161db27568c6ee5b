package io.etcdagent.daemon.operation;

import io.etcdagent.daemon.cluster.ClusterView;
import io.etcdagent.daemon.cluster.ClusterView.MemberObservation;
import io.etcdagent.daemon.coordination.CoordinationException;
import io.etcdagent.daemon.coordination.RestartLock;
import io.etcdagent.daemon.etcd.EtcdConnection;
import io.etcdagent.daemon.etcd.EtcdException;
import io.etcdagent.daemon.etcd.KeyValue;
import io.etcdagent.daemon.etcd.MemberId;
import io.etcdagent.daemon.etcd.MemberStatus;
import io.etcdagent.daemon.gates.Gate;
import io.etcdagent.daemon.time.Deadline;
import io.etcdagent.daemon.unit.UnitException;
import io.etcdagent.daemon.unit.UnitState;
import io.etcdagent.protocol.GateView;
import io.etcdagent.protocol.Phase;
import java.time.Duration;
import java.util.Comparator;
import java.util.List;
import java.util.Optional;
import java.util.stream.Stream;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * The steps with which an operation stops its member, in the order of the methods below. Every operation that needs the
 * restart lock uses them, so that none bypasses a gate.
 *
 * <p>Up to {@link #recheckAndCommit} everything can be undone, and any failure leaves the member as it was.
 */
public final class SafeStop {

    private static final Logger log = LoggerFactory.getLogger(SafeStop.class);

    /** As long as systemd waits by default before it kills (TimeoutStopSec, systemd.service(5)). */
    public static final Duration STOP_TIMEOUT = Duration.ofSeconds(90);

    /**
     * How long the last check of the gates remains valid. A host that was paused for longer has to check them again.
     */
    private static final Duration EVIDENCE_LASTS = Duration.ofSeconds(10);

    private static final Duration LOOK_AGAIN = Duration.ofMillis(250);

    private static final Duration TRANSFER_TIMEOUT = Duration.ofSeconds(10);
    private static final Duration STATUS_TIMEOUT = Duration.ofSeconds(1);
    private static final Duration ASK_LEADER_AGAIN = Duration.ofMillis(20);

    private final OperationRun run;
    private final Dependencies deps;
    private final OperationGates operationGates;

    private Optional<RestartLock.Claim> lock = Optional.empty();

    /** By when etcd must be stopped, if a rescue timer was armed. */
    private Optional<Deadline> stopBy = Optional.empty();

    private Optional<Deadline> evidenceUntil = Optional.empty();

    SafeStop(OperationRun run) {
        this(run, run.deps().gates());
    }

    public SafeStop(OperationRun run, OperationGates operationGates) {
        this.operationGates = operationGates;
        this.run = run;
        this.deps = run.deps();
    }

    /** Joins the queue for the restart lock, and returns when this operation holds it. */
    public void acquireLock() throws OperationAbortedException, InterruptedException {
        run.enterPhase(Phase.QUEUE, "requesting the restart lock");
        try {
            takeLock();
        } catch (CoordinationException e) {
            if (lock.isPresent()) {
                throw OperationAbortedException.failed(e.getMessage());
            }
            // Usually there is no quorum, and the gates explain that better than a call without an answer.
            List<GateView> closed = Gate.failed(operationGates.dryRun(run.request()));
            String words = e.getMessage() + "; " + run.nothingDone();
            throw closed.isEmpty()
                    ? OperationAbortedException.failed(words)
                    : OperationAbortedException.refused(words + "; blocked by " + Gate.summary(closed), closed);
        }
    }

    private void takeLock() throws OperationAbortedException, CoordinationException, InterruptedException {
        RestartLock.Claim joined = deps.lock().join(run.disruption());
        lock = Optional.of(joined);
        run.onCancel(joined::wake);
        boolean held = joined.await(new RestartLock.WaitHandler() {
            @Override
            public void onWaitingFor(KeyValue predecessor, int ahead) {
                run.reportProgress("waiting for the restart lock, " + ahead + " ahead in the queue: "
                        + deps.lock().describe(predecessor));
            }

            @Override
            public boolean isCanceled() {
                // Called at every look at the queue. Waiting counts as progress, however long it takes.
                run.events().recordHeartbeat();
                return run.isCanceled();
            }
        });
        if (!held) {
            throw OperationAbortedException.canceled();
        }
    }

    /** Leaves the queue if this operation is in it. Whatever has to be undone must be undone before. */
    public void releaseLock() {
        lock.ifPresent(RestartLock.Claim::close);
        lock = Optional.empty();
    }

    /** Waits until every gate is open. Refuses when the request's patience is over. */
    public void awaitGates() throws OperationAbortedException, InterruptedException {
        run.enterPhase(Phase.CHECK, "checking the gates");
        Deadline patience = deps.time().after(run.gateTimeout());
        while (true) {
            List<GateView> gates = operationGates.evaluateUnderLock(run, lock.orElseThrow(), false);
            List<GateView> closed = Gate.failed(gates);
            if (closed.isEmpty()) {
                List<GateView> overridden = Gate.overridden(gates);
                if (!overridden.isEmpty()) {
                    run.reportProgress("overriding " + Gate.summary(overridden));
                }
                return;
            }
            if (run.isCanceled()) {
                throw OperationAbortedException.canceled();
            }
            if (patience.isExpired()) {
                throw refusedBy(closed);
            }
            run.events().reportWaiting(closed);
            run.sleep(LOOK_AGAIN);
        }
    }

    private OperationAbortedException refusedBy(List<GateView> closed) {
        return OperationAbortedException.refused(closed);
    }

    /**
     * Transfers leadership to another voter if this member leads, so that no election is needed and no write waits.
     * Returns when the new leader confirms it.
     *
     * @throws OperationAbortedException if leadership was not transferred
     */
    public void transferLeadership() throws OperationAbortedException, InterruptedException {
        run.enterPhase(Phase.MOVE_LEADER, "making sure that another member leads");
        ClusterView cluster = deps.cluster();
        run.recordBaseline(cluster);
        LocalNode node = run.node();
        boolean leads = cluster.observation(node.member())
                .filter(MemberObservation::isLeader)
                .isPresent();
        if (!leads) {
            run.reportProgress(node.label() + " is not the leader; nothing to hand over");
            return;
        }
        Optional<MemberObservation> next = selectNewLeader(cluster, node.member());
        if (next.isEmpty()) {
            run.reportProgress("no other voter can become the leader; the outage was accepted");
            return;
        }
        String label = next.get().member().label();
        try {
            deps.localMember().moveLeader(next.get().member().id(), TRANSFER_TIMEOUT);
        } catch (EtcdException e) {
            throw OperationAbortedException.failed("leadership could not be transferred to " + label + ": "
                    + e.getMessage() + "; "
                    + run.nothingDone() + "; try again when the cluster is stable");
        }
        awaitConfirmation(next.get());
        run.reportProgress("leadership transferred to " + label);
    }

    /** The healthy voter, other than the one to be stopped, that has applied most. */
    static Optional<MemberObservation> selectNewLeader(ClusterView cluster, MemberId stopped) {
        return cluster.observations().stream()
                .filter(other -> !other.member().id().equals(stopped))
                .filter(other -> !other.member().learner() && other.isHealthy())
                .max(Comparator.comparingLong(other ->
                        other.status().map(MemberStatus::raftAppliedIndex).orElse(0L)));
    }

    private void awaitConfirmation(MemberObservation next) throws OperationAbortedException, InterruptedException {
        EtcdConnection witness = deps.connections().get(next.endpoint().orElseThrow());
        Deadline deadline = deps.time().after(TRANSFER_TIMEOUT);
        String last = "it did not answer";
        while (!deadline.isExpired()) {
            try {
                MemberId leader =
                        witness.status(deadline.remainingAtMost(STATUS_TIMEOUT)).leader();
                if (!leader.isNone() && !leader.equals(run.node().member())) {
                    return;
                }
                last = leader.isNone()
                        ? "it sees no leader"
                        : "it still sees " + run.node().label() + " as the leader";
            } catch (EtcdException e) {
                last = e.getMessage();
            }
            run.sleep(ASK_LEADER_AGAIN);
        }
        throw OperationAbortedException.failed("leadership was transferred to "
                + next.member().label()
                + ", but that member did not confirm it within " + TRANSFER_TIMEOUT.toSeconds() + " s (" + last + "); "
                + run.nothingDone());
    }

    /** Writes the disruption record. From now on nobody else stops anything. */
    public void writeRecord() throws OperationAbortedException {
        run.enterPhase(Phase.RECORD, "writing the disruption record");
        try {
            run.writeRecord(lock.orElseThrow().lockKey());
        } catch (CoordinationException e) {
            throw OperationAbortedException.failed(e.getMessage());
        }
    }

    /**
     * Writes the record again for an operation past its point of no return, if somebody removed it: the other members
     * must not be stopped now. Waits for the restart lock like any operation.
     */
    public void restoreRecord() throws OperationAbortedException, CoordinationException, InterruptedException {
        try {
            takeLock();
            run.writeRecord(lock.orElseThrow().lockKey());
        } finally {
            releaseLock();
        }
    }

    /**
     * Makes systemd start etcd if this agent dies.
     *
     * @param stopWithin how soon etcd must be stopped: the timer counts from now, and must not elapse before
     */
    public void armRescueTimer(Duration stopWithin) throws OperationAbortedException {
        run.enterPhase(Phase.ARM_TIMER, deps.unit().rescueTimer().description());
        run.timerRenewal().markArmed();
        stopBy = Optional.of(deps.time().after(stopWithin));
        try {
            deps.unit().rescueTimer().arm();
        } catch (UnitException e) {
            throw OperationAbortedException.failed(
                    "the rescue timer could not be armed, and without it nothing is stopped: " + e.getMessage());
        }
    }

    /** Disarms the rescue timer: if an earlier operation left it armed, it would start an etcd that must stay down. */
    void disarmRescueTimer() throws OperationAbortedException {
        run.enterPhase(Phase.ARM_TIMER, "disarming the rescue timer, so that etcd stays down");
        try {
            deps.unit().rescueTimer().disarm();
        } catch (UnitException e) {
            throw OperationAbortedException.failed(e.getMessage() + "; " + run.nothingDone());
        }
    }

    /** Checks every gate again, now that the record is written. */
    public void recheck() throws OperationAbortedException {
        evidenceUntil = Optional.of(deps.time().after(EVIDENCE_LASTS));
        List<GateView> closed = Gate.failed(operationGates.evaluateUnderLock(run, lock.orElseThrow(), true));
        if (!closed.isEmpty()) {
            throw refusedBy(closed);
        }
    }

    /**
     * Checks the gates as late as possible, and passes the point of no return. The next phase must be in the journal
     * already, because writing it may take long on a bad disk, which may be the reason for the restart.
     */
    public void recheckAndCommit() throws OperationAbortedException {
        recheck();
        if (stopBy.isPresent()) {
            requireRescueTimer();
        }
        if (lock.orElseThrow().isLost()) {
            throw OperationAbortedException.failed("the restart lock may have expired; " + run.nothingDone());
        }
        if (Stream.of(evidenceUntil, stopBy).flatMap(Optional::stream).anyMatch(Deadline::isExpired)) {
            throw OperationAbortedException.failed(
                    "this host was paused, so the last checks are out of date; " + run.nothingDone() + "; try again");
        }
        run.commit();
    }

    /**
     * Makes sure that the timer is still armed, because somebody may have disarmed it. It cannot have elapsed, see
     * {@link #stopEtcd}.
     */
    private void requireRescueTimer() throws OperationAbortedException {
        try {
            deps.unit().rescueTimer().requireArmed();
        } catch (UnitException e) {
            throw OperationAbortedException.failed("without the rescue timer nothing is stopped: " + e.getMessage());
        }
    }

    /**
     * Stops etcd.
     *
     * <p>Why an agent that freezes cannot leave etcd down: the last look ends within a minute after the timer was
     * armed, at least four minutes before it elapses. An agent that freezes after that gives no sign of life, and
     * systemd kills it before those four minutes are over, with every systemctl that it started (WatchdogSec= and
     * WatchdogSignal= of etcd-agent.service; KillMode=control-group). If the whole machine was paused, timer and
     * watchdog are due at the same moment. Should the agent still stop etcd then, it sees here that the time is over,
     * and arms the timer again before it does anything else.
     *
     * @return what went wrong, empty when etcd is down
     * @throws OperationAbortedException if the same etcd is still running
     */
    String stopEtcd() throws OperationAbortedException {
        String problem = "";
        try {
            deps.unit().stop(STOP_TIMEOUT);
        } catch (UnitException e) {
            log.warn("etcd of {} did not stop properly: {}", run.node().label(), e.getMessage());
            if (takeBackStop()) {
                throw OperationAbortedException.failed(
                        "etcd could not be stopped and is still running: " + e.getMessage());
            }
            problem = "etcd did not stop properly: " + e.getMessage();
        }
        if (stopBy.filter(Deadline::isExpired).isPresent()) {
            run.timerRenewal().arm();
        }
        return problem;
    }

    /**
     * Takes back a stop that failed: starts etcd, which also cancels a stop that systemd has not carried out yet.
     *
     * @return whether the same run of etcd continues, so that nothing was stopped
     */
    private boolean takeBackStop() {
        try {
            deps.starter().startOrFail();
            UnitState state = deps.unit().state();
            return state.isActive()
                    && state.invocationId()
                            .equals(Optional.ofNullable(run.checkpoint().previousInvocationId()));
        } catch (UnitException e) {
            log.warn("{}", e.getMessage());
            return false;
        }
    }
}
