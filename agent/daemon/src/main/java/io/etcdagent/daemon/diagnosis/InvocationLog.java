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
 * The log of one etcd process: how far it got, and why it exited. It depends only on the order in which etcd starts
 * (etcdmain/etcd.go, embed/etcd.go), not on what went wrong. Under systemd, capnslog, the default logger of
 * 3.4, writes bare messages without time, level or package.
 */
record InvocationLog(List<String> lines) {

    /** How far etcd got, in the order of its start. */
    enum Stage {
        /** The log does not show it, because the log level is too high or the beginning is missing. */
        UNKNOWN,
        /** etcd has not opened its data yet. */
        CONFIGURING,
        LOADING_DATA,
        RUNNING
    }

    /** etcd prints these before it has set up its logger, so at any log level. */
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

    /** A line of one of etcd's loggers: zap with JSON, zap for the console, or capnslog. */
    private static final Pattern ETCD_LOG_LINE =
            Pattern.compile("^\\{\"level\":|^\\d{4}-\\d\\d-\\d\\d[T ]|^[A-Z] \\| |^raft|^\\[WARNING\\] ");

    private static final Pattern SYSTEMD_LINE =
            Pattern.compile("^\\S+\\.service: |^(?:Starting|Started|Stopping|Stopped|Failed to start) ");

    /** More lines than this are not the error of a wrapper, but the end of a long log. */
    private static final int MAX_WRAPPER_LINES = 10;

    private static final Pattern MEMBERSHIP_CHANGE = Pattern.compile(
            "\"msg\":\"(?:added|removed|updated) member\"|(?:^|membership: )(?:added|removed|updated) member ");

    /** A peer may tell etcd of its removal before etcd applies it. */
    private static final Pattern REMOVED = Pattern.compile("has been permanently removed from the cluster");

    /** Only zap's time: capnslog writes no time zone. */
    private static final Pattern TIMESTAMP = Pattern.compile("^\\{\"level\":\"\\w+\",\"ts\":\"([^\"]+)\"");

    private static final DateTimeFormatter ZAP_TIME =
            DateTimeFormatter.ofPattern("uuuu-MM-dd'T'HH:mm:ss[.SSSSSS][.SSS]XX", Locale.ROOT);

    /** The latest run in lines that may cover several. */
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
        // If no line is etcd's, a wrapper or the loader has failed.
        boolean neverRan = lastMessage().isPresent()
                && lines.size() <= MAX_WRAPPER_LINES
                && !contains(ETCD_LOG_LINE)
                && !hasCrashed()
                && !EtcdLog.hasStackTrace(lines);
        return neverRan || contains(INVOCATION_START) ? Stage.CONFIGURING : Stage.UNKNOWN;
    }

    /** The line with which etcd gave up. */
    Optional<String> exitLine() {
        return lines.stream().filter(line -> EXIT.matcher(line).find()).findFirst();
    }

    /** The last line, if it has no level that shows whether it is an error. */
    Optional<String> lastMessage() {
        return lines.stream()
                .filter(line -> !line.isBlank() && !SYSTEMD_LINE.matcher(line).find())
                .reduce((first, second) -> second)
                .filter(line -> !ETCD_LOG_LINE.matcher(line).find());
    }

    /** Whether etcd panicked, as opposed to exiting with an error. */
    boolean hasCrashed() {
        return contains(CRASH);
    }

    /** The lines since the members last changed. Earlier ones may be about a member that no longer exists. */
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

    /** When a line was logged; empty if it does not say. */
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
