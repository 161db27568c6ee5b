package io.etcdagent.daemon.cluster.probe;

import io.etcdagent.daemon.cluster.view.RequestFailure;
import io.etcdagent.daemon.etcd.model.MemberId;
import io.etcdagent.daemon.etcd.model.Quota;
import io.etcdagent.daemon.etcd.net.EtcdHttp;
import java.io.IOException;
import java.net.URI;
import java.time.Duration;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.OptionalDouble;
import java.util.Set;
import java.util.TreeMap;
import java.util.function.Predicate;
import java.util.regex.Matcher;
import java.util.regex.Pattern;

/**
 * One scrape of etcd's metrics endpoint. Values are cumulative since etcd started, in seconds and bytes. Not every etcd
 * version reports the optional values.
 *
 * @param timestampNanos the time of the scrape, on a monotonic clock
 * @param compactRevision the revision of the latest compaction, which is not positive if there has been none
 * @param keys the number of current keys, or 0 if it is not reported
 * @param sendingSnapshot whether a snapshot is being sent to a client or a peer
 */
public record EtcdMetrics(
        long timestampNanos,
        Histogram walFsync,
        Histogram backendCommit,

        Quota quota,
        OptionalDouble compactRevision,
        long keys,
        boolean sendingSnapshot,
        Load load) {

    private static final String SNAPSHOT_SERIES =
            "(?:etcd_network_snapshot_send_inflights_total|grpc_server_(?:started|handled)_total(?=\\S*\"Snapshot\"))\\S*";

    private static final Duration REQUEST_TIMEOUT = Duration.ofSeconds(5);

    private static final String NUMBER = "-?\\d+(?:\\.\\d+)?(?:e[+-]\\d+)?";

    /** A series that every etcd writes after those of the disk, and so shows that those were not cut off. */
    private static final String SERIES_AFTER_DISK = "etcd_server_leader_changes_seen_total";

    private static final String LOAD_SERIES = "process_cpu_seconds_total|go_memstats_(?:sys|heap_released)_bytes"
            + "|etcd_network_(?:active_peers|peer_round_trip_time_seconds_count)\\S*";

    private static final Pattern PROBED_PEER =
            Pattern.compile("etcd_network_peer_round_trip_time_seconds_count[{]To=\"([0-9a-f]{1,16})\"[}]");

    /** Matches the name of a series that counts failed requests, except for statuses that follow from an outage. */
    private static final Pattern FAILED_REQUESTS = Pattern.compile("grpc_server_handled_total[{]grpc_code=\"("
            + RequestFailure.STATUSES + ")\",grpc_method=\"(" + RequestFailure.METHODS + ")\"\\S*");

    /**
     * The failures that are normal and not reported. The agents' own reads need no permission, and Kubernetes retries a
     * read of a compacted revision.
     */
    private static final Set<RequestFailure> ROUTINE_FAILURES =
            Set.of(new RequestFailure("Range", "PermissionDenied"), new RequestFailure("Range", "OutOfRange"));

    /** Matches one line of a metric that this class reads, in the Prometheus text format. */
    public static final Pattern SAMPLE = Pattern.compile(
            "(?:" + SNAPSHOT_SERIES + "|" + LOAD_SERIES + ") " + NUMBER + "|" + FAILED_REQUESTS.pattern() + " (?!0$)"
                    + NUMBER + "|etcd_(?:disk|server|debugging_mvcc)_\\w++(?:\\{le=\"" + NUMBER + "\"\\})? " + NUMBER);

    /**
     * What the process is doing.
     *
     * @param slowRequests the requests that took etcd longer than 100 ms to execute
     * @param memoryBytes what Go has taken from the kernel. Excludes the database file, whose pages can be reclaimed
     * @param inactivePeers how often etcd has probed each serving peer that it does not consider connected
     * @param failedRequests by method and status
     */
    public record Load(
            double slowRequests,
            double cpuSeconds,
            double memoryBytes,
            Map<MemberId, Double> inactivePeers,
            Map<RequestFailure, Double> failedRequests) {}

    /**
     * A latency histogram.
     *
     * @param buckets in ascending order, excluding {@code +Inf}
     * @param sum the sum of all observations, in seconds
     */
    public record Histogram(List<Bucket> buckets, long count, double sum) {

        /** The cumulative count of observations up to and including the bound. */
        public record Bucket(double bound, long count) {}

        /** Returns the observations added since the previous snapshot. */
        public Histogram since(Histogram previous) {
            return new Histogram(
                    buckets.stream()
                            .map(bucket ->
                                    new Bucket(bucket.bound(), bucket.count() - previous.countUpTo(bucket.bound())))
                            .toList(),
                    count - previous.count,
                    sum - previous.sum);
        }

        public long countUpTo(double bound) {
            return buckets.stream()
                    .filter(bucket -> bucket.bound() == bound)
                    .mapToLong(Bucket::count)
                    .sum();
        }
    }

    /**
     * Scrapes the first URL that serves the metrics.
     *
     * @param isServing whether a member is up. It is no finding that etcd cannot connect to the others
     * @throws IOException if all URLs fail. The message lists each error
     */
    public static EtcdMetrics read(EtcdHttp http, List<URI> urls, long timestampNanos, Predicate<MemberId> isServing)
            throws IOException {
        List<String> failures = new ArrayList<>();
        for (URI url : urls) {
            try {
                return parse(http.readMetrics(url, SAMPLE, REQUEST_TIMEOUT), timestampNanos, isServing);
            } catch (IOException e) {
                failures.add(url + "/metrics: " + e.getMessage());
            }
        }
        throw new IOException(String.join("; ", failures));
    }

    /**
     * Parses the lines of a metrics page that match {@link #SAMPLE}.
     *
     * @throws IOException if the page is truncated or not from etcd
     */
    public static EtcdMetrics parse(List<String> lines, long timestampNanos, Predicate<MemberId> isServing)
            throws IOException {
        Map<String, Double> samples = new LinkedHashMap<>();
        lines.stream().map(line -> line.split(" ", 2)).forEach(pair -> samples.put(pair[0], Double.valueOf(pair[1])));
        required(samples, SERIES_AFTER_DISK);
        return new EtcdMetrics(
                timestampNanos,
                histogram(samples, "etcd_disk_wal_fsync_duration_seconds"),
                histogram(samples, "etcd_disk_backend_commit_duration_seconds"),
                new Quota((long)
                        optional(samples, "etcd_server_quota_backend_bytes").orElse(0)),
                optional(samples, "etcd_debugging_mvcc_compact_revision"),
                (long) optional(samples, "etcd_debugging_mvcc_keys_total").orElse(0),
                sum(samples, "etcd_network_snapshot_send_inflights_total") > 0
                        || sum(samples, "grpc_server_started_total")
                                > sum(samples, "grpc_server_handled_total", "\"Snapshot\""),
                new Load(
                        sum(samples, "etcd_server_slow_apply_total"),
                        sum(samples, "process_cpu_seconds_total"),
                        sum(samples, "go_memstats_sys_bytes") - sum(samples, "go_memstats_heap_released_bytes"),
                        inactivePeers(samples, isServing),
                        failedRequests(samples)));
    }

    private static Map<RequestFailure, Double> failedRequests(Map<String, Double> samples) {
        Map<RequestFailure, Double> failed = new TreeMap<>();
        samples.forEach((name, count) -> {
            Matcher series = FAILED_REQUESTS.matcher(name);
            if (series.matches()) {
                failed.put(new RequestFailure(series.group(2), series.group(1)), count);
            }
        });
        failed.keySet().removeAll(ROUTINE_FAILURES);
        return failed;
    }

    private static Map<MemberId, Double> inactivePeers(Map<String, Double> samples, Predicate<MemberId> isServing) {
        Map<MemberId, Double> peers = new HashMap<>();
        samples.forEach((name, probes) -> {
            Matcher peer = PROBED_PEER.matcher(name);
            if (peer.matches()
                    && isServing.test(MemberId.parse(peer.group(1)))
                    && samples.entrySet().stream()
                            .noneMatch(active -> active.getKey().endsWith("Remote=\"" + peer.group(1) + "\"}")
                                    && active.getValue() > 0)) {
                peers.put(MemberId.parse(peer.group(1)), probes);
            }
        });
        return Map.copyOf(peers);
    }

    private static double sum(Map<String, Double> samples, String name) {
        return sum(samples, name, "");
    }

    private static double sum(Map<String, Double> samples, String name, String label) {
        return samples.entrySet().stream()
                .filter(sample ->
                        sample.getKey().startsWith(name) && sample.getKey().contains(label))
                .mapToDouble(Map.Entry::getValue)
                .sum();
    }

    private static Histogram histogram(Map<String, Double> samples, String name) throws IOException {
        String bucketPrefix = name + "_bucket{le=\"";
        List<Histogram.Bucket> buckets = new ArrayList<>();
        samples.forEach((sample, value) -> {
            if (sample.startsWith(bucketPrefix)) {
                String bound = sample.substring(bucketPrefix.length(), sample.indexOf('"', bucketPrefix.length()));
                buckets.add(new Histogram.Bucket(Double.parseDouble(bound), value.longValue()));
            }
        });
        return new Histogram(buckets, (long) required(samples, name + "_count"), required(samples, name + "_sum"));
    }

    private static double required(Map<String, Double> samples, String name) throws IOException {
        return optional(samples, name)
                .orElseThrow(() -> new IOException(name + " is missing: the response is truncated or not from etcd"));
    }

    private static OptionalDouble optional(Map<String, Double> samples, String name) {
        Double value = samples.get(name);
        return value == null ? OptionalDouble.empty() : OptionalDouble.of(value);
    }

    /** Returns whether both scrapes may come from the same etcd process. A counter that decreased means a restart. */
    public boolean isSameProcess(EtcdMetrics previous) {
        return walFsync.count() >= previous.walFsync.count();
    }
}
