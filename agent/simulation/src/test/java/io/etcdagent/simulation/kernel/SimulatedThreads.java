package io.etcdagent.simulation.kernel;

import java.lang.management.ManagementFactory;
import java.lang.reflect.Method;
import java.util.Arrays;
import java.util.Objects;
import java.util.concurrent.Executor;
import java.util.concurrent.Executors;
import java.util.function.BooleanSupplier;

/**
 * The threads on which simulations run. A seed produces the same run on platform threads and on virtual threads.
 *
 * @param monitorCheck returns whether the current thread holds a monitor, which is expensive to determine
 */
record SimulatedThreads(Executor executor, BooleanSupplier monitorCheck) {

    /**
     * Returns virtual threads if the system property {@code simulation.virtualThreads} is true. Switching between them
     * needs no system call, provided that they share one carrier thread. They require JDK 24 or later, and the options
     * in {@code packaging/setup.sh}.
     */
    static SimulatedThreads create() {
        try {
            return Boolean.getBoolean("simulation.virtualThreads") ? virtual() : platform();
        } catch (ReflectiveOperationException e) {
            throw new IllegalStateException("this JVM cannot run the simulation on virtual threads", e);
        }
    }

    /** The threads are reused across runs, because starting one costs more than the work it does in a run. */
    private static SimulatedThreads platform() {
        Executor executor = Executors.newCachedThreadPool(task -> {
            Thread thread = new Thread(task, "simulated");
            thread.setDaemon(true);
            return thread;
        });
        return new SimulatedThreads(executor, () -> {
            long[] threadIds = {Thread.currentThread().getId()};
            return ManagementFactory.getThreadMXBean()
                            .getThreadInfo(threadIds, true, false)[0]
                            .getLockedMonitors()
                            .length
                    > 0;
        });
    }

    /**
     * Uses reflection, because the tests are compiled for Java 17 and ThreadMXBean does not support virtual threads.
     */
    private static SimulatedThreads virtual() throws ReflectiveOperationException {
        Executor executor = (Executor)
                Executors.class.getMethod("newVirtualThreadPerTaskExecutor").invoke(null);
        Class<?> liveFrame = Class.forName("java.lang.LiveStackFrame");
        Method getStackWalker = liveFrame.getMethod("getStackWalker");
        Method getMonitors = liveFrame.getMethod("getMonitors");
        getStackWalker.setAccessible(true);
        getMonitors.setAccessible(true);
        StackWalker walker = (StackWalker) getStackWalker.invoke(null);
        return new SimulatedThreads(
                executor, () -> walker.walk(frames -> frames.anyMatch(frame -> hasMonitor(getMonitors, frame))));
    }

    private static boolean hasMonitor(Method getMonitors, StackWalker.StackFrame frame) {
        try {
            // A monitor is null if the compiler has eliminated it, in which case no other thread can use it.
            return Arrays.stream((Object[]) getMonitors.invoke(frame)).anyMatch(Objects::nonNull);
        } catch (ReflectiveOperationException e) {
            throw new IllegalStateException(e);
        }
    }

    boolean holdsMonitor() {
        return monitorCheck.getAsBoolean();
    }
}
