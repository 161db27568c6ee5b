package io.etcdagent.daemon.backup;

import io.etcdagent.daemon.etcd.client.EtcdConnection;
import io.etcdagent.daemon.etcd.client.EtcdException;
import io.etcdagent.daemon.host.time.Time;
import io.etcdagent.daemon.inspect.DataReader.MemberFinder;
import io.etcdagent.daemon.inspect.SnapshotException;
import io.etcdagent.daemon.inspect.SnapshotFile;
import io.etcdagent.datadir.files.SafeFiles;
import io.etcdagent.datadir.snapshot.Members;
import io.etcdagent.datadir.snapshot.Members.Transfer;
import io.etcdagent.protocol.transfer.TransferProgress;
import java.io.IOException;
import java.io.InterruptedIOException;
import java.nio.file.Path;
import java.time.Duration;
import java.util.OptionalLong;
import java.util.function.BiConsumer;
import org.jspecify.annotations.Nullable;

/**
 * Downloads snapshots from the members, each on a thread of its own.
 *
 * @param onProgress called with the file whenever data arrives for it
 */
record MemberSnapshots(MemberFinder finder, Time time, BiConsumer<Path, TransferProgress> onProgress)
        implements Members {

    private static final Duration CALL_TIMEOUT = Duration.ofSeconds(5);

    /** Outlasts the timeouts of the download itself, so that it expires only if the disk hangs. */
    private static final Duration MAX_WAIT = SnapshotFile.SNAPSHOT_TIMEOUT.plusMinutes(5);

    @Override
    public Transfer download(Member member, Path file) throws IOException {
        return start(member, file, new SnapshotFile(file, time));
    }

    /** {@inheritDoc} It is synced as it arrives all the same, so that it never holds up the syncs of etcd. */
    @Override
    public Transfer downloadWitness(Member member, Path file) throws IOException {
        return start(member, file, new SnapshotFile(file, time).withoutChecksum());
    }

    private Transfer start(Member member, Path file, SnapshotFile target) throws IOException {
        EtcdConnection connection = connect(member);
        SafeFiles.deleteIfExists(file);
        Download download = new Download(SnapshotFile.confirmRevision(connection), connection, file, target);
        try {
            download.awaitStart();
            return download;
        } catch (IOException e) {
            download.close();
            throw e;
        }
    }

    /** Another etcd may have taken the member's address since the last health check. */
    private EtcdConnection connect(Member member) throws IOException {
        try {
            EtcdConnection connection = finder.find(member.id());
            String actualId = connection.status(CALL_TIMEOUT).memberId().hex();
            if (!member.equals(Member.LOCAL) && !actualId.equals(member.id())) {
                throw new IOException(
                        "expected member " + member.id() + " at " + connection.endpoint() + ", but found " + actualId);
            }
            return connection;
        } catch (EtcdException e) {
            throw new IOException(e.getMessage(), e);
        }
    }

    private final class Download implements Transfer {

        private final OptionalLong confirmedRevision;
        private final Time.Signal startedOrEnded = time.signal();
        private final Time.Worker worker;
        private volatile long bytes;
        private volatile boolean complete;
        private volatile @Nullable SnapshotException failure;

        Download(OptionalLong confirmedRevision, EtcdConnection connection, Path file, SnapshotFile target) {
            this.confirmedRevision = confirmedRevision;
            this.worker = time.start("snapshot", () -> run(connection, file, target));
        }

        private void run(EtcdConnection connection, Path file, SnapshotFile target) {
            try {
                target.take(connection, progress -> {
                    if (bytes == 0) {
                        bytes = progress.totalBytes();
                        startedOrEnded.raise();
                    }
                    onProgress.accept(file, progress);
                });
                complete = true;
            } catch (SnapshotException e) {
                failure = e;
            } finally {
                startedOrEnded.raise();
            }
        }

        void awaitStart() throws IOException {
            try {
                startedOrEnded.await(MAX_WAIT);
            } catch (InterruptedException e) {
                throw interrupted();
            }
            if (bytes == 0) {
                await();
            }
        }

        @Override
        public OptionalLong confirmedRevision() {
            return confirmedRevision;
        }

        @Override
        public long bytes() {
            return bytes;
        }

        @Override
        public void await() throws IOException {
            join();
            if (!complete) {
                SnapshotException cause = failure;
                throw new IOException(cause == null ? "the download has not ended" : cause.getMessage(), cause);
            }
        }

        @Override
        public void close() throws IOException {
            worker.interrupt();
            join();
        }

        private void join() throws IOException {
            try {
                worker.join(MAX_WAIT);
            } catch (InterruptedException e) {
                throw interrupted();
            }
        }

        private static IOException interrupted() {
            Thread.currentThread().interrupt();
            return new InterruptedIOException("the agent is stopping");
        }
    }
}
