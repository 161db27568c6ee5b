package io.etcdagent.daemon.rollout;

import io.avaje.jsonb.Json;
import io.etcdagent.daemon.cluster.coordination.CoordinationException;
import io.etcdagent.daemon.cluster.coordination.FieldRules;
import io.etcdagent.daemon.cluster.coordination.Keys;
import io.etcdagent.daemon.cluster.coordination.SharedState;
import io.etcdagent.daemon.cluster.coordination.StoredFormat;
import io.etcdagent.daemon.cluster.coordination.ValueFormat;
import io.etcdagent.daemon.cluster.coordination.VersionedJson;
import io.etcdagent.daemon.etcd.client.EtcdConnection;
import io.etcdagent.daemon.etcd.client.EtcdException;
import io.etcdagent.daemon.etcd.client.EtcdFailover;
import io.etcdagent.daemon.etcd.client.Transaction;
import io.etcdagent.daemon.etcd.model.KeyValue;
import io.etcdagent.daemon.etcd.model.MemberId;
import io.etcdagent.daemon.etcd.model.MemberList;
import io.etcdagent.daemon.host.time.Time;
import io.etcdagent.protocol.Notice;
import io.etcdagent.protocol.RolloutState;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Optional;

/**
 * Stores rollouts in etcd, with one key per rollout and a pointer key that names the latest one.
 *
 * <p>Invariant: every write is conditional on the revision that was read, so it is idempotent. If the condition fails,
 * the key is read again, because a previous attempt may have succeeded.
 */
public final class RolloutStore {

    /** The number of rollouts kept in etcd, including the current one. */
    static final int HISTORY_SIZE = 10;

    private static final Duration STATUS_TIMEOUT = Duration.ofSeconds(2);

    /** The value of the pointer key. */
    @Json
    public record CurrentPointer(String id) {}

    static final ValueFormat<Rollout> FORMAT =
            ValueFormat.strict(StoredFormat.ROLLOUT, Rollout.class, RolloutValidator::validate);

    private static final ValueFormat<CurrentPointer> POINTER_FORMAT = ValueFormat.strict(
            StoredFormat.CURRENT_ROLLOUT,
            CurrentPointer.class,
            (pointer, name) -> FieldRules.require(
                    "id", FieldRules.isId(pointer.id()) && !pointer.id().equals(name)));

    private final EtcdFailover etcd;
    private final SharedState cache;
    private final Keys keys;
    private final Duration callTimeout;
    private final Time time;

    public RolloutStore(EtcdFailover etcd, SharedState cache, Keys keys, Duration callTimeout, Time time) {
        this.etcd = etcd;
        this.cache = cache;
        this.keys = keys;
        this.callTimeout = callTimeout;
        this.time = time;
    }

    /** Throws if a key under {@link Keys#rollouts} is invalid. */
    public static void validate(Keys keys, KeyValue entry) throws CoordinationException.UnsupportedFormatException {
        if (entry.key().equals(keys.currentRollout())) {
            POINTER_FORMAT.read(entry);
        } else {
            read(entry);
        }
    }

    static Rollout read(KeyValue entry) throws CoordinationException.UnsupportedFormatException {
        return PreviousRolloutFormat.matches(entry) ? PreviousRolloutFormat.read(entry, FORMAT) : FORMAT.read(entry);
    }

    /** Registers a listener that is called, on any thread, whenever a rollout may have changed. */
    void addListener(Runnable listener) {
        cache.addListener(keys.rollouts(), listener);
    }

    /** Returns the latest rollout, or empty if there has never been one. */
    Optional<Rollout> current() throws CoordinationException {
        return current(etcd);
    }

    /** Returns the latest rollout from the cache. This rarely calls etcd unless the rollout has changed. */
    Optional<Rollout> currentCached() throws CoordinationException {
        return current(cache);
    }

    private Optional<Rollout> current(EtcdFailover source) throws CoordinationException {
        return CoordinationException.wrap("Cannot read the rollout", () -> {
            Optional<KeyValue> pointer = source.get(keys.currentRollout(), callTimeout);
            if (pointer.isEmpty()) {
                return Optional.empty();
            }
            String id = POINTER_FORMAT.read(pointer.get()).id();
            Optional<KeyValue> stored = source.get(keys.rollout(id), callTimeout);
            Optional<Rollout> rollout = parse(stored);
            return rollout.filter(Rollout::isActive).isPresent()
                            && PreviousRolloutFormat.needsRemovedFeature(stored.orElseThrow())
                    ? Optional.of(abortUnsupported(rollout.orElseThrow()))
                    : rollout;
        });
    }

    /** Ends a rollout that would become a plain restart at any hour if this agent went on with it, or wrote it back. */
    private Rollout abortUnsupported(Rollout rollout) throws CoordinationException {
        Notice notice =
                Notice.of(rollout.title() + " was aborted: its hook or window needs etcd-agent 0.5.0 on every host.");
        Rollout aborted = rollout.end(RolloutState.ABORTED, notice, time.timestamp());
        return write(aborted)
                .orElseThrow(
                        () -> new CoordinationException("Cannot abort the rollout yet, because it has just changed"));
    }

    /** Returns the rollout with the given ID, or empty if it is not among the recent ones. */
    Optional<Rollout> find(String id) throws CoordinationException {
        if (!FieldRules.isId(id) || keys.rollout(id).equals(keys.currentRollout())) {
            return Optional.empty();
        }
        return CoordinationException.wrap(
                "Cannot read the rollout", () -> parse(etcd.get(keys.rollout(id), callTimeout)));
    }

    private static Optional<Rollout> parse(Optional<KeyValue> stored) throws CoordinationException {
        if (stored.isEmpty()) {
            return Optional.empty();
        }
        KeyValue key = stored.get();
        return Optional.of(read(key).withoutSteps().withRevision(key.modRevision()));
    }

    /**
     * Returns the recent rollouts, latest first, skipping those that cannot be parsed. Unknown fields are omitted, so
     * that idempotency keys in rollouts written by newer agents are still recognized. The results must therefore not be
     * written back.
     */
    List<Rollout> history() throws CoordinationException {
        List<Rollout> rollouts = new ArrayList<>();
        for (KeyValue key : listOldestFirst()) {
            FORMAT.ignoringUnknownFields()
                    .tryRead(key)
                    .ifPresent(rollout -> rollouts.add(0, rollout.withoutSteps().withRevision(key.modRevision())));
        }
        return rollouts;
    }

    private List<KeyValue> listOldestFirst() throws CoordinationException {
        return CoordinationException.wrap(
                "Cannot list the rollouts",
                () -> etcd.list(keys.rollouts(), callTimeout).stream()
                        .filter(key -> !key.key().equals(keys.currentRollout()))
                        .toList());
    }

    /** Returns the mod revision of the pointer key, or 0 if it does not exist. It changes whenever a rollout starts. */
    long pointerRevision() throws CoordinationException {
        return CoordinationException.wrap(
                "Cannot read the rollout",
                () -> etcd.get(keys.currentRollout(), callTimeout)
                        .map(KeyValue::modRevision)
                        .orElse(0L));
    }

    /**
     * Stores a new rollout and deletes the oldest ones, unless another rollout was started concurrently. The caller
     * must have checked that the latest rollout is in a terminal state.
     *
     * @param pointerRevision the result of {@link #pointerRevision}, read before that check
     * @return the stored rollout, or empty if another one was started first
     */
    Optional<Rollout> create(Rollout rollout, long pointerRevision) throws CoordinationException {
        String key = keys.rollout(rollout.id());
        String value = FORMAT.write(key, rollout);
        List<KeyValue> existing = listOldestFirst();
        String errorMessage = "Cannot determine whether the rollout was started";
        return CoordinationException.wrap(errorMessage, () -> {
            Transaction transaction = Transaction.begin().ifModifiedAt(keys.currentRollout(), pointerRevision);
            for (KeyValue expired : existing.subList(0, Math.max(0, existing.size() - HISTORY_SIZE + 1))) {
                transaction = transaction.delete(expired.key());
            }
            transaction = transaction
                    .put(key, value)
                    .put(
                            keys.currentRollout(),
                            VersionedJson.write(StoredFormat.CURRENT_ROLLOUT, new CurrentPointer(rollout.id())));
            Transaction.Outcome outcome = etcd.commit(transaction, callTimeout);
            return outcome.succeeded()
                    ? Optional.of(rollout.withRevision(outcome.revision()))
                    : parse(etcd.get(key, callTimeout));
        });
    }

    /**
     * Writes the rollout unless it was modified after it was read.
     *
     * @return the stored rollout, or empty after a concurrent modification
     */
    Optional<Rollout> write(Rollout rollout) throws CoordinationException {
        String key = keys.rollout(rollout.id());
        String value = VersionedJson.write(StoredFormat.ROLLOUT, rollout);
        return CoordinationException.wrap("Cannot write the rollout", () -> {
            Transaction.Outcome outcome = etcd.commit(
                    Transaction.begin()
                            .ifModifiedAt(key, rollout.view().revision())
                            .put(key, value),
                    callTimeout);
            return outcome.succeeded()
                    ? Optional.of(rollout.withRevision(outcome.revision()))
                    : parse(etcd.get(key, callTimeout)
                            .filter(stored -> stored.value().equals(value)));
        });
    }

    /** Returns the current leader, or empty if there is none or no member responds. */
    Optional<MemberId> leader() {
        try {
            return Optional.of(etcd.call(STATUS_TIMEOUT, EtcdConnection::status).leader())
                    .filter(leader -> !leader.isNone());
        } catch (EtcdException e) {
            return Optional.empty();
        }
    }

    /**
     * Returns the current members. etcd serves the list from local state, so a linearizable read first ensures that the
     * list is not older than any previous read.
     */
    MemberList members() throws CoordinationException {
        return CoordinationException.wrap(
                "Cannot read the member list for the rollout",
                () -> etcd.call(callTimeout, (member, timeout) -> {
                    member.linearizableRead(timeout);
                    return member.members(timeout);
                }));
    }
}
