package io.etcdagent.daemon.health.resources;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertTrue;

import io.etcdagent.daemon.cluster.probe.EtcdMetrics;
import io.etcdagent.daemon.etcd.client.EtcdConnection;
import io.etcdagent.daemon.etcd.client.Transaction;
import io.etcdagent.daemon.etcd.model.Quota;
import io.etcdagent.daemon.etcd.net.EtcdHttp;
import io.etcdagent.daemon.etcd.settings.AutoCompaction;
import io.etcdagent.daemon.etcd.tls.CertificateFile;
import io.etcdagent.daemon.etcd.tls.CertificateInfo;
import io.etcdagent.daemon.etcd.tls.ClientTls;
import io.etcdagent.daemon.etcd.tls.TlsFiles;
import io.etcdagent.daemon.health.resources.NodeMeasurements.DiskSpace;
import io.etcdagent.daemon.health.resources.NodeMonitor.Sources;
import io.etcdagent.daemon.host.time.SystemTime;
import io.etcdagent.daemon.testing.FakeUnit;
import io.etcdagent.daemon.testing.Observations;
import io.etcdagent.daemon.testing.TestConnections;
import io.etcdagent.testkit.LocalCluster;
import io.etcdagent.testkit.TestCertificates;
import java.io.IOException;
import java.io.InputStream;
import java.net.HttpURLConnection;
import java.net.Proxy;
import java.net.URI;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.StandardOpenOption;
import java.time.Duration;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.function.LongSupplier;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;

class NodeMonitorIT {

    private static final Duration TIMEOUT = Duration.ofSeconds(10);
    private static final URI UNREACHABLE_URL = URI.create("http://127.0.0.1:1");
    private static final Quota NO_QUOTA = Quota.UNKNOWN;
    private static final int WRITES = 50;

    @TempDir
    private Path directory = Path.of("");

    @Test
    void measure_firstUrlUnreachable_readsAndRetainsMetrics() throws Exception {
        try (LocalCluster cluster = LocalCluster.plain(1, List.of("--unsafe-no-fsync=false"));
                TestConnections connections = TestConnections.plain()) {
            URI endpoint = cluster.member(0).clientUrl();
            EtcdConnection etcd = connections.get(endpoint);
            NodeMonitor monitor = monitor(
                    new Sources(
                            List.of(UNREACHABLE_URL, endpoint), new Quota(1), AutoCompaction.OFF, List.of(), List.of()),
                    () -> 0);

            monitor.measure();
            for (int i = 0; i < WRITES; i++) {
                etcd.commit(Transaction.begin().put("/a", "b" + i), TIMEOUT);
            }
            monitor.measure();

            NodeMeasurements measurements = monitor.latest().orElseThrow();
            assertEquals(Optional.empty(), measurements.etcdMetricsFailure());
            assertEquals(2, measurements.etcdMetrics().size());
            EtcdMetrics latest = measurements.etcdMetrics().get(1);

            EtcdMetrics.Histogram fsyncs =
                    latest.walFsync().since(measurements.etcdMetrics().get(0).walFsync());
            assertTrue(fsyncs.count() >= WRITES, fsyncs::toString);
            assertTrue(fsyncs.sum() > 0, fsyncs::toString);
            assertFalse(latest.backendCommit().buckets().isEmpty());
            assertEquals(new Quota(2L << 30), measurements.quota(), "the metric overrides the configured quota");
        }
    }

    /** etcd turns each value of a request header into a label, between the metrics of the disk and those of the server. */
    @Tag("long")
    @ParameterizedTest
    @CsvSource({"45, 200000", "2500, 1000"})
    void measure_metricsInflatedByClient_readsMetrics(int labels, int labelLength) throws Exception {
        try (LocalCluster cluster = LocalCluster.plain(1, List.of())) {
            URI endpoint = cluster.member(0).clientUrl();
            for (int i = 0; i < labels; i++) {
                requestStatus(endpoint, i + "x".repeat(labelLength));
            }
            try (InputStream page = endpoint.resolve("/metrics")
                    .toURL()
                    .openConnection(Proxy.NO_PROXY)
                    .getInputStream()) {
                assertTrue(page.readAllBytes().length > labels * labelLength, "etcd did not record the header");
            }

            NodeMeasurements measurements = measureOnce(sources(List.of(endpoint), List.of(), List.of()));

            assertEquals(Optional.empty(), measurements.etcdMetricsFailure());
            EtcdMetrics metrics = measurements.etcdMetrics().get(0);
            assertTrue(metrics.quota().isKnown());
            assertFalse(metrics.walFsync().buckets().isEmpty());
            assertFalse(metrics.backendCommit().buckets().isEmpty());
        }
    }

    private static void requestStatus(URI endpoint, String apiVersion) throws IOException {
        HttpURLConnection request = (HttpURLConnection)
                endpoint.resolve("/v3/maintenance/status").toURL().openConnection(Proxy.NO_PROXY);
        request.setRequestProperty("Grpc-Metadata-client-api-version", apiVersion);
        request.setDoOutput(true);
        request.getOutputStream().write("{}".getBytes(StandardCharsets.UTF_8));
        request.getInputStream().close();
    }

    @Test
    void measure_afterCompaction_recordsCompactedRevision() throws Exception {
        try (LocalCluster cluster = LocalCluster.plain(1, List.of());
                TestConnections connections = TestConnections.plain()) {
            URI endpoint = cluster.member(0).clientUrl();
            EtcdConnection etcd = connections.get(endpoint);
            NodeMonitor monitor = monitor(sources(List.of(endpoint), List.of(), List.of()), () -> 0);

            monitor.measure();
            long revision =
                    etcd.commit(Transaction.begin().put("/a", "b"), TIMEOUT).revision();
            etcd.compact(revision, TIMEOUT);
            monitor.measure();

            assertEquals(
                    List.of(0L, revision),
                    monitor.latest().orElseThrow().history().samples().stream()
                            .map(DatabaseHistory.Sample::compactRevision)
                            .toList());
        }
    }

    @Test
    void measure_allUrlsUnreachable_reportsEachUrl() {
        URI secondUrl = URI.create("http://127.0.0.1:2");

        NodeMeasurements measurements = measureOnce(new Sources(
                List.of(UNREACHABLE_URL, secondUrl), new Quota(7), AutoCompaction.OFF, List.of(), List.of()));

        String failure = measurements.etcdMetricsFailure().orElseThrow();
        assertTrue(failure.contains("http://127.0.0.1:1/metrics: Connection refused"), failure);
        assertTrue(failure.contains("http://127.0.0.1:2/metrics: Connection refused"), failure);
        assertEquals(new Quota(7), measurements.quota());
    }

    @Test
    void measure_reportsFileSystemSpace() throws Exception {
        Path missing = directory.resolve("missing");

        List<DiskSpace> disks = measureOnce(sources(List.of(), List.of(directory, missing), List.of()))
                .disks();

        assertEquals(Files.getFileStore(directory).getTotalSpace(), disks.get(0).total());
        assertTrue(
                disks.get(0).free() > 0 && disks.get(0).free() <= disks.get(0).total(), disks::toString);
        assertTrue(
                disks.get(1).failure().orElseThrow().contains("cannot query the file system of " + missing),
                disks.get(1)::toString);
    }

    @Test
    void measure_certificateBundle_readsAllCertificates() throws Exception {
        TestCertificates oldCa = TestCertificates.create(directory.resolve("old"));
        TestCertificates newCa = TestCertificates.create(directory.resolve("new"));
        Path bundle = Files.write(directory.resolve("bundle.pem"), Files.readAllBytes(oldCa.ca()));
        Files.write(bundle, Files.readAllBytes(newCa.ca()), StandardOpenOption.APPEND);
        Path leaf = oldCa.issue("leaf", List.of("DNS:leaf")).certificate();
        Path missing = directory.resolve("none.pem");

        List<CertificateFile> files = measureOnce(sources(List.of(), List.of(), List.of(bundle, leaf, missing)))
                .certificates();

        assertEquals(
                List.of("CN=test authority", "CN=test authority"),
                files.get(0).certificates().stream()
                        .map(CertificateInfo::subject)
                        .toList());
        assertEquals("CN=leaf", files.get(1).certificates().get(0).subject());
        assertTrue(files.get(2).readError().isPresent());
    }

    @Test
    void measure_certificateRenewed_readsItAgain() throws Exception {
        TestCertificates ca = TestCertificates.create(directory);
        Path file = ca.issue("old", List.of("DNS:leaf")).certificate();
        NodeMonitor monitor = monitor(sources(List.of(), List.of(), List.of(file)), () -> 0);
        monitor.measure();

        Files.write(
                file, Files.readAllBytes(ca.issue("new", List.of("DNS:leaf")).certificate()));
        monitor.measure();

        CertificateFile renewed = monitor.latest().orElseThrow().certificates().get(0);
        assertEquals("CN=new", renewed.first().orElseThrow().subject());
    }

    @Test
    void sources_includeListenerCertificates() {
        Path ca = Path.of("/pki/ca.pem");
        Path leaf = Path.of("/pki/client.pem");
        Path listener = Path.of("/pki/listener.pem");

        Sources sources = Sources.of(
                UNREACHABLE_URL,
                Optional.empty(),
                Optional.of(new TlsFiles(ca, Optional.of(leaf), Optional.of(Path.of("/pki/client-key.pem")))),
                List.of(listener, ca));

        assertEquals(
                new Sources(
                        List.of(UNREACHABLE_URL),
                        NO_QUOTA,
                        AutoCompaction.UNKNOWN,
                        List.of(),
                        List.of(ca, leaf, listener)),
                sources);
    }

    private static Sources sources(List<URI> metrics, List<Path> directories, List<Path> certificates) {
        return new Sources(metrics, NO_QUOTA, AutoCompaction.OFF, directories, certificates);
    }

    private static NodeMeasurements measureOnce(Sources sources) {
        NodeMonitor monitor = monitor(sources, () -> 0);
        monitor.measure();
        return monitor.latest().orElseThrow();
    }

    private static NodeMonitor monitor(Sources sources, LongSupplier etcdPid) {
        return new NodeMonitor(
                () -> sources,
                new EtcdHttp(ClientTls.NONE, System::nanoTime),
                () -> Observations.clusterView(1, Observations.voter(1, 9)),
                etcdPid,
                new FakeUnit(),
                Map.of(),
                NodeMonitor.INTERVAL,
                new SystemTime());
    }
}
