package io.etcdagent.ctl.inspect;

import com.google.protobuf.ByteString;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.OptionalLong;
import java.util.function.Predicate;
import java.util.function.Supplier;

/**
 * Finds the keys that were there and are absent now, in changes that arrive newest first. In that order, it keeps only
 * the values that are needed. Performs no I/O.
 */
final class DeletedKeys {

    /** About how much memory a key takes besides its name and value. */
    private static final int OVERHEAD_BYTES = 200;

    /** Marks a key whose older changes do not matter. */
    private static final Long SETTLED = -1L;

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
    private final Predicate<Change> isAbsent;
    private final long maxMemoryBytes;

    /** For each key that was seen, the revision of its last deletion, or 0, while its value is still sought. */
    private final Map<ByteString, Long> seen = new HashMap<>();

    private final List<MissingKey> found = new ArrayList<>();
    private final List<ByteString> leased = new ArrayList<>();
    private long deletedEarlier;
    private long latestEarlierDeletion;
    private long memoryBytes;
    private boolean hasCandidate;

    /**
     * Creates an empty search.
     *
     * @param revision the revision at which the keys were there, or empty for the last value of each
     * @param isAbsent decides by a key's newest change
     */
    DeletedKeys(OptionalLong revision, Predicate<Change> isAbsent, long maxMemoryBytes) {
        this.revision = revision;
        this.isAbsent = isAbsent;
        this.maxMemoryBytes = maxMemoryBytes;
    }

    void add(Change change) {
        if (isOverLimit()) {
            return;
        }
        Long deletedAt = seen.get(change.key());
        if (deletedAt == null) {
            deletedAt = isAbsent.test(change) ? (change.deleted() ? change.revision() : 0) : SETTLED.longValue();
            seen.put(change.key(), deletedAt);
            memoryBytes += OVERHEAD_BYTES + change.key().size();
        }
        boolean decides = revision.isPresent() ? change.revision() <= revision.getAsLong() : !change.deleted();
        hasCandidate |= revision.isPresent() ? decides && !change.deleted() : change.deleted();
        if (deletedAt.equals(SETTLED) || !decides) {
            return;
        }
        seen.put(change.key(), SETTLED);
        if (change.deleted()) {
            deletedEarlier++;
            latestEarlierDeletion = Math.max(latestEarlierDeletion, change.revision());
        } else if (change.hasLease()) {
            leased.add(change.key());
        } else {
            MissingKey key = new MissingKey(change.key(), change.value().get(), change.createRevision(), deletedAt);
            found.add(key);
            memoryBytes += key.value().length;
        }
    }

    /** Returns whether the search has given up, so that its results are incomplete. */
    boolean isOverLimit() {
        return memoryBytes > maxMemoryBytes;
    }

    /** Returns whether the source has a deletion or, at the revision, a key, even if that key exists by now. */
    boolean hasCandidate() {
        return hasCandidate;
    }

    List<MissingKey> found() {
        return found;
    }

    /** Returns the keys that had a lease. Without it, a lock would be held forever. */
    List<ByteString> leased() {
        return leased;
    }

    /** Returns how many keys have only their deletion left, because a compaction has taken their value. */
    long compacted() {
        return revision.isPresent()
                ? 0
                : seen.values().stream().filter(state -> !state.equals(SETTLED)).count();
    }

    /** Returns how many absent keys were already deleted at the requested revision. */
    long deletedEarlier() {
        return deletedEarlier;
    }

    long latestEarlierDeletion() {
        return latestEarlierDeletion;
    }
}
