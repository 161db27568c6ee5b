package io.etcdagent.daemon.inspect;

import io.etcdagent.daemon.cluster.HostContext;
import io.etcdagent.daemon.cluster.assessment.KnownDamage;
import io.etcdagent.daemon.cluster.monitor.ClusterAccess;
import io.etcdagent.daemon.etcd.client.EtcdConnection;
import io.etcdagent.daemon.etcd.client.EtcdConnection.LeaseInfo;
import io.etcdagent.daemon.etcd.client.EtcdConnection.PageRequest;
import io.etcdagent.daemon.etcd.client.EtcdConnection.SnapshotReceiver;
import io.etcdagent.daemon.etcd.client.EtcdException;
import io.etcdagent.daemon.etcd.client.EtcdFailover;
import io.etcdagent.daemon.etcd.client.KeyPage;
import io.etcdagent.daemon.etcd.model.LeaseId;
import io.etcdagent.daemon.etcd.model.MemberStatus;
import io.etcdagent.daemon.etcd.model.SpaceUsage;
import io.etcdagent.datadir.backend.SnapshotChecksum;
import io.etcdagent.protocol.InspectLine;
import io.etcdagent.protocol.InspectLine.InspectHeader;
import io.etcdagent.protocol.InspectLine.LeaseView;
import io.etcdagent.protocol.KeyResponse;
import io.etcdagent.protocol.NextStep;
import io.etcdagent.protocol.Routes;
import java.io.IOException;
import java.io.UncheckedIOException;
import java.nio.ByteBuffer;
import java.nio.file.Path;
import java.time.Duration;
import java.util.List;
import java.util.Optional;
import java.util.OptionalInt;
import java.util.OptionalLong;
import java.util.function.LongSupplier;
import java.util.function.Supplier;

/**
 * Executes data queries and writes the results to an {@link Output}. If an {@link EtcdException} is thrown after the
 * first write, the output is incomplete.
 */
public final class DataReader {

    private static final Duration FIRST_PAGE_TIMEOUT = Duration.ofSeconds(8);
    private static final Duration CALL_TIMEOUT = Duration.ofSeconds(5);
    private static final Duration SNAPSHOT_TIMEOUT = Duration.ofHours(12);
    private static final Duration SNAPSHOT_IDLE_TIMEOUT = Duration.ofSeconds(60);

    private static final byte[] NO_RANGE_END = {};

    /** A data query. */
    public sealed interface Query {

        /** Returns whether the read is serializable, which needs no quorum but may return stale data. */
        default boolean stale() {
            return true;
        }
    }

    /**
     * Lists keys.
     *
     * @param prefix the key prefix, which may be empty
     * @param revision the revision to read at, or 0 for the current revision
     * @param keysOnly whether to omit values and their sizes
     * @param valueBytes the maximum number of bytes to return per value
     */
    @SuppressWarnings("ArrayRecordComponent") // The arrays are never compared or shared.
    public record KeysQuery(byte[] prefix, long revision, boolean stale, boolean keysOnly, int valueBytes)
            implements Query {}

    /**
     * Reads a single key, and writes it as a {@link KeyResponse}. See {@link KeysQuery} for the other parameters.
     *
     * @param key a non-empty key
     */
    @SuppressWarnings("ArrayRecordComponent") // See KeysQuery.
    public record KeyQuery(byte[] key, long revision, boolean stale, int valueBytes) implements Query {}

    /**
     * Lists the changes that the local member still has. See {@link KeysQuery} for the other parameters.
     *
     * @param key a key, or a prefix, which may be empty
     */
    @SuppressWarnings("ArrayRecordComponent") // See KeysQuery.
    public record HistoryQuery(byte[] key, boolean isPrefix, boolean newestFirst, long revision, boolean stale)
            implements Query {}

    /**
     * Measures what takes the space. A member without a leader is read as if {@code stale} were set. See {@link
     * KeysQuery} for the other parameters.
     *
     * @param depth the level below the prefix at which to split, or empty to descend to where the bytes are
     */
    @SuppressWarnings("ArrayRecordComponent") // See KeysQuery.
    public record PrefixesQuery(byte[] prefix, OptionalInt depth, long revision, boolean stale) implements Query {}

    /**
     * Lists all leases.
     *
     * @param stale whether to return only the lease IDs, which any member can provide. The details are available only
     *     from the leader
     */
    public record LeasesQuery(boolean stale) implements Query {}

    /**
     * Streams a member's database file, followed by its 32-byte SHA-256.
     *
     * @param member the member name or ID, or empty for the local member
     */
    public record SnapshotQuery(String member) implements Query {}

    /** Thrown before anything is read when a concurrency limit is reached. */
    public static final class TooManyReadsException extends Exception {

        private static final long serialVersionUID = 1;

        private TooManyReadsException(String message) {
            super(message);
        }
    }

    /** Resolves a member name or ID. An empty string selects the local member. */
    public interface MemberFinder {

        /**
         * Returns a connection to the member.
         *
         * @throws EtcdException of kind {@link EtcdException.Kind#NOT_FOUND} if there is no such member
         */
        EtcdConnection find(String member) throws EtcdException;
    }

    /** Judges the size of a database. */
    public interface SpaceAdvisor {

        /** Returns the local member's quota in bytes, or empty if it has none or it is unknown. Does not block. */
        OptionalLong quotaBytes();

        /** Returns about how long ago the first write after a revision was, if that is known. Does not block. */
        Optional<Duration> timeSince(long revision);

        /** Returns the steps that the database needs, in order. May wait for a health check. */
        List<NextStep> spaceSteps(SpaceUsage usage);
    }

    /**
     * What this host knows of its member's database, besides what etcd's API tells.
     *
     * @param file returns the file according to etcd's settings, or empty if they are unknown. It may be the wrong one.
     */
    public record LocalDatabase(Supplier<Optional<Path>> file, KnownDamage damage, SpaceAdvisor advisor) {}

    private final EtcdFailover members;
    private final MemberFinder finder;
    private final LocalDatabase local;
    private final KnownDamage damage;
    private final LongSupplier nanoClock;
    private final PagePlanner.PageSizes sizes;
    private final ReadBudget budget;

    public static DataReader create(
            HostContext host, ClusterAccess cluster, KnownDamage damage, SpaceAdvisor advisor, ReadBudget budget) {
        return new DataReader(
                cluster.newDataClient(),
                cluster::connection,
                new LocalDatabase(host::databaseFile, damage, advisor),
                host.time()::nanos,
                PagePlanner.PageSizes.DEFAULT,
                budget);
    }

    /**
     * Creates a reader.
     *
     * @param members the members to read from, local member first
     */
    DataReader(
            EtcdFailover members,
            MemberFinder finder,
            LocalDatabase local,
            LongSupplier nanoClock,
            PagePlanner.PageSizes sizes) {
        this(members, finder, local, nanoClock, sizes, new ReadBudget());
    }

    private DataReader(
            EtcdFailover members,
            MemberFinder finder,
            LocalDatabase local,
            LongSupplier nanoClock,
            PagePlanner.PageSizes sizes,
            ReadBudget budget) {
        this.budget = budget;
        this.members = members;
        this.finder = finder;
        this.local = local;
        this.damage = local.damage();
        this.nanoClock = nanoClock;
        this.sizes = sizes;
    }

    public void execute(Query query, Output output)
            throws EtcdException, ClientDisconnectedException, TooManyReadsException {
        if (query instanceof KeysQuery keys) {
            keys(keys, output);
        } else if (query instanceof KeyQuery key) {
            key(key, output);
        } else if (query instanceof HistoryQuery history) {
            history(history, output);
        } else if (query instanceof PrefixesQuery prefixes) {
            prefixes(prefixes, output);
        } else if (query instanceof LeasesQuery leases) {
            leases(leases.stale(), output);

        } else if (query instanceof SnapshotQuery snapshot) {
            snapshot(snapshot.member(), output);
        }
    }

    void keys(KeysQuery query, Output output) throws EtcdException, ClientDisconnectedException, TooManyReadsException {
        PageRequest range = prefixRange(query.prefix(), query.revision(), query.stale(), query.keysOnly());
        runScanner(openerOf(range, output), output, (scanner, lines) -> {
            lines.writeHeader(scanner.header());
            lines.writeTrailer(scanner.scan((key, hasValue) -> lines.writeKey(key, hasValue, query.valueBytes())));
        });
    }

    void key(KeyQuery query, Output output) throws EtcdException, ClientDisconnectedException, TooManyReadsException {
        PageRequest request = new PageRequest(query.key(), NO_RANGE_END, 0, query.revision(), query.stale(), false);
        runScanner(openerOf(request, output), output, (scanner, lines) -> {
            // Nothing is written before the result is known, so that a failure still gets an error status.
            InspectHeader header = scanner.header();
            if (scanner.scan((key, hasValue) -> lines.writeKeyResponse(header, key, hasValue, query.valueBytes()))
                    == 0) {
                lines.writeLine(new KeyResponse(header, null));
                lines.flush();
            }
        });
    }

    /**
     * Reads the history from the local member's file. etcd's API has it only as a watch, which does not say when the
     * past ends. The read of the keys comes first, because it fixes the revision and checks the permission.
     */
    void history(HistoryQuery query, Output output)
            throws EtcdException, ClientDisconnectedException, TooManyReadsException {
        damage.requireNone();
        PageRequest request = query.isPrefix()
                ? prefixRange(query.key(), query.revision(), query.stale(), true)
                : new PageRequest(query.key(), NO_RANGE_END, 0, query.revision(), query.stale(), true);
        runScanner(openerOf(request, output), output, (scanner, lines) -> {
            if (!isLocal(scanner.member())) {
                throw new EtcdException(
                        EtcdException.Kind.REFUSED,
                        "the history is read from the local member, which is not available. Ask another host's agent");
            }
            // A read of the file counts as two.
            runWithPermit(() -> {
                InspectHeader header = scanner.header();
                lines.writeHeader(header);
                long databaseBytes = scanner.member().status(CALL_TIMEOUT).dbSize();
                new HistoryReader(query, scanner.member(), databaseBytes, local, lines, nanoClock)
                        .read(header.revision(), output);
            });
        });
    }

    void prefixes(PrefixesQuery query, Output output)
            throws EtcdException, ClientDisconnectedException, TooManyReadsException {
        // Unlike the keys, the sizes are this member's own, so no other member can answer in its place.
        damage.requireNone();
        // A member without a leader is read anyway, because the sizes are also needed during an outage.
        EtcdFailover.Call<KeyScanner> opener = (member, timeout) -> {
            boolean stale = query.stale() || member.status(timeout).leader().isNone();
            return openerOf(prefixRange(query.prefix(), query.revision(), stale, false), output)
                    .apply(member, timeout);
        };
        // A read of the file counts as two. Without room for it, etcd is not asked instead: a damaged page would crash
        // it.
        runWithPermit(() -> runScanner(opener, output, (scanner, lines) -> {
            MemberStatus status = scanner.member().status(CALL_TIMEOUT);
            lines.writeHeader(scanner.header());
            UsageReader usage = new UsageReader(query, scanner, status, local, output, lines, nanoClock);
            if (isLocal(scanner.member())) {
                usage.readFile(damage);
            } else {
                usage.readApi("the local member is not available, so "
                        + scanner.member().endpoint() + " was read");
            }
        }));
    }

    void leases(boolean stale, Output output) throws EtcdException, ClientDisconnectedException, TooManyReadsException {
        runWithPermit(() -> {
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
                        lines.writeLine(InspectLine.of(new LeaseView(
                                lease.hex(), null, null, null, "details are only available from the leader")));
                    } else {
                        write(member.lease(lease, CALL_TIMEOUT), lines);
                    }
                    lines.flush();
                    written++;
                } catch (EtcdException e) {
                    if (e.kind() != EtcdException.Kind.NOT_FOUND) {
                        throw e;
                    }
                    // The lease expired after it was listed.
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
                    "too many keys to list")));
        }
    }

    void snapshot(String member, Output output)
            throws EtcdException, ClientDisconnectedException, TooManyReadsException {
        runWithPermit(() -> {
            try {
                EtcdConnection source = finder.find(member);
                SnapshotFile.confirmRevision(source)
                        .ifPresent(revision -> output.setHeader(Routes.CONFIRMED_REVISION, Long.toString(revision)));
                source.snapshot(new SnapshotForwarder(output), SNAPSHOT_TIMEOUT, SNAPSHOT_IDLE_TIMEOUT);
            } catch (ClientDisconnectedException e) {
                throw e;
            } catch (IOException e) {
                throw new UncheckedIOException("Unexpected I/O error while forwarding a snapshot", e);
            }
        });
    }

    /** Forwards a snapshot, and sets the content length before the first chunk. */
    private static final class SnapshotForwarder implements SnapshotReceiver {

        /** Several of etcd's chunks, because each write to the client passes through two threads. */
        private final ByteBuffer buffer = ByteBuffer.allocate(128 << 10);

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
            while (bytes.hasRemaining()) {
                int count = Math.min(bytes.remaining(), buffer.remaining());
                buffer.put(bytes.slice(bytes.position(), count));
                bytes.position(bytes.position() + count);
                if (!buffer.hasRemaining() || remaining == 0) {
                    output.write(buffer.array(), 0, buffer.position());
                    buffer.clear();
                }
            }
        }
    }

    /** A read that holds memory while it runs. */
    private interface ReadTask {
        void run() throws EtcdException, ClientDisconnectedException, TooManyReadsException;
    }

    private void runWithPermit(ReadTask task) throws EtcdException, ClientDisconnectedException, TooManyReadsException {
        if (!budget.tryAcquire()) {
            throw new TooManyReadsException("Too many concurrent data reads (limit: " + ReadBudget.MAX_READS
                    + "; one of the database file counts as two).");
        }
        try {
            task.run();
        } finally {
            budget.release();
        }
    }

    private static PageRequest prefixRange(byte[] prefix, long revision, boolean stale, boolean keysOnly) {
        byte[] from = prefix.length == 0 ? PagePlanner.ZERO : prefix;
        return new PageRequest(from, KeyPage.prefixEnd(prefix), 0, revision, stale, keysOnly);
    }

    private EtcdFailover.Call<KeyScanner> openerOf(PageRequest range, Output output) {
        return (member, timeout) -> {
            if (isLocal(member)) {
                damage.requireNone();
            }
            return KeyScanner.open(member, range, sizes, output, timeout);
        };
    }

    private boolean isLocal(EtcdConnection member) throws EtcdException {
        return member.endpoint().equals(finder.find("").endpoint());
    }

    /** Writes a whole response from an open scanner. */
    private interface ResponseWriter {
        void write(KeyScanner scanner, JsonLinesWriter lines)
                throws EtcdException, ClientDisconnectedException, TooManyReadsException;
    }

    private void runScanner(EtcdFailover.Call<KeyScanner> opener, Output output, ResponseWriter writer)
            throws EtcdException, ClientDisconnectedException, TooManyReadsException {
        runWithPermit(() -> {
            JsonLinesWriter lines = new JsonLinesWriter(output);
            try {
                writer.write(members.call(FIRST_PAGE_TIMEOUT, opener), lines);
            } catch (EtcdException e) {
                // Flush, so that the problem line follows everything written so far.
                lines.flush();
                throw e;
            }
        });
    }
}
