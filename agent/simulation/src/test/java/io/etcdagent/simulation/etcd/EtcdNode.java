package io.etcdagent.simulation.etcd;

import io.etcdagent.daemon.etcd.model.Member;
import io.etcdagent.simulation.etcd.Bootstrap.StartFailedException;
import io.etcdagent.simulation.etcd.EtcdExit.Cause;
import io.etcdagent.simulation.kernel.Scheduler;
import java.net.URI;
import java.time.Duration;
import java.time.Instant;
import java.util.ArrayList;
import java.util.List;
import java.util.Objects;
import java.util.Optional;
import java.util.function.Consumer;
import java.util.function.Supplier;
import org.jspecify.annotations.Nullable;

/** An etcd process on a host. It can be started repeatedly, with different settings and data. */
public final class EtcdNode {

    private static final Duration MAX_BOOT_TIME = Duration.ofSeconds(3);

    /** How long etcd batches changes before it writes them to the database file. */
    private static final Duration BATCH_INTERVAL = Duration.ofMillis(100);

    private static final Duration MAX_DEFRAGMENT_TIME = Duration.ofSeconds(20);

    /** The WAL is preallocated, so etcd can write a few more entries after the disk has filled up. */
    private static final int ENTRIES_PER_SPACE_CHECK = 8;

    private static final int SIGKILL = 9;

    private static final Duration MAX_LOCK_RETRY_DELAY = Duration.ofSeconds(1);

    /** The state of an etcd process. */
    public enum Phase {
        DOWN,
        /** Reading its data, not listening yet. */
        BOOTING,
        /** Taking part in elections, not serving clients yet. */
        JOINING,
        READY
    }

    private record Configuration(NodeSettings settings, DataStore store) {}

    private final String host;
    private final Scheduler scheduler;
    private final SimulatedNetwork network;
    private final Raft raft;
    private final Supplier<Instant> clock;
    private final List<SimulatedWatch> watches = new ArrayList<>();

    private Configuration next;
    private Configuration current;
    private Consumer<EtcdExit> exitListener = exit -> {};
    private Runnable removalListener = () -> {};
    private ProcessLog log;
    private Phase phase = Phase.DOWN;
    private int epoch;
    private int startCount;
    private int snapshotsInFlight;
    private boolean awaitingLock;
    private int exitStatus;
    private Optional<EtcdExit> exit = Optional.empty();

    /** Null unless the process is listening. */
    private @Nullable EtcdData data;

    /** The current leader, which may be this process. */
    private @Nullable Leader leader;

    /** The last entry that was in the database file when the current batch began. */
    private @Nullable LogEntry flushedEntry;

    private long batchEndNanos;
    private long listeningSinceNanos;
    private long busyUntilNanos;

    EtcdNode(String host, Scheduler scheduler, SimulatedNetwork network, Raft raft, Supplier<Instant> clock) {
        this.host = host;
        this.scheduler = scheduler;
        this.network = network;
        this.raft = raft;
        this.clock = clock;
        this.next = new Configuration(NodeSettings.of(host, List.of(host)), new InMemoryDataStore());
        this.current = next;
        this.log = new ProcessLog(clock);
    }

    // Control and inspection, for hosts and scenarios

    /** Sets the settings and the data directory of the next start. */
    public void configure(NodeSettings settings, DataStore store) {
        next = new Configuration(settings, store);
    }

    /** Sets the settings of the next start, and keeps its data directory. */
    void configure(NodeSettings settings) {
        configure(settings, next.store());
    }

    /** Sets an action that runs when etcd exits by itself, but not when it is stopped or killed. It must not block. */
    public void onExit(Consumer<EtcdExit> listener) {
        exitListener = listener;
    }

    /** Sets an action that runs just before the cluster commits the removal of this running member. */
    public void beforeRemoval(Runnable listener) {
        removalListener = listener;
    }

    void announceRemoval() {
        removalListener.run();
    }

    /** Starts etcd unless it is running. It becomes ready or exits after a random delay. */
    public void start() {
        if (phase == Phase.DOWN) {
            beginInvocation();
            bootAfter(MAX_BOOT_TIME);
        }
    }

    private void bootAfter(Duration maxDelay) {
        schedule(scheduler.randomLogDuration(maxDelay), () -> {
            boot(scheduler.nanos());
            if (isListening()) {
                raft.onListening(this);
            }
        });
    }

    /** Starts etcd without delay, as if it had been running for a long time. The caller must elect a leader. */
    void startImmediately() {
        beginInvocation();
        boot(Long.MIN_VALUE);
    }

    /** Stops etcd as SIGTERM does: a leader transfers its leadership first. */
    public void stop() {
        terminate(0);
        raft.converge();
    }

    /** Stops etcd as SIGKILL or a power failure does. The last batch does not reach the database file. */
    public void kill() {
        if (data != null && flushedEntry != null && scheduler.nanos() < batchEndNanos) {
            current.store().write(data.withApplied(flushedEntry));
        }
        terminate(SIGKILL);
        raft.scheduleConvergence();
    }

    public String host() {
        return host;
    }

    /** Returns the settings of the running process, or else those of the next start. */
    public NodeSettings settings() {
        return (phase == Phase.DOWN ? next : current).settings();
    }

    URI endpoint() {
        return settings().clientUrl();
    }

    /** Returns the data of the running process, or else the data on which it would start. */
    public Optional<EtcdData> data() {
        return data != null ? Optional.of(data) : next.store().read();
    }

    public Phase phase() {
        return phase;
    }

    /** Returns a number that is incremented at every start and stop. */
    public int epoch() {
        return epoch;
    }

    public int startCount() {
        return startCount;
    }

    /** Returns the last exit status, or the signal that last terminated the process. */
    public int exitStatus() {
        return exitStatus;
    }

    /** Returns the exit reason of the latest invocation, or empty if it did not exit on its own. */
    Optional<EtcdExit> exit() {
        return exit;
    }

    /** Returns the log of the latest invocation. */
    public List<String> log() {
        List<String> lines = new ArrayList<>(log.lines());
        if (data != null) {
            addMismatchWarnings(data, lines);
        }
        if (isListening() && !isReady()) {
            lines.add(log.publishFailed());
        }
        return lines;
    }

    /** Like {@link #log}, but without transient warnings, so that a reader can tail it by offset. */
    public List<String> appendOnlyLog() {
        return List.copyOf(log.lines());
    }

    private void addMismatchWarnings(EtcdData local, List<String> lines) {
        for (Member member : local.membership().members()) {
            network.dial(this, member.peerUrls().get(0))
                    .map(peer -> peer.runningData().clusterId())
                    .filter(cluster -> !cluster.equals(local.clusterId()))
                    .ifPresent(cluster -> lines.add(log.clusterIdMismatch(local, member.id(), cluster)));
        }
        for (EtcdNode other : network.nodes()) {
            if (other.isListening()
                    && !other.runningData().clusterId().equals(local.clusterId())
                    && network.dialPeers(other).contains(this)) {
                lines.add(log.foreignRequest(local, other.runningData()));
            }
        }
    }

    /** Returns whether the member accepts connections and takes part in elections. */
    public boolean isListening() {
        return data != null;
    }

    /** Returns whether etcd has opened its ports and its database, and answers nothing until another process unlocks that. */
    public boolean isAwaitingLock() {
        return awaitingLock;
    }

    /** Returns whether the member has joined its cluster and serves clients. */
    public boolean isReady() {
        return phase == Phase.READY;
    }

    /** Returns whether the member can commit a request and apply it. */
    public boolean hasQuorum() {
        return isReady() && leader != null && leader.replicatesTo(this) && leader.canCommit();
    }

    // Lifecycle

    private void beginInvocation() {
        current = next;
        startCount++;
        exit = Optional.empty();
        log = new ProcessLog(clock);
        transition(Phase.BOOTING);
        log.info("Running: ");
    }

    private void boot(long nowNanos) {
        Bootstrap bootstrap = new Bootstrap(this, current.settings(), current.store(), network);
        try {
            if (!awaitingLock) {
                bootstrap.bindPeerPort();
                log.info("starting an etcd server");
                bootstrap.checkDirectory();
            }
            int bootEpoch = epoch;
            awaitingLock = !current.store().tryLockDatabase(() -> epoch == bootEpoch);
            if (awaitingLock) {
                bootAfter(MAX_LOCK_RETRY_DELAY);
                return;
            }
            EtcdData loaded = bootstrap.loadData();
            log.raftStarted(loaded);
            log.info("starting etcd server");
            phase = Phase.JOINING;
            listeningSinceNanos = nowNanos;
            save(loaded);
        } catch (StartFailedException e) {
            exitWith(e.exit());
        }
    }

    void exitWith(EtcdExit reason) {
        scheduler.record("etcd on " + host + " exits:", reason.message());
        log.exited(reason);
        terminate(reason.status());
        exit = Optional.of(reason);
        raft.scheduleConvergence();
        // The listener may start etcd again, which must not happen in the middle of an election.
        schedule(Duration.ZERO, () -> exitListener.accept(reason));
    }

    private void terminate(int status) {
        transition(Phase.DOWN);
        exitStatus = status;
        awaitingLock = false;
        data = null;
        flushedEntry = null;
        leader = null;
        busyUntilNanos = 0;
        watches.clear();
    }

    private void transition(Phase newPhase) {
        scheduler.record("etcd on " + host + " is " + newPhase);
        phase = newPhase;
        epoch++;
        raft.onChange();
    }

    /** Schedules an action that is dropped if the process is started or stopped before then. */
    private void schedule(Duration delay, Runnable action) {
        int scheduledEpoch = epoch;
        scheduler.schedule(delay, () -> {
            if (epoch == scheduledEpoch) {
                action.run();
            }
        });
    }

    // Replication, for Raft and Leader

    /** Returns the data of a process that is listening. */
    public EtcdData runningData() {
        return Objects.requireNonNull(data);
    }

    long listeningSinceNanos() {
        return listeningSinceNanos;
    }

    /** Returns the last leader known to this member. That leader may have failed since. */
    public Optional<Leader> leader() {
        return Optional.ofNullable(leader);
    }

    boolean follows(Leader candidate) {
        return leader == candidate;
    }

    void follow(Leader newLeader) {
        leader = newLeader;
        advanceTerm(newLeader.term());
        log.info("raft.node: " + runningData().memberId() + " elected leader " + newLeader.id() + " at term "
                + newLeader.term());
    }

    void forgetLeader() {
        leader = null;
    }

    void advanceTerm(long term) {
        if (term > runningData().term()) {
            save(runningData().withTerm(term));
        }
    }

    void markReady() {
        phase = Phase.READY;
        log.info("ready to serve client requests");
    }

    /** Writes and applies all entries up to the given one, which must extend the local log. */
    void append(LogEntry entry) {
        EtcdData before = runningData();
        if (entry == before.log()) {
            return;
        }
        save(before.withLog(entry));
        if (!entry.state().membership().equals(before.membership())) {
            log.membershipChanged(before.membership(), entry.state().membership());
            flushedEntry = null;
        } else if (flushedEntry == null || scheduler.nanos() >= batchEndNanos) {
            flushedEntry = before.log();
            batchEndNanos = scheduler.deadlineAfter(BATCH_INTERVAL);
        }
        if (!watches.isEmpty()) {
            entry.state()
                    .keys()
                    .changesSince(before.revision())
                    .forEach(keys -> watches.forEach(watch -> watch.enqueue(keys)));
        }
        if (entry.index() % ENTRIES_PER_SPACE_CHECK == 0 && current.store().condition() == DataStore.Condition.FULL) {
            schedule(Duration.ZERO, this::exitOnFullDisk);
        }
    }

    private void exitOnFullDisk() {
        exitWith(new EtcdExit(Cause.DISK_FULL, Bootstrap.NO_SPACE_LEFT));
    }

    private void save(EtcdData newData) {
        data = newData;
        current.store().write(newData);
        raft.onChange();
    }

    // Requests, for EtcdServer and SimulatedWatch

    boolean exceedsQuota() {
        long quota = current.settings().quotaBytes();
        return quota > 0 && runningData().dbSize() >= quota;
    }

    /**
     * Starts to rewrite the database file. The member serves no requests until it has finished, and exits if there is no
     * room for the copy.
     */
    void defragment() {
        Duration duration = scheduler.randomLogDuration(MAX_DEFRAGMENT_TIME);
        busyUntilNanos = scheduler.deadlineAfter(duration);
        boolean hasRoom = runningData().dbSizeInUse() <= current.store().freeBytes();
        schedule(duration, hasRoom ? () -> save(runningData().defragmented()) : this::exitOnFullDisk);
    }

    public boolean isDefragmenting() {
        return scheduler.nanos() < busyUntilNanos;
    }

    Duration remainingDefragmentTime() {
        return Duration.ofNanos(Math.max(0, busyUntilNanos - scheduler.nanos()));
    }

    public int snapshotsInFlight() {
        return snapshotsInFlight;
    }

    public void setSnapshotsInFlight(int count) {
        snapshotsInFlight = count;
    }

    void addWatch(SimulatedWatch watch) {
        watches.add(watch);
    }

    void removeWatch(SimulatedWatch watch) {
        watches.remove(watch);
    }

    void cancelWatches(String reason) {
        watches.forEach(watch -> watch.cancel(reason));
    }
}
