package io.etcdagent.ctl.backup;

import io.etcdagent.ctl.core.EtcdAgentCtl;
import io.etcdagent.ctl.terminal.ProgressLine;
import io.etcdagent.datadir.backend.SnapshotChecksum;
import io.etcdagent.datadir.snapshot.DiskReserve;
import io.etcdagent.datadir.snapshot.Members;
import io.etcdagent.datadir.snapshot.Members.Transfer;
import io.etcdagent.protocol.client.AgentClient;
import io.etcdagent.protocol.client.AgentException;
import io.etcdagent.protocol.client.Download;
import java.io.IOException;
import java.io.InterruptedIOException;
import java.io.OutputStream;
import java.nio.ByteBuffer;
import java.nio.channels.Channels;
import java.nio.channels.FileChannel;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.StandardOpenOption;
import java.nio.file.attribute.PosixFilePermissions;
import java.util.Objects;
import java.util.Optional;
import java.util.OptionalLong;
import java.util.Set;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.FutureTask;
import java.util.function.LongConsumer;

/** Downloads snapshots through an agent, each on a thread of its own. */
final class SnapshotDownloads implements Members {

    private static final int BUFFER_SIZE = 128 * 1024;
    private static final int MIN_PAGE_SIZE = 512;

    private final AgentClient agent;
    private final ProgressLine progress;
    private volatile String copySha256 = "";

    /** Creates an instance that shows the progress of the copy, and keeps its hash. */
    SnapshotDownloads(AgentClient agent, ProgressLine progress) {
        this.agent = agent;
        this.progress = progress;
    }

    /** Returns the SHA-256 of the complete copy, in hexadecimal. */
    String copySha256() {
        return copySha256;
    }

    /** If the agent has failed, the cause of the exception is an {@link AgentException}. */
    @Override
    public Transfer download(Member member, Path file) throws IOException {
        return start(member, file, true);
    }

    @Override
    public Transfer downloadWitness(Member member, Path file) throws IOException {
        return start(member, file, false);
    }

    private Transfer start(Member member, Path file, boolean isCopy) throws IOException {
        Download download;
        try {
            download = agent.snapshot(member.id(), EtcdAgentCtl.IDLE_TIMEOUT);
        } catch (AgentException e) {
            throw new IOException(e.getMessage(), e);
        }
        try {
            long bytes = download.contentLength();
            // A snapshot consists of whole database pages and a checksum.
            if (bytes <= SnapshotChecksum.BYTES || bytes % MIN_PAGE_SIZE != SnapshotChecksum.BYTES) {
                throw new IOException("the snapshot has an invalid size (" + bytes + " bytes)");
            }
            Files.deleteIfExists(file);
            DiskReserve.require(file.resolveSibling(""), bytes);
            return new Writer(download, file, isCopy);
        } catch (IOException e) {
            download.close();
            throw e;
        }
    }

    private final class Writer implements Transfer {

        private final Download download;
        private final FutureTask<String> sha256;
        private final boolean isCopy;

        Writer(Download download, Path file, boolean isCopy) {
            this.download = download;
            this.isCopy = isCopy;
            LongConsumer listener = isCopy ? progress.trackTransfer(download.contentLength()) : bytes -> {};
            this.sha256 = new FutureTask<>(() -> write(download, file, isCopy, listener));
            new Thread(sha256, "snapshot").start();
        }

        @Override
        public OptionalLong confirmedRevision() {
            return download.confirmedRevision();
        }

        @Override
        public long bytes() {
            return download.contentLength();
        }

        /** The download's idle timeout bounds the wait. */
        @Override
        public void await() throws IOException {
            try {
                String hash = sha256.get();
                if (isCopy) {
                    copySha256 = hash;
                }
            } catch (ExecutionException e) {
                throw new IOException(Objects.requireNonNull(e.getCause()).getMessage(), e.getCause());
            } catch (InterruptedException e) {
                Thread.currentThread().interrupt();
                throw new InterruptedIOException("interrupted");
            }
        }

        @Override
        public void close() {
            download.close();
            try {
                await();
            } catch (IOException e) {
                // This is the cancellation, or a failure that the caller has seen.
            }
        }
    }

    /** Writes the download to the file, and returns its SHA-256 in hexadecimal. A witness has none. */
    private static String write(Download download, Path tempFile, boolean isCopy, LongConsumer progress)
            throws AgentException, IOException {
        SnapshotChecksum checksum = new SnapshotChecksum(download.contentLength() - SnapshotChecksum.BYTES);
        long received = 0;
        byte[] buffer = new byte[BUFFER_SIZE];
        // The file is opened only once, because the directory's owner can replace it with a symbolic link.
        try (FileChannel channel = FileChannel.open(
                tempFile,
                Set.of(StandardOpenOption.CREATE_NEW, StandardOpenOption.WRITE),
                PosixFilePermissions.asFileAttribute(PosixFilePermissions.fromString("rw-------")))) {
            OutputStream out = Channels.newOutputStream(channel);
            for (int length = download.read(buffer); length >= 0; length = download.read(buffer)) {
                out.write(buffer, 0, length);
                if (isCopy) {
                    checksum.update(ByteBuffer.wrap(buffer, 0, length));
                }
                received += length;
                progress.accept(received);
            }
            if (!isCopy) {
                return "";
            }
            channel.force(true);
        }
        Optional<String> mismatch = checksum.mismatch();
        if (mismatch.isPresent()) {
            throw new IOException("the snapshot was corrupted in transit: " + mismatch.get());
        }
        return checksum.snapshotSha256();
    }
}
