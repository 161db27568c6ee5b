package io.etcdagent.daemon.rollout;

import io.avaje.jsonb.Json;
import io.etcdagent.daemon.coordination.CoordinationException;
import io.etcdagent.daemon.coordination.Keys;
import io.etcdagent.daemon.coordination.SharedState;
import io.etcdagent.daemon.coordination.VersionedJson;
import io.etcdagent.daemon.etcd.EtcdException;
import io.etcdagent.daemon.etcd.EtcdFailover;
import io.etcdagent.daemon.etcd.KeyValue;
import io.etcdagent.daemon.etcd.MemberId;
import io.etcdagent.daemon.etcd.MemberList;
import io.etcdagent.daemon.etcd.Transaction;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Optional;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Stores the rollouts in etcd: each has its own key, and one more key names the newest. Also reads the cluster's leader
 * and members for them.
 *
 * <p>Invariant: every write depends on the revision that was read before, so sending it twice has the same effect as
 * sending it once. If etcd reports that the condition failed, the key is read again, because an earlier attempt may
 * have made the write.
 */
public final class RolloutStore {

    private static final Logger log = LoggerFactory.getLogger(RolloutStore.class);

    /** How many rollouts are kept in etcd, including the current one. */
    static final int HISTORY_SIZE = 10;

    private static final Duration STATUS_TIMEOUT = Duration.ofSeconds(2);

    /** The value of the key that names the newest rollout. */
    @Json
    public record CurrentPointer(String id) {}

    private final EtcdFailover etcd;
    private final SharedState cache;
    private final Keys keys;
    private final Duration callTimeout;

    public RolloutStore(EtcdFailover etcd, SharedState cache, Keys keys, Duration callTimeout) {
        this.etcd = etcd;
        this.cache = cache;
        this.keys = keys;
        this.callTimeout = callTimeout;
    }

    /** @param listener called whenever a rollout has changed, or may have; from any thread */
    void addListener(Runnable listener) {
        cache.addListener(keys.rollouts(), listener);
    }

    /** The newest rollout; empty if there never was one. */
    Optional<Rollout> current() throws CoordinationException {
        return current(etcd);
    }

    /** The newest rollout from the cache, which makes almost no calls to etcd while nothing changes. */
    Optional<Rollout> currentCached() throws CoordinationException {
        return current(cache);
    }

    private Optional<Rollout> current(EtcdFailover source) throws CoordinationException {
        return CoordinationException.call("the rollout cannot be read", () -> {
            Optional<KeyValue> pointer = source.get(keys.currentRollout(), callTimeout);
            if (pointer.isEmpty()) {
                return Optional.empty();
            }
            String id = VersionedJson.read(pointer.get().value(), CurrentPointer.class, keys.currentRollout())
                    .id();
            return parse(source.get(keys.rollout(id), callTimeout));
        });
    }

    private Optional<Rollout> parse(Optional<KeyValue> stored) throws CoordinationException {
        if (stored.isEmpty()) {
            return Optional.empty();
        }
        KeyValue key = stored.get();
        return Optional.of(
                VersionedJson.readStrict(key.value(), Rollout.class, key.key()).withRevision(key.modRevision()));
    }

    /** The last rollouts, newest first, without those that cannot be understood. */
    List<Rollout> history() throws CoordinationException {
        List<Rollout> rollouts = new ArrayList<>();
        for (KeyValue key : listOldestFirst()) {
            try {
                parse(Optional.of(key)).ifPresent(rollout -> rollouts.add(0, rollout));
            } catch (CoordinationException e) {
                log.debug("{}", e.getMessage());
            }
        }
        return rollouts;
    }

    private List<KeyValue> listOldestFirst() throws CoordinationException {
        return CoordinationException.call(
                "the rollouts cannot be read",
                () -> etcd.list(keys.rollouts(), callTimeout).stream()
                        .filter(key -> !key.key().equals(keys.currentRollout()))
                        .toList());
    }

    /** A number that changes whenever a rollout is started: the mod revision of the key that names the newest, or 0. */
    long pointerRevision() throws CoordinationException {
        return CoordinationException.call(
                "the rollout cannot be read",
                () -> etcd.get(keys.currentRollout(), callTimeout)
                        .map(KeyValue::modRevision)
                        .orElse(0L));
    }

    /**
     * Starts a rollout unless somebody has started another one since the caller saw that the newest is over, which it
     * then stays. Deletes the oldest ones.
     *
     * @param pointerRevision {@link #pointerRevision} as read before the newest rollout
     * @return the rollout as it is now in etcd; empty if somebody started another one first
     */
    Optional<Rollout> create(Rollout rollout, long pointerRevision) throws CoordinationException {
        List<KeyValue> existing = listOldestFirst();
        String errorMessage =
                "it is not known whether rollout " + rollout.id() + " was started; see etcd-agentctl rollout";
        return CoordinationException.call(errorMessage, () -> {
            Transaction transaction = Transaction.begin().ifModifiedAt(keys.currentRollout(), pointerRevision);
            for (KeyValue expired : existing.subList(0, Math.max(0, existing.size() - HISTORY_SIZE + 1))) {
                transaction = transaction.delete(expired.key());
            }
            transaction = transaction
                    .put(keys.rollout(rollout.id()), VersionedJson.write(rollout))
                    .put(keys.currentRollout(), VersionedJson.write(new CurrentPointer(rollout.id())));
            Transaction.Outcome outcome = etcd.commit(transaction, callTimeout);
            return outcome.succeeded()
                    ? Optional.of(rollout.withRevision(outcome.revision()))
                    : parse(etcd.get(keys.rollout(rollout.id()), callTimeout));
        });
    }

    /**
     * Writes the new state of a rollout if nobody has changed it since it was read.
     *
     * @return the rollout as it is now in etcd; empty if somebody changed it first
     */
    Optional<Rollout> write(Rollout rollout) throws CoordinationException {
        String key = keys.rollout(rollout.id());
        String value = VersionedJson.write(rollout);
        return CoordinationException.call("the rollout cannot be written", () -> {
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

    /** The current leader; empty if there is none or no member answers. */
    Optional<MemberId> leader() {
        try {
            return Optional.of(etcd.call(STATUS_TIMEOUT, (member, deadline) -> member.status(deadline))
                            .leader())
                    .filter(leader -> !leader.isNone());
        } catch (EtcdException e) {
            return Optional.empty();
        }
    }

    /**
     * The current members. etcd returns the list that the member in question has applied. The linearizable read before
     * that makes sure that the list is not older than anything that was read here before.
     */
    MemberList members() throws CoordinationException {
        return CoordinationException.call(
                "the cluster's members cannot be compared with those of the rollout",
                () -> etcd.call(callTimeout, (member, deadline) -> {
                    member.linearizableRead(deadline);
                    return member.members(deadline);
                }));
    }
}
