package io.etcdagent.daemon.checks;

import java.util.Collections;
import java.util.EnumMap;
import java.util.Locale;
import java.util.Map;
import java.util.OptionalDouble;
import java.util.function.Function;
import java.util.regex.Matcher;
import java.util.regex.Pattern;

/**
 * All checks, in the order in which they are listed. Each says why its threshold is where it is, based on etcd's
 * documentation, its source, or the alert rules that come with it (contrib/mixin).
 */
public enum Check {
    DISK_FREE(
            Unit.PERCENT,
            "10%",
            "etcd exits when it cannot extend its log, 64 MiB at a time, and a defragmentation needs space for a"
                    + " second backend file."),
    QUOTA_USE(
            Unit.PERCENT,
            "80%",
            "At the quota etcd raises the alarm NOSPACE, and the whole cluster rejects writes until an operator clears"
                    + " it; etcd's own rules alert at 95 %."),
    FRAGMENTATION(
            Unit.PERCENT,
            "50%",
            "Free pages count against the quota, and are read and copied with every snapshot; etcd's own rules alert when"
                    + " less than half of a file of that size is in use."),
    FSYNC_LATENCY(
            Unit.SECONDS,
            "10ms",
            "No write is acknowledged before a quorum has it on disk; etcd's documentation recommends less than"
                    + " 10 ms."),
    COMMIT_LATENCY(
            Unit.SECONDS,
            "25ms",
            "Reads and writes wait for a running commit; etcd's documentation recommends less than 25 ms."),
    LEADER_CHANGES(
            Unit.COUNT,
            "3",
            "Without a leader nothing can be written; a rolling restart causes one or two changes, and etcd's own"
                    + " rules alert at four."),
    RAFT_LAG(
            Unit.COUNT,
            "1000",
            "etcd rejects requests when it is 5000 entries behind; at 1000 no other member is stopped (gate"
                    + " caught-up)."),
    CERTIFICATE_EXPIRY(
            Unit.SECONDS,
            "7d",
            "Once it has expired, members and clients can no longer connect; a week leaves time to renew it."),
    OPEN_FILES(
            Unit.PERCENT,
            "80%",
            "Each client needs one. With none left, etcd accepts no connections and cannot create its next log file;"
                    + " etcd itself warns at 80 %."),
    PROGRAM_REPLACED(
            Unit.COUNT,
            "0",
            "The next start of etcd, even after a crash or a reboot, runs the program on the disk: an unplanned"
                    + " upgrade of one member.");

    private static final String OFF = "off";

    private static final Map<String, Double> UNIT_MULTIPLIERS =
            Map.of("%", 1.0, "", 1.0, "ms", 0.001, "s", 1.0, "m", 60.0, "h", 3600.0, "d", 86_400.0);

    /** The unit of a check's value, and how an operator writes a threshold in that unit. */
    private enum Unit {
        PERCENT("a percentage such as 80%", "(\\d{1,3}(?:\\.\\d{1,3})?)(%)"),
        SECONDS("a time such as 10ms, 1s, 5m, 2h or 7d", "(\\d{1,9}(?:\\.\\d{1,3})?)(ms|s|m|h|d)"),
        COUNT("a whole number", "(\\d{1,9})()");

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

    /** The thresholds of all checks that are turned on. A check without a threshold is turned off. */
    public static Map<Check, Double> thresholds(Function<Check, OptionalDouble> thresholdSource) {
        Map<Check, Double> thresholds = new EnumMap<>(Check.class);
        for (Check check : values()) {
            thresholdSource.apply(check).ifPresent(value -> thresholds.put(check, value));
        }
        return Collections.unmodifiableMap(thresholds);
    }

    /** The check's name for programs. It never changes. */
    public String id() {
        return name().toLowerCase(Locale.ROOT).replace('_', '-');
    }

    /** {@code percent}, {@code seconds} or {@code count}. */
    String unit() {
        return unit.name().toLowerCase(Locale.ROOT);
    }

    /** The default, as an operator would write it. */
    public String defaultThreshold() {
        return defaultThreshold;
    }

    /** Why the default is what it is. */
    public String rationale() {
        return rationale;
    }

    /** Whether an operator can set the threshold, or turn the check off. */
    boolean isConfigurable() {
        return this != PROGRAM_REPLACED;
    }

    /**
     * Reads a threshold as an operator writes it.
     *
     * @return in percent, in seconds or as a count; empty for {@code off}
     * @throws IllegalArgumentException if the text does not have the {@link #syntax}
     */
    public OptionalDouble parseThreshold(String text) {
        if (text.strip().equals(OFF)) {
            return OptionalDouble.empty();
        }
        Matcher matcher = unit.pattern.matcher(text.strip());
        double value = matcher.matches()
                ? Double.parseDouble(matcher.group(1)) * UNIT_MULTIPLIERS.getOrDefault(matcher.group(2), 1.0)
                : -1;
        if (value < 0 || (value == 0 && unit != Unit.COUNT) || (value > 100 && unit == Unit.PERCENT)) {
            throw new IllegalArgumentException(text);
        }
        return OptionalDouble.of(value);
    }

    /** What an operator may write as a threshold. */
    public String syntax() {
        return unit.syntax + ", or " + OFF;
    }

    boolean isViolated(double value, double parseThreshold) {
        boolean lowerIsWorse = this == DISK_FREE || this == CERTIFICATE_EXPIRY;
        return lowerIsWorse ? value < parseThreshold : value > parseThreshold;
    }
}
