package io.etcdagent.demo;

import io.etcdagent.testkit.Outage;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Optional;

/**
 * The result of the quickstart.
 *
 * @param lostWrites the number of acknowledged writes that were missing on any member at the end
 * @param otherProblems problems that cannot be derived from the other record components
 */
record Report(List<Row> rows, int acknowledgedWrites, int lostWrites, List<String> otherProblems) {

    private static final String FORMAT = "%-8s %-15s %-10s %-10s %s";

    /** A member, with its etcd process before and after the restart, and its outages. */
    record Row(
            String name,
            String address,
            Optional<ProcessHandle> before,
            Optional<ProcessHandle> after,
            List<Outage> outages) {

        boolean wasRestarted() {
            return after.isPresent() && !after.equals(before);
        }

        private String format() {
            long downtimeMillis = outages.stream()
                    .flatMap(outage -> outage.end().map(end -> end.minus(outage.start())).stream())
                    .mapToLong(Duration::toMillis)
                    .sum();
            return String.format(FORMAT, name, address, pid(before), pid(after), downtimeMillis + " ms");
        }

        private static String pid(Optional<ProcessHandle> process) {
            return process.map(handle -> Long.toString(handle.pid())).orElse("none");
        }
    }

    /** Returns all problems, or an empty list if every step succeeded. */
    List<String> problems() {
        List<String> problems = new ArrayList<>(otherProblems);
        for (Row row : rows) {
            if (!row.wasRestarted()) {
                problems.add(row.name() + " was not restarted");
            } else if (row.outages().size() != 1) {
                problems.add(row.name() + " was down " + row.outages().size() + " times instead of once");
            }
        }
        if (acknowledgedWrites == 0) {
            problems.add("no write was acknowledged");
        }
        if (lostWrites > 0) {
            problems.add(lostWrites + " acknowledged writes were lost");
        }
        return problems;
    }

    /**
     * Formats the result of the rolling restart, which is shown before the next task begins.
     *
     * @param longestStall the longest wait for a write during the restart
     */
    static List<String> formatRestart(List<Row> rows, Duration longestStall) {
        List<String> lines = new ArrayList<>(
                List.of("", String.format(FORMAT, "member", "address", "pid before", "pid after", "down for")));
        rows.forEach(row -> lines.add(row.format()));
        lines.add(String.format(
                "%d/%d members restarted, longest write stall %d ms",
                rows.stream().filter(Row::wasRestarted).count(), rows.size(), longestStall.toMillis()));
        return lines;
    }

    /** Formats the result of reading back the writes, and the problems of all tasks. */
    List<String> lines() {
        List<String> lines = new ArrayList<>();
        lines.add(acknowledgedWrites + " acknowledged writes, " + lostWrites + " lost");
        problems().forEach(problem -> lines.add("FAILED: " + problem));
        return lines;
    }
}
