package io.etcdagent.daemon.checks;

import java.io.IOException;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.Optional;
import java.util.stream.Stream;

/**
 * A process as the kernel sees it (proc(5)). This works even if etcd no longer accepts connections.
 *
 * @param program the path of the program that the process runs, as {@code /proc/PID/exe} shows it
 * @param openFiles the number of files and connections that the process has open
 * @param mostOpenFiles how many it may have open now
 */
public record ProcessFacts(String program, long openFiles, long mostOpenFiles) {

    private static final String LIMIT = "Max open files";

    /**
     * The facts about a process; empty if it is not running, or if it belongs to another user and may not be inspected.
     */
    public static Optional<ProcessFacts> read(long pid) {
        Path process = Path.of("/proc", Long.toString(pid));
        try (Stream<Path> files = Files.list(process.resolve("fd"))) {
            String program = Files.readSymbolicLink(process.resolve("exe")).toString();
            String limit = Files.readAllLines(process.resolve("limits"), StandardCharsets.ISO_8859_1).stream()
                    .filter(line -> line.startsWith(LIMIT))
                    .findFirst()
                    .orElseThrow(() -> new IOException("no limit on open files"))
                    .substring(LIMIT.length())
                    .strip();
            String soft = limit.substring(0, limit.indexOf(' '));
            long most = soft.equals("unlimited") ? Long.MAX_VALUE : Long.parseLong(soft);
            return Optional.of(new ProcessFacts(program, files.count(), most));
        } catch (IOException e) {
            return Optional.empty();
        }
    }
}
