package io.etcdagent.datadir.wal;

import java.io.BufferedReader;
import java.io.IOException;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.Optional;
import java.util.regex.Matcher;
import java.util.regex.Pattern;
import java.util.stream.Stream;

/**
 * Inspects the kernel's table of file locks. A running etcd holds a write lock on its latest WAL segment. This class
 * never tries to acquire the lock, because doing so could prevent etcd from starting.
 */
public final class LockTable {

    /** Matches a write lock in /proc/locks, and captures the device's major and minor numbers and the inode. */
    private static final Pattern WRITE_LOCK =
            Pattern.compile("\\d+: (?:OFDLCK|FLOCK|POSIX) +\\w+ +WRITE +\\S+ ([0-9a-f]+):([0-9a-f]+):(\\d+) .*");

    private final Path table;
    private final Path mounts;

    /** Creates an instance that reads a file in the format of proc_locks(5). */
    public LockTable(Path table) {
        this(table, Path.of("/proc/self/mountinfo"));
    }

    LockTable(Path table, Path mounts) {
        this.table = table;
        this.mounts = mounts;
    }

    /** Returns the lock table of this host. */
    public static LockTable system() {
        return new LockTable(Path.of("/proc/locks"));
    }

    /** Returns true only if the file is known to be write-locked. */
    public boolean isLocked(Path file) {
        return findWriteLock(file).orElse(false);
    }

    /** Returns true only if the file is known not to be write-locked. */
    public boolean isUnlocked(Path file) {
        return !findWriteLock(file).orElse(true);
    }

    /** Returns whether the file is write-locked, or empty if that cannot be determined. */
    private Optional<Boolean> findWriteLock(Path file) {
        try (BufferedReader lines = Files.newBufferedReader(inFileSystemOf(file, table))) {
            String inode = String.valueOf(Files.getAttribute(file, "unix:ino"));
            Optional<String> device = device(file);
            return Optional.of(lines.lines()
                    .map(WRITE_LOCK::matcher)
                    .filter(Matcher::matches)
                    .filter(lock -> lock.group(3).equals(inode))
                    .anyMatch(lock -> device.isEmpty() || device.get().equals(device(lock))));
        } catch (IOException | RuntimeException e) {
            return Optional.empty();
        }
    }

    /**
     * Returns the file's device as it appears in /proc/locks and mountinfo. Returns empty on btrfs, where stat(2)
     * reports a device that appears in neither file. In that case, only the inode is compared.
     */
    private Optional<String> device(Path file) throws IOException {
        long device = (Long) Files.getAttribute(file, "unix:dev");
        long major = (device >>> 8 & 0xfff) | (device >>> 32 & ~0xfffL);
        long minor = (device & 0xff) | (device >>> 12 & ~0xffL);
        String name = major + ":" + minor;
        // The name of a mount point can have any bytes.
        try (Stream<String> lines = Files.lines(inFileSystemOf(file, mounts), StandardCharsets.ISO_8859_1)) {
            return lines.anyMatch(line -> line.split(" ", 4)[2].equals(name)) ? Optional.of(name) : Optional.empty();
        }
    }

    /**
     * Resolves the table's path in the file system of {@code file}, because a simulated file system has its own tables.
     */
    private static Path inFileSystemOf(Path file, Path table) {
        return file.getFileSystem().getPath(table.toString());
    }

    private static String device(Matcher lock) {
        return Long.parseLong(lock.group(1), 16) + ":" + Long.parseLong(lock.group(2), 16);
    }
}
