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
 * The local member's data: {@code DIR/member}, where etcd keeps all of it, and the directory of the WAL if that is
 * elsewhere. Data is never deleted but moved aside: {@code member} becomes {@code member.removed-ID-TIME}, which etcd
 * ignores. That is a rename and not a copy, so all data is in exactly one place at any time.
 */
public final class DataDirectory {

    private static final Logger log = LoggerFactory.getLogger(DataDirectory.class);
    private static final DateTimeFormatter TIMESTAMP_FORMAT =
            DateTimeFormatter.ofPattern("uuuuMMdd'T'HHmmss'Z'").withZone(ZoneOffset.UTC);

    /** The mounts that this process sees (proc(5)). */
    static final Path MOUNTS = Path.of("/proc/self/mountinfo");

    private static final Pattern OCTAL_ESCAPE = Pattern.compile("\\\\([0-7]{3})");

    private final Path directory;
    private final Optional<Path> wal;
    private final Path mounts;

    /**
     * @param directory etcd's {@code --data-dir}, an absolute path
     * @param wal its {@code --wal-dir}, if that is set
     */
    public DataDirectory(Path directory, Optional<Path> wal) {
        this(directory, wal, MOUNTS);
    }

    DataDirectory(Path directory, Optional<Path> wal, Path mounts) {
        this.directory = directory.normalize();
        this.wal = wal.map(Path::normalize);
        this.mounts = mounts;
    }

    /** A rename within a directory. */
    public record Rename(Path from, Path to) {}

    /**
     * The renames that leave the member without data; none if it has no data. For the same member and time the result
     * is always the same, even if some of the renames are done already. The database is moved before its WAL: etcd
     * refuses to start with a WAL but no database, and would create a new WAL beside an old database.
     *
     * @throws IOException if the data cannot be moved; says why, and what to do, for operators
     */
    public List<Rename> plan(String memberIdHex, Instant time) throws IOException {
        if (wal.filter(directory::startsWith).isPresent()) {
            throw new IOException("the data directory " + directory + " is inside that of the WAL, " + wal.get()
                    + ": move both aside by hand");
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

    /** The directory of the database, and that of the WAL if it is elsewhere. */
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
            reason = path + " is a mount point, at least for the agent";
        } else if (!Files.isWritable(parent)) {
            reason = "the agent's user " + System.getProperty("user.name", "?") + " may not write to " + parent;
        } else {
            return;
        }
        throw new IOException(reason
                + ". Run as root: /usr/lib/etcd-agent/etcd-agent-adapt && systemctl restart etcd-agent (also if the"
                + " directory was replaced after the agent started); if that does not help, let the agent write there,"
                + " with 'systemctl edit etcd-agent' ([Service], ReadWritePaths=" + parent
                + ") and with the directory's owner and mode");
    }

    /**
     * Whether the directory is a mount point, which cannot be renamed. The {@code ReadWritePaths=} of the agent's
     * service are mount points, too.
     *
     * @param directory without symbolic links in its path
     * @param mounts {@link #MOUNTS}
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
     * Makes the planned renames, or those that are left after a crash. They have reached the disk when this returns.
     *
     * @throws IOException with a message for operators, also if there is data where there should be none
     */
    public void moveAside(List<Rename> plan) throws IOException {
        for (Rename rename : plan) {
            if (!exists(rename.to())) {
                // An atomic move never copies. It would replace an existing target, but there is none.
                Files.move(rename.from(), rename.to(), StandardCopyOption.ATOMIC_MOVE);
                log.info("moved {} to {}", rename.from(), rename.to());
            } else if (exists(rename.from())) {
                throw new IOException("there is new data in " + rename.from() + ", although the old data was moved to "
                        + rename.to() + ": somebody has started etcd since then. Check it, and move it away by hand");
            }
            AtomicFile.syncParent(rename.from());
        }
    }

    private static boolean exists(Path path) {
        return Files.exists(path, LinkOption.NOFOLLOW_LINKS);
    }

    /**
     * The directories that the agent's sandbox must leave writable so that it can move the data aside; as few as
     * possible. If the parent of the data directory belongs to etcd's own user, as Debian's /var/lib/etcd does, this is
     * the parent, so that the agent can also write to a data directory that is created later. It is never a parent such
     * as /var/lib, where an agent that runs as root could change everything that belongs to root. If the WAL has a
     * directory of its own in such a parent, the agent gets no access to it; only the operator can decide that.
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

    /** The free space for this user on the file system of the data directory, in bytes. */
    public long usableSpace() throws IOException {
        return Files.getFileStore(nearestExisting()).getUsableSpace();
    }

    /** Whether another directory is on the same device, so that files written there take up space here. */
    public boolean isOnSameDevice(Path otherDirectory) throws IOException {
        // The device number from stat(2) is the same wherever a file system is mounted, for instance in a unit's
        // sandbox.
        return Files.getAttribute(nearestExisting(), "unix:dev").equals(Files.getAttribute(otherDirectory, "unix:dev"));
    }

    /** The data directory or, if it does not exist, the nearest parent that does. */
    private Path nearestExisting() {
        Path candidate = directory;
        while (!Files.exists(candidate)) {
            candidate = AtomicFile.requireParent(candidate);
        }
        return candidate;
    }

    /** The size of the member's data in bytes, without what was moved aside earlier. */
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
        try (Stream<Path> total = Files.walk(root.toRealPath())) {
            return total.map(Path::toFile)
                    .filter(File::isFile)
                    .mapToLong(File::length)
                    .sum();
        }
    }
}
