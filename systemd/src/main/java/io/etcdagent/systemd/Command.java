package io.etcdagent.systemd;

import java.io.ByteArrayOutputStream;
import java.io.File;
import java.io.IOException;
import java.io.InputStream;
import java.io.InterruptedIOException;
import java.nio.charset.StandardCharsets;
import java.nio.file.Path;
import java.time.Duration;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.concurrent.TimeUnit;
import java.util.stream.Stream;

/**
 * Runs a program until it ends. It has the environment of this process with two changes: {@code LC_ALL=C} and
 * {@code TZ=UTC} make it print the same on every machine, and the variables with which this process reports to systemd
 * are left out (sd_notify(3)). Its input is empty.
 *
 * @param argv the program, looked up in {@code PATH}, and its arguments; no shell is involved
 * @param timeout from the start; after that the program is killed with all its descendants
 * @param environment replaces the environment of this process; empty to inherit it
 * @param directory the working directory; empty for that of this process
 */
public record Command(
        List<String> argv, Duration timeout, Optional<Map<String, String>> environment, Optional<Path> directory) {

    public Command(List<String> argv, Duration timeout) {
        this(argv, timeout, Optional.empty(), Optional.empty());
    }

    /**
     * How much of each output is kept: enough for all that systemd's commands print here, except for a journal with
     * very long lines.
     */
    static final int MAX_OUTPUT_BYTES = 2 << 20;

    private static final Set<String> EXCLUDED_VARIABLES = Set.of("NOTIFY_SOCKET", "WATCHDOG_USEC", "WATCHDOG_PID");
    private static final long POLL_INTERVAL_MILLIS = 5;

    /**
     * How a program ended, and the last 2 MiB of each output.
     *
     * @param exitStatus its exit status; 128 + the signal's number if a signal ended it
     * @param stdout its standard output
     * @param stderr its standard error
     */
    public record Result(int exitStatus, String stdout, String stderr) {

        public boolean succeeded() {
            return exitStatus == 0;
        }

        /** The first line of its standard error. */
        String firstErrorLine() {
            return stderr.lines().findFirst().orElse("no message");
        }
    }

    /**
     * Runs the program to its end. Any exit status is accepted.
     *
     * @throws IOException if the program cannot be started or does not end in time, or if this thread is interrupted,
     *     which it stays. The program and its descendants have been killed then
     */
    public Result run() throws IOException {
        long startNanos = System.nanoTime();
        Process process = start();
        try {
            return await(process, startNanos);
        } catch (InterruptedException e) {
            Thread.currentThread().interrupt();
            throw new InterruptedIOException(this + " was given up because this thread is to end");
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
            throw new IOException(argv.get(0) + " cannot be run: " + e.getMessage(), e);
        }
    }

    /**
     * Waits for the end of the program, and collects its output meanwhile. It reads only what is available. So this
     * thread never waits on one pipe while the other fills up, and a grandchild that keeps a pipe open delays nothing.
     * When the program has ended, everything that it printed is available.
     */
    private Result await(Process process, long startNanos) throws IOException, InterruptedException {
        ByteArrayOutputStream out = new ByteArrayOutputStream();
        ByteArrayOutputStream err = new ByteArrayOutputStream();
        boolean exited;
        do {
            if (System.nanoTime() - startNanos > timeout.toNanos()) {
                throw new IOException(this + " did not end within " + timeout.toMillis() + " ms and was killed");
            }
            exited = process.waitFor(POLL_INTERVAL_MILLIS, TimeUnit.MILLISECONDS);
            readAvailable(process.getInputStream(), out);
            readAvailable(process.getErrorStream(), err);
        } while (!exited);
        return new Result(process.exitValue(), tail(out), tail(err));
    }

    /**
     * Reads only what is in the pipe now, so that the deadline is checked however much the program prints. Old output
     * is dropped before the buffer exceeds 4 MiB, because the agent has a heap of 32 MiB.
     */
    private static void readAvailable(InputStream in, ByteArrayOutputStream buffer) throws IOException {
        buffer.writeBytes(in.readNBytes(in.available()));
        if (buffer.size() > MAX_OUTPUT_BYTES * 3 / 2) {
            byte[] bytes = buffer.toByteArray();
            buffer.reset();
            buffer.write(bytes, bytes.length - MAX_OUTPUT_BYTES, MAX_OUTPUT_BYTES);
        }
    }

    private static String tail(ByteArrayOutputStream buffer) {
        byte[] bytes = buffer.toByteArray();
        int from = Math.max(0, bytes.length - MAX_OUTPUT_BYTES);
        return new String(bytes, from, bytes.length - from, StandardCharsets.UTF_8);
    }

    private static void kill(Process process) {
        // The descendants come first: without their parent, they cannot be found any more.
        try (Stream<ProcessHandle> descendants = process.descendants()) {
            descendants.toList().forEach(ProcessHandle::destroyForcibly);
        }
        process.destroyForcibly();
    }

    /** The command line. */
    @Override
    public String toString() {
        return String.join(" ", argv);
    }
}
