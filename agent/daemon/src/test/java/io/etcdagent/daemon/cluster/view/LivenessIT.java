package io.etcdagent.daemon.cluster.view;

import static org.junit.jupiter.api.Assertions.assertEquals;

import io.etcdagent.daemon.cluster.monitor.TestObserver;
import io.etcdagent.daemon.cluster.probe.MemberCache;
import io.etcdagent.daemon.etcd.model.ClusterId;
import io.etcdagent.daemon.etcd.model.Member;
import io.etcdagent.daemon.etcd.model.MemberId;
import io.etcdagent.daemon.etcd.model.MemberList;
import io.etcdagent.daemon.etcd.tls.TlsFailure;
import io.etcdagent.daemon.etcd.tls.TlsFiles;
import io.etcdagent.daemon.host.time.SystemTime;
import io.etcdagent.daemon.testing.SharedClusterExtension;
import io.etcdagent.daemon.testing.TestConnections;
import io.etcdagent.testkit.Await;
import io.etcdagent.testkit.EtcdProcess;
import io.etcdagent.testkit.LocalCluster;
import io.etcdagent.testkit.TestCertificates;
import io.etcdagent.testkit.TestCertificates.IssuedCertificate;
import java.net.InetAddress;
import java.net.ServerSocket;
import java.net.URI;
import java.nio.file.Path;
import java.time.Duration;
import java.util.List;
import java.util.Optional;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.extension.ExtendWith;
import org.junit.jupiter.api.io.TempDir;

/** Tests the classification of unresponsive members, using real sockets. */
@ExtendWith(SharedClusterExtension.class)
@Tag("ci")
class LivenessIT {

    private static final Duration TIMEOUT = Duration.ofSeconds(30);
    private static final URI REFUSED_URL = URI.create("http://127.0.0.1:1");
    private static final URI UNRESOLVABLE_URL = URI.create("http://unknown.invalid:2380");

    @TempDir
    Path directory;

    @Test
    void liveness_isDeadOnlyIfAllPortsRefuse(LocalCluster cluster) throws Exception {
        try (ServerSocket listener = new ServerSocket(0, 50, InetAddress.getLoopbackAddress())) {
            URI openUrl = URI.create("http://127.0.0.1:" + listener.getLocalPort());
            List<Member> members = List.of(
                    member(1, REFUSED_URL, REFUSED_URL),
                    member(2, openUrl, REFUSED_URL),
                    member(3, REFUSED_URL, openUrl),
                    member(4, UNRESOLVABLE_URL, REFUSED_URL),
                    member(5, REFUSED_URL, URI.create("unix:///run/etcd.sock")));
            new MemberCache(directory, new SystemTime()).updateList(new MemberList(new ClusterId(1), members));
            List<Liveness> expected =
                    List.of(Liveness.DEAD, Liveness.ALIVE, Liveness.ALIVE, Liveness.UNKNOWN, Liveness.UNKNOWN);

            try (TestObserver observer = TestObserver.forMember(cluster.member(0), directory)) {
                Await.until(
                        "each member is classified",
                        TIMEOUT,
                        () -> members.stream().map(observer.observe()::liveness).toList(),
                        expected::equals);
            }
        }
    }

    @Test
    void liveness_failedHandshake_isAlive() throws Exception {
        try (LocalCluster cluster = LocalCluster.tls(1)) {
            try (TestObserver observer =
                    TestObserver.forMember(cluster.member(0), TestConnections.tls(cluster), directory)) {
                observer.awaitConfirmedView(TIMEOUT);
            }
            TestCertificates otherCa = TestCertificates.create(directory.resolve("other-ca"));
            IssuedCertificate client = otherCa.issue("client", List.of("DNS:client"));

            assertAlive(cluster.member(0), otherCa.ca(), client, TlsFailure.SERVER_UNTRUSTED);
            assertAlive(cluster.member(0), cluster.certificates().ca(), client, TlsFailure.CLIENT_REJECTED);
        }
    }

    private void assertAlive(EtcdProcess member, Path ca, IssuedCertificate client, TlsFailure reason) {
        TlsFiles files = new TlsFiles(ca, Optional.of(client.certificate()), Optional.of(client.key()));
        try (TestObserver observer = TestObserver.forMember(member, TestConnections.tls(files), directory)) {
            ClusterView view = Await.until(
                    "the handshake fails",
                    TIMEOUT,
                    observer::observe,
                    cluster -> cluster.observations().get(0).tlsFailure().equals(Optional.of(reason)));
            assertEquals(Liveness.ALIVE, view.liveness(view.localMember().orElseThrow()));
        }
    }

    private static Member member(int id, URI peerUrl, URI clientUrl) {
        return new Member(new MemberId(id), "m" + id, List.of(peerUrl), List.of(clientUrl), false);
    }
}
