package io.etcdagent.daemon.health;

import static io.etcdagent.daemon.cluster.monitor.ClusterAccess.CALL_TIMEOUT;

import io.etcdagent.daemon.backup.Backups;
import io.etcdagent.daemon.cluster.ClusterServices;
import io.etcdagent.daemon.cluster.HostContext;
import io.etcdagent.daemon.cluster.assessment.CachedWalReader;
import io.etcdagent.daemon.cluster.coordination.AgentRegistry;
import io.etcdagent.daemon.cluster.coordination.SharedState;
import io.etcdagent.daemon.cluster.history.DivergenceDetector;
import io.etcdagent.daemon.cluster.monitor.ClusterAccess;
import io.etcdagent.daemon.etcd.settings.SettingsSource;
import io.etcdagent.daemon.health.diagnosis.ChangeTracker;
import io.etcdagent.daemon.health.diagnosis.DiagnosisMonitor;
import io.etcdagent.daemon.health.diagnosis.DiskReader;
import io.etcdagent.daemon.health.diagnosis.EvidenceCollector;
import io.etcdagent.daemon.health.diagnosis.EvidenceMonitor;
import io.etcdagent.daemon.health.diagnosis.FindingExchange;
import io.etcdagent.daemon.health.diagnosis.HostAssessor;
import io.etcdagent.daemon.health.diagnosis.HostProbe;
import io.etcdagent.daemon.health.report.IncidentHistory;
import io.etcdagent.daemon.health.resources.NodeMonitor;
import io.etcdagent.daemon.host.time.Time;
import io.etcdagent.daemon.operation.PreflightServices;
import io.etcdagent.daemon.operation.state.OperationStore;
import io.etcdagent.daemon.restore.RebuildSources;
import io.etcdagent.datadir.wal.LockTable;
import io.etcdagent.protocol.AgentView;
import java.time.temporal.ChronoUnit;
import java.util.Optional;
import java.util.function.Supplier;

/**
 * The components that watch this host and its cluster on their own threads, and that tell the other agents what they find.
 * They do not depend on the operations, which use some of them.
 */
public record HealthMonitors(
        AgentRegistry registry,
        WarningExchange warnings,
        FindingExchange findings,
        DivergenceDetector divergence,
        IncidentHistory incidents,
        NodeMonitor node,
        EvidenceMonitor evidence,
        HostAssessor assessor,
        DiagnosisMonitor diagnoses) {

    /**
     * Creates the components, which are idle until they are started.
     *
     * @param walReader the reader of the preflight, so that a large WAL is read only once
     */
    public static HealthMonitors create(
            HostContext host,
            ClusterServices cluster,
            PreflightServices preflight,
            NodeMonitor node,
            Backups.BackupConfig backups,
            OperationStore store,
            CachedWalReader walReader,
            RebuildSources sources) {
        SettingsSource settings = host.settings();
        ClusterAccess access = cluster.access();
        SharedState shared = access.sharedState();
        Time time = host.time();
        WarningExchange warnings = new WarningExchange(time);
        String startedAt = time.now().truncatedTo(ChronoUnit.SECONDS).toString();
        Supplier<Optional<AgentView>> registration = () -> cluster.identity()
                .confirmedNode()
                .map(local -> new AgentView(
                        local.member().hex(),
                        local.memberName(),
                        host.name(),
                        host.identity().agentVersion(),
                        startedAt,
                        Differences.localSettings(
                                settings.current(), host.unit().isGuarded(), backups),
                        warnings.published()));
        AgentRegistry registry = new AgentRegistry(shared, host.keys(), CALL_TIMEOUT, registration, time);

        IncidentHistory incidents = new IncidentHistory(
                host.stateDirectory().resolve("incidents.json"),
                host.identity(),
                host.unit(),
                host.bootIdSource(),
                host.healthInterval(),
                time);
        shared.addPollTask(() -> incidents.onDisruption(shared.disruption().state()));

        ChangeTracker changes =
                new ChangeTracker(settings::readNextStart, preflight.pendingRestart(), host.stateDirectory(), time);
        EvidenceCollector collector = new EvidenceCollector(
                host.identity(),
                host.unit(),
                settings::discover,
                store::lastOperation,
                new DiskReader(walReader, time::nanos),
                new HostProbe(host.network(), host.connections(), LockTable.system()));
        HostAssessor assessor = new HostAssessor(
                collector,
                access,
                cluster.otherClusters(),
                cluster.inspector(),
                preflight::checkForReport,
                preflight.monitor()::latestReport,
                sources::bestSource,
                settings::current);
        return new HealthMonitors(
                registry,
                warnings,
                new FindingExchange(shared, host.keys(), registry, time),
                new DivergenceDetector(host.connections(), host.stateDirectory(), time),
                incidents,
                node,
                new EvidenceMonitor(changes, host.unit(), cluster.identity(), time),
                assessor,
                new DiagnosisMonitor(assessor, access, time));
    }
}
