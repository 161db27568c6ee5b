package io.etcdagent.simulation.etcd;

import io.etcdagent.daemon.etcd.model.EtcdVersion;
import io.etcdagent.daemon.etcd.model.Member;
import io.etcdagent.daemon.etcd.model.MemberId;
import io.etcdagent.simulation.etcd.EtcdExit.Cause;
import java.net.URI;
import java.util.Comparator;
import java.util.Map;
import java.util.Objects;
import java.util.Optional;

/** Selects the data that etcd starts with, as {@code etcdserver.NewServer} does. */
public final class Bootstrap {

    /** Thrown when etcd exits during startup. */
    static final class StartFailedException extends Exception {
        private static final long serialVersionUID = 1;

        private final transient EtcdExit exit;

        private StartFailedException(Cause cause, String message) {
            super(message, null, false, false);
            this.exit = new EtcdExit(cause, message);
        }

        EtcdExit exit() {
            return exit;
        }
    }

    static final String NO_SPACE_LEFT = "no space left on device";

    static final EtcdExit INVALID_DOWNGRADE = new EtcdExit(
            Cause.VERSION_TOO_OLD, "invalid downgrade; server version is lower than determined cluster version");

    private final EtcdNode node;
    private final NodeSettings settings;
    private final DataStore store;
    private final SimulatedNetwork network;

    Bootstrap(EtcdNode node, NodeSettings settings, DataStore store, SimulatedNetwork network) {
        this.node = node;
        this.settings = settings;
        this.store = store;
        this.network = network;
    }

    /** Returns the cluster version, which consists of only the major and minor version. */
    static EtcdVersion clusterVersionOf(EtcdVersion version) {
        return new EtcdVersion(version.major(), version.minor(), 0);
    }

    void bindPeerPort() throws StartFailedException {
        if (network.findPeerListener(settings.peerUrl()).isPresent()) {
            throw new StartFailedException(
                    Cause.PORT_IN_USE,
                    "listen tcp " + settings.peerUrl().getAuthority() + ": bind: address already in use");
        }
    }

    /** Reads or creates the data. etcd ignores all {@code initial-*} settings if it has a WAL. */
    EtcdData loadData() throws StartFailedException {
        Optional<EtcdData> stored = store.read();
        if (stored.isEmpty()) {
            store.createEmptyDatabase();
            return settings.existing() ? joinExistingCluster() : createNewCluster();
        }
        EtcdData data = stored.get().withLog(stored.get().log());
        if (isTooOld(settings, data)) {
            throw new StartFailedException(INVALID_DOWNGRADE.cause(), INVALID_DOWNGRADE.message());
        }
        return settings.forceNewCluster() ? removeOtherMembers(data) : data;
    }

    void checkDirectory() throws StartFailedException {
        switch (store.condition()) {
            case USABLE -> {}
            case BLOCKED ->
                throw new StartFailedException(
                        Cause.START_BLOCKED, "cannot access data directory: open /var/lib/etcd/.touch: is a directory");
            case FULL ->
                throw new StartFailedException(
                        Cause.DISK_FULL, "cannot access data directory: write /var/lib/etcd/.touch: " + NO_SPACE_LEFT);
            case DAMAGED -> throw new StartFailedException(Cause.WAL_CORRUPT, "wal: crc mismatch");
        }
    }

    public static boolean isTooOld(NodeSettings settings, EtcdData data) {
        return data.clusterVersion()
                .filter(version -> version.compareTo(settings.version()) > 0)
                .isPresent();
    }

    private EtcdData createNewCluster() throws StartFailedException {
        Map<String, URI> peers = initialPeers();
        if (!settings.peerUrl().equals(peers.get(settings.name()))) {
            throw new StartFailedException(
                    Cause.NOT_IN_INITIAL_CLUSTER,
                    "--initial-cluster has " + peers.get(settings.name())
                            + " but missing from --initial-advertise-peer-urls=" + settings.peerUrl());
        }
        MemberId id = Membership.memberId(settings.peerUrl(), settings.token());
        // A member that was added later has a different ID, so this check does not detect it.
        boolean bootstrapped = fetchRemoteData(peers)
                .flatMap(remote -> remote.membership().find(id))
                .filter(member -> !member.clientUrls().isEmpty())
                .isPresent();
        if (bootstrapped) {
            throw new StartFailedException(
                    Cause.ALREADY_BOOTSTRAPPED, "member " + id + " has already been bootstrapped");
        }
        Membership membership = Membership.initial(peers, settings.token());
        return EtcdData.of(membership.initialClusterId(), id, LogEntry.bootstrap(ClusterState.initial(membership)));
    }

    /** Takes the ID of the member with the same peer URL, even if that member has run before. */
    private EtcdData joinExistingCluster() throws StartFailedException {
        Map<String, URI> peers = initialPeers();
        EtcdData remote = fetchRemoteData(peers)
                .orElseThrow(
                        () -> new StartFailedException(
                                Cause.PEERS_UNREACHABLE,
                                "cannot fetch cluster info from peer urls: could not retrieve cluster information from the given URLs"));
        Membership membership = remote.membership();
        String prefix = "error validating peerURLs {ClusterID:" + remote.clusterId() + "}: ";
        if (membership.members().size() != peers.size()) {
            throw new StartFailedException(Cause.INITIAL_CLUSTER_MISMATCH, prefix + "member count is unequal");
        }
        for (Member member : membership.members()) {
            if (!peers.values().containsAll(member.peerUrls())) {
                throw new StartFailedException(
                        Cause.INITIAL_CLUSTER_MISMATCH,
                        prefix + "PeerURLs: no match found for existing member (" + member.id() + ", "
                                + member.peerUrls() + ")");
            }
        }
        if (isTooOld(settings, remote)) {
            throw new StartFailedException(Cause.VERSION_TOO_OLD, "incompatible with current running cluster");
        }
        Member local = membership
                .findByPeerUrl(Objects.requireNonNull(peers.get(settings.name())))
                .orElseThrow();
        return EtcdData.of(remote.clusterId(), local.id(), LogEntry.empty(membership));
    }

    private Map<String, URI> initialPeers() throws StartFailedException {
        Map<String, URI> peers = settings.initialPeers();
        if (!peers.containsKey(settings.name())) {
            throw new StartFailedException(
                    Cause.NOT_IN_INITIAL_CLUSTER,
                    "couldn't find local name \"" + settings.name() + "\" in the initial cluster configuration");
        }
        return peers;
    }

    /**
     * Returns the data of the first peer that responds, in the order of their URLs. The peer may belong to any cluster.
     */
    private Optional<EtcdData> fetchRemoteData(Map<String, URI> peers) {
        return peers.entrySet().stream()
                .filter(peer -> !peer.getKey().equals(settings.name()))
                .map(Map.Entry::getValue)
                .sorted(Comparator.comparing(URI::toString))
                .flatMap(url -> network.dial(node, url).stream())
                .findFirst()
                .map(EtcdNode::runningData);
    }

    /** Applies {@code --force-new-cluster}, which keeps the cluster ID and the member ID. */
    private static EtcdData removeOtherMembers(EtcdData data) throws StartFailedException {
        if (!data.membership().isVoter(data.memberId())) {
            throw new StartFailedException(Cause.NO_VOTERS, "removed all voters");
        }
        LogEntry log = data.log();
        for (Member member : data.membership().members()) {
            if (!member.id().equals(data.memberId())) {
                ClusterState state = log.state();
                log = log.append(
                        data.term(), state.withMembership(state.membership().without(member.id())), false);
            }
        }
        return data.withLog(log);
    }
}
