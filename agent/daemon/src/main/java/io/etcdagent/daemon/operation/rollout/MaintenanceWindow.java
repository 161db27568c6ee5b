package io.etcdagent.daemon.operation.rollout;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.DateTimeException;
import java.time.DayOfWeek;
import java.time.Instant;
import java.time.LocalDate;
import java.time.LocalTime;
import java.time.ZoneId;
import java.time.ZonedDateTime;
import java.time.format.DateTimeFormatter;
import java.util.EnumSet;
import java.util.Locale;
import java.util.Optional;
import java.util.Set;
import java.util.regex.Matcher;
import java.util.regex.Pattern;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;

/**
 * A weekly time window in which a rollout may stop members.
 *
 * @param text the window in the syntax of {@link #parse}, always with a time zone so that all hosts interpret it the
 *     same way
 * @param days the days on which the window opens
 * @param end the closing time, which falls on the next day unless it is later than {@code start}
 */
public record MaintenanceWindow(String text, Set<DayOfWeek> days, LocalTime start, LocalTime end, ZoneId zone) {

    private static final Pattern SYNTAX =
            Pattern.compile("(?:([A-Za-z.,]+) +)?([0-9]{1,2}:[0-9]{2})-([0-9]{1,2}:[0-9]{2})(?: +([A-Za-z0-9_/+-]+))?");

    private static final DateTimeFormatter TIME_FORMAT = DateTimeFormatter.ofPattern("H:mm", Locale.ROOT);
    private static final Path LOCALTIME_FILE = Path.of("/etc/localtime");

    /**
     * Parses weekdays, times and a time zone in the syntax of systemd.time(7), such as {@code Mon..Thu,Sat 22:00-02:00
     * UTC}. The defaults are every day and the time zone of this host.
     *
     * @throws DateTimeException if the text is invalid
     */
    public static MaintenanceWindow parse(String text) {
        return parse(text, LOCALTIME_FILE);
    }

    static MaintenanceWindow parse(String text, Path localtimeFile) {
        Matcher matcher = SYNTAX.matcher(text.strip());
        try {
            if (!matcher.matches()) {
                throw new DateTimeException("expected [WEEKDAYS] HH:MM-HH:MM [ZONE]");
            }
            String zoneName = matcher.group(4);
            ZoneId zone = ZoneId.of(zoneName == null ? hostZone(localtimeFile) : zoneName);
            return new MaintenanceWindow(
                    zoneName == null ? text.strip() + " " + zone : text.strip(),
                    parseDays(matcher.group(1)),
                    LocalTime.parse(matcher.group(2), TIME_FORMAT),
                    LocalTime.parse(matcher.group(3), TIME_FORMAT),
                    zone);
        } catch (DateTimeException e) {
            throw new DateTimeException(
                    "Invalid maintenance window '" + text + "': " + e.getMessage() + ". Examples:"
                            + " 'Sat 02:00-05:00', 'Mon..Fri 22:00-02:00', '02:00-05:00 Europe/Berlin'.",
                    e);
        }
    }

    /**
     * Returns the time zone of this host from {@code /etc/localtime}, as systemd does. The JDK's default zone is not
     * used, because it gives precedence to {@code TZ} and to other files.
     */
    private static String hostZone(Path localtimeFile) {
        try {
            return Files.readSymbolicLink(localtimeFile).toString().replaceFirst(".*/zoneinfo/", "");
        } catch (IOException e) {
            if (Files.notExists(localtimeFile)) {
                return "UTC";
            }
            throw new DateTimeException("cannot determine the time zone of this host, so specify one", e);
        }
    }

    private static Set<DayOfWeek> parseDays(@Nullable String list) {
        if (list == null) {
            return EnumSet.allOf(DayOfWeek.class);
        }
        Set<DayOfWeek> days = EnumSet.noneOf(DayOfWeek.class);
        for (String range : list.split(",", -1)) {
            String[] bounds = range.split("\\.\\.", 2);
            DayOfWeek last = parseDay(bounds[bounds.length - 1]);
            for (DayOfWeek day = parseDay(bounds[0]); day != last; day = day.plus(1)) {
                days.add(day);
            }
            days.add(last);
        }
        return days;
    }

    private static DayOfWeek parseDay(String name) {
        return Stream.of(DayOfWeek.values())
                .filter(day -> day.name().equalsIgnoreCase(name)
                        || day.name().substring(0, 3).equalsIgnoreCase(name))
                .findFirst()
                .orElseThrow(() -> new DateTimeException("'" + name + "' is not a weekday"));
    }

    /** Returns when the window next opens, or empty while it is open. */
    Optional<ZonedDateTime> nextOpening(Instant now) {
        return Optional.of(opening(now).atZone(zone))
                .filter(opening -> opening.toInstant().isAfter(now));
    }

    /** Returns when the window last opened, or empty while it is closed. */
    Optional<Instant> openSince(Instant now) {
        return Optional.of(opening(now)).filter(opening -> !opening.isAfter(now));
    }

    /** Returns the start of the first occurrence that has not ended yet. */
    private Instant opening(Instant now) {
        // A window that ends after midnight may have opened yesterday.
        LocalDate day = now.atZone(zone).toLocalDate().minusDays(1);
        while (true) {
            Instant opensAt = day.atTime(start).atZone(zone).toInstant();
            Instant closesAt = (end.isAfter(start) ? day : day.plusDays(1))
                    .atTime(end)
                    .atZone(zone)
                    .toInstant();
            // A switch to daylight saving time can skip the whole window.
            if (days.contains(day.getDayOfWeek()) && now.isBefore(closesAt) && opensAt.isBefore(closesAt)) {
                return opensAt;
            }
            day = day.plusDays(1);
        }
    }
}
