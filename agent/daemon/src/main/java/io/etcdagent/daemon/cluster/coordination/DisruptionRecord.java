package io.etcdagent.daemon.cluster.coordination;

import static io.etcdagent.daemon.cluster.coordination.FieldRules.require;

import io.avaje.jsonb.Json;
import io.etcdagent.daemon.cluster.coordination.CoordinationException.ContentionException;
import io.etcdagent.daemon.etcd.client.EtcdException;
import io.etcdagent.daemon.etcd.client.EtcdFailover;
import io.etcdagent.daemon.etcd.client.Transaction;
import io.etcdagent.daemon.etcd.model.KeyValue;
import io.etcdagent.daemon.etcd.model.Member;
import io.etcdagent.daemon.etcd.model.MemberId;
import io.etcdagent.daemon.etcd.model.MemberList;
import io.etcdagent.protocol.GateId;
import io.etcdagent.protocol.LockView.DisruptionView;
import io.etcdagent.protocol.OperationKind;
import io.etcdagent.protocol.Phase;
import java.time.DateTimeException;
import java.time.Duration;
import java.time.Instant;
import java.util.Optional;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * The etcd key that records which member is down for maintenance. While it exists, no other agent stops a member. It
 * has no lease, because it must persist even if its owner is paused, partitioned or killed.
 *
 * <p>Every write is conditional and is followed by a read to determine its outcome, because a condition also fails if
 * an earlier attempt of the same write succeeded but its response was lost.
 */
public final class DisruptionRecord {

    /** How long a reboot may take before the loss of its host is considered. The client of a list waits as long. */
    private static final Duration REBOOT_TIMEOUT = Duration.ofMinutes(10);

    /**
     * Describes planned downtime of a member. Also used as the value of an operation's key in the restart lock queue.
     *
     * @param operation the ID of the operation that owns the record
     * @param kind what the other agents need to know of the operation; see {@code OperationCheckpoint.recordedKind}
     * @param phase the phase that the operation was about to start
     * @param since an ISO 8601 timestamp, for display only
     * @param ownerTask what the client that has stopped the member is running, for as long as that client lives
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
            String since,
            @Nullable String ownerTask) {

        public Disruption withOwnerTask(@Nullable String task) {
            return new Disruption(
                    operation, kind, clusterId, memberId, memberName, host, phase, reason, requestedBy, since, task);
        }

        /** Returns what the owner is running, if the member is still stopped for that. */
        public Optional<String> findLiveOwnerTask() {
            return Optional.ofNullable(ownerTask).filter(task -> state() == MemberState.STOPPED);
        }

        /**
         * Returns whether a reboot that began with this record would still be normal. The record's time is from another
         * clock, which is good enough for advice.
         */
        public boolean isWithinRebootTime(Instant now) {
            try {
                return Duration.between(Instant.parse(since), now).abs().compareTo(REBOOT_TIMEOUT) < 0;
            } catch (DateTimeException e) {
                return false;
            }
        }

        /** Returns whether it is too early to ask if the host is lost. */
        public boolean isRecentReboot(Instant now) {
            return plannedState() == MemberState.REBOOTING && isWithinRebootTime(now);
        }

        private Disruption withPhase(Phase nextPhase) {
            return new Disruption(
                    operation,
                    kind,
                    clusterId,
                    memberId,
                    memberName,
                    host,
                    nextPhase,
                    reason,
                    requestedBy,
                    since,
                    ownerTask);
        }

        /** Returns the state that the operation brings about. */
        public MemberState plannedState() {
            return MemberState.plannedBy(kind);
        }

        /** Returns the state as far as the record tells. */
        public MemberState state() {
            return plannedState().at(phase);
        }

        /**
         * Returns whether a stop may have taken effect, and the member has not been started since. The record of a
         * reboot does not tell, because the boot may be over.
         */
        public boolean isKeepingMemberDown() {
            return plannedState() != MemberState.REBOOTING
                    && (state().awaitsStart() || state() == MemberState.STOPPING);
        }

        public boolean isFor(Member member) {
            return memberId.equals(member.id().hex());
        }

        /** Returns a sentence without a final period, which says what the member is doing and why. */
        public String describe() {
            return memberName + " " + describeState() + " (" + describeOrigin() + ")";
        }

        /** Says since when the member is down, and why. */
        public String describeOrigin() {
            return "since " + since + (reason.isEmpty() ? "" : ", reason: " + reason);
        }

        /** Like {@link #describe}, with what the log needs to trace the record. */
        public String describeInFull() {
            return describe() + "; member " + memberId + " on " + host + ", operation " + operation + ", phase "
                    + phase.wireName() + ", requested by " + requestedBy;
        }

        /** Returns a phrase such as "is restarting", but never "is down", because the record cannot tell whether etcd runs. */
        public String describeState() {
            return switch (kind) {
                case RESTART ->
                    PhaseRules.hasReachedStart(kind, phase) ? "has not finished its restart" : "is restarting";
                case DEFRAGMENT -> "is being defragmented";
                case CLEAR_ALARM -> "is clearing the NOSPACE alarm";
                case RECOVER -> "is being recovered";
                case REMOVE -> "is removing another member";
                case JOIN -> "is joining the cluster";
                case LEAVE -> "is leaving the cluster";
                case REBOOT_LOCK -> "is rebooting";
                default -> "is under maintenance";
            };
        }
    }

    /**
     * A disruption with its etcd revisions.
     *
     * @param token the create revision, which uniquely identifies this record
     */
    public record StoredDisruption(Disruption disruption, long token, long modRevision) {

        public DisruptionView toView() {
            return new DisruptionView(
                    disruption.operation(),
                    disruption.kind(),
                    disruption.memberId(),
                    disruption.memberName(),
                    disruption.host(),
                    disruption.phase(),
                    disruption.reason(),
                    disruption.requestedBy(),
                    disruption.since(),
                    token,
                    disruption.findLiveOwnerTask().orElse(null));
        }

        private boolean isOwnedBy(Disruption owner) {
            return disruption.operation().equals(owner.operation());
        }
    }

    private static final Logger log = LoggerFactory.getLogger(DisruptionRecord.class);

    public static final ValueFormat<Disruption> FORMAT =
            ValueFormat.strict(StoredFormat.DISRUPTION, Disruption.class, DisruptionRecord::validate);

    private final EtcdFailover etcd;
    private final Keys keys;
    private final Duration callTimeout;

    public DisruptionRecord(EtcdFailover etcd, Keys keys, Duration callTimeout) {
        this.etcd = etcd;
        this.keys = keys;
        this.callTimeout = callTimeout;
    }

    static void validate(Disruption disruption, String name) throws FieldRules.InvalidFieldException {
        require("operation", FieldRules.isId(disruption.operation()));
        require("clusterId", FieldRules.isHexId(disruption.clusterId()));
        require("memberId", FieldRules.isHexId(disruption.memberId()));
        require("memberName", FieldRules.isLine(disruption.memberName()));
        require("host", FieldRules.isLine(disruption.host()));
        require("reason", FieldRules.isReason(disruption.reason()));
        require("requestedBy", FieldRules.isLine(disruption.requestedBy()));
        require("since", FieldRules.isLine(disruption.since()));
        require("ownerTask", FieldRules.isLine(disruption.ownerTask()));
    }

    /**
     * Reads the record, if there is one. A {@linkplain #isVoid void} record is deleted and never returned.
     *
     * @throws CoordinationException if the read fails or the record's format is unsupported
     */
    public Optional<StoredDisruption> read() throws CoordinationException {
        Optional<StoredDisruption> stored = readKey();
        if (stored.isEmpty() || !isVoid(stored.get().disruption())) {
            return stored;
        }
        try {
            if (etcd.commit(ifUnchanged(stored.get()).delete(keys.disruption()), callTimeout)
                    .succeeded()) {
                log.info(
                        "Deleted the record of a former member: {}",
                        stored.get().disruption().describeInFull());
            }
        } catch (EtcdException ignored) {
            // An alarm can block the deletion. The next read tries again.
        }
        // Read again, and hide the record only if it is unchanged. Otherwise it may only have seemed void: since the
        // first read, a recovery may have taken it over and then removed the member from the list.
        return readKey().filter(current -> !current.equals(stored.get()));
    }

    /**
     * Returns whether the record is proven to protect no member: it was restored from a snapshot of another cluster, or its
     * member is not listed. The latter proves nothing for an operation that creates a member, which may not have been added
     * yet.
     */
    private boolean isVoid(Disruption disruption) {
        try {
            MemberList list = etcd.call(callTimeout, (member, timeout) -> {
                // After this read, the member's list is at least as new as the record.
                member.linearizableRead(timeout);
                return member.members(timeout);
            });
            boolean listed = list.find(MemberId.parse(disruption.memberId())).isPresent();
            return !list.clusterId().hex().equals(disruption.clusterId())
                    || (!listed && !disruption.kind().createsNewMember());
        } catch (EtcdException e) {
            return false;
        }
    }

    private Optional<StoredDisruption> readKey() throws CoordinationException {
        Optional<KeyValue> entry = CoordinationException.wrap(
                "Cannot read the disruption record " + keys.disruption(),
                () -> etcd.get(keys.disruption(), callTimeout));
        if (entry.isEmpty()) {
            return Optional.empty();
        }
        KeyValue keyValue = entry.get();

        return Optional.of(
                new StoredDisruption(FORMAT.read(keyValue), keyValue.createRevision(), keyValue.modRevision()));
    }

    /** Reads the record, if it belongs to the given operation. */
    public Optional<StoredDisruption> readIfOwnedBy(String operationId) throws CoordinationException {
        return read().filter(stored -> stored.disruption().operation().equals(operationId));
    }

    /**
     * Atomically creates the record if the lock key still exists and there is no record yet.
     *
     * @throws ContentionException if the record was not created, because one of these conditions does not hold
     * @throws CoordinationException if the outcome is unknown
     */
    public StoredDisruption create(RestartLock.LockKey lockKey, Disruption disruption) throws CoordinationException {
        Transaction guard = Transaction.begin()
                .ifCreatedAt(lockKey.key(), lockKey.createRevision())
                .ifAbsent(keys.disruption());
        StoredDisruption current = write(guard, disruption, "create")
                .orElseThrow(() -> new ContentionException(
                        GateId.LOCK_AVAILABLE, "Cannot create the disruption record: the restart lock was lost"));
        if (!current.isOwnedBy(disruption)) {
            throw new ContentionException(
                    GateId.NO_OTHER_DISRUPTION,
                    "Another disruption record exists: " + current.disruption().describeInFull());
        }
        return current;
    }

    /** Updates the record's phase, unless the record has been modified since it was last read. */
    public StoredDisruption advance(StoredDisruption ownedRecord, Phase nextPhase) throws CoordinationException {
        StoredDisruption current = write(
                        ifUnchanged(ownedRecord), ownedRecord.disruption().withPhase(nextPhase), "update")
                .filter(stored -> stored.token() == ownedRecord.token())
                .orElseThrow(() -> removedException(ownedRecord));
        if (current.disruption().phase() != nextPhase) {
            throw modifiedException(ownedRecord);
        }
        return current;
    }

    /** Atomically transfers the record to another operation on the same member. The token is unchanged. */
    public StoredDisruption takeOver(StoredDisruption previous, Disruption disruption) throws CoordinationException {
        return write(ifUnchanged(previous), disruption, "take over")
                .filter(stored -> stored.isOwnedBy(disruption))
                .orElseThrow(() -> modifiedException(previous));
    }

    /**
     * Rereads the caller's record. Use this after a write with an unknown outcome, which may have changed the record's
     * revision.
     */
    public StoredDisruption reread(StoredDisruption ownedRecord) throws CoordinationException {
        return readKey()
                .filter(current -> current.token() == ownedRecord.token())
                .orElseThrow(() -> removedException(ownedRecord));
    }

    /** Deletes the record with the given token, if it still exists. */
    public void clear(long token) throws CoordinationException {
        Transaction removal =
                Transaction.begin().ifCreatedAt(keys.disruption(), token).delete(keys.disruption());
        Optional<StoredDisruption> remaining = commit(removal, "delete");
        if (remaining.isPresent() && remaining.get().token() == token) {
            throw new CoordinationException("The disruption record " + keys.disruption() + " was not deleted");
        }
    }

    /** Deletes the record, if it belongs to the given operation. */
    public void clearIfOwnedBy(String operationId) throws CoordinationException {
        Optional<StoredDisruption> stored = readIfOwnedBy(operationId);
        if (stored.isPresent()) {
            clear(stored.get().token());
        }
    }

    private Transaction ifUnchanged(StoredDisruption expected) {
        return Transaction.begin().ifModifiedAt(keys.disruption(), expected.modRevision());
    }

    private Optional<StoredDisruption> write(Transaction guard, Disruption disruption, String action)
            throws CoordinationException {

        return commit(guard.put(keys.disruption(), FORMAT.write(keys.disruption(), disruption)), action);
    }

    /** Commits the transaction, then reads the record. */
    private Optional<StoredDisruption> commit(Transaction transaction, String action) throws CoordinationException {
        CoordinationException.wrap(
                "Cannot " + action + " the disruption record", () -> etcd.commit(transaction, callTimeout));
        return readKey();
    }

    private static CoordinationException removedException(StoredDisruption ownedRecord) {
        return new CoordinationException("The disruption record of operation "
                + ownedRecord.disruption().operation() + " was deleted externally");
    }

    private static CoordinationException modifiedException(StoredDisruption expected) {
        return new CoordinationException("The disruption record of operation "
                + expected.disruption().operation() + " was modified concurrently");
    }
}
