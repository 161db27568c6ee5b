package io.etcdagent.daemon.health.resources;

import java.time.Duration;
import java.util.ArrayList;
import java.util.HashSet;
import java.util.List;
import java.util.Optional;
import java.util.Set;

/**
 * The size and the revisions of the local database over the last day. The history is kept in memory, so it
 * survives a restart of etcd but not of the agent.
 *
 * @param samples oldest first
 */
public record DatabaseHistory(List<Sample> samples) {

    public static final DatabaseHistory EMPTY = new DatabaseHistory(List.of());

    /** How long samples are kept. Must exceed the default threshold of {@link Check#COMPACTION}. */
    private static final Duration RETENTION = Duration.ofHours(26);

    private static final Duration SAMPLE_INTERVAL = Duration.ofMinutes(10);

    /** How long every sample is kept, before only one per interval is. */
    private static final Duration DETAIL_RETENTION = Duration.ofMinutes(30);

    /** The shortest history that shows a trend: three of etcd's periodic compactions, which run at least hourly. */
    private static final Duration MIN_TREND_SPAN = Duration.ofHours(3);

    /**
     * One measurement.
     *
     * @param timestampNanos the time of the measurement, on a monotonic clock
     * @param fileBytes the size that counts toward the quota
     * @param usedBytes the size of the database without its free pages
     * @param compactRevision the revision of the latest compaction, or 0 if there has been none
     */
    public record Sample(
            long timestampNanos, long fileBytes, long usedBytes, long keys, long revision, long compactRevision) {}

    /**
     * The period since the compacted revision last changed, or since the start of the history.
     *
     * @param growthBytes how much the database has grown in that period
     */
    record UncompactedPeriod(long compactRevision, Duration duration, long growthBytes) {}

    /** Returns a copy that ends with the sample. */
    DatabaseHistory with(Sample sample) {
        List<Sample> kept = new ArrayList<>();
        for (Sample earlier : samples) {
            Duration age = between(earlier, sample);
            boolean isNeeded = kept.isEmpty()
                    || age.compareTo(DETAIL_RETENTION) <= 0
                    || between(kept.get(kept.size() - 1), earlier).compareTo(SAMPLE_INTERVAL) >= 0;
            if (isNeeded && age.compareTo(RETENTION) <= 0) {
                kept.add(earlier);
            }
        }
        kept.add(sample);
        return new DatabaseHistory(List.copyOf(kept));
    }

    /** Returns the current period without a compaction, or empty if there are no samples. */
    Optional<UncompactedPeriod> uncompactedPeriod() {
        if (samples.isEmpty()) {
            return Optional.empty();
        }
        Sample latest = latest();
        return samples.stream()
                .filter(sample -> sample.compactRevision() == latest.compactRevision())
                .findFirst()
                .map(first -> new UncompactedPeriod(
                        latest.compactRevision(), between(first, latest), latest.usedBytes() - first.usedBytes()));
    }

    /**
     * Estimates when the database will reach a size. Returns empty if the history is too short or shows no sustained
     * growth.
     *
     * <p>The estimate splits the history into thirds, compares their peak sizes, and uses the smaller increase. It
     * therefore ignores both a single bulk load and the rise and fall between regular compactions. If only some
     * of the thirds contain a compaction, their peaks are not comparable, and there is no estimate.
     */
    Optional<Duration> timeUntil(long bytes) {
        if (samples.isEmpty() || between(samples.get(0), latest()).compareTo(MIN_TREND_SPAN) < 0) {
            return Optional.empty();
        }
        Duration third = between(samples.get(0), latest()).dividedBy(3);
        long[] peaks = new long[3];
        Set<Integer> compactedThirds = new HashSet<>();
        long compactRevision = samples.get(0).compactRevision();
        for (Sample sample : samples) {
            int index = (int) Math.min(2, between(samples.get(0), sample).dividedBy(third));
            peaks[index] = Math.max(peaks[index], sample.usedBytes());
            if (sample.compactRevision() != compactRevision) {
                compactRevision = sample.compactRevision();
                compactedThirds.add(index);
            }
        }
        if (!compactedThirds.isEmpty() && compactedThirds.size() < peaks.length) {
            return Optional.empty();
        }
        long increase = Math.min(peaks[1] - peaks[0], peaks[2] - peaks[1]);
        return increase <= 0
                ? Optional.empty()
                : Optional.of(Duration.ofSeconds(
                        (long) ((double) Math.max(0, bytes - peaks[2]) / increase * third.toSeconds())));
    }

    /**
     * Returns about how long ago the first write after a revision was. Empty if that was before the first sample, or if
     * the samples around it are too far apart to tell within a quarter.
     */
    public Optional<Duration> timeSince(long revision, long nowNanos) {
        long laterNanos = nowNanos;
        for (int index = samples.size() - 1; index >= 0; index--) {
            Sample sample = samples.get(index);
            // An empty store is at revision 1.
            if (sample.revision() <= Math.max(1, revision)) {
                long maxError = (laterNanos - sample.timestampNanos()) / 2;
                long age = nowNanos - laterNanos + maxError;
                return Optional.of(Duration.ofNanos(age)).filter(known -> maxError <= age / 4);
            }
            laterNanos = sample.timestampNanos();
        }
        return Optional.empty();
    }

    Sample latest() {
        return samples.get(samples.size() - 1);
    }

    static Duration between(Sample earlier, Sample later) {
        return Duration.ofNanos(later.timestampNanos() - earlier.timestampNanos());
    }
}
