package io.etcdagent.daemon.inspect;

import io.etcdagent.daemon.etcd.client.EtcdConnection;
import io.etcdagent.daemon.etcd.client.EtcdConnection.SnapshotReceiver;
import io.etcdagent.daemon.etcd.client.EtcdException;
import io.etcdagent.daemon.host.files.AtomicFile;
import io.etcdagent.daemon.host.files.WriteBehind;
import io.etcdagent.daemon.host.time.Time;
import io.etcdagent.datadir.CorruptionException;
import io.etcdagent.datadir.backend.BoltFile;
import io.etcdagent.datadir.backend.SnapshotChecksum;
import io.etcdagent.datadir.files.SafeFiles;
import io.etcdagent.datadir.snapshot.DiskReserve;
import io.etcdagent.protocol.transfer.TransferProgress;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.nio.channels.FileChannel;
import java.nio.file.Files;
import java.nio.file.LinkOption;
import java.nio.file.Path;
import java.nio.file.StandardCopyOption;
import java.time.Duration;
import java.util.Optional;
import java.util.OptionalLong;
import java.util.function.Consumer;

/**
 * Saves a member's snapshot to a file. The data is written to a {@code .part} file, which is renamed once it is
 * complete and verified. The file is readable only by its owner, because it contains all of the cluster's data.
 */
public final class SnapshotFile {

    private static final Duration CONFIRM_TIMEOUT = Duration.ofSeconds(3);

    /** How long a download may take: enough for 8 GiB, etcd's recommended maximum database size, at 2.5 MB/s. */
    public static final Duration SNAPSHOT_TIMEOUT = Duration.ofHours(1);

    private static final Duration IDLE_TIMEOUT = Duration.ofSeconds(30);

    private final Path path;
    private final Path directory;
    private final Time time;
    private final boolean verifiesChecksum;

    /** Creates an instance for an absolute path in an existing directory. */
    public SnapshotFile(Path path, Time time) {
        this(path, time, true);
    }

    private SnapshotFile(Path path, Time time, boolean verifiesChecksum) {
        this.verifiesChecksum = verifiesChecksum;
        this.time = time;
        this.path = path;
        this.directory = AtomicFile.requireParent(path);
    }

    /** Returns an instance that does not hash the data, which is most of the work. */
    public SnapshotFile withoutChecksum() {
        return new SnapshotFile(path, time, false);
    }

    /** Waits until the member has applied every acknowledged write, and returns its revision. Empty without a quorum. */
    public static OptionalLong confirmRevision(EtcdConnection member) {
        try {
            return OptionalLong.of(member.revision(CONFIRM_TIMEOUT));
        } catch (EtcdException e) {
            // A snapshot needs no quorum. It reports any other cause itself.
            return OptionalLong.empty();
        }
    }

    /**
     * Takes a snapshot of a member, replacing the {@code .part} file of any previous attempt.
     *
     * @param onProgress called whenever data arrives
     * @return the size of the file, including the 32-byte checksum
     * @throws SnapshotException if the snapshot fails or is invalid, in which case no file is created
     */
    public long take(EtcdConnection member, Consumer<TransferProgress> onProgress) throws SnapshotException {
        return take(member, SNAPSHOT_TIMEOUT, IDLE_TIMEOUT, onProgress);
    }

    long take(EtcdConnection member, Duration timeout, Duration idleTimeout, Consumer<TransferProgress> onProgress)
            throws SnapshotException {
        if (Files.exists(path, LinkOption.NOFOLLOW_LINKS)) {
            throw new SnapshotException("cannot save the snapshot: " + path + " already exists");
        }
        Path partFile = directory.resolve(path.getFileName() + ".part");
        try {
            try {
                SafeFiles.deleteIfExists(partFile);
                download(member, partFile, timeout, idleTimeout, onProgress);
                long bytes = SafeFiles.readAttributes(partFile).size();
                verifyDatabase(partFile, bytes - SnapshotChecksum.BYTES);
                SafeFiles.move(partFile, path, StandardCopyOption.ATOMIC_MOVE);
                AtomicFile.syncParent(path);
                return bytes;
            } finally {
                SafeFiles.deleteIfExists(partFile);
            }
        } catch (EtcdException e) {
            throw new SnapshotException("cannot take a snapshot: " + e.getMessage(), e);
        } catch (SnapshotException e) {
            throw new SnapshotException(
                    "the snapshot of " + member.endpoint() + " is invalid and was deleted: " + e.getMessage(), e);
        } catch (IOException e) {
            throw new SnapshotException("cannot write the snapshot to " + partFile + ": " + e.getMessage(), e);
        }
    }

    /** Downloads, verifies and fsyncs the snapshot. */
    private void download(
            EtcdConnection member,
            Path partFile,
            Duration timeout,
            Duration idleTimeout,
            Consumer<TransferProgress> onProgress)
            throws EtcdException, IOException, SnapshotException {
        try (FileChannel channel = SafeFiles.createPrivateFile(partFile)) {
            WriteBehind writer = new WriteBehind(channel, () -> channel.force(true), time);
            Download download = new Download(writer, onProgress);
            member.snapshot(download, timeout, idleTimeout);
            download.verify();
            writer.finish();
        }
    }

    /** Verifies that the file is a complete database. The checksum proves only that the transfer was correct. */
    private static void verifyDatabase(Path file, long bytes) throws IOException, SnapshotException {
        try (BoltFile database = BoltFile.open(file)) {
            long pages = database.meta().highWaterMark();
            int pageSize = database.meta().pageSize();
            if (database.validMetas().size() < 2 || bytes % pageSize != 0 || pages > bytes / pageSize) {
                throw new SnapshotException(
                        "inconsistent database file: " + bytes + " bytes, but the meta page lists " + pages
                                + " pages of " + pageSize + " bytes ("
                                + database.validMetas().size()
                                + " of 2 meta pages valid)");
            }
        } catch (CorruptionException e) {
            throw new SnapshotException(e.corruption().problem(), e);
        }
    }

    /** Writes the snapshot to disk. etcd's count of remaining bytes excludes the checksum. */
    private final class Download implements SnapshotReceiver {

        private final WriteBehind writer;
        private final Consumer<TransferProgress> onProgress;
        private SnapshotChecksum checksum = new SnapshotChecksum(0);
        private final long startNanos = time.nanos();
        private long databaseBytes;
        private long receivedBytes;

        Download(WriteBehind writer, Consumer<TransferProgress> onProgress) {
            this.writer = writer;
            this.onProgress = onProgress;
        }

        @Override
        public void accept(ByteBuffer chunk, long remaining) throws IOException {
            int length = chunk.remaining();
            if (receivedBytes == 0) {
                databaseBytes = length + remaining;
                checksum = new SnapshotChecksum(databaseBytes);
                DiskReserve.require(directory, databaseBytes);
            }
            if (verifiesChecksum) {
                checksum.update(chunk);
            }
            receivedBytes += length;
            if (remaining != Math.max(0, databaseBytes - receivedBytes)) {
                throw new IOException("the member reports " + remaining + " bytes remaining after " + receivedBytes
                        + " of " + databaseBytes + " bytes");
            }
            writer.write(chunk);
            onProgress.accept(new TransferProgress(
                    receivedBytes,
                    databaseBytes + SnapshotChecksum.BYTES,
                    Duration.ofNanos(time.nanos() - startNanos)));
        }

        /** Verifies the size and checksum of the complete download. */
        void verify() throws SnapshotException {
            if (receivedBytes == 0) {
                throw new SnapshotException("no data was received");
            }
            if (receivedBytes != databaseBytes + SnapshotChecksum.BYTES) {
                throw new SnapshotException("received " + receivedBytes + " bytes, expected " + databaseBytes
                        + " plus a " + SnapshotChecksum.BYTES + "-byte checksum");
            }
            Optional<String> mismatch = verifiesChecksum ? checksum.mismatch() : Optional.empty();
            if (mismatch.isPresent()) {
                throw new SnapshotException(mismatch.get());
            }
        }
    }
}
