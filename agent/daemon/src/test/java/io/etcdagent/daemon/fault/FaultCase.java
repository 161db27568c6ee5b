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
record FaultCase(Fault fault, Point point, boolean leader) {

    /** Only a few, because the simulation tries many more. */
    private static final int ROTATING = 2;

    /**
     * The faults where they are worst, except those that other tests of agents or hosts have there. The simulation
     * tries them at any moment, with the shipped code.
     */
    private static final Set<String> ALWAYS = Set.of(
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
        return point.word() + "/" + fault.word() + (leader ? "/leader" : "");
    }

    /**
     * The cases to try, in the order of the points.
     *
     * @param which {@code some}, {@code all}, or the name of one
     * @param seed chooses the part of {@code some} that varies; any text
     */
    static List<FaultCase> chosen(String which, String seed) {
        List<FaultCase> all = all();
        if (which.equals("all")) {
            return all;
        }
        List<FaultCase> rotating = new ArrayList<>(all);
        rotating.removeIf(each -> ALWAYS.contains(each.name()));
        Collections.shuffle(rotating, new Random(seed.hashCode()));
        Set<FaultCase> turn = Set.copyOf(rotating.subList(0, ROTATING));
        List<FaultCase> chosen = all.stream()
                .filter(each -> which.equals("some")
                        ? ALWAYS.contains(each.name()) || turn.contains(each)
                        : which.equals(each.name()))
                .toList();
        if (chosen.isEmpty()) {
            throw new IllegalArgumentException("faults=" + which + " is neither 'all' nor 'some' nor one of "
                    + all.stream().map(FaultCase::name).toList());
        }
        return chosen;
    }

    private static List<FaultCase> all() {
        List<FaultCase> all = new ArrayList<>();
        for (Point point : Point.values()) {
            for (Fault fault : Fault.values()) {
                if (fault.strikesAt(point)) {
                    all.add(new FaultCase(fault, point, false));
                    if (point == Point.MOVE_LEADER_AFTER || fault == Fault.LEADER_MOVES) {
                        all.add(new FaultCase(fault, point, true));
                    }
                }
            }
        }
        return all;
    }
}
