package io.etcdagent.daemon.data;

import io.etcdagent.daemon.etcd.EtcdConnection;
import io.etcdagent.daemon.etcd.EtcdConnection.LeaseInfo;
import io.etcdagent.daemon.etcd.EtcdConnection.PageRequest;
import io.etcdagent.daemon.etcd.EtcdConnection.SnapshotReceiver;
import io.etcdagent.daemon.etcd.EtcdConnection.WatchStream;
import io.etcdagent.daemon.etcd.EtcdException;
import io.etcdagent.daemon.etcd.EtcdFailover;
import io.etcdagent.daemon.etcd.KeyPage;
import io.etcdagent.daemon.etcd.LeaseId;
import io.etcdagent.daemon.etcd.MemberStatus;
import io.etcdagent.daemon.etcd.WatchBatch;
import io.etcdagent.daemon.time.Deadline;
import io.etcdagent.datadir.PrefixSizes;
import io.etcdagent.datadir.backend.SnapshotChecksum;
import io.etcdagent.protocol.InspectLine;
import io.etcdagent.protocol.InspectLine.InspectHeader;
import io.etcdagent.protocol.InspectLine.LeaseView;
import io.etcdagent.protocol.InspectLine.TableView;
import io.etcdagent.protocol.RolesView;
import io.etcdagent.protocol.UsersView;
import java.io.IOException;
import java.io.UncheckedIOException;
import java.nio.ByteBuffer;
import java.time.Duration;
import java.util.Base64;
import java.util.List;
import java.util.concurrent.Semaphore;

/**
 * Answers queries about the data, each to an {@link Output}. If an {@link EtcdException} comes before anything was
 * written, there is no answer. If it comes later, the answer is incomplete.
 */
public final class DataReader {

    /**
     * How many answers can be written at a time: this many reads, and {@link #MAX_WATCHES} watches. They must fit into
     * the agent's heap of 32 MiB. The agent itself needs some 10 MiB, and the young generation takes 3 MiB, in which no
     * long page fits. That leaves 19 MiB. A scan holds pages of 2.5 MiB and tables of 2 MiB. Leases hold less: a list
     * of 2 MiB with its ids, or one lease of 1 MiB. A snapshot holds hardly anything, and a watch one response of 2 MiB.
     * So the maximum is 3 * 4.5 + 2 * 2 = 17.5 MiB.
     *
     * <p>Watches have a limit of their own: they may last for days, and must leave memory and threads for other
     * requests.
     */
    private static final int MAX_READS = 3;

    /** See {@link #MAX_READS}. */
    private static final int MAX_WATCHES = 2;

    /** The memory for tables. If there are more, the smallest ones are shown as one. */
    private static final long MAX_TABLES_BYTES = 2 << 20;

    private static final Duration FIRST_PAGE_TIMEOUT = Duration.ofSeconds(8);
    private static final Duration CALL_TIMEOUT = Duration.ofSeconds(5);
    private static final Duration SNAPSHOT_TIMEOUT = Duration.ofHours(12);
    private static final Duration SNAPSHOT_IDLE_TIMEOUT = Duration.ofSeconds(60);

    private static final byte[] NO_RANGE_END = {};

    /** A query about the data. */
    public sealed interface Query {

        /** Whether one member may answer from its own state, which may be stale but needs no quorum. */
        default boolean stale() {
            return true;
        }
    }

    /**
     * Lists keys.
     *
     * @param prefix the prefix of the keys, may be empty
     * @param revision reads the store as it was at this revision, 0 for now
     * @param keysOnly leaves out the values, so their sizes are not known either
     * @param valueBytes how many bytes of each value to show at most, 0 for none
     */
    @SuppressWarnings("ArrayRecordComponent") // never compared, and nobody else has the arrays
    public record KeysQuery(byte[] prefix, long revision, boolean stale, boolean keysOnly, int valueBytes)
            implements Query {}

    /**
     * Shows one key, or nothing if it does not exist; see {@link KeysQuery}.
     *
     * @param key at least one byte
     */
    @SuppressWarnings("ArrayRecordComponent") // see KeysQuery
    public record KeyQuery(byte[] key, long revision, boolean stale, int valueBytes) implements Query {}

    /**
     * Counts keys and their sizes by tables; see {@link KeysQuery}.
     *
     * @param depth how many levels of tables to show below the prefix
     */
    @SuppressWarnings("ArrayRecordComponent") // see KeysQuery
    public record TablesQuery(byte[] prefix, int depth, long revision, boolean stale) implements Query {}

    /**
     * Lists all leases, each with what the leader knows about it.
     *
     * @param stale shows only the ids, as one member knows them; only the leader knows more
     */
    public record LeasesQuery(boolean stale) implements Query {}

    /**
     * Shows changes for as long as the client stays; see {@link KeysQuery}.
     *
     * @param revision the first revision whose changes to show, 0 for changes from now on
     */
    @SuppressWarnings("ArrayRecordComponent") // see KeysQuery
    public record WatchQuery(byte[] prefix, long revision, int valueBytes) implements Query {}

    /**
     * Sends the snapshot of one member: its whole backend file, followed by the 32 bytes of its SHA-256.
     *
     * @param member its name or id; empty for the local one
     */
    public record SnapshotQuery(String member) implements Query {}

    /** There is no memory for another answer at the moment. Nothing was read. */
    public static final class TooManyReadsException extends Exception {

        private static final long serialVersionUID = 1;

        private TooManyReadsException(String kind) {
            super("As many " + kind + " are running as this agent allows at a time");
        }
    }

    /** Finds a member by its name or id, or the local one if the text is empty. */
    public interface MemberFinder {

        /** Throws {@link EtcdException.Kind#NOT_FOUND} if there is no such member. */
        EtcdConnection find(String member) throws EtcdException;
    }

    private final EtcdFailover members;
    private final MemberFinder finder;
    private final PagePlanner.PageSizes sizes;
    private final Semaphore readPermits = new Semaphore(MAX_READS);
    private final Semaphore watchPermits = new Semaphore(MAX_WATCHES);

    /**
     * Reads from these members.
     *
     * @param members tries the local member first
     */
    public DataReader(EtcdFailover members, MemberFinder finder) {
        this(members, finder, PagePlanner.PageSizes.DEFAULT);
    }

    DataReader(EtcdFailover members, MemberFinder finder, PagePlanner.PageSizes sizes) {
        this.members = members;
        this.finder = finder;
        this.sizes = sizes;
    }

    public void execute(Query query, Output output)
            throws EtcdException, ClientDisconnectedException, TooManyReadsException {
        if (query instanceof KeysQuery keys) {
            keys(keys, output);
        } else if (query instanceof KeyQuery key) {
            key(key, output);
        } else if (query instanceof TablesQuery tables) {
            tables(tables, output);
        } else if (query instanceof LeasesQuery leases) {
            leases(leases.stale(), output);
        } else if (query instanceof WatchQuery watch) {
            watch(watch, output);
        } else if (query instanceof SnapshotQuery snapshot) {
            snapshot(snapshot.member(), output);
        }
    }

    void keys(KeysQuery query, Output output) throws EtcdException, ClientDisconnectedException, TooManyReadsException {
        PageRequest range = prefixRange(query.prefix(), query.revision(), query.stale(), query.keysOnly());
        scan(
                range,
                output,
                (keys, lines) -> keys.scan((key, hasValue) -> lines.writeKey(key, hasValue, query.valueBytes())));
    }

    void key(KeyQuery query, Output output) throws EtcdException, ClientDisconnectedException, TooManyReadsException {
        PageRequest request = new PageRequest(query.key(), NO_RANGE_END, 0, query.revision(), query.stale(), false);
        scan(
                request,
                output,
                (keys, lines) -> keys.scan((key, hasValue) -> lines.writeKey(key, hasValue, query.valueBytes())));
    }

    /** Writes the tables, the largest first, each followed by the tables within it. */
    void tables(TablesQuery query, Output output)
            throws EtcdException, ClientDisconnectedException, TooManyReadsException {
        scan(prefixRange(query.prefix(), query.revision(), query.stale(), false), output, (keys, lines) -> {
            PrefixSizes prefixSizes = new PrefixSizes(query.prefix(), query.depth(), MAX_TABLES_BYTES);
            keys.scan((key, hasValue) -> prefixSizes.add(
                    key.key(), (long) key.key().length + key.value().size(), key.modRevision()));
            List<PrefixSizes.Size> tables = prefixSizes.finish();
            for (PrefixSizes.Size table : tables) {
                lines.writeLine(InspectLine.of(new TableView(
                        base64(table.prefix()),
                        table.depth(),
                        table.keys(),
                        table.bytes(),
                        table.latestRevision(),
                        table.folded() == 0 ? null : table.folded())));
            }
            return tables.size();
        });
    }

    void watch(WatchQuery query, Output output)
            throws EtcdException, ClientDisconnectedException, TooManyReadsException {
        runWithPermit(watchPermits, () -> {
            try (WatchStream changes = members.call(
                    FIRST_PAGE_TIMEOUT,
                    (member, timeout) -> member.changes(query.prefix(), query.revision(), timeout))) {
                output.onDisconnect(changes::close);
                WatchStream.WatchHeader created = changes.header();
                JsonLinesWriter lines = new JsonLinesWriter(output);
                lines.writeHeader(new InspectHeader(
                        created.cluster().hex(), created.member().hex(), created.revision(), false));
                while (true) {
                    write(changes.next(), query.valueBytes(), lines);
                }
            }
        });
    }

    /**
     * Writes one page of changes. This is a method of its own so that the page can be freed while {@code watch} waits
     * for the next one.
     */
    private static void write(WatchBatch changes, int valueBytes, JsonLinesWriter lines)
            throws ClientDisconnectedException {
        while (changes.next()) {
            lines.writeEvent(changes, valueBytes);
        }
        lines.flush();
    }

    void leases(boolean stale, Output output) throws EtcdException, ClientDisconnectedException, TooManyReadsException {
        runWithPermit(readPermits, () -> {
            EtcdConnection member = members.call(FIRST_PAGE_TIMEOUT, (candidate, timeout) -> {
                if (!stale) {
                    candidate.linearizableRead(timeout);
                }
                return candidate;
            });
            List<LeaseId> leases = member.leases(CALL_TIMEOUT);
            MemberStatus status = member.status(CALL_TIMEOUT);
            JsonLinesWriter lines = new JsonLinesWriter(output);
            lines.writeHeader(new InspectHeader(
                    status.clusterId().hex(), status.memberId().hex(), 0, stale));
            long written = 0;
            for (LeaseId lease : leases) {
                try {
                    if (stale) {
                        lines.writeLine(InspectLine.of(
                                new LeaseView(lease.hex(), null, null, null, "only the leader knows more about it")));
                    } else {
                        write(member.lease(lease, CALL_TIMEOUT), lines);
                    }
                    lines.flush();
                    written++;
                } catch (EtcdException e) {
                    if (e.kind() != EtcdException.Kind.NOT_FOUND) {
                        throw e;
                    }
                    // The lease has expired since the list was made, so it is left out.
                }
            }
            lines.writeTrailer(written);
        });
    }

    private static void write(LeaseInfo lease, JsonLinesWriter lines) throws ClientDisconnectedException {
        if (lease.keysIncluded()) {
            lines.writeLease(lease);
        } else {
            lines.writeLine(InspectLine.of(new LeaseView(
                    lease.id().hex(),
                    lease.granted().toSeconds(),
                    lease.remaining().toSeconds(),
                    null,
                    "it has more keys than the agent reads from etcd at once")));
        }
    }

    public UsersView users() throws EtcdException {
        return members.call(FIRST_PAGE_TIMEOUT, EtcdConnection::users);
    }

    public RolesView roles() throws EtcdException {
        return members.call(FIRST_PAGE_TIMEOUT, EtcdConnection::roles);
    }

    void snapshot(String member, Output output)
            throws EtcdException, ClientDisconnectedException, TooManyReadsException {
        runWithPermit(readPermits, () -> {
            try {
                finder.find(member).snapshot(new SnapshotForwarder(output), SNAPSHOT_TIMEOUT, SNAPSHOT_IDLE_TIMEOUT);
            } catch (ClientDisconnectedException e) {
                throw e;
            } catch (IOException e) {
                throw new UncheckedIOException("the output throws nothing else", e);
            }
        });
    }

    /** Passes on a snapshot, and announces its length before the first part. */
    private static final class SnapshotForwarder implements SnapshotReceiver {

        private final Output output;
        private boolean lengthSent;

        SnapshotForwarder(Output output) {
            this.output = output;
        }

        @Override
        public void accept(ByteBuffer bytes, long remaining) throws ClientDisconnectedException {
            if (!lengthSent) {
                // etcd does not include the checksum in the remaining bytes.
                output.setContentLength(bytes.remaining() + remaining + SnapshotChecksum.BYTES);
                lengthSent = true;
            }
            byte[] chunk = new byte[bytes.remaining()];
            bytes.get(chunk);
            output.write(chunk, 0, chunk.length);
        }
    }

    /** A read or a watch, which needs memory as long as it runs. */
    private interface ReadTask {
        void run() throws EtcdException, ClientDisconnectedException;
    }

    private void runWithPermit(Semaphore permits, ReadTask task)
            throws EtcdException, ClientDisconnectedException, TooManyReadsException {
        if (!permits.tryAcquire()) {
            throw new TooManyReadsException(permits == watchPermits ? "watches" : "reads of the data");
        }
        try {
            task.run();
        } finally {
            permits.release();
        }
    }

    private static PageRequest prefixRange(byte[] prefix, long revision, boolean stale, boolean keysOnly) {
        byte[] from = prefix.length == 0 ? PagePlanner.ZERO : prefix;
        return new PageRequest(from, KeyPage.prefixEnd(prefix), 0, revision, stale, keysOnly);
    }

    /** Writes the answer from the keys of a scan. */
    private interface ScanWriter {

        /** Returns how many lines it wrote. */
        long write(KeyScanner scanner, JsonLinesWriter lines) throws EtcdException, ClientDisconnectedException;
    }

    private void scan(PageRequest range, Output output, ScanWriter writer)
            throws EtcdException, ClientDisconnectedException, TooManyReadsException {
        runWithPermit(readPermits, () -> {
            JsonLinesWriter lines = new JsonLinesWriter(output);
            try {
                KeyScanner scanner = members.call(
                        FIRST_PAGE_TIMEOUT,
                        (member, timeout) -> KeyScanner.open(member, range, sizes, output, timeout));
                lines.writeHeader(scanner.header());
                lines.writeTrailer(writer.write(scanner, lines));
            } catch (EtcdException e) {
                // The next line will say why the answer ends here.
                lines.flush();
                throw e.kind() == EtcdException.Kind.COMPACTED ? withOldestRevision(e, range.from()) : e;
            }
        });
    }

    /**
     * Adds the oldest revision that still exists, if this user may watch the keys. Only a watch reveals it: etcd names
     * it when it cancels a watch that starts before it.
     */
    private EtcdException withOldestRevision(EtcdException compacted, byte[] prefix) {
        try (WatchStream changes =
                members.call(CALL_TIMEOUT, (member, timeout) -> member.changes(prefix, 1, timeout))) {
            changes.next(Deadline.after(CALL_TIMEOUT, System::nanoTime));
            return compacted;
        } catch (EtcdException e) {
            return compacted.withOldestRevision(e.oldestRevision().orElse(0));
        }
    }

    private static String base64(byte[] bytes) {
        return Base64.getEncoder().encodeToString(bytes);
    }
}
