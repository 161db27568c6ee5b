package io.etcdagent.daemon.api;

import io.etcdagent.daemon.backup.Backups;
import io.etcdagent.daemon.checks.HealthChecks;
import io.etcdagent.daemon.checks.NodeMonitor;
import io.etcdagent.daemon.cluster.HealthMonitor;
import io.etcdagent.daemon.cluster.HealthMonitor.HealthCheckException;
import io.etcdagent.daemon.cluster.HealthReporter.AdditionalReasons;
import io.etcdagent.daemon.cluster.OtherClusters;
import io.etcdagent.daemon.coordination.DisruptionRecord.Disruption;
import io.etcdagent.daemon.coordination.SharedState;
import io.etcdagent.daemon.coordination.SharedState.CachedDisruption;
import io.etcdagent.daemon.operation.GateCheck;
import io.etcdagent.daemon.operation.LocalNode;
import io.etcdagent.daemon.operation.Operations;
import io.etcdagent.daemon.preflight.PreflightMonitor;
import io.etcdagent.daemon.rollout.Rollouts;
import io.etcdagent.protocol.DiagnosisReport;
import io.etcdagent.protocol.GateView;
import io.etcdagent.protocol.GatesReport;
import io.etcdagent.protocol.HealthReport;
import io.etcdagent.protocol.HealthReport.CheckView;
import io.etcdagent.protocol.MembersView;
import io.etcdagent.protocol.NodeView;
import io.etcdagent.protocol.OperationKind;
import java.time.Duration;
import java.util.List;
import java.util.Optional;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.Semaphore;
import java.util.concurrent.TimeUnit;
import java.util.function.Function;
import java.util.function.Supplier;
import java.util.stream.Stream;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Serves the health endpoints. Combines the latest verdicts of {@link HealthMonitor} with the node checks, the
 * disruption record and the active rollout.
 */
public final class HealthApi implements AgentApi.Health {

    private static final Logger log = LoggerFactory.getLogger(HealthApi.class);

    /** Longer than a health check with unreachable members, but shorter than the client's request timeout. */
    private static final Duration REFRESH_TIMEOUT = Duration.ofSeconds(8);

    /** If a preflight takes longer, the report contains the previous result. */
    private static final Duration PREFLIGHT_TIMEOUT = Duration.ofSeconds(1);

    /** Limits the requests that wait for a refresh, so that worker threads remain for other requests. */
    private final Semaphore refreshPermits = new Semaphore(2);

    private final HealthMonitor monitor;
    private final NodeMonitor nodeMonitor;
    private final PreflightMonitor preflight;
    private final SharedState sharedState;
    private final Duration staleAfter;
    private final Operations operations;
    private final Rollouts rollouts;
    private final Backups backups;
    private final OtherClusters clusters;
    private final GateCheck gateCheck;
    private final Supplier<Optional<LocalNode>> node;
    private final Supplier<DiagnosisReport> diagnostics;
    private final Supplier<List<String>> nodeWarnings;

    /**
     * Creates an instance.
     *
     * @param staleAfter how long a cached absence of the disruption record is trusted
     * @param nodeWarnings supplies local problems that probing the members does not reveal, each with its remedy
     */
    public HealthApi(
            HealthMonitor monitor,
            NodeMonitor nodeMonitor,
            PreflightMonitor preflight,
            SharedState sharedState,
            Duration staleAfter,
            Operations operations,
            Rollouts rollouts,
            Backups backups,
            OtherClusters clusters,
            GateCheck gateCheck,
            Supplier<Optional<LocalNode>> node,
            Supplier<DiagnosisReport> diagnostics,
            Supplier<List<String>> nodeWarnings) {
        this.monitor = monitor;
        this.nodeMonitor = nodeMonitor;
        this.preflight = preflight;
        this.sharedState = sharedState;
        this.staleAfter = staleAfter;
        this.operations = operations;
        this.rollouts = rollouts;
        this.backups = backups;
        this.clusters = clusters;
        this.gateCheck = gateCheck;
        this.node = node;
        this.diagnostics = diagnostics;
        this.nodeWarnings = nodeWarnings;
    }

    @Override
    public HealthReport health() {
        List<CheckView> checks = Stream.of(
                        nodeMonitor.checks().stream(), preflight.latestCheck().stream(), backups.check().stream())
                .flatMap(Function.identity())
                .toList();
        CachedDisruption cached = sharedState.disruption();
        HealthReport report = monitor.report(new AdditionalReasons(
                disruptionReason(cached, staleAfter),
                Stream.concat(nodeWarnings.get().stream(), HealthChecks.imminentFailures(checks).stream())
                        .toList()));
        return new HealthReport(
                report.cluster(),
                report.members(),
                report.node(),
                cached.state() instanceof CachedDisruption.State.Present present
                        ? LockApi.toView(present.stored())
                        : null,
                rollouts.active().orElse(null),
                // Added last, because the verdicts already include reasons for other clusters.
                Stream.concat(
                                checks.stream(),
                                clusters.check(report.node().unit().name()).stream())
                        .toList());
    }

    @Override
    public HealthReport freshHealth() {
        CompletableFuture<Void> preflightDone =
                preflight.refresh().completeOnTimeout(null, PREFLIGHT_TIMEOUT.toMillis(), TimeUnit.MILLISECONDS);
        refresh();
        preflightDone.join();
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
        // Avoid reporting a member that has just recovered as down.
        refresh();
        return monitor.members();
    }

    /** Synchronized, because each diagnosis holds a large part of etcd's log in memory. */
    @Override
    public synchronized DiagnosisReport diagnosis() {
        return diagnostics.get();
    }

    @Override
    public GatesReport gates() {
        List<GateView> gates = gateCheck.dryRun();
        Optional<LocalNode> local = node.get();
        return new GatesReport(
                local.map(localNode -> localNode.member().hex()).orElse(""),
                local.map(LocalNode::memberName).orElse(""),
                gates.stream().allMatch(GateView::passed),
                gates);
    }

    @Override
    public NodeView node() {
        HealthReport report = health();
        return new NodeView(
                report.node(),
                report.cluster(),
                operations.current().orElse(null),
                report.disruption(),
                report.rollout(),
                Stream.of(operations.pendingWork().words(), rollouts.lastError())
                        .filter(warning -> !warning.isEmpty())
                        .findFirst()
                        .orElse(null));
    }

    /**
     * Who is down on purpose, why, since when and by whom; empty if nobody is. While there is a disruption record no
     * other member may be stopped, so that is a reason to call the cluster degraded, even if all members are well.
     */
    static Optional<String> disruptionReason(CachedDisruption cached, Duration staleAfter) {
        CachedDisruption.State content = cached.state();
        String ago = cached.age().toSeconds() + " s ago";
        String asOf = cached.failure()
                .map(reason -> " (as of " + ago + "; now " + reason + ")")
                .orElse("");
        if (content instanceof CachedDisruption.State.Present present) {
            return Optional.of(describe(present.stored().disruption()) + asOf + ".");
        }
        if (content instanceof CachedDisruption.State.Unsupported unsupported) {
            return Optional.of("A member may be down on purpose: " + unsupported.reason() + asOf + ".");
        }
        // One failed call says little: etcd is asked again at once, and the report shows the members' health anyway.
        if (cached.failure().isEmpty() || cached.age().compareTo(staleAfter) <= 0) {
            return Optional.empty();
        }
        String lastKnown =
                content instanceof CachedDisruption.State.Absent ? "there was no record " + ago + ", and now " : "";
        return Optional.of("It is not known whether a member is down on purpose: " + lastKnown
                + cached.failure().get() + ".");
    }

    private static String describe(Disruption disruption) {
        String on = " on " + disruption.host();
        String next = disruption.keepsMemberDown()
                ? "start it again" + on + " with: etcd-agentctl start"
                : "its agent is " + activity(disruption.kind()) + "; see: etcd-agentctl status" + on;
        return disruption.describe() + "; no other member is stopped until it is healthy again; " + next;
    }

    private static String activity(OperationKind kind) {
        return switch (kind) {
            case RESTART -> "restarting it";
            case STOP, START -> "stopping or starting it";
            case REBOOT_LOCK -> "waiting for its host to reboot";
            case RECOVER, REBUILD -> "replacing it with a new member";
            case CLEAR_ALARM -> "clearing the alarm NOSPACE";
            case DEFRAGMENT -> "defragmenting it, or waiting until it is healthy";
        };
    }
}
