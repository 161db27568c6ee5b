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
import java.util.stream.IntStream;
import java.util.stream.Stream;

/**
 * Tells from the last minutes whether a database is running into its quota.
 *
 * <p>Every busy database grows between two compactions, so growth alone says nothing. It counts if it comes from new
 * keys, if it has outlasted several compactions, or if it would fill the file before the next one.
 */
record PresentPace(DatabaseHistory history) {

    /** Some minutes say nothing about a time beyond this. */
    private static final Duration HORIZON = Duration.ofHours(6);

    /** The slowest step counts, so a load that is over within two is ignored. */
    private static final int STEPS = 3;

    private static final Duration STEP = Duration.ofMinutes(1);

    /** That of Kubernetes, and the shortest in common use. */
    private static final Duration MIN_COMPACTION_INTERVAL = Duration.ofMinutes(5);

    /** Kubernetes compacts for the first time after two intervals. */
    private static final Duration MIN_COMPACTION_DELAY = Duration.ofMinutes(11);

    /** The old revisions of a new load pile up for almost three intervals, which can overlap with four steps of one. */
    private static final int INTERVALS_TO_OUTLAST = 5;

    /** etcd does not say how large the new keys are, so they must be nearly all that is written. */
    private static final double MIN_SHARE_OF_NEW_KEYS = 0.9;

    private record Step(Sample from, Sample to) {

        double perSecond(ToLongFunction<Sample> measure) {
            return (measure.applyAsLong(to) - measure.applyAsLong(from))
                    * 1e9
                    / between(from, to).toNanos();
        }
    }

    /** How much is added per second. */
    private record Load(double bytes, double keys, double writes) {

        static final Load NONE = new Load(0, 0, 0);

        /** Takes medians, because a compaction makes one step negative. */
        static Load of(List<Step> steps) {
            return new Load(
                    sortedPaces(steps, Sample::usedBytes)[STEPS / 2],
                    sortedPaces(steps, Sample::keys)[0],
                    sortedPaces(steps, Sample::revision)[STEPS / 2]);
        }

        /** Takes the fastest growth of the keys, because the end of a deletion must not look like new keys. */
        static Load baselineOf(List<Step> steps) {
            Load load = of(steps);
            return new Load(load.bytes, Math.max(0, sortedPaces(steps, Sample::keys)[STEPS - 1]), load.writes);
        }

        /** Returns the bytes of what has come on top of an earlier load, if that is new keys, or else 0. */
        double bytesOfNewKeysBeyond(Load earlier) {
            double addedKeys = keys - earlier.keys;
            boolean isNewKeys =
                    addedKeys > Math.max(0, keys / 2) && addedKeys >= MIN_SHARE_OF_NEW_KEYS * (writes - earlier.writes);
            return isNewKeys ? bytes - Math.max(0, earlier.bytes) : 0;
        }
    }

    /** Returns when the database will reach a size, or empty if that is not within hours. */
    Optional<Duration> timeUntil(long bytes) {
        List<Step> steps = findSteps(Duration.ZERO, STEP, STEPS);
        if (steps.isEmpty()) {
            return Optional.empty();
        }
        Sample latest = history.latest();
        long room = bytes - latest.fileBytes();
        return Stream.of(
                        timeFor(bytes - latest.usedBytes(), paceOfNewKeys(steps), HORIZON),
                        timeFor(room, paceAcrossCompactions(), HORIZON),
                        timeFor(
                                room,
                                sortedPaces(steps, Sample::fileBytes)[0],
                                timeUntilCompaction().orElse(HORIZON)))
                .flatMap(Optional::stream)
                .filter(time -> time.compareTo(HORIZON) < 0)
                .min(Comparator.naturalOrder());
    }

    /** Compares with the earlier loads too, because a runaway client writes on top of the usual overwrites. */
    private double paceOfNewKeys(List<Step> steps) {
        List<Step> interval = findSteps(Duration.ZERO, MIN_COMPACTION_INTERVAL, 1);
        // A file that has leveled off shows that its load as a whole is not new keys.
        boolean isGrowing = interval.isEmpty() || interval.get(0).perSecond(Sample::fileBytes) > 0;
        Load present = Load.of(steps);
        Stream<Load> earlier = IntStream.rangeClosed(1, INTERVALS_TO_OUTLAST)
                .mapToObj(count -> findSteps(MIN_COMPACTION_INTERVAL.multipliedBy(count), STEP, STEPS))
                .filter(found -> !found.isEmpty())
                // A load with more writes than the present one has ended, so nothing has come on top of it.
                .filter(found -> sortedPaces(found, Sample::revision)[STEPS - 1] < present.writes)
                .map(Load::baselineOf);
        return Stream.concat(isGrowing ? Stream.of(Load.NONE) : Stream.empty(), earlier)
                .mapToDouble(present::bytesOfNewKeysBeyond)
                .max()
                .orElse(0);
    }

    private double paceAcrossCompactions() {
        List<Step> steps = findSteps(Duration.ZERO, MIN_COMPACTION_INTERVAL, INTERVALS_TO_OUTLAST);
        long compacted = steps.stream()
                .filter(step -> step.perSecond(Sample::compactRevision) > 0)
                .count();
        return compacted < INTERVALS_TO_OUTLAST - 1 ? 0 : sortedPaces(steps, Sample::fileBytes)[0];
    }

    private static double[] sortedPaces(List<Step> steps, ToLongFunction<Sample> measure) {
        return steps.stream()
                .mapToDouble(step -> step.perSecond(measure))
                .sorted()
                .toArray();
    }

    private static Optional<Duration> timeFor(long bytes, double bytesPerSecond, Duration limit) {
        return bytesPerSecond <= 0
                ? Optional.empty()
                : Optional.of(Durations.ofSeconds(Math.max(0, bytes) / bytesPerSecond))
                        .filter(time -> time.compareTo(limit) < 0);
    }

    /** Returns that many steps in a row, of which the latest has that age, or none if the history is too short. */
    private List<Step> findSteps(Duration age, Duration length, int count) {
        List<Sample> samples = history.samples().stream()
                .filter(sample -> between(sample, history.latest()).compareTo(age) >= 0)
                .toList();
        List<Step> steps = new ArrayList<>();
        int end = samples.size() - 1;
        for (int start = end - 1; start >= 0 && steps.size() < count; start--) {
            if (between(samples.get(start), samples.get(end)).compareTo(length) >= 0) {
                steps.add(new Step(samples.get(start), samples.get(end)));
                end = start;
            }
        }
        return steps.size() == count ? steps : List.of();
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
