package io.etcdagent.daemon.api;

import io.etcdagent.daemon.backup.Backups;
import io.etcdagent.daemon.decision.assessment.LocalNode;
import io.etcdagent.daemon.decision.nextstart.PreflightMonitor;
import io.etcdagent.daemon.etcd.client.MemberId;
import io.etcdagent.daemon.etcd.coordination.AgentRegistry;
import io.etcdagent.daemon.etcd.coordination.CoordinationException;
import io.etcdagent.daemon.etcd.coordination.DisruptionRecord.Disruption;
import io.etcdagent.daemon.etcd.coordination.SharedState;
import io.etcdagent.daemon.etcd.coordination.SharedState.CachedDisruption;
import io.etcdagent.daemon.host.time.Deadline;
import io.etcdagent.daemon.host.time.Time;
import io.etcdagent.daemon.observation.cluster.ClusterView;
import io.etcdagent.daemon.observation.cluster.Finding;
import io.etcdagent.daemon.observation.cluster.HealthMonitor;
import io.etcdagent.daemon.observation.cluster.HealthMonitor.HealthCheckException;
import io.etcdagent.daemon.observation.cluster.HealthReporter.AdditionalReasons;
import io.etcdagent.daemon.observation.cluster.OtherClusterDetector;
import io.etcdagent.daemon.observation.resources.HealthChecks;
import io.etcdagent.daemon.observation.resources.NodeMonitor;
import io.etcdagent.daemon.operation.GateCheck;
import io.etcdagent.daemon.operation.Guard;
import io.etcdagent.daemon.operation.Operations;
import io.etcdagent.daemon.operation.PendingWork;
import io.etcdagent.daemon.operation.rollout.Rollouts;
import io.etcdagent.protocol.DiagnosisReport;
import io.etcdagent.protocol.GateView;
import io.etcdagent.protocol.GatesReport;
import io.etcdagent.protocol.HealthReport;
import io.etcdagent.protocol.HealthReport.CheckView;
import io.etcdagent.protocol.HealthReport.MemberFinding;
import io.etcdagent.protocol.HealthReport.MemberVerdict;
import io.etcdagent.protocol.LockView.DisruptionView;
import io.etcdagent.protocol.MembersView;
import io.etcdagent.protocol.NextStep;
import io.etcdagent.protocol.Notice;
import io.etcdagent.protocol.OperationKind;
import io.etcdagent.protocol.OperationRequest;
import io.etcdagent.protocol.RolloutKind;
import io.etcdagent.protocol.RolloutState;
import io.etcdagent.protocol.RolloutView;
import io.etcdagent.protocol.Verdict;
import java.time.Duration;
import java.util.List;
import java.util.Optional;
import java.util.concurrent.Semaphore;
import java.util.function.BiFunction;
import java.util.function.Function;
import java.util.function.Supplier;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Serves the health endpoints. Combines the latest verdicts of {@link HealthMonitor} with the node checks, the
 * disruption record and the active rollout.
 */
public final class HealthApi implements AgentApi.Health {

    private static final Logger log = LoggerFactory.getLogger(HealthApi.class);
    static final NextStep CHECK_HEALTH = new NextStep("To check the cluster", "etcd-agentctl health");

    /** Longer than a health check with unreachable members, but shorter than the client's request timeout. */
    private static final Duration REFRESH_TIMEOUT = Duration.ofSeconds(8);

    /** How long to wait for the preflight check. On timeout, the report contains the previous result. */
    private static final Duration PREFLIGHT_TIMEOUT = Duration.ofSeconds(1);

    /** Limits the number of requests waiting for a refresh, so that they cannot exhaust the worker threads. */
    private final Semaphore refreshPermits = new Semaphore(2);

    private final HealthMonitor monitor;
    private final NodeMonitor nodeMonitor;
    private final PreflightMonitor preflight;
    private final SharedState sharedState;
    private final Duration staleAfter;
    private final Operations operations;
    private final Rollouts rollouts;
    private final AgentRegistry registry;
    private final Backups backups;
    private final OtherClusterDetector clusters;
    private final GateCheck gateCheck;
    private final Guard guard;
    private final Supplier<Optional<LocalNode>> node;
    private final Supplier<DiagnosisReport> diagnostics;
    private final BiFunction<Finding, ClusterView, List<NextStep>> findingSteps;
    private final Supplier<List<Notice>> nodeWarnings;
    private final Supplier<List<Notice>> invalidValues;
    private final Time time;

    /**
     * Creates an instance.
     *
     * @param staleAfter how long a cached "no disruption record" result remains valid while reads fail
     * @param nodeWarnings supplies local problems that the member probes do not detect, each with its remedy
     * @param invalidValues supplies the invalid values in etcd, each with the step that removes it
     */
    public HealthApi(
            HealthMonitor monitor,
            NodeMonitor nodeMonitor,
            PreflightMonitor preflight,
            SharedState sharedState,
            Duration staleAfter,
            Operations operations,
            Rollouts rollouts,
            AgentRegistry registry,
            Backups backups,
            OtherClusterDetector clusters,
            GateCheck gateCheck,
            Guard guard,
            Supplier<Optional<LocalNode>> node,
            Supplier<DiagnosisReport> diagnostics,
            BiFunction<Finding, ClusterView, List<NextStep>> findingSteps,
            Supplier<List<Notice>> nodeWarnings,
            Supplier<List<Notice>> invalidValues,
            Time time) {
        this.monitor = monitor;
        this.nodeMonitor = nodeMonitor;
        this.preflight = preflight;
        this.sharedState = sharedState;
        this.staleAfter = staleAfter;
        this.operations = operations;
        this.rollouts = rollouts;
        this.registry = registry;
        this.backups = backups;
        this.clusters = clusters;
        this.gateCheck = gateCheck;
        this.guard = guard;
        this.node = node;
        this.diagnostics = diagnostics;
        this.findingSteps = findingSteps;
        this.nodeWarnings = nodeWarnings;
        this.invalidValues = invalidValues;
        this.time = time;
    }

    @Override
    public HealthReport health() {
        List<CheckView> checks = Stream.of(
                        nodeMonitor.checks().stream(),
                        preflight.latestChecks().stream(),
                        backups.check().stream(),
                        Stream.of(guard.check()))
                .flatMap(Function.identity())
                .toList();
        CachedDisruption cached = sharedState.disruption();
        List<Notice> problems = Stream.concat(nodeWarnings.get().stream(), invalidValues.get().stream())
                .toList();
        RolloutView rollout = rollouts.active().orElse(null);
        HealthReport report = monitor.report(new AdditionalReasons(
                disruptionReason(cached, staleAfter),
                Stream.concat(problems.stream().map(Notice::summary), HealthChecks.imminentFailures(checks).stream())
                        .toList(),
                rollout != null && rollout.kind() == RolloutKind.UPGRADE && rollout.state() == RolloutState.RUNNING));
        DisruptionView disruption = cached.state() instanceof CachedDisruption.State.Present present
                ? LockApi.toView(present.stored())
                : null;

        Optional<CheckView> otherCluster = clusters.check();

        return new HealthReport(
                report.verdict(),
                report.cluster(),
                report.members(),
                report.node(),
                findings(monitor.latest().cluster()),
                operations.current().orElse(null),
                disruption,
                rollout,
                coordinationWarning(report).orElse(null),
                // The otherCluster check is added only here, because the verdicts already account for it.
                Stream.concat(checks.stream(), otherCluster.stream()).toList(),
                nextSteps(report, problems, rollout));
    }

    private List<MemberFinding> findings(ClusterView view) {
        return view.findings().stream()
                .map(finding -> new MemberFinding(
                        finding.id().wireName(),
                        finding.suspects(view).stream().map(MemberId::hex).toList(),
                        finding.describeWithSource(view),
                        finding.isWarning(view),
                        finding.isReported() ? finding.member().hex() : null,
                        finding.source().age().orElse(Duration.ZERO).toMillis(),
                        findingSteps.apply(finding, view)))
                .toList();
    }

    /** The verdicts already say why the member is unknown, and that nothing can be read without a quorum. */
    private Optional<String> coordinationWarning(HealthReport report) {
        PendingWork pending = operations.pendingWork();
        Optional<String> warning = pending instanceof PendingWork.MemberUnknown ? Optional.empty() : pending.message();
        return report.cluster().verdict() == Verdict.UNAVAILABLE ? warning : warning.or(rollouts::lastError);
    }

    /** The agent's own problems and the rollout get a step only if etcd needs none. */
    private List<NextStep> nextSteps(HealthReport report, List<Notice> problems, @Nullable RolloutView rollout) {
        if (report.node().stale()) {
            return List.of(
                    new NextStep("To read the agent's log", "journalctl -u etcd-agent -n 50"),
                    new NextStep("To restart the agent", "systemctl restart etcd-agent"));
        }
        List<NextStep> steps = report.verdict() == Verdict.HEALTHY ? List.of() : operations.nextSteps();
        if (steps.isEmpty()) {
            steps = problems.stream().flatMap(notice -> notice.next().stream()).toList();
        }
        return steps.isEmpty() && rollout != null
                ? List.of(new NextStep("To see the rollout", "etcd-agentctl rollout"))
                : steps;
    }

    @Override
    public HealthReport freshHealth() {
        Deadline preflightDeadline = time.after(PREFLIGHT_TIMEOUT);
        Time.Signal preflightDone = time.signal();
        preflight.refresh(preflightDone);
        refresh();
        try {
            preflightDone.await(preflightDeadline.remaining());
        } catch (InterruptedException e) {
            Thread.currentThread().interrupt();
        }
        return health();
    }

    /**
     * Waits for a new health check, which concurrent requests share. On timeout, the caller falls back to the latest
     * report, which includes its age.
     */
    private void refresh() {
        if (refreshPermits.tryAcquire()) {
            try {
                monitor.refreshForDisplay(REFRESH_TIMEOUT);
            } catch (HealthCheckException e) {
                log.debug("Health refresh failed: {}", e.getMessage());
            } catch (InterruptedException e) {
                Thread.currentThread().interrupt();
            } finally {
                refreshPermits.release();
            }
        }
    }

    @Override
    public MembersView members() {
        // Refresh first, so that a member that has just recovered is not reported as down.
        refresh();
        MembersView view = monitor.members();
        // Without a quorum, reading the registry would only delay the response.
        if (view.members().stream().noneMatch(member -> member.verdict() == MemberVerdict.HEALTHY)) {
            return view;
        }
        try {
            return new MembersView(view.clusterId(), view.members(), view.stale(), view.ageMillis(), registry.agents());
        } catch (CoordinationException e) {
            log.debug("The agents are unknown: {}", e.getMessage());
            return view;
        }
    }

    @Override
    public DiagnosisReport diagnosis() {
        return diagnostics.get();
    }

    @Override
    public GatesReport gates() {
        List<GateView> gates = operations.withPlan(gateCheck.dryRun(OperationRequest.of(OperationKind.RESTART)));
        Optional<LocalNode> local = node.get();
        return new GatesReport(
                local.map(localNode -> localNode.member().hex()).orElse(""),
                local.map(LocalNode::memberName).orElse(""),
                gates.stream().allMatch(GateView::passed),
                gates);
    }

    /**
     * Returns the reason if the cluster is degraded because of a disruption record. A record blocks all other restarts,
     * so the cluster is reported as degraded even if every member is healthy.
     */
    static Optional<String> disruptionReason(CachedDisruption cached, Duration staleAfter) {
        CachedDisruption.State state = cached.state();
        long ageSeconds = cached.age().toSeconds();
        Notice notice;
        if (state instanceof CachedDisruption.State.Present present) {
            notice = describe(present.stored().disruption());
        } else if (state instanceof CachedDisruption.State.Unsupported unsupported) {
            notice = Notice.of("A member may be down for maintenance.").withDetail(unsupported.reason());
        } else if (cached.failure().isEmpty() || cached.age().compareTo(staleAfter) <= 0) {
            // Tolerate a brief read failure. The read is retried immediately, and member health is reported separately.
            return Optional.empty();
        } else {
            notice = Notice.of("Cannot determine whether a member is down for maintenance.");
        }
        if (cached.failure().isPresent()) {
            notice = notice.withDetail(cached.failure().get());
            if (!(state instanceof CachedDisruption.State.NeverRead)) {
                notice = notice.withDetail(
                        state instanceof CachedDisruption.State.Absent
                                ? "There was no disruption record " + ageSeconds + " s ago."
                                : "The disruption record was last read " + ageSeconds + " s ago.");
            }
        }
        return Optional.of(notice.text());
    }

    private static Notice describe(Disruption disruption) {
        Notice notice = Notice.of(disruption.describe() + ".")
                .withDetail("Other restarts are blocked until the member is healthy again.");
        return disruption.isKeepingMemberDown() ? notice : notice.withDetail(describeActivity(disruption.kind()));
    }

    private static String describeActivity(OperationKind kind) {
        return switch (kind) {
            case RESTART -> "A restart is in progress.";
            case STOP, START, GUARD -> "A stop or start is in progress.";
            case REBOOT_LOCK -> "The agent is waiting for the host to reboot.";
            case RECOVER, REBUILD -> "The member is being replaced.";
            case CLEAR_ALARM -> "The NOSPACE alarm is being cleared.";
            case DEFRAGMENT -> "A defragmentation is in progress or being verified.";
            case JOIN -> "The member is joining the cluster.";
            case LEAVE -> "The member is leaving the cluster.";
            case REMOVE -> "Another member is being removed.";
        };
    }
}
