package io.etcdagent.protocol;

import java.time.DateTimeException;
import java.time.Duration;
import java.time.Instant;
import java.time.ZoneOffset;
import java.time.format.DateTimeFormatter;
import java.util.Locale;
import java.util.Optional;
import java.util.regex.Matcher;
import java.util.regex.Pattern;
import java.util.stream.Stream;

/** What the name of a backup file says. Unlike the time of the file, it survives a copy. */
public record BackupName(Instant startedAt, long revision, Mark mark) {

    /** A suffix that keeps the hooks from copying a file, and an operator from choosing it by mistake. */
    public enum Mark {
        NONE(""),
        UNVERIFIED(".unverified"),
        CORRUPT(".corrupt");

        private final String suffix;

        Mark(String suffix) {
            this.suffix = suffix;
        }

        public String suffix() {
            return suffix;
        }
    }

    private static final Pattern PATTERN = Pattern.compile("etcd-(\\d{8}T\\d{6}Z)-r(\\d{1,18})\\.db(.*)");
    private static final DateTimeFormatter TIME_FORMAT =
            DateTimeFormatter.ofPattern("uuuuMMdd'T'HHmmss'Z'", Locale.ROOT).withZone(ZoneOffset.UTC);

    public String format() {
        return "etcd-" + TIME_FORMAT.format(startedAt) + "-r" + revision + ".db" + mark.suffix;
    }

    /** Parses the last part of a path. Returns empty unless an agent has named the file. */
    public static Optional<BackupName> parse(String path) {
        Matcher matcher = PATTERN.matcher(path.substring(path.lastIndexOf('/') + 1));
        try {
            return Stream.of(Mark.values())
                    .filter(mark -> matcher.matches() && matcher.group(3).equals(mark.suffix))
                    .findFirst()
                    .map(mark -> new BackupName(
                            TIME_FORMAT.parse(matcher.group(1), Instant::from),
                            Long.parseLong(matcher.group(2)),
                            mark));
        } catch (DateTimeException e) {
            return Optional.empty();
        }
    }

    /** Returns a sentence without a final period, which says what a rebuild from this revision gives up. */
    public static String describeLoss(OperationRequest request, long revision, Instant now) {
        return Optional.ofNullable(request.backup())
                        .flatMap(BackupName::parse)
                        .map(name -> "The backup is " + Durations.format(Duration.between(name.startedAt, now)) + " old"
                                + (name.mark == Mark.NONE ? ". " : ", and is not verified. "))
                        .orElse("")
                + "Any writes after revision " + revision + " will be lost";
    }
}
