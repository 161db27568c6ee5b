package io.etcdagent.daemon.observation.cluster;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;

import io.etcdagent.daemon.etcd.client.ClientTls;
import io.etcdagent.daemon.etcd.client.TlsFailure;
import io.etcdagent.daemon.etcd.client.TlsFiles;
import io.etcdagent.daemon.host.time.SystemTime;
import io.etcdagent.daemon.testing.TestConnections;
import io.etcdagent.protocol.Verdict;
import io.etcdagent.testkit.Await;
import io.etcdagent.testkit.EtcdProcess;
import io.etcdagent.testkit.LocalCluster;
import io.etcdagent.testkit.TestCertificates;
import io.etcdagent.testkit.TestCertificates.IssuedCertificate;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.Collections;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.concurrent.ExecutorService;
import java.util.concurrent.Executors;
import java.util.function.Predicate;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/** Replaces the certificates of running members while their established connections keep working. */
class NewConnectionProbeIT {

    private static final Duration TIMEOUT = Duration.ofSeconds(30);

    @TempDir
    Path directory;

    private final ExecutorService executor = Executors.newCachedThreadPool();

    @AfterEach
    void stopExecutor() {
        executor.shutdownNow();
    }

    @Test
    void apply_replacedCertificates_detectsHandshakeFailures() throws Exception {
        try (LocalCluster cluster = LocalCluster.tls(2);
                TestObserver observer =
                        TestObserver.forMember(cluster.member(0), TestConnections.tls(cluster), directory)) {
            EtcdProcess peer = cluster.member(1);
            TestCertificates oldCa = cluster.certificates();
            observer.awaitConfirmedView(TIMEOUT);
            await(
                    observer,
                    oldCa,
                    view -> view.servingVoters().size() == 2
                            && view.peerTlsFailures().isEmpty());

            install(oldCa.issueExpired("expired", names(peer)), peer);
            ClusterView expired = await(observer, oldCa, view -> hasFailures(view, TlsFailure.SERVER_EXPIRED, 1));
            assertEquals(
                    Verdict.DEGRADED, TestObserver.report(expired).cluster().verdict());

            TestCertificates newCa = TestCertificates.create(directory.resolve("new-ca"));
            install(newCa.issue("second", names(peer)), peer);
            await(observer, oldCa, view -> hasFailures(view, TlsFailure.SERVER_UNTRUSTED, 1));

            install(newCa.issue("first", names(cluster.member(0))), cluster.member(0));
            ClusterView replaced = await(observer, newCa, view -> hasFailures(view, TlsFailure.STALE_CA, 2));
            assertEquals(
                    Verdict.UNAVAILABLE, TestObserver.report(replaced).cluster().verdict());
            assertFalse(replaced.isListUnconfirmed(), "the cluster still has its quorum");
            assertEveryProbeIsRejected(observer.awaitConfirmedView(TIMEOUT), newCa);
        }
    }

    /**
     * Repeats the probe, because the rejection races with the end of the client's handshake, and a single missed
     * rejection would let a restart proceed.
     */
    private void assertEveryProbeIsRejected(ClusterView view, TestCertificates ca) throws InterruptedException {
        Optional<ClientTls> tls = Optional.of(new ClientTls(files(ca), System::nanoTime));
        try (TestConnections connections = TestConnections.plain()) {
            for (int i = 0; i < 20; i++) {
                NewConnectionProbe probe = new NewConnectionProbe(connections, tls, tls, executor, new SystemTime());
                assertEquals(
                        List.of(TlsFailure.STALE_CA),
                        List.copyOf(probe.apply(view, true).peerTlsFailures().values()));
            }
        }
    }

    private static TlsFiles files(TestCertificates ca) {
        IssuedCertificate issued = ca.issue("agent", List.of("IP:127.0.0.1"));
        return new TlsFiles(ca.ca(), Optional.of(issued.certificate()), Optional.of(issued.key()));
    }

    private static boolean hasFailures(ClusterView view, TlsFailure failure, int members) {
        return List.copyOf(view.clientTlsFailures().values()).equals(Collections.nCopies(members, failure))
                && List.copyOf(view.peerTlsFailures().values()).equals(List.of(failure));
    }

    /** Observes over the established connections, and opens new connections with a certificate from the given CA. */
    private ClusterView await(TestObserver observer, TestCertificates ca, Predicate<ClusterView> expected) {
        TlsFiles files = files(ca);
        Optional<ClientTls> tls = Optional.of(new ClientTls(files, System::nanoTime));
        try (TestConnections connections = TestConnections.tls(files)) {
            NewConnectionProbe probe = new NewConnectionProbe(connections, tls, tls, executor, new SystemTime());
            return Await.until(
                    "the handshake results match", TIMEOUT, () -> probe.apply(observer.observe(), true), expected);
        }
    }

    private static List<String> names(EtcdProcess member) {
        return List.of("IP:" + member.clientUrl().getHost(), "IP:127.0.0.1");
    }

    private static void install(IssuedCertificate issued, EtcdProcess member) throws IOException {
        for (Map.Entry<String, Path> file : Map.of("--cert-file=", issued.certificate(), "--key-file=", issued.key())
                .entrySet()) {
            String flag = member.command().stream()
                    .filter(arg -> arg.startsWith(file.getKey()))
                    .findFirst()
                    .orElseThrow();
            Files.write(Path.of(flag.substring(file.getKey().length())), Files.readAllBytes(file.getValue()));
        }
    }
}
