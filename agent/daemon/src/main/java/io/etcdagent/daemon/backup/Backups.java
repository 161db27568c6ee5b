package io.etcdagent.daemon.backup;

import static io.etcdagent.daemon.cluster.coordination.FieldRules.require;

import io.avaje.jsonb.Json;
import io.etcdagent.daemon.backup.BackupFiles.Backup;
import io.etcdagent.daemon.backup.BackupSchedule.Situation;
import io.etcdagent.daemon.cluster.ClusterServices;
import io.etcdagent.daemon.cluster.HostContext;
import io.etcdagent.daemon.cluster.assessment.LocalNode;
import io.etcdagent.daemon.cluster.coordination.FieldRules;
import io.etcdagent.daemon.cluster.coordination.Keys;
import io.etcdagent.daemon.cluster.coordination.SharedState;
import io.etcdagent.daemon.cluster.coordination.StoredFormat;
import io.etcdagent.daemon.cluster.coordination.ValueFormat;
import io.etcdagent.daemon.cluster.coordination.VersionedJson;
import io.etcdagent.daemon.cluster.monitor.ClusterAccess;
import io.etcdagent.daemon.cluster.steps.Steps;
import io.etcdagent.daemon.cluster.view.ClusterView;
import io.etcdagent.daemon.cluster.view.ClusterView.DataLoss;
import io.etcdagent.daemon.cluster.view.ClusterView.MemberObservation;
import io.etcdagent.daemon.cluster.view.Symptom;
import io.etcdagent.daemon.etcd.client.EtcdException;
import io.etcdagent.daemon.etcd.client.EtcdFailover;
import io.etcdagent.daemon.etcd.client.Transaction;
import io.etcdagent.daemon.etcd.model.KeyValue;
import io.etcdagent.daemon.etcd.model.Member;
import io.etcdagent.daemon.etcd.model.MemberId;
import io.etcdagent.daemon.etcd.model.MemberStatus;
import io.etcdagent.daemon.host.files.FileErrors;
import io.etcdagent.daemon.host.files.Volumes;
import io.etcdagent.daemon.host.spelling.Spelling;
import io.etcdagent.daemon.host.time.Deadline;
import io.etcdagent.daemon.host.time.Loop;
import io.etcdagent.daemon.host.time.Time;
import io.etcdagent.daemon.inspect.DataReader.MemberFinder;
import io.etcdagent.daemon.inspect.SnapshotException;
import io.etcdagent.daemon.operation.gates.RequestRefusedException;
import io.etcdagent.daemon.operation.gates.RequestRefusedException.Reason;
import io.etcdagent.daemon.operation.preflight.Examiner;
import io.etcdagent.daemon.operation.preflight.PreflightFinding;
import io.etcdagent.daemon.operation.preflight.PreflightReport;
import io.etcdagent.daemon.operation.preflight.Procedure;
import io.etcdagent.protocol.Action.Call;
import io.etcdagent.protocol.Action.Shell;
import io.etcdagent.protocol.BackupRequest;
import io.etcdagent.protocol.BackupsView;
import io.etcdagent.protocol.BackupsView.BackupTask;
import io.etcdagent.protocol.BackupsView.BackupView;
import io.etcdagent.protocol.BackupsView.LatestBackup;
import io.etcdagent.protocol.DiagnosisId;
import io.etcdagent.protocol.FileSize;
import io.etcdagent.protocol.HealthReport.CheckState;
import io.etcdagent.protocol.HealthReport.CheckView;
import io.etcdagent.protocol.OperationState;
import io.etcdagent.protocol.Place;
import io.etcdagent.protocol.Step;
import io.etcdagent.protocol.transfer.TransferProgress;
import java.io.IOException;
import java.nio.file.Path;
import java.time.DateTimeException;
import java.time.Duration;
import java.time.Instant;
import java.time.temporal.ChronoUnit;
import java.util.ArrayList;
import java.util.Collections;
import java.util.Comparator;
import java.util.List;
import java.util.Objects;
import java.util.Optional;
import java.util.OptionalInt;
import java.util.function.Consumer;
import java.util.function.Supplier;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Creates backups on request, and when {@link BackupSchedule} says that it is this host's turn.
 *
 * <p>The agents share one etcd key, which describes the latest backup. Each agent measures its age with its own
 * monotonic clock. Nothing excludes two backups at once: the worst outcome is an extra backup.
 */
public final class Backups implements AutoCloseable {

    /**
     * The backup settings.
     *
     * @param interval the backup interval, or empty for on-demand backups only
     * @param external whether the interval is explicitly {@code off}, because another tool takes the backups
     */
    public record BackupConfig(
            Optional<Duration> interval, boolean external, Path directory, BackupFiles.Retention retention) {}

    /**
     * The latest verified backup of the cluster, as stored in etcd.
     *
     * @param memberId the hexadecimal ID of the member that was backed up
     * @param startedAt the start time in ISO 8601, according to the clock of that member's host
     * @param durationMillis the time taken to create and verify the backup
     */
    @Json
    public record LatestBackupRecord(
            String memberId, String memberName, String host, String file, String startedAt, long durationMillis) {}

    public static final ValueFormat<LatestBackupRecord> LATEST_FORMAT =
            ValueFormat.lenient(StoredFormat.LATEST_BACKUP, LatestBackupRecord.class, (latest, name) -> {
                require("memberId", FieldRules.isHexId(latest.memberId()));
                require("memberName", FieldRules.isLine(latest.memberName()));
                require("host", FieldRules.isLine(latest.host()));
                require("file", FieldRules.isLine(latest.file()));
                require("startedAt", isTimestamp(latest.startedAt()));
                require("durationMillis", latest.durationMillis() >= 0);
            });

    private static final Logger log = LoggerFactory.getLogger(Backups.class);

    public static final String BACKUP_RATIONALE =
            "If a quorum of disks is lost, all writes since the latest backup are lost.";
    private static final Duration CALL_TIMEOUT = Duration.ofSeconds(5);
    private static final Duration POLL_INTERVAL = Duration.ofSeconds(5);
    private static final Duration SCAN_INTERVAL = Duration.ofMinutes(1);

    /** An upper bound on the time between two reads of the latest backup while the cluster has a quorum. */
    private static final Duration MAX_READ_INTERVAL = SCAN_INTERVAL.plusSeconds(15);

    /** The delay before retrying a failed backup, during which another agent can take over. */
    private static final Duration RETRY_DELAY = Duration.ofMinutes(5);

    /** An upper bound on the time to take and verify a snapshot. After that, the disk is presumably hung. */
    private static final Duration MAX_BACKUP_DURATION = Duration.ofHours(3);

    /** Caps the backup age derived from etcd, so that it does not overflow when converted to nanoseconds. */
    private static final Duration MAX_AGE = Duration.ofDays(10 * 365);

    /** The number of followers that alternate in creating backups. See {@link #rank}. */
    private static final int ALTERNATING_MEMBERS = 2;

    /**
     * The latest backup as last read from etcd.
     *
     * @param modRevision the mod revision of the key, 0 if it does not exist, or -1 before the first read
     * @param startNanos the start of the backup on this agent's monotonic clock
     */
    private record CachedBackup(Optional<LatestBackupRecord> latest, long modRevision, long startNanos) {}

    /** A backup with its start on this agent's monotonic clock. */
    private record TimedBackup(LatestBackupRecord description, long startNanos) {}

    private final BackupConfig config;
    private final BackupFiles files;
    private final BackupHooks hooks;
    private final MemberFinder memberFinder;
    private final Examiner examiner;
    private final Supplier<ClusterView> cluster;
    private final Supplier<Optional<LocalNode>> node;
    private final EtcdFailover etcd;
    private final SharedState cache;
    private final String host;
    private final Keys keys;
    private final Time time;
    private final Loop loop;

    private volatile CachedBackup cachedBackup;

    /** The newest intact backup on this host. It is newer than the recorded one if etcd has refused the record. */
    private volatile @Nullable TimedBackup ownBackup;

    /** The result of the last directory scan, so that requests never block on a hung disk. */
    private volatile List<Backup> backups = List.of();

    /** The reason that this node cannot create a backup. Set only if backups are scheduled. */
    private volatile @Nullable String blocker;

    private volatile @Nullable String lastError;

    /** The warning while the latest backup on this node has a lower revision than an older one. */
    private volatile @Nullable RevisionDrop revisionDrop;

    /** A warning that the latest backup has a lower revision than the one of this name. */
    private record RevisionDrop(String message, String higherBackup) {}

    /** The latest on-demand backup or verification. While it is running, only the loop thread modifies this field. */
    private volatile @Nullable BackupTask task;

    /** The progress of the latest on-demand backup. Retained after the transfer, because later steps may be slow. */
    private volatile @Nullable TransferProgress transfer;

    private volatile boolean verifyRequested;

    // Used only by the loop thread.
    private Deadline nextAttempt;
    private BackupSchedule schedule = BackupSchedule.INITIAL;
    private long lastPollNanos;
    private long lastReadNanos;

    /** Creates the backups of this host, which are idle until {@link #start}. */
    public static Backups create(
            HostContext host, ClusterServices cluster, BackupConfig config, BackupHooks hooks, Examiner examiner) {
        BackupFiles files = new BackupFiles(
                config.directory(),
                Volumes.ofBackups(host.stateDirectory()),
                host.name(),
                config.retention(),
                host.launcher(),
                host.time());
        ClusterAccess access = cluster.access();
        return new Backups(
                config,
                files,
                hooks,
                access::connection,
                examiner,
                access::latestView,
                cluster.identity()::node,
                access.coordinationClient(),
                access.sharedState(),
                host.name(),
                host.keys(),
                host.time());
    }

    public Backups(
            BackupConfig config,
            BackupFiles files,
            BackupHooks hooks,
            MemberFinder memberFinder,
            Examiner examiner,
            Supplier<ClusterView> cluster,
            Supplier<Optional<LocalNode>> node,
            EtcdFailover etcd,
            SharedState cache,
            String host,
            Keys keys,
            Time time) {
        this.config = config;
        this.files = files;
        this.hooks = hooks;
        this.memberFinder = memberFinder;
        this.examiner = examiner;
        this.cluster = cluster;
        this.node = node;
        this.etcd = etcd;
        this.cache = cache;
        this.host = host;
        this.keys = keys;
        this.time = time;
        this.cachedBackup = new CachedBackup(Optional.empty(), -1, time.nanos());
        this.lastPollNanos = time.nanos();
        this.nextAttempt = time.after(Duration.ZERO);
        this.loop = new Loop("backup", this::poll, time);
        cache.addListener(keys.latestBackup(), loop::wake);
    }

    public void start() {
        loop.start();
    }

    private Duration poll() {
        runTask();
        Duration backupDelay = config.interval().map(this::runSchedule).orElse(SCAN_INTERVAL);
        scanFiles();
        // A host without backups has nothing to copy.
        Duration hookDelay = backups.isEmpty() ? SCAN_INTERVAL : hooks.poll();
        return Collections.min(List.of(backupDelay, hookDelay, SCAN_INTERVAL));
    }

    private void scanFiles() {
        try {
            // Only this thread creates backups, so any temporary file is left over from a failure.
            files.deleteTempFiles();
            backups = files.list();
            updateOwnBackup();
        } catch (IOException e) {
            log.debug("Cannot list the backups in {}: {}", files.directory(), e.toString());
        }
    }

    /** Falls back on the newest file if this agent has taken no backup yet, or if that backup is gone or corrupt. */
    private void updateOwnBackup() {
        List<Backup> intact =
                backups.stream().filter(backup -> !backup.corrupt()).toList();
        TimedBackup own = ownBackup;
        if (intact.isEmpty()) {
            ownBackup = null;
        } else if (own == null
                || intact.stream().map(Backup::name).noneMatch(own.description().file()::equals)) {
            // A file's name does not say which member it came from.
            LatestBackupRecord newest = describe(intact.get(0), "", "", Duration.ZERO);
            ownBackup = new TimedBackup(newest, startNanos(ageByWallClock(newest)));
        }
    }

    // ---- scheduling ----

    /** Creates a backup if it is this host's turn. Returns the delay until the next call. */
    private Duration runSchedule(Duration interval) {
        // Checked on every poll, so that a problem is reported before a backup is due.
        String currentBlocker = findBlocker().orElse(null);
        if (blocker == null && currentBlocker != null) {
            log.warn("Backups are blocked on this node: {}", currentBlocker);
        }
        blocker = currentBlocker;
        try {
            updateCache(cache.get(keys.latestBackup(), CALL_TIMEOUT));
        } catch (EtcdException e) {
            // The last known record still applies. Without a quorum, no member is a candidate.
            log.debug("Cannot read the latest backup: {}", e.getMessage());
        }
        Situation situation = observe(interval);
        long nowNanos = time.nanos();
        schedule = schedule.advance(Duration.ofNanos(nowNanos - lastPollNanos), situation);
        lastPollNanos = nowNanos;
        if (schedule.isLocalTurn(situation) && nextAttempt.isExpired()) {
            tryBackUp(interval);
        }
        return situation.timeUntilDue().isZero() ? POLL_INTERVAL : situation.timeUntilDue();
    }

    private Situation observe(Duration interval) {
        ClusterView view = cluster.get();
        Optional<LatestBackupRecord> recorded = cachedBackup.latest();
        boolean able = blocker == null && node.get().isPresent();
        return new Situation(
                interval,
                recordedBackup().map(this::ageOf),
                Duration.ofMillis(
                        recorded.map(LatestBackupRecord::durationMillis).orElse(0L)),
                Optional.ofNullable(ownBackup).map(this::ageOf),
                able ? rank(view, recorded.map(LatestBackupRecord::memberId)) : OptionalInt.empty(),
                able ? rotationRank(view) : OptionalInt.empty());
    }

    /**
     * Returns the position of the local member among the backup candidates, or empty if the member may be missing data.
     * The member that created the last backup is ranked last among members of equal {@linkplain #priority priority}, so
     * that backups are spread across disks.
     *
     * @param lastMemberId the hexadecimal ID of the member that created the last backup
     */
    static OptionalInt rank(ClusterView cluster, Optional<String> lastMemberId) {
        return localPosition(cluster, candidates(cluster, lastMemberId).stream());
    }

    /** Returns the rank of the local member among the few that normally alternate, or empty if it is not one of them. */
    private static OptionalInt rotationRank(ClusterView cluster) {
        List<MemberObservation> candidates = candidates(cluster, Optional.empty());
        return localPosition(
                cluster,
                candidates.stream()
                        .filter(candidate -> priority(cluster, candidate) == priority(cluster, candidates.get(0)))
                        .limit(ALTERNATING_MEMBERS));
    }

    private static List<MemberObservation> candidates(ClusterView cluster, Optional<String> lastMemberId) {
        String lastId = lastMemberId.orElse(null);
        return cluster.observations().stream()
                .filter(observation -> !observation.member().learner()
                        && cluster.isServing(observation.member())
                        && !cluster.isDiverged(observation.member())
                        && (cluster.dataLoss().claims().containsKey(observation.id())
                                || !cluster.rolledBackMembers().containsKey(observation.id())))
                .sorted(Comparator.comparingInt((MemberObservation observation) -> priority(cluster, observation))
                        .thenComparing(observation -> observation.id().hex().equals(lastId))
                        .thenComparing(MemberObservation::id))
                .toList();
    }

    /**
     * Returns a lower number for a better candidate. Followers precede the leader, which has the highest load. A member
     * with an unconfirmed report of a rollback is ranked last but not excluded, so that forged reports cannot prevent
     * backups.
     */
    private static int priority(ClusterView cluster, MemberObservation candidate) {
        boolean claimed = cluster.dataLoss().claims().containsKey(candidate.id());
        return (claimed ? 2 : 0) + (candidate.isLeader() ? 1 : 0);
    }

    private static OptionalInt localPosition(ClusterView cluster, Stream<MemberObservation> candidates) {
        List<MemberId> order = candidates.map(MemberObservation::id).toList();
        int position = cluster.localId().map(order::indexOf).orElse(-1);
        return position < 0 ? OptionalInt.empty() : OptionalInt.of(position);
    }

    /** Updates the cached backup. An invalid record is treated as absent, so that a new backup replaces it. */
    private void updateCache(Optional<KeyValue> stored) {
        Duration sinceLastRead = Duration.ofNanos(time.nanos() - lastReadNanos);
        lastReadNanos = time.nanos();
        long revision = stored.map(KeyValue::modRevision).orElse(0L);
        if (revision == cachedBackup.modRevision()) {
            return;
        }
        // A lower revision means that the cluster was restored from a backup.
        boolean firstRead =
                cachedBackup.modRevision() < 0 || (stored.isPresent() && revision < cachedBackup.modRevision());
        Optional<LatestBackupRecord> latest = stored.flatMap(LATEST_FORMAT::tryRead);
        if (latest.isEmpty()) {
            boolean keepAge = firstRead || stored.isPresent();
            cachedBackup = new CachedBackup(latest, revision, keepAge ? cachedBackup.startNanos() : time.nanos());
            return;
        }
        Duration age = firstRead ? ageByWallClock(latest.get()) : ageOfNewRecord(latest.get(), sinceLastRead);
        cachedBackup = new CachedBackup(latest, revision, startNanos(age));
        lastError = null;
    }

    /**
     * Returns the age of a backup that was recorded since the previous read. The watch normally reports a new record
     * immediately. After an outage, the age is taken from the wall clock and clamped to the range that the monotonic
     * clock allows.
     */
    private Duration ageOfNewRecord(LatestBackupRecord latest, Duration sinceLastRead) {
        Duration minAge = Duration.ofMillis(latest.durationMillis());
        if (sinceLastRead.compareTo(MAX_READ_INTERVAL) <= 0) {
            return minAge;
        }
        return Collections.max(
                List.of(minAge, Collections.min(List.of(ageByWallClock(latest), minAge.plus(sinceLastRead)))));
    }

    /**
     * Returns the age of a backup that predates this agent process. An incorrect clock causes at most one extra or one
     * late backup.
     */
    private Duration ageByWallClock(LatestBackupRecord latest) {
        Duration age = Duration.between(Instant.parse(latest.startedAt()), time.now());
        return age.isNegative() ? Duration.ZERO : age;
    }

    private static boolean isTimestamp(String text) {
        try {
            Instant.parse(text);
            return true;
        } catch (DateTimeException e) {
            return false;
        }
    }

    private long startNanos(Duration age) {
        return time.nanos() - Collections.min(List.of(age, MAX_AGE)).toNanos();
    }

    private Duration ageOf(TimedBackup backup) {
        return Duration.ofNanos(time.nanos() - backup.startNanos());
    }

    private Optional<TimedBackup> recordedBackup() {
        CachedBackup cached = cachedBackup;
        return cached.latest().map(latest -> new TimedBackup(latest, cached.startNanos()));
    }

    /** Returns the newer of the recorded backup and this host's own. */
    private Optional<TimedBackup> latestBackup() {
        return Stream.concat(recordedBackup().stream(), Stream.ofNullable(ownBackup))
                .min(Comparator.comparing(this::ageOf));
    }

    /** Returns the age of the latest backup. While none is recorded, it is at most the time since that was detected. */
    private Duration age() {
        Duration recordAge = Duration.ofNanos(time.nanos() - cachedBackup.startNanos());
        return Collections.min(
                List.of(recordAge, latestBackup().map(this::ageOf).orElse(recordAge)));
    }

    private void tryBackUp(Duration interval) {
        try {
            backUp(Optional.empty(), progress -> {});
        } catch (SnapshotException e) {
            log.warn("Scheduled backup failed: {}", e.getMessage());
            lastError = "The last backup failed: " + e.getMessage();
            nextAttempt = time.after(Collections.min(List.of(interval, RETRY_DELAY)));
        }
    }

    // ---- creating a backup ----

    private Optional<String> findBlocker() {
        ClusterView view = cluster.get();
        long bytes = view.localStatus().map(MemberStatus::dbSize).orElseGet(view::maxDbSize);
        return files.blocker(bytes);
    }

    /**
     * Returns the voter to back up in place of the local member, if that is down, is a learner, or does not serve and has
     * bad data. Any other local member is backed up itself, because it may have writes that the others lack.
     */
    static Optional<Member> findSubstitute(ClusterView view) {
        // A learner of etcd 3.4 sends no snapshot.
        boolean usesLocal = view.localMember()
                .filter(local -> !local.learner() && view.status(local.id()).isPresent())
                .filter(local -> view.isServing(local)
                        || !(view.isDiverged(local) || view.rolledBackMembers().containsKey(local.id())))
                .isPresent();
        return usesLocal
                ? Optional.empty()
                : candidates(view, Optional.empty()).stream().findFirst().map(MemberObservation::member);
    }

    /** Returns the local member, unless its data must not be backed up. */
    private LocalNode requireSoundLocalNode(ClusterView view) throws SnapshotException {
        LocalNode localNode =
                node.get().orElseThrow(() -> new SnapshotException("The local etcd has not responded yet."));
        if (view.dataLoss().members().containsKey(localNode.member())
                && rank(view, Optional.empty()).isEmpty()) {
            throw new SnapshotException(localNode.label() + " was rolled back and may lack acknowledged writes.");
        }
        if (view.localMember().filter(view::isDiverged).isPresent()) {
            throw new SnapshotException("The data of " + localNode.label()
                    + " differs from that of the other members. Take the backup on one of their hosts.");
        }
        return localNode;
    }

    private void requireNoBlockingFact() throws SnapshotException {
        List<PreflightFinding> blockers =
                new PreflightReport(examiner.examine(Procedure.BACKUP)).blockers(Procedure.BACKUP);
        if (!blockers.isEmpty()) {
            throw new SnapshotException(
                    blockers.get(0).message() + " " + blockers.get(0).remedy() + ".");
        }
    }

    /** Backs up the substitute, or else the local member, and publishes the result to the other agents. */
    private Backup backUp(Optional<Member> substitute, Consumer<TransferProgress> onProgress) throws SnapshotException {
        requireNoBlockingFact();
        long startNanos = time.nanos();
        ClusterView view = cluster.get();
        MemberId sourceId;
        String sourceName;
        if (substitute.isPresent()) {
            sourceId = substitute.get().id();
            sourceName = substitute.get().name();
        } else {
            LocalNode localNode = requireSoundLocalNode(view);
            sourceId = localNode.member();
            sourceName = localNode.memberName();
        }
        Backup backup;
        try {
            // After data loss or a divergence, an old backup may be the only copy of the lost writes.
            boolean deleteExpired = view.dataLoss().equals(DataLoss.NONE)
                    && view.findings().stream()
                            .noneMatch(finding -> finding.symptom() == Symptom.DIVERGED_WITHOUT_MAJORITY);
            // An empty name selects the local member.
            String source = substitute.isPresent() ? sourceId.hex() : "";
            backup = files.create(memberFinder.find(source), sourceId, deleteExpired, onProgress);
        } catch (EtcdException e) {
            throw new SnapshotException(e.getMessage(), e);
        }
        Duration duration = Duration.ofNanos(time.nanos() - startNanos);
        log.info(
                "Created backup {} ({}) in {} s", backup.file(), FileSize.format(backup.bytes()), duration.toSeconds());
        lastError = null;
        LatestBackupRecord description = describe(backup, sourceId.hex(), sourceName, duration);
        TimedBackup own = new TimedBackup(description, startNanos);
        ownBackup = own;
        schedule = schedule.afterBackup();
        revisionDrop =
                findRevisionDrop(backup, files.findHigherRevisions(backup)).orElse(null);
        revisionWarning().ifPresent(warning -> log.warn("{}", warning));
        hooks.scheduleAll();
        publish(own);
        return backup;
    }

    private Optional<String> revisionWarning() {
        return Optional.ofNullable(revisionDrop).map(RevisionDrop::message);
    }

    private static Optional<RevisionDrop> findRevisionDrop(Backup backup, List<Backup> higherRevisions) {
        return higherRevisions.stream()
                .max(Comparator.comparingLong(Backup::revision))
                .map(highest -> new RevisionDrop(
                        "The cluster may have lost data: the new backup has revision " + backup.revision()
                                + ", but " + highest.file() + " has revision " + highest.revision()
                                + ". Backups with a higher revision are kept (" + higherRevisions.size()
                                + ").",
                        highest.name()));
    }

    private LatestBackupRecord describe(Backup backup, String memberId, String memberName, Duration duration) {
        return new LatestBackupRecord(
                memberId, memberName, host, backup.name(), backup.startedAt().toString(), duration.toMillis());
    }

    /**
     * Records this host's backup as the latest one, unless another agent has recorded a newer one in the meantime. An
     * older one is replaced, or the others would expect this host's next backup before it is due here.
     */
    private void publish(TimedBackup own) {
        try {
            if (!tryReplaceRecord(own)) {
                updateCache(cache.get(keys.latestBackup(), CALL_TIMEOUT));
                if (latestBackup().equals(Optional.of(own))) {
                    tryReplaceRecord(own);
                }
            }
        } catch (EtcdException e) {
            log.warn("Cannot publish the new backup, so another agent may repeat it: {}", e.getMessage());
        }
    }

    /** Writes the record, and returns whether it was still as last read. */
    private boolean tryReplaceRecord(TimedBackup own) throws EtcdException {
        return etcd.commit(
                        Transaction.begin()
                                .ifModifiedAt(keys.latestBackup(), cachedBackup.modRevision())
                                .put(
                                        keys.latestBackup(),
                                        VersionedJson.write(StoredFormat.LATEST_BACKUP, own.description())),
                        CALL_TIMEOUT)
                .succeeded();
    }

    // ---- requests ----

    /**
     * Starts a backup, or a verification of all backups on this node. If a request of the same type is running, returns
     * its status instead.
     *
     * @throws RequestRefusedException if a request of the other type is running
     */
    public synchronized BackupsView submit(BackupRequest request) throws RequestRefusedException {
        boolean running = runningTask().isPresent();
        if (running && verifyRequested != request.verify()) {
            throw new RequestRefusedException(
                    Reason.CONFLICT,
                    verifyRequested
                            ? "The backups are being verified. Try again later."
                            : "A backup is being created. Try again later.");
        }
        if (!running) {
            verifyRequested = request.verify();
            transfer = null;
            task = new BackupTask(
                    time.now().toString(),
                    OperationState.RUNNING,
                    verifyRequested ? "Verifying the backups." : "Creating a backup.",
                    /* file= */ null);
            loop.wake();
        }
        return view();
    }

    private Optional<BackupTask> runningTask() {
        return Optional.ofNullable(task).filter(current -> current.state() == OperationState.RUNNING);
    }

    private void runTask() {
        Optional<BackupTask> request = runningTask();
        if (request.isEmpty()) {
            return;
        }
        OperationState state = OperationState.FAILED;
        String message = "Internal error. See the agent's log.";
        String file = null;
        try {
            if (verifyRequested) {
                message = verifyAll();
            } else {
                Optional<Member> substitute = findSubstitute(cluster.get());
                Backup backup = backUpNow(substitute);
                message = describe(backup, substitute);
                file = String.valueOf(backup.file().getFileName());
            }
            state = OperationState.SUCCEEDED;
        } catch (SnapshotException e) {
            message = e.getMessage();
        } finally {
            // Scan first, because a client lists the files as soon as its request has finished.
            scanFiles();
            task = new BackupTask(request.get().id(), state, message, file);
        }
    }

    /** Creates an on-demand backup. This also works after a loss of quorum. */
    private Backup backUpNow(Optional<Member> substitute) throws SnapshotException {
        Optional<String> reason = findBlocker();
        if (reason.isPresent()) {
            throw new SnapshotException(reason.get());
        }
        return backUp(substitute, progress -> transfer = progress);
    }

    private String describe(Backup backup, Optional<Member> substitute) {
        String message = "Created and verified " + backup.file() + " (" + FileSize.format(backup.bytes())
                + ", revision " + backup.revision() + ")."
                + substitute
                        .map(voter -> " It has the data of " + voter.name() + ".")
                        .orElse("");
        return message + revisionWarning().map(warning -> " " + warning).orElse("");
    }

    private String verifyAll() throws SnapshotException {
        List<String> errors = new ArrayList<>();
        List<Backup> candidates;
        try {
            candidates =
                    files.list().stream().filter(backup -> !backup.corrupt()).toList();
        } catch (IOException e) {
            throw new SnapshotException(
                    "Cannot list the backups in " + files.directory() + ": " + FileErrors.describe(e), e);
        }
        if (candidates.isEmpty()) {
            return "This host has no backup to verify. Each host verifies only its own.";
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
            String count = candidates.size() == 1
                    ? ""
                    : errors.size() + " of " + candidates.size() + " backups failed verification. ";
            throw new SnapshotException(count + String.join(" ", errors));
        }
        return candidates.size() + (candidates.size() == 1 ? " backup is intact." : " backups are intact.");
    }

    /**
     * Deletes the record of the latest backup if it refers to the corrupt backup, so that a new backup is due
     * immediately.
     */
    private void unpublish(Backup corruptBackup) {
        String latestFile = cachedBackup.latest().map(LatestBackupRecord::file).orElse(null);
        if (!corruptBackup.name().equals(latestFile)) {
            return;
        }
        try {
            etcd.commit(
                    Transaction.begin()
                            .ifModifiedAt(keys.latestBackup(), cachedBackup.modRevision())
                            .delete(keys.latestBackup()),
                    CALL_TIMEOUT);
        } catch (EtcdException e) {
            log.warn("Cannot notify the other agents that {} is unusable: {}", corruptBackup.name(), e.getMessage());
        }
    }

    // ---- status ----

    /** Returns the backups on this node and the latest backup of the cluster, both from cached state. */
    public BackupsView view() {
        return new BackupsView(
                files.directory().toString(),
                config.interval().map(Duration::toSeconds).orElse(null),
                latest().orElse(null),
                backups.stream()
                        .map(backup -> new BackupView(
                                backup.name(),
                                backup.startedAt().toString(),
                                backup.revision(),
                                backup.bytes(),
                                backup.corrupt()))
                        .toList(),
                taskWithProgress(),
                describeErrors().orElse(null));
    }

    /** Returns the latest backup that this host knows of. Never blocks. */
    public Optional<LatestBackup> latest() {
        return latestBackup().map(backup -> {
            LatestBackupRecord latest = backup.description();
            return new LatestBackup(
                    latest.memberId(),
                    latest.memberName(),
                    latest.host(),
                    latest.file(),
                    ageOf(backup).toSeconds());
        });
    }

    private @Nullable BackupTask taskWithProgress() {
        BackupTask current = task;
        TransferProgress progress = transfer;
        if (current == null || current.state() != OperationState.RUNNING || progress == null) {
            return current;
        }
        String message = progress.bytes() < progress.totalBytes()
                ? "Received " + progress.describe() + "."
                : "Verifying the new backup.";
        return new BackupTask(current.id(), current.state(), message, /* file= */ null);
    }

    /** Returns the problems with creating or copying backups on this node, or empty if there are none. */
    private Optional<String> describeErrors() {
        String diskError = loop.timeSinceProgress().compareTo(MAX_BACKUP_DURATION) > 0
                ? "The disk of " + files.directory() + " is not responding."
                : null;
        List<String> errors = Stream.of(
                        diskError,
                        blocker,
                        lastError,
                        hooks.lastError().orElse(null),
                        revisionWarning().orElse(null))
                .filter(Objects::nonNull)
                .toList();
        return errors.isEmpty() ? Optional.empty() : Optional.of(String.join("; ", errors));
    }

    /**
     * The state of scheduled backups.
     *
     * @param age the age of the latest backup or, if there is none, the time since this agent detected its absence
     */
    public record BackupStatus(Duration interval, Duration age, boolean failing) {}

    /** Returns the state of scheduled backups, or empty if none are scheduled. Never blocks. */
    public Optional<BackupStatus> status() {
        return config.interval()
                .map(interval ->
                        new BackupStatus(interval, age(), describeErrors().isPresent()));
    }

    /** Returns the checks of scheduled backups: this host's errors, if any, and the backup's age. Never blocks. */
    public List<CheckView> checks(Spelling spelling) {
        Duration interval = config.interval().orElse(null);
        if (interval == null) {
            return List.of();
        }
        List<CheckView> checks = new ArrayList<>();
        Step findCause = Step.here("To find the cause", new Shell("journalctl -u etcd-agent -g '[Bb]ackup'"));
        RevisionDrop drop = revisionDrop;
        Step remedy = drop == null
                ? findCause
                : Steps.previewRebuild(Place.WHOLE_CLUSTER, "To preview a restore", Optional.of(drop.higherBackup()));
        describeErrors()
                .ifPresent(errors -> checks.add(CheckView.warning(
                        DiagnosisId.BACKUP_ERRORS,
                        errors.endsWith(".") ? errors : errors + ".",
                        BACKUP_RATIONALE,
                        spelling.spell(remedy))));

        double ageSeconds = (double) age().toSeconds();
        double maxAgeSeconds = 2.0 * interval.toSeconds();
        boolean overdue = ageSeconds > maxAgeSeconds;
        Step backUpNow = Step.here("To create a backup now", Call.of(Call.Kind.BACK_UP));
        checks.add(new CheckView(
                DiagnosisId.BACKUP_AGE.wireName(),
                overdue ? CheckState.WARNING : CheckState.OK,
                describeLatest(),
                ageSeconds,
                maxAgeSeconds,
                "seconds",
                BACKUP_RATIONALE,
                overdue ? spelling.spell(List.of(findCause, backUpNow)) : List.of()));
        return checks;
    }

    private String describeLatest() {
        return latestBackup()
                .map(TimedBackup::description)
                .map(backup -> "The latest backup of the cluster started at "
                        + Instant.parse(backup.startedAt()).truncatedTo(ChronoUnit.SECONDS) + " on " + backup.host()
                        + ".")
                .orElse(
                        cachedBackup.modRevision() < 0
                                ? "The record of the latest backup has not been read yet."
                                : "The cluster has no recorded backup.");
    }

    @Override
    public void close() {
        loop.close();
    }
}
