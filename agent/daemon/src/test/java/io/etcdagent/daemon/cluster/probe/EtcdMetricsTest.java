package io.etcdagent.daemon.cluster.probe;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import io.etcdagent.daemon.cluster.probe.EtcdMetrics.Histogram;
import io.etcdagent.daemon.cluster.probe.EtcdMetrics.Histogram.Bucket;
import io.etcdagent.daemon.etcd.model.Quota;
import io.etcdagent.systemd.LineTail;
import java.io.ByteArrayInputStream;
import java.io.IOException;
import java.nio.charset.StandardCharsets;
import java.util.List;
import java.util.Map;
import java.util.OptionalDouble;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;
import org.junit.jupiter.params.provider.ValueSource;

class EtcdMetricsTest {

    /** 90 observations up to 1 ms, 8 up to 2 ms, 1 up to 4 ms, and 1 above. */
    private static final Histogram LATENCIES = histogram(90, 98, 99, 100);

    private static final String PAGE = """
            etcd_debugging_mvcc_compact_revision 1234
            # HELP etcd_disk_wal_fsync_duration_seconds The latency distributions of fsync called by WAL.
            # TYPE etcd_disk_wal_fsync_duration_seconds histogram
            etcd_disk_wal_fsync_duration_seconds_bucket{le="0.001"} 3
            etcd_disk_wal_fsync_duration_seconds_bucket{le="0.002"} 5
            etcd_disk_wal_fsync_duration_seconds_bucket{le="+Inf"} 6
            etcd_disk_wal_fsync_duration_seconds_sum 0.01482138
            etcd_disk_wal_fsync_duration_seconds_count 6
            etcd_disk_backend_commit_duration_seconds_bucket{le="0.001"} 1.5e+06
            etcd_disk_backend_commit_duration_seconds_bucket{le="+Inf"} 1.5e+06
            etcd_disk_backend_commit_duration_seconds_sum 5e-05
            etcd_disk_backend_commit_duration_seconds_count 1.5e+06
            etcd_server_leader_changes_seen_total 1
            etcd_server_proposals_failed_total NaN
            etcd_server_quota_backend_bytes 2.147483648e+09
            etcd_server_slow_apply_total 7
            etcd_server_version{server_version="3.5.16"} 1
            grpc_server_handled_total{grpc_code="OK",grpc_method="Range"} 12
            """;

    @Test
    void parse_validPage_extractsMetrics() throws Exception {
        assertEquals(
                new EtcdMetrics(
                        5,
                        new Histogram(List.of(new Bucket(0.001, 3), new Bucket(0.002, 5)), 6, 0.01482138),
                        new Histogram(List.of(new Bucket(0.001, 1_500_000)), 1_500_000, 0.00005),
                        new Quota(2L << 30),
                        OptionalDouble.of(1234),
                        0,
                        false,
                        new EtcdMetrics.Load(7, 0, 0, Map.of(), Map.of())),
                parse(PAGE, 5));
    }

    @ParameterizedTest
    @CsvSource({"3, 0, false", "4, 0, true", "3, 1, true"})
    void parse_snapshotSeries_detectsTransfer(int started, int toPeer, boolean expected) throws Exception {
        String page = PAGE + """
                etcd_network_snapshot_send_inflights_total{To="a1"} 0
                etcd_network_snapshot_send_inflights_total{To="b2"} %d
                grpc_server_handled_total{grpc_code="OK",grpc_method="Snapshot"} 2
                grpc_server_handled_total{grpc_code="Unavailable",grpc_method="Snapshot"} 1
                grpc_server_started_total{grpc_method="Snapshot"} %d
                grpc_server_started_total{grpc_method="Watch"} 99
                """.formatted(toPeer, started);

        assertEquals(expected, parse(page, 0).sendingSnapshot());
    }

    /** etcd may exit in the middle of a response, and a truncated number must not be parsed. */
    @ParameterizedTest
    @ValueSource(strings = {"_count 6", "_sum 5e", "+06\netcd_server", "_total 1\n", "\netcd_server_proposals"})
    void parse_truncatedPage_throws(String cutPoint) {
        String truncated = PAGE.substring(0, PAGE.indexOf(cutPoint));

        assertThrows(IOException.class, () -> parse(truncated, 0));
    }

    @Test
    void parse_unrelatedPage_throws() {
        IOException e = assertThrows(IOException.class, () -> parse("<html>\n", 0));

        assertTrue(String.valueOf(e.getMessage()).contains("not from etcd"), e::toString);
    }

    @Test
    void since_returnsDifference() {
        assertEquals(
                histogram(100, 101, 101, 102), histogram(190, 199, 200, 202).since(LATENCIES));
    }

    @Test
    void isSameProcess_counterDecreased_returnsFalse() throws Exception {
        EtcdMetrics first = parse(PAGE, 0);
        EtcdMetrics later = parse(PAGE.replace("_count 6", "_count 7"), 0);

        assertTrue(later.isSameProcess(first));
        assertFalse(first.isSameProcess(later));
    }

    private static EtcdMetrics parse(String page, long timestampNanos) throws IOException {
        LineTail samples = new LineTail(100, EtcdMetrics.SAMPLE.asMatchPredicate());
        samples.readAvailable(new ByteArrayInputStream(page.getBytes(StandardCharsets.UTF_8)));
        return EtcdMetrics.parse(samples.lines(), timestampNanos, member -> true);
    }

    private static Histogram histogram(long upTo1, long upTo2, long upTo4, long count) {
        return new Histogram(
                List.of(new Bucket(0.001, upTo1), new Bucket(0.002, upTo2), new Bucket(0.004, upTo4)), count, (double)
                        count);
    }
}
