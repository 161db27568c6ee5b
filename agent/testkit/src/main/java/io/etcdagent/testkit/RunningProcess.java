package io.etcdagent.testkit;

import java.io.IOException;
import java.io.UncheckedIOException;
import java.nio.charset.StandardCharsets;
import java.nio.file.DirectoryStream;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Optional;
import java.util.function.Predicate;

/**
 * A local process, inspected through proc(5). A zombie process is treated as exited.
 *
 * @param startTicks the start time, which guards against PID reuse
 */
record RunningProcess(long pid, long startTicks) {

    private static final Duration TIMEOUT = Duration.ofSeconds(20);

    /** Fields 3, 20 and 22 of /proc/PID/stat. */
    private record Stat(char state, long threads, long startTicks) {

        static Stat parse(String line) {
            // Skip past the last parenthesis, because the command name (field 2) may itself contain one.
            String[] fields = line.substring(line.lastIndexOf(')') + 2).split(" ", -1);
            return new Stat(fields[0].charAt(0), Long.parseLong(fields[20 - 3]), Long.parseLong(fields[22 - 3]));
        }

        /** The main thread can be a zombie while other threads still run and hold files open. */
        boolean hasExited() {
            return (state == 'Z' || state == 'X') && threads <= 1;
        }
    }

    /** Returns the live process with this PID, if any. */
    static Optional<RunningProcess> of(long pid) {
        return stat(Path.of("/proc", Long.toString(pid)))
                .filter(stat -> !stat.hasExited())
                .map(stat -> new RunningProcess(pid, stat.startTicks()));
    }

    /**
     * Finds the processes with a given name and environment entry.
     *
     * @param entry {@code NAME=VALUE}
     */
    static List<RunningProcess> findByEnvironment(String name, String entry) {
        return find(name, directory -> environment(directory).contains(entry));
    }

    /**
     * Finds a process by name in the network namespace of another process, which a container may share with its host.
     *
     * @param pidFile contains the PID of the other process; absent while it is not running
     */
    static Optional<RunningProcess> findInNetwork(Path pidFile, String name) {
        Optional<Path> namespace = readFile(pidFile).flatMap(pid -> networkNamespace(Path.of("/proc", pid.strip())));
        if (namespace.isEmpty()) {
            return Optional.empty();
        }
        return find(name, directory -> networkNamespace(directory).equals(namespace)).stream()
                .findFirst();
    }

    private static Optional<Path> networkNamespace(Path process) {
        try {
            return Optional.of(Files.readSymbolicLink(process.resolve("ns/net")));
        } catch (IOException e) {
            return Optional.empty();
        }
    }

    private static List<RunningProcess> find(String name, Predicate<Path> filter) {
        List<RunningProcess> matches = new ArrayList<>();
        try (DirectoryStream<Path> pids = Files.newDirectoryStream(Path.of("/proc"), "[0-9]*")) {
            for (Path directory : pids) {
                // Check the name first, because it is cheap and selective.
                if (name.equals(readFile(directory.resolve("comm")).orElse("").strip()) && filter.test(directory)) {
                    of(Long.parseLong(directory.getFileName().toString())).ifPresent(matches::add);
                }
            }
        } catch (IOException e) {
            throw new UncheckedIOException(e);
        }
        // The scan may have seen both a process that has since exited and its successor.
        return matches.stream().filter(RunningProcess::isAlive).toList();
    }

    boolean isAlive() {
        return equals(of(pid).orElse(null));
    }

    /** Sends SIGSTOP and waits until all threads are stopped. */
    void freeze() {
        signal("STOP");
        Await.until("every thread of process " + pid + " is stopped", TIMEOUT, this::isFrozen);
    }

    /** Resumes the process after {@link #freeze}. */
    void thaw() {
        signal("CONT");
    }

    private boolean isFrozen() throws IOException {
        try (DirectoryStream<Path> threads = Files.newDirectoryStream(Path.of("/proc", Long.toString(pid), "task"))) {
            for (Path thread : threads) {
                Optional<Stat> stat = stat(thread);
                if (stat.isPresent() && stat.get().state() != 'T') {
                    return false;
                }
            }
            return true;
        }
    }

    private void signal(String signal) {
        if (!isAlive()) {
            throw new IllegalStateException("process " + pid + " has exited");
        }
        Commands.run(List.of("kill", "-" + signal, Long.toString(pid)));
    }

    private static List<String> environment(Path process) {
        return readFile(process.resolve("environ"))
                .map(environ -> List.of(environ.split("\0", -1)))
                .orElse(List.of());
    }

    private static Optional<Stat> stat(Path processOrThread) {
        return readFile(processOrThread.resolve("stat")).map(Stat::parse);
    }

    private static Optional<String> readFile(Path file) {
        try {
            return Optional.of(Files.readString(file, StandardCharsets.ISO_8859_1));
        } catch (IOException e) {
            return Optional.empty();
        }
    }
}
