package io.etcdagent.daemon.health.resources;

import io.etcdagent.daemon.etcd.model.Quota;
import io.etcdagent.protocol.WireEnum;
import java.util.Collections;
import java.util.EnumMap;
import java.util.Locale;
import java.util.Map;
import java.util.OptionalDouble;
import java.util.function.Function;
import java.util.regex.Matcher;
import java.util.regex.Pattern;

/**
 * The detailed health checks, in display order. The default thresholds are based on etcd's documentation, source code
 * and alerting rules.
 */
public enum Check implements WireEnum {
    DISK_FREE(
            Unit.PERCENT,
            "10%",
            "etcd exits if it cannot allocate the next 64 MiB WAL segment, and defragmentation needs space for a copy"
                    + " of the database."),
    QUOTA_USAGE(
            Unit.PERCENT,
            Quota.NEAR_PERCENT + "%",
            "At the quota, etcd raises the NOSPACE alarm and the cluster rejects writes until it is cleared."
                    + " The upstream etcd alert fires at 95%."),
    COMPACTION(
            Unit.SECONDS,
            "25h",
            "By default, etcd keeps every revision of every key until the database reaches its quota. The threshold"
                    + " allows for a daily compaction job."),
    FRAGMENTATION(
            Unit.PERCENT,
            "50%",
            "Free pages count against the quota and are copied with every snapshot. The upstream etcd"
                    + " alert fires at 50%."),
    CERTIFICATE_EXPIRY(
            Unit.SECONDS,
            "7d",
            "Members and clients cannot connect once a certificate expires. A CA warns up to 90 days ahead."),
    OPEN_FILES(
            Unit.PERCENT,
            "80%",
            "Without free file descriptors, etcd cannot accept connections or create WAL segments. etcd itself"
                    + " warns at 80%.");

    private static final String OFF = "off";

    private static final Map<String, Double> UNIT_MULTIPLIERS =
            Map.of("%", 1.0, "ms", 0.001, "s", 1.0, "m", 60.0, "h", 3600.0, "d", 86_400.0);

    /** The unit of a check's value, and the syntax of its threshold. */
    private enum Unit {
        PERCENT("a percentage such as 80%", "(\\d{1,3}(?:\\.\\d{1,3})?)(%)"),
        SECONDS("a duration such as 10ms, 1s, 5m, 2h or 7d", "(\\d{1,9}(?:\\.\\d{1,3})?)(ms|s|m|h|d)");

        private final String syntax;
        private final Pattern pattern;

        Unit(String syntax, String pattern) {
            this.syntax = syntax;
            this.pattern = Pattern.compile(pattern);
        }
    }

    private final Unit unit;
    private final String defaultThreshold;
    private final String rationale;

    Check(Unit unit, String defaultThreshold, String rationale) {
        this.unit = unit;
        this.defaultThreshold = defaultThreshold;
        this.rationale = rationale;
    }

    /** Returns the thresholds of the enabled checks. A check without a threshold is disabled. */
    public static Map<Check, Double> thresholds(Function<Check, OptionalDouble> thresholdSource) {
        Map<Check, Double> thresholds = new EnumMap<>(Check.class);
        for (Check check : values()) {
            thresholdSource.apply(check).ifPresent(value -> thresholds.put(check, value));
        }
        return Collections.unmodifiableMap(thresholds);
    }

    /** Returns {@code percent} or {@code seconds}. */
    String unit() {
        return unit.name().toLowerCase(Locale.ROOT);
    }

    /** Returns the default threshold in configuration syntax. */
    public String defaultThreshold() {
        return defaultThreshold;
    }

    /** Returns the explanation of the default threshold. */
    public String rationale() {
        return rationale;
    }

    /**
     * Parses a configured threshold.
     *
     * @return the value in the check's unit, or empty for {@code off}
     * @throws IllegalArgumentException if the text does not match the {@link #syntax}
     */
    public OptionalDouble parseThreshold(String text) {
        if (text.strip().equals(OFF)) {
            return OptionalDouble.empty();
        }
        Matcher matcher = unit.pattern.matcher(text.strip());
        double value = matcher.matches()
                ? Double.parseDouble(matcher.group(1)) * UNIT_MULTIPLIERS.getOrDefault(matcher.group(2), 1.0)
                : -1;
        if (value <= 0 || (value > 100 && unit == Unit.PERCENT)) {
            throw new IllegalArgumentException(text);
        }
        return OptionalDouble.of(value);
    }

    /** Returns a description of the valid threshold values. */
    public String syntax() {
        return unit.syntax + ", or " + OFF;
    }

    boolean isViolated(double value, double threshold) {
        boolean lowerIsWorse = this == DISK_FREE || this == CERTIFICATE_EXPIRY;
        return lowerIsWorse ? value < threshold : value > threshold;
    }
}
