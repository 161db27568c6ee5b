package io.etcdagent.daemon.data;

import io.etcdagent.daemon.etcd.EtcdConnection;
import io.etcdagent.daemon.etcd.EtcdConnection.SnapshotReceiver;
import io.etcdagent.daemon.etcd.EtcdException;
import io.etcdagent.daemon.storage.AtomicFile;
import io.etcdagent.datadir.CorruptionException;
import io.etcdagent.datadir.backend.BoltFile;
import io.etcdagent.datadir.backend.SnapshotChecksum;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.nio.channels.FileChannel;
import java.nio.file.Files;
import java.nio.file.LinkOption;
import java.nio.file.Path;
import java.nio.file.StandardCopyOption;
import java.nio.file.StandardOpenOption;
import java.nio.file.attribute.PosixFilePermissions;
import java.time.Duration;
import java.util.Optional;
import java.util.Set;

/**
 * A file for a snapshot of a member. The file exists only once the snapshot is complete and verified. Until then the
 * bytes are in a file beside it, whose name ends in {@code .part}. A snapshot contains all data of the cluster, so only
 * its owner may read the file.
 */
public final class SnapshotFile {

    /** Space to leave free on the disk, because others write to it, too. */
    private static final long MIN_FREE_BYTES = 16L << 20;

    /** For 8 GiB, the largest file that etcd is made for, over a network that is ten times slower than disks. */
    private static final Duration SNAPSHOT_TIMEOUT = Duration.ofHours(1);

    private static final Duration IDLE_TIMEOUT = Duration.ofSeconds(30);

    private final Path path;
    private final Path directory;

    /** @param path an absolute path; its directory must exist */
    public SnapshotFile(Path path) {
        this.path = path;
        Path parent = path.getParent();
        if (parent == null) {
            throw new IllegalArgumentException(path + " has no directory");
        }
        this.directory = parent;
    }

    /**
     * A complete snapshot on the disk, which was verified.
     *
     * @param bytes the size of the file: the backend file and the 32 bytes after it
     * @param sha256 of the whole file in lower-case hexadecimal, as {@code sha256sum} prints it
     */
    public record VerifiedSnapshot(Path path, long bytes, String sha256) {}

    /**
     * Takes a snapshot of a member. Deletes the {@code .part} file of an earlier attempt first.
     *
     * @param onProgress called whenever data has arrived
     * @throws SnapshotException if the snapshot was not taken, or is not valid; then the file does not exist
     */
    public VerifiedSnapshot take(EtcdConnection member, Runnable onProgress) throws SnapshotException {
        return take(member, SNAPSHOT_TIMEOUT, IDLE_TIMEOUT, onProgress);
    }

    /**
     * @param timeout for the whole snapshot
     * @param idleTimeout how long the member may send nothing
     */
    VerifiedSnapshot take(EtcdConnection member, Duration timeout, Duration idleTimeout, Runnable onProgress)
            throws SnapshotException {
        if (Files.exists(path, LinkOption.NOFOLLOW_LINKS)) {
            throw new SnapshotException("no snapshot was taken: the file " + path
                    + " already exists; choose another name, or move that file away");
        }
        Path partFile = directory.resolve(path.getFileName() + ".part");
        try {
            try {
                Files.deleteIfExists(partFile);
                String sha256 = download(member, partFile, timeout, idleTimeout, onProgress);
                long bytes = Files.size(partFile);
                verifyDatabase(partFile, bytes - SnapshotChecksum.BYTES);
                Files.move(partFile, path, StandardCopyOption.ATOMIC_MOVE);
                AtomicFile.syncParent(path);
                return new VerifiedSnapshot(path, bytes, sha256);
            } finally {
                Files.deleteIfExists(partFile);
            }
        } catch (EtcdException e) {
            throw new SnapshotException("no snapshot was taken: " + e.getMessage(), e);
        } catch (SnapshotException e) {
            throw new SnapshotException(
                    "the snapshot of " + member.endpoint() + " is not valid and was deleted: " + e.getMessage(), e);
        } catch (IOException e) {
            throw new SnapshotException("no snapshot was taken: writing " + partFile + " failed: " + e.getMessage(), e);
        }
    }

    /** Downloads the snapshot and returns its SHA-256. The file has reached the disk then. */
    private String download(
            EtcdConnection member, Path partFile, Duration timeout, Duration idleTimeout, Runnable onProgress)
            throws EtcdException, IOException, SnapshotException {
        try (FileChannel channel = FileChannel.open(
                partFile,
                Set.of(StandardOpenOption.CREATE_NEW, StandardOpenOption.WRITE),
                PosixFilePermissions.asFileAttribute(PosixFilePermissions.fromString("rw-------")))) {
            Download download = new Download(channel, onProgress);
            member.snapshot(download, timeout, idleTimeout);
            String sha256 = download.verify();
            channel.force(true);
            return sha256;
        }
    }

    /**
     * Checks that this is a complete backend file. The checksum proves only that these are the bytes that etcd has
     * read.
     */
    private static void verifyDatabase(Path file, long bytes) throws IOException, SnapshotException {
        try (BoltFile database = BoltFile.open(file)) {
            long pages = database.meta().highWater();
            int pageSize = database.meta().pageSize();
            if (database.validMetas().size() < 2 || bytes % pageSize != 0 || pages > bytes / pageSize) {
                throw new SnapshotException("it has " + bytes + " bytes, its meta page lists " + pages
                        + " pages of " + pageSize + " bytes, and "
                        + database.validMetas().size()
                        + " of its 2 meta pages are valid");
            }
        } catch (CorruptionException e) {
            throw new SnapshotException(e.corruption().problem(), e);
        }
    }

    /** Writes the snapshot to the disk. etcd does not include the checksum in the remaining bytes. */
    private final class Download implements SnapshotReceiver {

        private final FileChannel channel;
        private final Runnable onProgress;
        private SnapshotChecksum checksum = new SnapshotChecksum(0);
        private long databaseBytes;
        private long receivedBytes;

        Download(FileChannel channel, Runnable onProgress) {
            this.channel = channel;
            this.onProgress = onProgress;
        }

        @Override
        public void accept(ByteBuffer chunk, long remaining) throws IOException {
            int length = chunk.remaining();
            if (receivedBytes == 0) {
                databaseBytes = length + remaining;
                checksum = new SnapshotChecksum(databaseBytes);
                checkFreeSpace();
            }
            checksum.update(chunk);
            receivedBytes += length;
            if (remaining != Math.max(0, databaseBytes - receivedBytes)) {
                throw new IOException("the member says that " + remaining + " bytes are still to come, after "
                        + receivedBytes + " of " + databaseBytes);
            }
            while (chunk.hasRemaining()) {
                channel.write(chunk);
            }
            onProgress.run();
        }

        private void checkFreeSpace() throws IOException {
            long free = Files.getFileStore(directory).getUsableSpace();
            if (free < databaseBytes + MIN_FREE_BYTES) {
                throw new IOException("the snapshot has " + databaseBytes + " bytes, and " + directory + " has " + free
                        + " free; free some space, or choose a file on another disk");
            }
        }

        /**
         * Checks the size and the checksum once everything was received, and returns the SHA-256 of the whole snapshot.
         */
        String verify() throws SnapshotException {
            if (receivedBytes == 0) {
                throw new SnapshotException("no data was received");
            }
            if (receivedBytes != databaseBytes + SnapshotChecksum.BYTES) {
                throw new SnapshotException("it has " + receivedBytes + " bytes instead of " + databaseBytes
                        + " plus the " + SnapshotChecksum.BYTES + " of their SHA-256");
            }
            Optional<String> mismatch = checksum.mismatch();
            if (mismatch.isPresent()) {
                throw new SnapshotException(mismatch.get());
            }
            return checksum.snapshotSha256();
        }
    }
}
