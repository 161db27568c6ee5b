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

/** What the name of a backup file says. Unlike the time of the file, it survives a copy. */
public record BackupName(Instant startedAt, long revision, boolean corrupt) {

    public static final String CORRUPT_SUFFIX = ".corrupt";

    private static final Pattern PATTERN =
            Pattern.compile("etcd-(\\d{8}T\\d{6}Z)-r(\\d{1,18})\\.db(" + Pattern.quote(CORRUPT_SUFFIX) + ")?");
    private static final DateTimeFormatter TIME_FORMAT =
            DateTimeFormatter.ofPattern("uuuuMMdd'T'HHmmss'Z'", Locale.ROOT).withZone(ZoneOffset.UTC);

    public static String format(Instant startedAt, long revision) {
        return "etcd-" + TIME_FORMAT.format(startedAt) + "-r" + revision + ".db";
    }

    /** Parses the last part of a path. Returns empty unless an agent has named the file. */
    public static Optional<BackupName> parse(String path) {
        Matcher matcher = PATTERN.matcher(path.substring(path.lastIndexOf('/') + 1));
        try {
            return matcher.matches()
                    ? Optional.of(new BackupName(
                            TIME_FORMAT.parse(matcher.group(1), Instant::from),
                            Long.parseLong(matcher.group(2)),
                            matcher.group(3) != null))
                    : Optional.empty();
        } catch (DateTimeException e) {
            return Optional.empty();
        }
    }

    /** Returns a sentence without a final period, which says what a rebuild from this revision gives up. */
    public static String describeLoss(OperationRequest request, long revision, Instant now) {
        return Optional.ofNullable(request.backup())
                        .flatMap(BackupName::parse)
                        .map(name ->
                                "The backup is " + Durations.format(Duration.between(name.startedAt, now)) + " old. ")
                        .orElse("")
                + "Any writes after revision " + revision + " will be lost";
    }
}
