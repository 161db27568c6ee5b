package io.etcdagent.daemon.health.resources;

import java.io.IOException;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.Optional;
import java.util.stream.Stream;

/**
 * Process information from proc(5), which is available even if etcd no longer accepts connections.
 *
 * @param openFiles the number of open file descriptors
 * @param maxOpenFiles the soft limit on open file descriptors
 */
public record ProcessStats(long openFiles, long maxOpenFiles) {

    private static final String LIMIT_PREFIX = "Max open files";

    /** Reads the stats of a process. Returns empty if it is not running or belongs to another user. */
    public static Optional<ProcessStats> read(long pid) {
        Path process = Path.of("/proc", Long.toString(pid));
        try (Stream<Path> files = Files.list(process.resolve("fd"))) {
            String limit = Files.readAllLines(process.resolve("limits"), StandardCharsets.ISO_8859_1).stream()
                    .filter(line -> line.startsWith(LIMIT_PREFIX))
                    .findFirst()
                    .orElseThrow(() -> new IOException("no limit on open files"))
                    .substring(LIMIT_PREFIX.length())
                    .strip();
            String softLimit = limit.substring(0, limit.indexOf(' '));
            long maxOpenFiles = softLimit.equals("unlimited") ? Long.MAX_VALUE : Long.parseLong(softLimit);
            return Optional.of(new ProcessStats(files.count(), maxOpenFiles));
        } catch (IOException e) {
            return Optional.empty();
        }
    }
}
