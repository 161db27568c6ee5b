package io.etcdagent.daemon.health.resources;

import static io.etcdagent.daemon.health.resources.DatabaseHistory.between;

import io.etcdagent.daemon.health.resources.DatabaseHistory.Sample;
import io.etcdagent.protocol.Durations;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.List;
import java.util.Optional;
import java.util.function.ToLongFunction;
import java.util.stream.Stream;

/**
 * Tells from the last three minutes whether a database is running into its quota.
 *
 * <p>Every busy database grows between two compactions, so growth alone says nothing. New keys always count, because
 * no compaction takes them back. Old revisions count only if they would fill the file before the next compaction.
 */
record PresentPace(DatabaseHistory history) {

    /** Three minutes say nothing about a time beyond this. */
    private static final Duration HORIZON = Duration.ofHours(6);

    /** The slowest step counts, so a load that is over within two is ignored. */
    private static final int STEPS = 3;

    private static final Duration STEP = Duration.ofMinutes(1);

    /** That of Kubernetes, and the shortest in common use. */
    private static final Duration MIN_COMPACTION_INTERVAL = Duration.ofMinutes(5);

    /** Kubernetes compacts for the first time after two intervals. */
    private static final Duration MIN_COMPACTION_DELAY = Duration.ofMinutes(11);

    private record Step(Sample from, Sample to) {

        double perSecond(ToLongFunction<Sample> measure) {
            return (measure.applyAsLong(to) - measure.applyAsLong(from))
                    * 1e9
                    / between(from, to).toNanos();
        }

        /** Returns the share of the writes that have added a key. */
        double shareOfNewKeys() {
            double writes = perSecond(Sample::revision);
            return writes <= 0 ? 0 : Math.max(0, Math.min(1, perSecond(Sample::keys) / writes));
        }
    }

    /** Returns when the database will reach a size, or empty if that is not within hours. */
    Optional<Duration> timeUntil(long bytes) {
        List<Step> steps = findSteps();
        if (steps.size() < STEPS) {
            return Optional.empty();
        }
        Sample latest = history.latest();
        // The median, because a compaction makes one step negative.
        double usedPace = steps.stream()
                .mapToDouble(step -> step.perSecond(Sample::usedBytes))
                .sorted()
                .toArray()[STEPS / 2];
        double newKeys = steps.stream().mapToDouble(Step::shareOfNewKeys).min().orElseThrow();
        double filePace = steps.stream()
                .mapToDouble(step -> step.perSecond(Sample::fileBytes))
                .min()
                .orElseThrow();
        return Stream.of(
                        timeFor(bytes - latest.usedBytes(), usedPace * newKeys, HORIZON),
                        timeFor(
                                bytes - latest.fileBytes(),
                                filePace,
                                timeUntilCompaction().orElse(HORIZON)))
                .flatMap(Optional::stream)
                .filter(time -> time.compareTo(HORIZON) < 0)
                .min(Comparator.naturalOrder());
    }

    private static Optional<Duration> timeFor(long bytes, double bytesPerSecond, Duration limit) {
        return bytesPerSecond <= 0
                ? Optional.empty()
                : Optional.of(Durations.ofSeconds(Math.max(0, bytes) / bytesPerSecond))
                        .filter(time -> time.compareTo(limit) < 0);
    }

    /** Returns up to {@link #STEPS}, the latest first. */
    private List<Step> findSteps() {
        List<Sample> samples = history.samples();
        List<Step> steps = new ArrayList<>();
        int end = samples.size() - 1;
        for (int start = end - 1; start >= 0 && steps.size() < STEPS; start--) {
            if (between(samples.get(start), samples.get(end)).compareTo(STEP) >= 0) {
                steps.add(new Step(samples.get(start), samples.get(end)));
                end = start;
            }
        }
        return steps;
    }

    /** Expects the next compaction after as long as the last one took to come. Returns empty if it is overdue. */
    private Optional<Duration> timeUntilCompaction() {
        List<Sample> samples = history.samples();
        Sample periodStart = samples.get(0);
        Duration interval = MIN_COMPACTION_INTERVAL;
        for (Sample sample : samples) {
            if (sample.compactRevision() != periodStart.compactRevision()) {
                interval = between(periodStart, sample);
                periodStart = sample;
            }
        }
        Duration age = between(periodStart, history.latest());
        if (age.compareTo(max(MIN_COMPACTION_DELAY, interval.plus(interval.dividedBy(4)))) > 0) {
            return Optional.empty();
        }
        return Optional.of(max(MIN_COMPACTION_INTERVAL, interval.minus(age)));
    }

    private static Duration max(Duration first, Duration second) {
        return first.compareTo(second) >= 0 ? first : second;
    }
}
