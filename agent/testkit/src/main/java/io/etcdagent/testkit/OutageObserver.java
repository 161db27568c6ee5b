package io.etcdagent.testkit;

import io.etcdagent.testkit.Outage.Cause;
import java.net.URI;
import java.nio.file.Path;
import java.time.Duration;
import java.time.Instant;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.List;
import java.util.Optional;
import java.util.concurrent.TimeUnit;
import java.util.function.Predicate;
import java.util.function.Supplier;
import org.jspecify.annotations.Nullable;

/**
 * Records when each member was down and why, without relying on the agents. It monitors the processes and etcd's logs;
 * tests declare their own kills through {@link TestAgent#killEtcd}.
 *
 * <p>A frozen or partitioned member is not considered down.
 */
public final class OutageObserver implements AutoCloseable {

    private static final Duration TIMEOUT = Duration.ofSeconds(10);
    private static final long POLL_INTERVAL_MILLIS = 20;

    /**
     * A container that runs a member. The member's log is not accessible, so an outage ends when /health succeeds.
     *
     * @param initPidFile contains the PID of the container's init process in this namespace; absent while it is stopped
     * @param metrics the base URL of the member's plain HTTP health endpoint
     */
    public record Host(String name, Path initPidFile, URI metrics) {}

    private final long startNanos = System.nanoTime();
    private final Thread thread = new Thread(this::pollLoop, "outage-observer");
    private final List<MemberTracker> members;
    private volatile boolean closed;

    // Guarded by "this".
    private Tick lastTick = Tick.now(startNanos);
    private @Nullable RuntimeException failure;

    private OutageObserver(List<MemberTracker> members) {
        this.members = members;
        thread.setDaemon(true);
        thread.start();
    }

    /** Starts observing the agents' etcd members, which must all be serving clients. */
    public static OutageObserver forAgents(List<TestAgent> agents) {
        return new OutageObserver(agents.stream()
                .map(agent -> MemberTracker.withLog(agent.name(), agent.etcdLog(), agent::etcdProcess))
                .toList());
    }

    /** Starts observing standalone members, which must all be serving clients. */
    static OutageObserver forMembers(List<EtcdProcess> members) {
        return new OutageObserver(members.stream()
                .map(member -> MemberTracker.withLog(
                        member.name(),
                        member.logFile(),
                        () -> member.isRunning() ? RunningProcess.of(member.pid()) : Optional.empty()))
                .toList());
    }

    /** Starts observing members in containers, which must all be serving clients. */
    public static OutageObserver forHosts(List<Host> hosts) {
        return new OutageObserver(hosts.stream()
                .map(host -> new MemberTracker(
                        host.name(),
                        Optional.empty(),
                        () -> RunningProcess.findInNetwork(host.initPidFile(), "etcd"),
                        new MetricsClient(host.metrics())::isHealthy))
                .toList());
    }

    /** Returns the current time on the clock that the start and end of each outage refer to. */
    public Duration elapsed() {
        return Tick.now(startNanos).elapsed();
    }

    /** Returns all outages so far, sorted by start time. */
    public synchronized List<Outage> outages() {
        poll();
        return members.stream()
                .flatMap(member -> member.outages().stream())
                .sorted(Comparator.comparing(Outage::start))
                .toList();
    }

    /** Returns the outages that are {@linkplain Outage#isPlanned attributed to an agent}. */
    public List<Outage> plannedOutages() {
        return outages().stream().filter(Outage::isPlanned).toList();
    }

    /** Returns the member of each planned outage, in order and with duplicates. */
    public List<String> stoppedMembers() {
        return plannedOutages().stream().map(Outage::member).toList();
    }

    /** Describes each overlap between two planned outages. */
    public List<String> overlappingPlannedOutages() {
        return findOverlaps(Outage::isPlanned);
    }

    /** Describes each planned outage that started while another member was down for any reason. */
    public List<String> stopsDuringOtherOutages() {
        return findOverlaps(outage -> true);
    }

    private List<String> findOverlaps(Predicate<Outage> filter) {
        List<String> overlaps = new ArrayList<>();
        List<Outage> allOutages = outages();
        for (Outage outage : allOutages) {
            for (Outage otherOutage : allOutages) {
                if (outage.isPlanned() && filter.test(otherOutage) && outage.startedDuring(otherOutage)) {
                    overlaps.add(outage + " started during " + otherOutage);
                }
            }
        }
        return overlaps;
    }

    /** Declares that the test is about to kill a member. */
    synchronized void expectKill(String name) {
        poll();
        members.stream()
                .filter(member -> member.name.equals(name))
                .findFirst()
                .orElseThrow(() -> new IllegalArgumentException(name + " is not observed"))
                .expectKill(lastTick.elapsed());
    }

    private void pollLoop() {
        while (!closed) {
            try {
                poll();
                TimeUnit.MILLISECONDS.sleep(POLL_INTERVAL_MILLIS);
            } catch (InterruptedException e) {
                return;
            } catch (RuntimeException e) {
                recordFailure(e);
                return;
            }
        }
    }

    private synchronized void recordFailure(RuntimeException cause) {
        failure = cause;
    }

    private synchronized void poll() {
        if (failure != null) {
            throw new IllegalStateException("the observer has failed", failure);
        }
        Tick now = Tick.now(startNanos);
        members.forEach(member -> member.poll(lastTick, now));
        lastTick = now;
    }

    @Override
    public void close() {
        closed = true;
        thread.interrupt();
        try {
            thread.join(TIMEOUT.toMillis());
        } catch (InterruptedException e) {
            Thread.currentThread().interrupt();
        }
    }

    /**
     * A reading of the monotonic clock and the wall clock, used to convert log timestamps.
     *
     * @param elapsed the monotonic time since the observer started
     */
    record Tick(Duration elapsed, Instant wallTime) {

        static Tick now(long startNanos) {
            return new Tick(Duration.ofNanos(System.nanoTime() - startNanos), Instant.now());
        }
    }

    /** The state of one member. Guarded by the observer's lock. */
    static final class MemberTracker {

        private static final Duration SEARCH_INTERVAL = Duration.ofMillis(100);

        /** etcd 3.4 truncates timestamps to milliseconds. */
        private static final Duration LOG_RESOLUTION = Duration.ofMillis(1);

        private final String name;
        private final Optional<EtcdLogFollower> log;
        private final Supplier<Optional<RunningProcess>> processFinder;
        private final Supplier<Boolean> healthCheck;
        private final List<Outage> finishedOutages = new ArrayList<>();
        private @Nullable Outage currentOutage;
        private @Nullable RunningProcess process;
        private @Nullable Duration expectedKillTime;
        private @Nullable Duration lastSearchTime;
        private boolean started;

        /**
         * Creates a tracker for a running member.
         *
         * @param processFinder finds the member's current etcd process
         * @param healthCheck returns whether the member serves clients; used only if there is no log
         */
        MemberTracker(
                String name,
                Optional<EtcdLogFollower> log,
                Supplier<Optional<RunningProcess>> processFinder,
                Supplier<Boolean> healthCheck) {
            this.name = name;
            this.log = log;
            this.processFinder = processFinder;
            this.healthCheck = healthCheck;
            process =
                    processFinder.get().orElseThrow(() -> new IllegalStateException("etcd is not running on " + name));
        }

        /** Creates a tracker that tails the log file shared by all invocations of the member. */
        static MemberTracker withLog(String name, Path log, Supplier<Optional<RunningProcess>> processFinder) {
            return new MemberTracker(name, Optional.of(new EtcdLogFollower(log)), processFinder, () -> false);
        }

        List<Outage> outages() {
            List<Outage> allOutages = new ArrayList<>(finishedOutages);
            if (currentOutage != null) {
                allOutages.add(currentOutage);
            }
            return allOutages;
        }

        void expectKill(Duration time) {
            expectedKillTime = time;
        }

        /** Processes the events since the previous poll. */
        void poll(Tick lastTick, Tick now) {
            // Check for an exit before reading the log, so that the last lines of an exited process are not missed.
            boolean processExited = hasProcessExited();
            for (EtcdLogFollower.LogEvent event :
                    log.map(EtcdLogFollower::readNewEvents).orElse(List.of())) {
                Optional<Duration> eventTime =
                        event.timestamp().flatMap(wallTime -> toElapsed(wallTime, lastTick, now));
                switch (event.type()) {
                    case SIGNALED -> startOutage(Cause.AGENT, eventTime.orElse(now.elapsed()));
                    case STARTED -> {
                        if (hasProcessExited()) {
                            onProcessExit(now);
                        }
                        started = true;
                        // Search immediately: this process may exit again before the next scheduled search.
                        lastSearchTime = null;
                    }
                    case SERVING -> endOutage(eventTime.orElse(lastTick.elapsed()));
                }
            }
            if (processExited) {
                onProcessExit(now);
            }
            if (process == null && (started || log.isEmpty()) && isSearchDue(now)) {
                lastSearchTime = now.elapsed();
                process = processFinder.get().orElse(null);
            }
            if (log.isEmpty() && currentOutage != null && process != null && healthCheck.get()) {
                endOutage(now.elapsed());
            }
        }

        private boolean isSearchDue(Tick now) {
            return lastSearchTime == null || now.elapsed().minus(lastSearchTime).compareTo(SEARCH_INTERVAL) >= 0;
        }

        private boolean hasProcessExited() {
            return process != null && !process.isAlive();
        }

        /**
         * Converts a log timestamp to elapsed time. The timestamp must fall between the two ticks, or slightly later
         * for lines written during the poll. Otherwise the wall clock has jumped, and the result is empty.
         */
        private static Optional<Duration> toElapsed(Instant eventTime, Tick lastTick, Tick now) {
            Duration elapsed = now.elapsed().minus(Duration.between(eventTime, now.wallTime()));
            boolean plausible = elapsed.compareTo(lastTick.elapsed().minus(LOG_RESOLUTION)) >= 0
                    && elapsed.compareTo(now.elapsed().plus(SEARCH_INTERVAL)) <= 0;
            return plausible ? Optional.of(elapsed) : Optional.empty();
        }

        private void onProcessExit(Tick now) {
            if (process == null) {
                return;
            }
            if (expectedKillTime != null) {
                startOutage(Cause.TEST, expectedKillTime);
            } else {
                startOutage(Cause.UNEXPLAINED, now.elapsed());
            }
            process = null;
            expectedKillTime = null;
            started = false;
        }

        /**
         * Starts an outage unless the member is already down. However, a stop by an agent supersedes an outage with
         * another cause, because the agent may not have detected that the member was down.
         */
        private void startOutage(Cause cause, Duration time) {
            if (currentOutage != null && (cause != Cause.AGENT || currentOutage.cause() == Cause.AGENT)) {
                return;
            }
            endOutage(time);
            currentOutage = new Outage(name, cause, time, Optional.empty());
        }

        private void endOutage(Duration time) {
            if (currentOutage != null) {
                finishedOutages.add(new Outage(name, currentOutage.cause(), currentOutage.start(), Optional.of(time)));
                currentOutage = null;
            }
        }
    }
}
