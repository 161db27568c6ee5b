package io.etcdagent.daemon.health.diagnosis;

import io.etcdagent.daemon.etcd.settings.Redaction;
import io.etcdagent.daemon.host.systemd.LogLine;
import io.etcdagent.daemon.host.systemd.OsError;
import io.etcdagent.daemon.host.systemd.ServiceResult;
import io.etcdagent.daemon.host.systemd.StartFailure;
import java.util.List;
import java.util.Optional;
import java.util.function.Predicate;
import java.util.regex.Pattern;

/**
 * etcd's log, with terminal control characters and the values of settings removed. The lines contain untrusted input
 * such as keys.
 *
 * @param current the last lines of the latest invocation, oldest first
 * @param previous the lines of the previous invocation if systemd has just restarted etcd automatically
 * @param startFailure why systemd has not run etcd, if it says so
 */
record EtcdLog(List<LogLine> current, List<LogLine> previous, StartFailure startFailure) {

    /** Control, format, private-use and unassigned characters, and surrogate pairs, which truncation could split. */
    private static final Pattern UNSAFE_CHARACTERS = Pattern.compile("[\\p{C}\\x{10000}-\\x{10FFFF}]");

    private static final Pattern WHITESPACE = Pattern.compile("[\\t\\p{Zl}\\p{Zp}]");

    /** Matches the stack trace of a Go panic. */
    private static final Pattern STACK_TRACE =
            Pattern.compile("^goroutine \\d+ \\[|^created by |^\\s*\\S+\\.go:\\d+(?: \\+0x[0-9a-f]+)?$"
                    + "|^[\\w./*()-]+\\((?:0x|\\{|\\.\\.\\.|\\)|[0-9a-fx?, ]+\\)).*$");

    /** The last field of a fatal error in JSON, which is longer than the rest and says nothing to an operator. */
    private static final Pattern STACK_TRACE_FIELD = Pattern.compile(",\"stacktrace\":\"[^\"]*+\"}$");

    /** The message that systemd logs when it restarts a unit automatically (src/core/service.c). */
    private static final Pattern AUTO_RESTART = Pattern.compile(
            "\\S+\\.service: (?:Scheduled restart job, |Service hold-off time over, scheduling restart)");

    /** What systemd logs when a unit has failed (src/core/unit.c). */
    private static final Pattern FAILED = Pattern.compile("^\\S+\\.service: Failed with result '([a-z-]+)'");

    /** The number of lines in the log's tail, enough to include the error that precedes etcd's usage text. */
    private static final int MAX_TAIL_LINES = 20;

    private static final int MAX_LINE_LENGTH = 400;
    private static final int LEADING_CONTEXT = 100;

    /** Quotes systemd's reason for not having run etcd, or else the last output of the command that has failed. */
    Optional<String> quoteStartFailure() {
        Optional<LogLine> output = startFailure.error().equals(Optional.of(OsError.START_PRE))
                ? new InvocationLog(current).lastMessage()
                : Optional.empty();
        return startFailure.logLine().map(EtcdLog::parseLine).or(() -> output).map(EtcdLog::quote);
    }

    /** Parses lines as they were read from the journal or from a log file. */
    static List<LogLine> parse(List<String> lines) {
        return LogLine.dropContinuations(lines).stream().map(EtcdLog::parseLine).toList();
    }

    static LogLine parseLine(String line) {
        return LogLine.parse(sanitize(line));
    }

    private static String sanitize(String line) {
        return UNSAFE_CHARACTERS
                .matcher(WHITESPACE
                        .matcher(STACK_TRACE_FIELD
                                .matcher(Redaction.redactOutput(line))
                                .replaceFirst("}"))
                        .replaceAll(" "))
                .replaceAll("?");
    }

    /**
     * Returns the invocation that explains the failure. This is the previous invocation if the current invocation may
     * still fail in the same way.
     */
    InvocationLog relevantInvocation() {
        return InvocationLog.fromLatest(isPreviousRelevant() ? previous : current);
    }

    /** Returns whether the current invocation has neither exited nor reached a later stage than the previous one. */
    boolean isPreviousRelevant() {
        if (previous.isEmpty()) {
            return false;
        }
        InvocationLog currentInvocation = InvocationLog.fromLatest(current);
        InvocationLog previousInvocation = InvocationLog.fromLatest(previous);
        return currentInvocation.exitLine().isEmpty()
                && (currentInvocation.stage().compareTo(previousInvocation.stage()) <= 0
                        || previousInvocation.stage() == InvocationLog.Stage.UNKNOWN);
    }

    Optional<ServiceResult> previousResult() {
        return previous.stream()
                .flatMap(line -> FAILED.matcher(line.text()).results())
                .map(match -> ServiceResult.parse(match.group(1)))
                .reduce((first, last) -> last);
    }

    static boolean isStackTrace(LogLine line) {
        return STACK_TRACE.matcher(line.text()).lookingAt();
    }

    /**
     * Returns the last lines without stack traces. Falls back to the previous invocation if the current one is empty.
     */
    List<String> tail() {
        List<String> lines = (current.isEmpty() ? previous : current)
                .stream()
                        .filter(line -> !line.text().isBlank() && !isStackTrace(line))
                        .map(line -> truncate(line.text(), 0, 0))
                        .toList();
        return lines.subList(Math.max(0, lines.size() - MAX_TAIL_LINES), lines.size());
    }

    /** Quotes a line. A long one loses its middle, because Go puts the cause at the end of an error. */
    static String quote(LogLine line) {
        String text = line.quote();
        int half = MAX_LINE_LENGTH / 2;
        return text.length() <= MAX_LINE_LENGTH
                ? text
                : text.substring(0, half) + "…" + text.substring(text.length() - half);
    }

    /** Truncates a long line, keeping the end of the range {@code [from, to)} and, if possible, its start. */
    static String truncate(String line, int from, int to) {
        if (line.length() <= MAX_LINE_LENGTH) {
            return line;
        }
        int preferredStart = Math.max(from - LEADING_CONTEXT, to - MAX_LINE_LENGTH);
        int start = Math.max(0, Math.min(preferredStart, line.length() - MAX_LINE_LENGTH));
        int end = start + MAX_LINE_LENGTH;
        return (start > 0 ? "…" : "") + line.substring(start, end) + (end < line.length() ? "…" : "");
    }

    /** Returns the lines between the last two automatic restarts, or an empty list if there was no restart. */
    static List<LogLine> previousInvocationLines(List<String> journal) {
        // Parsing is expensive, and in a restart loop most lines belong to earlier invocations.
        List<String> lines = LogLine.dropContinuations(journal);
        Predicate<String> isRestart = line -> line.contains(".service:")
                && AUTO_RESTART.matcher(sanitize(line)).lookingAt();
        int end = Math.max(0, InvocationLog.lastIndexOf(isRestart, lines));
        int start = InvocationLog.lastIndexOf(isRestart, lines.subList(0, end)) + 1;
        return lines.subList(start, end).stream().map(EtcdLog::parseLine).toList();
    }
}
