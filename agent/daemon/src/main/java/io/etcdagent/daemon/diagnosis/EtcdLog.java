package io.etcdagent.daemon.diagnosis;

import java.util.List;
import java.util.regex.Pattern;
import java.util.stream.Stream;

/**
 * What etcd logged, without any characters that a terminal would interpret: the lines contain text from strangers, such
 * as keys.
 *
 * @param run the newest lines of etcd's newest run, oldest first
 * @param before the lines of the previous run, if the supervisor has just restarted etcd by itself
 */
public record EtcdLog(List<String> run, List<String> before) {

    /**
     * Control, format, private and unassigned characters. Also all that take two {@code char}s in Java, so that no cut
     * splits them.
     */
    private static final Pattern HARMFUL = Pattern.compile("[\\p{C}\\x{10000}-\\x{10FFFF}]");

    private static final Pattern SPACE = Pattern.compile("[\\t\\p{Zl}\\p{Zp}]");

    /** The stack trace that a Go program prints after the reason when it panics, and empty lines. */
    private static final Pattern TRACE =
            Pattern.compile("^\\s*$|^goroutine \\d+ \\[|^created by |^\\s*\\S+\\.go:\\d+(?: \\+0x[0-9a-f]+)?$"
                    + "|^[\\w./*()-]+\\((?:0x|\\{|\\.\\.\\.|\\)|[0-9a-fx?, ]+\\)).*$");

    /** What systemd writes into a unit's log when it restarts the unit by itself (src/core/service.c). */
    private static final Pattern STARTED_AGAIN =
            Pattern.compile("Scheduled restart job, restart counter is at |hold-off time over, scheduling restart");

    /** After an unknown option, etcd prints its usage, and the reason stands above that. */
    private static final int LAST = 20;

    private static final int LONGEST = 400;
    private static final int BEFORE = 100;

    public EtcdLog {
        run = run.stream().map(EtcdLog::harmless).toList();
        before = before.stream().map(EtcdLog::harmless).toList();
    }

    private static String harmless(String line) {
        return HARMFUL.matcher(SPACE.matcher(line).replaceAll(" ")).replaceAll("?");
    }

    /**
     * The run that shows why etcd is failing. That is the previous one only as long as the latest may still fail in the
     * same way: it has neither exited nor got further.
     */
    EtcdRun relevantRun() {
        EtcdRun latest = EtcdRun.latestIn(run);
        EtcdRun previous = EtcdRun.latestIn(before);
        boolean mayRepeat = !before.isEmpty()
                && latest.exitLine().isEmpty()
                && (latest.stage().compareTo(previous.stage()) <= 0 || previous.stage() == EtcdRun.Stage.UNKNOWN);
        return mayRepeat ? previous : latest;
    }

    static boolean hasStackTrace(List<String> lines) {
        return lines.stream()
                .anyMatch(line -> !line.isBlank() && TRACE.matcher(line).find());
    }

    /** The newest lines that are useful to people; from the previous run only if the newest has logged nothing. */
    public List<String> last() {
        Stream<String> newest = run.isEmpty() ? before.stream() : run.stream();
        List<String> lines = newest.filter(line -> !TRACE.matcher(line).find())
                .map(line -> cut(line, 0, 0))
                .toList();
        return lines.subList(Math.max(0, lines.size() - LAST), lines.size());
    }

    /** A line, cut if it is long. The end of the given part stays visible, and its beginning if possible. */
    static String cut(String line, int from, int to) {
        if (line.length() <= LONGEST) {
            return line;
        }
        int telling = Math.max(from - BEFORE, to - LONGEST);
        int begin = Math.max(0, Math.min(telling, line.length() - LONGEST));
        int end = begin + LONGEST;
        return (begin > 0 ? "…" : "") + line.substring(begin, end) + (end < line.length() ? "…" : "");
    }

    /** The lines of a unit's log between the last two times that systemd restarted it by itself; none if it did not. */
    static List<String> runBefore(List<String> lines) {
        List<String> until = lines.subList(0, Math.max(0, EtcdRun.lastIndexOf(STARTED_AGAIN, lines)));
        return until.subList(EtcdRun.lastIndexOf(STARTED_AGAIN, until) + 1, until.size());
    }
}
