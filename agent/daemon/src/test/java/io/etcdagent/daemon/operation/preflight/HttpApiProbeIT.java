package io.etcdagent.daemon.operation.preflight;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertTrue;

import io.etcdagent.daemon.cluster.assessment.LocalIdentity;
import io.etcdagent.daemon.cluster.view.ClusterView;
import io.etcdagent.daemon.etcd.net.EtcdHttp;
import io.etcdagent.daemon.etcd.settings.ChildProcessDiscovery;
import io.etcdagent.daemon.etcd.settings.EtcdSettings;
import io.etcdagent.daemon.etcd.settings.LocalMember;
import io.etcdagent.daemon.etcd.tls.ClientTls;
import io.etcdagent.daemon.etcd.tls.TlsFiles;
import io.etcdagent.daemon.host.systemd.UnitException;
import io.etcdagent.daemon.host.time.SystemTime;
import io.etcdagent.daemon.operation.preflight.HttpApiProbe.GatewayFault;
import io.etcdagent.daemon.testing.ClusterFixture;
import io.etcdagent.daemon.testing.FakeUnit;
import io.etcdagent.protocol.HealthReport.CheckView;
import io.etcdagent.testkit.Await;
import io.etcdagent.testkit.EtcdBinaries;
import io.etcdagent.testkit.EtcdProcess;
import io.etcdagent.testkit.Etcdctl;
import io.etcdagent.testkit.LocalCluster;
import io.etcdagent.testkit.TestCertificates;
import io.etcdagent.testkit.TestCertificates.IssuedCertificate;
import java.io.IOException;
import java.net.InetAddress;
import java.net.ServerSocket;
import java.net.Socket;
import java.net.URI;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.StandardOpenOption;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Optional;
import java.util.stream.Stream;
import org.junit.jupiter.api.Assumptions;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;

@Tag("ci")
class HttpApiProbeIT {
    private static final String STATUS_PATH =
            (EtcdBinaries.minorVersion() == 3 ? "/v3beta" : "/v3") + "/maintenance/status";
    private static final Duration TIMEOUT = Duration.ofSeconds(20);

    @TempDir
    private Path directory = Path.of("");

    private EtcdHttp http = new EtcdHttp(ClientTls.NONE, System::nanoTime);

    /** Returns the member's settings, with the given lines in place of its flags. */
    private LocalMember settings(EtcdProcess etcd, String... overrides) throws IOException {
        Stream<String> lines = etcd.command().stream()
                .filter(word -> word.startsWith("--"))
                .map(flag -> (flag.contains("=") ? flag : flag + "=true")
                        .substring(2)
                        .split("=", 2))
                .map(flag -> EtcdSettings.variable(flag[0]) + "=" + flag[1]);
        Path file = Files.write(
                directory.resolve("env"),
                Stream.concat(lines, Stream.of(overrides)).toList());
        return ChildProcessDiscovery.discover(EtcdBinaries.etcd(), file, directory)
                .member()
                .orElseThrow();
    }

    private static Optional<GatewayFault> fault(HttpApiProbe probe, LocalMember member) {
        return probe.findGatewayFault(member, "3." + EtcdBinaries.minorVersion() + ".0");
    }

    private Optional<GatewayFault> fault(LocalMember member) {
        return fault(new HttpApiProbe(http), member);
    }

    @Test
    void gateway_off_isTriedOnceAndSilentIfExplicit() throws Exception {
        Assumptions.assumeTrue(EtcdBinaries.minorVersion() >= 4);
        try (LocalCluster cluster = LocalCluster.plain(1, List.of("--enable-grpc-gateway=false"))) {
            EtcdProcess etcd = cluster.member(0);
            assertEquals(Optional.empty(), fault(settings(etcd)));
            Path yaml = Files.writeString(directory.resolve("etcd.yml"), "listen-client-urls: " + etcd.clientUrl());
            LocalMember implicit = settings(etcd, "ETCD_CONFIG_FILE=" + yaml);
            Files.writeString(yaml, "\nenable-grpc-gateway: false", StandardOpenOption.APPEND);
            assertEquals(Optional.empty(), fault(settings(etcd, "ETCD_CONFIG_FILE=" + yaml)));

            HttpApiProbe probe = new HttpApiProbe(http);
            assertEquals(Optional.of(GatewayFault.OFF), fault(probe, implicit));
            etcd.kill();
            assertEquals(Optional.of(GatewayFault.OFF), fault(probe, implicit));
            assertEquals(Optional.empty(), fault(implicit));
        }
    }

    @Test
    void gateway_separateHttpPortOrAuthentication_isSilent() throws Exception {
        Assumptions.assumeTrue(EtcdBinaries.minorVersion() >= 5);
        URI url;
        try (ServerSocket free = new ServerSocket(0, 1, InetAddress.getLoopbackAddress())) {
            url = URI.create("http://127.0.0.1:" + free.getLocalPort());
        }
        try (LocalCluster cluster = LocalCluster.plain(1, List.of("--listen-client-http-urls=" + url))) {
            EtcdProcess etcd = cluster.member(0);
            assertEquals(Optional.empty(), fault(settings(etcd)));
            assertEquals(1, etcd.metric("grpc_server_started_total", "grpc_method=\"Status\""));
            Etcdctl etcdctl = new Etcdctl(etcd.clientUrl());
            etcdctl.run("user", "add", "root:secret");
            etcdctl.run("auth", "enable");
            assertEquals(Optional.empty(), fault(settings(etcd)));
            assertFalse(new HttpApiProbe(http).hasV2Data(settings(etcd)));
        }
    }

    @Test
    void gateway_clientCertificates_failsOnlyWithServerOnlyCertificate() throws Exception {
        try (LocalCluster cluster = LocalCluster.tls(1)) {
            EtcdProcess etcd = cluster.member(0);
            TestCertificates certificates = cluster.certificates();
            List<String> names = List.of("IP:" + etcd.clientUrl().getHost());
            IssuedCertificate client = certificates.issue("probe", names);
            TlsFiles files =
                    new TlsFiles(certificates.ca(), Optional.of(client.certificate()), Optional.of(client.key()));
            http = new EtcdHttp(new ClientTls(() -> Optional.of(files), System::nanoTime), System::nanoTime);
            LocalMember before = settings(etcd);
            assertEquals(
                    200,
                    http.request(etcd.clientUrl(), STATUS_PATH, "{}", TIMEOUT).status());
            assertEquals(Optional.empty(), fault(before));
            assertFalse(Files.readString(etcd.logFile()).contains("rejected connection"));

            etcd.kill();
            IssuedCertificate server = certificates.issueServerOnly("server", names);
            Files.write(
                    before.settings().path("cert-file").orElseThrow().value(),
                    Files.readAllBytes(server.certificate()));
            Files.write(before.settings().path("key-file").orElseThrow().value(), Files.readAllBytes(server.key()));
            etcd.start();
            cluster.awaitHealthy(TIMEOUT);
            assertEquals(Optional.of(GatewayFault.SERVER_ONLY_CERTIFICATE), fault(settings(etcd)));
            // With the former settings, the probe asks etcd, which confirms the prediction.
            assertEquals(Optional.of(GatewayFault.CANNOT_CONNECT), fault(before));
        }
    }

    @Test
    void hasV2Data_followsKeysAndIgnoresMembership() throws Exception {
        Assumptions.assumeTrue(EtcdBinaries.minorVersion() <= 5);
        try (LocalCluster cluster = LocalCluster.plain(1, List.of("--enable-v2=true"))) {
            LocalMember member = settings(cluster.member(0));
            HttpApiProbe probe = new HttpApiProbe(http);
            assertFalse(probe.hasV2Data(member));
            changeV2Key(cluster.member(0).clientUrl(), "PUT");
            assertTrue(probe.hasV2Data(member));
            changeV2Key(cluster.member(0).clientUrl(), "DELETE");
            assertFalse(probe.hasV2Data(member));
        }
    }

    /** patroni/patroni#3242. etcd takes a snapshot after each entry, or else has the requests only in its WAL. */
    @ParameterizedTest
    @CsvSource({
        "100000, '', false",
        "100000, PUT, true",
        "100000, PUT DELETE, false",
        "1, '', false",
        "1, PUT, true",
        "1, PUT DELETE, false"
    })
    void setupChecks_v2ApiTurnedOff_warnsOnlyOfRemainingKeys(int snapshotCount, String methods, boolean warns)
            throws Exception {
        Assumptions.assumeTrue(EtcdBinaries.minorVersion() <= 5);
        try (LocalCluster cluster =
                LocalCluster.plain(1, List.of("--enable-v2=true", "--snapshot-count=" + snapshotCount))) {
            EtcdProcess etcd = cluster.member(0);
            for (String method : methods.isEmpty() ? List.<String>of() : List.of(methods.split(" ", -1))) {
                changeV2Key(etcd.clientUrl(), method);
            }
            assertEquals(warns ? List.of("v2-data") : List.of(), findV2Warnings(settings(etcd)));
            etcd.stop();

            List<String> command = new ArrayList<>(etcd.command());
            command.add("--enable-v2=false");
            Process withoutV2 = new ProcessBuilder(command)
                    .redirectErrorStream(true)
                    .redirectOutput(directory.resolve("etcd.log").toFile())
                    .start();
            try {
                Await.until("etcd serves again", TIMEOUT, etcd::isHealthy);
                assertEquals(
                        warns ? List.of("v2-api-off") : List.of(),
                        findV2Warnings(settings(etcd, "ETCD_ENABLE_V2=false")));
            } finally {
                withoutV2.destroyForcibly().waitFor();
            }
        }
    }

    private List<String> findV2Warnings(LocalMember member) {
        ClusterView view = ClusterFixture.of(1)
                .version(1, "3." + EtcdBinaries.minorVersion() + ".0")
                .cluster();
        LocalIdentity identity = new LocalIdentity(() -> Optional.of(member), () -> view, "host");
        SetupChecks checks = new SetupChecks(
                new FakeUnit(),
                () -> {
                    throw new UnitException("no unit");
                },
                identity,
                http,
                new SystemTime());
        checks.onHealthCheck(view, Optional.empty());
        checks.update();
        // The second update reuses what the first has read.
        checks.update();
        return checks.warnings().stream()
                .map(CheckView::id)
                .filter(id -> id.startsWith("v2-"))
                .toList();
    }

    static void changeV2Key(URI url, String method) throws IOException {
        try (Socket socket = new Socket(url.getHost(), url.getPort())) {
            String request = method + " /v2/keys/a HTTP/1.0\r\nContent-Length: 0\r\n\r\n";
            socket.getOutputStream().write(request.getBytes(StandardCharsets.UTF_8));
            String response = new String(socket.getInputStream().readAllBytes(), StandardCharsets.UTF_8);
            assertTrue(response.startsWith("HTTP/1.0 20"), response);
        }
    }
}
