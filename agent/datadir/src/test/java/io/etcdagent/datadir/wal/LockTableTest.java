package io.etcdagent.datadir.wal;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertTrue;

import java.io.IOException;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

final class LockTableTest {

    @TempDir
    Path directory;

    private boolean isLocked(String kind, String access) throws IOException {
        return isLocked(kind, access, "fe:01", "");
    }

    /** Checks a file against a fake /proc/locks and the given mountinfo content. */
    private boolean isLocked(String kind, String access, String device, String mounts) throws IOException {
        Path file = Files.writeString(directory.resolve("segment"), "");
        Object inode = Files.getAttribute(file, "unix:ino");
        Path table = Files.writeString(
                directory.resolve("locks"),
                "1: POSIX  ADVISORY  READ 77 00:1a:1 0 EOF\n2: " + kind + " ADVISORY  " + access + " -1 " + device + ":"
                        + inode + " 0 EOF\n2: -> POSIX  ADVISORY  WRITE 9 fe:01:2 0 EOF\n");
        LockTable locks = new LockTable(
                table, Files.writeString(directory.resolve("mounts"), mounts, StandardCharsets.ISO_8859_1));
        assertEquals(!locks.isLocked(file), locks.isUnlocked(file));
        return locks.isLocked(file);
    }

    @Test
    void isLocked_sameInodeOnOtherDevice_isFalse() throws IOException {
        long device = (Long) Files.getAttribute(directory, "unix:dev");
        long major = device >> 8 & 0xfff;
        long minor = device & 0xff;
        String mounts = "28 1 " + major + ":" + minor + " / / rw - ext4 /dev/vda rw\n";
        assertTrue(isLocked("FLOCK ", "WRITE", Long.toHexString(major) + ":" + Long.toHexString(minor), mounts));
        assertFalse(isLocked("FLOCK ", "WRITE", "77:77", mounts));
        assertTrue(
                isLocked("FLOCK ", "WRITE", "77:77", ""),
                "only the inode is compared if the device is not in mountinfo");
    }

    @Test
    void isLocked_mountPointNameIsNotUtf8_isKnown() throws IOException {
        String mounts = "28 1 77:77 / /mnt/caf\u00e9 rw - vfat /dev/sdb1 rw\n";
        assertTrue(isLocked("FLOCK ", "WRITE", "fe:01", mounts));
        assertFalse(isLocked("FLOCK ", "READ ", "fe:01", mounts));
    }

    @Test
    void isLocked_requiresWriteLockOnFile() throws IOException {
        assertTrue(isLocked("OFDLCK", "WRITE"));
        assertTrue(isLocked("FLOCK ", "WRITE"));
        assertFalse(isLocked("OFDLCK", "READ "));
        assertFalse(new LockTable(directory.resolve("none")).isLocked(directory));
        assertFalse(new LockTable(directory.resolve("none")).isUnlocked(directory));
    }
}
