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

    private static final Duration SOON = Duration.ofSeconds(10);
    private static final long PAUSE_MILLIS = 20;

    /**
     * A machine with a member whose log cannot be read. The member is up again when it reports that it is healthy.
     *
     * @param init a file with the pid of the machine's first process, as seen from here; missing while the machine is
     *     off
     * @param metrics where the member reports its health over plain HTTP
     */
    public record Host(String name, Path init, URI metrics) {}

    private final long startNanos = System.nanoTime();
    private final Thread thread = new Thread(this::watch, "outage-observer");
    private final List<Member> members;
    private volatile boolean closed;

    // Guarded by "this".
    private Look last = Look.now(startNanos);
    private @Nullable RuntimeException failure;

    private OutageObserver(List<Member> members) {
        this.members = members;
        thread.setDaemon(true);
        thread.start();
    }

    /** Begins to watch the members of agents. All must be serving clients. */
    public static OutageObserver ofAgents(List<TestAgent> agents) {
        return new OutageObserver(agents.stream()
                .map(agent -> Member.logging(agent.name(), agent.etcdLog(), agent::etcdProcess))
                .toList());
    }

    /** Begins to watch members without agents. All must be serving clients. */
    static OutageObserver ofMembers(List<EtcdProcess> members) {
        return new OutageObserver(members.stream()
                .map(member -> Member.logging(
                        member.name(),
                        member.logFile(),
                        () -> member.running() ? RunningProcess.of(member.pid()) : Optional.empty()))
                .toList());
    }

    /** Begins to watch the members of other machines, which are containers on this one. All must be serving clients. */
    public static OutageObserver ofHosts(List<Host> hosts) {
        return new OutageObserver(hosts.stream()
                .map(host -> new Member(
                        host.name(),
                        Optional.empty(),
                        () -> RunningProcess.beside(host.init(), "etcd"),
                        new MetricsPage(host.metrics())::healthy))
                .toList());
    }

    /** All outages until now, in the order in which they began. */
    public synchronized List<Outage> outages() {
        look();
        return members.stream()
                .flatMap(member -> member.outages().stream())
                .sorted(Comparator.comparing(Outage::began))
                .toList();
    }

    /** The outages that an agent caused, or that nothing explains. */
    public List<Outage> outagesOnPurpose() {
        return outages().stream().filter(Outage::onPurpose).toList();
    }

    /** The members of those outages, in order. One that was stopped twice is listed twice. */
    public List<String> stoppedMembers() {
        return outagesOnPurpose().stream().map(Outage::member).toList();
    }

    /** Describes each case of two members that were down on purpose at the same time. */
    public List<String> twoDownOnPurpose() {
        return begunDuring(Outage::onPurpose);
    }

    /** Describes each outage that began on purpose while another member was down for any reason. */
    public List<String> stoppedWhileAnotherWasDown() {
        return begunDuring(any -> true);
    }

    private List<String> begunDuring(Predicate<Outage> others) {
        List<String> found = new ArrayList<>();
        List<Outage> all = outages();
        for (Outage later : all) {
            for (Outage earlier : all) {
                if (later.onPurpose() && others.test(earlier) && later.beganDuring(earlier)) {
                    found.add(later + " began during " + earlier);
                }
            }
        }
        return found;
    }

    /** The test calls this before it kills the etcd of a member. */
    synchronized void announce(String name) {
        look();
        members.stream()
                .filter(member -> member.name.equals(name))
                .findFirst()
                .orElseThrow(() -> new IllegalArgumentException(name + " is not observed"))
                .announce(last.time());
    }

    private void watch() {
        while (!closed) {
            try {
                look();
                TimeUnit.MILLISECONDS.sleep(PAUSE_MILLIS);
            } catch (InterruptedException e) {
                return;
            } catch (RuntimeException e) {
                fail(e);
                return;
            }
        }
    }

    private synchronized void fail(RuntimeException broken) {
        failure = broken;
    }

    private synchronized void look() {
        if (failure != null) {
            throw new IllegalStateException("the observer has failed", failure);
        }
        Look now = Look.now(startNanos);
        members.forEach(member -> member.look(last, now));
        last = now;
    }

    @Override
    public void close() {
        closed = true;
        thread.interrupt();
        try {
            thread.join(SOON.toMillis());
        } catch (InterruptedException e) {
            Thread.currentThread().interrupt();
        }
    }

    /**
     * A moment on both clocks, to convert the wall-clock times in logs.
     *
     * @param time since the beginning of the observation, monotonic
     */
    record Look(Duration time, Instant wall) {

        static Look now(long startNanos) {
            return new Look(Duration.ofNanos(System.nanoTime() - startNanos), Instant.now());
        }
    }

    /** The state of one member; guarded by the observer. */
    static final class Member {

        private static final Duration SEARCH_EVERY = Duration.ofMillis(100);

        /** etcd 3.4 writes whole milliseconds, rounded down. */
        private static final Duration TICK = Duration.ofMillis(1);

        private final String name;
        private final Optional<EtcdLogFollower> log;
        private final Supplier<Optional<RunningProcess>> search;
        private final Supplier<Boolean> healthy;
        private final List<Outage> over = new ArrayList<>();
        private Optional<Outage> current = Optional.empty();
        private Optional<RunningProcess> process;
        private Optional<Duration> announced = Optional.empty();
        private Optional<Duration> searched = Optional.empty();
        private boolean started;

        /**
         * @param search finds the process of its etcd
         * @param healthy whether it serves clients; used only if there is no log
         */
        Member(
                String name,
                Optional<EtcdLogFollower> log,
                Supplier<Optional<RunningProcess>> search,
                Supplier<Boolean> healthy) {
            this.name = name;
            this.log = log;
            this.search = search;
            this.healthy = healthy;
            process = search.get();
            if (process.isEmpty()) {
                throw new IllegalStateException("the etcd of " + name + " does not run");
            }
        }

        /** @param log the output of its etcd, from all its starts */
        static Member logging(String name, Path log, Supplier<Optional<RunningProcess>> search) {
            return new Member(name, Optional.of(new EtcdLogFollower(log)), search, () -> false);
        }

        List<Outage> outages() {
            List<Outage> all = new ArrayList<>(over);
            current.ifPresent(all::add);
            return all;
        }

        void announce(Duration at) {
            announced = Optional.of(at);
        }

        /** Updates the state with what happened since the last look. */
        void look(Look last, Look now) {
            // Checked before the log is read, so that the log has every line of a process that has ended.
            boolean gone = ended();
            for (EtcdLogFollower.Line line : log.map(EtcdLogFollower::more).orElse(List.of())) {
                Optional<Duration> written = line.written().flatMap(wall -> placed(wall, last, now));
                switch (line.event()) {
                    case SIGNALLED -> began(Cause.AGENT, written.orElse(now.time()));
                    case STARTS -> {
                        if (ended()) {
                            gone(now);
                        }
                        started = true;
                        // Search at once: this etcd may serve and end again before the next search is due.
                        searched = Optional.empty();
                    }
                    case SERVES -> serves(written.orElse(last.time()));
                }
            }
            if (gone) {
                gone(now);
            }
            if (process.isEmpty() && (started || log.isEmpty()) && searchIsDue(now)) {
                searched = Optional.of(now.time());
                process = search.get();
            }
            if (log.isEmpty() && current.isPresent() && process.isPresent() && healthy.get()) {
                serves(now.time());
            }
        }

        private boolean searchIsDue(Look now) {
            return searched.filter(before -> now.time().minus(before).compareTo(SEARCH_EVERY) < 0)
                    .isEmpty();
        }

        private boolean ended() {
            return process.isPresent() && !process.get().runs();
        }

        /**
         * Converts the time of a log line. It must be between the two looks, or a little later, because lines may be
         * written after the look has begun. Otherwise the clock was changed, and the time is useless.
         */
        private static Optional<Duration> placed(Instant written, Look last, Look now) {
            Duration time = now.time().minus(Duration.between(written, now.wall()));
            boolean possible = time.compareTo(last.time().minus(TICK)) >= 0
                    && time.compareTo(now.time().plus(SEARCH_EVERY)) <= 0;
            return Optional.of(time).filter(any -> possible);
        }

        private void gone(Look now) {
            if (process.isEmpty()) {
                return;
            }
            began(announced.isPresent() ? Cause.TEST : Cause.UNEXPLAINED, announced.orElse(now.time()));
            process = Optional.empty();
            announced = Optional.empty();
            started = false;
        }

        /**
         * Begins an outage. If the member is down already, nothing changes, with one exception: when an agent stops a
         * member after the test has killed it, an outage by the agent begins, because the agent may not have known that
         * the member was down.
         */
        private void began(Cause cause, Duration at) {
            if (current.isPresent() && (cause != Cause.AGENT || current.get().cause() == Cause.AGENT)) {
                return;
            }
            serves(at);
            current = Optional.of(new Outage(name, cause, at, Optional.empty()));
        }

        private void serves(Duration at) {
            current.ifPresent(open -> over.add(new Outage(name, open.cause(), open.began(), Optional.of(at))));
            current = Optional.empty();
        }
    }
}
