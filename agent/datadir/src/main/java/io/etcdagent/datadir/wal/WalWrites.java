package io.etcdagent.datadir.wal;

import io.etcdagent.datadir.ProtoMessage;
import io.etcdagent.datadir.wal.WalCorruption.EtcdAction;
import java.io.IOException;
import java.nio.file.Path;
import java.util.BitSet;
import java.util.Optional;
import java.util.Set;

/**
 * Tracks which WAL entries may change keys, users or roles. The consistent index alone does not show which writes a
 * database file is missing, because etcd does not persist the index after every no-op entry.
 */
public final class WalWrites {

    /**
     * The field numbers in etcd's InternalRaftRequest ({@code api/etcdserverpb/raft_internal.proto}) of the requests
     * that change no key, user or role: empty request (0), v2, range, compaction, lease grant, alarm, lease checkpoint,
     * authentication, reads of users and roles, and cluster attributes.
     */
    private static final Set<Integer> NON_DATA_REQUESTS =
            Set.of(0, 2, 3, 7, 8, 10, 11, 1012, 1013, 1102, 1106, 1107, 1202, 1300, 1301, 1302);

    /** One bit per entry, set if the entry may change data. Bit 0 corresponds to {@link #firstIndex}. */
    private final BitSet writes = new BitSet();

    private long firstIndex = 1;
    private long lastIndex;
    private long lastTerm;
    private long commitIndex;

    private WalWrites() {}

    /**
     * Reads the entire WAL.
     *
     * @throws IOException if the WAL is missing, unreadable, or so corrupt that etcd would refuse it
     */
    public static WalWrites read(Path directory, LockTable locks) throws IOException {
        return read(directory, locks, Integer.MAX_VALUE);
    }

    /** Reads only the last segments. */
    public static WalWrites read(Path directory, LockTable locks, int maxSegments) throws IOException {
        WalWrites result = new WalWrites();
        try (WalReader reader = WalReader.open(directory, locks, maxSegments)) {
            for (Optional<WalRecord> record = reader.next(); record.isPresent(); record = reader.next()) {
                if (record.get() instanceof WalRecord.Entry entry) {
                    result.add(entry);
                } else if (record.get() instanceof WalRecord.HardState state) {
                    result.commitIndex = state.commit();
                }
            }
            Optional<WalCorruption> corruption = reader.corruption();
            if (corruption.isPresent() && corruption.get().etcdAction() == EtcdAction.REFUSE) {
                throw new IOException(corruption.get().toString());
            }
        }
        return result;
    }

    /** Appends an entry, which replaces all entries at or after its index (Raft paper, section 5.3). */
    private void add(WalRecord.Entry entry) {
        if (entry.index() < firstIndex || entry.index() > lastIndex + 1) {
            firstIndex = entry.index();
        }
        lastIndex = entry.index();
        lastTerm = entry.term();
        int bit = bit(lastIndex);
        writes.clear(bit, Math.max(bit, writes.length()));
        writes.set(bit, mayChangeData(entry));
    }

    /**
     * Returns whether applying the entry may change a key, a user or a role. Undecodable entries are treated as writes.
     */
    private static boolean mayChangeData(WalRecord.Entry entry) {
        if (entry.confChange() || entry.data().isEmpty()) {
            return !entry.confChange();
        }
        try {
            return !NON_DATA_REQUESTS.contains(
                    requestField(new ProtoMessage(entry.data().get())));
        } catch (IOException e) {
            return true;
        }
    }

    /** Returns the field number of the request, which is the only field besides the ID (1) and the header (100). */
    private static int requestField(ProtoMessage message) {
        return message.fields().stream()
                .filter(number -> number != 1 && number != 100)
                .findFirst()
                .orElse(0);
    }

    /** Returns the commit index, up to which etcd applies entries at startup. */
    public long commitIndex() {
        return commitIndex;
    }

    public long lastTerm() {
        return lastTerm;
    }

    public long lastIndex() {
        return lastIndex;
    }

    /** Counts the writes in an index range. Entries that are missing from the WAL are treated as writes. */
    public long count(long fromExclusive, long toInclusive) {
        if (toInclusive <= fromExclusive) {
            return 0;
        }
        long from = Math.max(fromExclusive + 1, firstIndex);
        long to = Math.min(toInclusive, lastIndex);
        long presentCount = Math.max(0, to - from + 1);
        long missingCount = toInclusive - fromExclusive - presentCount;
        return missingCount
                + (presentCount == 0 ? 0 : writes.get(bit(from), bit(to) + 1).cardinality());
    }

    /**
     * Returns the highest index at which the data is guaranteed to be the same as at {@code index}.
     *
     * @param latestTerm the cluster's latest term; uncommitted entries from earlier terms may have been replaced
     */
    public long lastUnchangedIndex(long index, long latestTerm) {
        long limit = lastTerm >= latestTerm ? lastIndex : Math.min(commitIndex, lastIndex);
        if (index + 1 < firstIndex || index >= limit) {
            return index;
        }
        int next = writes.nextSetBit(bit(index + 1));
        return next < 0 ? limit : Math.min(limit, firstIndex + next - 1);
    }

    private int bit(long index) {
        return Math.toIntExact(index - firstIndex);
    }
}
