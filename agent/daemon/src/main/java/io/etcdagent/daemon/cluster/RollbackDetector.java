package io.etcdagent.daemon.cluster;

import io.avaje.jsonb.Json;
import io.etcdagent.daemon.cluster.ClusterView.DataLoss;
import io.etcdagent.daemon.cluster.ClusterView.MemberObservation;
import io.etcdagent.daemon.cluster.ClusterView.OtherCluster;
import io.etcdagent.daemon.coordination.CoordinationException;
import io.etcdagent.daemon.coordination.VersionedJson;
import io.etcdagent.daemon.etcd.ClusterId;
import io.etcdagent.daemon.etcd.EtcdConnection;
import io.etcdagent.daemon.etcd.EtcdConnections;
import io.etcdagent.daemon.etcd.EtcdException;
import io.etcdagent.daemon.etcd.EtcdFailover;
import io.etcdagent.daemon.etcd.KeyValue;
import io.etcdagent.daemon.etcd.Member;
import io.etcdagent.daemon.etcd.MemberId;
import io.etcdagent.daemon.etcd.MemberList;
import io.etcdagent.daemon.etcd.MemberStatus;
import io.etcdagent.daemon.etcd.Transaction;
import io.etcdagent.daemon.time.Deadline;
import io.etcdagent.daemon.time.Loop;
import io.etcdagent.daemon.time.Time;
import io.etcdagent.daemon.unit.EtcdUnit;
import io.etcdagent.daemon.unit.UnitException;
import io.etcdagent.daemon.unit.UnitState;
import java.nio.file.Path;
import java.time.Duration;
import java.time.Instant;
import java.time.temporal.ChronoUnit;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Optional;
import java.util.OptionalLong;
import java.util.TreeMap;
import java.util.function.Predicate;
import java.util.function.Supplier;
import java.util.regex.Matcher;
import java.util.regex.Pattern;
import java.util.stream.Collectors;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Detects that a disk has gone back in time, for example because a machine was restored from an old image.
 *
 * <p><b>Marks.</b> For each member there is a mark: how far its log certainly reached on disk. A status alone does not
 * prove that, because etcd reports its commit index before it has synced the newest entries, and a crash can lose
 * those. But etcd handles one batch after the other (etcd, {@code raft.go}). A linearizable read that began after the
 * status is answered by a later batch, and by then the earlier one has been synced. So a mark is the term and index of
 * a status after which the same member served a linearizable read. Learners serve no such reads and have no mark.
 *
 * <p><b>A member was rolled back</b> if its log ends before its mark when etcd starts ({@link RaftStart}). Neither a
 * crash nor a power failure loses synced entries, and Raft never takes back committed ones. Each agent watches only the
 * member on its own node. It keeps the mark on its disk and also in etcd, because restoring a machine also restores the
 * agent's old files. It writes its findings into etcd, so that every agent knows them until the member is replaced.
 *
 * <p><b>The cluster has lost acknowledged writes</b> if a member, after a linearizable read, is behind the highest mark
 * that this agent has seen of any member: then no quorum has the committed data any more. Every agent reports that, and
 * none stops a member until an operator accepts the loss ({@link Acceptance}).
 *
 * <p><b>What it cannot detect</b>: the loss of only the last {@value #MIN_PUBLISH_DELTA} entries, or of what was written in the last
 * three intervals (in the last minute, if the agent's file was lost as well); a rollback if etcd's log of its start is
 * gone or omits messages of level info; and lost writes of the cluster if more has been written since than was lost.
 */
public final class RollbackDetector implements AutoCloseable {

    /** The command with which an operator declares that the cluster was restored on purpose. */
    public static final String ACCEPT_COMMAND = "etcd-agentctl accept-rollback --reason TEXT";

    private static final Logger log = LoggerFactory.getLogger(RollbackDetector.class);

    /**
     * The log must grow by this many entries before a new mark is written to etcd. Otherwise the agents' own writes
     * would cause more of them.
     */
    static final long MIN_PUBLISH_DELTA = 64;

    private static final Duration PUBLISH_INTERVAL = Duration.ofMinutes(1);

    /** For a call to one member, and for a request that any member may answer. */
    private static final Duration CALL_TIMEOUT = Duration.ofSeconds(2);

    private static final Duration REQUEST_TIMEOUT = Duration.ofSeconds(5);

    /**
     * raft logs its state among the first lines of a run. This is more than etcd logs before the agent reads its log.
     */
    private static final int MAX_LOG_LINES = 2000;

    /**
     * How far a log certainly reached on disk: it held an entry of that term, and the entry at that index. Neither
     * number can go down, because an entry that a quorum has committed is never taken back (Raft, section 5.4). So two
     * marks are merged number by number.
     *
     * @param term unsigned, like etcd's
     * @param index unsigned, like etcd's
     * @param observedAt when one of the numbers was last seen to grow, ISO 8601 in UTC to the second; empty if nothing was seen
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

        /** Whether a log that ends here lacks something that the other log had. */
        public boolean isMissingEntriesOf(Mark other) {
            return Long.compareUnsigned(term, other.term) < 0 || isBehind(other);
        }

        /** Compares only the index: a member's term is that of its last applied entry, and 0 right after a start. */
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

    /** How far a cluster certainly got. */
    public record HighWater(long term, long index) {

        public static final HighWater NONE = new HighWater(0, 0);
    }

    /**
     * Evidence that data is gone. It remains even after the member or the cluster has caught up, because that does not
     * bring back what was forgotten meanwhile: acknowledged writes, or a vote.
     *
     * @param memberId the member where the loss was found, in hexadecimal
     * @param expected what was on disk
     * @param actual what is left of it
     * @param detectedOn the host whose agent found the loss
     */
    @Json
    public record Loss(String memberId, String memberName, Mark expected, Mark actual, String detectedOn) {

        /** Describes the loss as a rollback of one member. */
        private String describeMemberLoss() {
            return memberName + " (" + memberId + ") was rolled back: its WAL ended at " + actual.describe()
                    + " when etcd started (" + actual.observedAt() + "), but had reached " + expected.describe() + " ("
                    + expected.observedAt() + ")";
        }

        /** The loss of the whole cluster, in a sentence. */
        private String describeClusterLoss() {
            return "The cluster has lost acknowledged writes: it had " + expected.describe() + " at "
                    + expected.observedAt()
                    + ", but only " + actual.describe() + " when the agent on " + detectedOn
                    + " read through a quorum at "
                    + actual.observedAt()
                    + ". No member is stopped meanwhile. Look for the writes in backups and on members that are down. To"
                    + " continue without them, as after an intended restore: " + ACCEPT_COMMAND;
        }
    }

    /**
     * An operator's decision to continue with the present data. It voids the marks and findings from before it, and is
     * stored in etcd under {@link #acceptanceKey}.
     *
     * @param generation grows with each acceptance, so that one which comes back with a snapshot accepts nothing
     * @param previousClusterId the cluster to which the accepting agent belonged; a restore may have changed the ID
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
     * What an agent remembers: on its disk in {@code high-water.json}, and for the other agents in etcd under {@code
     * <prefix>/high-water/<member id>}. The file is JSON in UTF-8 and is replaced as a whole. Other programs may read
     * it too, while neither etcd nor an agent is running. Its {@code version} is the version of this format; readers
     * must reject any other. Numbers are decimal and, like etcd's, unsigned 64-bit.
     *
     * <p>How to check the data before etcd starts: if the data directory belongs to cluster {@code clusterId} and to
     * member {@code memberId}, the newest entry of its WAL must have at least the {@code term}, and at least the {@code
     * index}, of {@code own}. If it has less, entries that were synced and committed are gone.
     *
     * @param clusterId in hexadecimal, like all ids here. A restored backup of etcd contains the records of the old
     *     cluster; they mean nothing in the new one
     * @param memberId the member on this node; absent while it is unknown
     * @param invocationId the newest run of etcd, as the unit names it, whose start was compared with {@code own}
     * @param localMark how far this node's member got, in that run and before it
     * @param clusterMark how far the cluster got, as this agent saw it
     * @param rollbacks the members that were rolled back
     * @param lostWrites absent unless the cluster has lost writes
     * @param acceptance the latest one that this agent has applied; absent if there is none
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
    }

    /**
     * What etcd's raft logs when it starts, before it hears from other members: the state of this member's disk. etcd
     * 3.3 to 3.6 log it at level info (raft, {@code newRaft}), with either logger:
     *
     * <pre>newRaft 8211f1d0f64f3269 [peers: [], term: 5, commit: 1203, applied: 1000, lastindex: 1210, lastterm: 5]</pre>
     *
     * The commit index in this line can be lower than the one that the member reported before a crash, because it is
     * not synced by itself. The last index cannot, because entries are synced before the member goes on.
     *
     * @param lastTerm the term of the newest entry of its log
     * @param lastIndex the index of the newest entry of its log
     */
    record RaftStart(MemberId localId, long lastTerm, long lastIndex) {

        private static final Pattern LINE =
                Pattern.compile("newRaft ([0-9a-f]{1,16}) \\[peers: \\[[0-9a-f,]*], term: \\d+,"
                        + " commit: \\d+, applied: \\d+, lastindex: (\\d{1,20}), lastterm: (\\d{1,20})]");

        /** Finds the newest such line. All lines must be from one run. */
        static Optional<RaftStart> findLast(List<String> lines) {
            return lines.stream()
                    .map(RaftStart::parse)
                    .flatMap(Optional::stream)
                    .reduce((older, newer) -> newer);
        }

        private static Optional<RaftStart> parse(String line) {
            Matcher matcher = LINE.matcher(line);
            try {
                return matcher.find()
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
     * How a run of this node's etcd began.
     *
     * @param raftStart what raft logged; empty if that was not found
     * @param searched whether the log was searched after the member had answered or the run had ended. If the line was
     *     not found then, it never will be
     */
    private record Startup(String invocationId, Optional<RaftStart> raftStart, boolean searched) {}

    private final StateFile<PersistedState> file;
    private final EtcdUnit unit;
    private final Predicate<Member> isUnexpectedMember;
    private final EtcdConnections connections;
    private final String keyPrefix;
    private final String host;
    private final Time time;
    private Optional<Loop> loop = Optional.empty();

    // Guarded by this. Invariant: "own" contains nothing from a run later than "run", and what etcd
    // logged at the start of "run" was compared with the value that "own" had then.
    private String clusterId = "";
    private Optional<MemberId> localId = Optional.empty();
    private Optional<String> invocationId = Optional.empty();
    private Mark localMark = Mark.NONE;
    private Mark clusterMark = Mark.NONE;
    private final Map<MemberId, Loss> rollbacks = new TreeMap<>();
    private Optional<Loss> lostWrites = Optional.empty();
    private Optional<Acceptance> acceptance = Optional.empty();

    /** When this process applied the acceptance, by the monotonic clock. Earlier checks may show the discarded data. */
    private OptionalLong acceptedNanos = OptionalLong.empty();

    private Optional<HealthObservation> previous = Optional.empty();
    private Optional<HealthObservation> latest = Optional.empty();
    private Optional<Startup> startup = Optional.empty();
    private PersistedState savedState;
    private Deadline nextPublish;
    private String lastTrouble = "";

    /** Readable from any thread. */
    private volatile PersistedState state;

    /** How far each member got, according to its agent. Readable from any thread. */
    private volatile Map<MemberId, Mark> marks;

    /**
     * Reads what was remembered in a directory. A file that cannot be understood is moved aside, with a warning. Makes
     * no requests before {@link #startup}.
     *
     * @param unit runs this node's etcd
     * @param isUnexpectedMember whether a member is another one than this node's settings name
     * @param keyPrefix the prefix of the agents' records
     * @param host this node's name, for messages
     */
    public RollbackDetector(
            Path stateDirectory,
            EtcdUnit unit,
            Predicate<Member> isUnexpectedMember,
            EtcdConnections connections,
            String keyPrefix,
            String host,
            Time time) {
        this.file = new StateFile<>(
                stateDirectory.resolve("high-water.json"), PersistedState.class, "a record of high-water marks");
        this.unit = unit;
        this.isUnexpectedMember = isUnexpectedMember;
        this.connections = connections;
        this.keyPrefix = keyPrefix;
        this.host = host;
        this.time = time;
        this.nextPublish = time.after(Duration.ZERO);
        this.state = file.read(this::restore).orElse(PersistedState.EMPTY);
        this.savedState = state;
        this.marks = withLocalMark(Map.of());
    }

    private PersistedState restore(PersistedState persisted) {
        Map<MemberId, Loss> restored = new TreeMap<>();
        persisted.rollbacks().forEach(loss -> restored.put(MemberId.parse(loss.memberId()), loss));
        localId = Optional.ofNullable(persisted.memberId()).map(MemberId::parse);
        clusterId = persisted.clusterId();
        invocationId = Optional.ofNullable(persisted.invocationId());
        localMark = persisted.localMark();
        clusterMark = persisted.clusterMark();
        rollbacks.clear();
        rollbacks.putAll(restored);
        lostWrites = Optional.ofNullable(persisted.lostWrites());
        acceptance = Optional.ofNullable(persisted.acceptance());
        return persisted;
    }

    /** Returns the commands that resolve the rollback of a member. */
    static String remedy(String memberName) {
        return "Replace " + memberName
                + ", which may be missing acknowledged writes and may have voted twice. On its host, run:"
                + " etcd-agentctl diagnose, then etcd-agentctl stop, then etcd-agentctl recover. If the restore was intended: "
                + ACCEPT_COMMAND;
    }

    /** The key in etcd of the latest {@link Acceptance}. */
    public String acceptanceKey() {
        return keyPrefix + "accepted";
    }

    /** The generation of the latest acceptance that this agent has applied; 0 if there is none. Thread-safe. */
    public long acceptedGeneration() {
        return generation(state);
    }

    private static long generation(PersistedState record) {
        return record.acceptance() == null ? 0 : record.acceptance().generation();
    }

    /** Forgets what an operator has accepted, unless this agent has applied that or a later decision. Thread-safe. */
    public synchronized void apply(Acceptance accepted) {
        if (!accepted.clusterId().equals(clusterId) || accepted.generation() <= acceptedGeneration()) {
            return;
        }
        log.warn("{} accepted the cluster's present data: {}", accepted.acceptedBy(), accepted.reason());
        acceptance = Optional.of(accepted);
        acceptedNanos = OptionalLong.of(time.nanos());
        rollbacks.keySet().removeIf(this::isAccepted);
        lostWrites = Optional.empty();
        clusterMark = Mark.NONE;
        if (localId.filter(this::isAccepted).isPresent()) {
            localMark = Mark.NONE;
        }
        previous = Optional.empty();
        latest = Optional.empty();
        marks = withLocalMark(Map.of());
        save();
    }

    private boolean isAccepted(MemberId id) {
        return acceptance
                .filter(accepted -> accepted.members().contains(id.hex()))
                .isPresent();
    }

    /**
     * The cluster that answers at the local endpoint in place of this agent's, if an operator has accepted it as the
     * successor on any of its hosts. Makes no call unless there is such a cluster, and no other. Thread-safe.
     */
    public Optional<MemberList> acceptedSuccessor(ClusterView view) {
        OtherCluster successor = view.replacement().orElse(null);
        if (successor == null) {
            return Optional.empty();
        }
        try {
            return connections
                    .get(successor.endpoint())
                    .get(acceptanceKey(), CALL_TIMEOUT)
                    .flatMap(RollbackDetector::parseAcceptance)
                    .filter(accepted -> accepted.clusterId()
                                    .equals(successor.members().clusterId().hex())
                            && accepted.previousClusterId()
                                    .equals(view.clusterMismatch()
                                            .orElseThrow()
                                            .expectedCluster()
                                            .hex()))
                    .map(accepted -> successor.members());
        } catch (EtcdException e) {
            log.debug("Cannot read {}: {}", acceptanceKey(), e.getMessage());
            return Optional.empty();
        }
    }

    /** Empty if the value is not understood. */
    public static Optional<Acceptance> parseAcceptance(KeyValue entry) {
        try {
            return Optional.of(VersionedJson.readStrict(entry.value(), Acceptance.class, entry.key()));
        } catch (CoordinationException e) {
            log.debug("{}", e.getMessage());
            return Optional.empty();
        }
    }

    /**
     * Compares a check with the cluster's mark at once, so that a caller right after a restore is not told that all is
     * well. Makes no call unless the cluster is behind. Thread-safe.
     */
    public ClusterView recheck(ClusterView view) {
        PersistedState current = state;
        MemberList list = view.members().orElse(null);
        if (list == null
                || current.lostWrites() != null
                || view.servingVoters().isEmpty()
                || Long.compareUnsigned(
                                view.maxCommitIndex(), current.clusterMark().index())
                        >= 0) {
            return view;
        }
        synchronized (this) {
            if (list.clusterId().hex().equals(clusterId)) {
                checkForLostWrites(new HealthObservation(view, Optional.empty(), Optional.empty(), time.now()), list);
                save();
            }
        }
        return view.withStatus(view.observations(), view.observedAtNanos(), losses());
    }

    /** The losses that this agent or another one has found. Needs no quorum. Thread-safe. */
    public DataLoss losses() {
        PersistedState current = state;
        return new DataLoss(
                current.rollbacks().stream()
                        .collect(Collectors.toUnmodifiableMap(
                                loss -> MemberId.parse(loss.memberId()), Loss::describeMemberLoss)),
                Optional.ofNullable(current.lostWrites()).map(Loss::describeClusterLoss));
    }

    /**
     * How far each member got, according to its own agent. Has this node's member even without a quorum. Thread-safe.
     */
    public Map<MemberId, Mark> marks() {
        return marks;
    }

    /** How far that cluster got, as far as this agent knows. Needs no quorum. Thread-safe. */
    public HighWater highWater(ClusterId id) {
        PersistedState current = state;
        if (!current.clusterId().equals(id.hex())) {
            return HighWater.NONE;
        }
        Mark mark = current.clusterMark().merge(current.localMark());
        return new HighWater(mark.term(), mark.index());
    }

    private Map<MemberId, Mark> withLocalMark(Map<MemberId, Mark> publishedMarks) {
        Map<MemberId, Mark> merged = new HashMap<>(publishedMarks);
        localId.filter(id -> !localMark.equals(Mark.NONE)).ifPresent(id -> merged.merge(id, localMark, Mark::merge));
        return Map.copyOf(merged);
    }

    /**
     * Starts the detector's thread.
     *
     * @param observations returns the newest check that asked the unit before the members; called once per interval
     * @param etcd the cluster's keys
     */
    public void startup(Supplier<HealthObservation> observations, EtcdFailover etcd, Duration interval) {
        Loop looking = new Loop(
                "rollbacks",
                () -> {
                    evaluate(observations.get(), etcd);
                    return interval;
                },
                time);
        loop = Optional.of(looking);
        looking.start();
    }

    /** Evaluates a check, and exchanges the findings with the other agents. */
    synchronized void evaluate(HealthObservation observation, EtcdFailover etcd) {
        MemberList list = observation.cluster().members().orElse(null);
        if (list == null
                || (acceptedNanos.isPresent()
                        && observation.cluster().observedAtNanos() - acceptedNanos.getAsLong() < 0)) {
            return;
        }
        if (!latest.equals(Optional.of(observation))) {
            previous = latest;
            latest = Optional.of(observation);
        }
        switchTo(list.clusterId().hex());
        if (!observation.cluster().isListStale()) {
            // A member that is no longer on the list has been replaced, and its rollback no longer matters.
            rollbacks.keySet().removeIf(id -> list.find(id).isEmpty());
        }
        invocation(observation).ifPresent(currentInvocation -> trackLocalMember(currentInvocation, observation));
        checkForLostWrites(observation, list);
        save();
        String trouble = exchange(observation, list, etcd);
        if (!trouble.equals(lastTrouble) && !trouble.isEmpty()) {
            log.info("{}", trouble);
        }
        lastTrouble = trouble;
        save();
    }

    /** Switches to this cluster. What was known about another one is moved aside, because it means nothing here. */
    private void switchTo(String newClusterId) {
        if (clusterId.equals(newClusterId)) {
            return;
        }
        if (!clusterId.isEmpty()) {
            file.moveAside("cluster-" + clusterId);
        }
        restore(PersistedState.EMPTY);
        clusterId = newClusterId;
    }

    private static Optional<String> invocation(HealthObservation observation) {
        return observation.unit().flatMap(UnitState::invocationId);
    }

    /** Compares how this run began with how far the member got before, and continues from there. */
    private void trackLocalMember(String currentInvocation, HealthObservation observation) {
        startup = Optional.of(readStartup(currentInvocation));
        MemberId id = identifyLocalMember(observation).orElse(null);
        if (id == null) {
            return;
        }
        if (!localId.equals(Optional.of(id))) {
            // The member was replaced.
            localId = Optional.of(id);
            invocationId = Optional.empty();
            localMark = Mark.NONE;
        }
        if (!invocationId.equals(Optional.of(currentInvocation))) {
            checkForRollback(localMark);
            invocationId = Optional.of(currentInvocation);
        }
        previous.filter(before -> isFromInvocation(currentInvocation, before))
                .flatMap(before -> durableMark(id, before))
                .ifPresent(mark -> localMark = localMark.merge(mark));
    }

    /**
     * Whether the members answered in a check during the present run. Every check asks the unit before the members, so
     * they did if the unit reported the same run then as it does now.
     */
    private boolean isFromInvocation(String currentInvocation, HealthObservation observation) {
        return invocation(observation).equals(Optional.of(currentInvocation));
    }

    private Startup readStartup(String currentInvocation) {
        Startup cached = startup.filter(
                        currentStartup -> currentStartup.invocationId().equals(currentInvocation))
                .orElseGet(() -> new Startup(currentInvocation, Optional.empty(), false));
        if (cached.raftStart().isPresent() || cached.searched()) {
            return cached;
        }
        // Once the member has answered, or the run is over, etcd has logged everything that it logs at a start.
        boolean logComplete = previous.filter(observation -> isFromInvocation(currentInvocation, observation))
                .filter(observation ->
                        observation.unit().filter(UnitState::isDown).isPresent()
                                || observation
                                        .cluster()
                                        .localId()
                                        .flatMap(observation.cluster()::status)
                                        .isPresent())
                .isPresent();
        try {
            return new Startup(
                    currentInvocation,
                    RaftStart.findLast(unit.invocationLog(currentInvocation, MAX_LOG_LINES)),
                    logComplete);
        } catch (UnitException e) {
            log.debug("what {} logged at its start is not known: {}", unit.name(), e.getMessage());
            return cached;
        }
    }

    /**
     * The member that this node's etcd is in the present run. raft logs its id at the start. If that line is missing,
     * it is the member that answers as the local one, unless this node's settings name another: then the endpoint is
     * wrong and leads to another host.
     */
    private Optional<MemberId> identifyLocalMember(HealthObservation observation) {
        Startup currentStartup = startup.orElseThrow();
        return currentStartup.raftStart().isPresent() || !currentStartup.searched()
                ? currentStartup.raftStart().map(RaftStart::localId)
                : observation
                        .cluster()
                        .localMember()
                        .filter(isUnexpectedMember.negate())
                        .map(Member::id);
    }

    /**
     * Records a rollback if the log was shorter at the start of this run than before.
     *
     * @param previousMark how far the member got in earlier runs
     */
    private void checkForRollback(Mark previousMark) {
        startup.flatMap(Startup::raftStart).ifPresent(raftStart -> {
            Mark atStartup = new Mark(raftStart.lastTerm(), raftStart.lastIndex(), formatTime(time.now()));
            if (atStartup.isMissingEntriesOf(previousMark) && !rollbacks.containsKey(raftStart.localId())) {
                Loss loss =
                        new Loss(raftStart.localId().hex(), name(raftStart.localId()), previousMark, atStartup, host);
                log.error("{}. Next: {}", loss.describeMemberLoss(), remedy(loss.memberName()));
                rollbacks.put(raftStart.localId(), loss);
            }
        });
    }

    private String name(MemberId id) {
        return latest.flatMap(observation -> observation.cluster().find(id))
                .map(Member::name)
                .orElse("");
    }

    /** What was certainly on that member's disk; empty if the check does not show it. */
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
     * Looks for lost writes. A status that is behind proves nothing by itself: the member may have reported it without
     * a quorum, or may lag behind the quorum. So the members are asked again after a linearizable read.
     */
    private void checkForLostWrites(HealthObservation observation, MemberList list) {
        Mark highest = list.members().stream()
                .map(member -> durableMark(member.id(), observation))
                .flatMap(Optional::stream)
                .reduce(Mark.NONE, Mark::merge);
        if (!highest.equals(Mark.NONE) && highest.isBehind(clusterMark) && lostWrites.isEmpty()) {
            list.members().stream()
                    .filter(member -> durableMark(member.id(), observation).isPresent())
                    .map(member -> readPosition(member, observation.cluster()))
                    .flatMap(Optional::stream)
                    .findFirst()
                    .filter(loss -> loss.actual().isBehind(clusterMark))
                    .ifPresent(loss -> {
                        log.error("{}", loss.describeClusterLoss());
                        lostWrites = Optional.of(loss);
                    });
        }
        clusterMark = clusterMark.merge(highest);
    }

    /** Where a member is after a linearizable read. By then it has everything that was ever committed. */
    private Optional<Loss> readPosition(Member member, ClusterView view) {
        try {
            EtcdConnection connection = connections.get(view.observation(member.id())
                    .flatMap(MemberObservation::endpoint)
                    .orElseThrow());
            connection.linearizableRead(CALL_TIMEOUT);
            return Optional.of(connection.status(CALL_TIMEOUT))
                    .filter(status -> status.memberId().equals(member.id())
                            && status.clusterId().hex().equals(clusterId))
                    .map(status ->
                            new Loss(member.id().hex(), member.name(), clusterMark, Mark.of(status, time.now()), host));
        } catch (EtcdException e) {
            log.debug("{} is checked again later: {}", member.label(), e.getMessage());
            return Optional.empty();
        }
    }

    /**
     * Reads what the other agents wrote, and writes what they should know.
     *
     * @return what went wrong, in words; empty if nothing did
     */
    private String exchange(HealthObservation observation, MemberList list, EtcdFailover etcd) {
        String trouble = "";
        Optional<KeyValue> localEntry = Optional.empty();
        Optional<PersistedState> localRecord = Optional.empty();
        boolean canPublish = localId.isPresent();
        Map<MemberId, Mark> publishedMarks = new HashMap<>();
        try {
            Map<Boolean, List<KeyValue>> isAcceptance = etcd.list(keyPrefix, REQUEST_TIMEOUT).stream()
                    .collect(Collectors.partitioningBy(entry -> entry.key().equals(acceptanceKey())));
            isAcceptance
                    .getOrDefault(true, List.of())
                    .forEach(entry -> parseAcceptance(entry).ifPresent(this::apply));
            for (KeyValue entry : isAcceptance.getOrDefault(false, List.of())) {
                boolean isLocal = localId.map(MemberId::hex)
                        .equals(Optional.of(entry.key().substring(keyPrefix.length())));
                localEntry = isLocal ? Optional.of(entry) : localEntry;
                try {
                    MemberId id = MemberId.parse(entry.key().substring(keyPrefix.length()));
                    PersistedState record = VersionedJson.read(entry.value(), PersistedState.class, "it");
                    if (list.find(id).isEmpty()) {
                        deleteRecord(entry, observation, etcd);
                    } else if (record.clusterId().equals(clusterId)
                            && !(isAccepted(id) && predatesAcceptance(record))) {
                        publishedMarks.put(id, record.localMark());
                        mergeRecord(id, record);
                        localRecord = isLocal ? Optional.of(record) : localRecord;
                    }
                } catch (CoordinationException | IllegalArgumentException e) {
                    trouble = entry.key() + " is ignored: " + e.getMessage();
                    canPublish &= !isLocal;
                }
            }
            if (canPublish) {
                publish(localRecord.orElse(PersistedState.EMPTY), localEntry, etcd);
            }
        } catch (EtcdException e) {
            trouble = "high-water marks cannot be exchanged under " + keyPrefix + ": " + e.getMessage();
        }
        marks = withLocalMark(publishedMarks);
        return trouble;
    }

    /**
     * Deletes the record of a member that was replaced. Requires a list that a quorum confirmed: if the member still
     * exists, its agent would write the record again.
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

    /**
     * Takes over what a record says. Only the agent next to a member can report its rollback: what other agents know
     * about it may be out of date.
     */
    private void mergeRecord(MemberId id, PersistedState record) {
        record.rollbacks().stream()
                .filter(loss -> loss.memberId().equals(id.hex()))
                .forEach(loss -> rollbacks.putIfAbsent(id, loss));
        if (!predatesAcceptance(record)) {
            lostWrites = lostWrites.or(() -> Optional.ofNullable(record.lostWrites()));
        }
        if (localId.equals(Optional.of(id)) && isStartupChecked()) {
            if (!invocationId.equals(Optional.ofNullable(record.invocationId()))) {
                checkForRollback(record.localMark());
            }
            localMark = localMark.merge(record.localMark());
        }
    }

    private boolean predatesAcceptance(PersistedState record) {
        return generation(record) < acceptedGeneration();
    }

    /** Whether the start of the newest run has been evaluated, as far as possible. */
    private boolean isStartupChecked() {
        return startup.filter(currentStartup -> invocationId.equals(Optional.of(currentStartup.invocationId())))
                .isPresent();
    }

    /**
     * Writes evidence at once, but a higher mark only from time to time, and never before it was compared with the mark
     * that is already in etcd.
     */
    private void publish(PersistedState published, Optional<KeyValue> localEntry, EtcdFailover etcd)
            throws EtcdException {
        PersistedState current = isStartupChecked()
                ? snapshot(invocationId.orElse(null), localMark)
                : snapshot(published.invocationId(), published.localMark());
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
        String key = keyPrefix + localId.orElseThrow().hex();
        Transaction guard = localEntry
                .map(entry -> Transaction.begin().ifModifiedAt(key, entry.modRevision()))
                .orElseGet(() -> Transaction.begin().ifAbsent(key));
        // If another write came first, the next check tries again, based on the new record.
        etcd.commit(guard.put(key, VersionedJson.write(current)), REQUEST_TIMEOUT);
    }

    private PersistedState snapshot(@Nullable String checkedInvocationId, Mark mark) {
        return new PersistedState(
                clusterId,
                localId.map(MemberId::hex).orElse(null),
                checkedInvocationId,
                mark,
                clusterMark,
                List.copyOf(rollbacks.values()),
                lostWrites.orElse(null),
                acceptance.orElse(null));
    }

    /** Saves at every check, so that nothing remains to be written when the agent ends: its disk may hang. */
    private void save() {
        PersistedState current = snapshot(invocationId.orElse(null), localMark);
        state = current;
        if (!current.equals(savedState) && file.write(current, "may not notice that a member was rolled back")) {
            savedState = current;
        }
    }

    private static String formatTime(Instant time) {
        return time.truncatedTo(ChronoUnit.SECONDS).toString();
    }

    @Override
    public void close() {
        loop.ifPresent(Loop::close);
    }
}
