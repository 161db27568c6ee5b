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
 * A process of this machine, according to proc(5). One that has ended counts as gone, even if its parent has not waited
 * for it yet.
 *
 * @param startTicks when it began; tells it apart from a later process with the same pid
 */
record RunningProcess(long pid, long startTicks) {

    private static final Duration TIMEOUT = Duration.ofSeconds(20);

    /** State, number of threads and start time, which are the fields 3, 20 and 22 of /proc/PID/stat. */
    private record Stat(char state, long threads, long startTicks) {

        static Stat parse(String readFile) {
            // The name before may contain anything, even a parenthesis.
            String[] fields = readFile.substring(readFile.lastIndexOf(')') + 2).split(" ", -1);
            return new Stat(fields[0].charAt(0), Long.parseLong(fields[20 - 3]), Long.parseLong(fields[22 - 3]));
        }

        /** Its first thread can be a zombie while others still run and keep its files open. */
        boolean hasExited() {
            return (state == 'Z' || state == 'X') && threads <= 1;
        }
    }

    /** The process that has this pid now. */
    static Optional<RunningProcess> of(long pid) {
        return stat(Path.of("/proc", Long.toString(pid)))
                .filter(stat -> !stat.hasExited())
                .map(stat -> new RunningProcess(pid, stat.startTicks()));
    }

    /**
     * The processes with this name whose environment has this entry.
     *
     * @param entry {@code NAME=VALUE}
     */
    static List<RunningProcess> findByEnvironment(String name, String entry) {
        return find(name, directory -> environment(directory).contains(entry));
    }

    /**
     * The process with this name that is in the same pid namespace as another one (pid_namespaces(7)).
     *
     * @param pidFile a file with the pid of the other one; missing while that is not running
     */
    static Optional<RunningProcess> findInPidNamespace(Path pidFile, String name) {
        Optional<Path> namespace = readFile(pidFile).flatMap(pid -> pidNamespace(Path.of("/proc", pid.strip())));
        return namespace.flatMap(ignored -> find(
                        name, directory -> pidNamespace(directory).equals(namespace))
                .stream()
                .findFirst());
    }

    private static Optional<Path> pidNamespace(Path process) {
        try {
            return Optional.of(Files.readSymbolicLink(process.resolve("ns/pid")));
        } catch (IOException e) {
            return Optional.empty();
        }
    }

    private static List<RunningProcess> find(String name, Predicate<Path> filter) {
        List<RunningProcess> matches = new ArrayList<>();
        try (DirectoryStream<Path> pids = Files.newDirectoryStream(Path.of("/proc"), "[0-9]*")) {
            for (Path directory : pids) {
                // The name comes first: reading it is cheap, and few processes match.
                if (name.equals(readFile(directory.resolve("comm")).orElse("").strip()) && filter.test(directory)) {
                    of(Long.parseLong(directory.getFileName().toString())).ifPresent(matches::add);
                }
            }
        } catch (IOException e) {
            throw new UncheckedIOException(e);
        }
        // A process may have ended and its successor may have started during the search, so that both were found.
        return matches.stream().filter(RunningProcess::isAlive).toList();
    }

    boolean isAlive() {
        return of(pid).equals(Optional.of(this));
    }

    /** Stops the process with SIGSTOP. When this returns, none of its threads is running. */
    void freeze() {
        signal("STOP");
        Await.until("every thread of process " + pid + " is stopped", TIMEOUT, this::isFrozen);
    }

    /** Lets the process continue after {@link #freeze}. */
    void thaw() {
        signal("CONT");
    }

    private boolean isFrozen() throws IOException {
        try (DirectoryStream<Path> threads = Files.newDirectoryStream(Path.of("/proc", Long.toString(pid), "task"))) {
            for (Path thread : threads) {
                if (stat(thread).filter(stat -> stat.state() != 'T').isPresent()) {
                    return false;
                }
            }
            return true;
        }
    }

    private void signal(String signal) {
        if (!isAlive()) {
            throw new IllegalStateException("process " + pid + " has ended");
        }
        Commands.run(List.of("kill", "-" + signal, Long.toString(pid)));
    }

    private static List<String> environment(Path process) {
        return readFile(process.resolve("environ"))
                .map(readFile -> List.of(readFile.split("\0", -1)))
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
