package io.etcdagent.daemon.cluster.network;

import static org.junit.jupiter.api.Assertions.assertEquals;

import io.etcdagent.daemon.cluster.view.ClusterView;
import io.etcdagent.daemon.cluster.view.Finding;
import io.etcdagent.daemon.cluster.view.Liveness;
import io.etcdagent.daemon.cluster.view.Symptom;
import io.etcdagent.daemon.etcd.client.EtcdConnection;
import io.etcdagent.daemon.etcd.client.EtcdConnections;
import io.etcdagent.daemon.etcd.net.EtcdHttp;
import io.etcdagent.daemon.etcd.net.Network;
import io.etcdagent.daemon.etcd.net.PortState;
import io.etcdagent.daemon.etcd.net.TcpStatistics;
import io.etcdagent.daemon.etcd.tls.ClientTls;
import io.etcdagent.daemon.host.time.Time;
import io.etcdagent.daemon.testing.ClusterFixture;
import io.etcdagent.daemon.testing.FakeTime;
import java.net.URI;
import java.time.Duration;
import java.time.Instant;
import java.util.Collections;
import java.util.List;
import java.util.Optional;
import java.util.concurrent.ExecutorService;
import java.util.concurrent.Executors;
import java.util.concurrent.atomic.AtomicBoolean;
import java.util.concurrent.atomic.AtomicLong;
import java.util.function.IntPredicate;
import java.util.function.LongSupplier;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;

/** Judges the peer port of m2 over a scripted link. The suite {@code evidence} of the host tests has real ones. */
final class ConnectionProbeTest {

    private final AtomicLong nanos = new AtomicLong();
    private final ExecutorService executor = Executors.newCachedThreadPool();
    private final ClusterView cluster = ClusterFixture.of(2).cluster();

    private volatile int unansweredHandshakes;
    private volatile IntPredicate timesOut = padding -> false;
    private volatile PortState clientPort = PortState.UNKNOWN;
    private volatile String response = "HTTP/1.0 200 OK";

    private final ConnectionProbe probe = newProbe();

    private ConnectionProbe newProbe() {
        Time time = new FakeTime(nanos::get, () -> Instant.EPOCH);
        Network network = new Network() {
            @Override
            public boolean isSameForAllHosts(URI url) {
                return false;
            }

            @Override
            public EtcdHttp newHttpClient(ClientTls tls, LongSupplier clock) {
                return new EtcdHttp(tls, clock) {
                    @Override
                    public ProbeResponse probe(URI url, String path, int padding, Duration timeout)
                            throws ProbeException {
                        if (timesOut.test(padding)) {
                            throw new ProbeException(Stage.TIMEOUT, "timed out", null);
                        }
                        return new ProbeResponse(Duration.ZERO, response);
                    }
                };
            }
        };
        TcpStatistics tcp = new TcpStatistics() {
            @Override
            public int countUnanswered(URI url, int connections) {
                return unansweredHandshakes;
            }
        };
        EtcdConnections clients = new EtcdConnections() {
            @Override
            public EtcdConnection get(URI endpoint) {
                throw new UnsupportedOperationException();
            }

            @Override
            public PortState probePort(URI endpoint, Duration timeout) {
                return clientPort;
            }

            @Override
            public void close() {}
        };
        return new ConnectionProbe(
                clients, ClientTls.NONE, new PeerDialer(Optional::empty, network, time), tcp, executor, time);
    }

    @AfterEach
    void stopExecutor() {
        executor.shutdownNow();
    }

    private List<Symptom> check() throws InterruptedException {
        nanos.addAndGet(Duration.ofSeconds(10).toNanos());
        return probe.apply(cluster, Optional.empty(), true).ownFindings().stream()
                .map(Finding::symptom)
                .toList();
    }

    @ParameterizedTest
    @CsvSource({"16, UNREACHABLE", "4, PACKET_LOSS", "0, NO_RESPONSE"})
    void apply_timeouts_areExplainedByHandshakes(int unanswered, Symptom expected) throws InterruptedException {
        timesOut = padding -> true;
        unansweredHandshakes = unanswered;

        assertEquals(List.of(expected), check());
    }

    @Test
    void apply_onlyLargeRequestsTimeOut_blamesMtu() throws InterruptedException {
        timesOut = padding -> padding > 0;

        assertEquals(List.of(Symptom.LARGE_PACKETS_LOST), check());
    }

    @Test
    void apply_memberCeasesToRespond_reusesNoSuccess() throws InterruptedException {
        assertEquals(List.of(), check());
        unansweredHandshakes = 16;
        ClusterView silent = ClusterFixture.of(2).unreachable(2, Liveness.ALIVE).cluster();

        List<Finding> findings =
                probe.apply(silent, Optional.empty(), /* onDemand= */ false).ownFindings();

        assertEquals(
                List.of(Symptom.UNREACHABLE),
                findings.stream().map(Finding::symptom).toList());
    }

    @ParameterizedTest
    @CsvSource({"true, 1", "false, 0"})
    void apply_clientPortRefuses_isReportedOnlyIfEtcdHasPeerPort(boolean peerPortAnswers, int expectedFindings)
            throws InterruptedException {
        clientPort = PortState.REFUSED;
        timesOut = padding -> !peerPortAnswers;
        ClusterView silent = ClusterFixture.of(2).unreachable(2, Liveness.ALIVE).cluster();
        probe.apply(silent, Optional.empty(), true);
        nanos.addAndGet(Duration.ofSeconds(10).toNanos());

        assertEquals(
                Collections.nCopies(expectedFindings, Symptom.REFUSED),
                probe.apply(silent, Optional.empty(), true).ownFindings().stream()
                        .map(Finding::symptom)
                        .toList());
    }

    @Test
    void apply_oneSlowHandshake_isNothing() throws InterruptedException {
        AtomicBoolean first = new AtomicBoolean(true);
        timesOut = padding -> first.getAndSet(false);
        unansweredHandshakes = 1;

        assertEquals(List.of(), check());
    }

    @Test
    void apply_lossyLink_isReportedUntilSeveralSeriesLoseNothing() throws InterruptedException {
        timesOut = padding -> true;
        unansweredHandshakes = 5;
        check();
        timesOut = padding -> false;

        for (int unanswered : new int[] {0, 1, 0, 0}) {
            unansweredHandshakes = unanswered;
            assertEquals(List.of(Symptom.PACKET_LOSS), check());
        }
        assertEquals(List.of(), check());
    }

    @ParameterizedTest
    @CsvSource({"1970-01-01T01:00:00.9+01:00, 0", "1970-01-01T00:00:05Z, 1", "1969-12-31T23:59:55Z, 1"})
    void apply_timeOfPeer_isComparedWithOwnClock(String peerTime, int expectedFindings) throws InterruptedException {
        response = "HTTP/1.0 200 OK\r\n\r\n{\"OK\":true,\"Now\":\"" + peerTime + "\"}";

        assertEquals(Collections.nCopies(expectedFindings, Symptom.CLOCK_SKEW), check());
    }
}
