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
 * Observes when the etcd of each member ended, and who ended it. It trusts no agent. It watches the processes and reads
 * etcd's own logs, and the test announces what it does itself ({@link TestAgent#killEtcd}).
 *
 * <p>A member that is frozen or cut off, but still running, does not count as down.
 */
public final class OutageObserver implements AutoCloseable {

    private static final Duration TIMEOUT = Duration.ofSeconds(10);
    private static final long POLL_INTERVAL_MILLIS = 20;

    /**
     * A machine with a member whose log cannot be read. The member is up again when it reports that it is healthy.
     *
     * @param initPidFile a file with the pid of the machine's first process, as seen from here; missing while the machine is
     *     off
     * @param metrics where the member reports its health over plain HTTP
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

    /** Begins to watch the members of agents. All must be serving clients. */
    public static OutageObserver ofAgents(List<TestAgent> agents) {
        return new OutageObserver(agents.stream()
                .map(agent -> MemberTracker.withLog(agent.name(), agent.etcdLog(), agent::etcdProcess))
                .toList());
    }

    /** Begins to watch members without agents. All must be serving clients. */
    static OutageObserver ofMembers(List<EtcdProcess> members) {
        return new OutageObserver(members.stream()
                .map(member -> MemberTracker.withLog(
                        member.name(),
                        member.logFile(),
                        () -> member.isRunning() ? RunningProcess.of(member.pid()) : Optional.empty()))
                .toList());
    }

    /** Begins to watch the members of other machines, which are containers on this one. All must be serving clients. */
    public static OutageObserver ofHosts(List<Host> hosts) {
        return new OutageObserver(hosts.stream()
                .map(host -> new MemberTracker(
                        host.name(),
                        Optional.empty(),
                        () -> RunningProcess.findInPidNamespace(host.initPidFile(), "etcd"),
                        new MetricsClient(host.metrics())::isHealthy))
                .toList());
    }

    /** All outages until now, in the order in which they began. */
    public synchronized List<Outage> outages() {
        poll();
        return members.stream()
                .flatMap(member -> member.outages().stream())
                .sorted(Comparator.comparing(Outage::start))
                .toList();
    }

    /** The outages that an agent caused, or that nothing explains. */
    public List<Outage> plannedOutages() {
        return outages().stream().filter(Outage::isPlanned).toList();
    }

    /** The members of those outages, in order. One that was stopped twice is listed twice. */
    public List<String> stoppedMembers() {
        return plannedOutages().stream().map(Outage::member).toList();
    }

    /** Describes each case of two members that were down on purpose at the same time. */
    public List<String> overlappingPlannedOutages() {
        return findOverlaps(Outage::isPlanned);
    }

    /** Describes each outage that began on purpose while another member was down for any reason. */
    public List<String> stopsDuringOtherOutages() {
        return findOverlaps(outage -> true);
    }

    private List<String> findOverlaps(Predicate<Outage> filter) {
        List<String> overlaps = new ArrayList<>();
        List<Outage> allOutages = outages();
        for (Outage later : allOutages) {
            for (Outage earlier : allOutages) {
                if (later.isPlanned() && filter.test(earlier) && later.startedDuring(earlier)) {
                    overlaps.add(later + " began during " + earlier);
                }
            }
        }
        return overlaps;
    }

    /** The test calls this before it kills the etcd of a member. */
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

    private synchronized void recordFailure(RuntimeException broken) {
        failure = broken;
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
     * A moment on both clocks, to convert the wall-clock times in logs.
     *
     * @param elapsed since the beginning of the observation, monotonic
     */
    record Tick(Duration elapsed, Instant wallTime) {

        static Tick now(long startNanos) {
            return new Tick(Duration.ofNanos(System.nanoTime() - startNanos), Instant.now());
        }
    }

    /** The state of one member; guarded by the observer. */
    static final class MemberTracker {

        private static final Duration SEARCH_INTERVAL = Duration.ofMillis(100);

        /** etcd 3.4 writes whole milliseconds, rounded down. */
        private static final Duration LOG_RESOLUTION = Duration.ofMillis(1);

        private final String name;
        private final Optional<EtcdLogFollower> log;
        private final Supplier<Optional<RunningProcess>> processFinder;
        private final Supplier<Boolean> healthCheck;
        private final List<Outage> finishedOutages = new ArrayList<>();
        private Optional<Outage> currentOutage = Optional.empty();
        private Optional<RunningProcess> process;
        private Optional<Duration> expectedKillTime = Optional.empty();
        private Optional<Duration> lastSearchTime = Optional.empty();
        private boolean started;

        /**
         * @param processFinder finds the process of its etcd
         * @param healthCheck whether it serves clients; used only if there is no log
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
            process = processFinder.get();
            if (process.isEmpty()) {
                throw new IllegalStateException("the etcd of " + name + " does not run");
            }
        }

        /** @param log the output of its etcd, from all its starts */
        static MemberTracker withLog(String name, Path log, Supplier<Optional<RunningProcess>> processFinder) {
            return new MemberTracker(name, Optional.of(new EtcdLogFollower(log)), processFinder, () -> false);
        }

        List<Outage> outages() {
            List<Outage> allOutages = new ArrayList<>(finishedOutages);
            currentOutage.ifPresent(allOutages::add);
            return allOutages;
        }

        void expectKill(Duration time) {
            expectedKillTime = Optional.of(time);
        }

        /** Updates the state with what happened since the last look. */
        void poll(Tick lastTick, Tick now) {
            // Checked before the log is read, so that the log has every line of a process that has ended.
            boolean processExited = hasProcessExited();
            for (EtcdLogFollower.LogEvent line :
                    log.map(EtcdLogFollower::readNewEvents).orElse(List.of())) {
                Optional<Duration> eventTime = line.timestamp().flatMap(wallTime -> toElapsed(wallTime, lastTick, now));
                switch (line.type()) {
                    case SIGNALED -> startOutage(Cause.AGENT, eventTime.orElse(now.elapsed()));
                    case STARTED -> {
                        if (hasProcessExited()) {
                            onProcessExit(now);
                        }
                        started = true;
                        // Search at once: this etcd may serve and end again before the next search is due.
                        lastSearchTime = Optional.empty();
                    }
                    case SERVING -> endOutage(eventTime.orElse(lastTick.elapsed()));
                }
            }
            if (processExited) {
                onProcessExit(now);
            }
            if (process.isEmpty() && (started || log.isEmpty()) && isSearchDue(now)) {
                lastSearchTime = Optional.of(now.elapsed());
                process = processFinder.get();
            }
            if (log.isEmpty() && currentOutage.isPresent() && process.isPresent() && healthCheck.get()) {
                endOutage(now.elapsed());
            }
        }

        private boolean isSearchDue(Tick now) {
            return lastSearchTime
                    .filter(before -> now.elapsed().minus(before).compareTo(SEARCH_INTERVAL) < 0)
                    .isEmpty();
        }

        private boolean hasProcessExited() {
            return process.isPresent() && !process.get().isAlive();
        }

        /**
         * Converts the time of a log line. It must be between the two looks, or a little later, because lines may be
         * written after the look has begun. Otherwise the clock was changed, and the time is useless.
         */
        private static Optional<Duration> toElapsed(Instant eventTime, Tick lastTick, Tick now) {
            Duration elapsed = now.elapsed().minus(Duration.between(eventTime, now.wallTime()));
            boolean plausible = elapsed.compareTo(lastTick.elapsed().minus(LOG_RESOLUTION)) >= 0
                    && elapsed.compareTo(now.elapsed().plus(SEARCH_INTERVAL)) <= 0;
            return Optional.of(elapsed).filter(outage -> plausible);
        }

        private void onProcessExit(Tick now) {
            if (process.isEmpty()) {
                return;
            }
            startOutage(
                    expectedKillTime.isPresent() ? Cause.TEST : Cause.UNEXPLAINED,
                    expectedKillTime.orElse(now.elapsed()));
            process = Optional.empty();
            expectedKillTime = Optional.empty();
            started = false;
        }

        /**
         * Begins an outage. If the member is down already, nothing changes, with one exception: when an agent stops a
         * member after the test has killed it, an outage by the agent begins, because the agent may not have known that
         * the member was down.
         */
        private void startOutage(Cause cause, Duration time) {
            if (currentOutage.isPresent()
                    && (cause != Cause.AGENT || currentOutage.get().cause() == Cause.AGENT)) {
                return;
            }
            endOutage(time);
            currentOutage = Optional.of(new Outage(name, cause, time, Optional.empty()));
        }

        private void endOutage(Duration time) {
            currentOutage.ifPresent(
                    outage -> finishedOutages.add(new Outage(name, outage.cause(), outage.start(), Optional.of(time))));
            currentOutage = Optional.empty();
        }
    }
}
