package io.etcdagent.simulation.kernel;

import java.time.Duration;
import java.util.ArrayDeque;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.Deque;
import java.util.List;
import java.util.Locale;
import java.util.Objects;
import java.util.PriorityQueue;
import java.util.Random;
import java.util.concurrent.CountDownLatch;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.concurrent.locks.LockSupport;
import java.util.function.BooleanSupplier;
import java.util.logging.Handler;
import java.util.logging.Level;
import java.util.logging.Logger;
import java.util.stream.Collectors;
import java.util.stream.LongStream;
import org.jspecify.annotations.Nullable;

/**
 * A deterministic scheduler that runs real threads one at a time on a virtual clock, in an order determined by a seed.
 * See the package documentation.
 *
 * <p>Invariant: the only runnable thread of a simulation is the one in {@link #running}. State shared between simulated
 * threads, including the fields of this class, therefore needs no locking.
 */
public final class Scheduler {

    /** The main thread of a simulation, which starts processes and injects faults. The run ends when it returns. */
    @FunctionalInterface
    public interface Scenario {
        void run(Scheduler scheduler) throws Exception;
    }

    /** Thrown when a run fails. The message contains the reason, the seed and the trace. */
    public static final class SimulationFailure extends AssertionError {
        private static final long serialVersionUID = 1;

        private final long seed;

        private SimulationFailure(long seed, String message, @Nullable Throwable cause) {
            super("seed " + seed + message, cause);
            this.seed = seed;
        }

        /** Returns whether a thread of the run is still blocked or busy, and so can affect later runs. */
        public boolean isStuck() {
            return getCause() instanceof StuckThreadException;
        }

        /** Returns the message, which is never null. */
        @Override
        public String getMessage() {
            return Objects.requireNonNull(super.getMessage());
        }
    }

    /**
     * A condition that the scheduler reads without a virtual call. Most threads wait on a flag, and all conditions are
     * evaluated at every step.
     */
    static final class Flag implements BooleanSupplier {
        private boolean value;

        void set(boolean newValue) {
            value = newValue;
        }

        @Override
        public boolean getAsBoolean() {
            return value;
        }
    }

    /** Unwinds a thread whose process has crashed. It is an Error so that the code under test does not catch it. */
    private static final class ProcessCrashedError extends Error {
        private static final long serialVersionUID = 1;

        private ProcessCrashedError() {
            super("this process has crashed", null, false, false);
        }
    }

    private static final class StuckThreadException extends Exception {
        private static final long serialVersionUID = 1;

        private StuckThreadException() {
            super("stack trace of the stuck thread");
        }
    }

    public static final Duration FOREVER = Duration.ofNanos(Long.MAX_VALUE);

    /** Each step advances the clock, so that a loop that polls the clock eventually terminates. */
    private static final long NANOS_PER_STEP = 1_000;

    private static final int MAX_STEPS = 300_000;

    /**
     * Raising a signal or starting a thread yields only once in this many calls. Other threads get to run at the next
     * wait anyway, and yielding earlier rarely changes the outcome.
     */
    private static final int CALLS_PER_YIELD = 32;

    /** The timeout for {@link #sleepSteps}, in case no other thread is runnable. */
    private static final Duration MAX_IDLE_TIME = Duration.ofHours(1);

    private static final int MAX_LINE_LENGTH = 240;

    /** If set, only this seed is run. */
    private static final @Nullable Long FIXED_SEED = Long.getLong("simulation.seed");

    /** The full trace is kept when a single seed is run. */
    private static final int MAX_TRACE_STEPS = FIXED_SEED == null ? 1_000 : MAX_STEPS;

    /** Measured in real time. A step that takes this long is assumed to be blocked outside the simulation. */
    private static final long STUCK_TIMEOUT_SECONDS = 20;

    private static final SimulatedThreads THREADS = SimulatedThreads.create();

    private static final Flag NEVER = new Flag();

    private static final ThreadLocal<@Nullable Scheduler> CURRENT = new ThreadLocal<>();

    private static final Logger AGENT_LOGGER = Logger.getLogger("io.etcdagent");

    static {
        // Redirects the log of simulated agents to the trace. The agents' loops only log unexpected exceptions, so a
        // logged exception must fail the run.
        for (Handler handler : Logger.getLogger("").getHandlers()) {
            handler.setFilter(line -> {
                Scheduler simulation = CURRENT.get();
                if (simulation == null) {
                    return true;
                }
                simulation.record("log:", line.getMessage());
                if (line.getThrown() instanceof RuntimeException e) {
                    simulation.fail("unexpected exception logged: " + e, e);
                }
                return false;
            });
        }
    }

    private record Event(long atNanos, long sequence, Runnable action) implements Comparable<Event> {
        @Override
        public int compareTo(Event other) {
            return atNanos != other.atNanos
                    ? Long.compare(atNanos, other.atNanos)
                    : Long.compare(sequence, other.sequence);
        }
    }

    private record Invariant(String name, BooleanSupplier condition) {}

    /** A trace entry. It is formatted lazily, because most traces are never read. */
    private record Step(long atNanos, String threadName, List<Object> description) {

        private String message() {
            return description.stream().map(String::valueOf).collect(Collectors.joining(" "));
        }

        @Override
        public String toString() {
            String line = String.format(Locale.ROOT, "%12.6f  %-20s %s", atNanos / 1e9, threadName, message());
            return line.length() > MAX_LINE_LENGTH ? line.substring(0, MAX_LINE_LENGTH) + "..." : line;
        }
    }

    private final long seed;
    private final Random random;
    private final CountDownLatch finished = new CountDownLatch(1);
    private final AtomicInteger steps = new AtomicInteger();
    private final List<Task> tasks = new ArrayList<>();
    private final List<Task> runnableTasks = new ArrayList<>();
    private final PriorityQueue<Event> events = new PriorityQueue<>();
    private final List<Invariant> invariants = new ArrayList<>();
    private final Deque<Step> trace = new ArrayDeque<>();

    private long now;
    private long nextEventSequence;

    private boolean dispatchingEvents;

    private boolean stopped;
    private @Nullable SimulationFailure failure;

    /** The thread that is allowed to run. Only that thread writes this field, which publishes all other fields. */
    private volatile @Nullable Task running;

    private Scheduler(long seed) {
        this.seed = seed;
        this.random = new Random(seed);
    }

    // Entry points for tests

    /**
     * Runs a scenario with one seed.
     *
     * @throws SimulationFailure if an invariant is violated, a thread throws, or the run does not terminate
     */
    public static void run(long seed, Scenario scenario) {
        new Scheduler(seed).runToCompletion(scenario);
    }

    /** Like {@link #run}, but returns the trace. */
    public static List<String> trace(long seed, Scenario scenario) {
        Scheduler scheduler = new Scheduler(seed);
        scheduler.runToCompletion(scenario);
        return scheduler.lastSteps();
    }

    /**
     * Runs a scenario with the seeds 0, 1, 2, ... in parallel.
     *
     * @param runs the number of runs, unless the system property {@code simulation.runs} overrides it. If {@code
     *     simulation.seed} is set, only that seed is run and its trace is printed
     */
    public static void runMany(int runs, Scenario scenario) {
        runSample(Integer.getInteger("simulation.runs", runs), scenario);
    }

    /** Like {@link #runMany}, but ignores {@code simulation.runs}, because another test runs the further seeds. */
    public static void runSample(int runs, Scenario scenario) {
        if (FIXED_SEED != null) {
            trace(FIXED_SEED, scenario).forEach(System.out::println);
            return;
        }
        LongStream seeds = LongStream.range(0, runs);
        try {
            runQuietly(() -> seeds.parallel().forEach(seed -> run(seed, scenario)));
        } catch (SimulationFailure e) {
            // Replay the seed with full logging.
            run(e.seed, scenario);
            throw e;
        }
    }

    /**
     * Returns the number of runs for an expensive scenario: the given number if the system property
     * {@code simulation.long} is true, and otherwise a fifth of it, which keeps the default test run short.
     */
    public static int longRuns(int runs) {
        return Boolean.getBoolean("simulation.long") ? runs : Math.max(1, runs / 5);
    }

    /** Runs an action with the agents' log level raised to WARNING, because logging dominates the cost of a run. */
    public static void runQuietly(Runnable work) {
        Level previousLevel = AGENT_LOGGER.getLevel();
        AGENT_LOGGER.setLevel(Level.WARNING);
        try {
            work.run();
        } finally {
            AGENT_LOGGER.setLevel(previousLevel);
        }
    }

    private void runToCompletion(Scenario scenario) {
        Task mainTask = new Task(new SimulatedTime(this, "scenario"), "", () -> {
            try {
                scenario.run(this);
            } catch (Exception e) {
                fail("the scenario failed: " + e, e);
            }
            // The remaining threads are unwound as if they had crashed.
            stopped = true;
        });
        tasks.add(mainTask);
        mainTask.wake();
        try {
            int previousSteps = -1;
            while (!finished.await(STUCK_TIMEOUT_SECONDS, TimeUnit.SECONDS)) {
                if (steps.get() == previousSteps && FIXED_SEED == null) {
                    throw stuckFailure();
                }
                previousSteps = steps.get();
            }
        } catch (InterruptedException e) {
            Thread.currentThread().interrupt();
            throw new IllegalStateException(e);
        }
        if (failure != null) {
            throw failure;
        }
    }

    // Methods for scenarios and simulated components. Only simulated threads may call them.

    /** Creates a process: a group of threads that share a clock and crash together. */
    public SimulatedTime newProcess(String name) {
        return new SimulatedTime(this, name);
    }

    /** Returns the virtual time since the start of the run. */
    public long nanos() {
        return now;
    }

    /** Returns the number of steps that all threads have taken. */
    public int steps() {
        return steps.get();
    }

    /** Returns the seeded generator, which must be the only source of randomness in a simulation. */
    public Random random() {
        return random;
    }

    /** Returns a uniformly distributed duration. */
    public Duration randomDuration(Duration min, Duration max) {
        return min.plusNanos((long) (random.nextDouble() * max.minus(min).toNanos()));
    }

    /**
     * Returns a log-uniformly distributed duration between {@code max / 1000} and {@code max}. Most waits are short,
     * which keeps runs cheap, but some reach the maximum.
     */
    public Duration randomLogDuration(Duration max) {
        return Duration.ofNanos((long) (max.toNanos() * StrictMath.pow(1_000, -random.nextDouble())));
    }

    /**
     * Adds an entry to the trace. Entries added by scheduled events have no thread name.
     *
     * @param parts must be immutable, because they are formatted lazily
     */
    public void record(Object... parts) {
        Task task = running;
        appendStep(task == null || dispatchingEvents ? "" : task.name, parts);
    }

    private void appendStep(String threadName, Object... parts) {
        if (trace.size() == MAX_TRACE_STEPS) {
            trace.removeFirst();
        }
        trace.addLast(new Step(now, threadName, Arrays.asList(parts)));
    }

    private List<String> lastSteps() {
        return trace.stream().map(Step::toString).toList();
    }

    /**
     * Adds an invariant. The run fails as soon as it is violated.
     *
     * @param condition evaluated after every step of any thread; must not have side effects
     */
    public void addInvariant(String invariant, BooleanSupplier condition) {
        invariants.add(new Invariant(invariant, condition));
    }

    /** Schedules an action, which runs even if its process has crashed by then. The action must not block. */
    public void schedule(Duration delay, Runnable action) {
        events.add(new Event(deadlineAfter(delay), nextEventSequence++, action));
    }

    public long deadlineAfter(Duration delay) {
        long atNanos = now + Math.max(0, delay.toNanos());
        return atNanos < 0 ? Long.MAX_VALUE : atNanos;
    }

    /** Yields occasionally, but never while the current thread holds a monitor that other threads may need. */
    void maybeYield() {
        if (random.nextInt(CALLS_PER_YIELD) == 0 && !THREADS.holdsMonitor()) {
            yieldToOthers("yield");
        }
    }

    /** Lets other runnable threads run. The current thread must not hold a monitor. */
    public void yieldToOthers(Object... description) {
        waitUntil(() -> true, Duration.ZERO, description);
    }

    public void sleep(Duration duration, Object... description) {
        waitUntil(NEVER, duration, description);
    }

    /**
     * Waits for a number of steps instead of a duration, so that the next fault is likely to occur while agents are
     * busy rather than idle.
     */
    public void sleepSteps(int count) {
        int targetStep = steps.get() + count;
        waitUntil(() -> steps.get() >= targetStep, MAX_IDLE_TIME, "sleep for", count, "steps");
    }

    /**
     * Waits until a condition is true, the timeout expires, or the thread is interrupted, which sets its interrupt
     * flag.
     *
     * @param condition evaluated before every step of any thread; must not have side effects
     * @return the final value of the condition
     */
    public boolean waitUntil(BooleanSupplier condition, Duration timeout, Object... description) {
        Task task = currentTask();
        appendStep(task.name, description);
        task.condition = condition;
        task.deadline = deadlineAfter(timeout);
        task.switchTo(pickNext());
        return condition.getAsBoolean();
    }

    Task start(SimulatedTime process, String name, Runnable work) {
        Task task = startWithoutYield(process, name, work);
        maybeYield();
        return task;
    }

    /** Like {@link #start}, but can be called from a scheduled action. */
    Task startWithoutYield(SimulatedTime process, String name, Runnable work) {
        Task task = new Task(process, name, work);
        tasks.add(task);
        record("start thread", task.name);
        return task;
    }

    /** Returns the calling thread's task, or unwinds the thread if its process has crashed. */
    public Task currentTask() {
        Task task = running;
        if (task == null || task.thread != Thread.currentThread()) {
            throw new IllegalStateException("not a simulated thread: start it with Time.start()");
        }
        if (task.isDead()) {
            throw new ProcessCrashedError();
        }
        return task;
    }

    // Scheduling

    /** Picks the next thread to run. If all are waiting, advances the clock until one becomes runnable. */
    private Task pickNext() {
        now += NANOS_PER_STEP;
        if (steps.incrementAndGet() == MAX_STEPS) {
            fail("not finished after " + MAX_STEPS + " steps", null);
        }
        while (true) {
            dispatchingEvents = true;
            while (!events.isEmpty() && events.element().atNanos() <= now) {
                events.remove().action().run();
            }
            dispatchingEvents = false;
            if (!stopped) {
                for (Invariant invariant : invariants) {
                    if (!invariant.condition().getAsBoolean()) {
                        fail("invariant violated: " + invariant.name(), null);
                    }
                }
            }
            long wakeUpNanos =
                    events.isEmpty() ? Long.MAX_VALUE : events.element().atNanos();
            runnableTasks.clear();
            for (Task task : tasks) {
                if (task.isDead()) {
                    // Let it unwind.
                    return task;
                }
                if (task.process.frozenUntil() > now) {
                    wakeUpNanos = Math.min(wakeUpNanos, task.process.frozenUntil());
                } else if (task.canRun()) {
                    runnableTasks.add(task);
                } else {
                    wakeUpNanos = Math.min(wakeUpNanos, task.deadline);
                }
            }
            if (!runnableTasks.isEmpty()) {
                return runnableTasks.get(random.nextInt(runnableTasks.size()));
            }
            if (wakeUpNanos == Long.MAX_VALUE) {
                fail("deadlock:" + tasks.stream().map(Task::describeLastStep).collect(Collectors.joining()), null);
            } else {
                now = wakeUpNanos;
            }
        }
    }

    /** Ends the run. Only the first failure is reported. */
    public void fail(String reason, @Nullable Throwable cause) {
        if (failure == null) {
            failure = new SimulationFailure(
                    seed,
                    ", step " + steps + ": " + reason + "\nReproduce with -Dsimulation.seed=" + seed
                            + "\nTrace (seconds, thread, next action):\n"
                            + String.join("\n", lastSteps()),
                    cause);
        }
        stopped = true;
    }

    /** Called by the test thread, which is not part of the simulation. */
    private SimulationFailure stuckFailure() {
        Task task = running;
        Thread thread = task == null ? null : task.thread;
        StuckThreadException location = new StuckThreadException();
        if (task == null || thread == null) {
            return new SimulationFailure(seed, ": no thread could be started", location);
        }
        location.setStackTrace(thread.getStackTrace());
        return new SimulationFailure(
                seed,
                ": " + task.name
                        + " is stuck: it is blocked on a lock, waits without using Time, or is in an endless loop",
                location);
    }

    /** A simulated thread. */
    public final class Task implements Runnable {

        private final SimulatedTime process;
        private final String name;
        private final Runnable work;
        private volatile @Nullable Thread thread;
        private BooleanSupplier condition = () -> true;
        private long deadline;
        private boolean interrupted;
        private boolean ended;

        private Task(SimulatedTime process, String name, Runnable work) {
            this.process = process;
            this.name = name.isEmpty() ? process.name() : process.name() + "/" + name;
            this.work = work;
        }

        String name() {
            return name;
        }

        boolean hasEnded() {
            return ended;
        }

        /** Interrupts the current or next wait. */
        void interrupt() {
            interrupted = true;
        }

        private boolean isDead() {
            return stopped || process.hasCrashed();
        }

        private boolean canRun() {
            return interrupted
                    || deadline <= now
                    || (condition instanceof Flag flag ? flag.value : condition.getAsBoolean());
        }

        private String describeLastStep() {
            return "\n  " + name
                    + trace.stream()
                            .filter(step -> step.threadName().equals(name))
                            .reduce((previous, latest) -> latest)
                            .map(step -> ": " + step.message())
                            .orElse("");
        }

        /** Transfers control to another thread, and returns when this thread is scheduled again. */
        private void switchTo(Task next) {
            if (next != this) {
                // park() returns immediately while the interrupt flag is set.
                boolean wasInterrupted = Thread.interrupted();
                next.wake();
                while (running != this) {
                    LockSupport.park(this);
                    wasInterrupted |= Thread.interrupted();
                }
                interrupted |= wasInterrupted;
            }
            if (isDead()) {
                throw new ProcessCrashedError();
            }
            if (interrupted) {
                interrupted = false;
                Thread.currentThread().interrupt();
            }
        }

        private void wake() {
            Thread existingThread = thread;
            running = this;
            if (existingThread == null) {
                THREADS.executor().execute(this);
            } else {
                LockSupport.unpark(existingThread);
            }
        }

        @Override
        public void run() {
            thread = Thread.currentThread();
            CURRENT.set(Scheduler.this);
            try {
                if (!isDead()) {
                    work.run();
                }
            } catch (ProcessCrashedError e) {
                // Expected after a crash.
            } catch (Throwable e) {
                if (!isDead()) {
                    fail(name + " threw " + e, e);
                }
            }
            CURRENT.remove();
            ended = true;
            tasks.remove(this);
            if (tasks.isEmpty()) {
                finished.countDown();
            } else {
                pickNext().wake();
            }
        }
    }
}
