package io.etcdagent.daemon.cluster;

import io.etcdagent.daemon.cluster.HealthReporter.AdditionalReasons;
import io.etcdagent.daemon.time.Deadline;
import io.etcdagent.daemon.time.Loop;
import io.etcdagent.daemon.time.Time;
import io.etcdagent.daemon.unit.EtcdUnit;
import io.etcdagent.daemon.unit.UnitException;
import io.etcdagent.daemon.unit.UnitState;
import io.etcdagent.protocol.HealthReport;
import io.etcdagent.protocol.HealthReport.ClusterHealth;
import io.etcdagent.protocol.MembersView;
import io.etcdagent.protocol.Verdict;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.List;
import java.util.Optional;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Checks the unit and the cluster every few seconds, on its own thread, and keeps the latest result. A caller that
 * needs the current state wakes that thread and waits for the next check. All callers that wait share this check.
 *
 * <p>Each check asks the unit first and then the cluster, so that the cluster's answers are from the run of etcd that
 * the unit reported, or from a newer one. There are three kinds of checks, see {@link Purpose}. A check for a decision
 * asks for everything. A check for display does not ask systemd again while etcd's process lives. A routine check does
 * as little as possible while nothing changes, because every node runs one every few seconds.
 */
public final class HealthMonitor implements AutoCloseable {

    private static final Logger log = LoggerFactory.getLogger(HealthMonitor.class);

    /**
     * After this many intervals, a routine check asks the members for everything even if hardly anything is written. If
     * more is written, every routine check does so: these full checks detect a disk that went back in time.
     */
    private static final int INTERVALS_PER_FULL_CHECK = 6;

    /** Longer than two checks take: the one under way, and the next one. */
    private static final Duration REFRESH_TIMEOUT = Duration.ofSeconds(35);

    /** There was no fresh check; the message says why. */
    public static final class HealthCheckException extends Exception {

        private static final long serialVersionUID = 1;

        private HealthCheckException(String message) {
            super(message);
        }
    }

    /** Adds to a check what the members' own responses do not show. Called only on the monitor's thread. */
    @FunctionalInterface
    public interface FollowUp {

        /**
         * Returns the view with the findings of this step added.
         *
         * @param onDemand whether a caller waits for this check
         */
        ClusterView apply(ClusterView cluster, boolean onDemand) throws InterruptedException;
    }

    /** What a check is for. If several purposes apply, the last one counts. */
    private enum Purpose {
        /** No caller asked for the check. */
        ROUTINE,
        /** A caller shows the result. */
        DISPLAY,
        /** A caller bases a decision on the result, as a gate does. */
        DECISION
    }

    /**
     * The last answer about the unit, or why there was none.
     *
     * @param process the main process of the unit at that time
     */
    private record UnitStatus(
            Optional<UnitState> state, Optional<UnitException> failure, Optional<ProcessHandle> process) {

        /** Whether the answer still holds because the same process runs, which saves a call of systemctl. */
        boolean isCurrent() {
            return state.filter(UnitState::isActive).isPresent()
                    && process.filter(ProcessHandle::isAlive).isPresent();
        }
    }

    /** A caller that waits for the end of a check. */
    private record Waiter(Purpose purpose, Time.Signal checkFinished) {}

    private final ClusterProbe probe;
    private final EtcdUnit unit;
    private final UnitHistory history;
    private final HealthReporter reporter;
    private final Duration interval;
    private final Time time;
    private final Loop loop;

    // Guarded by this object. A result is as old as the start of its check, so checks are numbered when they start.
    private long lastStarted;
    private long lastSucceeded;
    private long lastFailed;
    private boolean closed;
    private final List<Waiter> waiters = new ArrayList<>();

    private volatile List<FollowUp> followUps = List.of();
    private volatile HealthObservation latest;
    private volatile HealthObservation latestFull;

    // Used only by the monitor's thread.
    private Optional<UnitStatus> lastUnitStatus = Optional.empty();
    private Optional<ClusterHealth> lastLogged = Optional.empty();

    /**
     * Checks nothing before {@link #start}.
     *
     * @param probe used only by this monitor's thread
     * @param history used only by this monitor's thread once it has started
     * @param interval between the end of one check and the start of the next
     */
    public HealthMonitor(
            ClusterProbe probe,
            EtcdUnit unit,
            UnitHistory history,
            HealthReporter reporter,
            Duration interval,
            Time time) {
        this.probe = probe;
        this.unit = unit;
        this.history = history;
        this.reporter = reporter;
        this.interval = interval;
        this.time = time;
        this.loop = new Loop("health", this::runCheck, time);
        this.latest = unknown("this agent has just started and has not checked yet");
        this.latestFull = latest;
    }

    /**
     * Starts the periodic checks.
     *
     * @param checkFollowUps applied to each check, in this order
     */
    public void start(FollowUp... checkFollowUps) {
        followUps = List.of(checkFollowUps);
        loop.start();
    }

    /** The result of the last check, however old it is. */
    public HealthObservation latest() {
        return latest;
    }

    /** The result of the last full check. Other checks may have asked the members only for their statuses. */
    public HealthObservation latestFull() {
        return latestFull;
    }

    /** Whether a check has succeeded yet. Before that, {@link #latest} only says that nothing is known. */
    public synchronized boolean hasChecked() {
        return lastSucceeded > 0;
    }

    /**
     * Waits for a check that starts after this call, so that nothing in the result is older than the call. For
     * decisions.
     *
     * @throws HealthCheckException if no check ends within the deadline, or if it fails
     */
    public HealthObservation refresh(Duration timeout) throws HealthCheckException, InterruptedException {
        return awaitNext(Purpose.DECISION, timeout);
    }

    /**
     * Like {@link #refresh}, but with a check that asks for less. For display, not for decisions.
     *
     * @throws HealthCheckException if no check ends within the deadline, or if it fails
     */
    public HealthObservation refreshForDisplay(Duration timeout) throws HealthCheckException, InterruptedException {
        return awaitNext(Purpose.DISPLAY, timeout);
    }

    /**
     * Like {@link #refresh}, but returns an empty result if there is no fresh check. With an empty result, no gate is
     * open.
     */
    public HealthObservation refreshOrUnknown() {
        try {
            return refresh(REFRESH_TIMEOUT);
        } catch (HealthCheckException e) {
            log.warn("{}", e.getMessage());
            return unknown(String.valueOf(e.getMessage()));
        } catch (InterruptedException e) {
            Thread.currentThread().interrupt();
            return unknown("this agent is shutting down");
        }
    }

    private HealthObservation unknown(String reason) {
        return HealthObservation.unknown(time.now(), time.nanos(), reason);
    }

    private HealthObservation awaitNext(Purpose purpose, Duration timeout)
            throws HealthCheckException, InterruptedException {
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
                            "The health check gave no result within " + timeout.toMillis() + " ms.");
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

    /** Whether the check with that number, or a later one, has succeeded. */
    private synchronized boolean hasSucceeded(long sequence) throws HealthCheckException {
        if (lastSucceeded >= sequence) {
            return true;
        }
        if (closed) {
            throw new HealthCheckException("The agent is shutting down and no longer checks its health.");
        }
        if (lastFailed >= sequence) {
            throw new HealthCheckException(
                    "The health check failed with an internal error; see: journalctl -u etcd-agent -n 50");
        }
        return false;
    }

    /** The verdicts based on the last check, its present age, and the other reasons. */
    public HealthReport report(AdditionalReasons additionalReasons) {
        HealthObservation observation = latest;
        return reporter.report(observation, age(observation), additionalReasons);
    }

    public MembersView members() {
        HealthObservation observation = latest;
        return reporter.members(observation, age(observation));
    }

    /** How long ago that check was. */
    public Duration age(HealthObservation observation) {
        return Duration.ofNanos(Math.max(0, time.nanos() - observation.cluster().observedAtNanos()));
    }

    /** How long ago a check last started. If it is more than the interval plus a check, the thread is stuck. */
    public Duration timeSinceProgress() {
        return loop.timeSinceProgress();
    }

    /** Stops checking. A check under way is abandoned, and callers that wait for one get an exception. */
    @Override
    public void close() {
        updateAndNotify(() -> closed = true);
        loop.close();
    }

    private Duration runCheck() throws InterruptedException {
        try {
            HealthObservation observation = observe(beginCheck());
            updateAndNotify(() -> {
                latest = observation;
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

    /** Makes the change, and then wakes all callers that wait for a check, so that they see it. */
    private void updateAndNotify(Runnable update) {
        List<Waiter> snapshot;
        synchronized (this) {
            update.run();
            snapshot = List.copyOf(waiters);
        }
        snapshot.forEach(waiter -> waiter.checkFinished().raise());
    }

    private HealthObservation observe(Purpose purpose) throws InterruptedException {
        boolean forDecision = purpose == Purpose.DECISION;
        boolean full = purpose != Purpose.ROUTINE || isFullCheckDue();
        boolean queryUnit =
                forDecision || lastUnitStatus.filter(UnitStatus::isCurrent).isEmpty();
        UnitStatus unitStatus = queryUnit ? readUnitStatus() : lastUnitStatus.orElseThrow();
        ClusterView view = forDecision ? probe.observe() : full ? probe.observeForDisplay() : probe.observeRoutine();
        for (FollowUp followUp : followUps) {
            view = followUp.apply(view, purpose != Purpose.ROUTINE);
        }
        HealthObservation observation = toObservation(unitStatus, view);
        if (full) {
            latestFull = observation;
        }
        boolean localResponded = view.localId().flatMap(view::status).isPresent();
        // etcd does not answer. Its process may still live but be about to end, and systemd knows that.
        return queryUnit || localResponded ? observation : toObservation(readUnitStatus(), view);
    }

    private boolean isFullCheckDue() {
        Duration elapsed = age(latestFull);
        boolean busy = latest.cluster().maxCommitIndex() - latestFull.cluster().maxCommitIndex()
                >= RollbackDetector.MIN_PUBLISH_DELTA;
        return !hasChecked() || elapsed.compareTo(interval.multipliedBy(busy ? 1 : INTERVALS_PER_FULL_CHECK)) >= 0;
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
        lastUnitStatus = Optional.of(unitStatus);
        return unitStatus;
    }

    private HealthObservation toObservation(UnitStatus unitStatus, ClusterView cluster) {
        unitStatus.state().ifPresent(history::update);
        logVerdict(reporter.cluster(cluster, AdditionalReasons.NONE));
        return new HealthObservation(
                cluster, unitStatus.state(), unitStatus.failure(), time.now(), history.externalChange());
    }

    /** Logs the cluster's verdict when it or its reasons have changed. */
    private void logVerdict(ClusterHealth now) {
        if (lastLogged
                .filter(before ->
                        before.verdict() == now.verdict() && words(before).equals(words(now)))
                .isPresent()) {
            return;
        }
        lastLogged = Optional.of(now);
        if (now.verdict() == Verdict.HEALTHY) {
            log.info("the cluster is healthy");
        } else {
            log.warn("the cluster is {}: {}", now.verdict().wireName(), String.join(" ", now.reasons()));
        }
    }

    /** The reasons without their numbers. Ages and counts change at every check, which is not worth a log line. */
    private static String words(ClusterHealth health) {
        return String.join(" ", health.reasons()).replaceAll("\\b[0-9]+\\b", "#");
    }
}
