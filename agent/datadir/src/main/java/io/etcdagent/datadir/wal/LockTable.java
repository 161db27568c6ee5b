package io.etcdagent.datadir.wal;

import java.io.BufferedReader;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.Optional;
import java.util.regex.Matcher;
import java.util.regex.Pattern;
import java.util.stream.Stream;

/**
 * The kernel's list of file locks. A running etcd holds a write lock on the newest segment of its log. We look for the
 * lock in this list, because trying to take it could keep an etcd from starting.
 */
public final class LockTable {

    /** Kind, mode, access, process, device and inode (proc_locks(5)). */
    private static final Pattern WRITE_LOCK =
            Pattern.compile("\\d+: (?:OFDLCK|FLOCK|POSIX) +\\w+ +WRITE +\\S+ ([0-9a-f]+):([0-9a-f]+):(\\d+) .*");

    private final Path table;
    private final Path mounts;

    /** @param table a file in the format of proc_locks(5) */
    public LockTable(Path table) {
        this(table, Path.of("/proc/self/mountinfo"));
    }

    LockTable(Path table, Path mounts) {
        this.table = table;
        this.mounts = mounts;
    }

    /** The list of this machine. */
    public static LockTable system() {
        return new LockTable(Path.of("/proc/locks"));
    }

    /** Whether a process holds a write lock on the file; false if that is not known. */
    public boolean isLocked(Path file) {
        return findWriteLock(file).orElse(false);
    }

    /** Whether no process holds a write lock on the file; false if that is not known. */
    public boolean isUnlocked(Path file) {
        return findWriteLock(file).filter(held -> !held).isPresent();
    }

    /** Whether a process holds a write lock on the file; empty if that is not known. */
    private Optional<Boolean> findWriteLock(Path file) {
        try (BufferedReader lines = Files.newBufferedReader(table)) {
            String inode = String.valueOf(Files.getAttribute(file, "unix:ino"));
            Optional<String> device = device(file);
            return Optional.of(lines.lines()
                    .map(WRITE_LOCK::matcher)
                    .filter(Matcher::matches)
                    .filter(lock -> lock.group(3).equals(inode))
                    .anyMatch(lock ->
                            device.filter(other -> !other.equals(device(lock))).isEmpty()));
        } catch (IOException | RuntimeException e) {
            return Optional.empty();
        }
    }

    /**
     * The file's device, as the kernel names it in the list of locks and in mountinfo. On btrfs, stat(2) returns a
     * device that is in neither. Then this is empty, and only the inode is compared.
     */
    private Optional<String> device(Path file) throws IOException {
        long device = (Long) Files.getAttribute(file, "unix:dev");
        long major = (device >>> 8 & 0xfff) | (device >>> 32 & ~0xfffL);
        long minor = (device & 0xff) | (device >>> 12 & ~0xffL);
        String name = major + ":" + minor;
        try (Stream<String> lines = Files.lines(mounts)) {
            return lines.anyMatch(line -> line.split(" ", 4)[2].equals(name)) ? Optional.of(name) : Optional.empty();
        }
    }

    private static String device(Matcher lock) {
        return Long.parseLong(lock.group(1), 16) + ":" + Long.parseLong(lock.group(2), 16);
    }
}
