package io.etcdagent.daemon.storage;

import java.io.File;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.LinkOption;
import java.nio.file.Path;
import java.nio.file.StandardCopyOption;
import java.time.Instant;
import java.time.ZoneOffset;
import java.time.format.DateTimeFormatter;
import java.util.ArrayList;
import java.util.List;
import java.util.Optional;
import java.util.regex.Matcher;
import java.util.regex.Pattern;
import java.util.stream.Stream;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * The local member's data: {@code DIR/member}, and the WAL directory if it is separate. Data is never deleted. Instead,
 * {@code member} is renamed to {@code member.removed-ID-TIME}, which etcd ignores. Since nothing is copied, the data is
 * in exactly one place at all times.
 */
public final class DataDirectory {

    private static final Logger log = LoggerFactory.getLogger(DataDirectory.class);
    private static final DateTimeFormatter TIMESTAMP_FORMAT =
            DateTimeFormatter.ofPattern("uuuuMMdd'T'HHmmss'Z'").withZone(ZoneOffset.UTC);

    /** The mount table of this process (proc(5)). */
    static final Path MOUNTINFO = Path.of("/proc/self/mountinfo");

    private static final Pattern OCTAL_ESCAPE = Pattern.compile("\\\\([0-7]{3})");

    private final Path directory;
    private final Optional<Path> wal;
    private final Path mounts;

    /**
     * Creates a handle.
     *
     * @param directory etcd's {@code --data-dir}, as an absolute path
     * @param wal etcd's {@code --wal-dir}, if set
     */
    public DataDirectory(Path directory, Optional<Path> wal) {
        this(directory, wal, MOUNTINFO);
    }

    DataDirectory(Path directory, Optional<Path> wal, Path mounts) {
        this.directory = directory.normalize();
        this.wal = wal.map(Path::normalize);
        this.mounts = mounts;
    }

    /** A rename within a directory. */
    public record Rename(Path from, Path to) {}

    /**
     * Returns the renames that move the member's data aside, or an empty list if there is no data. The result for a
     * given member and time is the same even if some of the renames have already been performed. The database is moved
     * before the WAL: etcd refuses to start with a WAL but no database, whereas it would create a new WAL for an old
     * database.
     *
     * @throws IOException if the data cannot be moved. The message includes the remedy
     */
    public List<Rename> plan(String memberIdHex, Instant time) throws IOException {
        if (wal.isPresent() && directory.startsWith(wal.get())) {
            throw new IOException("The data directory " + directory + " is inside the WAL directory " + wal.get()
                    + ". Move both aside manually");
        }
        List<Rename> renames = new ArrayList<>();
        for (Path path : dataPaths()) {
            Path target = path.resolveSibling(
                    path.getFileName() + ".removed-" + memberIdHex + "-" + TIMESTAMP_FORMAT.format(time));
            boolean moved = exists(target);
            if (!moved && exists(path)) {
                checkRenamable(path);
            }
            if (moved || exists(path)) {
                renames.add(new Rename(path, target));
            }
        }
        return renames;
    }

    /** Returns the member directory, and the WAL directory if it is separate. */
    private List<Path> dataPaths() {
        Path member = directory.resolve("member");
        return Stream.concat(Stream.of(member), wal.filter(walDirectory -> !walDirectory.startsWith(member)).stream())
                .toList();
    }

    private void checkRenamable(Path path) throws IOException {
        Path parent = AtomicFile.requireParent(path);
        String reason;
        if (Files.isSymbolicLink(path)) {
            reason = path + " is a symbolic link";
        } else if (isMountPoint(path.toRealPath(), mounts)) {
            reason = path + " is a mount point on the host or in the agent's sandbox";
        } else if (!Files.isWritable(parent)) {
            reason = "User " + System.getProperty("user.name", "?") + " cannot write to " + parent;
        } else {
            return;
        }
        throw new IOException(reason
                + ". As root, run '/usr/lib/etcd-agent/etcd-agent-adapt && systemctl restart etcd-agent'. This is also"
                + " required if the directory was replaced after the agent started. If the error persists, check the directory's"
                + " owner and mode, and add ReadWritePaths=" + parent
                + " to the [Service] section with 'systemctl edit etcd-agent'");
    }

    /**
     * Returns whether the directory is a mount point and thus cannot be renamed. The directories in the {@code
     * ReadWritePaths=} of the agent's service are mount points too.
     *
     * @param directory a path without symbolic links
     */
    static boolean isMountPoint(Path directory, Path mounts) throws IOException {
        return Files.readAllLines(mounts).stream()
                .map(line -> line.split(" ", 6))
                .filter(fields -> fields.length > 5)
                .map(fields -> OCTAL_ESCAPE
                        .matcher(fields[4])
                        .replaceAll(octal ->
                                Matcher.quoteReplacement(String.valueOf((char) Integer.parseInt(octal.group(1), 8)))))
                .anyMatch(mountPoint -> Path.of(mountPoint).equals(directory));
    }

    /**
     * Performs the planned renames durably, skipping those that were completed before a crash.
     *
     * @throws IOException if a rename fails, or if new data has appeared at an original path
     */
    public void moveAside(List<Rename> plan) throws IOException {
        for (Rename rename : plan) {
            if (!exists(rename.to())) {
                // ATOMIC_MOVE never falls back to copying, but would replace an existing target, hence the check above.
                Files.move(rename.from(), rename.to(), StandardCopyOption.ATOMIC_MOVE);
                log.info("Moved {} to {}", rename.from(), rename.to());
            } else if (exists(rename.from())) {
                throw new IOException(
                        rename.from() + " contains new data: etcd was started after the old data was moved to "
                                + rename.to() + ". Inspect the new data and move it aside manually");
            }
            AtomicFile.syncParent(rename.from());
        }
    }

    private static boolean exists(Path path) {
        return Files.exists(path, LinkOption.NOFOLLOW_LINKS);
    }

    /**
     * Returns the minimal set of directories that must be writable in the agent's sandbox to move the data aside. If
     * etcd's user owns the parent of the data directory, as with Debian's /var/lib/etcd, the parent is returned, which
     * also covers a data directory created later. Shared parents such as /var/lib are never returned, because an agent
     * running as root could then modify everything in them. Access to a separate WAL directory under such a parent is
     * left to the operator.
     *
     * @param etcdUser the user that etcd and the agent run as
     */
    public List<Path> writablePaths(String etcdUser) throws IOException {
        List<Path> paths = new ArrayList<>();
        if (!Files.isSymbolicLink(directory) && isOwnedBy(etcdUser, AtomicFile.requireParent(directory))) {
            paths.add(AtomicFile.requireParent(directory));
        } else if (Files.exists(directory)) {
            paths.add(directory.toRealPath());
        }
        if (wal.isPresent()) {
            Path walParent = AtomicFile.requireParent(wal.get());
            if (paths.stream().noneMatch(walParent::startsWith) && isOwnedBy(etcdUser, walParent)) {
                paths.add(walParent);
            }
        }
        return paths;
    }

    private static boolean isOwnedBy(String etcdUser, Path path) throws IOException {
        return !etcdUser.equals("root")
                && Files.exists(path)
                && Files.getOwner(path).getName().equals(etcdUser);
    }

    /** Returns the bytes available to this user on the data directory's file system. */
    public long usableSpace() throws IOException {
        return Files.getFileStore(nearestExistingPath()).getUsableSpace();
    }

    /** Returns whether the given directory is on the same device as the data directory. */
    public boolean isOnSameDevice(Path otherDirectory) throws IOException {
        // The device number from stat(2) is the same for all mounts of a file system, including those in a sandbox.
        return Files.getAttribute(nearestExistingPath(), "unix:dev")
                .equals(Files.getAttribute(otherDirectory, "unix:dev"));
    }

    /** Returns the data directory or its nearest existing ancestor. */
    private Path nearestExistingPath() {
        Path candidate = directory;
        while (!Files.exists(candidate)) {
            candidate = AtomicFile.requireParent(candidate);
        }
        return candidate;
    }

    /** Returns the size of the member's data, excluding data that was moved aside. */
    public long sizeInBytes() throws IOException {
        long total = 0;
        for (Path path : dataPaths()) {
            total += sizeInBytes(path);
        }
        return total;
    }

    private static long sizeInBytes(Path root) throws IOException {
        if (!Files.exists(root)) {
            return 0;
        }
        try (Stream<Path> paths = Files.walk(root.toRealPath())) {
            return paths.map(Path::toFile)
                    .filter(File::isFile)
                    .mapToLong(File::length)
                    .sum();
        }
    }
}
