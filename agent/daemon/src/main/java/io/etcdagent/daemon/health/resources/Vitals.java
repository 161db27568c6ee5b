package io.etcdagent.daemon.health.resources;

import io.etcdagent.daemon.cluster.probe.EtcdMetrics;
import io.etcdagent.daemon.cluster.probe.EtcdMetrics.Histogram;
import io.etcdagent.daemon.cluster.view.Detail;
import io.etcdagent.daemon.cluster.view.Finding;
import io.etcdagent.daemon.cluster.view.RequestFailure;
import io.etcdagent.daemon.cluster.view.Symptom;
import io.etcdagent.daemon.etcd.model.MemberId;
import java.time.Duration;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.TreeMap;
import java.util.function.Function;
import java.util.stream.Stream;

/**
 * Finds what makes the running local member slow, from the last samples. Unlike the {@link Thresholds}, it reports
 * only what clients notice, needs few samples, and forgets them quickly. Performs no I/O.
 *
 * @param scrapes etcd's metrics, oldest first, all from the current process
 * @param threads the samples of its threads, oldest first
 * @param memoryLimit in bytes, or 0 if unknown
 */
record Vitals(List<EtcdMetrics> scrapes, List<ThreadStats> threads, long memoryLimit) {

    /** The longest period over which a disk's latency is averaged. It covers two scrapes of a quiet member. */
    private static final Duration DISK_WINDOW = Duration.ofSeconds(145);

    /** How many samples suffice to average over a shorter period, so that a finding clears soon after its cause. */
    private static final int ENOUGH_SAMPLES = 10;

    /** How many slow samples it takes to call a disk slow. One stall must not be enough. */
    private static final int MIN_SLOW_SAMPLES = 3;

    /** The limit of the mean WAL fsync latency: ten times what etcd recommends, and its default heartbeat interval. */
    private static final double MAX_FSYNC_SECONDS = 0.1;

    /** The limit of the mean backend commit latency: the threshold of the upstream alert etcdHighCommitDurations. */
    private static final double MAX_COMMIT_SECONDS = 0.25;

    /** The latency above which a sample is slow. It is a bucket boundary of both histograms. */
    private static final double SLOW_SAMPLE_SECONDS = 0.128;

    /** How long a thread must be blocked for the disk to count as hung: longer than the timeout of etcd's requests. */
    static final Duration MIN_HANG = Duration.ofSeconds(8);

    private static final double MIN_SLOW_REQUESTS_PER_SECOND = 0.5;

    /** How many CPUs etcd must use to count as busy. Requests that wait for another member are slow but use none. */
    private static final double MIN_BUSY_CPUS = 0.25;

    private static final double MIN_FAILURES_PER_MINUTE = 4;

    private static final double MAX_MEMORY_PERCENT = 85;

    /**
     * The rate of probes that shows that they fail. etcd records a round trip every 30 s for a peer that it can reach,
     * and every 5 s otherwise, on two probers.
     */
    private static final double FAILING_PROBES_PER_SECOND = 0.3;

    List<Finding> findings(MemberId member) {
        return Stream.of(
                        hang().map(symptom -> Finding.of(symptom, member)),
                        slowDisk(EtcdMetrics::walFsync, MAX_FSYNC_SECONDS)
                                .or(() -> slowDisk(EtcdMetrics::backendCommit, MAX_COMMIT_SECONDS))
                                .map(millis -> Finding.of(Symptom.SLOW_DISK, member, new Detail.Millis(millis))),
                        cpuWaitPercent()
                                .map(percent -> Finding.of(Symptom.CPU_STARVED, member, new Detail.Percent(percent))),
                        slowRequests(MIN_BUSY_CPUS)
                                .map(requests -> Finding.of(Symptom.OVERLOADED, member, new Detail.Count(requests))),
                        Optional.of(unreachedPeers())
                                .filter(peers -> !peers.isEmpty())
                                .map(peers -> Finding.of(Symptom.ETCD_CANNOT_CONNECT, member, peers)),
                        failingRequests(member),
                        memoryPercent().map(percent -> Finding.of(Symptom.MEMORY, member, new Detail.Percent(percent))))
                .flatMap(Optional::stream)
                .toList();
    }

    /** Returns whether etcd has been using or awaiting a CPU enough to be worth a closer look. */
    boolean isBusy() {
        if (threads.size() < 2) {
            return false;
        }
        ThreadStats last = fromEnd(threads, 0);
        ThreadStats before = fromEnd(threads, 1);
        return last.runNanos() + last.waitNanos() - before.runNanos() - before.waitNanos()
                > MIN_BUSY_CPUS * (double) (last.nanos() - before.nanos());
    }

    /** Returns whether requests have failed since the previous scrape, which another one has to confirm. */
    boolean hasFailedRequests() {
        return !failuresPerMinute(0).isEmpty();
    }

    /**
     * Returns the most frequent request failure that occurred in both of the last two intervals. A burst, as when a
     * token has expired, is in one interval only.
     */
    private Optional<Finding> failingRequests(MemberId member) {
        Map<RequestFailure, Double> earlier = failuresPerMinute(1);
        return failuresPerMinute(0).entrySet().stream()
                .filter(failure -> earlier.containsKey(failure.getKey()))
                .max(Map.Entry.comparingByValue())
                .map(failure -> Finding.of(
                        Symptom.FAILING_REQUESTS,
                        member,
                        new Detail.FailedRequests(Math.round(failure.getValue()), failure.getKey())));
    }

    private Map<RequestFailure, Double> failuresPerMinute(int age) {
        if (scrapes.size() < age + 2) {
            return Map.of();
        }
        EtcdMetrics end = fromEnd(scrapes, age);
        EtcdMetrics start = fromEnd(scrapes, age + 1);
        Map<RequestFailure, Double> rates = new TreeMap<>(end.load().failedRequests());
        rates.replaceAll((kind, count) -> count - start.load().failedRequests().getOrDefault(kind, 0.0));
        rates.values().removeIf(count -> count < 2 || 60 * count / seconds(start, end) < MIN_FAILURES_PER_MINUTE);
        rates.replaceAll((kind, count) -> 60 * count / seconds(start, end));
        return rates;
    }

    private Optional<Symptom> hang() {
        if (threads.isEmpty()) {
            return Optional.empty();
        }
        ThreadStats last = fromEnd(threads, 0);
        if (last.suspended()) {
            return Optional.of(Symptom.FROZEN);
        }
        return last.blockedSince().values().stream().anyMatch(since -> last.nanos() - since >= MIN_HANG.toNanos())
                ? Optional.of(Symptom.DISK_HUNG)
                : Optional.empty();
    }

    /** Returns the mean latency in milliseconds if it is too high. */
    private Optional<Long> slowDisk(Function<EtcdMetrics, Histogram> histogram, double maxSeconds) {
        Histogram recent = new Histogram(List.of(), 0, 0);
        for (int age = 1; age < scrapes.size() && recent.count() < ENOUGH_SAMPLES; age++) {
            if (seconds(fromEnd(scrapes, age), fromEnd(scrapes, 0)) <= (double) DISK_WINDOW.toSeconds()) {
                recent = histogram.apply(fromEnd(scrapes, 0)).since(histogram.apply(fromEnd(scrapes, age)));
            }
        }
        double mean = recent.sum() / (double) Math.max(1, recent.count());
        return mean > maxSeconds && recent.count() - recent.countUpTo(SLOW_SAMPLE_SECONDS) >= MIN_SLOW_SAMPLES
                ? Optional.of(Math.round(mean * 1000))
                : Optional.empty();
    }

    /**
     * Returns the percentage of their runnable time that etcd's threads waited for a CPU, if they were starved in both
     * of the last two intervals. On average, a thread must always have been waiting. Any busy host makes etcd wait
     * longer than it runs, so that counts only if it is extreme, or if requests are slow although etcd gets little CPU
     * time.
     */
    private Optional<Long> cpuWaitPercent() {
        int minRatio =
                slowRequests(0).isPresent() && slowRequests(MIN_BUSY_CPUS).isEmpty() ? 3 : 30;
        long percent = 0;
        for (int age = 0; age < 2; age++) {
            if (threads.size() < age + 2) {
                return Optional.empty();
            }
            ThreadStats end = fromEnd(threads, age);
            ThreadStats start = fromEnd(threads, age + 1);
            long wait = end.waitNanos() - start.waitNanos();
            long run = end.runNanos() - start.runNanos();
            if (wait <= end.nanos() - start.nanos() || wait < minRatio * run) {
                return Optional.empty();
            }
            percent = Math.max(percent, 100 * wait / Math.max(1, wait + run));
        }
        return Optional.of(percent);
    }

    /** Returns the slow requests per minute. Two intervals are needed, because a defragmentation causes one burst. */
    private Optional<Long> slowRequests(double minCpus) {
        double rate = 0;
        for (int age = 1; age >= 0; age--) {
            if (scrapes.size() < age + 2) {
                return Optional.empty();
            }
            EtcdMetrics end = fromEnd(scrapes, age);
            EtcdMetrics start = fromEnd(scrapes, age + 1);
            rate = (end.load().slowRequests() - start.load().slowRequests()) / seconds(start, end);
            double cpus = (end.load().cpuSeconds() - start.load().cpuSeconds()) / seconds(start, end);
            if (rate < MIN_SLOW_REQUESTS_PER_SECOND || cpus < minCpus) {
                return Optional.empty();
            }
        }
        return Optional.of(Math.round(rate * 60));
    }

    /**
     * Returns the peers that etcd marks as inactive and also fails to probe (probing_status.go). The mark alone can be
     * a mistake.
     */
    private List<MemberId> unreachedPeers() {
        if (scrapes.size() < 2) {
            return List.of();
        }
        EtcdMetrics last = fromEnd(scrapes, 0);
        EtcdMetrics before = fromEnd(scrapes, 1);
        double minProbes = Math.max(5, FAILING_PROBES_PER_SECOND * seconds(before, last));
        return last.load().inactivePeers().entrySet().stream()
                .filter(peer ->
                        peer.getValue() - before.load().inactivePeers().getOrDefault(peer.getKey(), peer.getValue())
                                >= minProbes)
                .map(Map.Entry::getKey)
                .sorted()
                .toList();
    }

    private Optional<Long> memoryPercent() {
        return scrapes.isEmpty() || memoryLimit <= 0
                ? Optional.empty()
                : Optional.of(Math.round(100 * fromEnd(scrapes, 0).load().memoryBytes() / (double) memoryLimit))
                        .filter(percent -> percent >= MAX_MEMORY_PERCENT);
    }

    private static double seconds(EtcdMetrics start, EtcdMetrics end) {
        return Math.max(1, (end.timestampNanos() - start.timestampNanos()) / 1e9);
    }

    private static <T> T fromEnd(List<T> samples, int age) {
        return samples.get(samples.size() - 1 - age);
    }
}
