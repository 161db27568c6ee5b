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
 * <p><b>What it cannot detect</b>: the loss of only the last {@value #STEP} entries, or of what was written in the last
 * three intervals (in the last minute, if the agent's file was lost as well); a rollback if etcd's log of its start is
 * gone or omits messages of level info; and lost writes of the cluster if more has been written since than was lost.
 */
public final class RollbackDetector implements AutoCloseable {

    /** The command with which an operator declares that the cluster was restored on purpose. */
    public static final String ACCEPT = "etcd-agentctl accept-rollback --reason TEXT";

    private static final Logger log = LoggerFactory.getLogger(RollbackDetector.class);

    /**
     * The log must grow by this many entries before a new mark is written to etcd. Otherwise the agents' own writes
     * would cause more of them.
     */
    static final long STEP = 64;

    private static final Duration PUBLISH_EVERY = Duration.ofMinutes(1);

    /** For a call to one member, and for a request that any member may answer. */
    private static final Duration CALL = Duration.ofSeconds(2);

    private static final Duration QUESTION = Duration.ofSeconds(5);

    /**
     * raft logs its state among the first lines of a run. This is more than etcd logs before the agent reads its log.
     */
    private static final int LINES = 2000;

    /**
     * How far a log certainly reached on disk: it held an entry of that term, and the entry at that index. Neither
     * number can go down, because an entry that a quorum has committed is never taken back (Raft, section 5.4). So two
     * marks are merged number by number.
     *
     * @param term unsigned, like etcd's
     * @param index unsigned, like etcd's
     * @param at when one of the numbers was last seen to grow, ISO 8601 in UTC to the second; empty if nothing was seen
     */
    @Json
    public record Mark(long term, long index, String at) {

        static final Mark NONE = new Mark(0, 0, "");

        private static Mark of(MemberStatus status, Instant at) {
            return new Mark(status.raftTerm(), status.raftIndex(), written(at));
        }

        Mark and(Mark other) {
            return lacks(other)
                    ? new Mark(
                            max(term, other.term), max(index, other.index), at.compareTo(other.at) > 0 ? at : other.at)
                    : this;
        }

        /** Whether a log that ends here lacks something that the other log had. */
        public boolean lacks(Mark other) {
            return Long.compareUnsigned(term, other.term) < 0 || isBehind(other);
        }

        /** Compares only the index: a member's term is that of its last applied entry, and 0 right after a start. */
        private boolean isBehind(Mark other) {
            return Long.compareUnsigned(index, other.index) < 0;
        }

        private String words() {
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
     * @param had what was on disk
     * @param has what is left of it
     * @param foundOn the host whose agent found the loss
     */
    @Json
    public record Loss(String memberId, String memberName, Mark had, Mark has, String foundOn) {

        /** Describes the loss as a rollback of one member. */
        private String ofMember() {
            return memberName + " (" + memberId + ") was rolled back: its WAL ended at " + has.words()
                    + " when etcd started (" + has.at() + "), but had reached " + had.words() + " (" + had.at() + ")";
        }

        /** The loss of the whole cluster, in a sentence. */
        private String ofCluster() {
            return "The cluster has lost acknowledged writes: it had " + had.words() + " at " + had.at()
                    + ", but only " + has.words() + " when the agent on " + foundOn + " read through a quorum at "
                    + has.at()
                    + ". No member is stopped meanwhile. Look for the writes in backups and on members that are down. To"
                    + " continue without them, as after an intended restore: " + ACCEPT;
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
     * @param run the newest run of etcd, as the unit names it, whose start was compared with {@code own}
     * @param own how far this node's member got, in that run and before it
     * @param cluster how far the cluster got, as this agent saw it
     * @param rollbacks the members that were rolled back
     * @param lostWrites absent unless the cluster has lost writes
     * @param acceptance the latest one that this agent has applied; absent if there is none
     */
    @Json
    public record Remembered(
            String clusterId,
            @Nullable String memberId,
            @Nullable String run,
            Mark own,
            Mark cluster,
            List<Loss> rollbacks,
            @Nullable Loss lostWrites,
            @Nullable Acceptance acceptance) {

        private static final Remembered NOTHING =
                new Remembered("", null, null, Mark.NONE, Mark.NONE, List.of(), null, null);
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
    record RaftStart(MemberId member, long lastTerm, long lastIndex) {

        private static final Pattern LINE =
                Pattern.compile("newRaft ([0-9a-f]{1,16}) \\[peers: \\[[0-9a-f,]*], term: \\d+,"
                        + " commit: \\d+, applied: \\d+, lastindex: (\\d{1,20}), lastterm: (\\d{1,20})]");

        /** Finds the newest such line. All lines must be from one run. */
        static Optional<RaftStart> in(List<String> lines) {
            return lines.stream().map(RaftStart::read).flatMap(Optional::stream).reduce((older, newer) -> newer);
        }

        private static Optional<RaftStart> read(String line) {
            Matcher found = LINE.matcher(line);
            try {
                return found.find()
                        ? Optional.of(new RaftStart(
                                MemberId.parse(found.group(1)),
                                Long.parseUnsignedLong(found.group(3)),
                                Long.parseUnsignedLong(found.group(2))))
                        : Optional.empty();
            } catch (NumberFormatException e) {
                return Optional.empty();
            }
        }
    }

    /**
     * How a run of this node's etcd began.
     *
     * @param said what raft logged; empty if that was not found
     * @param searched whether the log was searched after the member had answered or the run had ended. If the line was
     *     not found then, it never will be
     */
    private record Start(String run, Optional<RaftStart> said, boolean searched) {}

    private final StateFile<Remembered> file;
    private final EtcdUnit unit;
    private final Predicate<Member> strange;
    private final EtcdConnections connections;
    private final String keys;
    private final String host;
    private final Time time;
    private Optional<Loop> loop = Optional.empty();

    // Guarded by this. Invariant: "own" contains nothing from a run later than "run", and what etcd
    // logged at the start of "run" was compared with the value that "own" had then.
    private String clusterId = "";
    private Optional<MemberId> member = Optional.empty();
    private Optional<String> run = Optional.empty();
    private Mark own = Mark.NONE;
    private Mark cluster = Mark.NONE;
    private final Map<MemberId, Loss> rollbacks = new TreeMap<>();
    private Optional<Loss> lostWrites = Optional.empty();
    private Optional<Acceptance> acceptance = Optional.empty();

    /** When this process applied the acceptance, by the monotonic clock. Earlier checks may show the discarded data. */
    private OptionalLong acceptedNanos = OptionalLong.empty();

    private Optional<HealthObservation> previous = Optional.empty();
    private Optional<HealthObservation> latest = Optional.empty();
    private Optional<Start> start = Optional.empty();
    private Remembered saved;
    private Deadline publishAgain;
    private String lastTrouble = "";

    /** Readable from any thread. */
    private volatile Remembered known;

    /** How far each member got, according to its agent. Readable from any thread. */
    private volatile Map<MemberId, Mark> marks;

    /**
     * Reads what was remembered in a directory. A file that cannot be understood is moved aside, with a warning. Makes
     * no requests before {@link #start}.
     *
     * @param unit runs this node's etcd
     * @param strange whether a member is another one than this node's settings name
     * @param keys the prefix of the agents' records
     * @param host this node's name, for messages
     */
    public RollbackDetector(
            Path stateDirectory,
            EtcdUnit unit,
            Predicate<Member> strange,
            EtcdConnections connections,
            String keys,
            String host,
            Time time) {
        this.file = new StateFile<>(
                stateDirectory.resolve("high-water.json"), Remembered.class, "a record of high-water marks");
        this.unit = unit;
        this.strange = strange;
        this.connections = connections;
        this.keys = keys;
        this.host = host;
        this.time = time;
        this.publishAgain = time.after(Duration.ZERO);
        this.known = file.read(this::restore).orElse(Remembered.NOTHING);
        this.saved = known;
        this.marks = withOwn(Map.of());
    }

    private Remembered restore(Remembered before) {
        Map<MemberId, Loss> found = new TreeMap<>();
        before.rollbacks().forEach(loss -> found.put(MemberId.parse(loss.memberId()), loss));
        member = Optional.ofNullable(before.memberId()).map(MemberId::parse);
        clusterId = before.clusterId();
        run = Optional.ofNullable(before.run());
        own = before.own();
        cluster = before.cluster();
        rollbacks.clear();
        rollbacks.putAll(found);
        lostWrites = Optional.ofNullable(before.lostWrites());
        acceptance = Optional.ofNullable(before.acceptance());
        return before;
    }

    /** Returns the commands that resolve the rollback of a member. */
    static String remedy(String memberName) {
        return "Replace " + memberName
                + ", which may be missing acknowledged writes and may have voted twice. On its host, run:"
                + " etcd-agentctl diagnose, then etcd-agentctl stop, then etcd-agentctl recover. If the restore was intended: "
                + ACCEPT;
    }

    /** The key in etcd of the latest {@link Acceptance}. */
    public String acceptanceKey() {
        return keys + "accepted";
    }

    /** The generation of the latest acceptance that this agent has applied; 0 if there is none. Thread-safe. */
    public long acceptedGeneration() {
        return generation(known);
    }

    private static long generation(Remembered record) {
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
        cluster = Mark.NONE;
        if (member.filter(this::isAccepted).isPresent()) {
            own = Mark.NONE;
        }
        previous = Optional.empty();
        latest = Optional.empty();
        marks = withOwn(Map.of());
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
                    .to(successor.endpoint())
                    .get(acceptanceKey(), CALL)
                    .flatMap(RollbackDetector::parseAcceptance)
                    .filter(accepted -> accepted.clusterId()
                                    .equals(successor.members().clusterId().hex())
                            && accepted.previousClusterId()
                                    .equals(view.foreign()
                                            .orElseThrow()
                                            .recorded()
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
            return Optional.of(VersionedJson.readStrictly(entry.value(), Acceptance.class, entry.key()));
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
        Remembered now = known;
        MemberList list = view.members().orElse(null);
        if (list == null
                || now.lostWrites() != null
                || view.servingVoters().isEmpty()
                || Long.compareUnsigned(view.newestEntry(), now.cluster().index()) >= 0) {
            return view;
        }
        synchronized (this) {
            if (list.clusterId().hex().equals(clusterId)) {
                compareCluster(new HealthObservation(view, Optional.empty(), Optional.empty(), time.now()), list);
                save();
            }
        }
        return view.with(view.observations(), view.atNanos(), losses());
    }

    /** The losses that this agent or another one has found. Needs no quorum. Thread-safe. */
    public DataLoss losses() {
        Remembered now = known;
        return new DataLoss(
                now.rollbacks().stream()
                        .collect(Collectors.toUnmodifiableMap(loss -> MemberId.parse(loss.memberId()), Loss::ofMember)),
                Optional.ofNullable(now.lostWrites()).map(Loss::ofCluster));
    }

    /**
     * How far each member got, according to its own agent. Has this node's member even without a quorum. Thread-safe.
     */
    public Map<MemberId, Mark> marks() {
        return marks;
    }

    /** How far that cluster got, as far as this agent knows. Needs no quorum. Thread-safe. */
    public HighWater highWater(ClusterId id) {
        Remembered now = known;
        if (!now.clusterId().equals(id.hex())) {
            return HighWater.NONE;
        }
        Mark mark = now.cluster().and(now.own());
        return new HighWater(mark.term(), mark.index());
    }

    private Map<MemberId, Mark> withOwn(Map<MemberId, Mark> told) {
        Map<MemberId, Mark> all = new HashMap<>(told);
        member.filter(id -> !own.equals(Mark.NONE)).ifPresent(id -> all.merge(id, own, Mark::and));
        return Map.copyOf(all);
    }

    /**
     * Starts the detector's thread.
     *
     * @param checks returns the newest check that asked the unit before the members; called once per interval
     * @param etcd the cluster's keys
     */
    public void start(Supplier<HealthObservation> checks, EtcdFailover etcd, Duration interval) {
        Loop looking = new Loop(
                "rollbacks",
                () -> {
                    look(checks.get(), etcd);
                    return interval;
                },
                time);
        loop = Optional.of(looking);
        looking.start();
    }

    /** Evaluates a check, and exchanges the findings with the other agents. */
    synchronized void look(HealthObservation now, EtcdFailover etcd) {
        MemberList list = now.cluster().members().orElse(null);
        if (list == null || (acceptedNanos.isPresent() && now.cluster().atNanos() - acceptedNanos.getAsLong() < 0)) {
            return;
        }
        if (!latest.equals(Optional.of(now))) {
            previous = latest;
            latest = Optional.of(now);
        }
        switchTo(list.clusterId().hex());
        if (!now.cluster().listStale()) {
            // A member that is no longer on the list has been replaced, and its rollback no longer matters.
            rollbacks.keySet().removeIf(id -> list.find(id).isEmpty());
        }
        invocation(now).ifPresent(present -> followOwnMember(present, now));
        compareCluster(now, list);
        save();
        String trouble = exchange(now, list, etcd);
        if (!trouble.equals(lastTrouble) && !trouble.isEmpty()) {
            log.info("{}", trouble);
        }
        lastTrouble = trouble;
        save();
    }

    /** Switches to this cluster. What was known about another one is moved aside, because it means nothing here. */
    private void switchTo(String now) {
        if (clusterId.equals(now)) {
            return;
        }
        if (!clusterId.isEmpty()) {
            file.leave("cluster-" + clusterId);
        }
        restore(Remembered.NOTHING);
        clusterId = now;
    }

    private static Optional<String> invocation(HealthObservation check) {
        return check.unit().flatMap(UnitState::invocationId);
    }

    /** Compares how this run began with how far the member got before, and continues from there. */
    private void followOwnMember(String present, HealthObservation now) {
        start = Optional.of(startOf(present));
        MemberId id = ownMember(now).orElse(null);
        if (id == null) {
            return;
        }
        if (!member.equals(Optional.of(id))) {
            // The member was replaced.
            member = Optional.of(id);
            run = Optional.empty();
            own = Mark.NONE;
        }
        if (!run.equals(Optional.of(present))) {
            compareStart(own);
            run = Optional.of(present);
        }
        previous.filter(before -> servedIn(present, before))
                .flatMap(before -> onDisk(id, before))
                .ifPresent(mark -> own = own.and(mark));
    }

    /**
     * Whether the members answered in a check during the present run. Every check asks the unit before the members, so
     * they did if the unit reported the same run then as it does now.
     */
    private boolean servedIn(String present, HealthObservation before) {
        return invocation(before).equals(Optional.of(present));
    }

    private Start startOf(String present) {
        Start before = start.filter(begun -> begun.run().equals(present))
                .orElseGet(() -> new Start(present, Optional.empty(), false));
        if (before.said().isPresent() || before.searched()) {
            return before;
        }
        // Once the member has answered, or the run is over, etcd has logged everything that it logs at a start.
        boolean allSaid = previous.filter(check -> servedIn(present, check))
                .filter(check -> check.unit().filter(UnitState::isDown).isPresent()
                        || check.cluster()
                                .local()
                                .flatMap(check.cluster()::status)
                                .isPresent())
                .isPresent();
        try {
            return new Start(present, RaftStart.in(unit.invocationLog(present, LINES)), allSaid);
        } catch (UnitException e) {
            log.debug("what {} logged at its start is not known: {}", unit.name(), e.getMessage());
            return before;
        }
    }

    /**
     * The member that this node's etcd is in the present run. raft logs its id at the start. If that line is missing,
     * it is the member that answers as the local one, unless this node's settings name another: then the endpoint is
     * wrong and leads to another host.
     */
    private Optional<MemberId> ownMember(HealthObservation now) {
        Start begun = start.orElseThrow();
        return begun.said().isPresent() || !begun.searched()
                ? begun.said().map(RaftStart::member)
                : now.cluster().localMember().filter(strange.negate()).map(Member::id);
    }

    /**
     * Records a rollback if the log was shorter at the start of this run than before.
     *
     * @param before how far the member got in earlier runs
     */
    private void compareStart(Mark before) {
        start.flatMap(Start::said).ifPresent(said -> {
            Mark left = new Mark(said.lastTerm(), said.lastIndex(), written(time.now()));
            if (left.lacks(before) && !rollbacks.containsKey(said.member())) {
                Loss loss = new Loss(said.member().hex(), name(said.member()), before, left, host);
                log.error("{}. Next: {}", loss.ofMember(), remedy(loss.memberName()));
                rollbacks.put(said.member(), loss);
            }
        });
    }

    private String name(MemberId id) {
        return latest.flatMap(check -> check.cluster().find(id))
                .map(Member::name)
                .orElse("");
    }

    /** What was certainly on that member's disk; empty if the check does not show it. */
    private static Optional<Mark> onDisk(MemberId id, HealthObservation check) {
        return check.cluster()
                .of(id)
                .filter(seen -> check.cluster().isServing(seen.member()))
                .flatMap(MemberObservation::status)
                .filter(status -> !status.learner())
                .map(status -> Mark.of(status, check.at()));
    }

    /**
     * Looks for lost writes. A status that is behind proves nothing by itself: the member may have reported it without
     * a quorum, or may lag behind the quorum. So the members are asked again after a linearizable read.
     */
    private void compareCluster(HealthObservation now, MemberList list) {
        Mark most = list.members().stream()
                .map(each -> onDisk(each.id(), now))
                .flatMap(Optional::stream)
                .reduce(Mark.NONE, Mark::and);
        if (!most.equals(Mark.NONE) && most.isBehind(cluster) && lostWrites.isEmpty()) {
            list.members().stream()
                    .filter(each -> onDisk(each.id(), now).isPresent())
                    .map(each -> afterRead(each, now.cluster()))
                    .flatMap(Optional::stream)
                    .findFirst()
                    .filter(loss -> loss.has().isBehind(cluster))
                    .ifPresent(loss -> {
                        log.error("{}", loss.ofCluster());
                        lostWrites = Optional.of(loss);
                    });
        }
        cluster = cluster.and(most);
    }

    /** Where a member is after a linearizable read. By then it has everything that was ever committed. */
    private Optional<Loss> afterRead(Member asked, ClusterView seen) {
        try {
            EtcdConnection connection = connections.to(
                    seen.of(asked.id()).flatMap(MemberObservation::endpoint).orElseThrow());
            connection.linearizableRead(CALL);
            return Optional.of(connection.status(CALL))
                    .filter(status -> status.memberId().equals(asked.id())
                            && status.clusterId().hex().equals(clusterId))
                    .map(status ->
                            new Loss(asked.id().hex(), asked.name(), cluster, Mark.of(status, time.now()), host));
        } catch (EtcdException e) {
            log.debug("{} is checked again later: {}", asked.label(), e.getMessage());
            return Optional.empty();
        }
    }

    /**
     * Reads what the other agents wrote, and writes what they should know.
     *
     * @return what went wrong, in words; empty if nothing did
     */
    private String exchange(HealthObservation now, MemberList list, EtcdFailover etcd) {
        String trouble = "";
        Optional<KeyValue> standing = Optional.empty();
        Optional<Remembered> written = Optional.empty();
        boolean mayWrite = member.isPresent();
        Map<MemberId, Mark> told = new HashMap<>();
        try {
            Map<Boolean, List<KeyValue>> isAcceptance = etcd.list(keys, QUESTION).stream()
                    .collect(Collectors.partitioningBy(entry -> entry.key().equals(acceptanceKey())));
            isAcceptance
                    .getOrDefault(true, List.of())
                    .forEach(entry -> parseAcceptance(entry).ifPresent(this::apply));
            for (KeyValue entry : isAcceptance.getOrDefault(false, List.of())) {
                boolean ofOwn =
                        member.map(MemberId::hex).equals(Optional.of(entry.key().substring(keys.length())));
                standing = ofOwn ? Optional.of(entry) : standing;
                try {
                    MemberId id = MemberId.parse(entry.key().substring(keys.length()));
                    Remembered record = VersionedJson.read(entry.value(), Remembered.class, "it");
                    if (list.find(id).isEmpty()) {
                        deleteRecord(entry, now, etcd);
                    } else if (record.clusterId().equals(clusterId)
                            && !(isAccepted(id) && predatesAcceptance(record))) {
                        told.put(id, record.own());
                        learnFrom(id, record);
                        written = ofOwn ? Optional.of(record) : written;
                    }
                } catch (CoordinationException | IllegalArgumentException e) {
                    trouble = entry.key() + " is ignored: " + e.getMessage();
                    mayWrite &= !ofOwn;
                }
            }
            if (mayWrite) {
                publish(written.orElse(Remembered.NOTHING), standing, etcd);
            }
        } catch (EtcdException e) {
            trouble = "high-water marks cannot be exchanged under " + keys + ": " + e.getMessage();
        }
        marks = withOwn(told);
        return trouble;
    }

    /**
     * Deletes the record of a member that was replaced. Requires a list that a quorum confirmed: if the member still
     * exists, its agent would write the record again.
     */
    private static void deleteRecord(KeyValue entry, HealthObservation now, EtcdFailover etcd) throws EtcdException {
        if (!now.cluster().listStale()) {
            etcd.commit(
                    Transaction.begin()
                            .ifModifiedAt(entry.key(), entry.modRevision())
                            .delete(entry.key()),
                    QUESTION);
        }
    }

    /**
     * Takes over what a record says. Only the agent next to a member can report its rollback: what other agents know
     * about it may be out of date.
     */
    private void learnFrom(MemberId id, Remembered record) {
        record.rollbacks().stream()
                .filter(loss -> loss.memberId().equals(id.hex()))
                .forEach(loss -> rollbacks.putIfAbsent(id, loss));
        if (!predatesAcceptance(record)) {
            lostWrites = lostWrites.or(() -> Optional.ofNullable(record.lostWrites()));
        }
        if (member.equals(Optional.of(id)) && isFollowed()) {
            if (!run.equals(Optional.ofNullable(record.run()))) {
                compareStart(record.own());
            }
            own = own.and(record.own());
        }
    }

    private boolean predatesAcceptance(Remembered record) {
        return generation(record) < acceptedGeneration();
    }

    /** Whether the start of the newest run has been evaluated, as far as possible. */
    private boolean isFollowed() {
        return start.filter(begun -> run.equals(Optional.of(begun.run()))).isPresent();
    }

    /**
     * Writes evidence at once, but a higher mark only from time to time, and never before it was compared with the mark
     * that is already in etcd.
     */
    private void publish(Remembered before, Optional<KeyValue> standing, EtcdFailover etcd) throws EtcdException {
        Remembered now = isFollowed() ? remembered(run.orElse(null), own) : remembered(before.run(), before.own());
        boolean evidence = !now.rollbacks().equals(before.rollbacks())
                || !Objects.equals(now.lostWrites(), before.lostWrites())
                || generation(now) > generation(before);
        boolean grown = !Objects.equals(now.run(), before.run())
                || now.own().term() != before.own().term()
                || now.own().index() - before.own().index() >= STEP;
        if (!evidence && !(grown && publishAgain.passed())) {
            return;
        }
        publishAgain = time.after(PUBLISH_EVERY);
        String key = keys + member.orElseThrow().hex();
        Transaction guard = standing.map(entry -> Transaction.begin().ifModifiedAt(key, entry.modRevision()))
                .orElseGet(() -> Transaction.begin().ifAbsent(key));
        // If another write came first, the next check tries again, based on the new record.
        etcd.commit(guard.put(key, VersionedJson.write(now)), QUESTION);
    }

    private Remembered remembered(@Nullable String comparedRun, Mark ofOwn) {
        return new Remembered(
                clusterId,
                member.map(MemberId::hex).orElse(null),
                comparedRun,
                ofOwn,
                cluster,
                List.copyOf(rollbacks.values()),
                lostWrites.orElse(null),
                acceptance.orElse(null));
    }

    /** Saves at every check, so that nothing remains to be written when the agent ends: its disk may hang. */
    private void save() {
        Remembered now = remembered(run.orElse(null), own);
        known = now;
        if (!now.equals(saved) && file.write(now, "may not notice that a member was rolled back")) {
            saved = now;
        }
    }

    private static String written(Instant time) {
        return time.truncatedTo(ChronoUnit.SECONDS).toString();
    }

    @Override
    public void close() {
        loop.ifPresent(Loop::close);
    }
}
