package io.etcdagent.systemd;

import java.io.IOException;
import java.time.Duration;
import java.time.Instant;
import java.util.ArrayList;
import java.util.Collections;
import java.util.List;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.regex.Matcher;
import java.util.regex.Pattern;

/**
 * Reads unit logs with journalctl(1). Every call has a timeout. Reading the journal requires root or membership in the
 * systemd-journal group.
 *
 * <p>An invocation of a unit is identified by its InvocationID (systemd.exec(5)). Its log contains only the output of
 * its processes, not systemd's messages about the unit.
 */
public final class Journalctl {

    /** The most bytes read for a tail, to limit the time. One entry can have megabytes, and any number of lines. */
    private static final int MAX_TAIL_BYTES = 4 << 20;

    private static final String INVOCATION_FILTER = "_SYSTEMD_INVOCATION_ID=";

    /** Matches the start of an entry: the time, the host and the program. Its further lines are indented. */
    private static final Pattern ENTRY_HEADER = Pattern.compile("(\\d{1,12})\\.\\d+ \\S+ \\S+: ");

    private final String program;
    private final Duration timeout;

    public Journalctl(Duration timeout) {
        this("journalctl", timeout);
    }

    /** Creates an instance that runs {@code program} instead of journalctl, for tests. */
    public Journalctl(String program, Duration timeout) {
        this.program = program;
        this.timeout = timeout;
    }

    /** Returns the latest log lines of a unit, including systemd's messages about it, oldest first. */
    public List<String> tail(UnitName unit, int lines) throws SystemdException {
        return readTail(unit.value(), "--unit=" + unit, lines);
    }

    /**
     * Returns whether the unit, or systemd about it, has logged anything since a time.
     *
     * @param timestamp as systemctl prints it
     */
    public boolean hasEntrySince(UnitName unit, String timestamp) throws SystemdException {
        LineTail tail = new LineTail(1);
        return !read(unit.value(), List.of("--since=" + timestamp, "--lines=1", "--unit=" + unit), tail)
                || !tail.lines().isEmpty();
    }

    /**
     * Returns the latest log lines of an invocation, oldest first. The list is empty if its log has been rotated away.
     */
    public List<String> tailInvocation(String invocationId, int lines) throws SystemdException {
        return readTail("invocation " + invocationId, INVOCATION_FILTER + invocationId, lines);
    }

    private List<String> readTail(String source, String filter, int maxLines) throws SystemdException {
        LineTail tail = new LineTail(maxLines);
        if (read(source, List.of("--lines=" + maxLines, filter), tail)) {
            return tail.lines();
        }
        // The log is flooded, so read it from its end. That is not the default, because it reverses multiline entries.
        AtomicInteger count = new AtomicInteger();
        tail = new LineTail(maxLines, line -> count.incrementAndGet() <= maxLines);
        read(source, List.of("--reverse", "--lines=" + maxLines, filter), tail);
        List<String> lines = new ArrayList<>(tail.lines());
        // Empty lines stand for the unread entries, because a short result would pass for a complete log.
        lines.addAll(Collections.nCopies(maxLines - lines.size(), ""));
        Collections.reverse(lines);
        return lines;
    }

    /** The first line of a journal entry, with the time at which journald received it. */
    public record Entry(Instant time, String text) {}

    /** Returns the latest entries that an invocation has logged within a period, newest first. */
    public List<Entry> recentEntries(String invocationId, Duration period, int maxEntries) throws SystemdException {
        AtomicInteger count = new AtomicInteger();
        LineTail lines = new LineTail(maxEntries, line -> count.incrementAndGet() <= maxEntries);
        // Without --reverse, older versions would print the first entries of the period.
        read(
                "invocation " + invocationId,
                List.of(
                        "--output=short-unix",
                        "--reverse",
                        "--since=-" + period.toSeconds() + "s",
                        "--lines=" + maxEntries,
                        INVOCATION_FILTER + invocationId),
                lines);
        List<Entry> entries = new ArrayList<>();
        for (String line : lines.lines()) {
            Matcher header = ENTRY_HEADER.matcher(line);
            if (header.lookingAt()) {
                entries.add(new Entry(
                        Instant.ofEpochSecond(Long.parseLong(header.group(1))), line.substring(header.end())));
            }
        }
        return entries;
    }

    /**
     * Runs journalctl, and returns whether its output was within the limit. Uses plain text, because the JSON output
     * omits messages over 4 KiB and encodes colored ones as byte arrays.
     */
    private boolean read(String source, List<String> options, LineTail output) throws SystemdException {
        // With LogNamespace=, a service's output is in another journal than systemd's messages about it.
        List<String> argv = new ArrayList<>(List.of(program, "--quiet", "--no-pager", "--namespace=*", "--output=cat"));
        argv.addAll(options);
        try {
            Command.Result result =
                    new Command(argv, timeout).run(output, MAX_TAIL_BYTES).orElse(null);
            if (result != null && !result.succeeded()) {
                throw new IOException("access requires root or the systemd-journal group (exit " + result.exitStatus()
                        + ": " + result.firstErrorLine() + ")");
            }
            return result != null;
        } catch (IOException e) {
            throw new SystemdException("cannot read the journal of " + source + ": " + e.getMessage(), e);
        }
    }
}
