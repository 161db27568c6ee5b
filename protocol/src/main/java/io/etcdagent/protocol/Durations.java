package io.etcdagent.protocol;

import java.time.Duration;
import java.time.temporal.ChronoUnit;
import java.util.Locale;
import java.util.Map;
import java.util.Optional;
import java.util.regex.Matcher;
import java.util.regex.Pattern;

/** Parses and formats durations. */
public final class Durations {

    private static final Pattern SYNTAX = Pattern.compile("(\\d{1,6}(?:\\.\\d{1,3})?)(ms|s|m|h|d|)");
    private static final Map<String, Integer> MILLIS_PER_UNIT =
            Map.of("ms", 1, "m", 60_000, "h", 3_600_000, "d", 86_400_000);

    /** The longest accepted duration. It keeps deadlines in nanoseconds far from an overflow. */
    private static final Duration MAX_DURATION = Duration.ofDays(9999);

    private Durations() {}

    /**
     * Parses an option or a setting: 500ms, 2.5s, 5m, 6h or 7d. The default unit is seconds. Returns empty if the text
     * is not a duration.
     */
    public static Optional<Duration> parse(String text) {
        Matcher parts = SYNTAX.matcher(text.strip());
        if (!parts.matches()) {
            return Optional.empty();
        }
        double millis = Double.parseDouble(parts.group(1)) * MILLIS_PER_UNIT.getOrDefault(parts.group(2), 1000);
        return Optional.of(Duration.ofMillis(Math.round(millis)))
                .filter(duration -> duration.compareTo(MAX_DURATION) <= 0);
    }

    /**
     * Formats a duration in one unit, such as {@code 0.4 ms}, {@code 100 s}, {@code 2.5 min} or {@code 14 d}. From one
     * second on, the value is rounded down, and has a decimal only if it is below ten.
     */
    public static String format(Duration duration) {
        if (duration.isNegative() || duration.isZero()) {
            return "0 s";
        }
        if (duration.toSeconds() < 1) {
            return formatTenths(Math.round(duration.toNanos() / 1e5)) + " ms";
        }
        if (duration.toMinutes() < 2) {
            return formatIn(duration, ChronoUnit.SECONDS) + " s";
        }
        if (duration.toHours() < 2) {
            return formatIn(duration, ChronoUnit.MINUTES) + " min";
        }
        return duration.toDays() < 2
                ? formatIn(duration, ChronoUnit.HOURS) + " h"
                : formatIn(duration, ChronoUnit.DAYS) + " d";
    }

    /** Formats a duration like a stopwatch, such as {@code 0.4s}, {@code 12.0s}, {@code 3m05s} or {@code 2h07m}. */
    public static String formatCompact(Duration duration) {
        long tenths = Math.max(0, duration.toMillis()) / 100;
        long seconds = tenths / 10;
        if (seconds < 60) {
            return seconds + "." + tenths % 10 + "s";
        }
        long minutes = seconds / 60;
        return minutes < 60
                ? String.format(Locale.ROOT, "%dm%02ds", minutes, seconds % 60)
                : String.format(Locale.ROOT, "%dh%02dm", minutes / 60, minutes % 60);
    }

    private static String formatIn(Duration duration, ChronoUnit unit) {
        long tenths = duration.dividedBy(unit.getDuration().dividedBy(10));
        return tenths < 100 ? formatTenths(tenths) : Long.toString(tenths / 10);
    }

    private static String formatTenths(long tenths) {
        return tenths / 10 + (tenths % 10 == 0 ? "" : "." + tenths % 10);
    }

    /** Converts a measured number of seconds. The result is limited to about 292 years. */
    public static Duration ofSeconds(double seconds) {
        return Duration.ofNanos(Math.round(seconds * 1e9));
    }
}
