package io.etcdagent.daemon.operation.member;

import io.etcdagent.daemon.cluster.view.HealthObservation;
import io.etcdagent.daemon.host.systemd.EtcdUnit;
import io.etcdagent.daemon.host.systemd.UnitException;
import io.etcdagent.daemon.host.systemd.UnitState;
import io.etcdagent.daemon.host.systemd.UnitState.ActiveState;
import io.etcdagent.daemon.host.time.Deadline;
import io.etcdagent.daemon.host.time.Time;
import io.etcdagent.daemon.operation.gates.Gate;
import io.etcdagent.daemon.operation.gates.StartGates;
import io.etcdagent.protocol.Durations;
import io.etcdagent.protocol.GateId;
import io.etcdagent.protocol.GateView;
import java.time.Duration;
import java.util.Collections;
import java.util.List;
import java.util.Optional;
import java.util.Set;
import java.util.function.BooleanSupplier;
import java.util.function.Predicate;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/** Starts etcd, retrying as necessary, and waits until all start gates pass. */
public final class MemberStart {

    private static final Logger log = LoggerFactory.getLogger(MemberStart.class);

    public static final Duration START_RETRY_DELAY = Duration.ofSeconds(5);
    private static final Duration MIN_POLL_INTERVAL = Duration.ofMillis(50);
    private static final Duration MAX_POLL_INTERVAL = Duration.ofSeconds(1);

    /** How long etcd must keep exiting before a crash loop is reported. Allows for a second start attempt. */
    private static final Duration CRASH_LOOP_TIMEOUT = START_RETRY_DELAY.plusSeconds(3);

    /** How long a mismatch must persist before it is reported, because a member's status can lag behind its reads. */
    private static final Duration MISMATCH_TIMEOUT = Duration.ofSeconds(2);

    private static final Set<ActiveState> RUNNING_STATES =
            Set.of(ActiveState.ACTIVE, ActiveState.ACTIVATING, ActiveState.RELOADING);

    public interface ProgressListener {

        void reportProgress(String message);

        /** Reports the failing gates, after each observation that has any. */
        void reportWaiting(List<GateView> failedGates);
    }

    private final EtcdUnit unit;
    private final EtcdStarter starter;
    private final ClusterObserver observer;
    private final StartGates gates;
    private final RescueTimerRenewal timer;
    private final ProgressListener listener;
    private final Time time;
    private final Time.Signal sleeper;

    /** Tells an inactive unit that was stopped from one that has ended by itself. Null if etcd is started either way. */
    private @Nullable Predicate<UnitState> stopProof;

    /** Matches the etcd that the agent has asked to stop. That request may take effect late, and is nobody else's. */
    private Predicate<UnitState> isPreviousInvocation = state -> false;

    /** Whether etcd was seen running since the latest start request, which may also fail and leave the unit inactive. */
    private boolean seenRunning;

    private BooleanSupplier superseded = () -> false;
    private boolean stoppedExternally;
    private boolean briefProgress;
    private boolean startRefused;
    private @Nullable UnsafeStartException unsafeStart;
    private @Nullable Deadline nextStartAttempt;
    private @Nullable Deadline crashLoopDeadline;
    private @Nullable Deadline mismatchDeadline;

    public MemberStart(
            EtcdUnit unit,
            EtcdStarter starter,
            ClusterObserver observer,
            StartGates gates,
            RescueTimerRenewal timer,
            ProgressListener listener,
            Time time) {
        this.unit = unit;
        this.starter = starter;
        this.observer = observer;
        this.gates = gates;
        this.timer = timer;
        this.listener = listener;
        this.time = time;
        this.sleeper = time.signal();
    }

    /**
     * Starts etcd unless it is known to be running. A redundant start is harmless, but a skipped start leaves the
     * member down. Failures are reported to the listener, and a later call retries.
     */
    public void startIfNotRunning() {
        if (nextStartAttempt != null && !nextStartAttempt.isExpired()) {
            return;
        }
        unsafeStart = null;
        UnitState state = unit.findState().orElse(null);
        if (state != null && RUNNING_STATES.contains(state.activeState())) {
            seenRunning |= isNewInvocationRunning(state);
            return;
        }
        if (state != null && isLeftToOthers(state)) {
            return;
        }
        seenRunning = false;
        nextStartAttempt = time.after(START_RETRY_DELAY);
        try {
            starter.start();
            startRefused = false;
        } catch (UnsafeStartException e) {
            unsafeStart = e;
            reportUnsafeStart(e);
        } catch (UnitException e) {
            startRefused = true;
            listener.reportProgress(
                    "cannot start etcd, retrying every " + Durations.format(START_RETRY_DELAY) + ": " + e.getMessage());
        }
    }

    /** Omits the cause of an unsafe start from progress messages, for callers that report it in their result. */
    public void useBriefProgress() {
        briefProgress = true;
    }

    private void reportUnsafeStart(UnsafeStartException cause) {
        String message = "etcd was not started. " + cause.getMessage();
        if (briefProgress) {
            log.warn("{}", message);
            listener.reportProgress("the preflight check failed");
        } else {
            listener.reportProgress(message);
        }
    }

    /** Returns whether etcd was found down at least once, regardless of whether the start succeeded. */
    public boolean hasAttemptedStart() {
        return nextStartAttempt != null;
    }

    /** Returns the preflight failure that prevented the latest start attempt, if any. */
    public Optional<UnsafeStartException> unsafeStart() {
        return Optional.ofNullable(unsafeStart);
    }

    /** From now on, another program's stop is neither canceled nor undone, if systemd lets us tell it from a failure. */
    public void yieldToStop(Predicate<UnitState> proof, Predicate<UnitState> previousInvocation) {
        stopProof = proof;
        isPreviousInvocation = previousInvocation;
    }

    private boolean isNewInvocationRunning(UnitState state) {
        return RUNNING_STATES.contains(state.activeState()) && !isPreviousInvocation.test(state);
    }

    /** Ends any wait early once the condition holds. */
    public void endWaitIf(BooleanSupplier condition) {
        superseded = condition;
    }

    /** Returns whether another program's stop has ended the wait. */
    public boolean wasStoppedExternally() {
        return stoppedExternally;
    }

    /** Returns whether etcd has been running since it was last asked to start. */
    public boolean hasSeenRunning() {
        return seenRunning;
    }

    private boolean isLeftToOthers(UnitState state) {
        if (stopProof == null || !seenRunning || state.activeState() == ActiveState.FAILED) {
            return false;
        }
        // systemd is still stopping etcd, and only the end of that tells why.
        if (state.activeState() == ActiveState.DEACTIVATING) {
            return true;
        }
        stoppedExternally = stopProof.test(state);
        return stoppedExternally;
    }

    /** Keeps etcd running and the rescue timer armed. Must be called repeatedly until the member is healthy. */
    public void ensureRunning() {
        startIfNotRunning();
        if (unsafeStart != null || stoppedExternally) {
            timer.disarmIfStarted();
        } else if (!startRefused) {
            // Do not renew the timer after a refused start. If the agent cannot start etcd, the timer must elapse.
            timer.ensureStarted();
            timer.renewIfDue();
        }
    }

    /**
     * Keeps etcd running until all start gates pass or the deadline expires. The settle time may exceed the deadline.
     *
     * @return the gates that failed in the last observation, or an empty list if the member is healthy
     */
    public List<GateView> startAndAwaitHealthy(Deadline deadline) throws InterruptedException {
        return startAndAwaitHealthy(deadline, observation -> false);
    }

    /** Like {@link #startAndAwaitHealthy(Deadline)}, but returns early if an observation matches {@code isFatal}. */
    public List<GateView> startAndAwaitHealthy(Deadline deadline, Predicate<HealthObservation> isFatal)
            throws InterruptedException {
        return await(deadline, this::ensureRunning, isFatal);
    }

    /** Like {@link #startAndAwaitHealthy}, but returns early if etcd keeps exiting or must not be started. */
    public List<GateView> awaitHealthyOrCrashLoop(Deadline deadline) throws InterruptedException {
        return await(deadline, this::ensureRunning, observation -> unsafeStart != null || isCrashLooping(observation));
    }

    /**
     * Like {@link #startAndAwaitHealthy}, for a member that the agent did not stop or has already started. Starts etcd
     * only if it has crashed, for example because a defragmentation filled the disk. An inactive unit was stopped by an
     * operator and is not started.
     */
    public List<GateView> awaitHealthy(Deadline deadline) throws InterruptedException {
        return await(deadline, this::startIfCrashed, observation -> false);
    }

    /** Like {@link #awaitHealthy}, but never starts etcd, because a start would replace a pending stop job. */
    public List<GateView> awaitHealthyWithoutStart(Deadline deadline) throws InterruptedException {
        return await(deadline, () -> {}, MemberStart::hasExited);
    }

    private void startIfCrashed() {
        if (unit.findState().map(UnitState::activeState).orElse(null) == ActiveState.FAILED) {
            startIfNotRunning();
        }
        if (unsafeStart == null && !startRefused) {
            timer.renewIfDue();
        }
    }

    private boolean isCrashLooping(HealthObservation observation) {
        if (!hasExited(observation)) {
            return false;
        }
        if (crashLoopDeadline == null) {
            crashLoopDeadline = time.after(CRASH_LOOP_TIMEOUT);
        }
        return crashLoopDeadline.isExpired();
    }

    private static boolean hasExited(HealthObservation observation) {
        UnitState state = observation.unit().orElse(null);
        return state != null
                && (state.hasEnded() || state.isAutoRestarting() || (state.restarts() > 1 && !state.isActive()));
    }

    private List<GateView> await(Deadline deadline, Runnable beforeObservation, Predicate<HealthObservation> isFatal)
            throws InterruptedException {
        long startNanos = time.nanos();
        while (true) {
            long attemptNanos = time.nanos();
            beforeObservation.run();
            HealthObservation observation = observer.observe();
            seenRunning |= observation.unitMatches(this::isNewInvocationRunning);
            List<GateView> failedGates = Gate.failed(gates.check(observation));
            boolean timedOut = hasTimedOut(deadline, failedGates);
            // A mismatch counts only once it has lasted.
            boolean interrupted =
                    stoppedExternally || (superseded.getAsBoolean() && !StartGates.isMismatch(failedGates));
            if (failedGates.isEmpty() || timedOut || interrupted || isFatal.test(observation)) {
                return failedGates;
            }
            listener.reportWaiting(failedGates);
            // Use a tenth of the elapsed time as the poll interval, to limit the load during a long outage.
            Duration backoff = Duration.ofNanos((time.nanos() - startNanos) / 10);
            Duration interval =
                    Collections.min(List.of(MAX_POLL_INTERVAL, Collections.max(List.of(MIN_POLL_INTERVAL, backoff))));
            // The observation counts toward the interval. An observation that blocked while etcd was starting is
            // already stale.
            Duration delay = interval.minusNanos(time.nanos() - attemptNanos);
            // The last observation begins as the settle time ends.
            delay = Collections.min(List.of(delay, gates.remainingSettleTime().orElse(delay)));
            sleeper.await(Collections.max(List.of(Duration.ZERO, delay)));
        }
    }

    /**
     * Returns whether the wait has timed out. A mismatch has its own, shorter deadline, and the wait never times out if
     * only the settle time remains.
     */
    private boolean hasTimedOut(Deadline deadline, List<GateView> failedGates) {
        if (!StartGates.isMismatch(failedGates)) {
            mismatchDeadline = null;
            return deadline.isExpired() && !Gate.containsOnly(GateId.SETTLED, failedGates);
        }
        if (mismatchDeadline == null) {
            mismatchDeadline = time.after(MISMATCH_TIMEOUT);
        }
        return mismatchDeadline.isExpired();
    }
}
