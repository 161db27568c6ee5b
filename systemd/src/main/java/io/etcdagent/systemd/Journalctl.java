package io.etcdagent.systemd;

import java.io.IOException;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Optional;

/**
 * Reads unit logs with journalctl(1). Every call has a timeout. Reading the journal requires root or membership in the
 * systemd-journal group.
 *
 * <p>An invocation of a unit is identified by its InvocationID (systemd.exec(5)). Its log contains only the output of
 * its processes, not systemd's messages about the unit.
 */
public final class Journalctl {

    /** The maximum number of entries that a follower reads per call. */
    static final int PAGE_SIZE = 1000;

    private static final String CURSOR_PREFIX = "-- cursor: ";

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
        String description = "the journal of " + unit;
        Command.Result result = run(description, List.of("--output=cat", "--lines=" + lines, "--unit=" + unit));
        if (!result.succeeded()) {
            throw readFailure(description, result);
        }
        return lastLines(result.stdout().lines().toList(), lines);
    }

    /**
     * Returns the latest log lines of an invocation, oldest first. The list is empty if its log has been rotated away.
     */
    public List<String> tailInvocation(String invocationId, int lines) throws SystemdException {
        return lastLines(readPage(invocationId, lines, Optional.empty()).lines(), lines);
    }

    /** Returns the last lines. An entry can span several lines, so journalctl may return more than requested. */
    private static List<String> lastLines(List<String> allLines, int lines) {
        return List.copyOf(allLines.subList(Math.max(0, allLines.size() - lines), allLines.size()));
    }

    /** Returns a follower for the log of an invocation. */
    public Follower follow(String invocationId) {
        return new Follower(invocationId);
    }

    /**
     * Reads the log of an invocation incrementally. Not thread-safe.
     *
     * <p>journald stores entries asynchronously, so the last lines may appear only after the unit has stopped.
     */
    public final class Follower {

        private final String invocationId;
        private Optional<String> cursor = Optional.empty();

        private Follower(String invocationId) {
            this.invocationId = invocationId;
        }

        /**
         * Returns the lines logged since the previous call, oldest first and at most one page. If the page exceeds 2
         * MiB, its oldest lines are dropped.
         *
         * @throws SystemdException if the journal cannot be read; the cursor is then not advanced
         */
        public List<String> readNewLines() throws SystemdException {
            Page next = readPage(invocationId, PAGE_SIZE, cursor);
            cursor = next.cursor().or(() -> cursor);
            return next.lines();
        }
    }

    /** A page of log lines, with the cursor of its last entry if there is one. */
    private record Page(List<String> lines, Optional<String> cursor) {}

    /**
     * Reads the latest entries of an invocation, or the first entries after a cursor.
     *
     * <p>Uses plain text, because journalctl's JSON output omits messages over 4 KiB and encodes colored ones as byte
     * arrays.
     */
    private Page readPage(String invocationId, int entries, Optional<String> after) throws SystemdException {
        String description = "the journal of invocation " + invocationId;
        List<String> options = new ArrayList<>(List.of("--output=cat", "--show-cursor", "--lines=" + entries));
        after.ifPresent(cursor -> options.add("--after-cursor=" + cursor));
        options.add("_SYSTEMD_INVOCATION_ID=" + invocationId);
        Command.Result result = run(description, options);
        // With --show-cursor, journalctl 252 fails without a message if there is no entry.
        boolean noEntry = result.equals(new Command.Result(1, "", ""));
        if (!result.succeeded() && !noEntry) {
            throw readFailure(description, result);
        }
        // Only the last line can be the cursor. Earlier lines that resemble one are the unit's output.
        List<String> outputLines = result.stdout().lines().toList();
        int last = outputLines.size() - 1;
        return last >= 0 && outputLines.get(last).startsWith(CURSOR_PREFIX)
                ? new Page(
                        outputLines.subList(0, last),
                        Optional.of(outputLines.get(last).substring(CURSOR_PREFIX.length())))
                : new Page(outputLines, Optional.empty());
    }

    private Command.Result run(String description, List<String> options) throws SystemdException {
        List<String> argv = new ArrayList<>(List.of(program, "--quiet", "--no-pager"));
        argv.addAll(options);
        try {
            return new Command(argv, timeout).run();
        } catch (IOException e) {
            throw new SystemdException("cannot read " + description + ": " + e.getMessage(), e);
        }
    }

    private static SystemdException readFailure(String description, Command.Result result) {
        return new SystemdException(
                "cannot read " + description + ": access requires root or the systemd-journal group (exit "
                        + result.exitStatus() + ": " + result.firstErrorLine() + ")");
    }
}
