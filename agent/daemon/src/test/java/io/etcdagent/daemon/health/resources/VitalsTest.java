package io.etcdagent.daemon.health.resources;

import static org.junit.jupiter.api.Assertions.assertEquals;

import io.etcdagent.daemon.cluster.probe.EtcdMetrics;
import io.etcdagent.daemon.cluster.probe.EtcdMetrics.Histogram;
import io.etcdagent.daemon.cluster.view.Finding;
import io.etcdagent.daemon.cluster.view.RequestFailure;
import io.etcdagent.daemon.cluster.view.Symptom;
import io.etcdagent.daemon.etcd.model.MemberId;
import io.etcdagent.daemon.etcd.model.Quota;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.OptionalDouble;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;

class VitalsTest {

    private static final MemberId PEER = new MemberId(2);
    private static final long SECOND = 1_000_000_000L;

    private final List<EtcdMetrics> scrapes = new ArrayList<>();
    private final List<ThreadStats> threads = new ArrayList<>();

    private long seconds;
    private long fastSyncs;
    private long slowSyncs;
    private double slowRequests;
    private double cpuSeconds;
    private double failedPuts;
    private Map<MemberId, Double> inactivePeers = Map.of();

    VitalsTest() {
        scrapeAfter(0);
    }

    /** A fast sync takes 1 ms, and a slow one 700 ms. */
    private void scrapeAfter(long elapsedSeconds) {
        seconds += elapsedSeconds;
        Histogram syncs = new Histogram(
                List.of(new Histogram.Bucket(0.128, fastSyncs)),
                fastSyncs + slowSyncs,
                0.001 * (double) fastSyncs + 0.7 * (double) slowSyncs);
        scrapes.add(new EtcdMetrics(
                seconds * SECOND,
                syncs,
                new Histogram(List.of(), 0, 0),
                Quota.UNKNOWN,
                OptionalDouble.empty(),
                0,
                false,
                new EtcdMetrics.Load(
                        slowRequests,
                        cpuSeconds,
                        900,
                        inactivePeers,
                        Map.of(new RequestFailure("Put", "NotFound"), failedPuts))));
    }

    private List<Symptom> symptoms(long memoryLimit) {
        return new Vitals(scrapes, threads, memoryLimit)
                .findings(new MemberId(1)).stream().map(Finding::symptom).toList();
    }

    @Test
    void findings_fewSlowSyncs_reportsDiskUntilFastOnesFollow() {
        slowSyncs = 3;
        scrapeAfter(15);
        assertEquals(List.of(Symptom.SLOW_DISK), symptoms(0));

        fastSyncs = 10;
        scrapeAfter(15);
        assertEquals(List.of(), symptoms(0));
    }

    @Test
    void findings_writesEnd_forgetsSlowDisk() {
        slowSyncs = 30;
        scrapeAfter(15);
        scrapeAfter(15);
        assertEquals(List.of(Symptom.SLOW_DISK), symptoms(0));

        scrapeAfter(60);
        scrapeAfter(60);
        assertEquals(List.of(), symptoms(0));
    }

    @ParameterizedTest
    @CsvSource({"0, 2", "5000, 20"})
    void findings_occasionalStalls_areNotReported(long fast, long slow) {
        fastSyncs = fast;
        slowSyncs = slow;
        scrapeAfter(15);

        assertEquals(List.of(), symptoms(0));
    }

    @ParameterizedTest
    @CsvSource({"2, 15, true", "1, 15, false", "2, 1, false"})
    void findings_slowRequests_areOverloadOnlyIfLastingAndExpensive(int intervals, double cpu, boolean expected) {
        scrapeAfter(15);
        for (int i = 0; i < intervals; i++) {
            slowRequests += 30;
            cpuSeconds += cpu;
            scrapeAfter(15);
        }

        assertEquals(expected, symptoms(0).contains(Symptom.OVERLOADED));
    }

    @ParameterizedTest
    @CsvSource({"6, true", "2, false"})
    void findings_inactivePeer_countsOnlyIfProberFails(double probes, boolean expected) {
        inactivePeers = Map.of(PEER, 10.0);
        scrapeAfter(15);
        inactivePeers = Map.of(PEER, 10 + probes);
        scrapeAfter(15);

        assertEquals(expected, symptoms(0).contains(Symptom.ETCD_CANNOT_CONNECT));
    }

    @ParameterizedTest
    @CsvSource({"1, 40, true", "1, 15, false", "0, 2, false"})
    void findings_waitingForCpu_isStarvationOnlyIfItDominates(long run, long wait, boolean expected) {
        for (long i = 0; i < 3; i++) {
            threads.add(new ThreadStats(i * 5 * SECOND, i * run * SECOND, i * wait * SECOND, Map.of(), false));
        }

        assertEquals(expected, symptoms(0).contains(Symptom.CPU_STARVED));
    }

    @ParameterizedTest
    @CsvSource({"1, CPU_STARVED", "15, OVERLOADED"})
    void findings_slowRequestsOnBusyHost_blameClientsIfEtcdGetsCpuTime(double cpu, Symptom expected) {
        for (long i = 0; i < 3; i++) {
            threads.add(new ThreadStats(i * 5 * SECOND, i * 2 * SECOND, i * 10 * SECOND, Map.of(), false));
            slowRequests += 30;
            cpuSeconds += cpu;
            scrapeAfter(15);
        }

        assertEquals(List.of(expected), symptoms(0));
    }

    @ParameterizedTest
    @CsvSource({"5, 5, true", "0, 50, false", "50, 0, false", "1, 1, false"})
    void findings_failedRequests_countOnlyIfTheyGoOn(double first, double second, boolean expected) {
        scrapeAfter(15);
        failedPuts += first;
        scrapeAfter(15);
        failedPuts += second;
        scrapeAfter(15);

        assertEquals(expected, symptoms(0).contains(Symptom.FAILING_REQUESTS));
    }

    @Test
    void findings_blockedThread_isHangAfterSeconds() {
        threads.add(new ThreadStats(5 * SECOND, 0, 0, Map.of("7/1", 0L), false));
        assertEquals(List.of(), symptoms(0));

        threads.add(new ThreadStats(10 * SECOND, 0, 0, Map.of("7/1", 0L), false));
        assertEquals(List.of(Symptom.DISK_HUNG), symptoms(0));
    }

    @Test
    void findings_memory_isComparedWithLimit() {
        assertEquals(List.of(Symptom.MEMORY), symptoms(1000));
        assertEquals(List.of(), symptoms(2000));
    }
}
