package io.etcdagent.daemon.diagnosis;

import io.etcdagent.daemon.discovery.EtcdOutput;
import java.util.List;
import java.util.regex.Pattern;
import java.util.stream.Stream;

/**
 * etcd's log, with terminal control characters and the values of settings removed. The lines contain untrusted input such as keys.
 *
 * @param current the last lines of the latest invocation, oldest first
 * @param previous the lines of the previous invocation if systemd has just restarted etcd automatically
 */
public record EtcdLog(List<String> current, List<String> previous) {

    /** Control, format, private-use and unassigned characters, and surrogate pairs, which truncation could split. */
    private static final Pattern UNSAFE_CHARACTERS = Pattern.compile("[\\p{C}\\x{10000}-\\x{10FFFF}]");

    private static final Pattern WHITESPACE = Pattern.compile("[\\t\\p{Zl}\\p{Zp}]");

    /** Matches blank lines and the stack trace of a Go panic. */
    private static final Pattern STACK_TRACE =
            Pattern.compile("^\\s*$|^goroutine \\d+ \\[|^created by |^\\s*\\S+\\.go:\\d+(?: \\+0x[0-9a-f]+)?$"
                    + "|^[\\w./*()-]+\\((?:0x|\\{|\\.\\.\\.|\\)|[0-9a-fx?, ]+\\)).*$");

    /** The message that systemd logs when it restarts a unit automatically (src/core/service.c). */
    private static final Pattern AUTO_RESTART =
            Pattern.compile("Scheduled restart job, restart counter is at |hold-off time over, scheduling restart");

    /** Large enough to include the error that precedes etcd's usage text. */
    private static final int MAX_TAIL_LINES = 20;

    private static final int MAX_LINE_LENGTH = 400;
    private static final int LEADING_CONTEXT = 100;

    public EtcdLog {
        current = current.stream().map(EtcdLog::sanitize).toList();
        previous = previous.stream().map(EtcdLog::sanitize).toList();
    }

    private static String sanitize(String line) {
        return UNSAFE_CHARACTERS
                .matcher(WHITESPACE.matcher(EtcdOutput.redactSettings(line)).replaceAll(" "))
                .replaceAll("?");
    }

    /**
     * Returns the invocation that explains the failure. The previous invocation is used only if the current one has
     * neither exited nor reached a later stage, and so may still fail in the same way.
     */
    InvocationLog relevantInvocation() {
        InvocationLog currentInvocation = InvocationLog.fromLatest(current);
        InvocationLog previousInvocation = InvocationLog.fromLatest(previous);
        boolean mayRepeat = !previous.isEmpty()
                && currentInvocation.exitLine().isEmpty()
                && (currentInvocation.stage().compareTo(previousInvocation.stage()) <= 0
                        || previousInvocation.stage() == InvocationLog.Stage.UNKNOWN);
        return mayRepeat ? previousInvocation : currentInvocation;
    }

    static boolean hasStackTrace(List<String> lines) {
        return lines.stream()
                .anyMatch(line -> !line.isBlank() && STACK_TRACE.matcher(line).find());
    }

    /**
     * Returns the last lines without stack traces. Falls back to the previous invocation if the current one is empty.
     */
    public List<String> tail() {
        Stream<String> source = current.isEmpty() ? previous.stream() : current.stream();
        List<String> lines = source.filter(line -> !STACK_TRACE.matcher(line).find())
                .map(line -> truncate(line, 0, 0))
                .toList();
        return lines.subList(Math.max(0, lines.size() - MAX_TAIL_LINES), lines.size());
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
    static List<String> previousInvocationLines(List<String> lines) {
        List<String> beforeLastRestart = lines.subList(0, Math.max(0, InvocationLog.lastIndexOf(AUTO_RESTART, lines)));
        return beforeLastRestart.subList(
                InvocationLog.lastIndexOf(AUTO_RESTART, beforeLastRestart) + 1, beforeLastRestart.size());
    }
}
