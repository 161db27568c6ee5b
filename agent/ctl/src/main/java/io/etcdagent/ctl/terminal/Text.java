package io.etcdagent.ctl.terminal;

import java.time.DateTimeException;
import java.time.Duration;
import java.time.Instant;
import java.util.Locale;
import java.util.Optional;
import org.jspecify.annotations.Nullable;

/** Formats words, numbers and times for one line of text. */
public final class Text {

    private Text() {}

    /** The text after its label; empty if there is no text. */
    public static String prefixed(String prefix, @Nullable String text) {
        return text == null || text.isEmpty() ? "" : prefix + text;
    }

    /** A member as operators know it: its name, and its id as etcd prints it. */
    public static String member(String name, String id) {
        return name.isEmpty() ? id : name + " (" + id + ')';
    }

    /** For example {@code 0.4s}, {@code 12.0s}, {@code 3m05s}, {@code 2h07m}. */
    public static String duration(Duration duration) {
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

    /**
     * How long something took, or has taken until now. It is calculated from the clocks of different hosts, so it is
     * only for people. Empty if it has not started, or if a time cannot be parsed.
     */
    public static Optional<Duration> elapsed(@Nullable String started, @Nullable String ended, Instant now) {
        if (started == null) {
            return Optional.empty();
        }
        try {
            return Optional.of(Duration.between(Instant.parse(started), ended == null ? now : Instant.parse(ended)));
        } catch (DateTimeException e) {
            return Optional.empty();
        }
    }
}
