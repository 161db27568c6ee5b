package io.etcdagent.daemon.health.diagnosis;

import io.etcdagent.daemon.host.systemd.LogLine;
import java.time.Instant;
import java.time.OffsetDateTime;
import java.time.format.DateTimeFormatter;
import java.time.format.DateTimeParseException;
import java.util.List;
import java.util.Locale;
import java.util.Optional;
import java.util.function.Predicate;
import java.util.regex.Matcher;
import java.util.regex.Pattern;
import java.util.stream.IntStream;
import java.util.stream.Stream;

/**
 * The log of one etcd invocation: which startup stage it reached and why it exited. The analysis depends only on etcd's
 * startup sequence (etcdmain/etcd.go and embed/etcd.go in etcd), not on specific errors. Under systemd, the default
 * logger of etcd 3.4 (capnslog) writes bare messages without a timestamp, level or package.
 */
record InvocationLog(List<LogLine> lines) {

    /** The stages of etcd's startup, in order. */
    enum Stage {
        /** The log level is too high, or the beginning of the log is missing. */
        UNKNOWN,
        /** etcd has not opened its data yet. */
        CONFIGURING,
        LOADING_DATA,
        RUNNING
    }

    /** Matches errors in flags and variables. etcd prints them before it configures its logger, so at any log level. */
    private static final Pattern PARSE_ERROR = Pattern.compile(
            "failed to verify flags|error verifying flags|conflicting environment variable|flag provided but not defined"
                    + "|flag needs an argument|bad flag syntax|invalid (?:boolean )?value ");

    private static final Pattern FLAG_PARSER_EXIT =
            Pattern.compile("\\{\"level\":\"fatal\",(?:\"ts\":\"[^\"]*\",)?\"caller\":\"flags/");

    private static final Pattern FIRST_MESSAGE = Pattern.compile("Running: |etcd Version: |configuring peer listeners");
    private static final Pattern DATA_LOADING = Pattern.compile("starting an etcd server|name = ");
    private static final Pattern SERVER_START = Pattern.compile("starting etcd server|starting server\\.\\.\\.");

    private static final String PANIC_PREFIX = "panic: ";

    /** Matches the raw line. For a memory fault, the cause is on the line before "fatal error". */
    private static final Pattern CRASH =
            Pattern.compile(PANIC_PREFIX + "|fatal error: (?!fault$)|runtime/cgo: pthread_create failed"
                    + "|unexpected fault address |\\{\"level\":\"panic\"");

    /** Matches the formats of etcd's loggers: zap JSON, zap console and capnslog. */
    private static final Pattern ETCD_LOG_LINE =
            Pattern.compile("^\\{\"level\":|^\\d{4}-\\d\\d-\\d\\d[T ]|^[A-Z] \\| |^raft|^\\[WARNING\\] ");

    private static final Pattern SYSTEMD_LINE =
            Pattern.compile("^\\S+\\.service: |^(?:Starting|Started|Stopping|Stopped|Failed to start) ");

    /** The most lines that count as an error from a wrapper. Longer output is taken for the tail of etcd's log. */
    private static final int MAX_WRAPPER_LINES = 10;

    private static final Pattern MEMBERSHIP_CHANGE = Pattern.compile("(?:added|removed|updated) member(?: |$)");

    /** Matches etcd's report of its own removal, of which a peer may notify it before it applies the change. */
    private static final Pattern REMOVED =
            Pattern.compile("(?:server error: )?the member has been permanently removed from the cluster");

    /** Matches only zap timestamps, because capnslog omits the time zone. */
    private static final Pattern TIMESTAMP = Pattern.compile("^\\{\"level\":\"\\w+\",\"ts\":\"([^\"]+)\"");

    private static final DateTimeFormatter ZAP_TIME =
            DateTimeFormatter.ofPattern("uuuu-MM-dd'T'HH:mm:ss[.SSSSSS][.SSS]XX", Locale.ROOT);

    /** Extracts the latest invocation from lines that may span several invocations. */
    static InvocationLog fromLatest(List<LogLine> lines) {
        int start = lastIndexOf(InvocationLog::isInvocationStart, lines);
        return new InvocationLog(lines.subList(Math.max(0, start), lines.size()));
    }

    private static boolean isInvocationStart(LogLine line) {
        return line.startsWith(FIRST_MESSAGE)
                || line.startsWith(PARSE_ERROR)
                || FLAG_PARSER_EXIT.matcher(line.text()).lookingAt();
    }

    private static boolean isCrash(LogLine line) {
        return CRASH.matcher(line.text()).lookingAt();
    }

    private static boolean isExit(LogLine line) {
        return line.fatal() || isCrash(line) || line.startsWith(PARSE_ERROR);
    }

    private static boolean hasLogLevel(LogLine line) {
        return ETCD_LOG_LINE.matcher(line.text()).lookingAt();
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
                && lines.stream().noneMatch(line -> hasLogLevel(line) || EtcdLog.isStackTrace(line))
                && !hasCrashed();
        return neverRan || lines.stream().anyMatch(InvocationLog::isInvocationStart)
                ? Stage.CONFIGURING
                : Stage.UNKNOWN;
    }

    /** Returns the last fatal error. Any earlier fatal error must be forged, because etcd kept running after it. */
    Optional<LogLine> exitLine() {
        int last = lastIndexOf(InvocationLog::isExit, lines);
        if (last < 0) {
            return Optional.empty();
        }
        // etcd logs a panic, with more details, before the Go runtime prints it.
        int previous = lastIndexOf(InvocationLog::isExit, lines.subList(0, last));
        String panicValue = lines.get(last).message().replace(" [recovered]", "");
        boolean repeated = previous >= 0
                && panicValue.startsWith(PANIC_PREFIX)
                && (PANIC_PREFIX + lines.get(previous).message()).startsWith(panicValue);
        return Optional.of(lines.get(repeated ? previous : last));
    }

    /** Returns the last line if it has no log level and therefore may be an error. */
    Optional<LogLine> lastMessage() {
        return lastLine().filter(line -> !hasLogLevel(line));
    }

    private Optional<LogLine> lastLine() {
        return lines.stream()
                .filter(line -> !line.text().isBlank()
                        && !SYSTEMD_LINE.matcher(line.text()).lookingAt())
                .reduce((first, second) -> second);
    }

    /** Returns the lines that may explain why etcd exited. Only these lines are evidence of a fatal failure. */
    List<LogLine> exitReport() {
        Optional<LogLine> exitLine = exitLine();
        return Stream.of(
                        lines.stream().filter(line -> line.startsWith(REMOVED)).findFirst(),
                        exitLine.isPresent() ? lastMessage() : lastLine(),
                        exitLine)
                .flatMap(Optional::stream)
                .toList();
    }

    /** Returns whether etcd panicked, as opposed to exiting with an error. */
    boolean hasCrashed() {
        int last = lastIndexOf(InvocationLog::isExit, lines);
        return last >= 0 && isCrash(lines.get(last));
    }

    /** Returns the lines after the last membership change. Earlier lines may refer to a removed member. */
    List<LogLine> linesSinceMembershipChange() {
        int change = lastIndexOf(line -> line.startsWith(MEMBERSHIP_CHANGE), lines);
        // etcd may still apply entries while it shuts down.
        int exit = IntStream.range(0, lines.size())
                .filter(i -> isExit(lines.get(i)) || lines.get(i).startsWith(REMOVED))
                .findFirst()
                .orElse(lines.size());
        return lines.subList(Math.min(change + 1, exit), lines.size());
    }

    /** Returns the timestamp of a line, or empty if it has none. */
    static Optional<Instant> parseTimestamp(LogLine line) {
        Matcher matcher = TIMESTAMP.matcher(line.text());
        try {
            return matcher.find()
                    ? Optional.of(
                            OffsetDateTime.parse(matcher.group(1), ZAP_TIME).toInstant())
                    : Optional.empty();
        } catch (DateTimeParseException e) {
            return Optional.empty();
        }
    }

    /** Returns whether any message starts with a match of the pattern. */
    boolean contains(Pattern pattern) {
        return lines.stream().anyMatch(line -> line.startsWith(pattern));
    }

    static <T> int lastIndexOf(Predicate<T> predicate, List<T> lines) {
        int index = lines.size() - 1;
        while (index >= 0 && !predicate.test(lines.get(index))) {
            index--;
        }
        return index;
    }
}
