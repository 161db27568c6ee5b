package io.etcdagent.ctl.inspect;

import com.google.protobuf.ByteString;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.LongSummaryStatistics;
import java.util.Map;
import java.util.OptionalLong;
import java.util.function.Supplier;
import java.util.function.ToLongFunction;

/**
 * Finds the keys that were there and are absent now, in changes that arrive newest first. In that order, it keeps only
 * the values that are needed. Performs no I/O.
 */
final class DeletedKeys {

    /** About how much memory a key takes besides its name and value. */
    private static final int OVERHEAD_BYTES = 200;

    /** What is known of a key from its newest change. */
    private record KeyState(long deletedAt, long presentRevision) {}

    /** Marks a key whose older changes do not matter. */
    private static final KeyState SETTLED = new KeyState(-1, -1);

    /** A put or a deletion. */
    record Change(
            ByteString key,
            long revision,
            boolean deleted,
            long createRevision,
            boolean hasLease,
            Supplier<byte[]> value) {}

    /**
     * A key that can be created.
     *
     * @param deletedAt 0 if the source does not have the deletion
     */
    @SuppressWarnings("ArrayRecordComponent") // never compared or modified
    record MissingKey(ByteString name, byte[] value, long createRevision, long deletedAt) {

        long bytes() {
            return (long) name.size() + value.length;
        }
    }

    private final OptionalLong revision;
    private final ToLongFunction<Change> presentRevision;
    private final long maxMemoryBytes;
    private final Map<ByteString, KeyState> stateByKey = new HashMap<>();
    private final List<MissingKey> found = new ArrayList<>();
    private final List<ByteString> leased = new ArrayList<>();
    private final List<ByteString> rewritten = new ArrayList<>();
    private final LongSummaryStatistics earlierDeletions = new LongSummaryStatistics();
    private long memoryBytes;
    private boolean hasPresentKey;

    /**
     * Creates an empty search.
     *
     * @param revision the revision at which the keys were there, or empty for the last value of each
     * @param presentRevision returns, for a key's newest change, when the key in etcd was modified, or 0 if it is absent
     */
    DeletedKeys(OptionalLong revision, ToLongFunction<Change> presentRevision, long maxMemoryBytes) {
        this.revision = revision;
        this.presentRevision = presentRevision;
        this.maxMemoryBytes = maxMemoryBytes;
    }

    /** Returns a search in changes that end with the present. */
    static DeletedKeys inHistory(OptionalLong revision, long maxMemoryBytes) {
        return new DeletedKeys(revision, newest -> newest.deleted() ? 0 : newest.revision(), maxMemoryBytes);
    }

    void add(Change change) {
        if (isOverLimit()) {
            return;
        }
        KeyState state = stateByKey.computeIfAbsent(change.key(), key -> {
            memoryBytes += OVERHEAD_BYTES + key.size();
            return new KeyState(change.deleted() ? change.revision() : 0, presentRevision.applyAsLong(change));
        });
        if (state.equals(SETTLED) || !decides(change, state)) {
            return;
        }
        stateByKey.put(change.key(), SETTLED);
        if (state.presentRevision() != 0) {
            notePresent(change, state.presentRevision());
        } else if (change.deleted()) {
            earlierDeletions.accept(change.revision());
        } else if (change.hasLease()) {
            leased.add(change.key());
        } else {
            byte[] value = change.value().get();
            found.add(new MissingKey(change.key(), value, change.createRevision(), state.deletedAt()));
            memoryBytes += value.length;
        }
    }

    /** Without a revision, an absent key needs its last value, and a present one matters only if it was ever deleted. */
    private boolean decides(Change change, KeyState state) {
        return revision.isPresent()
                ? change.revision() <= revision.getAsLong()
                : change.deleted() == (state.presentRevision() != 0);
    }

    private void notePresent(Change change, long modRevision) {
        boolean wasSought = revision.isEmpty() || !change.deleted();
        hasPresentKey |= wasSought;
        if (wasSought && modRevision != change.revision()) {
            rewritten.add(change.key());
        }
    }

    /** Returns whether the search has given up, so that its results are incomplete. */
    boolean isOverLimit() {
        return memoryBytes > maxMemoryBytes;
    }

    /** Returns whether a key would have been taken if it did not exist. */
    boolean hasPresentKey() {
        return hasPresentKey;
    }

    List<MissingKey> found() {
        return found;
    }

    /** Returns the keys that had a lease. Without it, a lock would be held forever. */
    List<ByteString> leased() {
        return leased;
    }

    /** Returns the keys that exist, and were written after the value that would have been taken. */
    List<ByteString> rewritten() {
        return rewritten;
    }

    /** Returns how many keys have only their deletion left, because a compaction has taken their value. */
    long compacted() {
        return revision.isPresent() ? 0 : countAbsentWithoutValue();
    }

    /** Returns how many absent keys were first written after the requested revision. */
    long createdLater() {
        return revision.isPresent() ? countAbsentWithoutValue() : 0;
    }

    private long countAbsentWithoutValue() {
        return stateByKey.values().stream()
                .filter(state -> state.presentRevision() == 0)
                .count();
    }

    /** Returns the revisions at which absent keys were deleted before the requested one. */
    LongSummaryStatistics earlierDeletions() {
        return earlierDeletions;
    }
}
