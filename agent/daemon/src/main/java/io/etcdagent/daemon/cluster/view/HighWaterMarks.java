package io.etcdagent.daemon.cluster.view;

import io.avaje.jsonb.Json;
import io.etcdagent.daemon.cluster.coordination.FieldRules;
import io.etcdagent.daemon.cluster.coordination.StoredFormat;
import io.etcdagent.daemon.etcd.model.MemberId;
import io.etcdagent.daemon.etcd.model.MemberStatus;
import io.etcdagent.datadir.wal.WalSummary;
import java.nio.file.Path;
import java.time.Instant;
import java.time.temporal.ChronoUnit;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;

/** The high-water marks, the findings derived from them, and the state file in which an agent keeps both. */
public final class HighWaterMarks {

    /**
     * The minimum log growth before a new mark is published. Publishing a mark grows the log, so it would otherwise
     * trigger another update.
     */
    public static final long MIN_PUBLISH_DELTA = 64;

    private HighWaterMarks() {}

    /**
     * A log position known to be durable. Neither the term nor the index can decrease, because committed entries are
     * never truncated (Raft, section 5.4), so marks are merged component-wise. Both numbers are unsigned.
     *
     * @param observedAt when the mark last advanced, in ISO 8601 (UTC, seconds), or empty for {@link #NONE}
     */
    @Json
    public record Mark(long term, long index, String observedAt) {

        public static final Mark NONE = new Mark(0, 0, "");

        public static Mark of(MemberStatus status, Instant observedAt) {
            return new Mark(status.raftTerm(), status.raftIndex(), formatTime(observedAt));
        }

        /** Returns the last entry of a WAL. Empty if etcd would reject the WAL, whose last index is then unreliable. */
        public static Optional<Mark> endOf(WalSummary wal) {
            return wal.startable()
                    ? Optional.of(new Mark(wal.lastReplayedTerm(), wal.lastReplayedIndex(), ""))
                    : Optional.empty();
        }

        public Mark merge(Mark other) {
            return isMissingEntriesOf(other)
                    ? new Mark(
                            max(term, other.term),
                            max(index, other.index),
                            observedAt.compareTo(other.observedAt) > 0 ? observedAt : other.observedAt)
                    : this;
        }

        /** Returns whether this mark has a lower term or index than the other. */
        public boolean isMissingEntriesOf(Mark other) {
            return Long.compareUnsigned(term, other.term) < 0 || isBehind(other);
        }

        /**
         * Returns whether this index is below the other mark's. Terms are ignored, because a member reports the term of
         * its last applied entry, which is 0 right after startup.
         */
        public boolean isBehind(Mark other) {
            return Long.compareUnsigned(index, other.index) < 0;
        }

        private String describe() {
            return "term " + Long.toUnsignedString(term) + ", index " + Long.toUnsignedString(index);
        }

        private static long max(long a, long b) {
            return Long.compareUnsigned(a, b) >= 0 ? a : b;
        }
    }

    /**
     * A log position that a member has reached according to a record in etcd, which any client can write.
     *
     * @param key the key of the record
     */
    public record Claim(Mark mark, String key) {}

    /**
     * The positions that the members have reached.
     *
     * @param observed the mark of the local member, if this agent has observed one. It is available without a quorum
     * @param published the marks in the agents' records
     */
    public record Marks(Map<MemberId, Mark> observed, Map<MemberId, Claim> published) {

        public static final Marks NONE = new Marks(Map.of(), Map.of());

        /** Returns a single observed mark, or none if it is {@link Mark#NONE}. */
        public static Marks of(MemberId member, Mark observed) {
            return observed.equals(Mark.NONE) ? NONE : new Marks(Map.of(member, observed), Map.of());
        }

        public static Marks of(MemberId member, Claim published) {
            return new Marks(Map.of(), Map.of(member, published));
        }

        /** Returns whether the member has a mark. The agent of one that has never served publishes an empty one. */
        public boolean has(MemberId member) {
            Claim claim = published.get(member);
            return observed.containsKey(member)
                    || (claim != null && !claim.mark().equals(Mark.NONE));
        }

        /** Returns the higher mark of each member. Observations and claims are kept apart. */
        public Marks merge(Marks other) {
            Map<MemberId, Mark> allObserved = new HashMap<>(observed);
            other.observed.forEach((member, mark) -> allObserved.merge(member, mark, Mark::merge));
            Map<MemberId, Claim> allPublished = new HashMap<>(published);
            other.published.forEach((member, claim) -> allPublished.merge(
                    member, claim, (first, next) -> new Claim(first.mark().merge(next.mark()), first.key())));
            return new Marks(Map.copyOf(allObserved), Map.copyOf(allPublished));
        }
    }

    /**
     * Evidence of lost data. It is kept even after the member or cluster catches up, because catching up restores
     * neither lost writes nor a lost vote.
     *
     * @param memberId the member on which the loss was detected, in hexadecimal
     * @param expected the position that was durable
     * @param actual the position that was found
     * @param detectedOn the host whose agent detected the loss
     * @param claimedIn the key that a claim depends on, or null for a finding of this agent. Always null in etcd
     */
    @Json
    public record Loss(
            String memberId,
            String memberName,
            Mark expected,
            Mark actual,
            String detectedOn,
            @Nullable String claimedIn) {

        public Loss withClaimedIn(@Nullable String key) {
            return new Loss(memberId, memberName, expected, actual, detectedOn, key);
        }

        public boolean isClaim() {
            return claimedIn != null;
        }

        private Marks toMarks() {
            MemberId member = MemberId.parse(memberId);
            return claimedIn == null ? Marks.of(member, expected) : Marks.of(member, new Claim(expected, claimedIn));
        }

        public boolean isValid() {
            return FieldRules.isHexId(memberId)
                    && Stream.of(memberName, detectedOn, expected.observedAt(), actual.observedAt())
                            .allMatch(FieldRules::isLine)
                    && actual.isMissingEntriesOf(expected);
        }

        private String describeSource() {
            return isClaim() ? ", according to the key " + claimedIn : "";
        }

        public String describeMemberLoss() {
            // The agent may notice the loss before it has read a member list.
            return (memberName.isEmpty() ? "Member " + memberId : memberName) + " was rolled back: "
                    + (actual.index() == 0 ? "its data was missing" : "its WAL ended at " + actual.describe())
                    + " when etcd started (" + actual.observedAt() + "), but had reached " + expected.describe() + " ("
                    + expected.observedAt() + ")" + describeSource();
        }

        public String describeClusterLoss() {
            return "The cluster has lost acknowledged writes: it had reached " + expected.describe() + " ("
                    + expected.observedAt()
                    + "), but a quorum read on " + detectedOn + " returned " + actual.describe() + " ("
                    + actual.observedAt()
                    + ")" + describeSource()
                    + ". Restarts are blocked. The writes may still exist in backups or on stopped members.";
        }
    }

    /**
     * An operator's decision to continue with the current data. It invalidates earlier marks and findings, and is
     * stored in etcd under {@code <prefix>/high-water/accepted}.
     *
     * @param generation increases with each acceptance, so that an old acceptance restored from a snapshot has no
     *     effect
     * @param previousClusterId the accepting agent's previous cluster, since a restore may change the cluster ID
     * @param members the members whose data was accepted
     */
    @Json
    public record Acceptance(
            long generation,
            String clusterId,
            String previousClusterId,
            List<String> members,
            String acceptedBy,
            String reason) {}

    /**
     * An agent's state, stored in {@code high-water.json} and published in etcd under {@code
     * <prefix>/high-water/<member id>}. The file is UTF-8 JSON and is replaced atomically. External tools may read it
     * while neither etcd nor the agent is running, and must reject an unknown {@code version}. Numbers are decimal,
     * unsigned and 64-bit, and IDs are hexadecimal.
     *
     * <p>To check the data before etcd starts: if the data directory belongs to {@code clusterId} and {@code memberId},
     * the last WAL entry must have at least the {@code term} and {@code index} of {@code localMark}. Otherwise synced
     * and committed entries were lost.
     *
     * @param clusterId the cluster's ID, used to detect stale records that were restored from a backup of another
     *     cluster
     * @param memberId the local member, or null if it is unknown
     * @param invocationId the latest etcd invocation whose startup was compared with {@code localMark}
     * @param localMark the local member's mark, up to and including that invocation
     * @param clusterMark the highest mark that this agent has observed on any member
     * @param lostWrites null unless the cluster has lost acknowledged writes
     * @param acceptance the latest acceptance that this agent has applied, if any
     */
    @Json
    public record PersistedState(
            String clusterId,
            @Nullable String memberId,
            @Nullable String invocationId,
            Mark localMark,
            Mark clusterMark,
            List<Loss> rollbacks,
            @Nullable Loss lostWrites,
            @Nullable Acceptance acceptance) {

        public static final PersistedState EMPTY =
                new PersistedState("", null, null, Mark.NONE, Mark.NONE, List.of(), null, null);

        /** Returns the local member's mark, and those that the reported members have failed to reach. */
        public Marks marks() {
            return rollbacks.stream()
                    .map(Loss::toMarks)
                    .reduce(
                            memberId == null ? Marks.NONE : Marks.of(MemberId.parse(memberId), localMark),
                            Marks::merge);
        }

        public boolean reportsRollbackOf(MemberId member) {
            return rollbacks.stream().anyMatch(loss -> loss.memberId().equals(member.hex()));
        }

        /** Returns the generation of the acceptance, or 0 if there is none. */
        public long generation() {
            return acceptance == null ? 0 : acceptance.generation();
        }
    }

    public static StateFile<PersistedState> stateFile(Path stateDirectory) {
        return new StateFile<>(
                stateDirectory.resolve("high-water.json"), StoredFormat.HIGH_WATER_FILE, PersistedState.class);
    }

    public static String formatTime(Instant time) {
        return time.truncatedTo(ChronoUnit.SECONDS).toString();
    }
}
