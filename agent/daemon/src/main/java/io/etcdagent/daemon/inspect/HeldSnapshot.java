package io.etcdagent.daemon.inspect;

import com.google.protobuf.ByteString;
import io.etcdagent.daemon.etcd.client.EtcdConnection;
import io.etcdagent.daemon.etcd.client.EtcdConnection.SnapshotReceiver;
import io.etcdagent.daemon.etcd.client.EtcdException;
import io.etcdagent.daemon.host.files.FileErrors;
import io.etcdagent.daemon.host.time.Deadline;
import io.etcdagent.datadir.CorruptionException;
import io.etcdagent.datadir.backend.BoltFile;
import io.etcdagent.datadir.backend.MvccStore;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.nio.file.Path;
import java.time.Duration;
import java.util.Optional;
import java.util.function.LongSupplier;
import org.jspecify.annotations.Nullable;

/**
 * Reads the database file of a running etcd at one commit, under any write load and at almost no cost to etcd.
 *
 * <p>etcd's Snapshot call opens a read transaction, sends its meta page, and then copies the file (bbolt's {@code
 * Tx.WriteTo}). While the stream is open but unread, no page of that transaction is reused. So this class receives the
 * meta page, reads the local file from there, and only then receives more. etcd does not promise any of this, so two
 * things are verified afterward, and backups do not use it:
 *
 * <ul>
 *   <li>The transaction has outlived the read: the stream still delivers more than its buffers can have held.
 *   <li>The file is this member's: it is not behind the stream's commit, has an intact tree at that commit's root, and
 *       equals the stream in every page that was both read and received.
 * </ul>
 *
 * <p>As during any snapshot, a defragmentation of the member waits for the transaction, and blocks the member meanwhile.
 */
public final class HeldSnapshot<T> implements SnapshotReceiver {

    /** How much must arrive after the read. The flow control window has 1 MiB, and etcd buffers under 256 KiB. */
    private static final int PROOF_BYTES = 2 << 20;

    /** Up to this size, etcd could finish sending before the proof ends. Such a database is read from the stream. */
    private static final int MAX_STREAMED_BYTES = 2 * PROOF_BYTES;

    private static final Duration MIN_HOLD_TIMEOUT = Duration.ofSeconds(10);
    private static final long MIN_BYTES_PER_SECOND = 50L << 20;
    private static final Duration IDLE_TIMEOUT = Duration.ofSeconds(10);

    private final Optional<Path> path;
    private final MvccStore.Query<T> query;
    private long databaseBytes;
    private long receivedBytes;
    private long proofEnd;
    private ByteString streamed = ByteString.EMPTY;
    private @Nullable BoltFile file;
    private @Nullable T result;

    private HeldSnapshot(Optional<Path> path, MvccStore.Query<T> query) {
        this.path = path;
        this.query = query;
    }

    /**
     * Runs a query against the member's latest commit. If the query throws, the transaction ends at once.
     *
     * @param path where the member's database file is expected, if that is known
     * @param timeout the time after which etcd itself ends the transaction, even if this process hangs
     * @throws EtcdException if etcd denies the snapshot, or ends it early
     * @throws DamageException if a page is corrupt or unreadable, or differs from the stream
     * @throws IOException if the file cannot be opened, or is not the member's
     */
    public static <T> T read(EtcdConnection member, Optional<Path> path, Duration timeout, MvccStore.Query<T> query)
            throws EtcdException, IOException {
        HeldSnapshot<T> snapshot = new HeldSnapshot<>(path, query);
        try {
            member.snapshot(snapshot, timeout, IDLE_TIMEOUT);
            throw new IOException("etcd has ended its snapshot early");
        } catch (CompletedException e) {
            return Optional.ofNullable(snapshot.result).orElseThrow();
        } finally {
            if (snapshot.file != null) {
                snapshot.file.close();
            }
        }
    }

    /**
     * Reads all keys, and returns the damage that it finds.
     *
     * @throws IOException if the file could not be read to its end
     */
    static Optional<String> findDamage(
            EtcdConnection member, Optional<Path> path, Duration timeout, LongSupplier nanoClock)
            throws EtcdException, IOException {
        Runnable checkDeadline = abortAt(Deadline.after(timeout, nanoClock));
        try {
            read(member, path, timeout, store -> store.countChanges(checkDeadline));
            return Optional.empty();
        } catch (DamageException e) {
            return Optional.of(FileErrors.describe(e));
        } catch (AbortedException e) {
            throw new IOException("the read has timed out", e);
        }
    }

    static Runnable abortAt(Deadline deadline) {
        return () -> {
            if (deadline.isExpired()) {
                throw new AbortedException();
            }
        };
    }

    /** Returns a timeout that limits the hold to about as long as a snapshot would take. */
    public static Duration timeoutFor(long databaseBytes) {
        return MIN_HOLD_TIMEOUT.plusSeconds(databaseBytes / MIN_BYTES_PER_SECOND);
    }

    /** Ends a query, which allows no checked exception for that. After the timeout, etcd may reuse the pages. */
    static final class AbortedException extends RuntimeException {
        private static final long serialVersionUID = 1;
    }

    /** Thrown if the database may be damaged. etcd panics at a damaged page, so it must not be made to read its keys. */
    static final class DamageException extends IOException {
        private static final long serialVersionUID = 1;

        private DamageException(String problem, @Nullable Throwable cause) {
            super(problem, cause);
        }
    }

    /** Cancels the stream once the result is verified. */
    private static final class CompletedException extends IOException {

        private static final long serialVersionUID = 1;
    }

    @Override
    public void accept(ByteBuffer bytes, long remaining) throws IOException {
        ByteString chunk = ByteString.copyFrom(bytes);
        long offset = receivedBytes;
        receivedBytes += chunk.size();
        if (offset == 0) {
            databaseBytes = chunk.size() + remaining;
        }
        try {
            if (databaseBytes <= MAX_STREAMED_BYTES) {
                acceptSmall(chunk);
            } else {
                acceptLarge(offset, chunk);
            }
        } catch (CorruptionException e) {
            throw new DamageException(e.corruption().problem(), e);
        }
    }

    private void acceptSmall(ByteString chunk) throws IOException, CorruptionException {
        streamed = streamed.concat(chunk);
        if (receivedBytes >= databaseBytes) {
            result = runQuery(BoltFile.of("etcd's snapshot", streamed));
            throw new CompletedException();
        }
    }

    private void acceptLarge(long offset, ByteString chunk) throws IOException, CorruptionException {
        if (file == null) {
            file = BoltFile.openAt(path.orElseThrow(() -> new IOException("etcd's data directory is unknown")), chunk);
            result = runQuery(file);
            proofEnd = receivedBytes + PROOF_BYTES;
        }
        if (!file.matchesReadPages(offset, chunk)) {
            throw new DamageException("it does not match etcd's snapshot", null);
        }
        if (receivedBytes >= proofEnd) {
            throw new CompletedException();
        }
    }

    private T runQuery(BoltFile database) throws DamageException, CorruptionException {
        try {
            return MvccStore.read(database, query).requireIntact();
        } catch (IOException e) {
            // The file is open, so this is an error of the disk.
            throw new DamageException(String.valueOf(e.getMessage()), e);
        }
    }
}
