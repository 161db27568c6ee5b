package io.etcdagent.daemon.cluster;

import io.etcdagent.daemon.cluster.HealthReporter.OtherReasons;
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
    private static final int FULL_CHECK_EVERY = 6;

    /** Longer than two checks take: the one under way, and the next one. */
    private static final Duration PATIENCE = Duration.ofSeconds(35);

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
        SHOW,
        /** A caller bases a decision on the result, as a gate does. */
        DECIDE
    }

    /**
     * The last answer about the unit, or why there was none.
     *
     * @param process the main process of the unit at that time
     */
    private record UnitAnswer(Optional<UnitState> state, Optional<String> failure, Optional<ProcessHandle> process) {

        /** Whether the answer still holds because the same process runs, which saves a call of systemctl. */
        boolean stillHolds() {
            return state.filter(UnitState::isActive).isPresent()
                    && process.filter(ProcessHandle::isAlive).isPresent();
        }
    }

    /** A caller that waits for the end of a check. */
    private record Caller(Purpose purpose, Time.Signal checkEnded) {}

    private final ClusterProbe probe;
    private final EtcdUnit unit;
    private final UnitHistory history;
    private final HealthReporter reporter;
    private final Duration interval;
    private final Time time;
    private final Loop loop;

    // Guarded by this object. A result is as old as the start of its check, so checks are numbered when they start.
    private long begun;
    private long newestSuccess;
    private long newestFailure;
    private boolean closed;
    private final List<Caller> waiting = new ArrayList<>();

    private volatile List<FollowUp> followUps = List.of();
    private volatile HealthObservation latest;
    private volatile HealthObservation latestFull;

    // Used only by the monitor's thread.
    private Optional<UnitAnswer> unitAnswer = Optional.empty();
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
        this.latest = blind("this agent has just started and has not checked yet");
        this.latestFull = latest;
    }

    /**
     * Starts the periodic checks.
     *
     * @param steps applied to each check, in this order
     */
    public void start(FollowUp... steps) {
        followUps = List.of(steps);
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
    public synchronized boolean looked() {
        return newestSuccess > 0;
    }

    /**
     * Waits for a check that starts after this call, so that nothing in the result is older than the call. For
     * decisions.
     *
     * @throws HealthCheckException if no check ends within the deadline, or if it fails
     */
    public HealthObservation fresh(Duration deadline) throws HealthCheckException, InterruptedException {
        return awaitNext(Purpose.DECIDE, deadline);
    }

    /**
     * Like {@link #fresh}, but with a check that asks for less. For display, not for decisions.
     *
     * @throws HealthCheckException if no check ends within the deadline, or if it fails
     */
    public HealthObservation freshGlance(Duration deadline) throws HealthCheckException, InterruptedException {
        return awaitNext(Purpose.SHOW, deadline);
    }

    /**
     * Like {@link #fresh}, but returns an empty result if there is no fresh check. With an empty result, no gate is
     * open.
     */
    public HealthObservation freshOrBlind() {
        try {
            return fresh(PATIENCE);
        } catch (HealthCheckException e) {
            log.warn("{}", e.getMessage());
            return blind(String.valueOf(e.getMessage()));
        } catch (InterruptedException e) {
            Thread.currentThread().interrupt();
            return blind("this agent is shutting down");
        }
    }

    private HealthObservation blind(String why) {
        return HealthObservation.blind(time.now(), time.nanos(), why);
    }

    private HealthObservation awaitNext(Purpose purpose, Duration atMost)
            throws HealthCheckException, InterruptedException {
        Deadline deadline = time.after(atMost);
        Caller caller = new Caller(purpose, time.signal());
        long needed;
        synchronized (this) {
            needed = begun + 1;
            waiting.add(caller);
        }
        try {
            loop.wake();
            while (!hasSucceeded(needed)) {
                if (deadline.passed()) {
                    throw new HealthCheckException(
                            "The health check gave no result within " + atMost.toMillis() + " ms.");
                }
                caller.checkEnded().await(deadline.remaining());
            }
            return latest;
        } finally {
            synchronized (this) {
                waiting.remove(caller);
            }
        }
    }

    /** Whether the check with that number, or a later one, has succeeded. */
    private synchronized boolean hasSucceeded(long needed) throws HealthCheckException {
        if (newestSuccess >= needed) {
            return true;
        }
        if (closed) {
            throw new HealthCheckException("The agent is shutting down and no longer checks its health.");
        }
        if (newestFailure >= needed) {
            throw new HealthCheckException(
                    "The health check failed with an internal error; see: journalctl -u etcd-agent -n 50");
        }
        return false;
    }

    /** The verdicts based on the last check, its present age, and the other reasons. */
    public HealthReport report(OtherReasons others) {
        HealthObservation check = latest;
        return reporter.report(check, age(check), others);
    }

    public MembersView members() {
        HealthObservation check = latest;
        return reporter.members(check, age(check));
    }

    /** How long ago that check was. */
    public Duration age(HealthObservation check) {
        return Duration.ofNanos(Math.max(0, time.nanos() - check.cluster().atNanos()));
    }

    /** How long ago a check last started. If it is more than the interval plus a check, the thread is stuck. */
    public Duration silence() {
        return loop.silence();
    }

    /** Stops checking. A check under way is abandoned, and callers that wait for one get an exception. */
    @Override
    public void close() {
        changeAndWake(() -> closed = true);
        loop.close();
    }

    private Duration runCheck() throws InterruptedException {
        try {
            HealthObservation check = observe(begin());
            changeAndWake(() -> {
                latest = check;
                newestSuccess = begun;
            });
        } catch (RuntimeException e) {
            changeAndWake(() -> newestFailure = begun);
            throw e;
        }
        return interval;
    }

    private synchronized Purpose begin() {
        begun++;
        return waiting.stream()
                .map(Caller::purpose)
                .max(Comparator.naturalOrder())
                .orElse(Purpose.ROUTINE);
    }

    /** Makes the change, and then wakes all callers that wait for a check, so that they see it. */
    private void changeAndWake(Runnable change) {
        List<Caller> all;
        synchronized (this) {
            change.run();
            all = List.copyOf(waiting);
        }
        all.forEach(caller -> caller.checkEnded().raise());
    }

    private HealthObservation observe(Purpose purpose) throws InterruptedException {
        boolean decides = purpose == Purpose.DECIDE;
        boolean full = purpose != Purpose.ROUTINE || fullCheckDue();
        boolean asksUnit = decides || unitAnswer.filter(UnitAnswer::stillHolds).isEmpty();
        UnitAnswer answer = asksUnit ? askUnit() : unitAnswer.orElseThrow();
        ClusterView seen = decides ? probe.observe() : full ? probe.glance() : probe.routine();
        for (FollowUp followUp : followUps) {
            seen = followUp.apply(seen, purpose != Purpose.ROUTINE);
        }
        HealthObservation check = check(answer, seen);
        if (full) {
            latestFull = check;
        }
        boolean serves = seen.local().flatMap(seen::status).isPresent();
        // etcd does not answer. Its process may still live but be about to end, and systemd knows that.
        return asksUnit || serves ? check : check(askUnit(), seen);
    }

    private boolean fullCheckDue() {
        Duration since = age(latestFull);
        boolean written = latest.cluster().newestEntry() - latestFull.cluster().newestEntry() >= RollbackDetector.STEP;
        return !looked() || since.compareTo(interval.multipliedBy(written ? 1 : FULL_CHECK_EVERY)) >= 0;
    }

    private UnitAnswer askUnit() {
        UnitAnswer answer;
        try {
            UnitState state = unit.state();
            Optional<ProcessHandle> process =
                    state.mainPid() > 0 ? ProcessHandle.of(state.mainPid()) : Optional.empty();
            answer = new UnitAnswer(Optional.of(state), Optional.empty(), process);
        } catch (UnitException e) {
            answer = new UnitAnswer(Optional.empty(), Optional.of(e.getMessage()), Optional.empty());
        }
        unitAnswer = Optional.of(answer);
        return answer;
    }

    private HealthObservation check(UnitAnswer answer, ClusterView cluster) {
        answer.state().ifPresent(history::see);
        logVerdict(reporter.cluster(cluster, OtherReasons.NONE));
        return new HealthObservation(cluster, answer.state(), answer.failure(), time.now(), history.foreign());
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
