package io.etcdagent.daemon.cluster.monitor;

import io.etcdagent.daemon.cluster.probe.AddressProbe;
import io.etcdagent.daemon.cluster.probe.ClusterProbe;
import io.etcdagent.daemon.cluster.probe.MemberCache;
import io.etcdagent.daemon.cluster.view.ClusterView;
import io.etcdagent.daemon.cluster.view.ClusterView.DataLoss;
import io.etcdagent.daemon.cluster.view.HealthObservation;
import io.etcdagent.daemon.etcd.client.EtcdConnections;
import io.etcdagent.daemon.etcd.net.EtcdHttp;
import io.etcdagent.daemon.etcd.net.Network;
import io.etcdagent.daemon.etcd.tls.ClientTls;
import io.etcdagent.daemon.health.report.TestReports;
import io.etcdagent.daemon.host.systemd.UnitException;
import io.etcdagent.daemon.host.time.SystemTime;
import io.etcdagent.daemon.testing.TestConnections;
import io.etcdagent.protocol.HealthReport;
import io.etcdagent.testkit.Await;
import io.etcdagent.testkit.EtcdProcess;
import java.nio.file.Path;
import java.time.Duration;
import java.time.Instant;
import java.util.Optional;
import java.util.concurrent.ExecutorService;
import java.util.concurrent.Executors;

/** A self-contained {@link ClusterProbe} for one member of a test cluster. */
public final class TestObserver implements AutoCloseable {

    private final EtcdConnections connections;
    private final ExecutorService executor = Executors.newFixedThreadPool(6);
    private final ClusterProbe probe;

    private TestObserver(EtcdConnections connections, EtcdProcess member, Path stateDirectory) {
        this.connections = connections;
        this.probe = new ClusterProbe(
                connections,
                member::clientUrl,
                Optional::empty,
                new AddressProbe(new Network(), new EtcdHttp(ClientTls.NONE, System::nanoTime), executor),
                new MemberCache(stateDirectory, new SystemTime()),
                executor,
                new SystemTime(),
                clusterId -> DataLoss.NONE);
    }

    public static TestObserver forMember(EtcdProcess member, Path stateDirectory) {
        return new TestObserver(TestConnections.plain(), member, stateDirectory);
    }

    /** Creates an observer that takes ownership of the connections. */
    public static TestObserver forMember(EtcdProcess member, EtcdConnections connections, Path stateDirectory) {
        return new TestObserver(connections, member, stateDirectory);
    }

    public ClusterProbe probe() {
        return probe;
    }

    public ClusterView observe() throws InterruptedException {
        return probe.observe(Optional.empty(), /* forDecision= */ true);
    }

    /** Probes until the member list is confirmed and the local member is known. */
    public ClusterView awaitConfirmedView(Duration timeout) {
        return Await.until(
                "the member list is confirmed",
                timeout,
                this::observe,
                view -> !view.isListUnconfirmed() && view.localId().isPresent());
    }

    /** Returns the health report for the view, with an unknown unit state. */
    public static HealthReport report(ClusterView view) {
        return TestReports.of(
                new HealthObservation(
                        view, Optional.empty(), Optional.of(new UnitException("not queried")), Instant.EPOCH),
                Duration.ZERO);
    }

    @Override
    public void close() {
        executor.shutdownNow();
        connections.close();
    }
}
