package io.etcdagent.daemon.cluster.network;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;

import io.etcdagent.daemon.cluster.monitor.TestObserver;
import io.etcdagent.daemon.cluster.view.ClusterView;
import io.etcdagent.daemon.cluster.view.Finding;
import io.etcdagent.daemon.cluster.view.Symptom;
import io.etcdagent.daemon.etcd.model.Member;
import io.etcdagent.daemon.etcd.model.MemberId;
import io.etcdagent.daemon.etcd.net.Network;
import io.etcdagent.daemon.etcd.net.TcpStatistics;
import io.etcdagent.daemon.etcd.settings.EtcdCommand;
import io.etcdagent.daemon.etcd.settings.EtcdSettings;
import io.etcdagent.daemon.etcd.settings.LocalMember;
import io.etcdagent.daemon.etcd.tls.ClientTls;
import io.etcdagent.daemon.etcd.tls.TlsFiles;
import io.etcdagent.daemon.host.time.SystemTime;
import io.etcdagent.daemon.testing.TestConnections;
import io.etcdagent.protocol.Verdict;
import io.etcdagent.testkit.Await;
import io.etcdagent.testkit.EtcdProcess;
import io.etcdagent.testkit.LocalCluster;
import io.etcdagent.testkit.TestCertificates;
import io.etcdagent.testkit.TestCertificates.IssuedCertificate;
import java.io.IOException;
import java.net.URI;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.concurrent.ExecutorService;
import java.util.concurrent.Executors;
import java.util.function.Predicate;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/** Replaces the certificates of running members while their established connections keep working. */
@Tag("ci")
class ConnectionProbeIT {

    private static final Duration TIMEOUT = Duration.ofSeconds(30);

    @TempDir
    Path directory;

    private final ExecutorService executor = Executors.newCachedThreadPool();

    @AfterEach
    void stopExecutor() {
        executor.shutdownNow();
    }

    /** All of it through one probe, whose TLS sessions must not hide a certificate that was replaced. */
    @Test
    void apply_replacedCertificates_detectsHandshakeFailures() throws Exception {
        try (LocalCluster cluster = LocalCluster.tls(2);
                TestConnections connections = TestConnections.tls(cluster);
                TestObserver observer =
                        TestObserver.forMember(cluster.member(0), TestConnections.tls(cluster), directory)) {
            EtcdProcess peer = cluster.member(1);
            TestCertificates oldCa = cluster.certificates();
            ConnectionProbe probe = probe(connections, ClientTls.NONE, dialer(files(oldCa)));
            observer.awaitConfirmedView(TIMEOUT);
            await(
                    observer,
                    probe,
                    view -> view.servingVoters().size() == 2
                            && view.ownFindings().isEmpty());

            install(oldCa.issue("other-host", List.of("IP:192.0.2.1")), peer);
            await(observer, probe, view -> hasFailures(view, Symptom.CERTIFICATE_NAMES, 1));

            Path otherKey = oldCa.issue("other-key", names(peer)).key();
            install(new IssuedCertificate(oldCa.issue("renewed", names(peer)).certificate(), otherKey), peer);
            await(observer, probe, view -> hasFailures(view, Symptom.CERTIFICATE_UNUSABLE, 1));

            install(oldCa.issueExpired("expired", names(peer)), peer);
            ClusterView expired = await(observer, probe, view -> hasFailures(view, Symptom.CERTIFICATE_EXPIRED, 1));
            assertEquals(
                    Verdict.DEGRADED, TestObserver.report(expired).cluster().verdict());

            install(oldCa.issueNotYetValid("early", names(peer)), peer);
            await(observer, probe, view -> hasFailures(view, Symptom.CERTIFICATE_NOT_YET_VALID, 1));

            install(oldCa.issueClientOnly("client-only", names(peer)), peer);
            await(observer, probe, view -> hasFailures(view, Symptom.CERTIFICATE_USAGE, 1));

            TestCertificates newCa = TestCertificates.create(directory.resolve("new-ca"));
            install(newCa.issue("second", names(peer)), peer);
            await(observer, probe, view -> hasFailures(view, Symptom.CERTIFICATE_AUTHORITY, 1));

            install(newCa.issue("first", names(cluster.member(0))), cluster.member(0));
            assertStaleCa(observer, files(newCa));
        }
    }

    private void assertStaleCa(TestObserver observer, TlsFiles files) {
        try (TestConnections connections = TestConnections.tls(files)) {
            ConnectionProbe probe =
                    probe(connections, new ClientTls(() -> Optional.of(files), System::nanoTime), dialer(files));
            ClusterView view = await(observer, probe, result -> hasFailures(result, Symptom.CA_NOT_RELOADED, 2));
            assertEquals(
                    Verdict.UNAVAILABLE, TestObserver.report(view).cluster().verdict());
            assertFalse(view.isListUnconfirmed(), "the cluster still has its quorum");
            // The rejection races with the end of the handshake, and a single miss would let a restart proceed.
            PeerDialer dialer = dialer(files);
            for (int i = 0; i < 20; i++) {
                assertEquals(
                        Optional.of(Symptom.CA_NOT_RELOADED),
                        dialer.dial(MemberId.NONE, view.localMember().orElseThrow())
                                .map(Finding::symptom));
            }
        }
    }

    @Test
    void dial_severalUrls_reportsStageOnlyIfAllFail() throws Exception {
        try (LocalCluster cluster = LocalCluster.tls(1)) {
            PeerDialer dialer = dialer(files(cluster.certificates()));
            URI working = cluster.member(0).peerUrl();
            URI closed = URI.create("https://" + working.getHost() + ":1");

            assertEquals(Optional.of(Symptom.REFUSED), dial(dialer, closed));
            assertEquals(Optional.empty(), dial(dialer, closed, working));
            // As with peer-auto-tls, the agent has no files with which it could judge the handshake.
            assertEquals(
                    Optional.empty(), dial(new PeerDialer(Optional::empty, new Network(), new SystemTime()), working));
        }
    }

    private static Optional<Symptom> dial(PeerDialer dialer, URI... urls) {
        return dialer.dial(MemberId.NONE, new Member(new MemberId(2), "m2", List.of(urls), List.of(), false))
                .map(Finding::symptom);
    }

    private static TlsFiles files(TestCertificates ca) {
        IssuedCertificate issued = ca.issue("agent", List.of("IP:127.0.0.1"));
        return new TlsFiles(ca.ca(), Optional.of(issued.certificate()), Optional.of(issued.key()));
    }

    private static PeerDialer dialer(TlsFiles files) {
        EtcdCommand command = new EtcdCommand(
                List.of(
                        "etcd",
                        "--peer-trusted-ca-file=" + files.ca(),
                        "--peer-cert-file=" + files.cert().orElseThrow(),
                        "--peer-key-file=" + files.key().orElseThrow()),
                "in the test",
                Map.of(),
                false);
        LocalMember settings = new LocalMember(
                EtcdSettings.of(command, Path.of("/")),
                Optional.empty(),
                Optional.empty(),
                Optional.empty(),
                Optional.empty(),
                Optional.empty());
        return new PeerDialer(() -> Optional.of(settings), new Network(), new SystemTime());
    }

    private ConnectionProbe probe(TestConnections connections, ClientTls tls, PeerDialer dialer) {
        return new ConnectionProbe(connections, tls, dialer, new TcpStatistics(), executor, new SystemTime());
    }

    /** Returns whether both ports of that many members fail in the same way. */
    private static boolean hasFailures(ClusterView view, Symptom symptom, int members) {
        return view.ownFindings().size() == 2
                && view.ownFindings().stream()
                        .allMatch(finding ->
                                finding.symptom() == symptom && finding.peers().size() == members);
    }

    /** Observes over the established connections, and opens new ones with the probe. */
    private static ClusterView await(TestObserver observer, ConnectionProbe probe, Predicate<ClusterView> expected) {
        return Await.until(
                "the handshake results match",
                TIMEOUT,
                () -> probe.apply(observer.observe(), Optional.empty(), true),
                expected);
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
