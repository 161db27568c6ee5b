package io.etcdagent.simulation.etcd;

import io.etcdagent.daemon.etcd.model.EtcdVersion;
import java.net.URI;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.stream.Collectors;

/**
 * The settings with which a simulated etcd process starts.
 *
 * @param peerUrl the peer URL that is both advertised and listened on
 * @param clientUrl the advertised client URL
 * @param servesClients whether the process listens on {@code clientUrl}
 * @param initialCluster the value of {@code --initial-cluster}, with one peer URL per member
 * @param existing whether {@code --initial-cluster-state} is {@code existing} instead of {@code new}
 * @param quotaBytes the backend quota, or a negative number if it is disabled
 */
public record NodeSettings(
        String name,
        URI peerUrl,
        URI clientUrl,
        boolean servesClients,
        String initialCluster,
        boolean existing,
        String token,
        boolean forceNewCluster,
        EtcdVersion version,
        long quotaBytes) {

    static final EtcdVersion DEFAULT_VERSION = new EtcdVersion(3, 5, 16);
    static final long DEFAULT_QUOTA_BYTES = 2L << 30;
    static final String DEFAULT_TOKEN = "etcd-cluster";

    /** Returns the settings of a member that is named after its host, in a new cluster of the given hosts. */
    public static NodeSettings of(String host, List<String> initialHosts) {
        String initialCluster = initialHosts.stream()
                .map(peer -> peer + "=" + defaultPeerUrl(peer))
                .collect(Collectors.joining(","));
        return new NodeSettings(
                host,
                defaultPeerUrl(host),
                URI.create("http://" + host + ":2379"),
                true,
                initialCluster,
                false,
                DEFAULT_TOKEN,
                false,
                DEFAULT_VERSION,
                DEFAULT_QUOTA_BYTES);
    }

    private static URI defaultPeerUrl(String host) {
        return URI.create("http://" + host + ":2380");
    }

    /** Returns the peer URLs in {@link #initialCluster} by member name. */
    public Map<String, URI> initialPeers() {
        Map<String, URI> peers = new LinkedHashMap<>();
        for (String entry : initialCluster.split(",", -1)) {
            int separator = entry.indexOf('=');
            peers.put(entry.substring(0, separator), URI.create(entry.substring(separator + 1)));
        }
        return peers;
    }

    /** Returns the settings of a process that only replicates the data of an existing cluster. */
    public NodeSettings forStaging(String initialCluster) {
        return new NodeSettings(name, peerUrl, clientUrl, false, initialCluster, true, token, false, version, -1);
    }

    public NodeSettings withName(String name) {
        return new NodeSettings(
                name,
                peerUrl,
                clientUrl,
                servesClients,
                initialCluster,
                existing,
                token,
                forceNewCluster,
                version,
                quotaBytes);
    }

    public NodeSettings withPeerUrl(URI peerUrl) {
        return new NodeSettings(
                name,
                peerUrl,
                clientUrl,
                servesClients,
                initialCluster,
                existing,
                token,
                forceNewCluster,
                version,
                quotaBytes);
    }

    NodeSettings withClientUrl(URI clientUrl) {
        return new NodeSettings(
                name,
                peerUrl,
                clientUrl,
                servesClients,
                initialCluster,
                existing,
                token,
                forceNewCluster,
                version,
                quotaBytes);
    }

    public NodeSettings withInitialCluster(String initialCluster) {
        return new NodeSettings(
                name,
                peerUrl,
                clientUrl,
                servesClients,
                initialCluster,
                existing,
                token,
                forceNewCluster,
                version,
                quotaBytes);
    }

    public NodeSettings withExisting(boolean existing) {
        return new NodeSettings(
                name,
                peerUrl,
                clientUrl,
                servesClients,
                initialCluster,
                existing,
                token,
                forceNewCluster,
                version,
                quotaBytes);
    }

    public NodeSettings withToken(String token) {
        return new NodeSettings(
                name,
                peerUrl,
                clientUrl,
                servesClients,
                initialCluster,
                existing,
                token,
                forceNewCluster,
                version,
                quotaBytes);
    }

    public NodeSettings withForceNewCluster(boolean forceNewCluster) {
        return new NodeSettings(
                name,
                peerUrl,
                clientUrl,
                servesClients,
                initialCluster,
                existing,
                token,
                forceNewCluster,
                version,
                quotaBytes);
    }

    public NodeSettings withVersion(EtcdVersion version) {
        return new NodeSettings(
                name,
                peerUrl,
                clientUrl,
                servesClients,
                initialCluster,
                existing,
                token,
                forceNewCluster,
                version,
                quotaBytes);
    }

    public NodeSettings withQuota(long quotaBytes) {
        return new NodeSettings(
                name,
                peerUrl,
                clientUrl,
                servesClients,
                initialCluster,
                existing,
                token,
                forceNewCluster,
                version,
                quotaBytes);
    }
}
