package io.etcdagent.daemon.backup;

import io.etcdagent.daemon.backup.BackupFiles.Backup;
import io.etcdagent.daemon.backup.BackupFiles.Created;
import io.etcdagent.daemon.backup.BackupSchedule.Situation;
import io.etcdagent.daemon.backup.LatestBackupTracker.LatestBackupRecord;
import io.etcdagent.daemon.cluster.ClusterServices;
import io.etcdagent.daemon.cluster.HostContext;
import io.etcdagent.daemon.cluster.monitor.ClusterAccess;
import io.etcdagent.daemon.cluster.steps.Steps;
import io.etcdagent.daemon.cluster.view.ClusterView;
import io.etcdagent.daemon.cluster.view.LostFiles;
import io.etcdagent.daemon.etcd.model.MemberStatus;
import io.etcdagent.daemon.host.files.FileErrors;
import io.etcdagent.daemon.host.files.Volumes;
import io.etcdagent.daemon.host.spelling.Spelling;
import io.etcdagent.daemon.host.time.Deadline;
import io.etcdagent.daemon.host.time.Loop;
import io.etcdagent.daemon.host.time.Time;
import io.etcdagent.daemon.inspect.SnapshotException;
import io.etcdagent.daemon.operation.gates.RequestRefusedException;
import io.etcdagent.daemon.operation.preflight.Examiner;
import io.etcdagent.datadir.snapshot.Members;
import io.etcdagent.datadir.snapshot.Proof;
import io.etcdagent.datadir.snapshot.ProvenCopy;
import io.etcdagent.protocol.Action.Call;
import io.etcdagent.protocol.Action.Shell;
import io.etcdagent.protocol.BackupRequest;
import io.etcdagent.protocol.BackupsView;
import io.etcdagent.protocol.BackupsView.BackupReason;
import io.etcdagent.protocol.BackupsView.BackupSource;
import io.etcdagent.protocol.BackupsView.BackupTask;
import io.etcdagent.protocol.BackupsView.LatestBackup;
import io.etcdagent.protocol.DiagnosisId;
import io.etcdagent.protocol.HealthReport.CheckState;
import io.etcdagent.protocol.HealthReport.CheckView;
import io.etcdagent.protocol.NextStep;
import io.etcdagent.protocol.Notice;
import io.etcdagent.protocol.OperationState;
import io.etcdagent.protocol.Place;
import io.etcdagent.protocol.Step;
import java.io.IOException;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Collections;
import java.util.Comparator;
import java.util.List;
import java.util.Objects;
import java.util.Optional;
import java.util.OptionalInt;
import java.util.function.Supplier;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Creates backups on request, and when {@link BackupSchedule} says that it is this host's turn. Nothing excludes two backups
 * on different hosts at once: the worst outcome is an extra backup.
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

    private static final Logger log = LoggerFactory.getLogger(Backups.class);

    public static final String BACKUP_RATIONALE =
            "If a quorum of disks is lost, all writes since the latest backup are lost.";

    private static final NextStep SAVE_SNAPSHOT =
            NextStep.here("If etcd runs, save its data to a file instead", Call.of(Call.Kind.SNAPSHOT, "member.db"));
    private static final NextStep CREATE_BACKUP = NextStep.here("To create a new backup", Call.of(Call.Kind.BACK_UP));

    static final Duration SCAN_INTERVAL = Duration.ofMinutes(1);
    private static final Duration POLL_INTERVAL = Duration.ofSeconds(5);

    /** The delay before retrying a failed backup, during which another agent can take over. */
    private static final Duration RETRY_DELAY = Duration.ofMinutes(5);

    /** An upper bound on the time to take and verify a snapshot. After that, the disk is presumably hung. */
    private static final Duration MAX_BACKUP_DURATION = Duration.ofHours(3);

    private final BackupConfig config;
    private final BackupTaker taker;
    private final BackupFiles files;
    private final BackupHooks hooks;
    private final BackupNotes notes;
    private final LatestBackupTracker tracker;
    private final BackupTasks tasks;
    private final Supplier<ClusterView> cluster;
    private final Supplier<LostFiles> lostFiles;
    private final Time time;
    private final Loop loop;

    /** The result of the last directory scan, so that requests never block on a hung disk. */
    private volatile List<Backup> backups = List.of();

    /** The reason that this node cannot create a backup. Set only if backups are scheduled. */
    private volatile @Nullable String blocker;

    private volatile @Nullable String lastError;

    /** The warning while the latest backup on this node has a lower revision than an older one. */
    private volatile @Nullable RevisionDrop revisionDrop;

    /** A warning that the latest backup has a lower revision than the one of this name. */
    private record RevisionDrop(String message, String higherBackup) {}

    // Used only by the loop thread.
    private Deadline nextAttempt;
    private BackupSchedule schedule = BackupSchedule.INITIAL;
    private long lastPollNanos;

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
                new BackupTaker(files, access::connection, examiner, cluster.damage()::add, host.time()),
                hooks,
                new BackupNotes(host.stateDirectory()),
                new LatestBackupTracker(
                        access.coordinationClient(), access.sharedState(), host.name(), host.keys(), host.time()),
                access::latestView,
                access.health()::lostFiles);
    }

    public Backups(
            BackupConfig config,
            BackupTaker taker,
            BackupHooks hooks,
            BackupNotes notes,
            LatestBackupTracker tracker,
            Supplier<ClusterView> cluster,
            Supplier<LostFiles> lostFiles) {
        this.config = config;
        this.taker = taker;
        this.files = taker.files();
        this.hooks = hooks;
        this.notes = notes;
        this.tracker = tracker;
        this.cluster = cluster;
        this.lostFiles = lostFiles;
        this.time = taker.time();
        this.tasks = new BackupTasks(time);
        this.lastPollNanos = time.nanos();
        this.nextAttempt = time.after(Duration.ZERO);
        this.loop = new Loop("backup", this::poll, time);
        tracker.addListener(loop::wake);
    }

    public void start() {
        loop.start();
    }

    private Duration poll() {
        tasks.start().ifPresent(this::runTask);
        Duration backupDelay = config.interval().map(this::runSchedule).orElse(SCAN_INTERVAL);
        scanFiles();
        // A host without backups has nothing to copy.
        Duration hookDelay = backups.isEmpty() ? SCAN_INTERVAL : runHooks();
        return Collections.min(List.of(backupDelay, hookDelay, SCAN_INTERVAL));
    }

    private Duration runHooks() {
        Duration delay = hooks.poll();
        if (hooks.haveCopiedAll()) {
            notes.setCopied(backups);
        }
        hooks.findRehearsed()
                .flatMap(name -> backups.stream()
                        .filter(backup -> backup.name().equals(name))
                        .findFirst())
                .ifPresent(notes::setRehearsed);
        return delay;
    }

    private void scanFiles() {
        try {
            // Only this thread creates backups, so any temporary file is left over from a failure.
            files.deleteTempFiles();
            backups = files.list();
            tracker.updateOwnBackup(backups);
        } catch (IOException e) {
            log.debug("Cannot list the backups in {}: {}", files.directory(), e.toString());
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
        if (tracker.refresh()) {
            lastError = null;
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
        Optional<LatestBackupRecord> recorded = tracker.recorded();
        return new Situation(
                interval,
                tracker.recordedAge(),
                Duration.ofMillis(
                        recorded.map(LatestBackupRecord::durationMillis).orElse(0L)),
                tracker.ownAge(),
                blocker == null
                        ? BackupCandidates.rank(view, lostFiles.get(), recorded.map(LatestBackupRecord::memberId))
                        : OptionalInt.empty(),
                blocker == null ? BackupCandidates.rotationRank(view, lostFiles.get()) : OptionalInt.empty());
    }

    private void tryBackUp(Duration interval) {
        try {
            Created created = backUp(BackupReason.SCHEDULE, null);
            if (!created.proof().isVerified()) {
                // Each attempt leaves a file, so the retry is left to the other hosts.
                fail(created.describe().text(), interval);
            }
        } catch (SnapshotException e) {
            fail(String.valueOf(e.getMessage()), Collections.min(List.of(interval, RETRY_DELAY)));
        }
    }

    private void fail(String cause, Duration retryDelay) {
        log.warn("Scheduled backup failed: {}", cause);
        lastError = "The last backup failed: " + cause;
        nextAttempt = time.after(retryDelay);
    }

    // ---- creating a backup ----

    private Optional<String> findBlocker() {
        ClusterView view = cluster.get();
        long bytes = view.localStatus().map(MemberStatus::dbSize).orElseGet(view::maxDbSize);
        return files.blocker(bytes);
    }

    /** Takes a backup. Only a verified one counts for the schedule, and is published to the other agents. */
    private Created backUp(BackupReason reason, @Nullable String beforeUpgradeTo) throws SnapshotException {
        long startNanos = time.nanos();
        Created created = taker.take(
                cluster.get(),
                lostFiles.get(),
                progress -> tasks.report(
                        progress.bytes() < progress.totalBytes()
                                ? "Received " + progress.describe() + "."
                                : "Verifying the new backup."));
        Backup backup = created.backup();
        log.info(
                "{} It took {} s.",
                created.describe().text(),
                Duration.ofNanos(time.nanos() - startNanos).toSeconds());
        scanFiles();
        notes.add(backup, reason, beforeUpgradeTo, backups);
        if (created.proof().isVerified()) {
            lastError = null;
            schedule = schedule.afterBackup();
            revisionDrop =
                    findRevisionDrop(backup, files.findHigherRevisions(backup)).orElse(null);
            revisionWarning().ifPresent(warning -> log.warn("{}", warning));
            hooks.scheduleAll();
            tracker.add(backup, created.proof().source(), startNanos);
        }
        return created;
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

    // ---- requests ----

    /** Requests a backup, or a verification of all backups on this node. See {@link BackupTasks#submit}. */
    public BackupsView submit(BackupRequest request) throws RequestRefusedException {
        List<BackupTask> withOwn = tasks.submit(request);
        loop.wake();
        return view(withOwn);
    }

    private void runTask(BackupRequest request) {
        try {
            if (request.verify()) {
                verifyAll();
            } else {
                backUpNow(request.beforeUpgradeTo());
            }
        } catch (SnapshotException e) {
            finishTask(
                    false,
                    Notice.of(String.valueOf(e.getMessage()))
                            .withNext(request.verify() ? CREATE_BACKUP : SAVE_SNAPSHOT));
        } finally {
            // This has an effect only after an unchecked exception.
            tasks.finish(OperationState.FAILED, Notice.of("Internal error. See the agent's log."), null, false);
        }
    }

    private void finishTask(boolean succeeded, Notice notice) {
        // Scan first, because a client lists the files as soon as its request has finished.
        scanFiles();
        tasks.finish(succeeded ? OperationState.SUCCEEDED : OperationState.FAILED, notice, null, false);
    }

    /** Creates an on-demand backup. This also works after a loss of quorum. */
    private void backUpNow(@Nullable String beforeUpgradeTo) throws SnapshotException {
        Optional<String> reason = findBlocker();
        if (reason.isPresent()) {
            throw new SnapshotException(reason.get());
        }
        Created created =
                backUp(beforeUpgradeTo == null ? BackupReason.REQUEST : BackupReason.UPGRADE, beforeUpgradeTo);
        Proof proof = created.proof();
        ProvenCopy.Choice choice = BackupCandidates.choose(cluster.get(), lostFiles.get());
        boolean substitute = !proof.source().equals(choice.fallback());
        Notice notice = created.describe()
                .withDetails(
                        substitute
                                ? List.of("It has the data of " + proof.source().name() + ".")
                                : List.of())
                .withDetails(revisionWarning().stream().toList());
        if (proof.isSuccess()) {
            tasks.finish(OperationState.SUCCEEDED, notice, created.backup().name(), proof.isVerified());
        } else {
            finishTask(false, notice.withNext(suggestAfter(proof, choice)));
        }
    }

    private static NextStep suggestAfter(Proof proof, ProvenCopy.Choice choice) {
        if (proof.verdict() == Proof.Verdict.NO_ROOM) {
            return NextStep.manual("Free up space there, or point ETCD_AGENT_BACKUP_DIR to another disk");
        }
        return choice.serving().stream()
                .filter(member -> proof.verdict() == Proof.Verdict.CORRUPT && !member.equals(proof.source()))
                .findFirst()
                .map(member -> NextStep.here("To copy another member", Call.of(Call.Kind.BACK_UP))
                        .on(member.name()))
                .orElse(NextStep.findCause());
    }

    private void verifyAll() throws SnapshotException {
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
            throw new SnapshotException("This host has no backup to verify. Each host verifies only its own.");
        }
        for (Backup backup : candidates) {
            try {
                files.verify(backup);
            } catch (SnapshotException e) {
                log.error("{}", e.getMessage());
                errors.add(e.getMessage());
                tracker.unpublish(backup);
            }
        }
        if (!errors.isEmpty()) {
            String count = candidates.size() == 1
                    ? ""
                    : errors.size() + " of " + candidates.size() + " backups failed verification. ";
            throw new SnapshotException(count + String.join(" ", errors));
        }
        finishTask(
                true,
                Notice.of(
                        candidates.size() + (candidates.size() == 1 ? " backup is intact." : " backups are intact.")));
    }

    // ---- status ----

    /** Returns the backups on this node and the latest backup of the cluster, both from cached state. */
    public BackupsView view() {
        return view(tasks.list());
    }

    private BackupsView view(List<BackupTask> latestTasks) {
        ClusterView view = cluster.get();
        ProvenCopy.Choice choice = BackupCandidates.choose(view, lostFiles.get());
        // The operator is then asked to save each member's data, which must succeed as it does without a quorum.
        List<Members.Member> sources = BackupCandidates.hasNoSoundMajority(view) ? List.of() : choice.serving();
        return new BackupsView(
                files.directory().toString(),
                config.interval().map(Duration::toSeconds).orElse(null),
                latest().orElse(null),
                backups.stream().map(notes::describe).toList(),
                latestTasks.stream().findFirst().orElse(null),
                latestTasks.stream().skip(1).toList(),
                describeErrors().orElse(null),
                sources.stream()
                        .map(member -> new BackupSource(member.id(), member.name()))
                        .toList(),
                choice.voters());
    }

    /** Returns the latest backup that this host knows of. Never blocks. */
    public Optional<LatestBackup> latest() {
        return tracker.latest();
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
                .map(interval -> new BackupStatus(
                        interval, tracker.age(), describeErrors().isPresent()));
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

        double ageSeconds = (double) tracker.age().toSeconds();
        double maxAgeSeconds = 2.0 * interval.toSeconds();
        boolean overdue = ageSeconds > maxAgeSeconds;
        Step backUpNow = Step.here("To create a backup now", Call.of(Call.Kind.BACK_UP));
        checks.add(new CheckView(
                DiagnosisId.BACKUP_AGE.wireName(),
                overdue ? CheckState.WARNING : CheckState.OK,
                tracker.describeLatest(),
                ageSeconds,
                maxAgeSeconds,
                "seconds",
                BACKUP_RATIONALE,
                overdue ? spelling.spell(List.of(findCause, backUpNow)) : List.of()));
        return checks;
    }

    @Override
    public void close() {
        loop.close();
    }
}
