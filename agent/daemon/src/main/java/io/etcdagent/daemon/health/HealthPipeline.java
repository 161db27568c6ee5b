package io.etcdagent.daemon.health;

import io.etcdagent.daemon.cluster.ClusterServices;
import io.etcdagent.daemon.cluster.HostContext;
import io.etcdagent.daemon.cluster.assessment.Assessment.Intent;
import io.etcdagent.daemon.cluster.coordination.SharedState.CachedDisruption;
import io.etcdagent.daemon.cluster.history.RecentEvents;
import io.etcdagent.daemon.cluster.monitor.HealthMonitor;
import io.etcdagent.daemon.cluster.network.ConnectionProbe;
import io.etcdagent.daemon.cluster.network.LinkProbe;
import io.etcdagent.daemon.cluster.network.OwnAddresses;
import io.etcdagent.daemon.cluster.network.PeerDialer;
import io.etcdagent.daemon.cluster.network.TrafficProbe;
import io.etcdagent.daemon.cluster.rollback.RollbackDetector;
import io.etcdagent.daemon.cluster.view.ClusterView;
import io.etcdagent.daemon.cluster.view.Finding;
import io.etcdagent.daemon.cluster.view.Findings;
import io.etcdagent.daemon.cluster.view.HealthCheck;
import io.etcdagent.daemon.cluster.view.HealthObservation;
import io.etcdagent.daemon.cluster.view.Symptom;
import io.etcdagent.daemon.health.report.Concerns;
import io.etcdagent.daemon.host.systemd.UnitState;
import io.etcdagent.daemon.operation.preflight.PreflightFinding;
import io.etcdagent.daemon.operation.preflight.PreflightMonitor;
import io.etcdagent.daemon.space.QuotaProbe;
import java.util.List;
import java.util.Optional;
import java.util.stream.Stream;

/**
 * The steps of a health check that follow the probe of the members. {@link HealthMonitor} runs them on its thread, and
 * keeps their result. The screens and the metrics read that one record, and the gates its measurements.
 */
public record HealthPipeline(
        ClusterServices cluster,
        ConnectionProbe connections,
        OwnAddresses addresses,
        LinkProbe links,
        TrafficProbe traffic,
        QuotaProbe quotas,
        RecentEvents events,
        HealthMonitors monitors,

        HealthReports reports)
        implements HealthMonitor.Check {

    public static HealthPipeline create(
            HostContext host, ClusterServices cluster, HealthMonitors monitors, HealthReports reports) {
        PeerDialer dialer = new PeerDialer(host.settings()::current, host.network(), host.time());
        return new HealthPipeline(
                cluster,
                new ConnectionProbe(
                        host.connections(),
                        host.tls(),
                        dialer,
                        host.network().tcp(),
                        host.probeExecutor(),
                        host.time()),
                new OwnAddresses(host, dialer),
                new LinkProbe(host.newHttpClient(), host.probeExecutor(), host.time()),
                new TrafficProbe(host.newHttpClient(), host.probeExecutor(), host.time()),
                new QuotaProbe(
                        host.newHttpClient(),
                        () -> monitors.node()
                                .currentQuota()
                                .orElse(monitors.node().quota()),
                        host.probeExecutor(),
                        host.time()),
                new RecentEvents(host.unit()),
                monitors,
                reports);
    }

    @Override
    public HealthCheck complete(HealthObservation probed, boolean onDemand) throws InterruptedException {
        Optional<UnitState> unit = probed.unit();
        ClusterView view = probed.cluster();
        Intent intent = reports.operations().intent();
        RollbackDetector rollbacks = cluster.rollbacks();
        LocalChecks checks = reports.localChecks();

        // Has a member or the cluster lost writes, and is this still the cluster that clients use?
        if (onDemand) {
            view = rollbacks.recheck(unit.isPresent() ? rollbacks.recheckStartup(view, unit.get()) : view);
        }
        view = cluster.otherClusters().annotate(rollbacks.withMarks(view));
        switchToRestoredCluster(view);

        // What is wrong with the members? Each source may use the findings of the earlier ones.
        view = monitors.divergence().apply(view);
        view = connections.apply(view, unit, onDemand);
        view = traffic.apply(links.apply(view, onDemand));
        view = quotas.apply(view, onDemand);
        view = events.apply(view, unit, disruption());
        view = view.withFindings(hostFindings(view));

        // Gates decide on the measurements. What follows is published or concluded, and is only for reports and advice.
        Findings findings =
                addresses.apply(probed.withCluster(view), monitors.findings().findReported(view));
        HealthObservation observation = probed.withCluster(findings.view());

        // Why? What has changed, what does etcd say, and what do its data and its last exit show?
        findings = monitors.evidence().apply(new HealthCheck(observation, findings), intent, onDemand);
        findings = monitors.findings()
                .publish(findings, monitors.diagnoses().findCurrent(new HealthCheck(observation, findings), intent));
        checks.preflight().onHealthCheck(findings.view(), unit);
        checks.guard().track(findings.view(), disruption());
        HealthCheck result = new HealthCheck(observation, findings);
        monitors.diagnoses().onHealthCheck(result, intent);

        // What is wrong, the worst first?
        Concerns concerns = reports.concerns(result, monitors.diagnoses().findLatest(result, intent));
        reports.warnings().update(result.cluster(), concerns);
        reports.incidents().onHealthCheck(result, concerns, disruption());
        return new HealthCheck(observation, findings, !concerns.node().isEmpty());
    }

    private CachedDisruption.State disruption() {
        return cluster.access().sharedState().disruption().state();
    }

    /** Switches to a restored cluster with a new ID once an operator has accepted the restore on any host. */
    private void switchToRestoredCluster(ClusterView view) {
        cluster.rollbacks()
                .acceptedSuccessor(view)
                .ifPresent(list -> cluster.access().requestSwitch(list, view.localId()));
    }

    /**
     * Returns what was measured on this host. A failed connection of the agent explains one of etcd, and so does
     * data for which the peers may reject etcd. An alarm explains failing requests.
     */
    private List<Finding> hostFindings(ClusterView view) {
        PreflightMonitor preflight = reports.localChecks().preflight();
        boolean explained = view.ownFindings().stream().anyMatch(Finding::isOutboundFailure)
                || view.bootstrapping()
                || preflight.latestReport().has(PreflightFinding.Kind.WRONG_DATA);
        return Stream.concat(
                        monitors.node().findings().stream()
                                .filter(finding -> !explained || finding.symptom() != Symptom.ETCD_CANNOT_CONNECT)
                                .filter(finding ->
                                        view.alarms().isEmpty() || finding.symptom() != Symptom.FAILING_REQUESTS),
                        preflight.findings(view))
                .toList();
    }
}
