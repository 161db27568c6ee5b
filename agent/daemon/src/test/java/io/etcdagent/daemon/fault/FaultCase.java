package io.etcdagent.daemon.fault;

import java.util.ArrayList;
import java.util.Collections;
import java.util.List;
import java.util.Random;
import java.util.Set;

/**
 * A combination of a fault and the point of a restart at which it is injected.
 *
 * @param leader whether the restarted member is the leader when the restart is requested
 */
record FaultCase(Fault fault, InjectionPoint point, boolean leader) {

    /** The number of random cases per run. It is small because the simulation covers many more combinations. */
    private static final int RANDOM_CASE_COUNT = 2;

    /**
     * The cases that always run. They inject each fault at its most dangerous points, unless another integration or
     * host test covers that case.
     */
    private static final Set<String> FIXED_CASES = Set.of(
            "move-leader.after/leader-moved/leader",
            "record.after/agent-frozen-peer-down",
            "stop.after/canceled",
            "stop.after/agent-partitioned",
            "etcd-stop.before/agent-frozen-peer-down",
            "etcd-stop.before/agent-killed",
            "etcd-stop.after/peer-etcd-killed",
            "start.after/local-etcd-killed",
            "cleanup.after/agent-killed");

    /** Returns the name used in the report and in {@code -Dfaults}. */
    String name() {
        return point.id() + "/" + fault.id() + (leader ? "/leader" : "");
    }

    /**
     * Returns the selected cases, ordered by injection point.
     *
     * @param selection {@code some}, {@code all}, or the name of a case
     * @param seed an arbitrary string that determines the random part of {@code some}
     */
    static List<FaultCase> select(String selection, String seed) {
        List<FaultCase> all = all();
        if (selection.equals("all")) {
            return all;
        }
        List<FaultCase> candidates = new ArrayList<>(all);
        candidates.removeIf(faultCase -> FIXED_CASES.contains(faultCase.name()));
        Collections.shuffle(candidates, new Random(seed.hashCode()));
        Set<FaultCase> randomCases = Set.copyOf(candidates.subList(0, RANDOM_CASE_COUNT));
        List<FaultCase> selected = all.stream()
                .filter(faultCase -> selection.equals("some")
                        ? FIXED_CASES.contains(faultCase.name()) || randomCases.contains(faultCase)
                        : selection.equals(faultCase.name()))
                .toList();
        if (selected.isEmpty()) {
            throw new IllegalArgumentException("faults=" + selection + " is invalid, expected 'all', 'some' or one of "
                    + all.stream().map(FaultCase::name).toList());
        }
        return selected;
    }

    private static List<FaultCase> all() {
        List<FaultCase> all = new ArrayList<>();
        for (InjectionPoint point : InjectionPoint.values()) {
            for (Fault fault : Fault.values()) {
                if (fault.isApplicableAt(point)) {
                    all.add(new FaultCase(fault, point, false));
                    if (point == InjectionPoint.MOVE_LEADER_AFTER || fault == Fault.LEADER_MOVED) {
                        all.add(new FaultCase(fault, point, true));
                    }
                }
            }
        }
        return all;
    }
}
