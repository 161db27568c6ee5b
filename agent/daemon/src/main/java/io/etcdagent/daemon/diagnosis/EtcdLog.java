package io.etcdagent.daemon.diagnosis;

import java.util.List;
import java.util.regex.Pattern;
import java.util.stream.Stream;

/**
 * What etcd logged, without any characters that a terminal would interpret: the lines contain text from strangers, such
 * as keys.
 *
 * @param current the newest lines of etcd's newest run, oldest first
 * @param previous the lines of the previous run, if the supervisor has just restarted etcd by itself
 */
public record EtcdLog(List<String> current, List<String> previous) {

    /**
     * Control, format, private and unassigned characters. Also all that take two {@code char}s in Java, so that no cut
     * splits them.
     */
    private static final Pattern UNSAFE_CHARACTERS = Pattern.compile("[\\p{C}\\x{10000}-\\x{10FFFF}]");

    private static final Pattern WHITESPACE = Pattern.compile("[\\t\\p{Zl}\\p{Zp}]");

    /** The stack trace that a Go program prints after the reason when it panics, and empty lines. */
    private static final Pattern STACK_TRACE =
            Pattern.compile("^\\s*$|^goroutine \\d+ \\[|^created by |^\\s*\\S+\\.go:\\d+(?: \\+0x[0-9a-f]+)?$"
                    + "|^[\\w./*()-]+\\((?:0x|\\{|\\.\\.\\.|\\)|[0-9a-fx?, ]+\\)).*$");

    /** What systemd writes into a unit's log when it restarts the unit by itself (src/core/service.c). */
    private static final Pattern AUTO_RESTART =
            Pattern.compile("Scheduled restart job, restart counter is at |hold-off time over, scheduling restart");

    /** After an unknown option, etcd prints its usage, and the reason stands above that. */
    private static final int MAX_TAIL_LINES = 20;

    private static final int MAX_LINE_LENGTH = 400;
    private static final int LEADING_CONTEXT = 100;

    public EtcdLog {
        current = current.stream().map(EtcdLog::sanitize).toList();
        previous = previous.stream().map(EtcdLog::sanitize).toList();
    }

    private static String sanitize(String line) {
        return UNSAFE_CHARACTERS
                .matcher(WHITESPACE.matcher(line).replaceAll(" "))
                .replaceAll("?");
    }

    /**
     * The run that shows why etcd is failing. That is the previous one only as long as the latest may still fail in the
     * same way: it has neither exited nor got further.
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

    /** The newest lines that are useful to people; from the previous run only if the newest has logged nothing. */
    public List<String> tail() {
        Stream<String> source = current.isEmpty() ? previous.stream() : current.stream();
        List<String> lines = source.filter(line -> !STACK_TRACE.matcher(line).find())
                .map(line -> truncate(line, 0, 0))
                .toList();
        return lines.subList(Math.max(0, lines.size() - MAX_TAIL_LINES), lines.size());
    }

    /** A line, cut if it is long. The end of the given part stays visible, and its beginning if possible. */
    static String truncate(String line, int from, int to) {
        if (line.length() <= MAX_LINE_LENGTH) {
            return line;
        }
        int preferredStart = Math.max(from - LEADING_CONTEXT, to - MAX_LINE_LENGTH);
        int start = Math.max(0, Math.min(preferredStart, line.length() - MAX_LINE_LENGTH));
        int end = start + MAX_LINE_LENGTH;
        return (start > 0 ? "…" : "") + line.substring(start, end) + (end < line.length() ? "…" : "");
    }

    /** The lines of a unit's log between the last two times that systemd restarted it by itself; none if it did not. */
    static List<String> previousInvocationLines(List<String> lines) {
        List<String> beforeLastRestart = lines.subList(0, Math.max(0, InvocationLog.lastIndexOf(AUTO_RESTART, lines)));
        return beforeLastRestart.subList(
                InvocationLog.lastIndexOf(AUTO_RESTART, beforeLastRestart) + 1, beforeLastRestart.size());
    }
}
