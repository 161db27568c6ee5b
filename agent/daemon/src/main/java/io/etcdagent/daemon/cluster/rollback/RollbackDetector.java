package io.etcdagent.daemon.cluster.rollback;

import static io.etcdagent.daemon.cluster.rollback.HighWaterRecords.CALL_TIMEOUT;
import static io.etcdagent.daemon.cluster.rollback.HighWaterRecords.reportedRollback;
import static io.etcdagent.daemon.cluster.rollback.HighWaterRecords.unacceptedLostWrites;

import io.etcdagent.daemon.cluster.rollback.HighWaterRecords.Records;
import io.etcdagent.daemon.cluster.view.ClusterView;
import io.etcdagent.daemon.cluster.view.ClusterView.DataLoss;
import io.etcdagent.daemon.cluster.view.ClusterView.MemberObservation;
import io.etcdagent.daemon.cluster.view.ClusterView.OtherCluster;
import io.etcdagent.daemon.cluster.view.ConfiguredMember;
import io.etcdagent.daemon.cluster.view.HealthObservation;
import io.etcdagent.daemon.cluster.view.HighWaterMarks;
import io.etcdagent.daemon.cluster.view.HighWaterMarks.Acceptance;
import io.etcdagent.daemon.cluster.view.HighWaterMarks.Claim;
import io.etcdagent.daemon.cluster.view.HighWaterMarks.Loss;
import io.etcdagent.daemon.cluster.view.HighWaterMarks.Mark;
import io.etcdagent.daemon.cluster.view.HighWaterMarks.Marks;
import io.etcdagent.daemon.cluster.view.HighWaterMarks.PersistedState;
import io.etcdagent.daemon.cluster.view.HostIdentity;
import io.etcdagent.daemon.cluster.view.Rollback;
import io.etcdagent.daemon.cluster.view.StateFile;
import io.etcdagent.daemon.etcd.client.EtcdConnection;
import io.etcdagent.daemon.etcd.client.EtcdConnections;
import io.etcdagent.daemon.etcd.client.EtcdException;
import io.etcdagent.daemon.etcd.client.EtcdFailover;
import io.etcdagent.daemon.etcd.model.ClusterId;
import io.etcdagent.daemon.etcd.model.KeyValue;
import io.etcdagent.daemon.etcd.model.Member;
import io.etcdagent.daemon.etcd.model.MemberId;
import io.etcdagent.daemon.etcd.model.MemberList;
import io.etcdagent.daemon.host.systemd.EtcdUnit;
import io.etcdagent.daemon.host.systemd.UnitException;
import io.etcdagent.daemon.host.systemd.UnitState;
import io.etcdagent.daemon.host.time.DedupLogger;
import io.etcdagent.daemon.host.time.Loop;
import io.etcdagent.daemon.host.time.Time;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Optional;
import java.util.Set;
import java.util.TreeMap;
import java.util.TreeSet;
import java.util.function.Supplier;
import java.util.stream.Collectors;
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
 * <p><b>Limitations.</b> The following are not detected: the loss of only the last {@value HighWaterMarks#MIN_PUBLISH_DELTA} entries,
 * or of writes from the last three intervals (the last minute if the agent's file was lost too); a rollback when etcd's
 * startup log is missing or omits info messages; and lost writes once the cluster has written more entries than it
 * lost.
 */
public final class RollbackDetector implements AutoCloseable {

    private static final Logger log = LoggerFactory.getLogger(RollbackDetector.class);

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
    private final Supplier<Optional<ConfiguredMember>> settings;
    private final EtcdConnections connections;
    private final HighWaterRecords store;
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

    /** A snapshot of the guarded fields, for lock-free reads. */
    private volatile PersistedState state;

    /** The marks in the agents' records, as of the latest synchronization. */
    private volatile Map<MemberId, Claim> publishedMarks = Map.of();

    /** The highest generation in the agents' records, as of the latest synchronization. */
    private volatile long publishedGeneration;

    /** The records that a newer agent may have written, as of the latest synchronization. */
    private volatile List<String> unsupportedKeys = List.of();

    /** The latest invocation that {@link #recheckStartup} has checked. */
    private volatile @Nullable String recheckedInvocationId;

    /**
     * Loads the persisted state. An unreadable file is moved aside with a warning.
     *
     * @param settings returns the member that etcd's settings describe, without blocking
     * @param keyPrefix the prefix of the agents' high-water records
     * @param host the local host name, for messages
     */
    public RollbackDetector(
            Path stateDirectory,
            EtcdUnit unit,
            Supplier<Optional<ConfiguredMember>> settings,
            EtcdConnections connections,
            String keyPrefix,
            String host,
            Time time) {
        this.file = HighWaterMarks.stateFile(stateDirectory);
        this.unit = unit;
        this.settings = settings;
        this.connections = connections;
        this.store = new HighWaterRecords(connections, keyPrefix, time);
        this.host = host;
        this.time = time;
        this.mutex = time.mutex();
        this.state = file.read(this::restore).orElse(PersistedState.EMPTY);
        this.savedState = state;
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
        return store.acceptanceKey();
    }

    /** Parses an acceptance, returning empty if it is invalid. */
    public Optional<Acceptance> parseAcceptance(KeyValue entry) {
        return store.parseAcceptance(entry);
    }

    /**
     * Returns the highest generation that this agent has applied or read from a record, or 0 if there is none. An
     * acceptance must exceed it to take effect on all agents and records. Thread-safe.
     */
    public long highestGeneration() {
        return Math.max(acceptedGeneration(), publishedGeneration);
    }

    private long acceptedGeneration() {
        return state.generation();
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
        publishedMarks = Map.of();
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
        return store.readAcceptance(successor.endpoint())
                .filter(stored -> stored.clusterId().equals(successorId)
                        && stored.previousClusterId().equals(currentId))
                .map(stored -> successor.members());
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
        Optional<Acceptance> stored = store.readAcceptance(
                        view.servingEndpoints().get(0))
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
        return view.with(copy -> copy.dataLoss(lossesIn(list.clusterId())));
    }

    /**
     * Checks a new invocation for a rollback immediately, instead of at the detector's next run. Reads etcd's log only
     * until the invocation has been checked. Thread-safe.
     */
    public ClusterView recheckStartup(ClusterView view, UnitState unitState) {
        String currentInvocation = unitState.invocationId().orElse(null);
        PersistedState current = state;
        String viewClusterId = view.clusterId().map(ClusterId::hex).orElse(null);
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
        if (!raftStart.judge(current.marks()).isBehind()) {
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
        return view.with(copy -> copy.dataLoss(losses()));
    }

    private Optional<RaftStart> readRaftStart(String currentInvocation) {
        try {
            return RaftStart.find(unit.invocationLog(currentInvocation, RaftStart.MAX_LOG_LINES));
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
                Map.copyOf(members),
                Map.copyOf(claims),
                lostWrites.map(Loss::describeClusterLoss),
                lostWrites,
                unsupportedKeys);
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
            entries = store.readEntries(
                    essentialKeys(list.members()), new EtcdFailover(() -> voters, CALL_TIMEOUT, time::nanos));
        } catch (EtcdException e) {
            log.debug("Cannot read the high-water marks of another cluster: {}", e.getMessage());
            return DataLoss.NONE;
        }
        Acceptance accepted = store.findAcceptance(entries)
                .filter(stored -> stored.clusterId().equals(list.clusterId().hex()))
                .orElse(null);
        Records records = store.parseRecords(entries, list, accepted);
        List<Loss> rolledBack = new ArrayList<>();
        List<Loss> lost = new ArrayList<>();
        records.current().forEach((id, record) -> {
            reportedRollback(id, record)
                    .filter(loss -> list.find(id).isPresent())
                    .ifPresent(loss -> rolledBack.add(loss.withClaimedIn(store.key(id))));
            unacceptedLostWrites(record, accepted).ifPresent(loss -> lost.add(loss.withClaimedIn(store.key(id))));
        });
        return describe(rolledBack, lost.stream().findFirst(), records.unsupportedKeys());
    }

    /** Returns everything that this agent would save. Thread-safe. */
    public PersistedState state() {
        return state;
    }

    /** Returns the known marks of the members. Thread-safe. */
    Marks marks() {
        return state.marks().merge(new Marks(Map.of(), publishedMarks));
    }

    /** Adds the marks to a health check, unless they belong to another cluster. Does not block. Thread-safe. */
    public ClusterView withMarks(ClusterView view) {
        boolean otherCluster = view.members()
                .filter(list -> !list.clusterId().hex().equals(state.clusterId()))
                .isPresent();
        return otherCluster ? view : view.with(copy -> copy.marks(marks()));
    }

    /**
     * Returns the {@link #losses} if they belong to the given cluster. After the agent has switched to a rebuilt
     * cluster, the detector still holds the losses of the old cluster until its next run. Thread-safe.
     */
    public DataLoss lossesIn(ClusterId id) {
        return state.clusterId().equals(id.hex()) ? losses() : DataLoss.NONE;
    }

    /** Returns the highest known position of the given cluster. Does not require a quorum. Thread-safe. */
    public Mark highWaterMark(ClusterId id) {
        PersistedState current = state;
        return current.clusterId().equals(id.hex()) ? current.clusterMark().merge(current.localMark()) : Mark.NONE;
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
        if (!observation.cluster().isListUnconfirmed()) {
            // A member that is no longer listed was replaced, which resolves its rollback.
            rollbacks.keySet().removeIf(id -> list.find(id).isEmpty());
        }
        if (localId != null && observation.cluster().originalId().equals(Optional.of(localId))) {
            // The mark came with the copied files, and only the original's agent may publish one.
            localId = null;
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
            publishedMarks = Map.of();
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
        } else if (localMark.equals(Mark.NONE)) {
            // Without any mark, even the loss of all data would go unnoticed. systemd confirms what the next check
            // would.
            durableMark(id, observation)
                    .filter(mark ->
                            unit.findState().flatMap(UnitState::invocationId).equals(Optional.of(currentInvocation)))
                    .ifPresent(mark -> localMark = mark);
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
                    RaftStart.find(unit.invocationLog(currentInvocation, RaftStart.MAX_LOG_LINES)),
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
        boolean responded = view.localStatus().isPresent();
        return exited || responded;
    }

    /**
     * Returns the member that the invocation runs: the one that Raft logged at startup or, if that line is missing, the
     * one at the local endpoint. Empty if that member belongs to another host.
     */
    private Optional<MemberId> identifyLocalMember(Startup currentStartup, HealthObservation observation) {
        ClusterView view = observation.cluster();
        Optional<MemberId> logged = currentStartup.raftStart().map(RaftStart::memberId);
        HostIdentity identity = HostIdentity.find(view, settings.get(), logged);
        if (logged.isEmpty() && currentStartup.searched()) {
            return identity.id()
                    .filter(id -> identity.basis() == HostIdentity.Basis.RESPONSE
                            && view.find(id).isPresent());
        }
        // A new member has not responded yet. A start with etcd's defaults can have the ID of another host's member.
        return logged.filter(id -> identity.original().isEmpty()
                && (view.status(id).isEmpty() || identity.id().equals(logged)));
    }

    private Optional<RaftStart> raftStart() {
        return Optional.ofNullable(startup).flatMap(Startup::raftStart);
    }

    /** Records a rollback if an invocation started with a log that ends before the local mark. */
    private void checkForRollback(RaftStart raftStart) {
        if (!isLocalFinding(rollbacks.get(raftStart.memberId()))) {
            findRollback(raftStart, Marks.of(raftStart.memberId(), localMark)).ifPresent(loss -> {
                logRollback(loss);
                rollbacks.put(raftStart.memberId(), loss);
            });
        }
    }

    private Optional<Loss> findRollback(RaftStart raftStart, Marks previousMarks) {
        MemberId id = raftStart.memberId();
        Rollback rollback = raftStart.judge(previousMarks);
        if (!rollback.isBehind()) {
            return Optional.empty();
        }
        Mark atStartup = raftStart.toMark(HighWaterMarks.formatTime(time.now()));
        String claimedIn = rollback.claim().map(Claim::key).orElse(null);
        return Optional.of(new Loss(id.hex(), memberName(id), rollback.expected(), atStartup, host, claimedIn));
    }

    private static void logRollback(Loss loss) {
        log.error("{}", loss.describeMemberLoss());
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
        List<Member> witnesses = findWitnesses(observation.cluster(), list);
        Mark highest = witnesses.stream()
                .map(member -> durableMark(member.id(), observation))
                .flatMap(Optional::stream)
                .reduce(Mark.NONE, Mark::merge);
        if (!highest.equals(Mark.NONE) && highest.isBehind(clusterMark) && !isLocalFinding(lostWrites)) {
            witnesses.stream()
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
     * Returns the members whose position is that of the cluster. If members confirm different lists, one may have been
     * forked off. It then has the expected IDs, but shares its leader with no other member.
     */
    private static List<Member> findWitnesses(ClusterView view, MemberList list) {
        if (!view.isListUnconfirmed()) {
            return list.members();
        }
        return view.servingVoters().stream()
                .collect(Collectors.groupingBy(
                        voter -> view.status(voter.id()).orElseThrow().leader()))
                .values()
                .stream()
                .filter(followers -> followers.size() > 1)
                .flatMap(List::stream)
                .toList();
    }

    /**
     * Reads the member's position after a linearizable read, so that it includes all committed entries, and returns it
     * as a candidate loss.
     */
    private Optional<Loss> readPosition(Member member, ClusterView view) {
        try {
            EtcdConnection connection =
                    connections.get(view.endpoint(member.id()).orElseThrow());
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
            List<KeyValue> entries = store.readEntries(essentialKeys(list.members()), etcd);
            // Apply the acceptance first, because it determines which records are still valid.
            store.findAcceptance(entries).ifPresent(this::apply);
            Records parsed = store.parseRecords(entries, list, acceptance);
            unsupportedKeys = parsed.unsupportedKeys();
            Map<MemberId, PersistedState> records = parsed.current();
            publishedGeneration = records.values().stream()
                    .mapToLong(PersistedState::generation)
                    .max()
                    .orElse(0);
            replaceClaims(records, list);
            if (localId != null) {
                PersistedState published = records.getOrDefault(localId, PersistedState.EMPTY);
                store.publish(localId, localRecord(localId, published), published, entries, etcd);
            }
            for (KeyValue entry : parsed.obsolete()) {
                if (!unsupportedKeys.contains(entry.key())) {
                    HighWaterRecords.deleteRecord(entry, observation, etcd);
                }
            }
            return Optional.empty();
        } catch (EtcdException e) {
            publishedMarks = Map.of();
            return Optional.of(
                    "Cannot synchronize the high-water marks under " + store.keyPrefix() + ": " + e.getMessage());
        }
    }

    /** Returns the keys that may hold the only evidence of a loss, plus the acceptance key. Thread-safe. */
    public Set<String> essentialKeys(List<Member> members) {
        Set<String> keys = new TreeSet<>(List.of(acceptanceKey()));
        members.forEach(member -> keys.add(store.key(member.id())));
        Optional.ofNullable(state.lostWrites()).map(Loss::claimedIn).ifPresent(keys::add);
        return keys;
    }

    private void replaceClaims(Map<MemberId, PersistedState> records, MemberList list) {
        Map<MemberId, Loss> previous = new TreeMap<>(rollbacks);
        rollbacks.values().removeIf(Loss::isClaim);
        if (!isLocalFinding(lostWrites)) {
            lostWrites = null;
        }
        Map<MemberId, Claim> claims = new HashMap<>();
        records.forEach((id, record) -> {
            if (lostWrites == null) {
                lostWrites = unacceptedLostWrites(record, acceptance)
                        .map(loss -> loss.withClaimedIn(store.key(id)))
                        .orElse(null);
            }
            if (list.find(id).isPresent()) {
                claims.put(id, new Claim(record.localMark(), store.key(id)));
                // A claim derived from the published mark must survive an etcd restart, even if it has not been
                // published yet.
                Optional.ofNullable(previous.get(id))
                        .filter(loss -> id.equals(localId) && loss.expected().equals(record.localMark()))
                        .or(() -> claimedRollback(id, record))
                        .ifPresent(loss -> rollbacks.putIfAbsent(id, loss.withClaimedIn(store.key(id))));
            }
        });
        publishedMarks = Map.copyOf(claims);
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
                        .flatMap(start ->
                                findRollback(start, Marks.of(id, new Claim(record.localMark(), store.key(id))))));
    }

    /** Returns whether the latest invocation has been checked for a rollback. */
    private boolean isStartupChecked() {
        return startup != null && startup.invocationId().equals(invocationId);
    }

    /**
     * Returns the record to publish for the local member. The local mark is published only after the
     * startup was checked against the mark already in etcd. The claims in the local record are carried over, because
     * they may be this agent's own findings from before its disk was rolled back. Claims from other records are not
     * republished, so that they are dropped when their key is deleted.
     */
    private PersistedState localRecord(MemberId id, PersistedState published) {
        return new PersistedState(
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

    @Override
    public void close() {
        if (loop != null) {
            loop.close();
        }
    }
}
