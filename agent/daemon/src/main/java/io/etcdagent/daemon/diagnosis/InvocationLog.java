package io.etcdagent.daemon.diagnosis;

import java.time.Instant;
import java.time.OffsetDateTime;
import java.time.format.DateTimeFormatter;
import java.time.format.DateTimeParseException;
import java.util.List;
import java.util.Locale;
import java.util.Optional;
import java.util.regex.Matcher;
import java.util.regex.Pattern;
import java.util.stream.IntStream;

/**
 * The log of one etcd invocation: which startup stage it reached and why it exited. The analysis depends only on etcd's
 * startup sequence (etcdmain/etcd.go and embed/etcd.go in etcd), not on specific errors. Under systemd, the default
 * logger of etcd 3.4 (capnslog) writes bare messages without a timestamp, level or package.
 */
record InvocationLog(List<String> lines) {

    /** The stages of etcd's startup, in order. */
    enum Stage {
        /** The log level is too high, or the beginning of the log is missing. */
        UNKNOWN,
        /** etcd has not opened its data yet. */
        CONFIGURING,
        LOADING_DATA,
        RUNNING
    }

    /** etcd prints these errors before it configures its logger, so they appear at any log level. */
    private static final String PARSE_ERROR_REGEX =
            "failed to verify flags|error verifying flags|conflicting environment variable"
                    + "|\"level\":\"fatal\".*\"caller\":\"flags/|^flag provided but not defined|^flag needs an argument"
                    + "|^bad flag syntax|^invalid (?:boolean )?value ";

    private static final Pattern INVOCATION_START = Pattern.compile(
            PARSE_ERROR_REGEX + "|\"Running: \"|(?:^|etcdmain: )etcd Version: |configuring peer listeners");
    private static final Pattern DATA_LOADING = Pattern.compile("starting an etcd server|(?:^|embed: )name = ");
    private static final Pattern SERVER_START =
            Pattern.compile("starting etcd server|(?:^|etcdserver: )starting server\\.\\.\\.");

    private static final String CRASH_REGEX = "^panic: |^fatal error: |^\\{\"level\":\"panic\"";
    private static final Pattern CRASH = Pattern.compile(CRASH_REGEX);
    private static final Pattern EXIT = Pattern.compile(PARSE_ERROR_REGEX + "|" + CRASH_REGEX
            + "|^(?:\\S+ \\S+ )?C \\| |^\\{\"level\":\"fatal\"|^\\S+ (?:fatal|panic) ");

    /** Matches the formats of etcd's loggers: zap JSON, zap console and capnslog. */
    private static final Pattern ETCD_LOG_LINE =
            Pattern.compile("^\\{\"level\":|^\\d{4}-\\d\\d-\\d\\d[T ]|^[A-Z] \\| |^raft|^\\[WARNING\\] ");

    private static final Pattern SYSTEMD_LINE =
            Pattern.compile("^\\S+\\.service: |^(?:Starting|Started|Stopping|Stopped|Failed to start) ");

    /** Longer output is assumed to be the tail of etcd's log rather than an error from a wrapper. */
    private static final int MAX_WRAPPER_LINES = 10;

    private static final Pattern MEMBERSHIP_CHANGE = Pattern.compile(
            "\"msg\":\"(?:added|removed|updated) member\"|(?:^|membership: )(?:added|removed|updated) member ");

    /** A peer may notify etcd of its removal before etcd applies the change. */
    private static final Pattern REMOVED = Pattern.compile("has been permanently removed from the cluster");

    /** Matches only zap timestamps, because capnslog omits the time zone. */
    private static final Pattern TIMESTAMP = Pattern.compile("^\\{\"level\":\"\\w+\",\"ts\":\"([^\"]+)\"");

    private static final DateTimeFormatter ZAP_TIME =
            DateTimeFormatter.ofPattern("uuuu-MM-dd'T'HH:mm:ss[.SSSSSS][.SSS]XX", Locale.ROOT);

    /** Extracts the latest invocation from lines that may span several invocations. */
    static InvocationLog fromLatest(List<String> lines) {
        return new InvocationLog(lines.subList(Math.max(0, lastIndexOf(INVOCATION_START, lines)), lines.size()));
    }

    Stage stage() {
        if (contains(SERVER_START)) {
            return Stage.RUNNING;
        }
        if (contains(DATA_LOADING)) {
            return Stage.LOADING_DATA;
        }
        // If etcd logged nothing, a wrapper or the dynamic loader has failed.
        boolean neverRan = lastMessage().isPresent()
                && lines.size() <= MAX_WRAPPER_LINES
                && !contains(ETCD_LOG_LINE)
                && !hasCrashed()
                && !EtcdLog.hasStackTrace(lines);
        return neverRan || contains(INVOCATION_START) ? Stage.CONFIGURING : Stage.UNKNOWN;
    }

    /** Returns the first fatal error. */
    Optional<String> exitLine() {
        return lines.stream().filter(line -> EXIT.matcher(line).find()).findFirst();
    }

    /** Returns the last line if it has no log level and therefore may be an error. */
    Optional<String> lastMessage() {
        return lines.stream()
                .filter(line -> !line.isBlank() && !SYSTEMD_LINE.matcher(line).find())
                .reduce((first, second) -> second)
                .filter(line -> !ETCD_LOG_LINE.matcher(line).find());
    }

    /** Returns whether etcd panicked, as opposed to exiting with an error. */
    boolean hasCrashed() {
        return contains(CRASH);
    }

    /** Returns the lines after the last membership change. Earlier lines may refer to a removed member. */
    List<String> linesSinceMembershipChange() {
        int change = lastIndexOf(MEMBERSHIP_CHANGE, lines);
        // etcd may still apply entries while it shuts down.
        int exit = IntStream.range(0, lines.size())
                .filter(i -> EXIT.matcher(lines.get(i)).find()
                        || REMOVED.matcher(lines.get(i)).find())
                .findFirst()
                .orElse(lines.size());
        return lines.subList(Math.min(change + 1, exit), lines.size());
    }

    /** Returns the timestamp of a line, or empty if it has none. */
    static Optional<Instant> parseTimestamp(String line) {
        Matcher matcher = TIMESTAMP.matcher(line);
        try {
            return matcher.find()
                    ? Optional.of(
                            OffsetDateTime.parse(matcher.group(1), ZAP_TIME).toInstant())
                    : Optional.empty();
        } catch (DateTimeParseException e) {
            return Optional.empty();
        }
    }

    private boolean contains(Pattern pattern) {
        return lastIndexOf(pattern, lines) >= 0;
    }

    static int lastIndexOf(Pattern pattern, List<String> lines) {
        int index = lines.size() - 1;
        while (index >= 0 && !pattern.matcher(lines.get(index)).find()) {
            index--;
        }
        return index;
    }
}
