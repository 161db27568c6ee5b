package io.etcdagent.daemon.operation;

import io.etcdagent.daemon.cluster.HealthObservation;
import io.etcdagent.daemon.etcd.MemberId;
import io.etcdagent.daemon.gates.Gate;
import io.etcdagent.daemon.gates.StartGates;
import io.etcdagent.daemon.time.Deadline;
import io.etcdagent.daemon.time.Time;
import io.etcdagent.daemon.unit.UnitException;
import io.etcdagent.daemon.unit.UnitState.ActiveState;
import io.etcdagent.protocol.GateId;
import io.etcdagent.protocol.GateView;
import io.etcdagent.protocol.Notice;
import io.etcdagent.protocol.OperationKind;
import io.etcdagent.protocol.OperationState;
import io.etcdagent.protocol.Phase;
import java.time.Duration;
import java.util.Collections;
import java.util.List;
import java.util.Optional;
import java.util.Set;
import java.util.function.Predicate;
import java.util.stream.Collectors;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/** Starts etcd, as often as necessary, and waits until every start gate is open. */
public final class MemberStart {

    private static final Logger log = LoggerFactory.getLogger(MemberStart.class);

    private static final Duration START_AGAIN = Duration.ofSeconds(5);

    /**
     * The pause between two looks is a tenth of the time waited so far, so that a member that stays down causes little
     * load.
     */
    private static final Duration SHORTEST_PAUSE = Duration.ofMillis(50);

    private static final Duration LONGEST_PAUSE = Duration.ofSeconds(1);

    /** How long etcd must keep exiting before that is reported: long enough for a second attempt. */
    private static final Duration FAILURE_TIMEOUT = START_AGAIN.plusSeconds(3);

    /** How long a mismatch must last before it is reported: the status of a member may be older than its read. */
    private static final Duration MISMATCH_TIMEOUT = Duration.ofSeconds(2);

    private static final Set<ActiveState> RUNNING =
            Set.of(ActiveState.ACTIVE, ActiveState.ACTIVATING, ActiveState.RELOADING);

    interface ProgressListener {

        void reportProgress(String message);

        /** Called after each look with the gates that are closed. */
        void reportWaiting(List<GateView> closed);
    }

    private final Dependencies deps;
    private final StartGates gates;
    private final RescueTimerRenewal timer;
    private final ProgressListener listener;
    private final Time.Signal pause;

    private Optional<Deadline> nextStart = Optional.empty();
    private boolean startRefused;

    /** Why the last attempt did not start etcd, if that would have done harm. */
    private Optional<HarmfulStartException> harm = Optional.empty();

    private Optional<Deadline> failureDeadline = Optional.empty();
    private Optional<Deadline> mismatchDeadline = Optional.empty();

    /**
     * Does nothing yet.
     *
     * @param stoppedRun the run of etcd that was stopped, so that a different one must be running; empty if none is
     *     known
     */
    MemberStart(
            Dependencies deps,
            LocalNode node,
            Optional<String> stoppedRun,
            StartGates.StartExpectation expectation,
            Duration settle,
            Set<GateId> overrides,
            RescueTimerRenewal timer,
            ProgressListener listener) {
        this.deps = deps;
        this.gates = new StartGates(
                node.cluster(),
                node.member(),
                stoppedRun,
                expectation,
                settle,
                overrides,
                deps.unit().manualCommands(),
                deps.time()::nanos);
        this.timer = timer;
        this.listener = listener;
        this.pause = deps.time().signal();
    }

    public static MemberStart of(OperationRun run) {
        OperationCheckpoint entry = run.checkpoint();
        return new MemberStart(
                run.deps(),
                run.node(),
                Optional.ofNullable(entry.previousInvocationId()),
                expectation(entry),
                Duration.ofMillis(entry.settleMillis()),
                GateId.findAll(entry.overrides()),
                run.timerRenewal(),
                run.events());
    }

    static StartGates.StartExpectation expectation(OperationCheckpoint entry) {
        ReplacementPlan plan = entry.replacement();
        if (plan != null && plan.staysLearner()) {
            return new StartGates.StartExpectation(Set.of(), 0, true);
        }
        OperationCheckpoint.Baseline baseline = entry.baselineOrNone();
        return entry.kind().createsNewMember()
                ? StartGates.StartExpectation.NEW_VOTER
                : new StartGates.StartExpectation(
                        baseline.members().stream().map(MemberId::parse).collect(Collectors.toSet()),
                        baseline.commitIndex(),
                        true);
    }

    /**
     * Brings back a member that was stopped: starts it, waits for the start gates, and only then removes its record.
     * There is no way back: whatever fails, etcd is started unless that would do harm, and the record stays until the
     * member is up.
     *
     * @param problem what has gone wrong so far, for which the operation counts as failed; empty if nothing has
     */
    static OperationResult startAndVerify(OperationRun run, String problem) throws InterruptedException {
        Dependencies deps = run.deps();
        OperationKind kind = run.request().kind();
        MemberStart member = of(run);
        // First, so that nothing slow comes between the stop and the start.
        member.startIfNotRunning();
        if (member.harm.isPresent()) {
            return run.holdDown(member.harm.get(), problem);
        }
        // A stop does not arm the rescue timer. From now on etcd must run, whatever happens to this agent.
        run.timerRenewal().ensureStarted();
        run.advance(Phase.START, "starting etcd");
        run.advance(Phase.VERIFY, "waiting for the start gates");
        List<GateView> failed =
                member.await(deps.time().after(deps.verifyTimeout()), member::ensureRunning, member::keepsExiting);
        if (member.harm.isPresent()) {
            return run.holdDown(member.harm.get(), problem);
        }
        String label = run.node().label();
        String prefix = problem.isEmpty() ? "" : problem + "; ";
        String started = kind == OperationKind.START ? " started" : " restarted";
        if (!failed.isEmpty() && !StartGates.isMismatch(failed)) {
            return OperationResult.unfinished(
                            Notice.of(
                                    prefix + label + " was" + started + ", but is not healthy ("
                                            + Gate.joinNames(failed) + "). "
                                            + cause(deps, failed)
                                            + " The agent keeps starting etcd, and no other member is stopped meanwhile. To work on it by hand: systemctl stop etcd-agent etcd-agent-rescue.timer"))
                    .withGates(failed);
        }
        OperationResult result;
        if (!failed.isEmpty()) {
            // The record would block the others forever, and their own gates see what is wrong with the cluster.
            result = OperationResult.of(
                            OperationState.FAILED,
                            prefix + label + " was" + started + ", but failed its verification: "
                                    + Gate.summary(failed))
                    .withGates(failed);
        } else if (problem.isEmpty()) {
            result = OperationResult.of(OperationState.SUCCEEDED, label + started + " and verified");
        } else {
            result = OperationResult.of(OperationState.FAILED, prefix + label + " is healthy again");
        }
        return run.finish(
                "removing the rescue timer and the disruption record",
                () -> {
                    deps.unit().rescueTimer().disarm();
                    run.removeRecord();
                },
                result);
    }

    /** The diagnosis of a member that is not back, or else the gates that it fails, in full sentences. */
    private static String cause(Dependencies deps, List<GateView> failed) {
        return deps.diagnosis().apply(deps.freshLook().get()).findings().stream()
                .findFirst()
                .map(finding -> "Diagnosis " + finding.id() + ": " + finding.diagnosis()
                        + (finding.evidence() == null ? "" : " etcd logged: " + finding.evidence() + ".")
                        + " For the next steps, run: etcd-agentctl diagnose.")
                .orElseGet(() -> failed.get(0).evidence());
    }

    /** Whether etcd has exited again, some time after it was first found to be down. */
    private boolean keepsExiting(HealthObservation observation) {
        if (harm.isPresent()) {
            return true;
        }
        boolean exited = observation
                .unit()
                .filter(unit -> unit.isDown() || unit.isAutoRestarting() || (unit.restarts() > 1 && !unit.isActive()))
                .isPresent();
        if (exited && failureDeadline.isEmpty()) {
            failureDeadline = Optional.of(deps.time().after(FAILURE_TIMEOUT));
        }
        return exited && failureDeadline.get().isExpired();
    }

    /**
     * Starts etcd unless it is known to be running: an extra start does no harm, but a missing one leaves the member
     * down. A failure is reported, and the start is tried again later.
     */
    public void startIfNotRunning() {
        if (nextStart.filter(due -> !due.isExpired()).isPresent()) {
            return;
        }
        harm = Optional.empty();
        if (seenRunning()) {
            return;
        }
        nextStart = Optional.of(deps.time().after(START_AGAIN));
        try {
            deps.starter().start();
            startRefused = false;
        } catch (HarmfulStartException e) {
            harm = Optional.of(e);
            listener.reportProgress("etcd was not started. " + e.getMessage());
        } catch (UnitException e) {
            startRefused = true;
            listener.reportProgress("etcd could not be started; trying again every " + START_AGAIN.toSeconds() + " s: "
                    + e.getMessage());
        }
    }

    private boolean seenRunning() {
        try {
            return RUNNING.contains(deps.unit().state().activeState());
        } catch (UnitException e) {
            log.warn("{}", e.getMessage());
            return false;
        }
    }

    /** Keeps etcd running. Must be called repeatedly until the member is back. */
    public void ensureRunning() {
        startIfNotRunning();
        if (harm.isPresent()) {
            timer.disarmIfStarted();
        } else if (!startRefused) {
            // An agent that cannot start etcd itself must let the timer elapse.
            timer.ensureStarted();
            timer.renewIfDue();
        }
    }

    /**
     * Waits until every start gate is open or the time is up, and starts etcd whenever it is not known to be running.
     * The time that the gates must stay open does not count.
     *
     * @return the gates that were closed at the last look; empty when the member is back
     */
    public List<GateView> startAndAwaitHealthy(Deadline deadline) throws InterruptedException {
        return await(deadline, this::ensureRunning, observation -> false);
    }

    /**
     * Like {@link #startAndAwaitHealthy}, but for a member that was never stopped: starts etcd only if it has crashed, as it does when
     * a defragmentation fills the disk. If it is merely inactive, an operator has stopped it.
     */
    public List<GateView> awaitHealthy(Deadline deadline) throws InterruptedException {
        return await(
                deadline,
                () -> {
                    if (hasCrashed()) {
                        startIfNotRunning();
                    }
                },
                observation -> false);
    }

    private boolean hasCrashed() {
        try {
            return deps.unit().state().activeState() == ActiveState.FAILED;
        } catch (UnitException e) {
            return false;
        }
    }

    private List<GateView> await(Deadline deadline, Runnable beforeEachLook, Predicate<HealthObservation> isFailure)
            throws InterruptedException {
        long begun = deps.time().nanos();
        while (true) {
            beforeEachLook.run();
            HealthObservation observation = deps.freshLook().get();
            List<GateView> closed = Gate.failed(gates.check(observation));
            boolean settles = Gate.isOnly(GateId.SETTLED, closed);
            boolean mismatch = StartGates.isMismatch(closed);
            mismatchDeadline = mismatch
                    ? mismatchDeadline.or(() -> Optional.of(deps.time().after(MISMATCH_TIMEOUT)))
                    : Optional.empty();
            boolean isOver = mismatch ? mismatchDeadline.orElseThrow().isExpired() : deadline.isExpired() && !settles;
            if (closed.isEmpty() || isOver || isFailure.test(observation)) {
                return closed;
            }
            listener.reportWaiting(closed);
            Duration tenth = Duration.ofNanos((deps.time().nanos() - begun) / 10);
            pause.await(Collections.min(List.of(LONGEST_PAUSE, Collections.max(List.of(SHORTEST_PAUSE, tenth)))));
        }
    }
}
