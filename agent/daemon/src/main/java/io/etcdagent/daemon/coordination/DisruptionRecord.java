package io.etcdagent.daemon.coordination;

import io.avaje.jsonb.Json;
import io.etcdagent.daemon.etcd.EtcdFailover;
import io.etcdagent.daemon.etcd.KeyValue;
import io.etcdagent.daemon.etcd.Transaction;
import io.etcdagent.protocol.OperationKind;
import io.etcdagent.protocol.Phase;
import java.time.Duration;
import java.util.Optional;

/**
 * The key in etcd that says which member is down on purpose. There is only one, and while it exists no other agent
 * stops a member. It has no lease, because it must remain when its owner is paused, cut off or killed.
 *
 * <p>Each write has a condition, and the record is read afterwards to see whether the write took effect. A condition
 * can also fail because an earlier attempt of the same write succeeded and its answer was lost.
 */
public final class DisruptionRecord {

    /**
     * Says which member may be down or unresponsive on purpose. An operation that waits for the restart lock also
     * writes this into its place in the queue.
     *
     * @param operation the ID of the operation that owns the record
     * @param phase the phase that the operation was about to begin
     * @param since ISO 8601, for people
     */
    @Json
    public record Disruption(
            String operation,
            OperationKind kind,
            String clusterId,
            String memberId,
            String memberName,
            String host,
            Phase phase,
            String reason,
            String requestedBy,
            String since) {

        private Disruption withPhase(Phase next) {
            return new Disruption(
                    operation, kind, clusterId, memberId, memberName, host, next, reason, requestedBy, since);
        }

        /** Whether an explicit stop may have been carried out and no start has ended it. */
        public boolean keepsMemberDown() {
            return kind == OperationKind.STOP && PhaseRules.needsExplicitStart(kind, phase);
        }

        /**
         * Whether this belongs to a defragmentation, which never stops etcd: if the member is down, the agent did not
         * stop it.
         */
        public boolean leavesEtcdRunning() {
            return kind == OperationKind.DEFRAGMENT;
        }

        /** Describes in one line which member is down, since when, why, and who requested it. */
        public String describe() {
            return memberName + " (" + memberId + ") on " + host + describeState() + since
                    + ", phase "
                    + phase.wireName() + ", requested by " + requestedBy + (reason.isEmpty() ? "" : ": " + reason)
                    + " (operation " + operation + ")";
        }

        private String describeState() {
            if (leavesEtcdRunning()) {
                return " may not answer because of a defragmentation since ";
            }
            if (kind == OperationKind.REBOOT_LOCK) {
                return " may have been down for a reboot since ";
            }
            return keepsMemberDown()
                    ? " has been kept down on purpose since "
                    : " may have been down on purpose since ";
        }
    }

    /**
     * The record as it was read.
     *
     * @param token its create revision, which distinguishes it from any other record
     * @param modRevision the revision of its newest write
     */
    public record StoredDisruption(Disruption disruption, long token, long modRevision) {

        private boolean isOwnedBy(Disruption owner) {
            return disruption.operation().equals(owner.operation());
        }
    }

    private final EtcdFailover etcd;
    private final Keys keys;
    private final Duration callTimeout;

    public DisruptionRecord(EtcdFailover etcd, Keys keys, Duration callTimeout) {
        this.etcd = etcd;
        this.keys = keys;
        this.callTimeout = callTimeout;
    }

    /** Reads the record; empty if there is none. Throws if this agent cannot understand it. */
    public Optional<StoredDisruption> read() throws CoordinationException {
        String description = "the disruption record " + keys.disruption();
        Optional<KeyValue> entry = CoordinationException.call(
                description + " cannot be read", () -> etcd.get(keys.disruption(), callTimeout));
        if (entry.isEmpty()) {
            return Optional.empty();
        }
        KeyValue keyValue = entry.get();
        Disruption disruption = VersionedJson.readStrict(keyValue.value(), Disruption.class, description);
        return Optional.of(new StoredDisruption(disruption, keyValue.createRevision(), keyValue.modRevision()));
    }

    /**
     * Writes the record, in a transaction that succeeds only if this operation still has its place in the queue for the
     * restart lock, and if there is no record yet.
     *
     * @throws CoordinationException if it was not written, or if that is not known
     */
    public StoredDisruption create(RestartLock.LockKey lockKey, Disruption disruption) throws CoordinationException {
        Transaction guard = Transaction.begin()
                .ifCreatedAt(lockKey.key(), lockKey.createRevision())
                .ifAbsent(keys.disruption());
        StoredDisruption current = write(guard, disruption, "written")
                .orElseThrow(() -> new CoordinationException(
                        "the disruption record was not written: the restart lock was lost; nothing was stopped"));
        if (!current.isOwnedBy(disruption)) {
            throw new CoordinationException("there is another disruption record: "
                    + current.disruption().describe() + "; nothing was stopped");
        }
        return current;
    }

    /** Writes the next phase into our record, unless somebody has changed it since our last write. */
    public StoredDisruption advance(StoredDisruption owned, Phase next) throws CoordinationException {
        StoredDisruption current = write(ifUnchanged(owned), owned.disruption().withPhase(next), "updated")
                .filter(stored -> stored.token() == owned.token())
                .orElseThrow(() -> removedException(owned));
        if (current.disruption().phase() != next) {
            throw modifiedException(owned, "");
        }
        return current;
    }

    /**
     * Gives the record to another operation on the same member, so that there is no moment without a record. Its token
     * stays the same.
     */
    public StoredDisruption takeOver(StoredDisruption previous, Disruption disruption) throws CoordinationException {
        return write(ifUnchanged(previous), disruption, "taken over")
                .filter(stored -> stored.isOwnedBy(disruption))
                .orElseThrow(() -> modifiedException(previous, ", so it was not taken over"));
    }

    /**
     * Reads our record again. A write without an answer may have taken effect, and then its revision is newer than the
     * one that we know.
     */
    public StoredDisruption reread(StoredDisruption owned) throws CoordinationException {
        return read().filter(current -> current.token() == owned.token()).orElseThrow(() -> removedException(owned));
    }

    /** Removes the record with that token. No effect if it is gone. */
    public void clear(long token) throws CoordinationException {
        Transaction removal =
                Transaction.begin().ifCreatedAt(keys.disruption(), token).delete(keys.disruption());
        if (commit(removal, "removed")
                .filter(remaining -> remaining.token() == token)
                .isPresent()) {
            throw new CoordinationException("the disruption record " + keys.disruption() + " was not removed");
        }
    }

    private Transaction ifUnchanged(StoredDisruption expected) {
        return Transaction.begin().ifModifiedAt(keys.disruption(), expected.modRevision());
    }

    private Optional<StoredDisruption> write(Transaction guard, Disruption disruption, String action)
            throws CoordinationException {
        return commit(guard.put(keys.disruption(), VersionedJson.write(disruption)), action);
    }

    /** Commits the transaction, then reads the record. */
    private Optional<StoredDisruption> commit(Transaction transaction, String action) throws CoordinationException {
        CoordinationException.call(
                "the disruption record could not be " + action, () -> etcd.commit(transaction, callTimeout));
        return read();
    }

    private static CoordinationException removedException(StoredDisruption owned) {
        return new CoordinationException("the disruption record of operation "
                + owned.disruption().operation() + " is gone: somebody removed it");
    }

    private static CoordinationException modifiedException(StoredDisruption expected, String more) {
        return new CoordinationException("the disruption record of operation "
                + expected.disruption().operation() + " was changed by somebody else" + more);
    }
}
