package io.etcdagent.daemon.etcd.grpc;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import io.etcdagent.daemon.etcd.client.EtcdException;
import io.etcdagent.daemon.etcd.client.EtcdException.Kind;
import io.etcdagent.daemon.etcd.client.RecordingWatchListener;
import io.etcdagent.daemon.etcd.client.Transaction;
import io.etcdagent.daemon.etcd.net.EtcdHttp;
import io.etcdagent.daemon.etcd.tls.ClientTls;
import io.etcdagent.daemon.etcd.tls.TlsFiles;
import io.etcdagent.daemon.testing.SharedClusterExtension;
import io.etcdagent.daemon.testing.TestConnections;
import io.etcdagent.testkit.EtcdProcess;
import io.etcdagent.testkit.LocalCluster;
import io.etcdagent.testkit.TestCertificates;
import io.etcdagent.testkit.TestCertificates.IssuedCertificate;
import java.io.IOException;
import java.net.URI;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.StandardCopyOption;
import java.time.Duration;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.concurrent.atomic.AtomicLong;
import java.util.regex.Pattern;
import org.junit.jupiter.api.AfterAll;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.extension.ExtendWith;
import org.junit.jupiter.api.io.TempDir;

@ExtendWith(SharedClusterExtension.class)
@Tag("ci")
class TlsIT {

    private static final Duration TIMEOUT = Duration.ofSeconds(10);

    @TempDir
    private Path directory;

    private static LocalCluster cluster;
    private static EtcdProcess member;
    private static IssuedCertificate client;

    private final AtomicLong clock = new AtomicLong();

    @BeforeAll
    static void start() {
        cluster = LocalCluster.tls(1);
        member = cluster.member(0);
        client = cluster.certificates().issue("client", List.of("DNS:client"));
    }

    @AfterAll
    static void stop() {
        cluster.close();
    }

    private static TlsFiles files(Path ca, IssuedCertificate client) {
        return new TlsFiles(ca, Optional.of(client.certificate()), Optional.of(client.key()));
    }

    private Path ca() {
        return cluster.certificates().ca();
    }

    /** Asserts that a status request fails as unreachable, and returns the error message. */
    private static String unreachableMessage(TestConnections testConnections, URI endpoint) {
        try (TestConnections connections = testConnections) {
            EtcdException e = assertThrows(
                    EtcdException.class, () -> connections.get(endpoint).status(TIMEOUT));
            assertEquals(Kind.UNREACHABLE, e.kind(), e.getMessage());
            return e.getMessage();
        }
    }

    private static void assertContains(String expected, String message) {
        assertTrue(message.contains(expected), message);
    }

    @Test
    void status_serverSignedByOtherCa_fails() throws Exception {
        Path otherCa = TestCertificates.create(directory).ca();
        assertContains(
                "server certificate is not signed by a CA in the CA file",
                unreachableMessage(TestConnections.tls(files(otherCa, client)), member.clientUrl()));
    }

    @Test
    void status_expiredOrMismatchedServerCertificate_fails() throws Exception {
        String address = "IP:" + member.clientUrl().getHost();
        // etcd reloads its certificate for each handshake.
        cluster.certificates().issueExpired(member.name(), List.of(address));
        assertContains(
                "server certificate has expired",
                unreachableMessage(TestConnections.tls(files(ca(), client)), member.clientUrl()));
        cluster.certificates().issue(member.name(), List.of("DNS:elsewhere", "IP:127.9.9.9"));
        assertContains(
                "server certificate does not match the host name",
                unreachableMessage(TestConnections.tls(files(ca(), client)), member.clientUrl()));
        IOException error = assertThrows(IOException.class, () -> fetchMetrics(files(ca(), client)));
        assertContains(member.clientUrl().getHost(), String.valueOf(error.getMessage()));
        cluster.certificates().issue(member.name(), List.of(address));
    }

    @Test
    void status_missingOrExpiredClientCertificate_isRejected() throws Exception {
        TlsFiles noCertificate = new TlsFiles(ca(), Optional.empty(), Optional.empty());
        TlsFiles expiredCertificate =
                files(ca(), cluster.certificates().issueExpired("expired", List.of("DNS:expired")));
        for (TlsFiles invalidFiles : List.of(noCertificate, expiredCertificate)) {
            assertContains(
                    "server rejected the client certificate",
                    unreachableMessage(TestConnections.tls(invalidFiles), member.clientUrl()));
        }
        assertThrows(IOException.class, () -> fetchMetrics(noCertificate));
        assertEquals(1, fetchMetrics(files(ca(), client)).size());
    }

    /** Fetches /metrics over HTTPS. */
    private static List<String> fetchMetrics(TlsFiles files) throws IOException {
        return new EtcdHttp(new ClientTls(() -> Optional.of(files), System::nanoTime), System::nanoTime)
                .readMetrics(member.clientUrl(), Pattern.compile("etcd_server_has_leader .*"), TIMEOUT);
    }

    @Test
    void renewal_appliesOnceFilesMatchAndKeepsWatchOpen() throws Exception {
        Path certificate = Files.copy(client.certificate(), directory.resolve("agent.pem"));
        Path key = Files.copy(client.key(), directory.resolve("agent-key.pem"));
        TlsFiles files =
                new TlsFiles(Files.copy(ca(), directory.resolve("ca.pem")), Optional.of(certificate), Optional.of(key));
        ClientTls tls = new ClientTls(() -> Optional.of(files), clock::get);
        RecordingWatchListener watch = new RecordingWatchListener();
        try (TestConnections connections = TestConnections.tls(tls, files.cert())) {
            connections.to(member).watch("/renewed/", watch);
            watch.awaitStart();
            IssuedCertificate newClient = cluster.certificates().issue("next", List.of("DNS:next"));
            renew(certificate, newClient.certificate());
            advanceClockAndCallStatus(connections);
            assertEquals(
                    Optional.of(key + ": private key does not match the certificate in " + certificate), tls.error());
            renew(key, newClient.key());
            advanceClockAndCallStatus(connections);
            assertEquals(Optional.empty(), tls.error());

            // etcd reloads its certificate for each handshake, but loads its trusted CAs only at startup.
            List<String> names = List.of("IP:" + member.clientUrl().getHost());
            TestCertificates newCa = TestCertificates.create(directory.resolve("renewed"));
            IssuedCertificate server = newCa.issue(member.name(), names);
            renew(ca().resolveSibling(member.name() + ".pem"), server.certificate());
            renew(ca().resolveSibling(member.name() + "-key.pem"), server.key());
            renew(files.ca(), newCa.ca());
            advanceClockAndCallStatus(connections);

            connections.to(member).commit(Transaction.begin().put("/renewed/a", "1"), TIMEOUT);
            watch.awaitChanges(1);
            assertEquals(List.of(), watch.errors());
            cluster.certificates().issue(member.name(), names);
        }
    }

    private static void renew(Path file, Path source) throws IOException {
        Path temporary = Files.copy(source, file.resolveSibling("new"));
        Files.move(temporary, file, StandardCopyOption.ATOMIC_MOVE);
    }

    /** Advances the clock past the reload check interval, then makes a call. */
    private void advanceClockAndCallStatus(TestConnections connections) throws EtcdException {
        clock.addAndGet(Duration.ofSeconds(2).toNanos());
        connections.to(member).status(TIMEOUT);
    }

    @Test
    void status_httpToTlsMember_reportsProtocolMismatch() {
        URI plain = URI.create("http://" + member.clientUrl().getAuthority());
        assertContains("etcd stopped or does not serve http", unreachableMessage(TestConnections.plain(), plain));
    }

    @Test
    void status_httpsToPlainMember_reportsProtocolMismatch(LocalCluster plain) throws Exception {
        URI https = URI.create("https://" + plain.member(0).clientUrl().getAuthority());
        assertContains(
                "etcd stopped or does not serve https",
                unreachableMessage(TestConnections.tls(files(ca(), client)), https));
    }

    @Test
    void status_unsupportedEndpoint_reportsReason() {
        Map<String, String> reasons = Map.of(
                "https://127.0.0.1:2379", "no certificate authority is configured",
                "ftp://127.0.0.1:1", "unsupported URL scheme: expected http or https",
                "http://127.0.0.1", "invalid endpoint: expected https://host:port",
                "unix:///run/etcd.sock", "invalid endpoint: expected https://host:port");
        reasons.forEach((endpoint, reason) -> assertEquals(
                reason + " (" + endpoint + ")", unreachableMessage(TestConnections.plain(), URI.create(endpoint))));
    }
}
