package io.etcdagent.daemon.cluster.coordination;

import io.etcdagent.daemon.api.Samples;
import io.etcdagent.daemon.cluster.coordination.DisruptionRecord.Disruption;
import io.etcdagent.daemon.etcd.client.EtcdConnection;
import io.etcdagent.daemon.etcd.client.EtcdException;
import io.etcdagent.daemon.etcd.client.EtcdFailover;
import io.etcdagent.daemon.etcd.model.MemberList;
import io.etcdagent.daemon.host.time.Time;
import io.etcdagent.daemon.testing.AcceleratedTime;
import io.etcdagent.daemon.testing.TestConnections;
import io.etcdagent.protocol.OperationKind;
import io.etcdagent.protocol.Phase;
import io.etcdagent.testkit.LocalCluster;
import java.net.URI;
import java.time.Duration;
import java.util.List;

/** Provides the coordination classes for a real cluster, under a key prefix per test class. */
final class CoordinationFixture implements AutoCloseable {

    static final Duration CALL_TIMEOUT = Duration.ofSeconds(30);

    private final LocalCluster cluster;
    private final TestConnections connections = TestConnections.plain();
    private final Keys keys;

    CoordinationFixture(LocalCluster cluster, String prefix) {
        this.cluster = cluster;
        this.keys = new Keys(prefix);
    }

    LocalCluster cluster() {
        return cluster;
    }

    Keys keys() {
        return keys;
    }

    EtcdFailover etcd() {
        return etcd(cluster.endpoints());
    }

    EtcdFailover etcd(List<URI> endpoints) {
        return new EtcdFailover(
                () -> endpoints.stream().<EtcdConnection>map(connections::get).toList(),
                Duration.ofSeconds(10),
                System::nanoTime);
    }

    /** Returns a lock whose waiting claims poll without delay. */
    RestartLock lock(Duration leaseTtl) {
        return lock(leaseTtl, new AcceleratedTime(System::nanoTime, delay -> {}));
    }

    RestartLock lock(Duration leaseTtl, Time time) {
        return new RestartLock(etcd(), keys, time, leaseTtl, CALL_TIMEOUT, () -> new RestartLock.Listener() {});
    }

    DisruptionRecord record() {
        return new DisruptionRecord(etcd(), keys, CALL_TIMEOUT);
    }

    /** Returns a disruption of a listed member. */
    Disruption disruption(String operation, OperationKind kind, Phase phase) throws EtcdException {
        MemberList list = etcd().call(CALL_TIMEOUT, EtcdConnection::members);
        return new Disruption(
                operation,
                kind,
                list.clusterId().hex(),
                list.members().get(0).id().hex(),
                "node2",
                "host2",
                phase,
                "a new disk",
                "uid 0",
                "now",
                null);
    }

    static Disruption claimant(String operation) {
        return Samples.disruption(operation, OperationKind.RESTART, Phase.QUEUE, "now");
    }

    @Override
    public void close() {
        connections.close();
    }
}
