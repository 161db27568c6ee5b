package io.etcdagent.protocol;

import java.time.Duration;
import java.util.Map;
import java.util.Optional;
import java.util.regex.Matcher;
import java.util.regex.Pattern;

/** The syntax of durations in options and settings: 500ms, 2.5s, 5m, 6h or 7d. The default unit is seconds. */
public final class Durations {

    private static final Pattern SYNTAX = Pattern.compile("(\\d{1,6}(?:\\.\\d{1,3})?)(ms|s|m|h|d|)");
    private static final Map<String, Integer> MILLIS_PER_UNIT =
            Map.of("ms", 1, "m", 60_000, "h", 3_600_000, "d", 86_400_000);

    /** The longest accepted duration. It keeps deadlines in nanoseconds far from an overflow. */
    private static final Duration MAX_DURATION = Duration.ofDays(9999);

    private Durations() {}

    /** Returns the duration, or empty if the text is not one. */
    public static Optional<Duration> parse(String text) {
        Matcher parts = SYNTAX.matcher(text.strip());
        if (!parts.matches()) {
            return Optional.empty();
        }
        double millis = Double.parseDouble(parts.group(1)) * MILLIS_PER_UNIT.getOrDefault(parts.group(2), 1000);
        return Optional.of(Duration.ofMillis(Math.round(millis)))
                .filter(duration -> duration.compareTo(MAX_DURATION) <= 0);
    }
}
