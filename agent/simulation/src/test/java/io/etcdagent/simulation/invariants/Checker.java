package io.etcdagent.simulation.invariants;

import io.etcdagent.simulation.kernel.Scheduler;
import io.etcdagent.simulation.kernel.Statistics;
import java.util.ArrayList;
import java.util.EnumSet;
import java.util.HashSet;
import java.util.List;
import java.util.Locale;
import java.util.Set;
import java.util.function.Supplier;

/** Fails a schedule that violates an {@link Invariant}, and counts the invariants and exemptions that applied to it. */
public final class Checker {

    private final Scheduler scheduler;
    private final Statistics statistics;
    private final Supplier<String> state;
    private final List<String> history = new ArrayList<>();
    private final Set<Invariant> checked = EnumSet.noneOf(Invariant.class);
    private final Set<Enum<?>> exempted = new HashSet<>();

    /**
     * Creates the checker of one schedule.
     *
     * @param state describes the true state, for the report of a violation
     */
    public Checker(Scheduler scheduler, Statistics statistics, Supplier<String> state) {
        this.state = state;
        this.scheduler = scheduler;
        this.statistics = statistics;
        statistics.recordSchedule();
    }

    /** Adds an event to the short history that precedes the trace in a failure. */
    public void note(String event) {
        scheduler.record(event);
        history.add(String.format(Locale.ROOT, "%9.1f  %s", scheduler.nanos() / 1e9, event));
    }

    public void require(Invariant invariant, boolean condition, Supplier<String> violation) {
        if (checked.add(invariant)) {
            statistics.recordChecked(invariant);
        }
        if (!condition) {
            scheduler.fail(
                    invariant + ": " + violation.get() + "\nHistory:\n" + String.join("\n", history) + "\nState:\n"
                            + state.get(),
                    null);
        }
    }

    /** Returns whether the exemption applies, and counts it if so. Call this only for what would be a violation. */
    public boolean exempt(Exemption exemption, boolean applies) {
        if (applies && exempted.add(exemption)) {
            note("exemption: " + exemption);
            statistics.recordExempted(exemption);
            if (exempted.add(exemption.invariant())) {
                statistics.recordExempted(exemption.invariant());
            }
        }
        return applies;
    }
}
