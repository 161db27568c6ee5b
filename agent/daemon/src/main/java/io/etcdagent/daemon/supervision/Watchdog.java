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
    private static final Duration LOOK_AGAIN = Duration.ofSeconds(5);

    /** Short, because whoever started the agent may be waiting until it is ready. */
    private static final Duration UNTIL_READY = Duration.ofMillis(1);

    private static final int FRAMES = 12;

    /**
     * A thread that has made no progress for this long counts as stuck. The longest step is to stop etcd (90 s) and, if
     * that fails, to start it again. All other calls to systemd and etcd have deadlines of some seconds.
     */
    public static final Duration STALL_LIMIT = Duration.ofSeconds(200);

    private final Consumer<String> systemd;
    private final Optional<Duration> timeout;
    private final Probe eventLoop;
    private final Probe worker;
    private final ThreadPoolExecutor workers;
    private final Duration stallLimit;
    private final Map<String, Supplier<Duration>> silences;
    private final Supplier<String> status;
    private final Time time;
    private final Loop loop;

    private long requestsDone;
    private boolean ready;
    private String sentStatus = "";
    private boolean reportedStuck;
    private Deadline nextSign;

    /**
     * Sends nothing before {@link #start}.
     *
     * @param systemd sends lines {@code NAME=VALUE} as in sd_notify(3)
     * @param timeout systemd kills an agent that has given no sign of life for this long; empty if it expects none
     * @param eventLoop the event loop of the control socket. The agent is ready once it and a worker have run a task
     * @param stallLimit {@link #STALL_LIMIT}
     * @param others the other threads that the agent cannot do without, by the beginning of their names, each with the
     *     time since it last made progress. Must not block
     */
    public Watchdog(
            Consumer<String> systemd,
            Optional<Duration> timeout,
            Executor eventLoop,
            ThreadPoolExecutor workers,
            Duration stallLimit,
            Map<String, Supplier<Duration>> others,
            Supplier<String> status,
            Time time) {
        this.systemd = systemd;
        this.timeout = timeout;
        this.eventLoop = new Probe(eventLoop, time);
        this.worker = new Probe(workers, time);
        this.workers = workers;
        this.stallLimit = stallLimit;
        this.silences = new TreeMap<>(others);
        silences.put("io-", this.eventLoop.done::timeSinceProgress);
        silences.put("worker-", worker.done::timeSinceProgress);
        this.status = status;
        this.time = time;
        this.nextSign = time.after(Duration.ZERO);
        this.loop = new Loop("supervision", this::look, time);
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

    Duration look() {
        eventLoop.runTask();
        worker.runTask();
        // The probe may wait in the queue behind slow requests. Any request that was finished proves progress just as
        // well.
        if (workers.getCompletedTaskCount() != requestsDone) {
            requestsDone = workers.getCompletedTaskCount();
            worker.done.recordProgress();
        }
        if (!ready && eventLoop.answered && worker.answered) {
            systemd.accept("READY=1");
            ready = true;
        }
        if (timeout.isPresent() && nextSign.isExpired()) {
            sendSignOfLife(timeout.get());
        }
        // Comes last, because an error in it ends this round.
        String line = status.get();
        if (!line.equals(sentStatus)) {
            systemd.accept("STATUS=" + line);
            sentStatus = line;
        }
        return ready ? pause() : UNTIL_READY;
    }

    /** A sign of life is due after half of systemd's timeout. Checks several times within that. */
    private Duration pause() {
        return timeout.map(within -> within.dividedBy(8))
                .filter(eighth -> eighth.compareTo(LOOK_AGAIN) < 0)
                .orElse(LOOK_AGAIN);
    }

    /**
     * Sends a sign of life, unless a thread is stuck. Then it checks again soon, because the thread may continue before
     * systemd's timeout.
     */
    private void sendSignOfLife(Duration within) {
        Map<String, Duration> stuck = new TreeMap<>();
        silences.forEach((threads, silence) -> {
            Duration silent = silence.get();
            if (silent.compareTo(stallLimit) > 0) {
                stuck.put(threads, silent);
            }
        });
        if (stuck.isEmpty()) {
            systemd.accept("WATCHDOG=1");
            // The interval that sd_watchdog_enabled(3) recommends.
            nextSign = time.after(within.dividedBy(2));
        } else if (!reportedStuck) {
            stuck.forEach((threads, silent) -> log.error(
                    "the thread {} has made no progress for {} s; unless it continues, systemd kills and restarts this"
                            + " agent; {}",
                    threads,
                    silent.toSeconds(),
                    stackTraces(threads)));
        }
        reportedStuck = !stuck.isEmpty();
    }

    /** The stack traces of all threads whose names begin with this text, in one line. */
    private static String stackTraces(String threads) {
        String found = Thread.getAllStackTraces().entrySet().stream()
                .filter(entry -> entry.getKey().getName().startsWith(threads))
                .map(Watchdog::stackTraces)
                .sorted()
                .collect(Collectors.joining("; "));
        return found.isEmpty() ? "there is no thread " + threads : found;
    }

    private static String stackTraces(Map.Entry<Thread, StackTraceElement[]> entry) {
        return entry.getKey().getName() + " in "
                + Stream.of(entry.getValue())
                        .limit(FRAMES)
                        .map(frame -> frame.getClassName() + "." + frame.getMethodName() + ":" + frame.getLineNumber())
                        .collect(Collectors.joining(" < "));
    }

    /**
     * Runs empty tasks on an executor to see whether it makes progress. Only one at a time, so that a stuck executor is
     * not flooded with them.
     */
    private static final class Probe {

        private final Executor executor;
        private final Heartbeat done;
        private volatile boolean queued;
        private volatile boolean answered;

        Probe(Executor executor, Time time) {
            this.executor = executor;
            this.done = new Heartbeat(time::nanos);
        }

        void runTask() {
            if (queued) {
                return;
            }
            queued = true;
            try {
                executor.execute(() -> {
                    done.recordProgress();
                    answered = true;
                    queued = false;
                });
                // Count from now on, because the whole machine may have been suspended before.
                done.recordProgress();
            } catch (RejectedExecutionException e) {
                // As long as the queue is full, finished requests prove progress.
                queued = false;
            }
        }
    }
}
