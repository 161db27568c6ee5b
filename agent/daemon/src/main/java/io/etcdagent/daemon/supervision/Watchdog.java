package io.etcdagent.daemon.supervision;

import io.etcdagent.daemon.time.Deadline;
import io.etcdagent.daemon.time.Heartbeat;
import io.etcdagent.daemon.time.Loop;
import io.etcdagent.daemon.time.Time;
import java.time.Duration;
import java.util.Map;
import java.util.Optional;
import java.util.TreeMap;
import java.util.concurrent.Executor;
import java.util.concurrent.RejectedExecutionException;
import java.util.concurrent.ThreadPoolExecutor;
import java.util.function.Consumer;
import java.util.function.Supplier;
import java.util.stream.Collectors;
import java.util.stream.Stream;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Keeps systemd informed, on a thread of its own: that the agent is ready, what it is doing, and that it is alive, as
 * long as none of its threads is stuck. Without these signs of life systemd kills the agent and starts a new one, which
 * resumes the work. A stuck agent is worse than none: it keeps its socket and state directory, and nobody else starts
 * an etcd that it stopped.
 */
public final class Watchdog implements AutoCloseable {

    private static final Logger log = LoggerFactory.getLogger(Watchdog.class);

    /** The default interval of health checks. Between two of them the status line hardly changes. */
    private static final Duration POLL_INTERVAL = Duration.ofSeconds(5);

    /** Short, because whoever started the agent may be waiting until it is ready. */
    private static final Duration STARTUP_POLL_INTERVAL = Duration.ofMillis(1);

    private static final int MAX_STACK_FRAMES = 12;

    /**
     * A thread that has made no progress for this long counts as stuck. The longest step is to stop etcd (90 s) and, if
     * that fails, to start it again. All other calls to systemd and etcd have deadlines of some seconds.
     */
    public static final Duration STALL_TIMEOUT = Duration.ofSeconds(200);

    private final Consumer<String> systemd;
    private final Optional<Duration> timeout;
    private final Probe eventLoop;
    private final Probe worker;
    private final ThreadPoolExecutor workers;
    private final Duration stallTimeout;
    private final Map<String, Supplier<Duration>> monitoredThreads;
    private final Supplier<String> status;
    private final Time time;
    private final Loop loop;

    private long completedRequests;
    private boolean ready;
    private String sentStatus = "";
    private boolean reportedStuck;
    private Deadline nextKeepAlive;

    /**
     * Sends nothing before {@link #start}.
     *
     * @param systemd sends lines {@code NAME=VALUE} as in sd_notify(3)
     * @param timeout systemd kills an agent that has given no sign of life for this long; empty if it expects none
     * @param eventLoop the event loop of the control socket. The agent is ready once it and a worker have run a task
     * @param stallTimeout {@link #STALL_TIMEOUT}
     * @param otherThreads the other threads that the agent cannot do without, by the beginning of their names, each with the
     *     time since it last made progress. Must not block
     */
    public Watchdog(
            Consumer<String> systemd,
            Optional<Duration> timeout,
            Executor eventLoop,
            ThreadPoolExecutor workers,
            Duration stallTimeout,
            Map<String, Supplier<Duration>> otherThreads,
            Supplier<String> status,
            Time time) {
        this.systemd = systemd;
        this.timeout = timeout;
        this.eventLoop = new Probe(eventLoop, time);
        this.worker = new Probe(workers, time);
        this.workers = workers;
        this.stallTimeout = stallTimeout;
        this.monitoredThreads = new TreeMap<>(otherThreads);
        monitoredThreads.put("io-", this.eventLoop.heartbeat::timeSinceProgress);
        monitoredThreads.put("worker-", worker.heartbeat::timeSinceProgress);
        this.status = status;
        this.time = time;
        this.nextKeepAlive = time.after(Duration.ZERO);
        this.loop = new Loop("supervision", this::poll, time);
    }

    public void start() {
        loop.start();
    }

    /** Tells systemd that this agent is shutting down. From then on systemd expects no signs of life. */
    @Override
    public void close() {
        loop.close();
        systemd.accept("STOPPING=1\nSTATUS=shutting down; etcd is left as it is");
    }

    Duration poll() {
        eventLoop.submit();
        worker.submit();
        // The probe may wait in the queue behind slow requests. Any request that was finished proves progress just as
        // well.
        if (workers.getCompletedTaskCount() != completedRequests) {
            completedRequests = workers.getCompletedTaskCount();
            worker.heartbeat.recordProgress();
        }
        if (!ready && eventLoop.hasRun && worker.hasRun) {
            systemd.accept("READY=1");
            ready = true;
        }
        if (timeout.isPresent() && nextKeepAlive.isExpired()) {
            sendKeepAlive(timeout.get());
        }
        // Comes last, because an error in it ends this round.
        String line = status.get();
        if (!line.equals(sentStatus)) {
            systemd.accept("STATUS=" + line);
            sentStatus = line;
        }
        return ready ? pollInterval() : STARTUP_POLL_INTERVAL;
    }

    /** A sign of life is due after half of systemd's timeout. Checks several times within that. */
    private Duration pollInterval() {
        return timeout.map(watchdogTimeout -> watchdogTimeout.dividedBy(8))
                .filter(interval -> interval.compareTo(POLL_INTERVAL) < 0)
                .orElse(POLL_INTERVAL);
    }

    /**
     * Sends a sign of life, unless a thread is stuck. Then it checks again soon, because the thread may continue before
     * systemd's timeout.
     */
    private void sendKeepAlive(Duration watchdogTimeout) {
        Map<String, Duration> stuck = new TreeMap<>();
        monitoredThreads.forEach((namePrefix, timeSinceProgress) -> {
            Duration stalledFor = timeSinceProgress.get();
            if (stalledFor.compareTo(stallTimeout) > 0) {
                stuck.put(namePrefix, stalledFor);
            }
        });
        if (stuck.isEmpty()) {
            systemd.accept("WATCHDOG=1");
            // The interval that sd_watchdog_enabled(3) recommends.
            nextKeepAlive = time.after(watchdogTimeout.dividedBy(2));
        } else if (!reportedStuck) {
            stuck.forEach((namePrefix, stalledFor) -> log.error(
                    "the thread {} has made no progress for {} s; unless it continues, systemd kills and restarts this"
                            + " agent; {}",
                    namePrefix,
                    stalledFor.toSeconds(),
                    formatStackTrace(namePrefix)));
        }
        reportedStuck = !stuck.isEmpty();
    }

    /** The stack traces of all threads whose names begin with this text, in one line. */
    private static String formatStackTrace(String namePrefix) {
        String traces = Thread.getAllStackTraces().entrySet().stream()
                .filter(entry -> entry.getKey().getName().startsWith(namePrefix))
                .map(Watchdog::formatStackTrace)
                .sorted()
                .collect(Collectors.joining("; "));
        return traces.isEmpty() ? "there is no thread " + namePrefix : traces;
    }

    private static String formatStackTrace(Map.Entry<Thread, StackTraceElement[]> entry) {
        return entry.getKey().getName() + " in "
                + Stream.of(entry.getValue())
                        .limit(MAX_STACK_FRAMES)
                        .map(frame -> frame.getClassName() + "." + frame.getMethodName() + ":" + frame.getLineNumber())
                        .collect(Collectors.joining(" < "));
    }

    /**
     * Runs empty tasks on an executor to see whether it makes progress. Only one at a time, so that a stuck executor is
     * not flooded with them.
     */
    private static final class Probe {

        private final Executor executor;
        private final Heartbeat heartbeat;
        private volatile boolean queued;
        private volatile boolean hasRun;

        Probe(Executor executor, Time time) {
            this.executor = executor;
            this.heartbeat = new Heartbeat(time::nanos);
        }

        void submit() {
            if (queued) {
                return;
            }
            queued = true;
            try {
                executor.execute(() -> {
                    heartbeat.recordProgress();
                    hasRun = true;
                    queued = false;
                });
                // Count from now on, because the whole machine may have been suspended before.
                heartbeat.recordProgress();
            } catch (RejectedExecutionException e) {
                // As long as the queue is full, finished requests prove progress.
                queued = false;
            }
        }
    }
}
