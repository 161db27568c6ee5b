package io.etcdagent.daemon.simulation;

import java.util.EnumMap;
import java.util.Locale;
import java.util.Map;
import java.util.TreeMap;

/** Counts the outcomes of commands and the faults across many runs. Thread-safe. */
final class Statistics {

    enum Outcome {
        SUCCEEDED,
        REFUSED,
        /** The command failed or was canceled. */
        FAILED,
        /** The agent died, or the operator stopped waiting. */
        UNKNOWN,
        /** An agent started and found a checkpoint of the operation. */
        RESUMED
    }

    private final Map<String, Map<Outcome, Long>> outcomes = new TreeMap<>();
    private final Map<String, Long> events = new TreeMap<>();

    synchronized void record(String command, Outcome outcome) {
        outcomes.computeIfAbsent(command, key -> new EnumMap<>(Outcome.class)).merge(outcome, 1L, Long::sum);
    }

    /** Lists an event in the table even if it never occurs. */
    synchronized void declare(String event) {
        events.putIfAbsent(event, 0L);
    }

    synchronized void record(String event) {
        events.merge(event, 1L, Long::sum);
    }

    synchronized long count(String command, Outcome outcome) {
        return outcomes.getOrDefault(command, Map.of()).getOrDefault(outcome, 0L);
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
        events.forEach((event, count) -> table.append(String.format(Locale.ROOT, "%n%-40s%10d", event, count)));
        return table.toString();
    }
}
