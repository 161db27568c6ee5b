package io.etcdagent.systemd;

import java.io.IOException;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Optional;

/**
 * Reads the logs of units with journalctl(1). Each call has a deadline. Reading the journal requires root or the group
 * systemd-journal; without that, a {@link SystemdException} says so.
 *
 * <p>A run of a unit is identified by its InvocationID (systemd.exec(5), {@code $INVOCATION_ID}). The log of a run has
 * only what its processes wrote, not systemd's messages about the unit.
 */
public final class Journalctl {

    /** How many entries a follower reads at once. */
    static final int PAGE_SIZE = 1000;

    private static final String CURSOR_PREFIX = "-- cursor: ";

    private final String program;
    private final Duration timeout;

    /** @param timeout of each call */
    public Journalctl(Duration timeout) {
        this("journalctl", timeout);
    }

    /** @param program runs instead of {@code journalctl}, for tests */
    public Journalctl(String program, Duration timeout) {
        this.program = program;
        this.timeout = timeout;
    }

    /** The newest lines of a unit, and of systemd about it, the oldest first; none if it never logged anything. */
    public List<String> tail(UnitName unit, int lines) throws SystemdException {
        String description = "the journal of " + unit;
        Command.Result result = run(description, List.of("--output=cat", "--lines=" + lines, "--unit=" + unit));
        if (!result.succeeded()) {
            throw readFailure(description, result);
        }
        return lastLines(result.stdout().lines().toList(), lines);
    }

    /** The newest lines of one run, the oldest first; none if it wrote nothing, or if its log is gone. */
    public List<String> tailInvocation(String invocationId, int lines) throws SystemdException {
        return lastLines(readPage(invocationId, lines, Optional.empty()).lines(), lines);
    }

    /** One message can have several lines, so there may be more lines than requested. */
    private static List<String> lastLines(List<String> allLines, int lines) {
        return List.copyOf(allLines.subList(Math.max(0, allLines.size() - lines), allLines.size()));
    }

    /** Follows the log of one run. */
    public Follower follow(String invocationId) {
        return new Follower(invocationId);
    }

    /**
     * Reads the log of a run step by step. Not thread-safe.
     *
     * <p>journald stores lines a little later than a unit writes them, so the last ones may appear only after the run
     * has ended.
     */
    public final class Follower {

        private final String invocationId;
        private Optional<String> cursor = Optional.empty();

        private Follower(String invocationId) {
            this.invocationId = invocationId;
        }

        /**
         * The lines since the last call, the oldest first. If there are very many, this returns the first thousand, and
         * the next call continues after them. If those exceed 2 MiB, the oldest are left out.
         *
         * @throws SystemdException if the journal cannot be read; the next call returns these lines
         */
        public List<String> readNewLines() throws SystemdException {
            Page next = readPage(invocationId, PAGE_SIZE, cursor);
            cursor = next.cursor().or(() -> cursor);
            return next.lines();
        }
    }

    /** @param cursor where to continue; empty if there was no entry */
    private record Page(List<String> lines, Optional<String> cursor) {}

    /**
     * The newest entries of a run, or the first ones after a cursor.
     *
     * <p>This uses plain text. In JSON, journalctl omits messages that are longer than 4 KiB, and writes those with
     * colours as lists of numbers.
     */
    private Page readPage(String invocationId, int entries, Optional<String> after) throws SystemdException {
        String description = "the journal of the run " + invocationId;
        List<String> options = new ArrayList<>(List.of("--output=cat", "--show-cursor", "--lines=" + entries));
        after.ifPresent(cursor -> options.add("--after-cursor=" + cursor));
        options.add("_SYSTEMD_INVOCATION_ID=" + invocationId);
        Command.Result result = run(description, options);
        // With --show-cursor, journalctl 252 fails without a message if there is no entry.
        boolean noEntry = result.equals(new Command.Result(1, "", ""));
        if (!result.succeeded() && !noEntry) {
            throw readFailure(description, result);
        }
        // Only the last line can be the cursor. If an earlier line looks like one, the unit wrote it.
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
            throw new SystemdException(description + " cannot be read: " + e.getMessage(), e);
        }
    }

    private static SystemdException readFailure(String description, Command.Result result) {
        return new SystemdException(description + " cannot be read; that takes root or the group systemd-journal (exit "
                + result.exitStatus() + ": " + result.firstErrorLine() + ")");
    }
}
