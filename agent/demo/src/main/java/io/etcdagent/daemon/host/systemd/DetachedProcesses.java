package io.etcdagent.daemon.host.systemd;

import io.etcdagent.daemon.host.time.Deadline;
import java.io.File;
import java.io.FileInputStream;
import java.io.IOException;
import java.io.InputStream;
import java.nio.charset.StandardCharsets;
import java.nio.file.DirectoryStream;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Starts and tracks child processes that outlive the agent. Each process runs in its own session, so that it receives
 * no signals from the agent's terminal. Its output goes to a file, because a pipe would break when the agent exits. It
 * does not inherit the agent's environment variables, such as {@code NOTIFY_SOCKET}.
 *
 * <p>A restarted agent finds these processes and their descendants by a marker in their environment.
 */
final class DetachedProcesses {

    /**
     * Identifies a process by PID and start time, because PIDs are reused.
     *
     * @param startTicks the start time in clock ticks since boot, field 22 of {@code /proc/PID/stat} (proc(5))
     * @param child present only if this JVM started the process, since only a parent gets the exit status
     */
    record ProcessRef(long pid, long startTicks, Optional<Process> child) {

        /** Returns an ID that is stable across agent restarts. */
        String id() {
            return pid + ":" + startTicks;
        }

        /**
         * Returns whether the process is running.
         *
         * @throws IOException if the process state cannot be read
         */
        boolean isRunning() throws IOException {
            return child.isPresent()
                    ? child.get().isAlive()
                    : DetachedProcesses.startTicks(pid).equals(Optional.of(startTicks));
        }

        /**
         * Returns the exit status (128 plus the signal number for a killed process), or empty if this JVM is not the
         * parent.
         */
        Optional<Integer> exitStatus() {
            return child.map(Process::exitValue);
        }
    }

    private static final Logger log = LoggerFactory.getLogger(DetachedProcesses.class);
    private static final Path PROC = Path.of("/proc");
    private static final long POLL_INTERVAL_MILLIS = 10;

    private final String description;
    private final String markerName;
    private final String markerValue;

    /**
     * Creates a tracker for the processes of one agent.
     *
     * @param description the name of the processes in messages
     * @param markerName an otherwise unused environment variable
     * @param stateDirectory the real path of the agent's state directory, which is the value of the marker
     */
    DetachedProcesses(String description, String markerName, Path stateDirectory) {
        this.description = description;
        this.markerName = markerName;
        this.markerValue = stateDirectory.toString();
    }

    /**
     * Starts a program.
     *
     * @param environment variables in addition to the agent's {@code PATH} and {@code HOME}
     * @param output the file to which the program's output is appended
     */
    ProcessRef start(Path program, Path workingDirectory, Map<String, String> environment, Path output)
            throws IOException {
        // A child of the JVM is not a process group leader, so setsid(1) execs the program without forking.
        ProcessBuilder builder = new ProcessBuilder("setsid", program.toString())
                .directory(workingDirectory.toFile())
                .redirectInput(new File("/dev/null"))
                .redirectOutput(ProcessBuilder.Redirect.appendTo(output.toFile()))
                .redirectErrorStream(true);
        builder.environment().keySet().retainAll(Set.of("PATH", "HOME"));
        builder.environment().putAll(environment);
        builder.environment().put(markerName, markerValue);
        Process child = builder.start();
        return new ProcessRef(child.pid(), startTicks(child.pid()).orElse(0L), Optional.of(child));
    }

    /** Returns the start time of the process with this PID, or empty if there is none or it is a zombie. */
    private static Optional<Long> startTicks(long pid) throws IOException {
        Path process = PROC.resolve(Long.toString(pid));
        String stat;
        try {
            stat = read(process.resolve("stat"));
        } catch (IOException e) {
            if (Files.notExists(process)) {
                return Optional.empty();
            }
            throw e;
        }
        // The format is "PID (COMMAND) STATE ...", where COMMAND may contain parentheses and spaces. STATE is field 3.
        String[] fields = stat.substring(stat.lastIndexOf(')') + 2).split(" ", -1);
        // The main thread can be a zombie while other threads still hold files open. Field 20 is the thread count.
        boolean exited = fields[0].equals("Z") && fields[17].equals("1");
        return exited ? Optional.empty() : Optional.of(Long.parseLong(fields[19]));
    }

    /** Returns all marked processes, oldest first. */
    List<ProcessRef> findRunning() throws IOException {
        List<ProcessRef> marked = new ArrayList<>();
        try (DirectoryStream<Path> processes = Files.newDirectoryStream(PROC, "[0-9]*")) {
            for (Path process : processes) {
                if (isMarked(process)) {
                    long pid = Long.parseLong(String.valueOf(process.getFileName()));
                    startTicks(pid).ifPresent(ticks -> marked.add(new ProcessRef(pid, ticks, Optional.empty())));
                }
            }
        }
        marked.sort(Comparator.comparingLong(ProcessRef::startTicks).thenComparingLong(ProcessRef::pid));
        return marked;
    }

    private boolean isMarked(Path process) {
        try {
            return ("\0" + read(process.resolve("environ"))).contains("\0" + markerName + "=" + markerValue + "\0");
        } catch (IOException e) {
            // The process belongs to another user, is a kernel thread, or has just exited.
            return false;
        }
    }

    /** Reads a file with a stream, because a channel fails on an interrupted thread, which would hide all processes. */
    private static String read(Path file) throws IOException {
        try (InputStream in = new FileInputStream(file.toFile())) {
            return new String(in.readAllBytes(), StandardCharsets.UTF_8);
        }
    }

    /**
     * Terminates all marked processes as systemd does: SIGTERM, a grace period, then SIGKILL (systemd.kill(5)).
     *
     * @param child a process that was just started, and may not have the marker yet
     * @throws UnitException if a process is still running after the timeout
     */
    void terminate(Optional<ProcessRef> child, Duration timeout) throws UnitException, IOException {
        Deadline deadline = Deadline.after(timeout, System::nanoTime);
        Deadline killDeadline = Deadline.after(timeout.multipliedBy(3).dividedBy(4), System::nanoTime);
        // Repeat, because a process can fork before it receives the signal.
        for (List<ProcessRef> remaining = findRemaining(child);
                !remaining.isEmpty();
                remaining = findRemaining(child)) {
            String label = description + " (process "
                    + String.join(", ", remaining.stream().map(ProcessRef::id).toList()) + ")";
            if (deadline.isExpired()) {
                throw new UnitException(label + " is still running " + timeout.toSeconds()
                        + " s after the stop request, despite SIGKILL. It may belong to another user or be blocked on I/O."
                        + " Check with: ps -o pid,user,stat,wchan:30,cmd -p "
                        + remaining.get(0).pid());
            }
            boolean kill = killDeadline.isExpired();
            if (kill) {
                log.warn("{} did not exit in time after SIGTERM; sending SIGKILL", label);
            }
            for (ProcessRef process : remaining) {
                // Get the handle first. It records the start time, so a process that reuses the PID is never signaled.
                Optional<ProcessHandle> handle = ProcessHandle.of(process.pid());
                if (handle.isPresent() && process.isRunning()) {
                    boolean sent =
                            kill ? handle.get().destroyForcibly() : handle.get().destroy();
                    log.debug("Signal sent to process {}: {}", process.id(), sent);
                }
            }
            try {
                for (ProcessRef process : remaining) {
                    while (process.isRunning() && !(kill ? deadline : killDeadline).isExpired()) {
                        Thread.sleep(POLL_INTERVAL_MILLIS);
                    }
                }
            } catch (InterruptedException e) {
                Thread.currentThread().interrupt();
                throw new UnitException("Interrupted while stopping " + label, e);
            }
        }
    }

    /** Returns the remaining processes. The child is included until it has been reaped. */
    private List<ProcessRef> findRemaining(Optional<ProcessRef> child) throws IOException {
        List<ProcessRef> marked = findRunning();
        return marked.isEmpty() && child.isPresent() && child.get().isRunning() ? List.of(child.get()) : marked;
    }
}
