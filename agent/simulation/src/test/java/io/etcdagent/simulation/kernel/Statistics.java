package io.etcdagent.simulation.kernel;

import io.etcdagent.simulation.invariants.Exemption;
import io.etcdagent.simulation.invariants.Invariant;
import java.util.EnumMap;
import java.util.Locale;
import java.util.Map;
import java.util.StringJoiner;
import java.util.TreeMap;

/** Counts the outcomes of commands, the faults and the invariants that applied, across many runs. Thread-safe. */
public final class Statistics {

    public enum Outcome {
        SUCCEEDED,
        REFUSED,
        /** The command failed or was canceled. */
        FAILED,
        /** The agent died, or the operator stopped waiting. */
        UNKNOWN,
        /** An agent started and found a checkpoint of the operation. */
        RESUMED
    }

    /** The prefix of the events that count schedules. They are shown as shares. */
    private static final String SCHEDULES = "schedules";

    private static final String CHECKED = SCHEDULES + " checking ";
    private static final String EXEMPTED = SCHEDULES + " exempting ";

    private final Map<String, Map<Outcome, Long>> outcomes = new TreeMap<>();
    private final Map<String, Long> events = new TreeMap<>();

    public void record(String command, Outcome outcome) {
        record(command, outcome, 1);
    }

    public synchronized void record(String command, Outcome outcome, long count) {
        outcomes.computeIfAbsent(command, key -> new EnumMap<>(Outcome.class)).merge(outcome, count, Long::sum);
    }

    public void record(String event) {
        record(event, 1);
    }

    /** Adds to the count of an event. A count of zero lists the event in the table. */
    public synchronized void record(String event, long count) {
        events.merge(event, count, Long::sum);
    }

    public void recordSchedule() {
        record(SCHEDULES);
    }

    /** Counts a schedule in which the situation that the invariant is about has occurred. */
    public void recordChecked(Invariant invariant) {
        record(CHECKED + invariant);
    }

    /** Counts a schedule that has needed an {@link Exemption}, or any exemption from an {@link Invariant}. */
    public void recordExempted(Enum<?> subject) {
        record(EXEMPTED + subject);
    }

    public synchronized long count(String event) {
        return events.getOrDefault(event, 0L);
    }

    public synchronized long count(String command, Outcome outcome) {
        return outcomes.getOrDefault(command, Map.of()).getOrDefault(outcome, 0L);
    }

    /** Returns the counts as one line of tab-separated {@code NAME=COUNT} and {@code NAME=OUTCOME=COUNT} fields. */
    public synchronized String encode() {
        StringJoiner line = new StringJoiner("\t");
        outcomes.forEach((command, counts) ->
                counts.forEach((outcome, count) -> line.add(command + "=" + outcome + "=" + count)));
        events.forEach((event, count) -> line.add(event + "=" + count));
        return line.toString();
    }

    /** Adds the counts from a line produced by {@link #encode}. */
    public synchronized void add(String encoded) {
        for (String field : encoded.isEmpty() ? new String[0] : encoded.split("\t", -1)) {
            String[] parts = field.split("=", -1);
            if (parts.length == 3) {
                record(parts[0], Outcome.valueOf(parts[1]), Long.parseLong(parts[2]));
            } else {
                record(parts[0], Long.parseLong(parts[1]));
            }
        }
    }

    @Override
    public synchronized String toString() {
        StringBuilder table = new StringBuilder(String.format(Locale.ROOT, "%-40s", "COMMAND"));
        for (Outcome outcome : Outcome.values()) {
            table.append(String.format(Locale.ROOT, "%10s", outcome));
        }
        outcomes.keySet().forEach(command -> {
            table.append(String.format(Locale.ROOT, "%n%-40s", command));
            for (Outcome outcome : Outcome.values()) {
                table.append(String.format(Locale.ROOT, "%10d", count(command, outcome)));
            }
        });
        table.append(String.format(Locale.ROOT, "%n%n%-40s%10s", "EVENT", "COUNT"));
        events.forEach((event, count) -> {
            if (!event.startsWith(SCHEDULES)) {
                table.append(String.format(Locale.ROOT, "%n%-38s%12d", event, count));
            }
        });
        return table + formatInvariants();
    }

    private String formatInvariants() {
        String row = "%n%-40s%10s%10s%10s";
        StringBuilder table = new StringBuilder("\n");
        table.append(row.formatted("INVARIANT (% OF SCHEDULES)", "EXERCISED", "IN FORCE", "EXEMPTED"));
        for (Invariant invariant : Invariant.values()) {
            long exempted = count(EXEMPTED + invariant);
            table.append(row.formatted(
                    invariant, share(count(CHECKED + invariant)), share(count(SCHEDULES) - exempted), share(exempted)));
            for (Exemption exemption : Exemption.values()) {
                if (exemption.invariant() == invariant) {
                    table.append(row.formatted("  " + exemption, "", "", share(count(EXEMPTED + exemption))));
                }
            }
        }
        return table.toString();
    }

    private String share(long schedules) {
        return String.format(Locale.ROOT, "%.2f", 100.0 * schedules / Math.max(1, count(SCHEDULES)));
    }
}
