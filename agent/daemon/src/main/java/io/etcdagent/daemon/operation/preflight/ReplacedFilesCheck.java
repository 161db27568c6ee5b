package io.etcdagent.daemon.operation.preflight;

import io.etcdagent.daemon.host.time.Time;
import java.io.IOException;
import java.nio.file.DirectoryIteratorException;
import java.nio.file.DirectoryStream;
import java.nio.file.Files;
import java.nio.file.NoSuchFileException;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.NavigableMap;
import java.util.Optional;
import java.util.TreeMap;
import java.util.regex.Matcher;
import java.util.regex.Pattern;

/**
 * Checks that the WAL and the database which a running etcd has open are those that its next start would find. etcd does
 * not notice if they are deleted, replaced by a copy, or hidden by a mount. It goes on acknowledging writes, and has lost
 * them after a restart.
 *
 * <p>A link in /proc/PID/fd leads to the open file even if that no longer has a name (proc_pid_fd(5)). Whatever cannot be
 * read there proves nothing.
 */
record ReplacedFilesCheck(Time time) {

    /** How long a difference must last. etcd itself replaces its database when it gets a snapshot, and then opens the new one. */
    private static final Duration CONFIRMATION_DELAY = Duration.ofMillis(500);

    private static final Pattern DATA_FILE =
            Pattern.compile(".*/(?:([0-9a-f]{16}-[0-9a-f]{16}[.]wal)|db)(?: [(]deleted[)])?");

    /**
     * Returns the finding if etcd writes to other files than these.
     *
     * @param process etcd's directory in proc(5)
     */
    Optional<PreflightFinding> check(Path process, Path walDirectory, Path database) {
        try {
            Optional<Path> unused = findUnused(process, walDirectory, database);
            if (unused.isEmpty()) {
                return Optional.empty();
            }
            time.signal().await(CONFIRMATION_DELAY);
            return unused.equals(findUnused(process, walDirectory, database))
                    ? unused.map(ReplacedFilesCheck::toFinding)
                    : Optional.empty();
        } catch (IOException | DirectoryIteratorException e) {
            return Optional.empty();
        } catch (InterruptedException e) {
            Thread.currentThread().interrupt();
            return Optional.empty();
        }
    }

    private static PreflightFinding toFinding(Path path) {
        return new PreflightFinding(
                        PreflightFinding.Kind.NO_DATA,
                        "etcd's open files were deleted or replaced, so its writes do not reach " + path + ".",
                        "Put back the files that etcd has open, or else replace the member")
                .concerningFiles(List.of(path));
    }

    private static Optional<Path> findUnused(Path process, Path walDirectory, Path database) throws IOException {
        NavigableMap<String, Path> segments = new TreeMap<>();
        List<Path> databases = new ArrayList<>();
        try (DirectoryStream<Path> descriptors = Files.newDirectoryStream(process.resolve("fd"))) {
            for (Path descriptor : descriptors) {
                Matcher file = DATA_FILE.matcher(readTarget(descriptor));
                if (!file.matches()) {
                    continue;
                }
                if (file.group(1) == null) {
                    databases.add(descriptor);
                } else {
                    segments.put(file.group(1), descriptor);
                }
            }
        }
        // etcd writes only to the last segment, and deletes earlier ones by itself.
        Map.Entry<String, Path> last = segments.lastEntry();
        if (last != null && !leadsTo(last.getValue(), walDirectory.resolve(last.getKey()))) {
            return Optional.of(walDirectory);
        }
        // A former database stays open for as long as it is being read.
        for (Path descriptor : databases) {
            if (leadsTo(descriptor, database)) {
                return Optional.empty();
            }
        }
        return databases.isEmpty() ? Optional.empty() : Optional.of(database);
    }

    private static boolean leadsTo(Path descriptor, Path file) throws IOException {
        return !Files.notExists(file) && Files.isSameFile(descriptor, file);
    }

    private static String readTarget(Path descriptor) throws IOException {
        try {
            return Files.readSymbolicLink(descriptor).toString();
        } catch (NoSuchFileException e) {
            // A connection has just been closed.
            return "";
        }
    }
}
