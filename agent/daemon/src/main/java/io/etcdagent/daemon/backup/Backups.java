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
 * #runSchedule} decides which.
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
    public record BackupConfig(Optional<Duration> interval, Path directory, BackupFiles.Retention retention) {}

    /**
     * The newest good backup of the cluster.
     *
     * @param memberId the member whose data it is, and whose agent made it; in hexadecimal
     * @param startedAt ISO 8601, by the clock of that host
     * @param durationMillis how long it took to make and verify the backup
     */
    @Json
    public record LatestBackupRecord(
            String memberId, String memberName, String host, String file, String startedAt, long durationMillis) {}

    /** Which member's agent makes the next backup. The time distinguishes two turns of the same member. */
    @Json
    public record BackupClaim(String memberId, String since) {}

    private static final Logger log = LoggerFactory.getLogger(Backups.class);
    private static final Duration CALL_TIMEOUT = Duration.ofSeconds(5);
    private static final Duration POLL_INTERVAL = Duration.ofSeconds(5);
    private static final Duration SCAN_INTERVAL = Duration.ofMinutes(1);

    /** How long an agent waits for each agent that comes before it, see {@link #rank}. */
    private static final Duration RANK_DELAY = Duration.ofSeconds(5);

    /** How long an agent leaves further attempts to the others after its own has failed. */
    private static final Duration RETRY_DELAY = Duration.ofMinutes(5);

    /** Longer than a snapshot and its check may take. An agent that takes longer is waiting for a disk that hangs. */
    private static final Duration MAX_CLAIM_AGE = Duration.ofHours(3);

    /**
     * The newest backup as it was last read from etcd.
     *
     * @param modRevision -1 before it was read, 0 if there is no such key
     * @param startNanos when that backup was begun, by this agent's monotonic clock
     */
    private record CachedBackup(Optional<LatestBackupRecord> latest, long modRevision, long startNanos) {}

    private final BackupConfig config;
    private final BackupFiles files;
    private final BackupHooks hooks;
    private final MemberFinder members;
    private final Supplier<ClusterView> cluster;
    private final Supplier<Optional<LocalNode>> node;
    private final EtcdFailover etcd;
    private final SharedState cache;
    private final AgentRegistry registry;
    private final Keys keys;
    private final Time time;
    private final Loop loop;

    private volatile CachedBackup cached;

    /** The backups on this node as they were last listed, so that no request waits for a disk that hangs. */
    private volatile List<Backup> backups = List.of();

    /** Why this node cannot make a backup now; known only if backups are scheduled. */
    private volatile Optional<String> blocker = Optional.empty();

    /** Why the last attempt failed. */
    private volatile Optional<String> lastError = Optional.empty();

    /** Set while the last backup of this node has a lower revision than an older one. */
    private volatile Optional<String> revisionWarning = Optional.empty();

    /** The last request. While it is running, only the loop's thread changes it. */
    private volatile Optional<BackupTask> task = Optional.empty();

    private volatile boolean verifyRequested;

    // Used only by the loop's thread.
    private Deadline nextAttempt;

    /** Since when a backup has been due and nobody has had the turn. Head starts count from then. */
    private OptionalLong unclaimedSinceNanos = OptionalLong.empty();

    private long claimRevision;
    private Deadline claimExpiry;

    /** Does nothing before {@link #start}. */
    public Backups(
            BackupConfig config,
            BackupFiles files,
            BackupHooks hooks,
            MemberFinder members,
            Supplier<ClusterView> cluster,
            Supplier<Optional<LocalNode>> node,
            EtcdFailover etcd,
            SharedState cache,
            AgentRegistry registry,
            Keys keys,
            Time time) {
        this.config = config;
        this.files = files;
        this.hooks = hooks;
        this.members = members;
        this.cluster = cluster;
        this.node = node;
        this.etcd = etcd;
        this.cache = cache;
        this.registry = registry;
        this.keys = keys;
        this.time = time;
        this.cached = new CachedBackup(Optional.empty(), -1, time.nanos());
        this.nextAttempt = time.after(Duration.ZERO);
        this.claimExpiry = time.after(MAX_CLAIM_AGE);
        this.loop = new Loop("backup", this::poll, time);
        cache.addListener(keys.backups(), loop::wake);
    }

    public void start() {
        loop.start();
    }

    private Duration poll() {
        runTask();
        Duration untilDue = config.interval().map(this::runSchedule).orElse(SCAN_INTERVAL);
        scanFiles();
        // A host without backups has nothing to copy.
        Duration untilHook = backups.isEmpty() ? SCAN_INTERVAL : hooks.poll();
        return Collections.min(List.of(untilDue, untilHook, SCAN_INTERVAL));
    }

    private void scanFiles() {
        try {
            // This thread is not making a backup now, so an unfinished one is left over from a failure.
            files.deleteTempFiles();
            backups = files.list();
        } catch (IOException e) {
            log.debug("the backups in {} cannot be listed: {}", files.directory(), e.toString());
        }
    }

    // --- Whose turn it is ---

    /** Makes a backup if one is due and it is this node's turn; returns when to look again. */
    private Duration runSchedule(Duration interval) {
        // Checked each time, so that operators learn of an obstacle before a backup is due.
        Optional<String> previousBlocker = blocker;
        blocker = findBlocker();
        if (previousBlocker.isEmpty()) {
            blocker.ifPresent(reason -> log.warn("no backup can be made on this node: {}", reason));
        }
        Optional<KeyValue> claim;
        try {
            updateCache(cache.get(keys.latestBackup(), CALL_TIMEOUT));
            claim = cache.get(keys.backupClaim(), CALL_TIMEOUT);
        } catch (CoordinationException e) {
            lastError = Optional.of(e.getMessage());
            return POLL_INTERVAL;
        } catch (EtcdException e) {
            return POLL_INTERVAL;
        }
        Duration remaining = interval.minus(age());
        boolean due = cached.latest().isEmpty() || remaining.compareTo(Duration.ZERO) <= 0;
        if (!due || claim.isPresent()) {
            unclaimedSinceNanos = OptionalLong.empty();
        }
        if (!due) {
            return remaining;
        }
        if (claim.isPresent()) {
            if (isStale(claim.get())) {
                release(claim.get());
            }
            return POLL_INTERVAL;
        }
        OptionalInt rank = rank(cluster.get(), cached.latest().map(LatestBackupRecord::memberId));
        if (rank.isEmpty() || blocker.isPresent()) {
            return POLL_INTERVAL;
        }
        unclaimedSinceNanos = OptionalLong.of(unclaimedSinceNanos.orElse(time.nanos()));
        Duration delay = Collections.max(List.of(
                RANK_DELAY.multipliedBy(rank.getAsInt()).minusNanos(time.nanos() - unclaimedSinceNanos.getAsLong()),
                nextAttempt.remaining()));
        if (delay.compareTo(Duration.ZERO) > 0) {
            return delay;
        }
        claimAndBackUp(interval);
        return POLL_INTERVAL;
    }

    /**
     * How many members come before this node's when a backup is due; empty if this node's member may lack data.
     * Followers come before the leader, which has enough to do. The member that made the last backup comes after the
     * others, so that the backups are on several disks.
     *
     * @param lastMemberId the id of that member, in hexadecimal
     */
    static OptionalInt rank(ClusterView cluster, Optional<String> lastMemberId) {
        List<MemberId> order = cluster.observations().stream()
                .filter(observation -> !observation.member().learner()
                        && cluster.isServing(observation.member())
                        && !cluster.rolledBack()
                                .containsKey(observation.member().id()))
                .sorted(Comparator.comparing(MemberObservation::isLeader)
                        .thenComparing(observation -> lastMemberId.equals(
                                Optional.of(observation.member().id().hex())))
                        .thenComparing(observation -> observation.member().id()))
                .map(MemberObservation::member)
                .map(Member::id)
                .toList();
        int rank = cluster.localId().map(order::indexOf).orElse(-1);
        return rank < 0 ? OptionalInt.empty() : OptionalInt.of(rank);
    }

    /** Updates what is known about the newest backup. */
    private void updateCache(Optional<KeyValue> stored) throws CoordinationException {
        long revision = stored.map(KeyValue::modRevision).orElse(0L);
        if (revision == cached.modRevision()) {
            return;
        }
        // A lower revision means that the cluster was restored from a backup.
        boolean firstRead = cached.modRevision() < 0 || (stored.isPresent() && revision < cached.modRevision());
        if (stored.isEmpty()) {
            cached = new CachedBackup(Optional.empty(), revision, firstRead ? cached.startNanos() : time.nanos());
            return;
        }
        LatestBackupRecord latest =
                VersionedJson.read(stored.get().value(), LatestBackupRecord.class, keys.latestBackup());
        Duration age = firstRead ? ageByWallClock(latest) : Duration.ofMillis(latest.durationMillis());
        cached = new CachedBackup(Optional.of(latest), revision, time.nanos() - age.toNanos());
        lastError = Optional.empty();
    }

    /**
     * The age of a backup that was made before this agent started. If a clock is wrong, one backup too many is made, or
     * one too late.
     */
    private Duration ageByWallClock(LatestBackupRecord latest) {
        try {
            Duration age = Duration.between(Instant.parse(latest.startedAt()), time.now());
            return age.isNegative() ? Duration.ZERO : age;
        } catch (DateTimeException e) {
            return Duration.ZERO;
        }
    }

    private Duration age() {
        return Duration.ofNanos(time.nanos() - cached.startNanos());
    }

    /**
     * Whether nobody is using that turn: it belongs to this node, which is not making a backup now, or it has lasted
     * too long.
     */
    private boolean isStale(KeyValue claim) {
        if (claim.createRevision() != claimRevision) {
            claimRevision = claim.createRevision();
            claimExpiry = time.after(MAX_CLAIM_AGE);
        }
        try {
            String holder = VersionedJson.read(claim.value(), BackupClaim.class, claim.key())
                    .memberId();
            return claimExpiry.isExpired()
                    || node.get()
                            .filter(localNode -> localNode.member().hex().equals(holder))
                            .isPresent();
        } catch (CoordinationException e) {
            return claimExpiry.isExpired();
        }
    }

    private void claimAndBackUp(Duration interval) {
        Optional<KeyValue> claim = Optional.empty();
        try {
            claim = tryClaim();
            if (claim.isPresent()) {
                backUp();
            }
        } catch (SnapshotException e) {
            log.warn("no backup was made on this node: {}", e.getMessage());
            lastError = Optional.of("the last backup failed: " + e.getMessage());
            nextAttempt = time.after(Collections.min(List.of(interval, RETRY_DELAY)));
        } finally {
            claim.ifPresent(this::release);
        }
    }

    private Optional<KeyValue> tryClaim() {
        Optional<LocalNode> localNode = node.get();
        Optional<LeaseId> lease = registry.lease();
        if (localNode.isEmpty() || lease.isEmpty()) {
            return Optional.empty();
        }
        String value = VersionedJson.write(
                new BackupClaim(localNode.get().member().hex(), time.now().toString()));
        try {
            etcd.commit(
                    Transaction.begin()
                            .ifAbsent(keys.backupClaim())
                            .ifModifiedAt(keys.latestBackup(), cached.modRevision())
                            .put(keys.backupClaim(), value, lease.get()),
                    CALL_TIMEOUT);
            // Read in any case: the guard may have failed because an earlier attempt of this call succeeded.
            return etcd.get(keys.backupClaim(), CALL_TIMEOUT)
                    .filter(claim -> claim.value().equals(value));
        } catch (EtcdException e) {
            log.debug("the turn for a backup cannot be had: {}", e.getMessage());
            return Optional.empty();
        }
    }

    private void release(KeyValue claim) {
        try {
            etcd.commit(
                    Transaction.begin()
                            .ifCreatedAt(claim.key(), claim.createRevision())
                            .delete(claim.key()),
                    CALL_TIMEOUT);
        } catch (EtcdException e) {
            log.debug("the turn for a backup is given back later: {}", e.getMessage());
        }
    }

    // --- The backup ---

    /** Why this node cannot make a backup now. */
    private Optional<String> findBlocker() {
        ClusterView view = cluster.get();
        long bytes =
                view.localId().flatMap(view::status).map(MemberStatus::dbSize).orElse(0L);
        return files.blocker(bytes);
    }

    /** Makes a backup of this node's member, keeps it, and informs the other agents. */
    private Backup backUp() throws SnapshotException {
        long startNanos = time.nanos();
        LocalNode localNode =
                node.get().orElseThrow(() -> new SnapshotException("the member of this node has not answered yet"));
        DataLoss loss = cluster.get().dataLoss();
        if (loss.members().containsKey(localNode.member())) {
            throw new SnapshotException(
                    localNode.label() + " was rolled back, and confirmed writes may be missing from its"
                            + " data; to save it all the same: etcd-agentctl snapshot FILE");
        }
        Backup backup;
        try {
            // While writes are missing from the cluster, an old backup may be the only copy of them.
            // The empty name finds the local member.
            backup = files.create(members.find(""), localNode.member(), loss.equals(DataLoss.NONE));
        } catch (EtcdException e) {
            throw new SnapshotException(e.getMessage(), e);
        }
        Duration duration = Duration.ofNanos(time.nanos() - startNanos);
        log.info(
                "made the backup {}, {}, in {} s",
                backup.file(),
                FileSize.format(backup.bytes()),
                duration.toSeconds());
        lastError = Optional.empty();
        revisionWarning = describeRevisionDrop(backup, files.findHigherRevisions(backup));
        revisionWarning.ifPresent(warning -> log.warn("{}", warning));
        hooks.scheduleAll();
        publish(localNode, backup, duration);
        return backup;
    }

    private static Optional<String> describeRevisionDrop(Backup backup, List<Backup> higherRevisions) {
        return higherRevisions.stream()
                .max(Comparator.comparingLong(Backup::revision))
                .map(highest -> "the cluster may have lost data: the new backup has revision " + backup.revision()
                        + ", but " + highest.file() + " has " + highest.revision()
                        + ". Backups with a higher revision are not deleted (" + higherRevisions.size()
                        + "). To go back to that one: etcd-agentctl rebuild --dry-run --backup " + highest.name());
    }

    /** Records the backup as the newest one, unless another agent has recorded one meanwhile. */
    private void publish(LocalNode localNode, Backup backup, Duration duration) {
        LatestBackupRecord latest = new LatestBackupRecord(
                localNode.member().hex(),
                localNode.memberName(),
                localNode.host(),
                backup.name(),
                backup.startedAt().toString(),
                duration.toMillis());
        try {
            etcd.commit(
                    Transaction.begin()
                            .ifModifiedAt(keys.latestBackup(), cached.modRevision())
                            .put(keys.latestBackup(), VersionedJson.write(latest)),
                    CALL_TIMEOUT);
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
    public synchronized BackupsView submit(BackupRequest request) throws RequestRefusedException {
        Optional<BackupTask> running = task.filter(current -> current.state() == OperationState.RUNNING);
        if (running.isPresent() && verifyRequested != request.verify()) {
            throw new RequestRefusedException(
                    Reason.CONFLICT, "the agent is " + running.get().message() + "; try again after that");
        }
        if (running.isEmpty()) {
            verifyRequested = request.verify();
            task = Optional.of(new BackupTask(
                    time.now().toString(),
                    OperationState.RUNNING,
                    verifyRequested ? "verifying the backups" : "making a backup"));
            loop.wake();
        }
        return view();
    }

    private void runTask() {
        Optional<BackupTask> request = task.filter(current -> current.state() == OperationState.RUNNING);
        if (request.isEmpty()) {
            return;
        }
        OperationState state = OperationState.FAILED;
        String message = "it was interrupted by an internal error";
        try {
            message = verifyRequested ? verifyAll() : backUpNow();
            state = OperationState.SUCCEEDED;
        } catch (SnapshotException e) {
            message = e.getMessage();
        } finally {
            // A client that sees the end of its request asks for the files next.
            scanFiles();
            task = Optional.of(new BackupTask(request.get().id(), state, message));
        }
    }

    /** This also works without a quorum: it may be the last chance for a backup. */
    private String backUpNow() throws SnapshotException {
        Optional<String> reason = findBlocker();
        if (reason.isPresent()) {
            throw new SnapshotException(reason.get());
        }
        Backup backup = backUp();
        return "made and verified " + backup.file() + ", " + FileSize.format(backup.bytes()) + ", revision "
                + backup.revision()
                + revisionWarning.map(warning -> "; " + warning).orElse("");
    }

    private String verifyAll() throws SnapshotException {
        List<String> errors = new ArrayList<>();
        List<Backup> candidates;
        try {
            candidates =
                    files.list().stream().filter(backup -> !backup.corrupt()).toList();
        } catch (IOException e) {
            throw new SnapshotException(files.directory() + " cannot be read: " + e, e);
        }
        for (Backup backup : candidates) {
            try {
                files.verify(backup);
            } catch (SnapshotException e) {
                log.error("{}", e.getMessage());
                errors.add(e.getMessage());
                unpublish(backup);
            }
        }
        if (!errors.isEmpty()) {
            throw new SnapshotException(errors.size() + " of " + candidates.size() + " backups cannot be used: "
                    + String.join("; ", errors));
        }
        return candidates.size() + (candidates.size() == 1 ? " backup is" : " backups are") + " good";
    }

    /** If the damaged backup is the newest of the cluster, removes that record, so that a new backup is due now. */
    private void unpublish(Backup corruptBackup) {
        if (cached.latest()
                .filter(latest -> latest.file().equals(corruptBackup.name()))
                .isEmpty()) {
            return;
        }
        try {
            etcd.commit(
                    Transaction.begin()
                            .ifModifiedAt(keys.latestBackup(), cached.modRevision())
                            .delete(keys.latestBackup()),
                    CALL_TIMEOUT);
        } catch (EtcdException e) {
            log.warn("the other agents do not know that {} cannot be used: {}", corruptBackup.name(), e.getMessage());
        }
    }

    // --- Reports ---

    /** The backups on this node, and the newest backup of the cluster as it was last read. */
    public BackupsView view() {
        Optional<LatestBackupRecord> latest = cached.latest();
        return new BackupsView(
                files.directory().toString(),
                config.interval().map(Duration::toSeconds).orElse(null),
                latest.map(backup -> new LatestBackup(
                                backup.memberId(),
                                backup.memberName(),
                                backup.host(),
                                backup.file(),
                                age().toSeconds()))
                        .orElse(null),
                backups.stream()
                        .map(backup -> new BackupView(
                                backup.name(),
                                backup.startedAt().toString(),
                                backup.revision(),
                                backup.bytes(),
                                backup.corrupt()))
                        .toList(),
                task.orElse(null),
                describeErrors().orElse(null));
    }

    /** What keeps this node from making backups, or from copying them, for operators. */
    private Optional<String> describeErrors() {
        Optional<String> diskError = loop.timeSinceProgress().compareTo(MAX_CLAIM_AGE) > 0
                ? Optional.of("the disk of " + files.directory() + " does not answer")
                : Optional.empty();
        return Stream.of(diskError, blocker, lastError, hooks.lastError(), revisionWarning)
                .flatMap(Optional::stream)
                .reduce((one, another) -> one + "; " + another);
    }

    /** The age of the newest backup; if there is none, how long this agent has known that. */
    public record BackupStatus(Duration interval, Duration age, boolean failing) {}

    /** Empty if no backups are scheduled. Never blocks. */
    public Optional<BackupStatus> status() {
        return config.interval()
                .map(interval ->
                        new BackupStatus(interval, age(), describeErrors().isPresent()));
    }

    /** The health check that shows whether the newest backup is recent enough. Never blocks. */
    public Optional<CheckView> check() {
        return status().map(status -> {
            double maxAgeSeconds = 2.0 * status.interval().toSeconds();
            boolean overdue = status.age().toSeconds() > maxAgeSeconds;
            String latest = cached.latest()
                    .map(backup -> "The newest backup of the cluster was begun at " + backup.startedAt() + " on "
                            + backup.host() + ".")
                    .orElse("No backup of the cluster is known.");
            boolean degraded = overdue || status.failing();
            return new CheckView(
                    "backup-age",
                    degraded ? CheckState.WARNING : CheckState.OK,
                    latest
                            + describeErrors()
                                    .map(reason -> " On this node " + reason)
                                    .orElse(""),
                    (double) status.age().toSeconds(),
                    maxAgeSeconds,
                    "seconds",
                    "If the disks of a quorum are lost, all that was written since the newest backup is lost.",
                    degraded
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
