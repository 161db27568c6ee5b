package io.etcdagent.daemon.inspect;

import io.etcdagent.daemon.etcd.client.EtcdConnection;
import io.etcdagent.daemon.etcd.client.EtcdException;
import io.etcdagent.daemon.etcd.model.MemberStatus;
import io.etcdagent.daemon.host.time.Deadline;
import io.etcdagent.datadir.PrefixSizes;
import io.etcdagent.datadir.backend.MvccStore;
import java.io.IOException;
import java.nio.file.Path;
import java.time.Duration;
import java.util.Optional;
import java.util.OptionalInt;
import java.util.OptionalLong;
import java.util.concurrent.Semaphore;
import java.util.function.LongSupplier;

/** Shares the heap among the reads of etcd's data, whether a client or an operation has asked for them. Thread-safe. */
public final class ReadBudget {

    /**
     * The maximum number of concurrent reads, derived from the 32 MiB heap. The agent itself needs about 10 MiB, and
     * the 3 MiB young generation cannot hold a large page, which leaves 19 MiB. A scan holds 2.5 MiB of pages and 2 MiB
     * of prefix statistics. A lease listing holds less: 2 MiB of IDs, or 1 MiB for a single lease. A snapshot uses
     * negligible memory. A read of the database file holds up to 10 MiB, and counts as two.
     */
    static final int MAX_READS = 3;

    private static final int FILE_READ = 2;

    /** What a key takes besides its name and value: bbolt's element (16), the revision (17) and the shortest encoding (8). */
    private static final int MIN_BYTES_PER_KEY = 41;

    private final Semaphore permits = new Semaphore(MAX_READS);

    boolean tryAcquire() {
        return permits.tryAcquire();
    }

    void release() {
        permits.release();
    }

    /**
     * Returns the least size that the local member's database can have with its current keys. It rests only on the keys
     * in the file, because etcd goes on counting the pages that a compaction has freed until its next write.
     *
     * @return empty if other reads leave no memory for it
     * @throws IOException if etcd denies the snapshot, or the file could not be read to its end
     */
    public Optional<Long> measureMinimumSize(
            EtcdConnection member, MemberStatus status, Optional<Path> file, LongSupplier nanoClock)
            throws IOException {
        return readFile(() -> measure(member, status, file, nanoClock));
    }

    /** A read of a database file. */
    @FunctionalInterface
    public interface FileRead<T> {
        T run() throws IOException;
    }

    /** Returns the result of the read, or empty if other reads leave no memory for it. */
    public <T> Optional<T> readFile(FileRead<T> read) throws IOException {
        if (!permits.tryAcquire(FILE_READ)) {
            return Optional.empty();
        }
        try {
            return Optional.of(read.run());
        } finally {
            permits.release(FILE_READ);
        }
    }

    private static long measure(EtcdConnection member, MemberStatus status, Optional<Path> file, LongSupplier nanoClock)
            throws IOException {
        try {
            Duration timeout = HeldSnapshot.timeoutFor(status.dbSize());
            Runnable checkDeadline = HeldSnapshot.abortAt(Deadline.after(timeout, nanoClock));
            MvccStore.Usage usage = HeldSnapshot.read(
                    member,
                    file,
                    timeout,
                    store -> store.usage(
                            OptionalLong.empty(), new byte[0], OptionalInt.of(0), bytes -> checkDeadline.run()));
            long keys =
                    usage.prefixes().stream().mapToLong(PrefixSizes.Size::keys).sum();
            return usage.liveBytes() + keys * MIN_BYTES_PER_KEY;
        } catch (EtcdException e) {
            throw new IOException(e.getMessage(), e);
        } catch (HeldSnapshot.AbortedException e) {
            throw new IOException("the read has timed out", e);
        }
    }
}
