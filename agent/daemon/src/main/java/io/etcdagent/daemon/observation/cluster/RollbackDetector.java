package io.etcdagent.daemon.observation.cluster;

import static io.etcdagent.daemon.etcd.coordination.FieldRules.require;

import io.avaje.jsonb.Json;
import io.etcdagent.daemon.etcd.client.ClusterId;
import io.etcdagent.daemon.etcd.client.EtcdConnection;
import io.etcdagent.daemon.etcd.client.EtcdConnections;
import io.etcdagent.daemon.etcd.client.EtcdException;
import io.etcdagent.daemon.etcd.client.EtcdFailover;
import io.etcdagent.daemon.etcd.client.KeyValue;
import io.etcdagent.daemon.etcd.client.Member;
import io.etcdagent.daemon.etcd.client.MemberId;
import io.etcdagent.daemon.etcd.client.MemberList;
import io.etcdagent.daemon.etcd.client.MemberStatus;
import io.etcdagent.daemon.etcd.client.Transaction;
import io.etcdagent.daemon.etcd.coordination.CoordinationException.UnsupportedFormatException;
import io.etcdagent.daemon.etcd.coordination.FieldRules;
import io.etcdagent.daemon.etcd.coordination.ValueFormat;
import io.etcdagent.daemon.etcd.coordination.VersionedJson;
import io.etcdagent.daemon.host.systemd.EtcdUnit;
import io.etcdagent.daemon.host.systemd.LogLine;
import io.etcdagent.daemon.host.systemd.UnitException;
import io.etcdagent.daemon.host.systemd.UnitState;
import io.etcdagent.daemon.host.time.Deadline;
import io.etcdagent.daemon.host.time.DedupLogger;
import io.etcdagent.daemon.host.time.Loop;
import io.etcdagent.daemon.host.time.Time;
import io.etcdagent.daemon.observation.cluster.ClusterView.DataLoss;
import io.etcdagent.daemon.observation.cluster.ClusterView.MemberObservation;
import io.etcdagent.daemon.observation.cluster.ClusterView.OtherCluster;
import java.net.URI;
import java.nio.file.Path;
import java.time.Duration;
import java.time.Instant;
import java.time.temporal.ChronoUnit;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Optional;
import java.util.Set;
import java.util.TreeMap;
import java.util.TreeSet;
import java.util.function.Predicate;
import java.util.function.Supplier;
import java.util.regex.Matcher;
import java.util.regex.Pattern;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Detects rolled-back disks, for example after a host was restored from an old image.
 *
 * <p><b>Marks.</b> A member's high-water mark is the log position known to be durable on its disk. A status alone does
 * not prove durability, because etcd reports its commit index before syncing the latest entries. However, etcd
 * processes batches sequentially (etcd, {@code raft.go}), so a linearizable read issued after the status completes only
 * once the earlier batch is synced. A mark is therefore the term and index of a status that was followed by a
 * linearizable read on the same member. Learners serve no such reads and have no mark.
 *
 * <p><b>A member was rolled back</b> if its log ends before its mark when etcd starts ({@link RaftStart}). Crashes and
 * power failures do not lose synced entries, and Raft never truncates committed ones. Each agent tracks only its local
 * member. It stores the mark on disk and also in etcd, because restoring a host also restores the agent's files.
 * Findings are published in etcd, so that all agents report them until the member is replaced.
 *
 * <p><b>The cluster has lost acknowledged writes</b> if, after a linearizable read, a member is behind the highest mark
 * that this agent has observed on any member. All agents then report the loss and refuse to stop members until an
 * operator accepts it ({@link Acceptance}).
 *
 * <p><b>Claims.</b> Any etcd client can write a high-water record. A finding that is read from a record, or derived
 * from a record's mark, is therefore treated as an unverified claim. A claim is dropped when its record is deleted or
 * no longer supports the finding. An agent's own findings are kept on its disk, and are published again if their key is
 * deleted.
 *
 * <p><b>Newer agents.</b> If a record has unknown fields, its known fields are still evaluated. The record is neither
 * overwritten nor deleted, and this agent refuses to stop members while the record exists.
 *
 * <p><b>Limitations.</b> The following are not detected: the loss of only the last {@value #MIN_PUBLISH_DELTA} entries,
 * or of writes from the last three intervals (the last minute if the agent's file was lost too); a rollback when etcd's
 * startup log is missing or omits info messages; and lost writes once the cluster has written more entries than it
 * lost.
 */
public final class RollbackDetector implements AutoCloseable {

    private static final Logger log = LoggerFactory.getLogger(RollbackDetector.class);

    /**
     * The minimum log growth before a new mark is published. Publishing a mark grows the log, so it would otherwise
     * trigger another update.
     */
    static final long MIN_PUBLISH_DELTA = 64;

    private static final Duration PUBLISH_INTERVAL = Duration.ofMinutes(1);

    /** Timeout of a call to a specific member. */
    private static final Duration CALL_TIMEOUT = Duration.ofSeconds(2);

    /** Timeout of a request that may fail over between members. */
    private static final Duration REQUEST_TIMEOUT = Duration.ofSeconds(5);

    /**
     * The number of log lines to search. Raft logs its state early during startup and the log is read from the end, so
     * the limit must exceed the number of lines that etcd writes before the agent reads the log.
     */
    private static final int MAX_LOG_LINES = 2000;

    /**
     * How far the generation of an acceptance may be ahead of the local clock. Without a limit, a forged acceptance
     * could use the maximum generation and block all later acceptances.
     */
    private static final Duration MAX_GENERATION_LEAD = Duration.ofDays(10 * 365);

    private static final String ACCEPTANCE_NAME = "accepted";

    /**
     * A log position known to be durable. Neither the term nor the index can decrease, because committed entries are
     * never truncated (Raft, section 5.4), so marks are merged component-wise. Both numbers are unsigned.
     *
     * @param observedAt when the mark last advanced, in ISO 8601 (UTC, seconds), or empty for {@link #NONE}
     */
    @Json
    public record Mark(long term, long index, String observedAt) {

        static final Mark NONE = new Mark(0, 0, "");

        private static Mark of(MemberStatus status, Instant observedAt) {
            return new Mark(status.raftTerm(), status.raftIndex(), formatTime(observedAt));
        }

        Mark merge(Mark other) {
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
         * Compares only the index. A member reports the term of its last applied entry, which is 0 right after startup.
         */
        private boolean isBehind(Mark other) {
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

        /** Returns the highest mark of each member, regardless of its source. */
        public Map<MemberId, Mark> merged() {
            Map<MemberId, Mark> merged = new HashMap<>(observed);
            published.forEach((id, claim) -> merged.merge(id, claim.mark(), Mark::merge));
            return merged;
        }
    }

    /** The highest log position that a cluster is known to have reached. */
    public record HighWaterMark(long term, long index) {

        public static final HighWaterMark NONE = new HighWaterMark(0, 0);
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

        private Loss withClaimedIn(@Nullable String key) {
            return new Loss(memberId, memberName, expected, actual, detectedOn, key);
        }

        private boolean isClaim() {
            return claimedIn != null;
        }

        private boolean isValid() {
            return FieldRules.isHexId(memberId)
                    && Stream.of(memberName, detectedOn, expected.observedAt(), actual.observedAt())
                            .allMatch(FieldRules::isLine)
                    && actual.isMissingEntriesOf(expected);
        }

        private String describeSource() {
            return isClaim() ? ", according to the key " + claimedIn : "";
        }

        private String describeMemberLoss() {
            return memberName + " (" + memberId + ") was rolled back: its WAL ended at " + actual.describe()
                    + " when etcd started (" + actual.observedAt() + "), but had reached " + expected.describe() + " ("
                    + expected.observedAt() + ")" + describeSource();
        }

        private String describeClusterLoss() {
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
     * stored in etcd under {@link #acceptanceKey}.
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

        private static final PersistedState EMPTY =
                new PersistedState("", null, null, Mark.NONE, Mark.NONE, List.of(), null, null);

        private void validate(String name, Instant now) throws FieldRules.InvalidFieldException {
            require("clusterId", FieldRules.isHexId(clusterId));
            require("memberId", FieldRules.isHexId(name) && name.equals(memberId));
            require("invocationId", FieldRules.isLine(invocationId));
            require("localMark", FieldRules.isLine(localMark.observedAt()));
            require("rollbacks", rollbacks.stream().allMatch(Loss::isValid));
            require("lostWrites", lostWrites == null || lostWrites.isValid());
            require("acceptance", acceptance == null || isValidGeneration(acceptance.generation(), now));
        }
    }

    /**
     * The on-disk state that Raft logs at startup, before contacting other members. etcd 3.3 to 3.7 log it at info
     * level with either logger (raft, {@code newRaft}):
     * <pre>
     * newRaft 8211f1d0f64f3269 [peers: [], term: 5, commit: 1203, applied: 1000, lastindex: 1210, lastterm: 5]
     * </pre>
     *
     * <p>The commit index in this line may be lower than the one reported before a crash, because a change to the
     * commit index alone does not trigger an fsync. The last index cannot be lower, because entries are synced before
     * the member proceeds.
     */
    record RaftStart(MemberId memberId, long lastTerm, long lastIndex) {

        /** With the text logger of etcd 3.4, the Raft library writes its own prefix. */
        private static final Pattern LINE = Pattern.compile(
                "(?:raft[\\d/]+ [\\d:]+ INFO: )?newRaft ([0-9a-f]{1,16}) \\[peers: \\[[0-9a-f,]*], term: \\d+,"
                        + " commit: \\d+, applied: \\d+, lastindex: (\\d{1,20}), lastterm: (\\d{1,20})]");

        private Mark toMark(String observedAt) {
            return new Mark(lastTerm, lastIndex, observedAt);
        }

        /**
         * Parses the startup line among the last {@link #MAX_LOG_LINES} lines of one invocation. A client can forge
         * whole lines of the text logger, but only after startup, so only the first match in a complete log is used.
         */
        static Optional<RaftStart> find(List<String> lines) {
            if (lines.size() >= MAX_LOG_LINES) {
                return Optional.empty();
            }
            return LogLine.dropContinuations(lines).stream()
                    .map(line -> parse(LogLine.parse(line.replace('\t', ' '))))
                    .flatMap(Optional::stream)
                    .findFirst();
        }

        private static Optional<RaftStart> parse(LogLine line) {
            Matcher matcher = LINE.matcher(line.message());
            try {
                return matcher.matches()
                        ? Optional.of(new RaftStart(
                                MemberId.parse(matcher.group(1)),
                                Long.parseUnsignedLong(matcher.group(3)),
                                Long.parseUnsignedLong(matcher.group(2))))
                        : Optional.empty();
            } catch (NumberFormatException e) {
                return Optional.empty();
            }
        }
    }

    /**
     * The startup of a local etcd invocation.
     *
     * @param raftStart the state that Raft logged, or empty if the line was not found
     * @param searched whether the log was searched after startup had finished, in which case a missing line will not
     *     appear later
     */
    private record Startup(String invocationId, Optional<RaftStart> raftStart, boolean searched) {}

    private final StateFile<PersistedState> file;
    private final EtcdUnit unit;
    private final Predicate<Member> isUnexpectedMember;
    private final EtcdConnections connections;
    private final String keyPrefix;
    private final String host;
    private final Time time;
    private final DedupLogger syncLog = new DedupLogger(log);
    private @Nullable Loop loop;

    private final Time.Mutex mutex;

    // Guarded by mutex. Invariant: localMark includes nothing from invocations after invocationId, and the startup of
    // invocationId was compared with the value that localMark had at that time.
    private String clusterId = "";
    private @Nullable MemberId localId;
    private @Nullable String invocationId;
    private Mark localMark = Mark.NONE;
    private Mark clusterMark = Mark.NONE;
    private final Map<MemberId, Loss> rollbacks = new TreeMap<>();
    private @Nullable Loss lostWrites;
    private @Nullable Acceptance acceptance;

    /** The time at which this process applied the acceptance. Older observations may show the discarded data. */
    private @Nullable Long acceptedAtNanos;

    private @Nullable HealthObservation previousObservation;
    private @Nullable HealthObservation latestObservation;
    private @Nullable Startup startup;
    private boolean switching;
    private PersistedState savedState;
    private Deadline nextPublish;

    /** A snapshot of the guarded fields, for lock-free reads. */
    private volatile PersistedState state;

    private volatile Marks marks;

    /** The highest generation in the agents' records, as of the latest synchronization. */
    private volatile long publishedGeneration;

    /** The records that a newer agent may have written, as of the latest synchronization. */
    private volatile List<String> unsupportedKeys = List.of();

    /** The latest invocation that {@link #recheckStartup} has checked. */
    private volatile @Nullable String recheckedInvocationId;

    /**
     * Loads the persisted state. An unreadable file is moved aside with a warning.
     *
     * @param isUnexpectedMember tests whether a member differs from the one in the local configuration
     * @param keyPrefix the prefix of the agents' high-water records
     * @param host the local host name, for messages
     */
    public RollbackDetector(
            Path stateDirectory,
            EtcdUnit unit,
            Predicate<Member> isUnexpectedMember,
            EtcdConnections connections,
            String keyPrefix,
            String host,
            Time time) {
        this.file = new StateFile<>(stateDirectory.resolve("high-water.json"), PersistedState.class);
        this.unit = unit;
        this.isUnexpectedMember = isUnexpectedMember;
        this.connections = connections;
        this.keyPrefix = keyPrefix;
        this.host = host;
        this.time = time;
        this.mutex = time.mutex();
        this.nextPublish = time.after(Duration.ZERO);
        this.state = file.read(this::restore).orElse(PersistedState.EMPTY);
        this.savedState = state;
        this.marks = withLocalMark(Map.of());
    }

    private PersistedState restore(PersistedState persisted) {
        Map<MemberId, Loss> restored = new TreeMap<>();
        persisted.rollbacks().forEach(loss -> restored.put(MemberId.parse(loss.memberId()), loss));
        localId = persisted.memberId() == null ? null : MemberId.parse(persisted.memberId());
        clusterId = persisted.clusterId();
        invocationId = persisted.invocationId();
        localMark = persisted.localMark();
        clusterMark = persisted.clusterMark();
        rollbacks.clear();
        rollbacks.putAll(restored);
        lostWrites = persisted.lostWrites();
        acceptance = persisted.acceptance();
        return persisted;
    }

    /** Returns the etcd key of the latest {@link Acceptance}. */
    public String acceptanceKey() {
        return keyPrefix + ACCEPTANCE_NAME;
    }

    /**
     * Returns the highest generation that this agent has applied or read from a record, or 0 if there is none. An
     * acceptance must exceed it to take effect on all agents and records. Thread-safe.
     */
    public long highestGeneration() {
        return Math.max(acceptedGeneration(), publishedGeneration);
    }

    private long acceptedGeneration() {
        return generation(state);
    }

    private static long generation(PersistedState record) {
        return record.acceptance() == null ? 0 : record.acceptance().generation();
    }

    /**
     * Clears the marks and findings that an acceptance covers. Does nothing if the same or a later acceptance was
     * already applied. Thread-safe.
     */
    public void apply(Acceptance newAcceptance) {
        mutex.run(() -> applyLocked(newAcceptance));
    }

    private void applyLocked(Acceptance newAcceptance) {
        if (!newAcceptance.clusterId().equals(clusterId) || newAcceptance.generation() <= acceptedGeneration()) {
            return;
        }
        log.warn(
                "The cluster's current data was accepted (unverified requester: {}). {}",
                newAcceptance.acceptedBy(),
                newAcceptance.reason());
        acceptance = newAcceptance;
        acceptedAtNanos = time.nanos();
        rollbacks.keySet().removeIf(this::isAccepted);
        lostWrites = null;
        clusterMark = Mark.NONE;
        if (localId != null && isAccepted(localId)) {
            localMark = Mark.NONE;
        }
        previousObservation = null;
        latestObservation = null;
        marks = withLocalMark(Map.of());
        save();
    }

    private boolean isAccepted(MemberId id) {
        return acceptance != null && acceptance.members().contains(id.hex());
    }

    /**
     * Returns the other cluster that serves the local endpoint, if an operator on any of its hosts has accepted it as
     * the successor of this node's cluster. Makes no request unless the other cluster is the only live cluster.
     * Thread-safe.
     */
    public Optional<MemberList> acceptedSuccessor(ClusterView view) {
        OtherCluster successor = view.replacementCluster().orElse(null);
        if (successor == null) {
            return Optional.empty();
        }
        String successorId = successor.members().clusterId().hex();
        String currentId =
                view.clusterMismatch().orElseThrow().expectedCluster().hex();
        return readAcceptance(successor.endpoint())
                .filter(stored -> stored.clusterId().equals(successorId)
                        && stored.previousClusterId().equals(currentId))
                .map(stored -> successor.members());
    }

    private Optional<Acceptance> readAcceptance(URI endpoint) {
        try {
            return connections.get(endpoint).get(acceptanceKey(), CALL_TIMEOUT).flatMap(this::parseAcceptance);
        } catch (EtcdException e) {
            log.debug("Cannot read {}: {}", acceptanceKey(), e.getMessage());
            return Optional.empty();
        }
    }

    /** Parses an acceptance, returning empty if it is invalid. */
    public Optional<Acceptance> parseAcceptance(KeyValue entry) {
        return acceptanceFormat(time.now()).tryRead(entry);
    }

    private static boolean isValidGeneration(long generation, Instant now) {
        return generation > 0 && generation <= now.plus(MAX_GENERATION_LEAD).toEpochMilli();
    }

    private static ValueFormat<PersistedState> recordFormat(Instant now) {
        return ValueFormat.strict(PersistedState.class, (value, name) -> value.validate(name, now));
    }

    private static ValueFormat<Acceptance> acceptanceFormat(Instant now) {
        return ValueFormat.strict(Acceptance.class, (value, name) -> {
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

    /**
     * Compares the view with the cluster's mark and with the latest acceptance immediately, so that the cluster is neither
     * reported as healthy right after a restore, nor as rolled back right after that was accepted on another host. Makes
     * no request unless a loss is suspected. Thread-safe.
     */
    public ClusterView recheck(ClusterView view) {
        boolean behind =
                Long.compareUnsigned(view.maxCommitIndex(), state.clusterMark().index()) < 0;
        if (view.servingVoters().isEmpty()
                || (!behind && state.lostWrites() == null && state.rollbacks().isEmpty())) {
            return view;
        }
        MemberList list = view.members().orElseThrow();
        Optional<Acceptance> stored = readAcceptance(view.servingEndpoints().get(0))
                .filter(candidate -> candidate.generation() > acceptedGeneration());
        if (stored.isPresent() || (behind && !isLocalFinding(state.lostWrites()))) {
            mutex.run(() -> {
                if (!isOutdated(view)) {
                    stored.ifPresent(this::applyLocked);
                }
                if (!isOutdated(view) && list.clusterId().hex().equals(clusterId)) {
                    checkForLostWrites(
                            new HealthObservation(view, Optional.empty(), Optional.empty(), time.now()), list);
                    save();
                }
            });
        }
        return view.toBuilder().dataLoss(lossesIn(list.clusterId())).build();
    }

    /**
     * Checks a new invocation for a rollback immediately, instead of at the detector's next run. Reads etcd's log only
     * until the invocation has been checked. Thread-safe.
     */
    public ClusterView recheckStartup(ClusterView view, UnitState unitState) {
        String currentInvocation = unitState.invocationId().orElse(null);
        PersistedState current = state;
        String viewClusterId =
                view.members().map(list -> list.clusterId().hex()).orElse(null);
        if (currentInvocation == null
                || currentInvocation.equals(current.invocationId())
                || currentInvocation.equals(recheckedInvocationId)
                || !current.clusterId().equals(viewClusterId)
                || view.clusterMismatch().isPresent()) {
            return view;
        }
        // Without a quorum, the detector's thread holds the lock for seconds, so acquire the lock only to record a
        // rollback.
        RaftStart raftStart = readRaftStart(currentInvocation).orElse(null);
        if (raftStart == null) {
            return view;
        }
        recheckedInvocationId = currentInvocation;
        if (!raftStart.toMark("").isMissingEntriesOf(current.localMark())) {
            return view;
        }
        mutex.run(() -> {
            if (clusterId.equals(viewClusterId)
                    && raftStart.memberId().equals(localId)
                    && !currentInvocation.equals(invocationId)) {
                checkForRollback(raftStart);
                save();
            }
        });
        return view.toBuilder().dataLoss(losses()).build();
    }

    private Optional<RaftStart> readRaftStart(String currentInvocation) {
        try {
            return RaftStart.find(unit.invocationLog(currentInvocation, MAX_LOG_LINES));
        } catch (UnitException e) {
            log.debug("Cannot read the startup log of {}: {}", unit.name(), e.getMessage());
            return Optional.empty();
        }
    }

    /** Returns the losses detected by any agent. Does not require a quorum. Thread-safe. */
    public DataLoss losses() {
        PersistedState current = state;
        return describe(current.rollbacks(), Optional.ofNullable(current.lostWrites()), unsupportedKeys);
    }

    private static DataLoss describe(List<Loss> rollbacks, Optional<Loss> lostWrites, List<String> unsupportedKeys) {
        Map<MemberId, String> members = new HashMap<>();
        Map<MemberId, Claim> claims = new HashMap<>();
        for (Loss loss : rollbacks) {
            MemberId id = MemberId.parse(loss.memberId());
            members.put(id, loss.describeMemberLoss());
            Optional.ofNullable(loss.claimedIn()).ifPresent(key -> claims.put(id, new Claim(loss.expected(), key)));
        }
        return new DataLoss(
                Map.copyOf(members), Map.copyOf(claims), lostWrites.map(Loss::describeClusterLoss), unsupportedKeys);
    }

    /**
     * Returns the losses that the agents of another cluster have published, which this agent would report after switching
     * to it. Returns none if they cannot be read. Thread-safe.
     */
    public DataLoss publishedLosses(ClusterView other) {
        MemberList list = other.members().orElseThrow();
        List<EtcdConnection> voters =
                other.servingEndpoints().stream().map(connections::get).toList();
        List<KeyValue> entries;
        try {
            entries = readEntries(list, new EtcdFailover(() -> voters, CALL_TIMEOUT, time::nanos));
        } catch (EtcdException e) {
            log.debug("Cannot read the high-water marks of another cluster: {}", e.getMessage());
            return DataLoss.NONE;
        }
        Acceptance accepted = findEntry(entries, acceptanceKey())
                .flatMap(this::parseAcceptance)
                .filter(stored -> stored.clusterId().equals(list.clusterId().hex()))
                .orElse(null);
        Records records = parseRecords(entries, list, accepted);
        List<Loss> rolledBack = new ArrayList<>();
        List<Loss> lost = new ArrayList<>();
        records.current().forEach((id, record) -> {
            reportedRollback(id, record)
                    .filter(loss -> list.find(id).isPresent())
                    .ifPresent(loss -> rolledBack.add(loss.withClaimedIn(key(id))));
            unacceptedLostWrites(record, accepted).ifPresent(loss -> lost.add(loss.withClaimedIn(key(id))));
        });
        return describe(rolledBack, lost.stream().findFirst(), records.unsupportedKeys());
    }

    /** Returns everything that this agent would save. Thread-safe. */
    public PersistedState state() {
        return state;
    }

    /** Returns the known marks of the members. Thread-safe. */
    public Marks marks() {
        return marks;
    }

    /**
     * Returns the {@link #losses} if they belong to the given cluster. After the agent has switched to a rebuilt
     * cluster, the detector still holds the losses of the old cluster until its next run. Thread-safe.
     */
    public DataLoss lossesIn(ClusterId id) {
        return state.clusterId().equals(id.hex()) ? losses() : DataLoss.NONE;
    }

    /** Returns the highest known position of the given cluster. Does not require a quorum. Thread-safe. */
    public HighWaterMark highWaterMark(ClusterId id) {
        PersistedState current = state;
        if (!current.clusterId().equals(id.hex())) {
            return HighWaterMark.NONE;
        }
        Mark mark = current.clusterMark().merge(current.localMark());
        return new HighWaterMark(mark.term(), mark.index());
    }

    private Marks withLocalMark(Map<MemberId, Claim> publishedMarks) {
        return new Marks(
                localId == null || localMark.equals(Mark.NONE) ? Map.of() : Map.of(localId, localMark),
                Map.copyOf(publishedMarks));
    }

    /**
     * Starts the detector thread.
     *
     * @param observations supplies the latest observation in which the unit was queried before the members
     */
    public void start(Supplier<HealthObservation> observations, EtcdFailover etcd, Duration interval) {
        loop = new Loop(
                "rollbacks",
                () -> {
                    evaluate(observations.get(), etcd);
                    return interval;
                },
                time);
        loop.start();
    }

    /** Evaluates an observation and synchronizes the findings with the other agents. */
    void evaluate(HealthObservation observation, EtcdFailover etcd) {
        mutex.run(() -> evaluateLocked(observation, etcd));
    }

    /** Returns whether the view may show data that an acceptance or a switch of clusters has discarded. */
    private boolean isOutdated(ClusterView view) {
        return switching || (acceptedAtNanos != null && view.observedAtNanos() - acceptedAtNanos < 0);
    }

    private void evaluateLocked(HealthObservation observation, EtcdFailover etcd) {
        MemberList list = observation.cluster().members().orElse(null);
        if (list == null || isOutdated(observation.cluster())) {
            return;
        }
        if (!observation.equals(latestObservation)) {
            previousObservation = latestObservation;
            latestObservation = observation;
        }
        switchTo(list.clusterId().hex());
        if (!observation.cluster().isListStale()) {
            // A member that is no longer listed was replaced, which resolves its rollback.
            rollbacks.keySet().removeIf(id -> list.find(id).isEmpty());
        }
        invocation(observation).ifPresent(currentInvocation -> trackLocalMember(currentInvocation, observation));
        checkForLostWrites(observation, list);
        save();
        syncWithEtcd(observation, list, etcd).ifPresentOrElse(error -> syncLog.info("{}", error), syncLog::reset);
        save();
    }

    /**
     * Moves the marks and findings aside, and evaluates nothing until the agent has switched clusters. A fork has the same
     * cluster ID, so the other branch's marks would be reported to all of its agents as lost writes. Thread-safe.
     *
     * @param replacement the earlier {@link #state} to go on with, or null to start without marks
     */
    public void replaceDuring(@Nullable PersistedState replacement, Runnable clusterSwitch) {
        mutex.run(() -> {
            switching = true;
            switchTo("");
            savedState = snapshot();
            Optional.ofNullable(replacement).ifPresent(this::restore);
            marks = withLocalMark(Map.of());
            save();
        });
        try {
            clusterSwitch.run();
        } finally {
            mutex.run(() -> {
                switching = false;
                acceptedAtNanos = time.nanos();
                latestObservation = null;
            });
        }
    }

    /** Switches to the given cluster. The state of a previous cluster is moved aside. */
    private void switchTo(String newClusterId) {
        if (clusterId.equals(newClusterId)) {
            return;
        }
        if (!clusterId.isEmpty()) {
            file.moveAside("cluster-" + clusterId);
        }
        restore(PersistedState.EMPTY);
        unsupportedKeys = List.of();
        clusterId = newClusterId;
    }

    private static Optional<String> invocation(HealthObservation observation) {
        return observation.unit().flatMap(UnitState::invocationId);
    }

    /** Checks a new invocation for a rollback, and advances the local mark. */
    private void trackLocalMember(String currentInvocation, HealthObservation observation) {
        startup = readStartup(currentInvocation);
        MemberId id = identifyLocalMember(startup, observation).orElse(null);
        if (id == null) {
            return;
        }
        if (!id.equals(localId)) {
            // The member was replaced.
            localId = id;
            invocationId = null;
            localMark = Mark.NONE;
        }
        if (!currentInvocation.equals(invocationId)) {
            raftStart().ifPresent(this::checkForRollback);
            invocationId = currentInvocation;
        }
        if (previousObservation != null && isFromInvocation(currentInvocation, previousObservation)) {
            durableMark(id, previousObservation).ifPresent(mark -> localMark = localMark.merge(mark));
        }
    }

    /**
     * Returns whether an earlier observation was made during the current invocation. Every check queries the unit
     * before the members, so this holds if the unit reported the current invocation ID in that observation.
     */
    private static boolean isFromInvocation(String currentInvocation, HealthObservation observation) {
        return currentInvocation.equals(invocation(observation).orElse(null));
    }

    private Startup readStartup(String currentInvocation) {
        Startup cached = startup != null && startup.invocationId().equals(currentInvocation)
                ? startup
                : new Startup(currentInvocation, Optional.empty(), false);
        if (cached.raftStart().isPresent() || cached.searched()) {
            return cached;
        }
        boolean logComplete = previousObservation != null
                && isFromInvocation(currentInvocation, previousObservation)
                && isStartupFinished(previousObservation);
        try {
            return new Startup(
                    currentInvocation,
                    RaftStart.find(unit.invocationLog(currentInvocation, MAX_LOG_LINES)),
                    logComplete);
        } catch (UnitException e) {
            log.debug("Cannot read the startup log of {}: {}", unit.name(), e.getMessage());
            return cached;
        }
    }

    /** Returns whether etcd has exited or responded, in which case its startup log is complete. */
    private static boolean isStartupFinished(HealthObservation observation) {
        ClusterView view = observation.cluster();
        boolean exited = observation.unit().map(UnitState::isDown).orElse(false);
        boolean responded = view.localId().flatMap(view::status).isPresent();
        return exited || responded;
    }

    /**
     * Returns the member ID that Raft logged at startup. If that line is missing, falls back to the member at the local
     * endpoint. The fallback is skipped if the configuration specifies a different member, because the endpoint then
     * points to another host.
     */
    private Optional<MemberId> identifyLocalMember(Startup currentStartup, HealthObservation observation) {
        if (currentStartup.raftStart().isPresent() || !currentStartup.searched()) {
            // A copy of the data, or a start with etcd's defaults, can have the ID of a member on another host.
            ClusterView view = observation.cluster();
            return currentStartup
                    .raftStart()
                    .map(RaftStart::memberId)
                    .filter(id -> view.status(id).isEmpty()
                            || view.localId().equals(Optional.of(id))
                            || view.localMember().filter(isUnexpectedMember).isPresent());
        }
        return observation
                .cluster()
                .localMember()
                .filter(isUnexpectedMember.negate())
                .map(Member::id);
    }

    private Optional<RaftStart> raftStart() {
        return Optional.ofNullable(startup).flatMap(Startup::raftStart);
    }

    /** Records a rollback if an invocation started with a log that ends before the local mark. */
    private void checkForRollback(RaftStart raftStart) {
        if (!isLocalFinding(rollbacks.get(raftStart.memberId()))) {
            findRollback(raftStart, localMark).ifPresent(loss -> {
                logRollback(loss);
                rollbacks.put(raftStart.memberId(), loss);
            });
        }
    }

    private Optional<Loss> findRollback(RaftStart raftStart, Mark previousMark) {
        MemberId id = raftStart.memberId();
        Mark atStartup = raftStart.toMark(formatTime(time.now()));
        return atStartup.isMissingEntriesOf(previousMark)
                ? Optional.of(new Loss(id.hex(), memberName(id), previousMark, atStartup, host, null))
                : Optional.empty();
    }

    private static void logRollback(Loss loss) {
        log.error("{}. For the next step, run: etcd-agentctl health", loss.describeMemberLoss());
    }

    /** Returns whether this agent detected the loss itself. An existing claim must not suppress local detection. */
    private static boolean isLocalFinding(@Nullable Loss loss) {
        return loss != null && !loss.isClaim();
    }

    private String memberName(MemberId id) {
        return latestObservation == null
                ? ""
                : latestObservation.cluster().find(id).map(Member::name).orElse("");
    }

    /** Returns the member's durable position, or empty if the observation does not prove one. */
    private static Optional<Mark> durableMark(MemberId id, HealthObservation observation) {
        return observation
                .cluster()
                .observation(id)
                .filter(memberObservation -> observation.cluster().isServing(memberObservation.member()))
                .flatMap(MemberObservation::status)
                .filter(status -> !status.learner())
                .map(status -> Mark.of(status, observation.observedAt()));
    }

    /**
     * Checks for lost writes. A lagging status is inconclusive, because the member may be slow or lack a quorum, so the
     * status is requested again after a linearizable read.
     */
    private void checkForLostWrites(HealthObservation observation, MemberList list) {
        Mark highest = list.members().stream()
                .map(member -> durableMark(member.id(), observation))
                .flatMap(Optional::stream)
                .reduce(Mark.NONE, Mark::merge);
        if (!highest.equals(Mark.NONE) && highest.isBehind(clusterMark) && !isLocalFinding(lostWrites)) {
            list.members().stream()
                    .filter(member -> durableMark(member.id(), observation).isPresent())
                    .map(member -> readPosition(member, observation.cluster()))
                    .flatMap(Optional::stream)
                    .findFirst()
                    .filter(loss -> loss.actual().isBehind(clusterMark))
                    .ifPresent(loss -> {
                        log.error("{}", loss.describeClusterLoss());
                        lostWrites = loss;
                    });
        }
        clusterMark = clusterMark.merge(highest);
    }

    /**
     * Reads the member's position after a linearizable read, so that it includes all committed entries, and returns it
     * as a candidate loss.
     */
    private Optional<Loss> readPosition(Member member, ClusterView view) {
        try {
            EtcdConnection connection = connections.get(view.observation(member.id())
                    .flatMap(MemberObservation::endpoint)
                    .orElseThrow());
            connection.linearizableRead(CALL_TIMEOUT);
            return Optional.of(connection.status(CALL_TIMEOUT))
                    .filter(status -> status.memberId().equals(member.id())
                            && status.clusterId().hex().equals(clusterId))
                    .map(status -> new Loss(
                            member.id().hex(), member.name(), clusterMark, Mark.of(status, time.now()), host, null));
        } catch (EtcdException e) {
            log.debug("Cannot read the position of {}, will retry: {}", member.label(), e.getMessage());
            return Optional.empty();
        }
    }

    /**
     * Replaces the claims with those in the agents' records, and publishes the local record.
     *
     * @return the error, if any
     */
    private Optional<String> syncWithEtcd(HealthObservation observation, MemberList list, EtcdFailover etcd) {
        try {
            List<KeyValue> entries = readEntries(list, etcd);
            // Apply the acceptance first, because it determines which records are still valid.
            findEntry(entries, acceptanceKey()).flatMap(this::parseAcceptance).ifPresent(this::apply);
            Records parsed = parseRecords(entries, list, acceptance);
            unsupportedKeys = parsed.unsupportedKeys();
            Map<MemberId, PersistedState> records = parsed.current();
            publishedGeneration = records.values().stream()
                    .mapToLong(RollbackDetector::generation)
                    .max()
                    .orElse(0);
            replaceClaims(records, list);
            if (localId != null) {
                Optional<KeyValue> localEntry = findEntry(entries, key(localId));
                // An invalid record is not overwritten, because a newer agent may have written it.
                if (localEntry.isEmpty()
                        || recordFormat(time.now()).tryRead(localEntry.get()).isPresent()) {
                    publish(localId, records.getOrDefault(localId, PersistedState.EMPTY), localEntry, etcd);
                }
            }
            for (KeyValue entry : parsed.obsolete()) {
                if (!unsupportedKeys.contains(entry.key())) {
                    deleteRecord(entry, observation, etcd);
                }
            }
            return Optional.empty();
        } catch (EtcdException e) {
            marks = withLocalMark(Map.of());
            return Optional.of("Cannot synchronize the high-water marks under " + keyPrefix + ": " + e.getMessage());
        }
    }

    /**
     * The agents' records in one cluster.
     *
     * @param obsolete the records of members that are no longer listed
     * @param unsupportedKeys the records that a newer agent may have written
     */
    private record Records(
            Map<MemberId, PersistedState> current, List<KeyValue> obsolete, List<String> unsupportedKeys) {}

    private Records parseRecords(List<KeyValue> entries, MemberList list, @Nullable Acceptance accepted) {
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

    /** Reads all keys under the prefix, or only the {@link #essentialKeys} if the response is too large. */
    private List<KeyValue> readEntries(MemberList list, EtcdFailover etcd) throws EtcdException {
        try {
            return etcd.list(keyPrefix, REQUEST_TIMEOUT);
        } catch (EtcdException e) {
            if (e.kind() != EtcdException.Kind.TOO_LARGE) {
                throw e;
            }
        }
        List<KeyValue> entries = new ArrayList<>();
        for (String key : essentialKeys(list.members())) {
            etcd.get(key, REQUEST_TIMEOUT).ifPresent(entries::add);
        }
        return entries;
    }

    /** Returns the keys that may hold the only evidence of a loss, plus the acceptance key. Thread-safe. */
    public Set<String> essentialKeys(List<Member> members) {
        Set<String> keys = new TreeSet<>(List.of(acceptanceKey()));
        members.forEach(member -> keys.add(key(member.id())));
        Optional.ofNullable(state.lostWrites()).map(Loss::claimedIn).ifPresent(keys::add);
        return keys;
    }

    private static Optional<KeyValue> findEntry(List<KeyValue> entries, String key) {
        return entries.stream().filter(entry -> entry.key().equals(key)).findFirst();
    }

    private String key(MemberId id) {
        return keyPrefix + id.hex();
    }

    /**
     * Deletes the record of a replaced member. Requires a confirmed member list, because if the member still exists,
     * its agent would recreate the record.
     */
    private static void deleteRecord(KeyValue entry, HealthObservation observation, EtcdFailover etcd)
            throws EtcdException {
        if (!observation.cluster().isListStale()) {
            etcd.commit(
                    Transaction.begin()
                            .ifModifiedAt(entry.key(), entry.modRevision())
                            .delete(entry.key()),
                    REQUEST_TIMEOUT);
        }
    }

    private void replaceClaims(Map<MemberId, PersistedState> records, MemberList list) {
        Map<MemberId, Loss> previous = new TreeMap<>(rollbacks);
        rollbacks.values().removeIf(Loss::isClaim);
        if (!isLocalFinding(lostWrites)) {
            lostWrites = null;
        }
        Map<MemberId, Claim> publishedMarks = new HashMap<>();
        records.forEach((id, record) -> {
            if (lostWrites == null) {
                lostWrites = unacceptedLostWrites(record, acceptance)
                        .map(loss -> loss.withClaimedIn(key(id)))
                        .orElse(null);
            }
            if (list.find(id).isPresent()) {
                publishedMarks.put(id, new Claim(record.localMark(), key(id)));
                // A claim derived from the published mark must survive an etcd restart, even if it has not been
                // published yet.
                Optional.ofNullable(previous.get(id))
                        .filter(loss -> id.equals(localId) && loss.expected().equals(record.localMark()))
                        .or(() -> claimedRollback(id, record))
                        .ifPresent(loss -> rollbacks.putIfAbsent(id, loss.withClaimedIn(key(id))));
            }
        });
        marks = withLocalMark(publishedMarks);
        if (localId != null && !previous.containsKey(localId)) {
            Optional.ofNullable(rollbacks.get(localId)).ifPresent(RollbackDetector::logRollback);
        }
    }

    /**
     * Returns the rollback reported in a member's record. For the local member, a rollback can also be derived from the
     * record's mark.
     */
    private Optional<Loss> claimedRollback(MemberId id, PersistedState record) {
        boolean isEarlierInvocation =
                id.equals(localId) && isStartupChecked() && !Objects.equals(invocationId, record.invocationId());
        return reportedRollback(id, record)
                .or(() -> raftStart()
                        .filter(start -> isEarlierInvocation)
                        .flatMap(start -> findRollback(start, record.localMark())));
    }

    private static Optional<Loss> reportedRollback(MemberId id, PersistedState record) {
        return record.rollbacks().stream()
                .filter(loss -> loss.memberId().equals(id.hex()))
                .findFirst();
    }

    private static Optional<Loss> unacceptedLostWrites(PersistedState record, @Nullable Acceptance accepted) {
        return predates(record, accepted) ? Optional.empty() : Optional.ofNullable(record.lostWrites());
    }

    private static boolean predates(PersistedState record, @Nullable Acceptance accepted) {
        return accepted != null && generation(record) < accepted.generation();
    }

    /** Returns whether the latest invocation has been checked for a rollback. */
    private boolean isStartupChecked() {
        return startup != null && startup.invocationId().equals(invocationId);
    }

    /**
     * Publishes new findings immediately and an advanced mark periodically. The local mark is published only after the
     * startup was checked against the mark already in etcd. The claims in the local record are carried over, because
     * they may be this agent's own findings from before its disk was rolled back. Claims from other records are not
     * republished, so that they are dropped when their key is deleted.
     */
    private void publish(MemberId id, PersistedState published, Optional<KeyValue> localEntry, EtcdFailover etcd)
            throws EtcdException {
        PersistedState current = new PersistedState(
                clusterId,
                id.hex(),
                isStartupChecked() ? invocationId : published.invocationId(),
                isStartupChecked() ? localMark.merge(published.localMark()) : published.localMark(),
                clusterMark,
                Stream.ofNullable(rollbacks.get(id))
                        .map(loss -> loss.withClaimedIn(null))
                        .toList(),
                isLocalFinding(lostWrites)
                        ? lostWrites
                        : unacceptedLostWrites(published, acceptance).orElse(null),
                acceptance);
        boolean findingsChanged = !current.rollbacks().equals(published.rollbacks())
                || !Objects.equals(current.lostWrites(), published.lostWrites())
                || generation(current) > generation(published);
        boolean markAdvanced = !Objects.equals(current.invocationId(), published.invocationId())
                || current.localMark().term() != published.localMark().term()
                || current.localMark().index() - published.localMark().index() >= MIN_PUBLISH_DELTA;
        if (!findingsChanged && !(markAdvanced && nextPublish.isExpired())) {
            return;
        }
        nextPublish = time.after(PUBLISH_INTERVAL);
        Transaction guard = Transaction.begin()
                .ifModifiedAt(key(id), localEntry.map(KeyValue::modRevision).orElse(0L));
        // On a conflict, the next check retries with the new record.
        etcd.commit(guard.put(key(id), VersionedJson.write(current)), REQUEST_TIMEOUT);
    }

    private PersistedState snapshot() {
        return new PersistedState(
                clusterId,
                localId == null ? null : localId.hex(),
                invocationId,
                localMark,
                clusterMark,
                List.copyOf(rollbacks.values()),
                lostWrites,
                acceptance);
    }

    /** Saves the state. Called on every check rather than at shutdown, when the disk may hang. */
    private void save() {
        PersistedState current = snapshot();
        state = current;
        if (!current.equals(savedState) && file.write(current, "After a restart, the agent may miss a rollback.")) {
            savedState = current;
        }
    }

    private static String formatTime(Instant time) {
        return time.truncatedTo(ChronoUnit.SECONDS).toString();
    }

    @Override
    public void close() {
        if (loop != null) {
            loop.close();
        }
    }
}
