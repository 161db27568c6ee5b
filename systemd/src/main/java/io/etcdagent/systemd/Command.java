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
 * @param words the program, looked up in {@code PATH}, and its arguments; no shell is involved
 * @param deadline from the start; after that the program is killed with all its descendants
 * @param environment replaces the environment of this process; empty to inherit it
 * @param directory the working directory; empty for that of this process
 */
public record Command(
        List<String> words, Duration deadline, Optional<Map<String, String>> environment, Optional<Path> directory) {

    public Command(List<String> words, Duration deadline) {
        this(words, deadline, Optional.empty(), Optional.empty());
    }

    /**
     * How much of each output is kept: enough for all that systemd's commands print here, except for a journal with
     * very long lines.
     */
    static final int MOST_BYTES = 2 << 20;

    private static final Set<String> NOT_INHERITED = Set.of("NOTIFY_SOCKET", "WATCHDOG_USEC", "WATCHDOG_PID");
    private static final long LOOK_AGAIN_MILLIS = 5;

    /**
     * How a program ended, and the last 2 MiB of each output.
     *
     * @param exit its exit status; 128 + the signal's number if a signal ended it
     * @param stdout its standard output
     * @param stderr its standard error
     */
    public record Result(int exit, String stdout, String stderr) {

        public boolean succeeded() {
            return exit == 0;
        }

        /** The first line of its standard error. */
        String said() {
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
        long start = System.nanoTime();
        Process process = start();
        try {
            return await(process, start);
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
        ProcessBuilder builder = new ProcessBuilder(words).redirectInput(new File("/dev/null"));
        directory.ifPresent(path -> builder.directory(path.toFile()));
        environment.ifPresent(variables -> {
            builder.environment().clear();
            builder.environment().putAll(variables);
        });
        builder.environment().keySet().removeAll(NOT_INHERITED);
        builder.environment().put("LC_ALL", "C");
        builder.environment().put("TZ", "UTC");
        try {
            return builder.start();
        } catch (IOException e) {
            throw new IOException(words.get(0) + " cannot be run: " + e.getMessage(), e);
        }
    }

    /**
     * Waits for the end of the program, and collects its output meanwhile. It reads only what is available. So this
     * thread never waits on one pipe while the other fills up, and a grandchild that keeps a pipe open delays nothing.
     * When the program has ended, everything that it printed is available.
     */
    private Result await(Process process, long start) throws IOException, InterruptedException {
        ByteArrayOutputStream out = new ByteArrayOutputStream();
        ByteArrayOutputStream err = new ByteArrayOutputStream();
        boolean ended;
        do {
            if (System.nanoTime() - start > deadline.toNanos()) {
                throw new IOException(this + " did not end within " + deadline.toMillis() + " ms and was killed");
            }
            ended = process.waitFor(LOOK_AGAIN_MILLIS, TimeUnit.MILLISECONDS);
            takeAvailable(process.getInputStream(), out);
            takeAvailable(process.getErrorStream(), err);
        } while (!ended);
        return new Result(process.exitValue(), newest(out), newest(err));
    }

    /**
     * Reads only what is in the pipe now, so that the deadline is checked however much the program prints. Old output
     * is dropped before the buffer exceeds 4 MiB, because the agent has a heap of 32 MiB.
     */
    private static void takeAvailable(InputStream in, ByteArrayOutputStream kept) throws IOException {
        kept.writeBytes(in.readNBytes(in.available()));
        if (kept.size() > MOST_BYTES * 3 / 2) {
            byte[] all = kept.toByteArray();
            kept.reset();
            kept.write(all, all.length - MOST_BYTES, MOST_BYTES);
        }
    }

    private static String newest(ByteArrayOutputStream kept) {
        byte[] all = kept.toByteArray();
        int from = Math.max(0, all.length - MOST_BYTES);
        return new String(all, from, all.length - from, StandardCharsets.UTF_8);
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
        return String.join(" ", words);
    }
}
