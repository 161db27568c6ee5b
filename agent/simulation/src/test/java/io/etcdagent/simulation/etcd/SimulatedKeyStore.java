package io.etcdagent.simulation.etcd;

import io.etcdagent.daemon.etcd.client.Transaction.Comparison;
import io.etcdagent.daemon.etcd.client.Transaction.Write;
import io.etcdagent.daemon.etcd.model.KeyValue;
import java.util.ArrayDeque;
import java.util.ArrayList;
import java.util.Collections;
import java.util.Comparator;
import java.util.Deque;
import java.util.List;
import java.util.Optional;
import java.util.SortedMap;
import java.util.TreeMap;
import org.jspecify.annotations.Nullable;

/**
 * The keys of a simulated cluster at one revision, with etcd's revision semantics. Immutable. A write copies the map of
 * keys, which is cheap because the simulated clients use only a few.
 */
public final class SimulatedKeyStore {

    static final SimulatedKeyStore EMPTY =
            new SimulatedKeyStore(null, 1, new TreeMap<>(), List.of(), 0, new Usage(0, 0), WriteSet.EMPTY);

    /**
     * Byte counts, summed over all revisions.
     *
     * @param obsolete the part of {@code written} that a compaction can free
     */
    public record Usage(long written, long obsolete) {
        Usage plus(long writtenBytes, long obsoleteBytes) {
            return new Usage(written + writtenBytes, obsolete + obsoleteBytes);
        }
    }

    private final @Nullable SimulatedKeyStore previous;
    private final long revision;

    /** Keys must be ASCII, because etcd sorts by bytes and this map by UTF-16 code units. */
    private final SortedMap<String, KeyValue> keys;

    private final List<String> changedKeys;
    private final int hash;
    private final Usage usage;

    /** The {@linkplain AcknowledgedWrite#id IDs} of all client writes up to this revision. */
    private final WriteSet clientWrites;

    private SimulatedKeyStore(
            @Nullable SimulatedKeyStore previous,
            long revision,
            SortedMap<String, KeyValue> keys,
            List<String> changedKeys,
            int hash,
            Usage usage,
            WriteSet clientWrites) {
        this.previous = previous;
        this.revision = revision;
        this.keys = keys;
        this.changedKeys = changedKeys;
        this.hash = hash;
        this.usage = usage;
        this.clientWrites = clientWrites;
    }

    public long revision() {
        return revision;
    }

    /** Returns a hash of all changes up to this revision. */
    int hash() {
        return hash;
    }

    Usage usage() {
        return usage;
    }

    public WriteSet clientWrites() {
        return clientWrites;
    }

    /** Returns the store as it was at an earlier revision. */
    SimulatedKeyStore at(long pastRevision) {
        SimulatedKeyStore store = this;
        while (store.revision > pastRevision && store.previous != null) {
            store = store.previous;
        }
        return store;
    }

    /** Returns the keys that each revision after the given one changed, oldest first. */
    List<List<String>> changesSince(long pastRevision) {
        List<List<String>> changes = new ArrayList<>();
        for (SimulatedKeyStore store = this; store != null && store.revision > pastRevision; store = store.previous) {
            changes.add(store.changedKeys);
        }
        Collections.reverse(changes);
        return changes;
    }

    /** Receives a key that the store's revision has changed, and its position among that revision's changes. */
    interface ChangeVisitor {
        void visit(SimulatedKeyStore store, String key, int index);
    }

    /** Visits all changes, oldest first. */
    void forEachChange(ChangeVisitor visitor) {
        Deque<SimulatedKeyStore> stores = new ArrayDeque<>();
        for (SimulatedKeyStore store = this; store != null; store = store.previous) {
            stores.addFirst(store);
        }
        for (SimulatedKeyStore store : stores) {
            for (int index = 0; index < store.changedKeys.size(); index++) {
                visitor.visit(store, store.changedKeys.get(index), index);
            }
        }
    }

    public Optional<KeyValue> get(String key) {
        return Optional.ofNullable(keys.get(key));
    }

    /** Returns the keys under a prefix, sorted by create revision and then by name. */
    List<KeyValue> list(String prefix) {
        return keys.tailMap(prefix).values().stream()
                .takeWhile(keyValue -> keyValue.key().startsWith(prefix))
                .sorted(Comparator.comparingLong(KeyValue::createRevision))
                .toList();
    }

    boolean matches(Comparison comparison) {
        long actual = get(comparison.key())
                .map(key -> comparison.byCreateRevision() ? key.createRevision() : key.modRevision())
                .orElse(0L);
        return actual == comparison.revision();
    }

    /**
     * Applies all writes in one revision, or returns this store if they change nothing.
     *
     * @param writes must not name a key twice
     */
    SimulatedKeyStore write(List<Write> writes) {
        SortedMap<String, KeyValue> newKeys = new TreeMap<>(keys);
        List<String> changed = new ArrayList<>();
        Usage newUsage = usage;
        for (Write write : writes) {
            KeyValue old = newKeys.remove(write.key());
            if (write.value().isPresent()) {
                long createRevision = old == null ? revision + 1 : old.createRevision();
                KeyValue key =
                        new KeyValue(write.key(), write.value().get(), createRevision, revision + 1, write.lease());
                newKeys.put(write.key(), key);
                newUsage = newUsage.plus(size(key), 0);
            }
            if (old != null) {
                newUsage = newUsage.plus(0, size(old));
            }
            if (old != null || write.value().isPresent()) {
                changed.add(write.key());
            }
        }
        return changed.isEmpty()
                ? this
                : new SimulatedKeyStore(
                        this, revision + 1, newKeys, changed, 31 * hash + writes.hashCode(), newUsage, clientWrites);
    }

    private static long size(KeyValue key) {
        return (long) key.key().length() + key.value().length();
    }

    /** Deletes all keys of a lease in one revision. */
    SimulatedKeyStore deleteLeaseKeys(long lease) {
        return write(keys.values().stream()
                .filter(key -> key.lease() == lease)
                .map(key -> new Write(key.key(), Optional.empty(), 0))
                .toList());
    }

    /**
     * Marks this revision as a client's write.
     *
     * @param padding the size of the additional data that the write represents
     */
    SimulatedKeyStore asClientWrite(int id, Usage padding) {
        return new SimulatedKeyStore(
                previous,
                revision,
                keys,
                changedKeys,
                hash,
                usage.plus(padding.written(), padding.obsolete()),
                clientWrites.with(id));
    }

    /** Advances the revision without changing a key. */
    SimulatedKeyStore bump(long revisions) {
        return new SimulatedKeyStore(this, revision + revisions, keys, List.of(), hash + 1, usage, clientWrites);
    }
}
