package io.etcdagent.daemon.cluster.rollback;

import static io.etcdagent.daemon.cluster.coordination.FieldRules.require;

import io.etcdagent.daemon.cluster.coordination.CoordinationException.UnsupportedFormatException;
import io.etcdagent.daemon.cluster.coordination.FieldRules;
import io.etcdagent.daemon.cluster.coordination.StoredFormat;
import io.etcdagent.daemon.cluster.coordination.ValueFormat;
import io.etcdagent.daemon.cluster.coordination.VersionedJson;
import io.etcdagent.daemon.cluster.view.HealthObservation;
import io.etcdagent.daemon.cluster.view.HighWaterMarks;
import io.etcdagent.daemon.cluster.view.HighWaterMarks.Acceptance;
import io.etcdagent.daemon.cluster.view.HighWaterMarks.Loss;
import io.etcdagent.daemon.cluster.view.HighWaterMarks.PersistedState;
import io.etcdagent.daemon.etcd.client.EtcdConnections;
import io.etcdagent.daemon.etcd.client.EtcdException;
import io.etcdagent.daemon.etcd.client.EtcdFailover;
import io.etcdagent.daemon.etcd.client.Transaction;
import io.etcdagent.daemon.etcd.model.KeyValue;
import io.etcdagent.daemon.etcd.model.MemberId;
import io.etcdagent.daemon.etcd.model.MemberList;
import io.etcdagent.daemon.host.time.Deadline;
import io.etcdagent.daemon.host.time.Time;
import java.net.URI;
import java.time.Duration;
import java.time.Instant;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Optional;
import java.util.Set;
import java.util.TreeMap;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Reads and publishes the agents' high-water records in etcd, and reads the operator's acceptance. Any etcd client can
 * write these keys, so every value is validated. Thread-safe, except for {@link #publish}.
 */
public final class HighWaterRecords {

    private static final Logger log = LoggerFactory.getLogger(HighWaterRecords.class);

    private static final Duration PUBLISH_INTERVAL = Duration.ofMinutes(1);

    /** Timeout of a call to a specific member. */
    static final Duration CALL_TIMEOUT = Duration.ofSeconds(2);

    /** Timeout of a request that may fail over between members. */
    private static final Duration REQUEST_TIMEOUT = Duration.ofSeconds(5);

    /**
     * How far the generation of an acceptance may be ahead of the local clock. Without a limit, a forged acceptance
     * could use the maximum generation and block all later acceptances.
     */
    private static final Duration MAX_GENERATION_LEAD = Duration.ofDays(10 * 365);

    private static final String ACCEPTANCE_NAME = "accepted";

    /**
     * The agents' records in one cluster.
     *
     * @param obsolete the records of members that are no longer listed
     * @param unsupportedKeys the records that a newer agent may have written
     */
    record Records(Map<MemberId, PersistedState> current, List<KeyValue> obsolete, List<String> unsupportedKeys) {}

    private final EtcdConnections connections;
    private final String keyPrefix;
    private final Time time;
    private Deadline nextPublish;

    HighWaterRecords(EtcdConnections connections, String keyPrefix, Time time) {
        this.connections = connections;
        this.keyPrefix = keyPrefix;
        this.time = time;
        this.nextPublish = time.after(Duration.ZERO);
    }

    String keyPrefix() {
        return keyPrefix;
    }

    String acceptanceKey() {
        return keyPrefix + ACCEPTANCE_NAME;
    }

    String key(MemberId id) {
        return keyPrefix + id.hex();
    }

    Optional<Acceptance> readAcceptance(URI endpoint) {
        try {
            return connections.get(endpoint).get(acceptanceKey(), CALL_TIMEOUT).flatMap(this::parseAcceptance);
        } catch (EtcdException e) {
            log.debug("Cannot read {}: {}", acceptanceKey(), e.getMessage());
            return Optional.empty();
        }
    }

    /** Parses an acceptance, returning empty if it is invalid. */
    Optional<Acceptance> parseAcceptance(KeyValue entry) {
        return acceptanceFormat(time.now()).tryRead(entry);
    }

    Optional<Acceptance> findAcceptance(List<KeyValue> entries) {
        return findEntry(entries, acceptanceKey()).flatMap(this::parseAcceptance);
    }

    private static boolean isValidGeneration(long generation, Instant now) {
        return generation > 0 && generation <= now.plus(MAX_GENERATION_LEAD).toEpochMilli();
    }

    private static ValueFormat<PersistedState> recordFormat(Instant now) {
        return ValueFormat.strict(
                StoredFormat.HIGH_WATER_RECORD,
                PersistedState.class,
                (value, name) -> validateRecord(value, name, now));
    }

    private static void validateRecord(PersistedState state, String name, Instant now)
            throws FieldRules.InvalidFieldException {
        require("clusterId", FieldRules.isHexId(state.clusterId()));
        require("memberId", FieldRules.isHexId(name) && name.equals(state.memberId()));
        require("invocationId", FieldRules.isLine(state.invocationId()));
        require("localMark", FieldRules.isLine(state.localMark().observedAt()));
        require("rollbacks", state.rollbacks().stream().allMatch(Loss::isValid));
        require("lostWrites", state.lostWrites() == null || state.lostWrites().isValid());
        require(
                "acceptance",
                state.acceptance() == null
                        || isValidGeneration(state.acceptance().generation(), now));
    }

    private static ValueFormat<Acceptance> acceptanceFormat(Instant now) {
        return ValueFormat.strict(StoredFormat.ROLLBACK_ACCEPTANCE, Acceptance.class, (value, name) -> {
            require("generation", isValidGeneration(value.generation(), now));
            require("clusterId", FieldRules.isHexId(value.clusterId()));
            require("previousClusterId", FieldRules.isHexId(value.previousClusterId()));
            require("members", value.members().stream().allMatch(FieldRules::isHexId));
            require("acceptedBy", FieldRules.isLine(value.acceptedBy()));
            require("reason", FieldRules.isReason(value.reason()));
        });
    }

    /** Throws if a key under the prefix of the high-water records is invalid. */
    public static void validate(String keyPrefix, KeyValue entry, Instant now) throws UnsupportedFormatException {
        if (entry.key().equals(keyPrefix + ACCEPTANCE_NAME)) {
            acceptanceFormat(now).read(entry);
        } else {
            recordFormat(now).read(entry);
        }
    }

    Records parseRecords(List<KeyValue> entries, MemberList list, @Nullable Acceptance accepted) {
        ValueFormat<PersistedState> format = recordFormat(time.now());
        Records records = new Records(new TreeMap<>(), new ArrayList<>(), new ArrayList<>());
        for (KeyValue entry : entries) {
            String name = entry.key().substring(keyPrefix.length());
            if (!FieldRules.isHexId(name)) {
                continue;
            }
            if (format.isPossiblyNewer(entry)) {
                records.unsupportedKeys().add(entry.key());
            }
            PersistedState record =
                    format.ignoringUnknownFields().tryRead(entry).orElse(null);
            if (record == null) {
                continue;
            }
            MemberId id = MemberId.parse(name);
            boolean current = record.clusterId().equals(list.clusterId().hex())
                    && !(accepted != null && accepted.members().contains(id.hex()) && predates(record, accepted));
            // The record of a removed member may be the only evidence of lost writes.
            if (list.find(id).isEmpty()
                    && !(current && unacceptedLostWrites(record, accepted).isPresent())) {
                records.obsolete().add(entry);
            } else if (current) {
                records.current().put(id, record);
            }
        }
        return records;
    }

    /** Reads all keys under the prefix, or only the essential keys if the response is too large. */
    List<KeyValue> readEntries(Set<String> essentialKeys, EtcdFailover etcd) throws EtcdException {
        try {
            return etcd.list(keyPrefix, REQUEST_TIMEOUT);
        } catch (EtcdException e) {
            if (e.kind() != EtcdException.Kind.TOO_LARGE) {
                throw e;
            }
        }
        List<KeyValue> entries = new ArrayList<>();
        for (String key : essentialKeys) {
            etcd.get(key, REQUEST_TIMEOUT).ifPresent(entries::add);
        }
        return entries;
    }

    private static Optional<KeyValue> findEntry(List<KeyValue> entries, String key) {
        return entries.stream().filter(entry -> entry.key().equals(key)).findFirst();
    }

    /**
     * Deletes the record of a replaced member. Requires a confirmed member list, because if the member still exists,
     * its agent would recreate the record.
     */
    static void deleteRecord(KeyValue entry, HealthObservation observation, EtcdFailover etcd) throws EtcdException {
        if (!observation.cluster().isListUnconfirmed()) {
            etcd.commit(
                    Transaction.begin()
                            .ifModifiedAt(entry.key(), entry.modRevision())
                            .delete(entry.key()),
                    REQUEST_TIMEOUT);
        }
    }

    static Optional<Loss> reportedRollback(MemberId id, PersistedState record) {
        return record.rollbacks().stream()
                .filter(loss -> loss.memberId().equals(id.hex()))
                .findFirst();
    }

    static Optional<Loss> unacceptedLostWrites(PersistedState record, @Nullable Acceptance accepted) {
        return predates(record, accepted) ? Optional.empty() : Optional.ofNullable(record.lostWrites());
    }

    private static boolean predates(PersistedState record, @Nullable Acceptance accepted) {
        return accepted != null && record.generation() < accepted.generation();
    }

    /**
     * Publishes new findings immediately and an advanced mark periodically. An invalid record is not overwritten,
     * because a newer agent may have written it.
     *
     * @param published the member's valid record among the entries, or {@link PersistedState#EMPTY}
     */
    void publish(
            MemberId id, PersistedState current, PersistedState published, List<KeyValue> entries, EtcdFailover etcd)
            throws EtcdException {
        Optional<KeyValue> localEntry = findEntry(entries, key(id));
        if (localEntry.isPresent()
                && recordFormat(time.now()).tryRead(localEntry.get()).isEmpty()) {
            return;
        }
        boolean findingsChanged = !current.rollbacks().equals(published.rollbacks())
                || !Objects.equals(current.lostWrites(), published.lostWrites())
                || current.generation() > published.generation();
        boolean markAdvanced = !Objects.equals(current.invocationId(), published.invocationId())
                || current.localMark().term() != published.localMark().term()
                || current.localMark().index() - published.localMark().index() >= HighWaterMarks.MIN_PUBLISH_DELTA;
        if (!findingsChanged && !(markAdvanced && nextPublish.isExpired())) {
            return;
        }
        nextPublish = time.after(PUBLISH_INTERVAL);
        Transaction guard = Transaction.begin()
                .ifModifiedAt(key(id), localEntry.map(KeyValue::modRevision).orElse(0L));
        // On a conflict, the next check retries with the new record.
        etcd.commit(guard.put(key(id), VersionedJson.write(StoredFormat.HIGH_WATER_RECORD, current)), REQUEST_TIMEOUT);
    }
}
