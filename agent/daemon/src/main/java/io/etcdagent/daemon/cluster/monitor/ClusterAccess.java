package io.etcdagent.daemon.cluster.monitor;

import io.etcdagent.daemon.cluster.coordination.DisruptionRecord;
import io.etcdagent.daemon.cluster.coordination.Keys;
import io.etcdagent.daemon.cluster.coordination.SharedState;
import io.etcdagent.daemon.cluster.coordination.SharedState.CachedDisruption;
import io.etcdagent.daemon.cluster.probe.ClusterProbe;
import io.etcdagent.daemon.cluster.probe.MemberCache.PersistedMembers;
import io.etcdagent.daemon.cluster.view.ClusterView;
import io.etcdagent.daemon.cluster.view.ClusterView.DataLoss;
import io.etcdagent.daemon.cluster.view.ClusterView.MemberObservation;
import io.etcdagent.daemon.etcd.client.EtcdConnection;
import io.etcdagent.daemon.etcd.client.EtcdConnections;
import io.etcdagent.daemon.etcd.client.EtcdException;
import io.etcdagent.daemon.etcd.client.EtcdFailover;
import io.etcdagent.daemon.etcd.model.ClusterId;
import io.etcdagent.daemon.etcd.model.MemberId;
import io.etcdagent.daemon.etcd.model.MemberList;
import io.etcdagent.daemon.host.time.Time;
import java.net.URI;
import java.time.Duration;
import java.util.List;
import java.util.Optional;
import java.util.function.Function;
import java.util.function.Supplier;
import java.util.stream.Stream;

/** The cluster that the agent monitors: its latest view, clients for it, and the switch to another cluster. */
public final class ClusterAccess {

    /** The timeout of one call to the cluster, including failover to other members. */
    public static final Duration CALL_TIMEOUT = Duration.ofSeconds(5);

    private static final Duration COORDINATION_ATTEMPT_TIMEOUT = Duration.ofSeconds(2);
    private static final Duration DATA_ATTEMPT_TIMEOUT = Duration.ofSeconds(5);

    private final ClusterProbe probe;
    private final HealthMonitor health;
    private final EtcdConnections connections;
    private final Supplier<URI> localEndpoint;
    private final Keys keys;
    private final Time time;
    private final EtcdFailover coordinationClient;
    private final SharedState sharedState;

    /** Whether the last poll saw a membership change in progress. Confined to the thread of the shared state. */
    private boolean membershipChanging;

    /** Creates the clients without contacting etcd. */
    public ClusterAccess(
            ClusterProbe probe,
            HealthMonitor health,
            EtcdConnections connections,
            Supplier<URI> localEndpoint,
            Keys keys,
            Duration healthInterval,
            Time time) {
        this.probe = probe;
        this.health = health;
        this.connections = connections;
        this.localEndpoint = localEndpoint;
        this.keys = keys;
        this.time = time;
        coordinationClient = new EtcdFailover(
                this::connectionsLocalLast, COORDINATION_ATTEMPT_TIMEOUT, time::nanos, this::clusterId);
        sharedState = new SharedState(coordinationClient, keys, CALL_TIMEOUT, healthInterval, time);
        sharedState.addPollTask(this::trackMembershipChange);
    }

    /**
     * Refreshes the member list in every phase of a membership change, and after it. If the local member is being
     * replaced, the agent must learn of the new member before the old one is removed, or it could not find the cluster
     * again.
     */
    private void trackMembershipChange() {
        boolean wasChanging = membershipChanging;
        membershipChanging = sharedState.disruption().state() instanceof CachedDisruption.State.Present present
                && present.stored().disruption().kind().changesMembership();
        if (membershipChanging || wasChanging) {
            health.requestFullCheck();
        }
    }

    public HealthMonitor health() {
        return health;
    }

    public SharedState sharedState() {
        return sharedState;
    }

    /**
     * Returns the client for the agents' own keys. The client tries the local member last, because the agent may have
     * stopped that member.
     */
    public EtcdFailover coordinationClient() {
        return coordinationClient;
    }

    /** Creates a client for reading application data. It tries the local member first. */
    public EtcdFailover newDataClient() {
        return new EtcdFailover(this::connectionsLocalFirst, DATA_ATTEMPT_TIMEOUT, time::nanos, this::clusterId);
    }

    /** Returns the cluster as of the latest health check. Does not block. */
    public ClusterView latestView() {
        return health.latest().cluster();
    }

    /**
     * Switches the agent to the given cluster, or clears the member list if {@code members} is empty. Blocks until the
     * next health check has completed.
     */
    public void switchTo(Optional<PersistedMembers> members) {
        probe.reset(members);
        sharedState.reconnect();
        health.refreshOrUnknown();
        // Until that check, the watch could still connect to a previous cluster that is live.
        sharedState.reconnect();
    }

    /** Like {@link #switchTo}, for the health check itself, which cannot wait for the next one. */
    public void requestSwitch(MemberList members, Optional<MemberId> localId) {
        probe.reset(Optional.of(PersistedMembers.of(members, localId, time.now())));
        sharedState.reconnect();
    }

    /** Like {@link #latestView}, but waits for the first check, before which no data would look foreign. */
    public ClusterView checkedView() {
        return (health.hasChecked() ? health.latest() : health.refreshOrUnknown()).cluster();
    }

    /** Returns the disruption record of the given cluster, which need not be the agent's current cluster. */
    public DisruptionRecord disruptionRecordOf(ClusterView cluster) {
        List<EtcdConnection> voters = cluster.observations().stream()
                .filter(observation -> observation.isHealthy()
                        && !observation.member().learner()
                        && !cluster.isDiverged(observation.member()))
                .flatMap(observation -> observation.endpoint().stream())
                .map(connections::get)
                .toList();
        return new DisruptionRecord(
                new EtcdFailover(() -> voters, COORDINATION_ATTEMPT_TIMEOUT, time::nanos), keys, CALL_TIMEOUT);
    }

    /** Returns a connection to the member with this name or ID, or to the local member for an empty string. */
    public EtcdConnection connection(String nameOrId) throws EtcdException {
        if (nameOrId.isEmpty()) {
            return connections.get(localEndpoint.get());
        }
        return latestView().observations().stream()
                .filter(observation -> observation.member().name().equals(nameOrId)
                        || observation.id().hex().equals(nameOrId))
                .findFirst()
                .flatMap(MemberObservation::endpoint)
                .map(connections::get)
                .orElseThrow(() -> new EtcdException(
                        EtcdException.Kind.NOT_FOUND, "No reachable member has the name or ID '" + nameOrId + "'"));
    }

    private Optional<ClusterId> clusterId() {
        return latestView().clusterId();
    }

    private List<EtcdConnection> connectionsLocalLast() {
        return latestView().endpointsRemoteFirst(localEndpoint.get()).stream()
                .map(connections::get)
                .toList();
    }

    private List<EtcdConnection> connectionsLocalFirst() {
        return Stream.concat(Stream.of(connections.get(localEndpoint.get())), connectionsLocalLast().stream())
                .distinct()
                .toList();
    }

    /**
     * Observes any cluster as this agent would see it after switching to it.
     *
     * @param publishedLosses reads the losses that the agents of another cluster report
     */
    public ClusterView preview(MemberList members, Function<ClusterView, DataLoss> publishedLosses) {
        ClusterView view = probe.preview(members);
        ClusterView current = latestView();
        DataLoss loss = current.members().equals(view.members()) ? current.dataLoss() : publishedLosses.apply(view);
        return view.with(copy -> copy.dataLoss(loss));
    }

    /** Returns whether the local member is healthy at the latest check and at a new one, which finds a rollback. */
    public boolean isLocalMemberHealthy() {
        return isLocalMemberHealthy(latestView())
                && isLocalMemberHealthy(health.refreshOrUnknown().cluster());
    }

    private static boolean isLocalMemberHealthy(ClusterView view) {
        return view.localMember().filter(view::isHealthy).isPresent();
    }
}
