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
    interface Story {
        void tell(Scheduler scheduler) throws Exception;
    }

    /** A run that failed: the reason, the seed, and the last steps. */
    static final class Failure extends AssertionError {
        private static final long serialVersionUID = 1;

        private final long seed;

        private Failure(long seed, String message, @Nullable Throwable cause) {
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
    private static final class Crashed extends Error {
        private static final long serialVersionUID = 1;

        private Crashed() {
            super("this process has crashed", null, false, false);
        }
    }

    static final Duration FOR_EVER = Duration.ofNanos(Long.MAX_VALUE);

    /** Passes with each step, so that a thread that only keeps reading the clock comes to an end. */
    private static final long NANOS_PER_STEP = 1_000;

    private static final int MOST_STEPS = 300_000;

    /**
     * A thread that raises a signal or starts a thread usually goes on. The others can run at its next wait just as
     * well, and what it does until then rarely makes a difference.
     */
    private static final int CALLS_PER_PAUSE = 32;

    private static final int LONGEST_LINE = 240;

    /** The only run that is wanted, for somebody who examines it. */
    private static final @Nullable Long ONLY_SEED = Long.getLong("simulation.seed");

    /** Everything, if somebody examines a single run. Otherwise what led to the failure, but not how the run began. */
    private static final int STEPS_KEPT = ONLY_SEED == null ? 1_000 : MOST_STEPS;

    /**
     * In real time. A thread that takes this long for a step is waiting for something outside the simulation or, in a
     * single run, for a debugger.
     */
    private static final long STUCK_AFTER_SECONDS = 20;

    /** The next run uses them again: starting a thread costs more than everything that it does in a run. */
    private static final ExecutorService THREADS = Executors.newCachedThreadPool(task -> {
        Thread thread = new Thread(task, "simulated");
        thread.setDaemon(true);
        return thread;
    });

    private static final ThreadLocal<@Nullable Scheduler> OF_THREAD = new ThreadLocal<>();

    private static final Logger AGENTS = Logger.getLogger("io.etcdagent");

    static {
        // Messages of simulated agents go only into the trace. The agents' loops survive a defect, but the run does
        // not.
        for (Handler handler : Logger.getLogger("").getHandlers()) {
            handler.setFilter(line -> {
                Scheduler simulation = OF_THREAD.get();
                if (simulation == null) {
                    return true;
                }
                simulation.note("logs:", line.getMessage());
                if (line.getThrown() instanceof RuntimeException defect) {
                    simulation.fail("a defect was logged: " + defect, defect);
                }
                return false;
            });
        }
    }

    private record Event(long at, long number, Runnable action) {}

    private record Rule(String name, BooleanSupplier holds) {}

    /** A step in the trace. It becomes text only when somebody reads it, which is rare. */
    private record Step(long at, String who, List<Object> what) {

        private String words() {
            return what.stream().map(String::valueOf).collect(Collectors.joining(" "));
        }

        @Override
        public String toString() {
            String line = String.format(Locale.ROOT, "%12.6f  %-20s %s", at / 1e9, who, words());
            return line.length() > LONGEST_LINE ? line.substring(0, LONGEST_LINE) + "..." : line;
        }
    }

    private final long seed;
    private final Random random;
    private final CountDownLatch finished = new CountDownLatch(1);
    private final AtomicInteger steps = new AtomicInteger();
    private final List<Task> tasks = new ArrayList<>();
    private final List<Task> ready = new ArrayList<>();
    private final PriorityQueue<Event> events =
            new PriorityQueue<>(Comparator.comparingLong(Event::at).thenComparingLong(Event::number));
    private final List<Rule> rules = new ArrayList<>();
    private final Deque<Step> trace = new ArrayDeque<>();

    private long now;
    private long eventsMade;

    /** Whether events are being handled, on whichever thread. */
    private boolean happening;

    private boolean over;
    private @Nullable Failure failure;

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
     * @throws Failure if the story or any thread of the simulation ended with an exception, or if the run does not end
     */
    static void run(long seed, Story story) {
        new Scheduler(seed).runToItsEnd(story);
    }

    /** Runs a story like {@link #run}, and returns the last steps, for people to read. */
    static List<String> trace(long seed, Story story) {
        Scheduler scheduler = new Scheduler(seed);
        scheduler.runToItsEnd(story);
        return scheduler.lastSteps();
    }

    /**
     * Runs a story with the seeds 0, 1, 2 ..., on all processors.
     *
     * @param runs the number of runs, unless the system property {@code simulation.runs} sets another one. If {@code
     *     simulation.seed} is set, only that seed is run, and its steps are printed
     */
    static void runMany(int runs, Story story) {
        if (ONLY_SEED != null) {
            trace(ONLY_SEED, story).forEach(System.out::println);
            return;
        }
        LongStream seeds = LongStream.range(0, Integer.getInteger("simulation.runs", runs));
        try {
            quietly(() -> seeds.parallel().forEach(each -> run(each, story)));
        } catch (Failure e) {
            // Once more, with everything that the agents log.
            run(e.seed, story);
            throw e;
        }
    }

    /** Does something while agents log only warnings. Logging costs much, and nobody reads the log of most runs. */
    static void quietly(Runnable work) {
        Level before = AGENTS.getLevel();
        AGENTS.setLevel(Level.WARNING);
        try {
            work.run();
        } finally {
            AGENTS.setLevel(before);
        }
    }

    private void runToItsEnd(Story story) {
        Task first = new Task(new SimulatedTime(this, "story"), "", () -> {
            try {
                story.tell(this);
            } catch (Exception e) {
                fail("the story failed: " + e, e);
            }
            // Threads that are still running end as if they had crashed.
            over = true;
        });
        tasks.add(first);
        first.wake();
        try {
            int before = -1;
            while (!finished.await(STUCK_AFTER_SECONDS, TimeUnit.SECONDS)) {
                if (steps.get() == before && ONLY_SEED == null) {
                    throw stuck();
                }
                before = steps.get();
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
    SimulatedTime process(String name) {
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
    Duration between(Duration least, Duration most) {
        return least.plusNanos((long) (random.nextDouble() * most.minus(least).toNanos()));
    }

    /**
     * A random duration up to another one. Seconds are as likely as tenths of a second. So most waits are short, and
     * agents do little meanwhile except for their routine checks; some waits last as long as they may.
     */
    Duration upTo(Duration most) {
        return Duration.ofNanos((long) (most.toNanos() * StrictMath.pow(1_000, -random.nextDouble())));
    }

    /**
     * Writes something into the trace. If it happens by itself, and no thread does it, the step has no name.
     *
     * @param words must not change later, because they become text only when the trace is read
     */
    void note(Object... words) {
        Task task = running;
        write(task == null || happening ? "" : task.name, words);
    }

    private void write(String who, Object... words) {
        if (trace.size() == STEPS_KEPT) {
            trace.removeFirst();
        }
        trace.addLast(new Step(now, who, Arrays.asList(words)));
    }

    private List<String> lastSteps() {
        return trace.stream().map(Step::toString).toList();
    }

    /**
     * Fails the run as soon as a rule no longer holds.
     *
     * @param holds evaluated after each step of any thread; must not change anything
     */
    void always(String rule, BooleanSupplier holds) {
        rules.add(new Rule(rule, holds));
    }

    /** Does something later, even if processes have crashed by then. The action must not wait. */
    void after(Duration delay, Runnable action) {
        events.add(new Event(later(delay), eventsMade++, action));
    }

    /** The moment after this delay. */
    long later(Duration delay) {
        long at = now + Math.max(0, delay.toNanos());
        return at < 0 ? Long.MAX_VALUE : at;
    }

    /** Lets other threads run now and then, but not while this thread holds a monitor that they may need. */
    void mayPause() {
        if (random.nextInt(CALLS_PER_PAUSE) == 0 && !holdsMonitor()) {
            handOver("goes on");
        }
    }

    /** Lets other threads run now, if any can. This thread must not hold a monitor. */
    void handOver(Object... what) {
        waitUntil(() -> true, Duration.ZERO, what);
    }

    /** Waits for this time. */
    void sleep(Duration time, Object... what) {
        waitUntil(() -> false, time, what);
    }

    /**
     * Waits until other threads have made this many steps, to break something during work and not during a long wait.
     */
    void sleepSteps(int count) {
        int until = steps.get() + count;
        waitUntil(() -> steps.get() >= until, FOR_EVER, "waits for", count, "steps");
    }

    /**
     * Waits until a condition holds, the time is over, or this thread is interrupted, which sets its interrupt flag.
     *
     * @param condition evaluated before each step of any thread; must not change anything
     * @return whether the condition holds
     */
    boolean waitUntil(BooleanSupplier condition, Duration atMost, Object... what) {
        Task me = current();
        write(me.name, what);
        me.condition = condition;
        me.deadline = later(atMost);
        me.handTo(next());
        return condition.getAsBoolean();
    }

    /** Starts a thread. */
    Task start(SimulatedTime process, String name, Runnable work) {
        Task task = new Task(process, name, work);
        tasks.add(task);
        note("starts", task.name);
        mayPause();
        return task;
    }

    /** The thread that calls this method. If its process has crashed, the thread ends here. */
    Task current() {
        Task task = running;
        if (task == null || task.thread != Thread.currentThread()) {
            throw new IllegalStateException("this thread is not of the simulation: nobody has started it by a Time");
        }
        if (task.dead()) {
            throw new Crashed();
        }
        return task;
    }

    // The schedule.

    /** Chooses the thread that runs next. If all are waiting, time jumps to the first moment at which one can go on. */
    private Task next() {
        now += NANOS_PER_STEP;
        if (steps.incrementAndGet() == MOST_STEPS) {
            fail("no end after " + MOST_STEPS + " steps", null);
        }
        while (true) {
            happening = true;
            while (!events.isEmpty() && events.element().at() <= now) {
                events.remove().action().run();
            }
            happening = false;
            if (!over) {
                for (Rule rule : rules) {
                    if (!rule.holds().getAsBoolean()) {
                        fail("a rule was broken: " + rule.name(), null);
                    }
                }
            }
            long wakeUp = events.isEmpty() ? Long.MAX_VALUE : events.element().at();
            ready.clear();
            for (Task task : tasks) {
                if (task.dead()) {
                    // It only has to end.
                    return task;
                }
                if (task.process.frozenUntil() > now) {
                    wakeUp = Math.min(wakeUp, task.process.frozenUntil());
                } else if (task.mayRun()) {
                    ready.add(task);
                } else {
                    wakeUp = Math.min(wakeUp, task.deadline);
                }
            }
            if (!ready.isEmpty()) {
                return ready.get(random.nextInt(ready.size()));
            }
            if (wakeUp == Long.MAX_VALUE) {
                fail("all wait for ever:" + tasks.stream().map(Task::place).collect(Collectors.joining()), null);
            } else {
                now = wakeUp;
            }
        }
    }

    /** Ends the run. Only the first failure is reported. */
    private void fail(String why, @Nullable Throwable cause) {
        if (failure == null) {
            failure = new Failure(
                    seed,
                    ", step " + steps + ": " + why + "\nRepeat it by -Dsimulation.seed=" + seed
                            + "\nThe last steps: seconds, thread, what it does next\n"
                            + String.join("\n", lastSteps()),
                    cause);
        }
        over = true;
    }

    /** Costs as much as many steps, because the whole JVM stands still meanwhile. */
    private static boolean holdsMonitor() {
        long[] me = {Thread.currentThread().getId()};
        return ManagementFactory.getThreadMXBean()
                        .getThreadInfo(me, true, false)[0]
                        .getLockedMonitors()
                        .length
                > 0;
    }

    /** Called by the thread that waits for the end of the run, which is not part of the simulation. */
    private Failure stuck() {
        Task task = running;
        Thread thread = task == null ? null : task.thread;
        if (task == null || thread == null) {
            return new Failure(seed, ": no thread could be started", null);
        }
        IllegalStateException place = new IllegalStateException("it is here");
        place.setStackTrace(thread.getStackTrace());
        return new Failure(
                seed,
                ": " + task.name + " does not get on. It waits for a lock whose owner waits, or by other means than its"
                        + " Time's, or it has no end",
                place);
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

        boolean ended() {
            return ended;
        }

        /** Ends its present wait, or else its next one. */
        void interrupt() {
            interrupted = true;
        }

        private boolean dead() {
            return over || process.crashed();
        }

        private boolean mayRun() {
            return interrupted || deadline <= now || condition.getAsBoolean();
        }

        private String place() {
            return "\n  " + name
                    + trace.stream()
                            .filter(step -> step.who().equals(name))
                            .reduce((earlier, later) -> later)
                            .map(step -> ": " + step.words())
                            .orElse("");
        }

        /** Hands the baton on, and returns when this thread has it again. */
        private void handTo(Task next) {
            if (next != this) {
                // A thread whose interrupt flag is set would not sleep.
                boolean flagged = Thread.interrupted();
                next.wake();
                while (running != this) {
                    LockSupport.park(this);
                    flagged |= Thread.interrupted();
                }
                interrupted |= flagged;
            }
            if (dead()) {
                throw new Crashed();
            }
            if (interrupted) {
                interrupted = false;
                Thread.currentThread().interrupt();
            }
        }

        private void wake() {
            Thread begun = thread;
            running = this;
            if (begun == null) {
                THREADS.execute(this);
            } else {
                LockSupport.unpark(begun);
            }
        }

        @Override
        public void run() {
            thread = Thread.currentThread();
            OF_THREAD.set(Scheduler.this);
            try {
                if (!dead()) {
                    work.run();
                }
            } catch (Crashed e) {
                // This is expected.
            } catch (Throwable e) {
                if (!dead()) {
                    fail(name + " ended by " + e, e);
                }
            }
            OF_THREAD.remove();
            ended = true;
            tasks.remove(this);
            if (tasks.isEmpty()) {
                finished.countDown();
            } else {
                next().wake();
            }
        }
    }
}
