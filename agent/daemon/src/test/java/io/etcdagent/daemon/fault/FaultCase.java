package io.etcdagent.daemon.fault;

import java.util.ArrayList;
import java.util.Collections;
import java.util.List;
import java.util.Random;
import java.util.Set;

/**
 * One fault at one point of the restart of one member.
 *
 * @param leader whether that member is the leader when the restart is requested
 */
record FaultCase(Fault fault, InjectionPoint point, boolean leader) {

    /** Only a few, because the simulation tries many more. */
    private static final int RANDOM_CASE_COUNT = 2;

    /**
     * The faults where they are worst, except those that other tests of agents or hosts have there. The simulation
     * tries them at any moment, with the shipped code.
     */
    private static final Set<String> FIXED_CASES = Set.of(
            "move-leader.after/leader-moves/leader",
            "record.after/agent-frozen-rival-down",
            "stop.after/cancelled",
            "stop.after/cut-off-from-etcd",
            "etcd-stop.before/agent-frozen-rival-down",
            "etcd-stop.before/agent-killed",
            "etcd-stop.after/another-member-crashes",
            "start.after/local-etcd-killed",
            "cleanup.after/agent-killed");

    /** Its name in the output and in {@code -Dfaults}. */
    String name() {
        return point.id() + "/" + fault.id() + (leader ? "/leader" : "");
    }

    /**
     * The cases to try, in the order of the points.
     *
     * @param selection {@code some}, {@code all}, or the name of one
     * @param seed chooses the part of {@code some} that varies; any text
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
            throw new IllegalArgumentException("faults=" + selection + " is neither 'all' nor 'some' nor one of "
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
