package io.etcdagent.daemon;

import io.etcdagent.daemon.api.AgentApi;
import io.etcdagent.daemon.api.DataApi;
import io.etcdagent.daemon.api.HealthApi;
import io.etcdagent.daemon.api.LockApi;
import io.etcdagent.daemon.api.OperationsApi;
import io.etcdagent.daemon.api.RolloutsApi;
import io.etcdagent.daemon.api.metrics.AgentMetrics;
import io.etcdagent.daemon.api.metrics.EventCounters;
import io.etcdagent.daemon.backup.BackupHooks;
import io.etcdagent.daemon.config.AgentConfig;
import io.etcdagent.daemon.config.ConfigTracker;
import io.etcdagent.daemon.config.SelfRestart;
import io.etcdagent.daemon.decision.assessment.Assessment;
import io.etcdagent.daemon.etcd.client.ClientTls;
import io.etcdagent.daemon.etcd.client.Member;
import io.etcdagent.daemon.etcd.keyspace.DataReader;
import io.etcdagent.daemon.etcd.settings.LocalMember;
import io.etcdagent.daemon.etcd.settings.PeerUrlChange;
import io.etcdagent.daemon.host.systemd.UnitException;
import io.etcdagent.daemon.host.systemd.UnitState;
import io.etcdagent.daemon.host.time.Time;
import io.etcdagent.daemon.observation.cluster.ClusterView;
import io.etcdagent.daemon.observation.rollback.RollbackDetector;
import io.etcdagent.daemon.operation.replace.RollbackAcceptance;
import io.etcdagent.protocol.Notice;
import io.etcdagent.protocol.OperationKind;
import java.util.List;
import java.util.Optional;
import java.util.function.Supplier;
import java.util.stream.Stream;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * The agent without its listeners and its watchdog: {@link AgentCore}, {@link HostServices} and the API on top of them.
 * The daemon and the simulation both use this class.
 */
public final class AgentServices {

    private static final Logger log = LoggerFactory.getLogger(AgentServices.class);

    private final ConfigTracker configTracker;
    private final LocalHost host;
    private final Optional<ClientTls> tls;
    private final Supplier<Optional<String>> listenerError;
    private final ClusterServices cluster;
    private final HostServices services;
    private final AgentCore core;
    private final SelfRestart selfRestart;
    private final AgentApi api;

    /**
     * Creates all components and loads their saved state. Nothing runs until the {@linkplain #core core} is started.
     *
     * @param supervised whether systemd restarts the agent after it exits
     * @param listenerError returns the TLS listener's error, if any, for the health report
     */
    public AgentServices(
            ConfigTracker configTracker,
            Platform platform,
            LocalHost host,
            LocalState state,
            Optional<ClientTls> tls,
            BackupHooks backupHooks,
            boolean supervised,
            Supplier<Optional<String>> listenerError) {
        this.configTracker = configTracker;
        this.host = host;
        this.tls = tls;
        this.listenerError = listenerError;
        AgentConfig config = configTracker.current();
        Time time = host.time();

        CoreConfig coreConfig = CoreConfig.from(configTracker, platform.rolloutGateTimeout());
        EventCounters counters = new EventCounters(time::nanos);
        RollbackDetector rollbacks = new RollbackDetector(
                state.directory(),
                host.unit(),
                member -> describeMismatch(member).isPresent(),
                host.connections(),
                config.keys().highWaterMarks(),
                host.identity().host(),
                time);
        cluster = new ClusterServices(coreConfig, host, state, rollbacks::lossesIn, counters);
        services = new HostServices(configTracker, platform, host, state, cluster, rollbacks, tls, backupHooks);
        core = new AgentCore(coreConfig, host, state, cluster, services.newDataAccess(), counters, services);

        selfRestart = new SelfRestart(configTracker, () -> supervised && !isOperationRunning());
        cluster.health().setUnitListener(this::refreshSettings);

        HealthApi healthApi = new HealthApi(
                cluster.health(),
                services.nodeMonitor(),
                services.preflightMonitor(),
                cluster.sharedState(),
                coreConfig.maxObservationAge().plus(CoreConfig.CALL_TIMEOUT),
                core.operations(),
                core.rollouts(),
                services.backups(),
                services.otherClusters(),
                core.gates(),
                core.guard(),
                cluster::localNode,
                () -> services.diagnose(core.operations().intent()),
                this::localProblems,
                services::describeInvalidValues,
                time);
        AgentMetrics metrics = new AgentMetrics(
                host.identity().agentVersion(),
                counters,
                cluster.health(),
                healthApi::health,
                services.nodeMonitor(),
                cluster.sharedState(),
                core.operations(),
                core.rollouts(),
                services.backups());
        api = createApi(healthApi, metrics, rollbacks, counters);
    }

    public ClusterServices cluster() {
        return cluster;
    }

    public AgentCore core() {
        return core;
    }

    /** Returns the assessment on which a diagnosis would be based now. Blocks as long as a diagnosis. */
    public Assessment assess() {
        return services.assess(
                cluster.health().refreshOrUnknown(), core.operations().intent());
    }

    public AgentApi api() {
        return api;
    }

    /** Returns whether the agent must exit so that systemd restarts it. */
    public boolean isRestartRequested() {
        return selfRestart.pendingReason().isPresent();
    }

    SelfRestart selfRestart() {
        return selfRestart;
    }

    private AgentApi createApi(
            HealthApi healthApi, AgentMetrics metrics, RollbackDetector rollbacks, EventCounters counters) {
        return new AgentApi(
                healthApi,
                new OperationsApi(
                        core.operations(), this::restartIfOutdated, counters::recordRefusals, host.probeExecutor()),
                new RolloutsApi(core.rollouts(), counters::recordRefusals),
                new LockApi(
                        cluster.lock(),
                        cluster.disruptionRecord(),
                        core.unlocker(),
                        cluster.registry(),
                        cluster.coordinationClient(),
                        () -> cluster.latestView().members()),
                new DataApi(new DataReader(cluster.newDataClient(), cluster::connection)),
                new RollbackAcceptance(
                        core.localEtcd(),
                        core.observer(),
                        host.connections(),
                        host.time(),
                        services.otherClusters(),
                        rollbacks,
                        core.rollouts()::abortActive)::accept,
                core.guard()::decide,
                services.backups()::view,
                services.backups()::submit,
                metrics::render);
    }

    private void refreshSettings(UnitState unit, boolean onDemand) {
        updateConfig(unit, onDemand);
        if (unit.mainPid() != 0) {
            selfRestart.checkConnectionSettings();
        }
    }

    private void updateConfig(UnitState unit, boolean onDemand) {
        ClusterView view = cluster.latestView();
        configTracker.update(
                unit.mainPid(), view.localId().flatMap(view::status).isPresent(), onDemand);
    }

    /** Requests an agent restart if the operation requires one, and returns the reason for the restart. */
    private Optional<String> restartIfOutdated(OperationKind kind) {
        try {
            updateConfig(host.unit().state(), true);
        } catch (UnitException e) {
            // The operation's gates report this error.
            log.debug("Cannot read the state of {}: {}", host.unit().name(), e.getMessage());
        }
        return selfRestart.checkBefore(kind);
    }

    /** Returns a message if the member at the local endpoint is not the one in etcd's configuration. */
    private Optional<String> describeMismatch(Member respondingMember) {
        return configTracker.current().member().flatMap(member -> member.describeNameMismatch(respondingMember));
    }

    /** Returns the local problems that the member health checks do not detect. */
    private List<Notice> localProblems() {
        Stream<String> problems = Stream.of(
                        cluster.latestView().localMember().flatMap(member -> describeMismatch(member)),
                        tls.flatMap(ClientTls::error).map(error -> "Cannot load the TLS files: " + error + "."),
                        listenerError.get())
                .flatMap(Optional::stream);
        Stream<Notice> peerUrlProblem = findOutdatedPeerUrl().stream().map(change -> Notice.of(change.describe()));
        return Stream.concat(problems.map(Notice::of), peerUrlProblem).toList();
    }

    /**
     * Returns the peer URL change if etcd is running with peer URLs that are not in the member list. The member appears
     * healthy because it still dials its peers, but it cannot receive a snapshot or reach another member whose peer URL
     * is also outdated.
     */
    private Optional<PeerUrlChange> findOutdatedPeerUrl() {
        ClusterView view = cluster.latestView();
        Member member = view.localMember().orElse(null);
        LocalMember configured = configTracker.current().member().orElse(null);
        if (member == null
                || configured == null
                || view.status(member.id()).isEmpty()
                || view.isListStale()
                || describeMismatch(member).isPresent()) {
            return Optional.empty();
        }
        return PeerUrlChange.find(member, configured.settings()).filter(change -> !change.isPossibleAlias());
    }

    /** Returns whether an operation is running. Exiting would force the next agent process to resume it. */
    private boolean isOperationRunning() {
        return core.operations().current().isPresent();
    }
}
