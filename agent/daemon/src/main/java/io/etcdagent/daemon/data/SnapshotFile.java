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
    private static final long MARGIN_BYTES = 16L << 20;

    /** For 8 GiB, the largest file that etcd is made for, over a network that is ten times slower than disks. */
    private static final Duration TAKE_WITHIN = Duration.ofHours(1);

    private static final Duration PROGRESS_WITHIN = Duration.ofSeconds(30);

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
    public record TakenSnapshot(Path path, long bytes, String sha256) {}

    /**
     * Takes a snapshot of a member. Deletes the {@code .part} file of an earlier attempt first.
     *
     * @param onProgress called whenever data has arrived
     * @throws SnapshotException if the snapshot was not taken, or is not valid; then the file does not exist
     */
    public TakenSnapshot take(EtcdConnection member, Runnable onProgress) throws SnapshotException {
        return take(member, TAKE_WITHIN, PROGRESS_WITHIN, onProgress);
    }

    /**
     * @param deadline for the whole snapshot
     * @param progress how long the member may send nothing
     */
    TakenSnapshot take(EtcdConnection member, Duration deadline, Duration progress, Runnable onProgress)
            throws SnapshotException {
        if (Files.exists(path, LinkOption.NOFOLLOW_LINKS)) {
            throw new SnapshotException("no snapshot was taken: the file " + path
                    + " already exists; choose another name, or move that file away");
        }
        Path part = directory.resolve(path.getFileName() + ".part");
        try {
            try {
                Files.deleteIfExists(part);
                String sha256 = download(member, part, deadline, progress, onProgress);
                long bytes = Files.size(part);
                refuseUnlessBackend(part, bytes - SnapshotChecksum.BYTES);
                Files.move(part, path, StandardCopyOption.ATOMIC_MOVE);
                AtomicFile.syncDirectoryOf(path);
                return new TakenSnapshot(path, bytes, sha256);
            } finally {
                Files.deleteIfExists(part);
            }
        } catch (EtcdException e) {
            throw new SnapshotException("no snapshot was taken: " + e.getMessage(), e);
        } catch (SnapshotException e) {
            throw new SnapshotException(
                    "the snapshot of " + member.endpoint() + " is not valid and was deleted: " + e.getMessage(), e);
        } catch (IOException e) {
            throw new SnapshotException("no snapshot was taken: writing " + part + " failed: " + e.getMessage(), e);
        }
    }

    /** Downloads the snapshot and returns its SHA-256. The file has reached the disk then. */
    private String download(EtcdConnection member, Path part, Duration deadline, Duration progress, Runnable onProgress)
            throws EtcdException, IOException, SnapshotException {
        try (FileChannel channel = FileChannel.open(
                part,
                Set.of(StandardOpenOption.CREATE_NEW, StandardOpenOption.WRITE),
                PosixFilePermissions.asFileAttribute(PosixFilePermissions.fromString("rw-------")))) {
            Download download = new Download(channel, onProgress);
            member.snapshot(download, deadline, progress);
            String sha256 = download.verify();
            channel.force(true);
            return sha256;
        }
    }

    /**
     * Checks that this is a complete backend file. The checksum proves only that these are the bytes that etcd has
     * read.
     */
    private static void refuseUnlessBackend(Path file, long bytes) throws IOException, SnapshotException {
        try (BoltFile backend = BoltFile.open(file)) {
            long pages = backend.meta().highWater();
            int pageSize = backend.meta().pageSize();
            if (backend.metas().size() < 2 || bytes % pageSize != 0 || pages > bytes / pageSize) {
                throw new SnapshotException("it has " + bytes + " bytes, its meta page lists " + pages
                        + " pages of " + pageSize + " bytes, and "
                        + backend.metas().size()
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
        private long backendBytes;
        private long bytes;

        Download(FileChannel channel, Runnable onProgress) {
            this.channel = channel;
            this.onProgress = onProgress;
        }

        @Override
        public void take(ByteBuffer next, long remaining) throws IOException {
            int length = next.remaining();
            if (bytes == 0) {
                backendBytes = length + remaining;
                checksum = new SnapshotChecksum(backendBytes);
                refuseWithoutSpace();
            }
            checksum.update(next);
            bytes += length;
            if (remaining != Math.max(0, backendBytes - bytes)) {
                throw new IOException("the member says that " + remaining + " bytes are still to come, after " + bytes
                        + " of " + backendBytes);
            }
            while (next.hasRemaining()) {
                channel.write(next);
            }
            onProgress.run();
        }

        private void refuseWithoutSpace() throws IOException {
            long free = Files.getFileStore(directory).getUsableSpace();
            if (free < backendBytes + MARGIN_BYTES) {
                throw new IOException("the snapshot has " + backendBytes + " bytes, and " + directory + " has " + free
                        + " free; free some space, or choose a file on another disk");
            }
        }

        /**
         * Checks the size and the checksum once everything was received, and returns the SHA-256 of the whole snapshot.
         */
        String verify() throws SnapshotException {
            if (bytes == 0) {
                throw new SnapshotException("no data was received");
            }
            if (bytes != backendBytes + SnapshotChecksum.BYTES) {
                throw new SnapshotException("it has " + bytes + " bytes instead of " + backendBytes + " plus the "
                        + SnapshotChecksum.BYTES + " of their SHA-256");
            }
            Optional<String> mismatch = checksum.mismatch();
            if (mismatch.isPresent()) {
                throw new SnapshotException(mismatch.get());
            }
            return checksum.ofWhole();
        }
    }
}
