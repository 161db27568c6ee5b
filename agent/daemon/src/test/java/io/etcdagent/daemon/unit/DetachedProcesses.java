package io.etcdagent.daemon.unit;

import io.etcdagent.daemon.time.Deadline;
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
 * Processes that the agent starts on machines without systemd, and that outlive it. Each has its own session, so it
 * gets no signals from the agent's terminal. It writes to a file, because a pipe would break when the agent ends. It
 * does not inherit variables that are meant for the agent, such as {@code NOTIFY_SOCKET}.
 *
 * <p>The next agent finds these processes by a mark in their environment, which their children inherit.
 */
final class DetachedProcesses {

    /**
     * A process, identified by its pid and its start time, because the kernel reuses pids.
     *
     * @param startTicks clock ticks from boot to its start, field 22 of {@code /proc/PID/stat} (proc(5))
     * @param child present only if this very process of the agent started it: only a parent learns how a process ends
     */
    record ProcessRef(long pid, long startTicks, Optional<Process> child) {

        /** An id that is the same for every process of the agent. */
        String id() {
            return pid + ":" + startTicks;
        }

        /** @throws IOException if that is not known; then it may be running */
        boolean isRunning() throws IOException {
            return child.isPresent()
                    ? child.get().isAlive()
                    : DetachedProcesses.startTicks(pid).equals(Optional.of(startTicks));
        }

        /**
         * The exit status of a process that has ended: 0 for success, 128 plus the number of a signal; empty if it is
         * not known.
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
     * @param description what the processes are, for operators
     * @param markerName an environment variable that nothing else uses
     * @param stateDirectory the agent's state directory, absolute and without symbolic links; no two agents share one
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
     * @param output the program's output is appended here
     */
    ProcessRef start(Path program, Path workingDirectory, Map<String, String> environment, Path output)
            throws IOException {
        // A child of the JVM is no process group leader, so setsid(1) does not fork: the program replaces setsid, and
        // is the process that is returned.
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

    /**
     * The start time of the process that has this pid now; empty if there is none. A zombie counts as none: it runs
     * nothing and has no files open.
     */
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
        // The format is PID (COMMAND) STATE ... The command can be any text, even with brackets and blanks. STATE is
        // field 3.
        String[] fields = stat.substring(stat.lastIndexOf(')') + 2).split(" ", -1);
        // The main thread can be a zombie while others still run and have files open. Field 20 is the number of
        // threads.
        boolean exited = fields[0].equals("Z") && fields[17].equals("1");
        return exited ? Optional.empty() : Optional.of(Long.parseLong(fields[19]));
    }

    /** All running processes, oldest first. */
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
            // It belongs to another user, is a kernel thread, or has just ended.
            return false;
        }
    }

    /** Reads with a stream: a channel would fail in an interrupted thread, which would then see no processes at all. */
    private static String read(Path file) throws IOException {
        try (InputStream in = new FileInputStream(file.toFile())) {
            return new String(in.readAllBytes(), StandardCharsets.UTF_8);
        }
    }

    /**
     * Ends all processes as systemd does: SIGTERM, time to finish, then SIGKILL (systemd.kill(5)). Returns when none is
     * left.
     *
     * @param child a process that this agent started. Until its program is running, it has no mark in its environment
     * @throws UnitException if a process is left after the deadline
     */
    void terminate(Optional<ProcessRef> child, Duration timeout) throws UnitException, IOException {
        Deadline deadline = Deadline.after(timeout, System::nanoTime);
        Deadline killDeadline = Deadline.after(timeout.multipliedBy(3).dividedBy(4), System::nanoTime);
        // Until the signal reaches them, the processes can start others.
        for (List<ProcessRef> remaining = findRemaining(child);
                !remaining.isEmpty();
                remaining = findRemaining(child)) {
            String label = description + " (process "
                    + String.join(", ", remaining.stream().map(ProcessRef::id).toList()) + ")";
            if (deadline.isExpired()) {
                throw new UnitException(label + " is still running " + timeout.toSeconds()
                        + " s after it was told to stop, in spite of SIGKILL. Either this user may not signal it, or"
                        + " it is waiting for a disk that does not respond: 'ps -o pid,user,stat,wchan:30,cmd -p "
                        + remaining.get(0).pid() + "' shows which");
            }
            boolean kill = killDeadline.isExpired();
            if (kill) {
                log.warn("{} did not exit in time after SIGTERM; sending SIGKILL", label);
            }
            for (ProcessRef process : remaining) {
                // Get the handle first: it remembers the start time, too, and never signals another process that got
                // the same pid later.
                Optional<ProcessHandle> handle = ProcessHandle.of(process.pid());
                if (handle.isPresent() && process.isRunning()) {
                    boolean sent =
                            kill ? handle.get().destroyForcibly() : handle.get().destroy();
                    log.debug("process {} was told to end: {}", process.id(), sent);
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
                throw new UnitException("interrupted while " + label + " was ending", e);
            }
        }
    }

    /**
     * The processes that are left. The known one counts until this process has noticed its end, and so knows its exit
     * status.
     */
    private List<ProcessRef> findRemaining(Optional<ProcessRef> child) throws IOException {
        List<ProcessRef> marked = findRunning();
        return marked.isEmpty() && child.isPresent() && child.get().isRunning() ? List.of(child.get()) : marked;
    }
}
