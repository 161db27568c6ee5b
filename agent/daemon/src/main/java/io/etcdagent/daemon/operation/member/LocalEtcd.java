package io.etcdagent.daemon.operation.member;

import io.etcdagent.daemon.cluster.assessment.LocalNode;
import io.etcdagent.daemon.cluster.view.ClusterView;
import io.etcdagent.daemon.cluster.view.ConfiguredMember;
import io.etcdagent.daemon.cluster.view.HostIdentity;
import io.etcdagent.daemon.etcd.client.EtcdConnection;
import io.etcdagent.daemon.etcd.client.EtcdConnections;
import io.etcdagent.daemon.etcd.model.ClusterId;
import io.etcdagent.daemon.etcd.model.Member;
import io.etcdagent.daemon.etcd.model.MemberId;
import io.etcdagent.daemon.host.files.DatabaseSwap;
import io.etcdagent.daemon.host.spelling.Spelling;
import io.etcdagent.daemon.host.systemd.EtcdUnit;
import io.etcdagent.daemon.operation.preflight.Examiner;
import io.etcdagent.daemon.operation.preflight.PendingRestart;
import io.etcdagent.daemon.operation.preflight.PreflightReport;
import io.etcdagent.daemon.operation.state.JoinPlan;
import io.etcdagent.daemon.operation.state.OperationCheckpoint;
import io.etcdagent.protocol.Action.Etcdctl;
import java.net.URI;
import java.util.List;
import java.util.Optional;
import java.util.function.Supplier;

/** The etcd member on this host: its unit, client endpoint, configuration and identity. */
public final class LocalEtcd {

    private final EtcdUnit unit;
    private final EtcdConnections connections;
    private final Supplier<URI> endpoint;
    private final Supplier<List<URI>> listenUrls;
    private final EtcdctlFactory etcdctl;
    private final Supplier<PreflightReport> preflight;
    private final Examiner examiner;
    private final Supplier<PendingRestart> pendingRestart;
    private final Supplier<Optional<ConfiguredMember>> configuredMember;
    private final Supplier<Optional<LocalNode>> node;
    private final Supplier<ClusterView> latestView;
    private final Optional<DatabaseSwap> databaseSwap;
    private final String host;

    public LocalEtcd(
            EtcdUnit unit,
            EtcdConnections connections,
            Supplier<URI> endpoint,
            Supplier<List<URI>> listenUrls,
            EtcdctlFactory etcdctl,
            Supplier<PreflightReport> preflight,
            Examiner examiner,
            Supplier<PendingRestart> pendingRestart,
            Supplier<Optional<ConfiguredMember>> configuredMember,
            Supplier<Optional<LocalNode>> node,
            Supplier<ClusterView> latestView,
            Optional<DatabaseSwap> databaseSwap,
            String host) {
        this.unit = unit;
        this.connections = connections;
        this.endpoint = endpoint;
        this.listenUrls = listenUrls;
        this.etcdctl = etcdctl;
        this.preflight = preflight;
        this.examiner = examiner;
        this.pendingRestart = pendingRestart;
        this.configuredMember = configuredMember;
        this.node = node;
        this.latestView = latestView;
        this.databaseSwap = databaseSwap;
        this.host = host;
    }

    public EtcdUnit unit() {
        return unit;
    }

    public Spelling spelling() {
        return unit.spelling();
    }

    public EtcdConnection connection() {
        return connections.get(endpoint());
    }

    /** Returns the current client URL, which may change when etcd is restarted. */
    public URI endpoint() {
        return endpoint.get();
    }

    /** Returns the addresses of this host at which etcd accepts connections while it is running. */
    public List<URI> listenUrls() {
        return listenUrls.get();
    }

    /** Returns an etcdctl command for one endpoint, or else for the voters that served at the last check. */
    public Etcdctl etcdctl(Optional<URI> memberEndpoint) {
        return etcdctl.create(memberEndpoint.map(List::of).orElseGet(latestView()::servingEndpoints));
    }

    /** Returns an etcdctl command for just one serving voter, which keeps it short. */
    public Etcdctl etcdctlForAnyVoter() {
        List<URI> serving = latestView().servingEndpoints();
        return etcdctl(Optional.of(serving.isEmpty() || serving.contains(endpoint()) ? endpoint() : serving.get(0)));
    }

    /** Checks whether the next start of etcd is safe. Calls systemd and reads the data directory. */
    public PreflightReport runPreflight() {
        return preflight.get();
    }

    /** Returns the checks that are too slow for the preflight. */
    public Examiner examiner() {
        return examiner;
    }

    /** Checks whether etcd has to restart to pick up a change. Calls systemd and reads etcd's settings. */
    public PendingRestart checkPendingRestart() {
        return pendingRestart.get();
    }

    /** Returns the member as described by etcd's configuration, or empty if the configuration is unavailable. */
    public Optional<ConfiguredMember> configuredMember() {
        return configuredMember.get();
    }

    /** Returns the identity of the member, or empty until it has responded once. */
    public Optional<LocalNode> node() {
        return node.get();
    }

    /** Returns which member this host is, as of the latest health check. Does not block. */
    public HostIdentity identity() {
        return HostIdentity.find(latestView(), configuredMember());
    }

    /**
     * Returns the node for an operation that gives this host a new member, or empty without settings or a member list.
     * Until then, the node has the ID of the member that is replaced, or one that belongs to no member.
     */
    public Optional<LocalNode> configuredNode() {
        ClusterView cluster = latestView();
        ConfiguredMember configured = configuredMember().orElse(null);
        if (configured == null || cluster.members().isEmpty()) {
            return Optional.empty();
        }
        HostIdentity identity = HostIdentity.find(cluster, Optional.of(configured));
        MemberId id = identity.entryIn(cluster)
                .filter(Member::isStarted)
                .map(Member::id)
                .or(identity::id)
                .orElseGet(configured::fallbackId);
        return Optional.of(new LocalNode(cluster.members().get().clusterId(), id, configured.name(), host));
    }

    /** Returns the node of a local member that may no longer be listed. */
    public LocalNode nodeOf(ClusterId cluster, MemberId member) {
        String name = node().map(LocalNode::memberName)
                .or(() -> configuredMember().map(ConfiguredMember::name))
                .orElse("local member");
        return new LocalNode(cluster, member, name, host);
    }

    /** Returns the node on which an interrupted membership change goes on. */
    public LocalNode nodeOf(OperationCheckpoint checkpoint) {
        ClusterId cluster = ClusterId.parse(checkpoint.clusterId());
        MemberId member = MemberId.parse(checkpoint.memberId());
        if (!checkpoint.kind().createsNewMember()) {
            return nodeOf(cluster, member);
        }
        // The new member has the configured name, and the agent may have switched to another cluster.
        String name = configuredMember().map(ConfiguredMember::name).orElse("local member");
        JoinPlan join = checkpoint.join();
        return join == null
                ? new LocalNode(configuredNode().map(LocalNode::cluster).orElse(cluster), member, name, host)
                : new LocalNode(
                        ClusterId.parse(join.target().clusterId()),
                        configuredMember().map(ConfiguredMember::fallbackId).orElse(member),
                        name,
                        host);
    }

    /** Returns the cluster as of the latest health check. Does not block. */
    public ClusterView latestView() {
        return latestView.get();
    }

    /** Returns the means to replace the database file, or empty if the data directory is unknown. */
    public Optional<DatabaseSwap> databaseSwap() {
        return databaseSwap;
    }

    /** Returns the name of this host. */
    public String host() {
        return host;
    }
}
