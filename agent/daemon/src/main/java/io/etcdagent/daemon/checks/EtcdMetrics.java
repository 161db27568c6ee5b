package io.etcdagent.daemon.checks;

import io.etcdagent.daemon.etcd.EtcdHttp;
import java.io.IOException;
import java.net.URI;
import java.time.Duration;
import java.util.ArrayList;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.OptionalDouble;
import java.util.regex.Pattern;

/**
 * The values on etcd's own metrics page at one moment. They count from the start of its process, in seconds and bytes.
 * Not every version reports the optional ones.
 *
 * @param atNanos when the page was read, by a monotonic clock
 * @param walFsync how long etcd's log took to reach the disk
 * @param backendCommit how long commits to the backend file took
 * @param leaderChanges how many times this member saw a new leader, including its first one
 * @param quota the maximum size of the backend file; negative if it is unlimited
 * @param slowApplies entries that took longer to apply than they should
 * @param proposalsPending writes that are waiting for the quorum
 * @param proposalsFailed writes that did not get a quorum
 */
public record EtcdMetrics(
        long atNanos,
        Histogram walFsync,
        Histogram backendCommit,
        double leaderChanges,
        OptionalDouble quota,
        OptionalDouble slowApplies,
        OptionalDouble proposalsPending,
        OptionalDouble proposalsFailed) {

    private static final Duration REQUEST_TIMEOUT = Duration.ofSeconds(5);

    private static final String NUMBER = "-?\\d+(?:\\.\\d+)?(?:e[+-]\\d+)?";

    /** A line of the Prometheus text format as etcd writes it, for the metrics that are used here. */
    private static final Pattern SAMPLE = Pattern.compile(
            "^(etcd_(?:disk|server)_\\w+(?:\\{le=\"" + NUMBER + "\"\\})?) (" + NUMBER + ")\n", Pattern.MULTILINE);

    /**
     * How long something took, and how often.
     *
     * @param buckets the smallest first, without the unlimited one
     * @param sum the sum of all durations, in seconds
     */
    public record Histogram(List<Bucket> buckets, long count, double sum) {

        /** How many observations were no longer than the bound, including those in the smaller buckets. */
        public record Bucket(double bound, long count) {}

        /** What was added since an earlier state of this histogram. */
        Histogram since(Histogram previous) {
            return new Histogram(
                    buckets.stream()
                            .map(bucket ->
                                    new Bucket(bucket.bound(), bucket.count() - previous.countUpTo(bucket.bound())))
                            .toList(),
                    count - previous.count,
                    sum - previous.sum);
        }

        private long countUpTo(double bound) {
            return buckets.stream()
                    .filter(bucket -> bucket.bound() == bound)
                    .mapToLong(Bucket::count)
                    .sum();
        }

        /**
         * The value that this share of the observations did not exceed, calculated as Prometheus does: the observations
         * are taken to be evenly spread within a bucket, and those beyond the largest bound count as that bound.
         * Meaningless if there are no observations.
         *
         * @param fraction between 0 and 1
         */
        double quantile(double fraction) {
            double rank = fraction * (double) count;
            double lowerBound = 0;
            long below = 0;
            for (Bucket bucket : buckets) {
                if ((double) bucket.count() >= rank && bucket.count() > below) {
                    return lowerBound
                            + (bucket.bound() - lowerBound) * (rank - below) / (double) (bucket.count() - below);
                }
                lowerBound = bucket.bound();
                below = bucket.count();
            }
            return lowerBound;
        }
    }

    /**
     * Reads the metrics page from the first URL that serves it.
     *
     * @throws IOException if none does; the message says why for each URL, in words for operators
     */
    static EtcdMetrics read(EtcdHttp http, List<URI> urls, long atNanos) throws IOException {
        List<String> failures = new ArrayList<>();
        for (URI url : urls) {
            try {
                EtcdHttp.Response response = http.get(url, "/metrics", REQUEST_TIMEOUT);
                if (response.status() != 200) {
                    throw new IOException("the answer has status " + response.status());
                }
                return parse(response.body(), atNanos);
            } catch (IOException e) {
                failures.add(url + "/metrics: " + e.getMessage());
            }
        }
        throw new IOException(String.join("; ", failures));
    }

    /** @throws IOException if this is another page, or an incomplete one */
    static EtcdMetrics parse(String page, long atNanos) throws IOException {
        Map<String, Double> samples = new LinkedHashMap<>();
        SAMPLE.matcher(page).results().forEach(line -> samples.put(line.group(1), Double.valueOf(line.group(2))));
        return new EtcdMetrics(
                atNanos,
                histogram(samples, "etcd_disk_wal_fsync_duration_seconds"),
                histogram(samples, "etcd_disk_backend_commit_duration_seconds"),
                required(samples, "etcd_server_leader_changes_seen_total"),
                optional(samples, "etcd_server_quota_backend_bytes"),
                optional(samples, "etcd_server_slow_apply_total"),
                optional(samples, "etcd_server_proposals_pending"),
                optional(samples, "etcd_server_proposals_failed_total"));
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
                .orElseThrow(() ->
                        new IOException(name + " is missing: this is not etcd's metrics page, or only a part of it"));
    }

    private static OptionalDouble optional(Map<String, Double> samples, String name) {
        Double value = samples.get(name);
        return value == null ? OptionalDouble.empty() : OptionalDouble.of(value);
    }

    /** Whether both pages are from the same process of etcd: its counters only grow. */
    boolean isSameProcess(EtcdMetrics previous) {
        return walFsync.count() >= previous.walFsync.count();
    }
}
