package io.etcdagent.daemon.cluster.monitor;

import io.etcdagent.daemon.cluster.probe.ClusterProbe;
import io.etcdagent.daemon.cluster.view.ClusterView;
import io.etcdagent.daemon.cluster.view.HealthCheck;
import io.etcdagent.daemon.cluster.view.HealthObservation;
import io.etcdagent.daemon.cluster.view.HighWaterMarks;
import io.etcdagent.daemon.cluster.view.LostFiles;
import io.etcdagent.daemon.host.systemd.EtcdUnit;
import io.etcdagent.daemon.host.systemd.UnitException;
import io.etcdagent.daemon.host.systemd.UnitState;
import io.etcdagent.daemon.host.time.Deadline;
import io.etcdagent.daemon.host.time.Loop;
import io.etcdagent.daemon.host.time.Time;
import io.etcdagent.protocol.Durations;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.List;
import java.util.Objects;
import java.util.Optional;
import java.util.concurrent.atomic.AtomicBoolean;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Checks the unit and the cluster periodically on a dedicated thread and caches the latest result. Callers that need
 * current data wake the thread and share the next check.
 *
 * <p>Each check queries the unit before the cluster, so the members' responses are never from an older etcd invocation
 * than the one the unit reported. The cost of a check depends on its {@link Purpose}.
 */
public final class HealthMonitor implements AutoCloseable {

    private static final Logger log = LoggerFactory.getLogger(HealthMonitor.class);

    /**
     * The number of intervals between full checks on a nearly idle cluster. On a busy or degraded cluster every check
     * is a full check, because rollback detection depends on full checks.
     */
    private static final int INTERVALS_PER_FULL_CHECK = 6;

    /**
     * The number of intervals for which a cluster is considered busy after a burst of writes. The rollback detector
     * needs two full checks to advance a mark, and may miss a check.
     */
    private static final int BUSY_INTERVALS = 4;

    /** How long to wait for a fresh observation: enough for both the check in progress and the next one. */
    private static final Duration REFRESH_TIMEOUT = Duration.ofSeconds(35);

    /** Thrown when no fresh check is available. */
    public static final class HealthCheckException extends Exception {

        private static final long serialVersionUID = 1;

        private HealthCheckException(String message) {
            super(message);
        }
    }

    /** The steps that follow the probe of the members. Called only on the monitor thread. */
    @FunctionalInterface
    public interface Check {

        /**
         * Returns the result of the health check.
         *
         * @param probed the state of the unit, and the responses of the members after it was read
         * @param onDemand whether a caller is waiting for this check
         */
        HealthCheck complete(HealthObservation probed, boolean onDemand) throws InterruptedException;
    }

    /** Receives the unit's state before the members are probed. Called only on the monitor thread. */
    @FunctionalInterface
    public interface UnitListener {

        /**
         * Handles the state.
         *
         * @param onDemand whether a caller is waiting for this check
         */
        void onUnitState(UnitState unit, boolean onDemand);
    }

    /** The purpose of a check, in ascending priority. */
    private enum Purpose {
        /** A background check that no caller waits for. It runs often on every node, so it makes the fewest calls. */
        ROUTINE,
        /** The result is only displayed. Does not query systemd while the etcd process is alive. */
        DISPLAY,
        /** The result is used for a decision, such as a gate. Queries everything. */
        DECISION
    }

    /**
     * The result of reading the unit's state.
     *
     * @param process the unit's main process at that time
     */
    private record UnitStatus(
            Optional<UnitState> state, Optional<UnitException> failure, Optional<ProcessHandle> process) {

        /** Returns whether the same process is still running, in which case systemctl does not need to be called. */
        boolean isCurrent() {
            return state.isPresent()
                    && state.get().isActive()
                    && process.isPresent()
                    && process.get().isAlive();
        }
    }

    private record Waiter(Purpose purpose, Time.Signal checkFinished) {}

    private final ClusterProbe probe;
    private final EtcdUnit unit;

    private final Duration interval;
    private final Time time;
    private final Loop loop;

    // Guarded by this. Checks are numbered when they start, because a result may be as old as the start of its check.
    private long lastStarted;
    private long lastSucceeded;
    private long lastFailed;
    private boolean closed;
    private final List<Waiter> waiters = new ArrayList<>();

    private volatile Check check = (probed, onDemand) -> HealthCheck.of(probed);
    private volatile UnitListener unitListener = (state, onDemand) -> {};
    private volatile HealthCheck latest;
    private volatile HealthObservation latestFull;
    private final AtomicBoolean fullCheckRequested = new AtomicBoolean();

    private volatile @Nullable UnitStatus lastUnitStatus;

    // Confined to the monitor thread.

    private Deadline busyUntil;

    /**
     * Creates a monitor. After {@link #start}, only the monitor thread may use {@code probe}.
     *
     * @param interval the delay between the end of one check and the start of the next
     */
    public HealthMonitor(ClusterProbe probe, EtcdUnit unit, Duration interval, Time time) {
        this.probe = probe;
        this.unit = unit;
        this.interval = interval;
        this.time = time;
        this.loop = new Loop("health", this::runCheck, time);
        this.latest = unknownCheck("the first health check has not completed yet");
        this.latestFull = latest.observation();
        this.busyUntil = time.after(Duration.ZERO);
    }

    public void setUnitListener(UnitListener listener) {
        unitListener = listener;
    }

    /** Starts the periodic checks. */
    public void start(Check steps) {
        check = steps;
        loop.start();
    }

    /** Schedules a full check without waiting for it. Unlike a routine check, a full check reads the member list. */
    public void requestFullCheck() {
        fullCheckRequested.set(true);
        loop.wake();
    }

    /** Returns the measurements of the last check, regardless of its age. */
    public HealthObservation latest() {
        return latest.observation();
    }

    /** Like {@link #latest}, with the conclusions and the other agents' findings. */
    public HealthCheck latestCheck() {
        return latest;
    }

    /** Returns the members whose agents said at the last check that they could not start again. */
    public LostFiles lostFiles() {
        return latest.findings().lostFiles();
    }

    /** Returns the result of the last full check. Routine checks may have queried only the members' statuses. */
    public HealthObservation latestFull() {
        return latestFull;
    }

    /** Returns the unit's last known state if its process is still running. Must not be used for decisions. */
    public Optional<UnitState> runningUnit() {
        return Optional.ofNullable(lastUnitStatus).filter(UnitStatus::isCurrent).flatMap(UnitStatus::state);
    }

    /** Returns whether any check has succeeded. Until then, {@link #latest} returns an empty observation. */
    public synchronized boolean hasChecked() {
        return lastSucceeded > 0;
    }

    /**
     * Waits for a check that starts after this call and returns its result. Use this for decisions.
     *
     * @throws HealthCheckException if the check fails or times out
     */
    public HealthObservation refresh(Duration timeout) throws HealthCheckException, InterruptedException {
        return awaitNext(Purpose.DECISION, timeout).observation();
    }

    /**
     * Like {@link #refresh}, but with a cheaper check that must not be used for decisions.
     *
     * @throws HealthCheckException if the check fails or times out
     */
    public HealthObservation refreshForDisplay(Duration timeout) throws HealthCheckException, InterruptedException {
        return awaitNext(Purpose.DISPLAY, timeout).observation();
    }

    /** Like {@link #refresh}, but on failure returns an empty observation, which fails every gate. */
    public HealthObservation refreshOrUnknown() {
        return checkOrUnknown().observation();
    }

    /** Like {@link #refreshOrUnknown}, with the conclusions and the other agents' findings. */
    public HealthCheck checkOrUnknown() {
        try {
            return awaitNext(Purpose.DECISION, REFRESH_TIMEOUT);
        } catch (HealthCheckException e) {
            log.warn("{}", e.getMessage());
            return unknownCheck(String.valueOf(e.getMessage()));
        } catch (InterruptedException e) {
            Thread.currentThread().interrupt();
            return unknownCheck("the agent is shutting down");
        }
    }

    private HealthCheck unknownCheck(String reason) {
        return HealthCheck.of(HealthObservation.unknown(time.now(), time.nanos(), reason));
    }

    private HealthCheck awaitNext(Purpose purpose, Duration timeout) throws HealthCheckException, InterruptedException {
        Deadline deadline = time.after(timeout);
        Waiter waiter = new Waiter(purpose, time.signal());
        long sequence;
        synchronized (this) {
            sequence = lastStarted + 1;
            waiters.add(waiter);
        }
        try {
            loop.wake();
            while (!hasSucceeded(sequence)) {
                if (deadline.isExpired()) {
                    throw new HealthCheckException(
                            "The health check timed out after " + Durations.format(timeout) + ".");
                }
                waiter.checkFinished().await(deadline.remaining());
            }
            return latest;
        } finally {
            synchronized (this) {
                waiters.remove(waiter);
            }
        }
    }

    /** Returns whether the check with the given sequence number, or a later one, has succeeded. */
    private synchronized boolean hasSucceeded(long sequence) throws HealthCheckException {
        if (lastSucceeded >= sequence) {
            return true;
        }
        if (closed) {
            throw new HealthCheckException("The agent is shutting down.");
        }
        if (lastFailed >= sequence) {
            throw new HealthCheckException(
                    "The health check failed with an internal error. See 'journalctl -u etcd-agent -n 50'.");
        }
        return false;
    }

    public Duration age(HealthObservation observation) {
        return Duration.ofNanos(Math.max(0, time.nanos() - observation.cluster().observedAtNanos()));
    }

    /** Returns the time since the last check started. */
    public Duration timeSinceProgress() {
        return loop.timeSinceProgress();
    }

    /** Stops the monitor. A check in progress is abandoned, and waiting callers get an exception. */
    @Override
    public void close() {
        updateAndNotify(() -> closed = true);
        loop.close();
    }

    private Duration runCheck() throws InterruptedException {
        try {
            HealthCheck result = observe(beginCheck());
            updateAndNotify(() -> {
                latest = result;
                lastSucceeded = lastStarted;
            });
        } catch (RuntimeException e) {
            updateAndNotify(() -> lastFailed = lastStarted);
            throw e;
        }
        return interval;
    }

    private synchronized Purpose beginCheck() {
        lastStarted++;
        return waiters.stream()
                .map(Waiter::purpose)
                .max(Comparator.naturalOrder())
                .orElse(Purpose.ROUTINE);
    }

    /** Applies the update under the lock and then wakes all waiters. */
    private void updateAndNotify(Runnable update) {
        List<Waiter> snapshot;
        synchronized (this) {
            update.run();
            snapshot = List.copyOf(waiters);
        }
        snapshot.forEach(waiter -> waiter.checkFinished().raise());
    }

    private HealthCheck observe(Purpose purpose) throws InterruptedException {
        boolean forDecision = purpose == Purpose.DECISION;
        boolean onDemand = purpose != Purpose.ROUTINE;
        UnitStatus cached = forDecision ? null : lastUnitStatus;
        boolean queryUnit = cached == null || !cached.isCurrent();
        UnitStatus unitStatus = queryUnit ? readUnitStatus() : Objects.requireNonNull(cached);
        unitStatus.state().ifPresent(state -> unitListener.onUnitState(state, onDemand));
        // A new invocation may have started with different data.
        boolean newInvocation = !unitStatus
                .state()
                .flatMap(UnitState::invocationId)
                .equals(latestFull.unit().flatMap(UnitState::invocationId));
        boolean full = fullCheckRequested.getAndSet(false) || onDemand || newInvocation || isFullCheckDue();
        Optional<ClusterView> routineView = full ? Optional.empty() : probe.observeRoutine();
        ClusterView view = routineView.isPresent() ? routineView.get() : probe.observe(unitStatus.state(), forDecision);
        if (view.maxCommitIndex() - latestFull.cluster().maxCommitIndex() >= HighWaterMarks.MIN_PUBLISH_DELTA) {
            busyUntil = time.after(interval.multipliedBy(BUSY_INTERVALS));
        }
        HealthCheck result = check.complete(toObservation(unitStatus, view), onDemand);

        if (routineView.isEmpty()) {
            latestFull = result.observation();
        }
        boolean localResponded = view.localStatus().isPresent();
        // If etcd did not respond, its process may be shutting down, so query systemd again.
        return queryUnit || localResponded
                ? result
                : new HealthCheck(
                        toObservation(readUnitStatus(), result.cluster()), result.findings(), result.hostDegraded());
    }

    private boolean isFullCheckDue() {
        int intervals = busyUntil.isExpired() ? INTERVALS_PER_FULL_CHECK : 1;
        return !hasChecked() || age(latestFull).compareTo(interval.multipliedBy(intervals)) >= 0;
    }

    private UnitStatus readUnitStatus() {
        UnitStatus unitStatus;
        try {
            UnitState state = unit.state();
            Optional<ProcessHandle> process =
                    state.mainPid() > 0 ? ProcessHandle.of(state.mainPid()) : Optional.empty();
            unitStatus = new UnitStatus(Optional.of(state), Optional.empty(), process);
        } catch (UnitException e) {
            unitStatus = new UnitStatus(Optional.empty(), Optional.of(e), Optional.empty());
        }
        lastUnitStatus = unitStatus;
        return unitStatus;
    }

    private HealthObservation toObservation(UnitStatus unitStatus, ClusterView cluster) {
        return new HealthObservation(cluster, unitStatus.state(), unitStatus.failure(), time.now());
    }
}
