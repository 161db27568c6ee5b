package io.etcdagent.daemon;

import io.etcdagent.daemon.cluster.ClusterView;
import io.etcdagent.daemon.cluster.ClusterView.MemberObservation;
import io.etcdagent.daemon.config.AgentConfig;
import io.etcdagent.daemon.etcd.ClientTls;
import io.etcdagent.daemon.etcd.ClusterId;
import io.etcdagent.daemon.etcd.Credentials;
import io.etcdagent.daemon.etcd.EtcdConnection;
import io.etcdagent.daemon.etcd.EtcdConnections;
import io.etcdagent.daemon.etcd.EtcdException;
import io.etcdagent.daemon.etcd.EtcdFailover;
import io.etcdagent.daemon.etcd.GrpcConnections;
import io.etcdagent.daemon.etcd.MemberList;
import io.etcdagent.daemon.etcd.TlsFiles;
import java.net.URI;
import java.time.Duration;
import java.util.List;
import java.util.Optional;
import java.util.function.LongSupplier;
import java.util.function.Supplier;
import java.util.stream.Stream;

/** The connections to etcd's members, and the order in which they are tried. */
final class EtcdClient implements AutoCloseable {

    private static final Duration PER_MEMBER = Duration.ofSeconds(2);
    private static final Duration PER_LOOK = Duration.ofSeconds(5);

    private final URI endpoint;
    private final GrpcConnections connections;
    private final Supplier<ClusterView> cluster;
    private final Supplier<Optional<ClusterId>> ownCluster;
    private final LongSupplier nanoClock;

    /** Opens no connection yet. */
    EtcdClient(
            AgentConfig config,
            Threads threads,
            Optional<ClientTls> tls,
            Supplier<ClusterView> cluster,
            LongSupplier nanoClock) {
        this.endpoint = config.endpoint();
        Credentials credentials = new Credentials(
                config.login(),
                config.tls().flatMap(TlsFiles::cert),
                config.keys().prefix());
        this.connections = new GrpcConnections(threads.eventLoop, threads.socketType, threads.askers, tls, credentials);
        this.cluster = cluster;
        this.ownCluster = () -> cluster.get().members().map(MemberList::clusterId);
        this.nanoClock = nanoClock;
    }

    /** Connections to any member. */
    EtcdConnections connections() {
        return connections;
    }

    /**
     * For the state that the agents share in etcd. Tries the other members first, because this agent may have stopped
     * its own.
     */
    EtcdFailover throughOthers() {
        return new EtcdFailover(this::othersFirst, PER_MEMBER, nanoClock, ownCluster);
    }

    /** For reading the data of this node's member. Tries that member first. */
    EtcdFailover throughLocal() {
        return new EtcdFailover(this::localFirst, PER_LOOK, nanoClock, ownCluster);
    }

    private List<EtcdConnection> othersFirst() {
        return cluster.get().endpointsOthersFirst(endpoint).stream()
                .map(connections::get)
                .toList();
    }

    private List<EtcdConnection> localFirst() {
        return Stream.concat(Stream.of(connections.get(endpoint)), othersFirst().stream())
                .distinct()
                .toList();
    }

    /** Connects to the member with this name or ID, or to the local member if the name is empty. */
    EtcdConnection named(String member) throws EtcdException {
        if (member.isEmpty()) {
            return connections.get(endpoint);
        }
        return cluster.get().observations().stream()
                .filter(seen -> seen.member().name().equals(member)
                        || seen.member().id().hex().equals(member))
                .findFirst()
                .flatMap(MemberObservation::endpoint)
                .map(connections::get)
                .orElseThrow(() -> new EtcdException(
                        EtcdException.Kind.NOT_FOUND,
                        "no member of this cluster that answers has the name or id " + member
                                + "; see: etcd-agentctl members"));
    }

    @Override
    public void close() {
        connections.close();
    }
}
