package io.etcdagent.daemon.health.resources;

import java.io.IOException;
import java.nio.charset.StandardCharsets;
import java.nio.file.DirectoryIteratorException;
import java.nio.file.DirectoryStream;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.HashMap;
import java.util.Map;
import java.util.Optional;

/**
 * What the scheduler knows about etcd's threads (proc(5), sched-stats in the kernel's documentation). Unlike etcd's
 * metrics, it shows a system call that has not returned yet.
 *
 * @param nanos the time of the sample, on a monotonic clock
 * @param runNanos the CPU time of all threads
 * @param waitNanos the time that they were ready to run, but had no CPU
 * @param blockedSince when each thread that cannot be interrupted was first seen so, by its ID and number of time slices
 * @param suspended whether the process was stopped by a signal
 */
record ThreadStats(long nanos, long runNanos, long waitNanos, Map<String, Long> blockedSince, boolean suspended) {

    /** Returns empty if the process has exited or belongs to another user. */
    static Optional<ThreadStats> read(long pid, long nanos, Map<String, Long> previouslyBlocked) {
        long run = 0;
        long wait = 0;
        boolean suspended = false;
        Map<String, Long> blocked = new HashMap<>();
        try (DirectoryStream<Path> threads = Files.newDirectoryStream(Path.of("/proc", Long.toString(pid), "task"))) {
            for (Path thread : threads) {
                String stat = Files.readString(thread.resolve("stat"), StandardCharsets.ISO_8859_1);
                char state = stat.charAt(stat.lastIndexOf(')') + 2);
                String[] times =
                        Files.readString(thread.resolve("schedstat")).strip().split(" ", -1);
                run += Long.parseLong(times[0]);
                wait += Long.parseLong(times[1]);
                suspended |= state == 'T';
                // A tracer can hold a thread in a system call, as a disk does.
                if (state == 'D' || state == 't') {
                    String key = thread.getFileName() + "/" + times[2];
                    blocked.put(key, previouslyBlocked.getOrDefault(key, nanos));
                }
            }
        } catch (IOException | DirectoryIteratorException | IndexOutOfBoundsException e) {
            return Optional.empty();
        }
        return Optional.of(new ThreadStats(nanos, run, wait, Map.copyOf(blocked), suspended));
    }
}
