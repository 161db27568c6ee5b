package io.etcdagent.packaging.quickstart;

import io.etcdagent.testkit.Outage;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Optional;

/**
 * The result of the rolling restart.
 *
 * @param lost acknowledged writes that some member did not have afterwards
 * @param seen other problems that were seen
 */
record Report(List<Row> rows, int acknowledged, int lost, Duration longestStall, List<String> seen) {

    private static final String FORMAT = "%-8s %-15s %-10s %-10s %s";

    /** A member, with its etcd before and after, and all its outages. */
    record Row(
            String name,
            String address,
            Optional<ProcessHandle> before,
            Optional<ProcessHandle> after,
            List<Outage> outages) {

        boolean restarted() {
            return after.isPresent() && !after.equals(before);
        }

        private String line() {
            long down = outages.stream()
                    .flatMap(outage -> outage.end().map(ended -> ended.minus(outage.start())).stream())
                    .mapToLong(Duration::toMillis)
                    .sum();
            return String.format(FORMAT, name, address, pid(before), pid(after), down + " ms");
        }

        private static String pid(Optional<ProcessHandle> process) {
            return process.map(found -> Long.toString(found.pid())).orElse("none");
        }
    }

    /** Everything that went wrong; empty if nothing did. */
    List<String> problems() {
        List<String> problems = new ArrayList<>(seen);
        for (Row row : rows) {
            if (!row.restarted()) {
                problems.add(row.name() + " was not restarted");
            } else if (row.outages().size() != 1) {
                problems.add(row.name() + " was down " + row.outages().size() + " times, where once is right");
            }
        }
        if (acknowledged == 0) {
            problems.add("no write was acknowledged: nothing was shown");
        }
        if (lost > 0) {
            problems.add(lost + " acknowledged writes were lost");
        }
        return problems;
    }

    List<String> lines() {
        List<String> lines = new ArrayList<>(
                List.of("", String.format(FORMAT, "member", "address", "pid before", "pid after", "down for")));
        rows.forEach(row -> lines.add(row.line()));
        problems().forEach(problem -> lines.add("NOT AS IT MUST BE: " + problem));
        lines.add(String.format(
                "rolling restart: %d/%d members restarted, %d acknowledged writes, %d lost, longest write stall %d ms",
                rows.stream().filter(Row::restarted).count(),
                rows.size(),
                acknowledged,
                lost,
                longestStall.toMillis()));
        return lines;
    }
}
