package io.etcdagent.daemon.simulation;

import java.lang.management.ManagementFactory;
import java.time.Duration;
import java.util.ArrayDeque;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.Comparator;
import java.util.Deque;
import java.util.List;
import java.util.Locale;
import java.util.Objects;
import java.util.PriorityQueue;
import java.util.Random;
import java.util.concurrent.CountDownLatch;
import java.util.concurrent.ExecutorService;
import java.util.concurrent.Executors;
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
 * Runs ordinary threads one at a time, on a virtual clock, in an order that a seed decides; see the description of this
 * package.
 *
 * <p>Invariant: of all threads of a simulation, only the one that {@link #running} names is awake. So nothing that they
 * share needs a lock, including the fields of this class.
 */
final class Scheduler {

    /** What happens in a simulation: it starts processes, breaks things and checks. The run ends when it returns. */
    @FunctionalInterface
    interface Scenario {
        void run(Scheduler scheduler) throws Exception;
    }

    /** A run that failed: the reason, the seed, and the last steps. */
    static final class SimulationFailure extends AssertionError {
        private static final long serialVersionUID = 1;

        private final long seed;

        private SimulationFailure(long seed, String message, @Nullable Throwable cause) {
            super("seed " + seed + message, cause);
            this.seed = seed;
        }

        /** Never null, because the constructor requires a message. */
        @Override
        public String getMessage() {
            return Objects.requireNonNull(super.getMessage());
        }
    }

    /** Ends a thread whose process has crashed, wherever it is. Nothing catches it. */
    private static final class ProcessCrashedError extends Error {
        private static final long serialVersionUID = 1;

        private ProcessCrashedError() {
            super("this process has crashed", null, false, false);
        }
    }

    static final Duration FOREVER = Duration.ofNanos(Long.MAX_VALUE);

    /** Passes with each step, so that a thread that only keeps reading the clock comes to an end. */
    private static final long NANOS_PER_STEP = 1_000;

    private static final int MAX_STEPS = 300_000;

    /**
     * A thread that raises a signal or starts a thread usually goes on. The others can run at its next wait just as
     * well, and what it does until then rarely makes a difference.
     */
    private static final int CALLS_PER_YIELD = 32;

    private static final int MAX_LINE_LENGTH = 240;

    /** The only run that is wanted, for somebody who examines it. */
    private static final @Nullable Long FIXED_SEED = Long.getLong("simulation.seed");

    /** Everything, if somebody examines a single run. Otherwise what led to the failure, but not how the run began. */
    private static final int MAX_TRACE_STEPS = FIXED_SEED == null ? 1_000 : MAX_STEPS;

    /**
     * In real time. A thread that takes this long for a step is waiting for something outside the simulation or, in a
     * single run, for a debugger.
     */
    private static final long STUCK_TIMEOUT_SECONDS = 20;

    /** The next run uses them again: starting a thread costs more than everything that it does in a run. */
    private static final ExecutorService THREADS = Executors.newCachedThreadPool(task -> {
        Thread thread = new Thread(task, "simulated");
        thread.setDaemon(true);
        return thread;
    });

    private static final ThreadLocal<@Nullable Scheduler> CURRENT = new ThreadLocal<>();

    private static final Logger AGENT_LOGGER = Logger.getLogger("io.etcdagent");

    static {
        // Messages of simulated agents go only into the trace. The agents' loops survive a defect, but the run does
        // not.
        for (Handler handler : Logger.getLogger("").getHandlers()) {
            handler.setFilter(line -> {
                Scheduler simulation = CURRENT.get();
                if (simulation == null) {
                    return true;
                }
                simulation.record("logs:", line.getMessage());
                if (line.getThrown() instanceof RuntimeException e) {
                    simulation.fail("a defect was logged: " + e, e);
                }
                return false;
            });
        }
    }

    private record Event(long atNanos, long sequence, Runnable action) {}

    private record Invariant(String name, BooleanSupplier condition) {}

    /** A step in the trace. It becomes text only when somebody reads it, which is rare. */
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
    private final List<Task> ready = new ArrayList<>();
    private final PriorityQueue<Event> events =
            new PriorityQueue<>(Comparator.comparingLong(Event::atNanos).thenComparingLong(Event::sequence));
    private final List<Invariant> invariants = new ArrayList<>();
    private final Deque<Step> trace = new ArrayDeque<>();

    private long now;
    private long nextEventSequence;

    /** Whether events are being handled, on whichever thread. */
    private boolean dispatchingEvents;

    private boolean stopped;
    private @Nullable SimulationFailure failure;

    /** The thread that has the baton. Only that thread writes this field, and with it hands over all other fields. */
    private volatile @Nullable Task running;

    private Scheduler(long seed) {
        this.seed = seed;
        this.random = new Random(seed);
    }

    // For tests.

    /**
     * Runs a story with one seed.
     *
     * @throws SimulationFailure if the story or any thread of the simulation ended with an exception, or if the run does not end
     */
    static void run(long seed, Scenario scenario) {
        new Scheduler(seed).runToCompletion(scenario);
    }

    /** Runs a story like {@link #run}, and returns the last steps, for people to read. */
    static List<String> trace(long seed, Scenario scenario) {
        Scheduler scheduler = new Scheduler(seed);
        scheduler.runToCompletion(scenario);
        return scheduler.lastSteps();
    }

    /**
     * Runs a story with the seeds 0, 1, 2 ..., on all processors.
     *
     * @param runs the number of runs, unless the system property {@code simulation.runs} sets another one. If {@code
     *     simulation.seed} is set, only that seed is run, and its steps are printed
     */
    static void runMany(int runs, Scenario scenario) {
        if (FIXED_SEED != null) {
            trace(FIXED_SEED, scenario).forEach(System.out::println);
            return;
        }
        LongStream seeds = LongStream.range(0, Integer.getInteger("simulation.runs", runs));
        try {
            runQuietly(() -> seeds.parallel().forEach(seed -> run(seed, scenario)));
        } catch (SimulationFailure e) {
            // Once more, with everything that the agents log.
            run(e.seed, scenario);
            throw e;
        }
    }

    /** Does something while agents log only warnings. Logging costs much, and nobody reads the log of most runs. */
    static void runQuietly(Runnable work) {
        Level previousLevel = AGENT_LOGGER.getLevel();
        AGENT_LOGGER.setLevel(Level.WARNING);
        try {
            work.run();
        } finally {
            AGENT_LOGGER.setLevel(previousLevel);
        }
    }

    private void runToCompletion(Scenario scenario) {
        Task mainTask = new Task(new SimulatedTime(this, "story"), "", () -> {
            try {
                scenario.run(this);
            } catch (Exception e) {
                fail("the story failed: " + e, e);
            }
            // Threads that are still running end as if they had crashed.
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

    // For the story, and for the parts of the simulated world. Only threads of the simulation may call these methods.

    /** A new process: threads with their own clock, which live and die together. */
    SimulatedTime newProcess(String name) {
        return new SimulatedTime(this, name);
    }

    /** Virtual time since the run began. */
    long nanos() {
        return now;
    }

    /** Random numbers that depend only on the seed. A simulation must use no others. */
    Random random() {
        return random;
    }

    /** A random duration between two others. */
    Duration randomDuration(Duration min, Duration max) {
        return min.plusNanos((long) (random.nextDouble() * max.minus(min).toNanos()));
    }

    /**
     * A random duration up to another one. Seconds are as likely as tenths of a second. So most waits are short, and
     * agents do little meanwhile except for their routine checks; some waits last as long as they may.
     */
    Duration randomLogDuration(Duration max) {
        return Duration.ofNanos((long) (max.toNanos() * StrictMath.pow(1_000, -random.nextDouble())));
    }

    /**
     * Writes something into the trace. If it happens by itself, and no thread does it, the step has no name.
     *
     * @param parts must not change later, because they become text only when the trace is read
     */
    void record(Object... parts) {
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
     * Fails the run as soon as a rule no longer holds.
     *
     * @param condition evaluated after each step of any thread; must not change anything
     */
    void addInvariant(String invariant, BooleanSupplier condition) {
        invariants.add(new Invariant(invariant, condition));
    }

    /** Does something later, even if processes have crashed by then. The action must not wait. */
    void schedule(Duration delay, Runnable action) {
        events.add(new Event(deadlineAfter(delay), nextEventSequence++, action));
    }

    /** The moment after this delay. */
    long deadlineAfter(Duration delay) {
        long atNanos = now + Math.max(0, delay.toNanos());
        return atNanos < 0 ? Long.MAX_VALUE : atNanos;
    }

    /** Lets other threads run now and then, but not while this thread holds a monitor that they may need. */
    void maybeYield() {
        if (random.nextInt(CALLS_PER_YIELD) == 0 && !holdsMonitor()) {
            yieldToOthers("goes on");
        }
    }

    /** Lets other threads run now, if any can. This thread must not hold a monitor. */
    void yieldToOthers(Object... description) {
        waitUntil(() -> true, Duration.ZERO, description);
    }

    /** Waits for this time. */
    void sleep(Duration duration, Object... description) {
        waitUntil(() -> false, duration, description);
    }

    /**
     * Waits until other threads have made this many steps, to break something during work and not during a long wait.
     */
    void sleepSteps(int count) {
        int targetStep = steps.get() + count;
        waitUntil(() -> steps.get() >= targetStep, FOREVER, "waits for", count, "steps");
    }

    /**
     * Waits until a condition holds, the time is over, or this thread is interrupted, which sets its interrupt flag.
     *
     * @param condition evaluated before each step of any thread; must not change anything
     * @return whether the condition holds
     */
    boolean waitUntil(BooleanSupplier condition, Duration timeout, Object... description) {
        Task task = currentTask();
        appendStep(task.name, description);
        task.condition = condition;
        task.deadline = deadlineAfter(timeout);
        task.switchTo(pickNext());
        return condition.getAsBoolean();
    }

    /** Starts a thread. */
    Task start(SimulatedTime process, String name, Runnable work) {
        Task task = new Task(process, name, work);
        tasks.add(task);
        record("starts", task.name);
        maybeYield();
        return task;
    }

    /** The thread that calls this method. If its process has crashed, the thread ends here. */
    Task currentTask() {
        Task task = running;
        if (task == null || task.thread != Thread.currentThread()) {
            throw new IllegalStateException("this thread is not of the simulation: nobody has started it by a Time");
        }
        if (task.isDead()) {
            throw new ProcessCrashedError();
        }
        return task;
    }

    // The schedule.

    /** Chooses the thread that runs next. If all are waiting, time jumps to the first moment at which one can go on. */
    private Task pickNext() {
        now += NANOS_PER_STEP;
        if (steps.incrementAndGet() == MAX_STEPS) {
            fail("no end after " + MAX_STEPS + " steps", null);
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
                        fail("a rule was broken: " + invariant.name(), null);
                    }
                }
            }
            long wakeUp = events.isEmpty() ? Long.MAX_VALUE : events.element().atNanos();
            ready.clear();
            for (Task task : tasks) {
                if (task.isDead()) {
                    // It only has to end.
                    return task;
                }
                if (task.process.frozenUntil() > now) {
                    wakeUp = Math.min(wakeUp, task.process.frozenUntil());
                } else if (task.canRun()) {
                    ready.add(task);
                } else {
                    wakeUp = Math.min(wakeUp, task.deadline);
                }
            }
            if (!ready.isEmpty()) {
                return ready.get(random.nextInt(ready.size()));
            }
            if (wakeUp == Long.MAX_VALUE) {
                fail(
                        "all wait for ever:"
                                + tasks.stream().map(Task::describeLastStep).collect(Collectors.joining()),
                        null);
            } else {
                now = wakeUp;
            }
        }
    }

    /** Ends the run. Only the first failure is reported. */
    private void fail(String reason, @Nullable Throwable cause) {
        if (failure == null) {
            failure = new SimulationFailure(
                    seed,
                    ", step " + steps + ": " + reason + "\nRepeat it by -Dsimulation.seed=" + seed
                            + "\nThe last steps: seconds, thread, what it does next\n"
                            + String.join("\n", lastSteps()),
                    cause);
        }
        stopped = true;
    }

    /** Costs as much as many steps, because the whole JVM stands still meanwhile. */
    private static boolean holdsMonitor() {
        long[] threadIds = {Thread.currentThread().getId()};
        return ManagementFactory.getThreadMXBean()
                        .getThreadInfo(threadIds, true, false)[0]
                        .getLockedMonitors()
                        .length
                > 0;
    }

    /** Called by the thread that waits for the end of the run, which is not part of the simulation. */
    private SimulationFailure stuckFailure() {
        Task task = running;
        Thread thread = task == null ? null : task.thread;
        if (task == null || thread == null) {
            return new SimulationFailure(seed, ": no thread could be started", null);
        }
        IllegalStateException location = new IllegalStateException("it is here");
        location.setStackTrace(thread.getStackTrace());
        return new SimulationFailure(
                seed,
                ": " + task.name + " does not get on. It waits for a lock whose owner waits, or by other means than its"
                        + " Time's, or it has no end",
                location);
    }

    /** One thread. */
    final class Task implements Runnable {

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

        /** Ends its present wait, or else its next one. */
        void interrupt() {
            interrupted = true;
        }

        private boolean isDead() {
            return stopped || process.hasCrashed();
        }

        private boolean canRun() {
            return interrupted || deadline <= now || condition.getAsBoolean();
        }

        private String describeLastStep() {
            return "\n  " + name
                    + trace.stream()
                            .filter(step -> step.threadName().equals(name))
                            .reduce((previous, latest) -> latest)
                            .map(step -> ": " + step.message())
                            .orElse("");
        }

        /** Hands the baton on, and returns when this thread has it again. */
        private void switchTo(Task next) {
            if (next != this) {
                // A thread whose interrupt flag is set would not sleep.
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
                THREADS.execute(this);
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
                // This is expected.
            } catch (Throwable e) {
                if (!isDead()) {
                    fail(name + " ended by " + e, e);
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
