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

        private Disruption at(Phase next) {
            return new Disruption(
                    operation, kind, clusterId, memberId, memberName, host, next, reason, requestedBy, since);
        }

        /** Whether an explicit stop may have been carried out and no start has ended it. */
        public boolean keepsDown() {
            return kind == OperationKind.STOP && kind.lastsUntilStart(phase);
        }

        /**
         * Whether this belongs to a defragmentation, which never stops etcd: if the member is down, the agent did not
         * stop it.
         */
        public boolean neverStops() {
            return kind == OperationKind.DEFRAGMENT;
        }

        /** Describes in one line which member is down, since when, why, and who requested it. */
        public String describe() {
            return memberName + " (" + memberId + ") on " + host + what() + since
                    + ", phase "
                    + phase.wireName() + ", requested by " + requestedBy + (reason.isEmpty() ? "" : ": " + reason)
                    + " (operation " + operation + ")";
        }

        private String what() {
            if (neverStops()) {
                return " may not answer because of a defragmentation since ";
            }
            if (kind == OperationKind.REBOOT_LOCK) {
                return " may have been down for a reboot since ";
            }
            return keepsDown() ? " has been kept down on purpose since " : " may have been down on purpose since ";
        }
    }

    /**
     * The record as it was read.
     *
     * @param token its create revision, which distinguishes it from any other record
     * @param modRevision the revision of its newest write
     */
    public record Standing(Disruption disruption, long token, long modRevision) {

        private boolean isOf(Disruption owner) {
            return disruption.operation().equals(owner.operation());
        }
    }

    private final EtcdFailover etcd;
    private final Keys keys;
    private final Duration callTime;

    public DisruptionRecord(EtcdFailover etcd, Keys keys, Duration callTime) {
        this.etcd = etcd;
        this.keys = keys;
        this.callTime = callTime;
    }

    /** Reads the record; empty if there is none. Throws if this agent cannot understand it. */
    public Optional<Standing> read() throws CoordinationException {
        String what = "the disruption record " + keys.disruption();
        Optional<KeyValue> found =
                CoordinationException.ask(what + " cannot be read", () -> etcd.get(keys.disruption(), callTime));
        if (found.isEmpty()) {
            return Optional.empty();
        }
        KeyValue key = found.get();
        Disruption disruption = VersionedJson.readStrictly(key.value(), Disruption.class, what);
        return Optional.of(new Standing(disruption, key.createRevision(), key.modRevision()));
    }

    /**
     * Writes the record, in a transaction that succeeds only if this operation still has its place in the queue for the
     * restart lock, and if there is no record yet.
     *
     * @throws CoordinationException if it was not written, or if that is not known
     */
    public Standing mark(RestartLock.Place place, Disruption disruption) throws CoordinationException {
        Transaction guard = Transaction.begin()
                .ifCreatedAt(place.key(), place.createRevision())
                .ifAbsent(keys.disruption());
        Standing now = write(guard, disruption, "written")
                .orElseThrow(() -> new CoordinationException(
                        "the disruption record was not written: the restart lock was lost; nothing was stopped"));
        if (!now.isOf(disruption)) {
            throw new CoordinationException(
                    "there is another disruption record: " + now.disruption().describe() + "; nothing was stopped");
        }
        return now;
    }

    /** Writes the next phase into our record, unless somebody has changed it since our last write. */
    public Standing advance(Standing ours, Phase next) throws CoordinationException {
        Standing now = write(unchanged(ours), ours.disruption().at(next), "updated")
                .filter(standing -> standing.token() == ours.token())
                .orElseThrow(() -> gone(ours));
        if (now.disruption().phase() != next) {
            throw changed(ours, "");
        }
        return now;
    }

    /**
     * Gives the record to another operation on the same member, so that there is no moment without a record. Its token
     * stays the same.
     */
    public Standing takeOver(Standing earlier, Disruption disruption) throws CoordinationException {
        return write(unchanged(earlier), disruption, "taken over")
                .filter(standing -> standing.isOf(disruption))
                .orElseThrow(() -> changed(earlier, ", so it was not taken over"));
    }

    /**
     * Reads our record again. A write without an answer may have taken effect, and then its revision is newer than the
     * one that we know.
     */
    public Standing reread(Standing ours) throws CoordinationException {
        return read().filter(now -> now.token() == ours.token()).orElseThrow(() -> gone(ours));
    }

    /** Removes the record with that token. No effect if it is gone. */
    public void clear(long token) throws CoordinationException {
        Transaction removal =
                Transaction.begin().ifCreatedAt(keys.disruption(), token).delete(keys.disruption());
        if (commit(removal, "removed").filter(left -> left.token() == token).isPresent()) {
            throw new CoordinationException("the disruption record " + keys.disruption() + " was not removed");
        }
    }

    private Transaction unchanged(Standing known) {
        return Transaction.begin().ifModifiedAt(keys.disruption(), known.modRevision());
    }

    private Optional<Standing> write(Transaction guard, Disruption disruption, String what)
            throws CoordinationException {
        return commit(guard.put(keys.disruption(), VersionedJson.write(disruption)), what);
    }

    /** Commits the transaction, then reads the record. */
    private Optional<Standing> commit(Transaction transaction, String what) throws CoordinationException {
        CoordinationException.ask(
                "the disruption record could not be " + what, () -> etcd.commit(transaction, callTime));
        return read();
    }

    private static CoordinationException gone(Standing ours) {
        return new CoordinationException("the disruption record of operation "
                + ours.disruption().operation() + " is gone: somebody removed it");
    }

    private static CoordinationException changed(Standing known, String more) {
        return new CoordinationException("the disruption record of operation "
                + known.disruption().operation() + " was changed by somebody else" + more);
    }
}
