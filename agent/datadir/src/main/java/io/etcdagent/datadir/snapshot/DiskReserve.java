package io.etcdagent.datadir.snapshot;

import java.io.IOException;
import java.nio.file.FileStore;
import java.nio.file.Files;
import java.nio.file.Path;

/** The room that a snapshot leaves on a disk, because etcd may share it, and exits when it is full. */
public final class DiskReserve {

    private static final long MAX_RESERVE_BYTES = 256L << 20;

    /** A small disk keeps a tenth. */
    private static final int RESERVE_DIVISOR = 10;

    static final class NoRoomException extends IOException {
        private static final long serialVersionUID = 1;

        private NoRoomException(String message) {
            super(message);
        }
    }

    private DiskReserve() {}

    /** Throws unless the directory has room for that many bytes. */
    public static void require(Path directory, long bytes) throws IOException {
        FileStore disk = Files.getFileStore(directory);
        long reserve = Math.min(MAX_RESERVE_BYTES, disk.getTotalSpace() / RESERVE_DIVISOR);
        long free = disk.getUsableSpace();
        if (free - bytes < reserve) {
            throw new NoRoomException("not enough disk space: it needs " + toMebibytes(bytes) + " MiB and must leave "
                    + toMebibytes(reserve) + " MiB free, but " + directory + " has only " + (free >> 20) + " MiB");
        }
    }

    private static long toMebibytes(long bytes) {
        return -Math.floorDiv(-bytes, 1L << 20);
    }
}
