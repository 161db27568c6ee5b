package io.etcdagent.daemon.operation;

import static io.etcdagent.daemon.cluster.monitor.ClusterAccess.CALL_TIMEOUT;

import io.etcdagent.daemon.cluster.ClusterServices;
import io.etcdagent.daemon.cluster.HostContext;
import io.etcdagent.daemon.cluster.assessment.AssessmentSource;
import io.etcdagent.daemon.cluster.coordination.DisruptionRecord;
import io.etcdagent.daemon.cluster.coordination.Keys;
import io.etcdagent.daemon.cluster.coordination.RestartLock;
import io.etcdagent.daemon.cluster.network.PeerStreams;
import io.etcdagent.daemon.cluster.steps.Advisor;
import io.etcdagent.daemon.etcd.client.EtcdConnections;
import io.etcdagent.daemon.etcd.client.EtcdFailover;
import io.etcdagent.daemon.etcd.client.Transaction;
import io.etcdagent.daemon.etcd.settings.LocalMember;
import io.etcdagent.daemon.host.files.DatabaseSwap;
import io.etcdagent.daemon.operation.member.ClusterObserver;
import io.etcdagent.daemon.operation.member.ConnectionDrain;
import io.etcdagent.daemon.operation.member.EtcdctlFactory;
import io.etcdagent.daemon.operation.member.LocalEtcd;
import java.net.URI;
import java.time.Duration;
import java.util.List;
import java.util.function.BiFunction;
import java.util.function.Supplier;

/**
 * What all operations work with.
 *
 * @param etcd the client for the agent's current cluster, which tries the other members first
 */
public record OperationServices(
        LocalEtcd localEtcd,
        ClusterObserver observer,
        AssessmentSource assessor,
        Advisor advisor,
        EtcdConnections connections,
        EtcdFailover etcd,
        Keys keys,
        Coordination coordination,
        MemberLifecycle lifecycle,
        GateCheck gates,
        MaintenanceOwners owners) {

    /**
     * Creates the services.
     *
     * @param verifyTimeout how long a started member may take to become healthy
     */
    public static OperationServices create(
            HostContext host,
            ClusterServices cluster,
            PreflightServices preflight,
            AssessmentSource assessor,
            Advisor advisor,
            PeerStreams peerStreams,
            EtcdctlFactory etcdctl,
            Supplier<RestartLock.Listener> lockListeners,
            Duration verifyTimeout) {
        LocalEtcd localEtcd = new LocalEtcd(
                host.unit(),
                host.connections(),
                host.settings()::endpoint,
                () -> findLocalUrls(host, LocalMember::listenUrls),
                etcdctl,
                preflight::checkForGate,
                preflight.examiner(),
                preflight.pendingRestart()::check,
                cluster.identity()::configuredMember,
                cluster.identity()::node,
                cluster::latestView,
                host.dataDirectory()
                        .map(data -> new DatabaseSwap(data, host.time().mutex())),
                host.name());
        ClusterObserver observer = ClusterObserver.of(cluster.access().health());
        EtcdFailover etcd = cluster.access().coordinationClient();
        Coordination coordination = new Coordination(
                new RestartLock(etcd, host.keys(), host.time(), RestartLock.LEASE_TTL, CALL_TIMEOUT, lockListeners),
                new DisruptionRecord(etcd, host.keys(), CALL_TIMEOUT),
                preflight.store());
        MemberLifecycle lifecycle = new MemberLifecycle(
                localEtcd,
                observer,
                assessor,
                host.connections(),
                peerStreams,
                new ConnectionDrain.Target(
                        () -> findLocalUrls(host, LocalMember::clientListenUrls),
                        Transaction.begin().delete(host.keys().spaceCheck())),
                coordination,
                verifyTimeout,
                host.time());
        GateCheck gates = new GateCheck(localEtcd, observer, assessor, coordination);
        return new OperationServices(
                localEtcd,
                observer,
                assessor,
                advisor,
                host.connections(),
                etcd,
                host.keys(),
                coordination,
                lifecycle,
                gates,
                new MaintenanceOwners(host.time()));
    }

    /** Returns etcd's listen URLs, except at addresses that this host no longer has, which another may be using. */
    private static List<URI> findLocalUrls(HostContext host, BiFunction<LocalMember, URI, List<URI>> listenUrls) {
        URI endpoint = host.settings().endpoint();
        List<URI> urls = host.settings()
                .current()
                .map(member -> listenUrls.apply(member, endpoint))
                .orElse(List.of(endpoint));
        return urls.stream().filter(host.network()::isLocal).toList();
    }
}
