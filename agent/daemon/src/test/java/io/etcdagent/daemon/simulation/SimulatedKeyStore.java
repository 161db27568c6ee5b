package io.etcdagent.daemon.simulation;

import io.etcdagent.daemon.etcd.EtcdException.Kind;
import io.etcdagent.daemon.etcd.KeyValue;
import io.etcdagent.daemon.etcd.Transaction;
import io.etcdagent.daemon.etcd.Transaction.Comparison;
import io.etcdagent.daemon.etcd.Transaction.Write;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.List;
import java.util.Optional;
import java.util.SortedMap;
import java.util.TreeMap;
import java.util.function.Consumer;
import java.util.function.LongPredicate;

/** The committed key-value state of a simulated cluster, with etcd's revision semantics. */
final class SimulatedKeyStore {

    /** Thrown when etcd rejects a request without changing anything. The messages match those of a real etcd. */
    static final class RejectedException extends Exception {
        private static final long serialVersionUID = 1;

        private final Kind kind;

        RejectedException(Kind kind, String message) {
            super("etcdserver: " + message, null, false, false);
            this.kind = kind;
        }

        Kind kind() {
            return kind;
        }
    }

    private final Consumer<List<String>> changeListener;

    /** Keys must be ASCII, because etcd sorts by bytes and this map by UTF-16 code units. */
    private final SortedMap<String, KeyValue> keys = new TreeMap<>();

    private long revision = 1;

    /** Creates a store that passes the keys changed by each revision to {@code changeListener}. */
    SimulatedKeyStore(Consumer<List<String>> changeListener) {
        this.changeListener = changeListener;
    }

    long revision() {
        return revision;
    }

    Optional<KeyValue> get(String key) {
        return Optional.ofNullable(keys.get(key));
    }

    /** Returns the keys under a prefix, sorted by create revision and then by name. */
    List<KeyValue> list(String prefix) {
        return keys.tailMap(prefix).values().stream()
                .takeWhile(keyValue -> keyValue.key().startsWith(prefix))
                .sorted(Comparator.comparingLong(KeyValue::createRevision))
                .toList();
    }

    /**
     * Applies all writes in one revision if all comparisons match.
     *
     * @param transaction must not write a key twice
     */
    Transaction.Outcome commit(Transaction transaction, LongPredicate leaseExists) throws RejectedException {
        if (!transaction.comparisons().stream().allMatch(this::matches)) {
            return new Transaction.Outcome(false, revision);
        }
        for (Write write : transaction.writes()) {
            if (write.lease() != 0 && !leaseExists.test(write.lease())) {
                throw new RejectedException(Kind.NOT_FOUND, "requested lease not found");
            }
        }
        write(transaction.writes());
        return new Transaction.Outcome(true, revision);
    }

    private boolean matches(Comparison comparison) {
        long actual = get(comparison.key())
                .map(key -> comparison.byCreateRevision() ? key.createRevision() : key.modRevision())
                .orElse(0L);
        return actual == comparison.revision();
    }

    private void write(List<Write> writes) {
        List<String> changedKeys = new ArrayList<>();
        long nextRevision = revision + 1;
        for (Write write : writes) {
            String key = write.key();
            if (write.value().isPresent()) {
                String value = write.value().get();
                long createRevision = get(key).map(KeyValue::createRevision).orElse(nextRevision);
                keys.put(key, new KeyValue(key, value, createRevision, nextRevision, write.lease()));
                changedKeys.add(key);
            } else if (keys.remove(key) != null) {
                changedKeys.add(key);
            }
        }
        if (!changedKeys.isEmpty()) {
            revision = nextRevision;
            changeListener.accept(changedKeys);
        }
    }

    /** Deletes all keys of a lease in one revision. */
    void deleteLeaseKeys(long lease) {
        write(keys.values().stream()
                .filter(key -> key.lease() == lease)
                .map(key -> new Write(key.key(), Optional.empty(), 0))
                .toList());
    }
}
