package io.etcdagent.ctl.core;

import java.io.BufferedReader;
import java.io.IOException;
import java.lang.ProcessBuilder.Redirect;
import java.nio.charset.StandardCharsets;
import java.time.Duration;
import java.util.concurrent.CountDownLatch;
import java.util.concurrent.TimeUnit;
import org.jspecify.annotations.Nullable;

/**
 * Delays the exit after SIGINT, SIGTERM or SIGHUP until it is closed, so that a member is not left stopped. The exit
 * status is then 128 plus the number of the signal.
 */
public final class Interruption implements AutoCloseable {

    /** A process that a signal has ended exits with this status plus the number of the signal. */
    public static final int SIGNAL_BASE = 128;

    private static final long SHUTDOWN_POLL_SECONDS = 2;

    private final CountDownLatch requested = new CountDownLatch(1);
    private final CountDownLatch closed = new CountDownLatch(1);
    private final InterruptHook hook = new InterruptHook(this::delayExit);

    private volatile Runnable listener = () -> {};
    private volatile @Nullable Runnable shutdownListener;
    private volatile boolean delaysShutdown;
    private volatile boolean delaysExit = true;

    private void delayExit() {
        requested.countDown();
        listener.run();
        try {
            while (delaysExit && !closed.await(SHUTDOWN_POLL_SECONDS, TimeUnit.SECONDS)) {
                Runnable lastAction = shutdownListener;
                if (lastAction != null && !delaysShutdown && isHostShuttingDown()) {
                    lastAction.run();
                    return;
                }
            }
        } catch (InterruptedException e) {
            Thread.currentThread().interrupt();
        }
    }

    /**
     * Asks systemd (is-system-running in systemctl(1)) and logind, which holds a shutdown back while a program has a delay
     * lock (PreparingForShutdown in org.freedesktop.login1(5)).
     */
    public static boolean isHostShuttingDown() throws InterruptedException {
        return prints("PreparingForShutdown=yes", "loginctl", "show-session", "--property=PreparingForShutdown")
                || prints("stopping", "systemctl", "is-system-running");
    }

    private static boolean prints(String line, String... command) throws InterruptedException {
        try {
            Process process =
                    new ProcessBuilder(command).redirectError(Redirect.DISCARD).start();
            try (BufferedReader output = process.inputReader(StandardCharsets.UTF_8)) {
                return process.waitFor(SHUTDOWN_POLL_SECONDS, TimeUnit.SECONDS) && line.equals(output.readLine());
            } finally {
                process.destroy();
            }
        } catch (IOException ignored) {
            // A workstation need not have systemd.
            return false;
        }
    }

    /** Lets the process exit after this action if the host shuts down, for work that cannot be completed then. */
    public void exitOnShutdown(Runnable lastAction) {
        shutdownListener = lastAction;
    }

    /** Suspends or resumes the delay. A signal must end a prompt at once. */
    public void setDelaysExit(boolean delays) {
        delaysExit = delays;
    }

    /** Suspends or resumes the effect of {@link #exitOnShutdown}. */
    public void setDelaysShutdown(boolean delays) {
        delaysShutdown = delays;
    }

    /** Replaces the action that a signal causes. If one has already arrived, the action runs now, and perhaps twice. */
    public void setListener(Runnable newListener) {
        listener = newListener;
        if (isRequested()) {
            newListener.run();
        }
    }

    public boolean isRequested() {
        return requested.getCount() == 0;
    }

    /** Sleeps, but not beyond a signal. */
    public void sleep(Duration duration) throws InterruptedException {
        var unused = requested.await(duration.toNanos(), TimeUnit.NANOSECONDS);
    }

    @Override
    public void close() {
        closed.countDown();
        hook.remove();
    }
}
