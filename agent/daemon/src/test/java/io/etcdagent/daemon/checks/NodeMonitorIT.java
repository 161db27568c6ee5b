package io.etcdagent.daemon.checks;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertTrue;

import io.etcdagent.daemon.checks.NodeMeasurements.DiskSpace;
import io.etcdagent.daemon.checks.NodeMonitor.Sources;
import io.etcdagent.daemon.etcd.CertificateFile;
import io.etcdagent.daemon.etcd.CertificateInfo;
import io.etcdagent.daemon.etcd.EtcdConnection;
import io.etcdagent.daemon.etcd.EtcdHttp;
import io.etcdagent.daemon.etcd.TlsFiles;
import io.etcdagent.daemon.etcd.Transaction;
import io.etcdagent.daemon.testing.Seen;
import io.etcdagent.daemon.testing.TestConnections;
import io.etcdagent.daemon.time.SystemTime;
import io.etcdagent.testkit.LocalCluster;
import io.etcdagent.testkit.TestCertificates;
import java.net.URI;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.StandardCopyOption;
import java.nio.file.StandardOpenOption;
import java.time.Duration;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.OptionalLong;
import java.util.function.LongSupplier;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/** Measures a real etcd, real files and a real process. */
class NodeMonitorIT {

    private static final Duration DEADLINE = Duration.ofSeconds(10);
    private static final URI NOBODY = URI.create("http://127.0.0.1:1");
    private static final OptionalLong UNKNOWN = OptionalLong.empty();
    private static final int WRITES = 50;

    @TempDir
    private Path directory = Path.of("");

    @Test
    void etcdsMetricsAreReadWhereverTheyAreAndRemembered() throws Exception {
        try (LocalCluster cluster = LocalCluster.plain(1, List.of("--unsafe-no-fsync=false"));
                TestConnections connections = TestConnections.plain()) {
            URI endpoint = cluster.member(0).clientUrl();
            EtcdConnection etcd = connections.get(endpoint);
            NodeMonitor monitor =
                    monitor(new Sources(List.of(NOBODY, endpoint), OptionalLong.of(1), List.of(), List.of()), () -> 0);

            monitor.measure();
            for (int i = 0; i < WRITES; i++) {
                etcd.commit(Transaction.begin().put("/a", "b" + i), DEADLINE);
            }
            monitor.measure();

            NodeMeasurements measured = monitor.latest().orElseThrow();
            assertEquals(Optional.empty(), measured.etcdFailure());
            assertEquals(2, measured.etcd().size());
            EtcdMetrics now = measured.etcdNow().orElseThrow();
            assertEquals(1, now.leaderChanges());
            assertTrue(now.slowApplies().isPresent()
                    && now.proposalsPending().isPresent()
                    && now.proposalsFailed().isPresent());
            EtcdMetrics.Histogram written =
                    now.walFsync().since(measured.etcd().get(0).walFsync());
            assertTrue(written.count() >= WRITES, written::toString);
            assertTrue(written.quantile(0.99) > 0, written::toString);
            assertFalse(now.backendCommit().buckets().isEmpty());
            assertEquals(OptionalLong.of(2L << 30), measured.quota(), "etcd's own word goes before its settings");
        }
    }

    /** The quota then comes from the settings. */
    @Test
    void whereNobodyListensThePlacesThatWereTriedAreNamed() {
        URI other = URI.create("http://127.0.0.1:2");

        NodeMeasurements measured =
                measured(new Sources(List.of(NOBODY, other), OptionalLong.of(7), List.of(), List.of()));

        String failure = measured.etcdFailure().orElseThrow();
        assertTrue(failure.contains("http://127.0.0.1:1/metrics: Connection refused"), failure);
        assertTrue(failure.contains("http://127.0.0.1:2/metrics: Connection refused"), failure);
        assertEquals(OptionalLong.of(7), measured.quota());
    }

    @Test
    void theRoomOnTheDisksIsThatOfTheirFileSystems() throws Exception {
        Path gone = directory.resolve("gone");

        List<DiskSpace> disks = measured(sources(List.of(), List.of(directory, gone), List.of()))
                .disks();

        assertEquals(Files.getFileStore(directory).getTotalSpace(), disks.get(0).total());
        assertTrue(
                disks.get(0).free() > 0 && disks.get(0).free() <= disks.get(0).total(), disks::toString);
        assertTrue(disks.get(1).failure().orElseThrow().contains(gone + " cannot be checked"), disks.get(1)::toString);
    }

    @Test
    void everyCertificateInAFileIsLookedAt() throws Exception {
        TestCertificates old = TestCertificates.create(directory.resolve("old"));
        TestCertificates next = TestCertificates.create(directory.resolve("next"));
        Path bundle = Files.write(directory.resolve("bundle.pem"), Files.readAllBytes(old.ca()));
        Files.write(bundle, Files.readAllBytes(next.ca()), StandardOpenOption.APPEND);
        Path own = old.issue("own", List.of("DNS:own")).certificate();
        Path none = directory.resolve("none.pem");

        List<CertificateFile> files = measured(sources(List.of(), List.of(), List.of(bundle, own, none)))
                .certificates();

        assertEquals(
                List.of("CN=test authority", "CN=test authority"),
                files.get(0).certificates().stream()
                        .map(CertificateInfo::subject)
                        .toList());
        assertEquals("CN=own", files.get(1).certificates().get(0).subject());
        assertTrue(files.get(2).readError().isPresent());
    }

    @Test
    void theListenersCertificatesAreWatchedBesideThoseOfEtcd() {
        Path ca = Path.of("/pki/ca.pem");
        Path own = Path.of("/pki/own.pem");
        Path shown = Path.of("/pki/listener.pem");

        Sources sources = Sources.of(
                NOBODY,
                Optional.empty(),
                Optional.of(new TlsFiles(ca, Optional.of(own), Optional.of(Path.of("/pki/own-key.pem")))),
                List.of(shown, ca));

        assertEquals(new Sources(List.of(NOBODY), UNKNOWN, List.of(), List.of(ca, own, shown)), sources);
    }

    /** The upgrade of a package does the same: it puts another file in the place of the running program. */
    @Test
    void aProgramThatWasReplacedWhileItRunsIsKnown() throws Exception {
        Path program = Files.copy(Path.of("/bin/sleep").toRealPath(), directory.resolve("etcd"));
        Process running = new ProcessBuilder(program.toString(), "60").start();
        try {
            NodeMonitor monitor = monitor(sources(List.of(), List.of(), List.of()), running::pid);
            monitor.measure();
            assertEquals(program.toString(), program(monitor));
            Path newer = Files.copy(Path.of("/bin/true").toRealPath(), directory.resolve("etcd.new"));
            Files.move(newer, program, StandardCopyOption.REPLACE_EXISTING);
            monitor.measure();
            assertEquals(program + " (deleted)", program(monitor));
        } finally {
            running.destroyForcibly().waitFor();
        }
    }

    private static String program(NodeMonitor monitor) {
        return monitor.latest().orElseThrow().process().orElseThrow().program();
    }

    private static Sources sources(List<URI> metrics, List<Path> directories, List<Path> certificates) {
        return new Sources(metrics, UNKNOWN, directories, certificates);
    }

    private static NodeMeasurements measured(Sources sources) {
        NodeMonitor monitor = monitor(sources, () -> 0);
        monitor.measure();
        return monitor.latest().orElseThrow();
    }

    private static NodeMonitor monitor(Sources sources, LongSupplier etcdPid) {
        return new NodeMonitor(
                sources,
                new EtcdHttp(Optional.empty(), System::nanoTime),
                () -> Seen.by(1, Seen.voter(1, 9)),
                etcdPid,
                Map.of(),
                NodeMonitor.INTERVAL,
                new SystemTime());
    }
}
