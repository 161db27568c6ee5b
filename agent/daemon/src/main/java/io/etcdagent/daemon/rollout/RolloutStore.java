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
    static final int REMEMBERED = 10;

    private static final Duration STATUS_TIME = Duration.ofSeconds(2);

    /** The value of the key that names the newest rollout. */
    @Json
    public record Newest(String id) {}

    private final EtcdFailover etcd;
    private final SharedState shared;
    private final Keys keys;
    private final Duration callTime;

    public RolloutStore(EtcdFailover etcd, SharedState shared, Keys keys, Duration callTime) {
        this.etcd = etcd;
        this.shared = shared;
        this.keys = keys;
        this.callTime = callTime;
    }

    /** @param news called whenever a rollout has changed, or may have; from any thread */
    void listen(Runnable news) {
        shared.addListener(keys.rollouts(), news);
    }

    /** The newest rollout; empty if there never was one. */
    Optional<Rollout> current() throws CoordinationException {
        return current(etcd);
    }

    /** The newest rollout from the cache, which makes almost no calls to etcd while nothing changes. */
    Optional<Rollout> currentKnown() throws CoordinationException {
        return current(shared);
    }

    private Optional<Rollout> current(EtcdFailover asked) throws CoordinationException {
        return CoordinationException.call("the rollout cannot be read", () -> {
            Optional<KeyValue> newest = asked.get(keys.currentRollout(), callTime);
            if (newest.isEmpty()) {
                return Optional.empty();
            }
            String id = VersionedJson.read(newest.get().value(), Newest.class, keys.currentRollout())
                    .id();
            return read(asked.get(keys.rollout(id), callTime));
        });
    }

    private Optional<Rollout> read(Optional<KeyValue> found) throws CoordinationException {
        if (found.isEmpty()) {
            return Optional.empty();
        }
        KeyValue key = found.get();
        return Optional.of(
                VersionedJson.readStrict(key.value(), Rollout.class, key.key()).at(key.modRevision()));
    }

    /** The last rollouts, newest first, without those that cannot be understood. */
    List<Rollout> history() throws CoordinationException {
        List<Rollout> newestFirst = new ArrayList<>();
        for (KeyValue key : oldestFirst()) {
            try {
                read(Optional.of(key)).ifPresent(rollout -> newestFirst.add(0, rollout));
            } catch (CoordinationException e) {
                log.debug("{}", e.getMessage());
            }
        }
        return newestFirst;
    }

    private List<KeyValue> oldestFirst() throws CoordinationException {
        return CoordinationException.call(
                "the rollouts cannot be read",
                () -> etcd.list(keys.rollouts(), callTime).stream()
                        .filter(key -> !key.key().equals(keys.currentRollout()))
                        .toList());
    }

    /** A number that changes whenever a rollout is started: the mod revision of the key that names the newest, or 0. */
    long declarations() throws CoordinationException {
        return CoordinationException.call(
                "the rollout cannot be read",
                () -> etcd.get(keys.currentRollout(), callTime)
                        .map(KeyValue::modRevision)
                        .orElse(0L));
    }

    /**
     * Starts a rollout unless somebody has started another one since the caller saw that the newest is over, which it
     * then stays. Deletes the oldest ones.
     *
     * @param declarations {@link #declarations} as read before the newest rollout
     * @return the rollout as it is now in etcd; empty if somebody started another one first
     */
    Optional<Rollout> declare(Rollout next, long declarations) throws CoordinationException {
        List<KeyValue> old = oldestFirst();
        String unknown = "it is not known whether rollout " + next.id() + " was started; see etcd-agentctl rollout";
        return CoordinationException.call(unknown, () -> {
            Transaction declaration = Transaction.begin().ifModifiedAt(keys.currentRollout(), declarations);
            for (KeyValue forgotten : old.subList(0, Math.max(0, old.size() - REMEMBERED + 1))) {
                declaration = declaration.delete(forgotten.key());
            }
            declaration = declaration
                    .put(keys.rollout(next.id()), VersionedJson.write(next))
                    .put(keys.currentRollout(), VersionedJson.write(new Newest(next.id())));
            Transaction.Outcome outcome = etcd.commit(declaration, callTime);
            return outcome.succeeded()
                    ? Optional.of(next.at(outcome.revision()))
                    : read(etcd.get(keys.rollout(next.id()), callTime));
        });
    }

    /**
     * Writes the new state of a rollout if nobody has changed it since it was read.
     *
     * @return the rollout as it is now in etcd; empty if somebody changed it first
     */
    Optional<Rollout> write(Rollout next) throws CoordinationException {
        String key = keys.rollout(next.id());
        String value = VersionedJson.write(next);
        return CoordinationException.call("the rollout cannot be written", () -> {
            Transaction.Outcome outcome = etcd.commit(
                    Transaction.begin()
                            .ifModifiedAt(key, next.view().revision())
                            .put(key, value),
                    callTime);
            return outcome.succeeded()
                    ? Optional.of(next.at(outcome.revision()))
                    : read(etcd.get(key, callTime).filter(found -> found.value().equals(value)));
        });
    }

    /** The current leader; empty if there is none or no member answers. */
    Optional<MemberId> leader() {
        try {
            return Optional.of(etcd.call(STATUS_TIME, (member, deadline) -> member.status(deadline))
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
                () -> etcd.call(callTime, (member, deadline) -> {
                    member.linearizableRead(deadline);
                    return member.members(deadline);
                }));
    }
}
