package io.etcdagent.daemon.api.watchdog;

import io.etcdagent.daemon.host.time.Deadline;
import io.etcdagent.daemon.host.time.Heartbeat;
import io.etcdagent.daemon.host.time.Loop;
import io.etcdagent.daemon.host.time.Time;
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
 * Reports readiness and status to systemd from a dedicated thread, and sends watchdog keep-alives as long as no thread
 * is stuck. When the keep-alives stop, systemd restarts the agent, which then resumes its work. A stuck agent must be
 * restarted because it holds its socket and the lock on its state directory, and cannot start etcd again after stopping
 * it.
 */
public final class Watchdog implements AutoCloseable {

    private static final Logger log = LoggerFactory.getLogger(Watchdog.class);

    /** Matches the default health check interval, since the status line rarely changes between checks. */
    private static final Duration POLL_INTERVAL = Duration.ofSeconds(5);

    /**
     * The poll interval during startup. It is short because {@code systemctl start} blocks until the agent is ready.
     */
    private static final Duration STARTUP_POLL_INTERVAL = Duration.ofMillis(1);

    private static final int MAX_STACK_FRAMES = 12;

    /**
     * The time without progress after which a thread is considered stuck. The longest step is stopping etcd (90 s) and,
     * if that fails, starting it again. All other calls to systemd and etcd time out within seconds.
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
     * Creates a watchdog.
     *
     * @param systemd sends {@code NAME=VALUE} lines as in sd_notify(3)
     * @param timeout systemd's watchdog timeout, or empty if it is disabled
     * @param eventLoop the control socket's event loop. The agent is ready once the event loop and a worker have each
     *     run a task
     * @param stallTimeout {@link #STALL_TIMEOUT}, except in tests
     * @param otherThreads the other essential threads by name prefix, each with a non-blocking supplier of the time
     *     since its last progress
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

    /** Notifies systemd that the agent is stopping, after which systemd expects no more keep-alives. */
    @Override
    public void close() {
        loop.close();
        systemd.accept("STOPPING=1\nSTATUS=shutting down (etcd is not affected)");
    }

    Duration poll() {
        eventLoop.submit();
        worker.submit();
        // The probe task may be queued behind slow requests, so any completed request also counts as progress.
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
        // Update the status last, so that an exception here cannot suppress the keep-alive.
        String line = status.get();
        if (!line.equals(sentStatus)) {
            systemd.accept("STATUS=" + line);
            sentStatus = line;
        }
        return ready ? pollInterval() : STARTUP_POLL_INTERVAL;
    }

    /** Returns a poll interval well below the keep-alive interval, which is half of the watchdog timeout. */
    private Duration pollInterval() {
        return timeout.map(watchdogTimeout -> watchdogTimeout.dividedBy(8))
                .filter(interval -> interval.compareTo(POLL_INTERVAL) < 0)
                .orElse(POLL_INTERVAL);
    }

    /**
     * Sends a keep-alive unless a thread is stuck. In that case the next poll retries, because the thread may recover
     * before the watchdog timeout.
     */
    private void sendKeepAlive(Duration watchdogTimeout) {
        Map<String, Duration> stuckThreads = new TreeMap<>();
        monitoredThreads.forEach((namePrefix, timeSinceProgress) -> {
            Duration stalledFor = timeSinceProgress.get();
            if (stalledFor.compareTo(stallTimeout) > 0) {
                stuckThreads.put(namePrefix, stalledFor);
            }
        });
        if (stuckThreads.isEmpty()) {
            systemd.accept("WATCHDOG=1");
            // The interval recommended by sd_watchdog_enabled(3).
            nextKeepAlive = time.after(watchdogTimeout.dividedBy(2));
        } else if (!reportedStuck) {
            stuckThreads.forEach((namePrefix, stalledFor) -> log.error(
                    "Thread {}* has made no progress for {} s. Unless it recovers, systemd will restart the agent. Stack: {}",
                    namePrefix,
                    stalledFor.toSeconds(),
                    formatStackTrace(namePrefix)));
        }
        reportedStuck = !stuckThreads.isEmpty();
    }

    /** Returns the stack traces of all threads with the given name prefix, on one line. */
    private static String formatStackTrace(String namePrefix) {
        String traces = Thread.getAllStackTraces().entrySet().stream()
                .filter(entry -> entry.getKey().getName().startsWith(namePrefix))
                .map(Watchdog::formatStackTrace)
                .sorted()
                .collect(Collectors.joining("; "));
        return traces.isEmpty() ? "no thread matches " + namePrefix + "*" : traces;
    }

    private static String formatStackTrace(Map.Entry<Thread, StackTraceElement[]> entry) {
        return entry.getKey().getName() + " in "
                + Stream.of(entry.getValue())
                        .limit(MAX_STACK_FRAMES)
                        .map(frame -> frame.getClassName() + "." + frame.getMethodName() + ":" + frame.getLineNumber())
                        .collect(Collectors.joining(" < "));
    }

    /**
     * Submits no-op tasks to check that an executor makes progress. At most one is outstanding, so a stuck executor is
     * not flooded.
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
                // Restart the stall timer on submission, so that time spent with the host suspended does not count as a
                // stall.
                heartbeat.recordProgress();
            } catch (RejectedExecutionException e) {
                // The queue is full. Until it drains, poll() detects progress from the number of completed requests.
                queued = false;
            }
        }
    }
}
