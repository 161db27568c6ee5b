package io.etcdagent.systemd;

import java.io.File;
import java.io.IOException;
import java.io.InterruptedIOException;
import java.nio.file.Path;
import java.time.Duration;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.concurrent.TimeUnit;
import java.util.stream.Stream;

/**
 * An external command. It inherits this process's environment, except that {@code LC_ALL=C} and {@code TZ=UTC} make its
 * output predictable, and the sd_notify(3) variables are removed. Its standard input is empty.
 *
 * @param argv the program, looked up in {@code PATH}, and its arguments; no shell is involved
 * @param timeout after this time, the process and all its descendants are killed
 * @param environment replaces the inherited environment, if present
 * @param directory the working directory, or empty to inherit it
 */
public record Command(
        List<String> argv, Duration timeout, Optional<Map<String, String>> environment, Optional<Path> directory) {

    public Command(List<String> argv, Duration timeout) {
        this(argv, timeout, Optional.empty(), Optional.empty());
    }

    static final int MAX_LINES = 2000;

    private static final Set<String> EXCLUDED_VARIABLES = Set.of("NOTIFY_SOCKET", "WATCHDOG_USEC", "WATCHDOG_PID");
    private static final long POLL_INTERVAL_MILLIS = 5;

    /**
     * The exit status and the {@linkplain LineTail last lines} of each output stream.
     *
     * @param exitStatus the exit status, or 128 plus the signal number if the process was killed
     */
    public record Result(int exitStatus, String stdout, String stderr) {

        public boolean succeeded() {
            return exitStatus == 0;
        }

        /** Returns the first line of standard error. */
        String firstErrorLine() {
            return stderr.lines().findFirst().orElse("no message");
        }
    }

    /**
     * Runs the command to completion. A non-zero exit status is not an error.
     *
     * @throws IOException if the process cannot be started or times out, or if the thread is interrupted (the interrupt
     *     flag is preserved). The process and its descendants are killed first.
     */
    public Result run() throws IOException {
        return run(new LineTail(MAX_LINES), Long.MAX_VALUE).orElseThrow();
    }

    /** Like {@link #run()}, but kills the process and returns empty if its standard output exceeds the limit. */
    Optional<Result> run(LineTail out, long maxBytes) throws IOException {
        long startNanos = System.nanoTime();
        Process process = start();
        try {
            return await(process, startNanos, out, maxBytes);
        } catch (InterruptedException e) {
            Thread.currentThread().interrupt();
            throw new InterruptedIOException(this + " was interrupted");
        } finally {
            if (process.isAlive()) {
                kill(process);
            }
        }
    }

    private Process start() throws IOException {
        ProcessBuilder builder = new ProcessBuilder(argv).redirectInput(new File("/dev/null"));
        directory.ifPresent(path -> builder.directory(path.toFile()));
        environment.ifPresent(variables -> {
            builder.environment().clear();
            builder.environment().putAll(variables);
        });
        builder.environment().keySet().removeAll(EXCLUDED_VARIABLES);
        builder.environment().put("LC_ALL", "C");
        builder.environment().put("TZ", "UTC");
        try {
            return builder.start();
        } catch (IOException e) {
            throw new IOException("cannot run " + argv.get(0) + ": " + e.getMessage(), e);
        }
    }

    /**
     * Waits for the process to exit while collecting its output. Reads never block, so a full pipe cannot cause a
     * deadlock, and a grandchild that keeps a pipe open causes no delay.
     */
    private Optional<Result> await(Process process, long startNanos, LineTail out, long maxBytes)
            throws IOException, InterruptedException {
        LineTail err = new LineTail(MAX_LINES);
        long outputBytes = 0;
        boolean exited;
        do {
            if (System.nanoTime() - startNanos > timeout.toNanos()) {
                throw new IOException(this + " timed out after " + timeout.toMillis() + " ms and was killed");
            }
            boolean hasOutput = process.getInputStream().available() > 0;
            exited = process.waitFor(hasOutput ? 0 : POLL_INTERVAL_MILLIS, TimeUnit.MILLISECONDS);
            outputBytes += out.readAvailable(process.getInputStream());
            err.readAvailable(process.getErrorStream());
            if (outputBytes > maxBytes) {
                return Optional.empty();
            }
        } while (!exited);
        return Optional.of(new Result(process.exitValue(), out.text(), err.text()));
    }

    private static void kill(Process process) {
        // Kill descendants first, because they cannot be found once their parent has exited.
        try (Stream<ProcessHandle> descendants = process.descendants()) {
            descendants.toList().forEach(ProcessHandle::destroyForcibly);
        }
        process.destroyForcibly();
    }

    /** Returns the command line. */
    @Override
    public String toString() {
        return String.join(" ", argv);
    }
}
