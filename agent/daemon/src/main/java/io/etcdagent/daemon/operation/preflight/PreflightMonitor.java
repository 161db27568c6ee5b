package io.etcdagent.daemon.operation.preflight;

import io.etcdagent.daemon.cluster.assessment.LocalIdentity;
import io.etcdagent.daemon.cluster.view.ClusterView;
import io.etcdagent.daemon.cluster.view.Detail;
import io.etcdagent.daemon.cluster.view.Finding;
import io.etcdagent.daemon.cluster.view.Quorum;
import io.etcdagent.daemon.cluster.view.Symptom;
import io.etcdagent.daemon.etcd.model.MemberId;
import io.etcdagent.daemon.etcd.settings.LocalMember;
import io.etcdagent.daemon.host.files.Fingerprint;
import io.etcdagent.daemon.host.spelling.Spelling;
import io.etcdagent.daemon.host.systemd.UnitState;
import io.etcdagent.daemon.host.time.Deadline;
import io.etcdagent.daemon.host.time.Loop;
import io.etcdagent.daemon.host.time.Time;
import io.etcdagent.protocol.DiagnosisId;
import io.etcdagent.protocol.HealthReport.CheckState;
import io.etcdagent.protocol.HealthReport.CheckView;
import java.time.Duration;
import java.util.List;
import java.util.Optional;
import java.util.Set;
import java.util.concurrent.atomic.AtomicReference;
import java.util.function.Supplier;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;

/**
 * Runs the preflight periodically for the health report and the metrics, so that problems are found before a crash or a
 * reboot triggers the next start. Also checks for a pending restart. Uses its own thread because health must be
 * reported even if etcd's disk hangs.
 */
public final class PreflightMonitor implements AutoCloseable {

    /** The time between checks while no problem is known. Settings rarely change. */
    private static final Duration CHECK_INTERVAL = Duration.ofMinutes(5);

    /** The delay before the first check. At boot, etcd's disk may be mounted after this agent has started. */
    private static final Duration INITIAL_DELAY = Duration.ofSeconds(30);

    /** The time between checks during a warning, which must clear soon after its cause has been fixed. */
    private static final Duration WARNING_CHECK_INTERVAL = Duration.ofSeconds(30);

    /** The time between checks during a critical finding, which marks the node as degraded until it clears. */
    private static final Duration CRITICAL_CHECK_INTERVAL = Duration.ofSeconds(2);

    /** How often to look whether etcd's files have been replaced, which takes two system calls. */
    private static final Duration FILE_POLL_INTERVAL = Duration.ofSeconds(15);

    /** How many requests may wait, which bounds their memory while a check hangs. */
    private static final int MAX_PENDING_REFRESHES = 100;

    private final Runnable rememberVolumes;
    private final Supplier<PreflightReport> preflight;
    private final Supplier<PendingRestart> pendingRestart;
    private final WalCheck wal;
    private final SetupChecks setup;
    private final LocalIdentity identity;
    private final Spelling spelling;
    private final Supplier<ClusterView> cluster;
    private final Time time;
    private final Loop loop;
    private final AtomicReference<List<Time.Signal>> pendingRefreshes = new AtomicReference<>(List.of());
    private volatile PreflightReport latestReport = PreflightReport.PASSED;
    private volatile @Nullable CheckView preflightCheck;
    private volatile @Nullable PendingRestart latestPendingRestart;

    /**
     * The last invocation in which the member responded. Null before the first health check. Confined to the health
     * check thread.
     */
    private @Nullable String servingInvocationId;

    /** The last invocation that could not connect to its peers. Confined to the health check thread. */
    private String isolatedInvocationId = "";

    // Confined to the loop thread.
    private boolean firstPoll = true;
    private Deadline nextCheck;
    private List<Object> checkedFiles = List.of();

    public PreflightMonitor(
            Runnable rememberVolumes,
            Supplier<PreflightReport> preflight,
            Supplier<PendingRestart> pendingRestart,
            WalCheck wal,
            SetupChecks setup,
            LocalIdentity identity,
            Spelling spelling,
            Supplier<ClusterView> cluster,
            Time time) {
        this.rememberVolumes = rememberVolumes;
        this.pendingRestart = pendingRestart;
        this.wal = wal;
        this.setup = setup;
        this.identity = identity;
        this.nextCheck = time.after(Duration.ZERO);
        this.spelling = spelling;
        this.preflight = preflight;
        this.cluster = cluster;
        this.time = time;
        this.loop = new Loop("preflight", this::poll, time);
    }

    public void start() {
        loop.start();
    }

    private Duration poll() {
        List<Time.Signal> requests = pendingRefreshes.getAndSet(List.of());
        List<Object> files = identifyDataFiles();
        if (!requests.isEmpty() || nextCheck.isExpired() || !files.equals(checkedFiles)) {
            checkedFiles = files;
            nextCheck = time.after(check(requests));
        }
        return nextCheck.remainingAtMost(FILE_POLL_INTERVAL);
    }

    /** Returns a value that changes if the database or a WAL segment is deleted or replaced, but not with each write. */
    private List<Object> identifyDataFiles() {
        return identity.settings()
                .map(LocalMember::settings)
                .map(settings -> List.<Object>of(
                        Fingerprint.of(settings.walDirectory().value()),
                        Fingerprint.of(settings.databaseFile()).attributes().getOrDefault("ino", 0)))
                .orElse(List.of());
    }

    /** Returns the time until the next check. */
    private Duration check(List<Time.Signal> requests) {
        // Not delayed, because a reboot often follows the move to a new volume.
        rememberVolumes.run();
        boolean skip = firstPoll && requests.isEmpty();
        firstPoll = false;
        if (skip) {
            return INITIAL_DELAY;
        }
        // Check for a pending restart first. After a change, the preflight runs etcd, which may exceed the caller's
        // timeout.
        latestPendingRestart = pendingRestart.get();
        wal.checkIfChanged(cluster.get());
        latestReport = preflight.get();
        CheckView view = toView(latestReport, cluster.get(), spelling);
        preflightCheck = view;
        setup.update();
        requests.forEach(Time.Signal::raise);
        return switch (view.state()) {
            case OK, UNKNOWN ->
                FactWarnings.of(latestReport, spelling).isEmpty() ? CHECK_INTERVAL : WARNING_CHECK_INTERVAL;
            case CRITICAL -> CRITICAL_CHECK_INTERVAL;
            case WARNING -> WARNING_CHECK_INTERVAL;
        };
    }

    /**
     * Requests a check that starts after this call. Concurrent callers share the same check.
     *
     * @param completed raised when the check has completed, unless too many callers are waiting
     */
    public void refresh(Time.Signal completed) {
        pendingRefreshes.updateAndGet(pending -> Stream.concat(Stream.of(completed), pending.stream())
                .limit(MAX_PENDING_REFRESHES)
                .toList());
        loop.wake();
    }

    /** Runs the {@link WalCheck} on the caller's thread, and has the health report agree with its result. */
    public Optional<PreflightFinding> checkWal() {
        Optional<PreflightFinding> finding = wal.check(cluster.get());
        if (wal.findKnown(cluster.get()).isPresent() != latestReport.has(PreflightFinding.Kind.WAL_UNUSABLE)) {
            // A refusal gets its steps from the plan, which must know of the damage by then.
            latestReport = latestReport
                    .excluding(Set.of(PreflightFinding.Kind.WAL_UNUSABLE))
                    .with(wal.findKnown(cluster.get()));
            refresh(time.signal());
        }
        return finding;
    }

    /** Adds a finding that the next check will make too, so that a refusal and the plan know of it at once. */
    public void add(PreflightFinding finding) {
        latestReport = latestReport.with(Optional.of(finding));
        refresh(time.signal());
    }

    /**
     * Requests a check once a new invocation of etcd responds. The check clears any pending restart and records the
     * baseline before the files are likely to be touched. An invocation that cannot connect to its peers is checked
     * too, because it may have been started on the wrong data. Must be called after each health check.
     */
    public void onHealthCheck(ClusterView view, Optional<UnitState> unit) {
        setup.onHealthCheck(view, unit);
        Optional<String> isolated = unit.flatMap(UnitState::invocationId)
                .filter(id -> view.ownFindings().stream()
                        .anyMatch(finding -> finding.symptom() == Symptom.ETCD_CANNOT_CONNECT));
        if (isolated.isPresent() && !isolated.get().equals(isolatedInvocationId)) {
            isolatedInvocationId = isolated.get();
            refresh(time.signal());
        }
        Optional<String> invocationId = unit.flatMap(UnitState::invocationId)
                .filter(id -> view.localStatus().isPresent());
        if (servingInvocationId == null) {
            servingInvocationId = invocationId.orElse("");
        } else if (invocationId.isPresent() && !invocationId.get().equals(servingInvocationId)) {
            servingInvocationId = invocationId.get();
            refresh(time.signal());
        }
    }

    /** Returns the {@code preflight} and {@code restart-pending} health checks, omitting any without a result. */
    public List<CheckView> latestChecks() {
        return Stream.concat(
                        Stream.ofNullable(preflightCheck),
                        Stream.ofNullable(latestPendingRestart).map(pending -> pending.toView(spelling, latestReport)))
                .toList();
    }

    /**
     * Returns what the latest checks have found about the local member. Without a quorum, no diagnosis runs in the
     * background, so only the preflight notices that the data of a stopped member was rolled back.
     */
    public Stream<Finding> findings(ClusterView view) {
        MemberId id = view.localId().orElse(null);
        if (id == null) {
            return Stream.empty();
        }
        Stream<Finding> damaged = latestReport.has(PreflightFinding.Kind.DATABASE_DAMAGED)
                        && view.status(id).isPresent()
                ? Stream.of(Finding.of(Symptom.DATABASE_DAMAGED, id))
                : Stream.empty();
        Stream<Finding> critical = Stream.concat(
                Stream.ofNullable(preflightCheck)
                        .filter(check -> check.state() == CheckState.CRITICAL)
                        .map(check -> Finding.of(Symptom.FILES_REPLACED, id)),
                Stream.concat(
                        wal.findKnown(view).map(damage -> Finding.of(Symptom.WAL_UNUSABLE, id)).stream(), damaged));
        boolean rolledBack = latestReport.has(PreflightFinding.Kind.MEMBER_ROLLED_BACK)
                && view.quorum() != Quorum.SERVING
                && view.status(id).isEmpty();
        Finding down = Finding.of(Symptom.DOWN, id, new Detail.Cause(DiagnosisId.ROLLED_BACK));
        return rolledBack ? Stream.concat(Stream.of(down), critical) : critical;
    }

    /** Returns the warnings of the {@link SetupChecks} and the {@link FactWarnings}. */
    public List<CheckView> setupWarnings() {
        return Stream.concat(setup.warnings().stream(), FactWarnings.of(latestReport, spelling).stream())
                .toList();
    }

    public PreflightReport latestReport() {
        return latestReport;
    }

    /** Returns empty before the first check. */
    public Optional<PendingRestart> latestPendingRestart() {
        return Optional.ofNullable(latestPendingRestart);
    }

    static CheckView toView(PreflightReport findings, ClusterView cluster, Spelling spelling) {
        PreflightReport report = findings.concerning(Procedure.START);
        // A pending reload has its own warning.
        List<PreflightFinding> blockers =
                report.excluding(Set.of(PreflightFinding.Kind.RELOAD_PENDING)).restartBlockers();
        // A member that serves from deleted files appears healthy, but its acknowledged writes are not durable.
        boolean servesWithoutData =
                cluster.localStatus().isPresent() && report.findMissingData().isPresent();
        CheckState state = servesWithoutData ? CheckState.CRITICAL : CheckState.WARNING;
        List<PreflightFinding> problems =
                blockers.isEmpty() ? report.unreadableSettings().stream().toList() : blockers;
        if (problems.isEmpty()) {
            state = report.isPartial() ? CheckState.UNKNOWN : CheckState.OK;
        }
        return new CheckView(
                PreflightReport.CHECK_ID,
                state,
                report.summary(problems),
                (double) blockers.size(),
                null,
                "count",
                "etcd reloads its settings, binary and data at every start, including after a crash or a reboot.",
                spelling.spell(PreflightReport.steps(problems)));
    }

    @Override
    public void close() {
        loop.close();
    }
}
