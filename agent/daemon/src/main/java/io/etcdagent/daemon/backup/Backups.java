package io.etcdagent.daemon.backup;

import io.avaje.jsonb.Json;
import io.etcdagent.daemon.backup.BackupFiles.Backup;
import io.etcdagent.daemon.cluster.ClusterView;
import io.etcdagent.daemon.cluster.ClusterView.DataLoss;
import io.etcdagent.daemon.cluster.ClusterView.MemberObservation;
import io.etcdagent.daemon.coordination.AgentRegistry;
import io.etcdagent.daemon.coordination.CoordinationException;
import io.etcdagent.daemon.coordination.Keys;
import io.etcdagent.daemon.coordination.SharedState;
import io.etcdagent.daemon.coordination.VersionedJson;
import io.etcdagent.daemon.data.DataReader.MemberFinder;
import io.etcdagent.daemon.data.SnapshotException;
import io.etcdagent.daemon.etcd.EtcdException;
import io.etcdagent.daemon.etcd.EtcdFailover;
import io.etcdagent.daemon.etcd.KeyValue;
import io.etcdagent.daemon.etcd.LeaseId;
import io.etcdagent.daemon.etcd.Member;
import io.etcdagent.daemon.etcd.MemberId;
import io.etcdagent.daemon.etcd.MemberStatus;
import io.etcdagent.daemon.etcd.Transaction;
import io.etcdagent.daemon.operation.LocalNode;
import io.etcdagent.daemon.operation.RequestRefusedException;
import io.etcdagent.daemon.operation.RequestRefusedException.Reason;
import io.etcdagent.daemon.time.Deadline;
import io.etcdagent.daemon.time.Loop;
import io.etcdagent.daemon.time.Time;
import io.etcdagent.protocol.BackupRequest;
import io.etcdagent.protocol.BackupsView;
import io.etcdagent.protocol.BackupsView.BackupTask;
import io.etcdagent.protocol.BackupsView.BackupView;
import io.etcdagent.protocol.BackupsView.LatestBackup;
import io.etcdagent.protocol.FileSize;
import io.etcdagent.protocol.HealthReport.CheckState;
import io.etcdagent.protocol.HealthReport.CheckView;
import io.etcdagent.protocol.OperationState;
import java.io.IOException;
import java.nio.file.Path;
import java.time.DateTimeException;
import java.time.Duration;
import java.time.Instant;
import java.util.ArrayList;
import java.util.Collections;
import java.util.Comparator;
import java.util.List;
import java.util.Optional;
import java.util.OptionalInt;
import java.util.OptionalLong;
import java.util.function.Supplier;
import java.util.stream.Stream;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Makes one new backup of the cluster in each interval. One of the agents makes it, from its own member; {@link
 * #keepSchedule} decides which.
 *
 * <p>Two keys in etcd coordinate this. One names the newest backup; each agent measures the age of that backup by its
 * own monotonic clock. The other key is the turn. An agent creates it when a backup is due, in a transaction that
 * succeeds only if nobody has the turn and the newest backup is still the same. The turn is attached to the lease that
 * registers the agent, so if that agent dies, another one takes over. An agent that lost its turn makes one backup too
 * many, which does no harm.
 */
public final class Backups implements AutoCloseable {

    /**
     * The settings.
     *
     * @param interval empty if backups are made only on request
     */
    public record Settings(Optional<Duration> interval, Path directory, BackupFiles.Keep keep) {}

    /**
     * The newest good backup of the cluster.
     *
     * @param memberId the member whose data it is, and whose agent made it; in hexadecimal
     * @param begunAt ISO 8601, by the clock of that host
     * @param tookMillis how long it took to make and verify the backup
     */
    @Json
    public record Newest(
            String memberId, String memberName, String host, String file, String begunAt, long tookMillis) {}

    /** Which member's agent makes the next backup. The time distinguishes two turns of the same member. */
    @Json
    public record Turn(String memberId, String since) {}

    private static final Logger log = LoggerFactory.getLogger(Backups.class);
    private static final Duration CALL = Duration.ofSeconds(5);
    private static final Duration LOOK_AGAIN = Duration.ofSeconds(5);
    private static final Duration LOOK_AT_FILES = Duration.ofMinutes(1);

    /** How long an agent waits for each agent that comes before it, see {@link #place}. */
    private static final Duration HEAD_START = Duration.ofSeconds(5);

    /** How long an agent leaves further attempts to the others after its own has failed. */
    private static final Duration RETRY = Duration.ofMinutes(5);

    /** Longer than a snapshot and its check may take. An agent that takes longer is waiting for a disk that hangs. */
    private static final Duration LONGEST_TURN = Duration.ofHours(3);

    /**
     * The newest backup as it was last read from etcd.
     *
     * @param modRevision -1 before it was read, 0 if there is no such key
     * @param sinceNanos when that backup was begun, by this agent's monotonic clock
     */
    private record Known(Optional<Newest> newest, long modRevision, long sinceNanos) {}

    private final Settings settings;
    private final BackupFiles files;
    private final BackupSteps steps;
    private final MemberFinder members;
    private final Supplier<ClusterView> cluster;
    private final Supplier<Optional<LocalNode>> node;
    private final EtcdFailover etcd;
    private final SharedState shared;
    private final AgentRegistry registry;
    private final Keys keys;
    private final Time time;
    private final Loop loop;

    private volatile Known known;

    /** The backups on this node as they were last listed, so that no request waits for a disk that hangs. */
    private volatile List<Backup> backups = List.of();

    /** Why this node cannot make a backup now; known only if backups are scheduled. */
    private volatile Optional<String> obstacle = Optional.empty();

    /** Why the last attempt failed. */
    private volatile Optional<String> trouble = Optional.empty();

    /** Set while the last backup of this node has a lower revision than an older one. */
    private volatile Optional<String> revisionWarning = Optional.empty();

    /** The last request. While it is running, only the loop's thread changes it. */
    private volatile Optional<BackupTask> task = Optional.empty();

    private volatile boolean verifies;

    // Used only by the loop's thread.
    private Deadline retry;

    /** Since when a backup has been due and nobody has had the turn. Head starts count from then. */
    private OptionalLong openSince = OptionalLong.empty();

    private long heldRevision;
    private Deadline heldTooLong;

    /** Does nothing before {@link #start}. */
    public Backups(
            Settings settings,
            BackupFiles files,
            BackupSteps steps,
            MemberFinder members,
            Supplier<ClusterView> cluster,
            Supplier<Optional<LocalNode>> node,
            EtcdFailover etcd,
            SharedState shared,
            AgentRegistry registry,
            Keys keys,
            Time time) {
        this.settings = settings;
        this.files = files;
        this.steps = steps;
        this.members = members;
        this.cluster = cluster;
        this.node = node;
        this.etcd = etcd;
        this.shared = shared;
        this.registry = registry;
        this.keys = keys;
        this.time = time;
        this.known = new Known(Optional.empty(), -1, time.nanos());
        this.retry = time.after(Duration.ZERO);
        this.heldTooLong = time.after(LONGEST_TURN);
        this.loop = new Loop("backup", this::goOn, time);
        shared.addListener(keys.backups(), loop::wake);
    }

    public void start() {
        loop.start();
    }

    private Duration goOn() {
        doTask();
        Duration untilDue = settings.interval().map(this::keepSchedule).orElse(LOOK_AT_FILES);
        lookAtFiles();
        // A host without backups has nothing to copy.
        Duration untilStep = backups.isEmpty() ? LOOK_AT_FILES : steps.goOn();
        return Collections.min(List.of(untilDue, untilStep, LOOK_AT_FILES));
    }

    private void lookAtFiles() {
        try {
            // This thread is not making a backup now, so an unfinished one is left over from a failure.
            files.dropUnfinished();
            backups = files.list();
        } catch (IOException e) {
            log.debug("the backups in {} cannot be listed: {}", files.directory(), e.toString());
        }
    }

    // --- Whose turn it is ---

    /** Makes a backup if one is due and it is this node's turn; returns when to look again. */
    private Duration keepSchedule(Duration interval) {
        // Checked each time, so that operators learn of an obstacle before a backup is due.
        Optional<String> before = obstacle;
        obstacle = findObstacle();
        if (before.isEmpty()) {
            obstacle.ifPresent(why -> log.warn("no backup can be made on this node: {}", why));
        }
        Optional<KeyValue> turn;
        try {
            learn(shared.get(keys.latestBackup(), CALL));
            turn = shared.get(keys.backupClaim(), CALL);
        } catch (CoordinationException e) {
            trouble = Optional.of(e.getMessage());
            return LOOK_AGAIN;
        } catch (EtcdException e) {
            return LOOK_AGAIN;
        }
        Duration left = interval.minus(age());
        boolean due = known.newest().isEmpty() || left.compareTo(Duration.ZERO) <= 0;
        if (!due || turn.isPresent()) {
            openSince = OptionalLong.empty();
        }
        if (!due) {
            return left;
        }
        if (turn.isPresent()) {
            if (isLeftOver(turn.get())) {
                release(turn.get());
            }
            return LOOK_AGAIN;
        }
        OptionalInt place = place(cluster.get(), known.newest().map(Newest::memberId));
        if (place.isEmpty() || obstacle.isPresent()) {
            return LOOK_AGAIN;
        }
        openSince = OptionalLong.of(openSince.orElse(time.nanos()));
        Duration wait = Collections.max(List.of(
                HEAD_START.multipliedBy(place.getAsInt()).minusNanos(time.nanos() - openSince.getAsLong()),
                retry.remaining()));
        if (wait.compareTo(Duration.ZERO) > 0) {
            return wait;
        }
        takeTurn(interval);
        return LOOK_AGAIN;
    }

    /**
     * How many members come before this node's when a backup is due; empty if this node's member may lack data.
     * Followers come before the leader, which has enough to do. The member that made the last backup comes after the
     * others, so that the backups are on several disks.
     *
     * @param last the id of that member, in hexadecimal
     */
    static OptionalInt place(ClusterView cluster, Optional<String> last) {
        List<MemberId> order = cluster.observations().stream()
                .filter(seen -> !seen.member().learner()
                        && cluster.isServing(seen.member())
                        && !cluster.rolledBack().containsKey(seen.member().id()))
                .sorted(Comparator.comparing(MemberObservation::isLeader)
                        .thenComparing(seen ->
                                last.equals(Optional.of(seen.member().id().hex())))
                        .thenComparing(seen -> seen.member().id()))
                .map(MemberObservation::member)
                .map(Member::id)
                .toList();
        int place = cluster.localId().map(order::indexOf).orElse(-1);
        return place < 0 ? OptionalInt.empty() : OptionalInt.of(place);
    }

    /** Updates what is known about the newest backup. */
    private void learn(Optional<KeyValue> found) throws CoordinationException {
        long revision = found.map(KeyValue::modRevision).orElse(0L);
        if (revision == known.modRevision()) {
            return;
        }
        // A lower revision means that the cluster was restored from a backup.
        boolean first = known.modRevision() < 0 || (found.isPresent() && revision < known.modRevision());
        if (found.isEmpty()) {
            known = new Known(Optional.empty(), revision, first ? known.sinceNanos() : time.nanos());
            return;
        }
        Newest newest = VersionedJson.read(found.get().value(), Newest.class, keys.latestBackup());
        Duration age = first ? ageByWallClock(newest) : Duration.ofMillis(newest.tookMillis());
        known = new Known(Optional.of(newest), revision, time.nanos() - age.toNanos());
        trouble = Optional.empty();
    }

    /**
     * The age of a backup that was made before this agent started. If a clock is wrong, one backup too many is made, or
     * one too late.
     */
    private Duration ageByWallClock(Newest newest) {
        try {
            Duration age = Duration.between(Instant.parse(newest.begunAt()), time.now());
            return age.isNegative() ? Duration.ZERO : age;
        } catch (DateTimeException e) {
            return Duration.ZERO;
        }
    }

    private Duration age() {
        return Duration.ofNanos(time.nanos() - known.sinceNanos());
    }

    /**
     * Whether nobody is using that turn: it belongs to this node, which is not making a backup now, or it has lasted
     * too long.
     */
    private boolean isLeftOver(KeyValue turn) {
        if (turn.createRevision() != heldRevision) {
            heldRevision = turn.createRevision();
            heldTooLong = time.after(LONGEST_TURN);
        }
        try {
            String holder =
                    VersionedJson.read(turn.value(), Turn.class, turn.key()).memberId();
            return heldTooLong.isExpired()
                    || node.get()
                            .filter(self -> self.member().hex().equals(holder))
                            .isPresent();
        } catch (CoordinationException e) {
            return heldTooLong.isExpired();
        }
    }

    private void takeTurn(Duration interval) {
        Optional<KeyValue> turn = Optional.empty();
        try {
            turn = claim();
            if (turn.isPresent()) {
                backUp();
            }
        } catch (SnapshotException e) {
            log.warn("no backup was made on this node: {}", e.getMessage());
            trouble = Optional.of("the last backup failed: " + e.getMessage());
            retry = time.after(Collections.min(List.of(interval, RETRY)));
        } finally {
            turn.ifPresent(this::release);
        }
    }

    private Optional<KeyValue> claim() {
        Optional<LocalNode> self = node.get();
        Optional<LeaseId> lease = registry.lease();
        if (self.isEmpty() || lease.isEmpty()) {
            return Optional.empty();
        }
        String value = VersionedJson.write(
                new Turn(self.get().member().hex(), time.now().toString()));
        try {
            etcd.commit(
                    Transaction.begin()
                            .ifAbsent(keys.backupClaim())
                            .ifModifiedAt(keys.latestBackup(), known.modRevision())
                            .put(keys.backupClaim(), value, lease.get()),
                    CALL);
            // Read in any case: the guard may have failed because an earlier attempt of this call succeeded.
            return etcd.get(keys.backupClaim(), CALL)
                    .filter(turn -> turn.value().equals(value));
        } catch (EtcdException e) {
            log.debug("the turn for a backup cannot be had: {}", e.getMessage());
            return Optional.empty();
        }
    }

    private void release(KeyValue turn) {
        try {
            etcd.commit(
                    Transaction.begin()
                            .ifCreatedAt(turn.key(), turn.createRevision())
                            .delete(turn.key()),
                    CALL);
        } catch (EtcdException e) {
            log.debug("the turn for a backup is given back later: {}", e.getMessage());
        }
    }

    // --- The backup ---

    /** Why this node cannot make a backup now. */
    private Optional<String> findObstacle() {
        ClusterView seen = cluster.get();
        long bytes =
                seen.localId().flatMap(seen::status).map(MemberStatus::dbSize).orElse(0L);
        return files.obstacle(bytes);
    }

    /** Makes a backup of this node's member, keeps it, and informs the other agents. */
    private Backup backUp() throws SnapshotException {
        long begun = time.nanos();
        LocalNode self =
                node.get().orElseThrow(() -> new SnapshotException("the member of this node has not answered yet"));
        DataLoss loss = cluster.get().dataLoss();
        if (loss.members().containsKey(self.member())) {
            throw new SnapshotException(self.label() + " was rolled back, and confirmed writes may be missing from its"
                    + " data; to save it all the same: etcd-agentctl snapshot FILE");
        }
        Backup made;
        try {
            // While writes are missing from the cluster, an old backup may be the only copy of them.
            // The empty name finds the local member.
            made = files.take(members.find(""), self.member(), loss.equals(DataLoss.NONE));
        } catch (EtcdException e) {
            throw new SnapshotException(e.getMessage(), e);
        }
        Duration took = Duration.ofNanos(time.nanos() - begun);
        log.info("made the backup {}, {}, in {} s", made.file(), FileSize.format(made.bytes()), took.toSeconds());
        trouble = Optional.empty();
        revisionWarning = describeRevisionDrop(made, files.aheadOf(made));
        revisionWarning.ifPresent(warning -> log.warn("{}", warning));
        steps.runAll();
        tell(self, made, took);
        return made;
    }

    private static Optional<String> describeRevisionDrop(Backup made, List<Backup> ahead) {
        return ahead.stream()
                .max(Comparator.comparingLong(Backup::revision))
                .map(highest -> "the cluster may have lost data: the new backup has revision " + made.revision()
                        + ", but " + highest.file() + " has " + highest.revision()
                        + ". Backups with a higher revision are not deleted (" + ahead.size()
                        + "). To go back to that one: etcd-agentctl rebuild --dry-run --backup " + highest.name());
    }

    /** Records the backup as the newest one, unless another agent has recorded one meanwhile. */
    private void tell(LocalNode self, Backup made, Duration took) {
        Newest newest = new Newest(
                self.member().hex(),
                self.memberName(),
                self.host(),
                made.name(),
                made.at().toString(),
                took.toMillis());
        try {
            etcd.commit(
                    Transaction.begin()
                            .ifModifiedAt(keys.latestBackup(), known.modRevision())
                            .put(keys.latestBackup(), VersionedJson.write(newest)),
                    CALL);
        } catch (EtcdException e) {
            log.warn("the other agents do not know of the new backup, and may make another: {}", e.getMessage());
        }
    }

    // --- Requests ---

    /**
     * Starts to make a backup, or to verify all backups on this node, unless an earlier request for the same is still
     * running.
     *
     * @throws RequestRefusedException while the other one is running
     */
    public synchronized BackupsView begin(BackupRequest request) throws RequestRefusedException {
        Optional<BackupTask> running = task.filter(last -> last.state() == OperationState.RUNNING);
        if (running.isPresent() && verifies != request.verify()) {
            throw new RequestRefusedException(
                    Reason.CONFLICT, "the agent is " + running.get().message() + "; try again after that");
        }
        if (running.isEmpty()) {
            verifies = request.verify();
            task = Optional.of(new BackupTask(
                    time.now().toString(),
                    OperationState.RUNNING,
                    verifies ? "verifying the backups" : "making a backup"));
            loop.wake();
        }
        return view();
    }

    private void doTask() {
        Optional<BackupTask> wanted = task.filter(last -> last.state() == OperationState.RUNNING);
        if (wanted.isEmpty()) {
            return;
        }
        OperationState state = OperationState.FAILED;
        String message = "it was interrupted by an internal error";
        try {
            message = verifies ? verify() : backUpNow();
            state = OperationState.SUCCEEDED;
        } catch (SnapshotException e) {
            message = e.getMessage();
        } finally {
            // A client that sees the end of its request asks for the files next.
            lookAtFiles();
            task = Optional.of(new BackupTask(wanted.get().id(), state, message));
        }
    }

    /** This also works without a quorum: it may be the last chance for a backup. */
    private String backUpNow() throws SnapshotException {
        Optional<String> why = findObstacle();
        if (why.isPresent()) {
            throw new SnapshotException(why.get());
        }
        Backup made = backUp();
        return "made and verified " + made.file() + ", " + FileSize.format(made.bytes()) + ", revision "
                + made.revision()
                + revisionWarning.map(warning -> "; " + warning).orElse("");
    }

    private String verify() throws SnapshotException {
        List<String> damaged = new ArrayList<>();
        List<Backup> all;
        try {
            all = files.list().stream().filter(backup -> !backup.damaged()).toList();
        } catch (IOException e) {
            throw new SnapshotException(files.directory() + " cannot be read: " + e, e);
        }
        for (Backup backup : all) {
            try {
                files.verify(backup);
            } catch (SnapshotException e) {
                log.error("{}", e.getMessage());
                damaged.add(e.getMessage());
                forget(backup);
            }
        }
        if (!damaged.isEmpty()) {
            throw new SnapshotException(
                    damaged.size() + " of " + all.size() + " backups cannot be used: " + String.join("; ", damaged));
        }
        return all.size() + (all.size() == 1 ? " backup is" : " backups are") + " good";
    }

    /** If the damaged backup is the newest of the cluster, removes that record, so that a new backup is due now. */
    private void forget(Backup bad) {
        if (known.newest().filter(newest -> newest.file().equals(bad.name())).isEmpty()) {
            return;
        }
        try {
            etcd.commit(
                    Transaction.begin()
                            .ifModifiedAt(keys.latestBackup(), known.modRevision())
                            .delete(keys.latestBackup()),
                    CALL);
        } catch (EtcdException e) {
            log.warn("the other agents do not know that {} cannot be used: {}", bad.name(), e.getMessage());
        }
    }

    // --- Reports ---

    /** The backups on this node, and the newest backup of the cluster as it was last read. */
    public BackupsView view() {
        Optional<Newest> newest = known.newest();
        return new BackupsView(
                files.directory().toString(),
                settings.interval().map(Duration::toSeconds).orElse(null),
                newest.map(told -> new LatestBackup(
                                told.memberId(), told.memberName(), told.host(), told.file(), age().toSeconds()))
                        .orElse(null),
                backups.stream()
                        .map(backup -> new BackupView(
                                backup.name(),
                                backup.at().toString(),
                                backup.revision(),
                                backup.bytes(),
                                backup.damaged()))
                        .toList(),
                task.orElse(null),
                trouble().orElse(null));
    }

    /** What keeps this node from making backups, or from copying them, for operators. */
    private Optional<String> trouble() {
        Optional<String> stuck = loop.timeSinceProgress().compareTo(LONGEST_TURN) > 0
                ? Optional.of("the disk of " + files.directory() + " does not answer")
                : Optional.empty();
        return Stream.of(stuck, obstacle, trouble, steps.trouble(), revisionWarning)
                .flatMap(Optional::stream)
                .reduce((one, another) -> one + "; " + another);
    }

    /** The age of the newest backup; if there is none, how long this agent has known that. */
    public record Watched(Duration interval, Duration age, boolean failing) {}

    /** Empty if no backups are scheduled. Never blocks. */
    public Optional<Watched> watched() {
        return settings.interval()
                .map(interval -> new Watched(interval, age(), trouble().isPresent()));
    }

    /** The health check that shows whether the newest backup is recent enough. Never blocks. */
    public Optional<CheckView> check() {
        return watched().map(now -> {
            double most = 2.0 * now.interval().toSeconds();
            boolean late = now.age().toSeconds() > most;
            String newest = known.newest()
                    .map(backup -> "The newest backup of the cluster was begun at " + backup.begunAt() + " on "
                            + backup.host() + ".")
                    .orElse("No backup of the cluster is known.");
            boolean bad = late || now.failing();
            return new CheckView(
                    "backup-age",
                    bad ? CheckState.WARNING : CheckState.OK,
                    newest + trouble().map(why -> " On this node " + why).orElse(""),
                    (double) now.age().toSeconds(),
                    most,
                    "seconds",
                    "If the disks of a quorum are lost, all that was written since the newest backup is lost.",
                    bad
                            ? "See what keeps the agents from it: journalctl -u etcd-agent -g backup. To make one now:"
                                    + " etcd-agentctl backup now"
                            : null);
        });
    }

    @Override
    public void close() {
        loop.close();
    }
}
