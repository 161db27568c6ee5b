package io.etcdagent.daemon;

import io.etcdagent.daemon.api.metrics.EventCounters;
import io.etcdagent.daemon.decision.assessment.ConfiguredMember;
import io.etcdagent.daemon.decision.assessment.LocalNode;
import io.etcdagent.daemon.etcd.client.ClusterId;
import io.etcdagent.daemon.etcd.client.EtcdConnection;
import io.etcdagent.daemon.etcd.client.EtcdException;
import io.etcdagent.daemon.etcd.client.EtcdFailover;
import io.etcdagent.daemon.etcd.client.Member;
import io.etcdagent.daemon.etcd.client.MemberList;
import io.etcdagent.daemon.etcd.coordination.AgentRegistry;
import io.etcdagent.daemon.etcd.coordination.DisruptionRecord;
import io.etcdagent.daemon.etcd.coordination.RestartLock;
import io.etcdagent.daemon.etcd.coordination.SharedState;
import io.etcdagent.daemon.etcd.coordination.SharedState.CachedDisruption;
import io.etcdagent.daemon.host.time.Time;
import io.etcdagent.daemon.observation.cluster.ClusterProbe;
import io.etcdagent.daemon.observation.cluster.ClusterView;
import io.etcdagent.daemon.observation.cluster.ClusterView.DataLoss;
import io.etcdagent.daemon.observation.cluster.ClusterView.MemberObservation;
import io.etcdagent.daemon.observation.cluster.HealthMonitor;
import io.etcdagent.daemon.observation.cluster.HealthReporter;
import io.etcdagent.daemon.observation.cluster.MemberCache.PersistedMembers;
import io.etcdagent.daemon.observation.cluster.NodeIdentity;
import io.etcdagent.daemon.operation.rollout.ClusterKey;
import io.etcdagent.protocol.AgentsView.AgentView;
import java.time.Duration;
import java.time.Instant;
import java.time.temporal.ChronoUnit;
import java.util.List;
import java.util.Optional;
import java.util.function.Function;
import java.util.stream.Stream;

/**
 * The health checks and the coordination with other agents through etcd. {@link AgentCore} starts and closes these
 * services. They are created separately because the host monitors depend on them, and the core's operations depend on
 * the monitors.
 */
public final class ClusterServices {

    private static final Duration COORDINATION_ATTEMPT_TIMEOUT = Duration.ofSeconds(2);
    private static final Duration DATA_ATTEMPT_TIMEOUT = Duration.ofSeconds(5);

    private final CoreConfig config;
    private final LocalHost host;
    private final Instant startedAt;
    private final ClusterProbe probe;
    private final HealthMonitor health;
    private final EtcdFailover coordinationClient;
    private final RestartLock lock;
    private final DisruptionRecord disruptionRecord;
    private final SharedState sharedState;
    private final AgentRegistry registry;

    /** Confined to the thread of the shared state. */
    private boolean membershipChanging;

    /**
     * Creates the services without contacting etcd.
     *
     * @param dataLoss returns the rollbacks detected so far in a cluster
     */
    public ClusterServices(
            CoreConfig config,
            LocalHost host,
            LocalState state,
            Function<ClusterId, DataLoss> dataLoss,
            EventCounters counters) {
        this.config = config;
        this.host = host;
        Time time = host.time();
        startedAt = time.now().truncatedTo(ChronoUnit.SECONDS);

        probe = new ClusterProbe(
                host.connections(),
                config::endpoint,
                state.memberCache(),
                host.probeExecutor(),
                time,
                dataLoss,
                config.bootstrapPeers());
        health = new HealthMonitor(
                probe,
                host.unit(),
                new HealthReporter(host.identity(), config.maxObservationAge()),
                config.healthInterval(),
                time);

        coordinationClient = new EtcdFailover(
                this::connectionsLocalLast, COORDINATION_ATTEMPT_TIMEOUT, time::nanos, this::clusterId);
        lock = new RestartLock(
                coordinationClient,
                config.keys(),
                time,
                RestartLock.LEASE_TTL,
                CoreConfig.CALL_TIMEOUT,
                counters.lockListenerFactory());
        disruptionRecord = new DisruptionRecord(coordinationClient, config.keys(), CoreConfig.CALL_TIMEOUT);
        sharedState = new SharedState(
                coordinationClient, config.keys(), CoreConfig.CALL_TIMEOUT, config.healthInterval(), time);
        sharedState.addPollTask(this::trackMembershipChange);
        registry = new AgentRegistry(sharedState, config.keys(), CoreConfig.CALL_TIMEOUT, this::registration, time);
    }

    /**
     * Refreshes the member list in every phase of a membership change, and after it. If the local member is being replaced, the
     * agent must learn of the new member before the local member is removed, or it could not find the cluster again.
     */
    private void trackMembershipChange() {
        boolean wasChanging = membershipChanging;
        membershipChanging = sharedState.disruption().state() instanceof CachedDisruption.State.Present present
                && present.stored().disruption().kind().changesMembership();
        if (membershipChanging || wasChanging) {
            health.requestFullCheck();
        }
    }

    ClusterProbe probe() {
        return probe;
    }

    public HealthMonitor health() {
        return health;
    }

    RestartLock lock() {
        return lock;
    }

    DisruptionRecord disruptionRecord() {
        return disruptionRecord;
    }

    public SharedState sharedState() {
        return sharedState;
    }

    public AgentRegistry registry() {
        return registry;
    }

    /**
     * Returns the client for the agents' own keys. The client tries the local member last, because the agent may have
     * stopped that member.
     */
    public EtcdFailover coordinationClient() {
        return coordinationClient;
    }

    /** Creates a client for reading application data. It tries the local member first. */
    EtcdFailover newDataClient() {
        return new EtcdFailover(this::connectionsLocalFirst, DATA_ATTEMPT_TIMEOUT, host.time()::nanos, this::clusterId);
    }

    /** Returns the cluster as of the latest health check. Does not block. */
    public ClusterView latestView() {
        return health.latest().cluster();
    }

    /**
     * Switches the agent to the given cluster, or clears the member list if {@code members} is empty. Blocks until the
     * next health check has completed.
     */
    void switchTo(Optional<PersistedMembers> members) {
        requestSwitch(members);
        health.refreshOrUnknown();
        // Until that check, the watch could still connect to a previous cluster that is live.
        sharedState.reconnect();
    }

    /** Like {@link #switchTo}, for the health check itself, which cannot wait for the next one. */
    void requestSwitch(Optional<PersistedMembers> members) {
        probe.reset(members);
        sharedState.reconnect();
    }

    /** Like {@link #latestView}, but waits for the first check, before which no data would look foreign. */
    ClusterView checkedView() {
        return (health.hasChecked() ? health.latest() : health.refreshOrUnknown()).cluster();
    }

    /** Returns the disruption record of the given cluster, which need not be the agent's current cluster. */
    DisruptionRecord disruptionRecordOf(ClusterView cluster) {
        List<EtcdConnection> connections = cluster.observations().stream()
                .filter(observation ->
                        observation.isHealthy() && !observation.member().learner())
                .flatMap(observation -> observation.endpoint().stream())
                .map(host.connections()::get)
                .toList();
        return new DisruptionRecord(
                new EtcdFailover(() -> connections, COORDINATION_ATTEMPT_TIMEOUT, host.time()::nanos),
                config.keys(),
                CoreConfig.CALL_TIMEOUT);
    }

    /** Returns the identity of this node, or empty if the local member has never responded. */
    public Optional<LocalNode> localNode() {
        return LocalNode.fromRespondingMember(
                configuredMember(), latestView(), host.identity().host());
    }

    /** Like {@link #localNode}, but falls back to etcd's configuration for a member that has never responded. */
    Optional<LocalNode> configuredNode() {
        return LocalNode.fromConfiguration(
                configuredMember(), latestView(), host.identity().host());
    }

    /**
     * Returns the member in etcd's configuration with its last known ID, or empty if the configuration is unavailable.
     */
    Optional<ConfiguredMember> configuredMember() {
        ClusterView view = latestView();
        return config.member()
                .map(member -> new ConfiguredMember(member.name(), member.peerUrls(), view.localId())
                        .withFallbackId(view.members()));
    }

    /** Returns a connection to the member with this name or ID, or to the local member for an empty string. */
    public EtcdConnection connection(String nameOrId) throws EtcdException {
        if (nameOrId.isEmpty()) {
            return host.connections().get(config.endpoint());
        }
        return latestView().observations().stream()
                .filter(observation -> observation.member().name().equals(nameOrId)
                        || observation.member().id().hex().equals(nameOrId))
                .findFirst()
                .flatMap(MemberObservation::endpoint)
                .map(host.connections()::get)
                .orElseThrow(() -> new EtcdException(
                        EtcdException.Kind.NOT_FOUND,
                        "No reachable member has the name or ID '" + nameOrId + "'. See: etcd-agentctl members"));
    }

    private Optional<ClusterId> clusterId() {
        return latestView().members().map(MemberList::clusterId);
    }

    private List<EtcdConnection> connectionsLocalLast() {
        return latestView().endpointsRemoteFirst(config.endpoint()).stream()
                .map(host.connections()::get)
                .toList();
    }

    private List<EtcdConnection> connectionsLocalFirst() {
        return Stream.concat(Stream.of(host.connections().get(config.endpoint())), connectionsLocalLast().stream())
                .distinct()
                .toList();
    }

    /** Returns this agent's registry entry, or empty while the identity of the local member is uncertain. */
    private Optional<AgentView> registration() {
        Optional<Member> mismatch = configuredMember().flatMap(member -> member.findMismatchedEntry(latestView()));
        if (mismatch.isPresent()) {
            return Optional.empty();
        }
        NodeIdentity identity = host.identity();
        return localNode()
                .map(node -> new AgentView(
                        node.member().hex(),
                        node.memberName(),
                        identity.host(),
                        identity.agentVersion(),
                        startedAt.toString(),
                        host.clusterKey().find().map(ClusterKey::id).orElse(null)));
    }
}
