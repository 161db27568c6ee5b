package io.etcdagent.simulation.host;

import io.etcdagent.simulation.etcd.EtcdNode;
import java.util.ArrayList;
import java.util.List;

/** The journal of a simulated etcd unit: the output of each invocation, and systemd's messages between them. */
final class SimulatedJournal {

    /** The diagnosis reads no further back than the previous invocation. */
    private static final int MAX_PAST_INVOCATIONS = 3;

    /**
     * An invocation that has ended.
     *
     * @param nextStartMessage the message that systemd logged before the next invocation
     */
    private record Invocation(String id, List<String> lines, String nextStartMessage) {}

    private final EtcdNode node;
    private final List<Invocation> pastInvocations = new ArrayList<>();

    SimulatedJournal(EtcdNode node) {
        this.node = node;
    }

    String invocationId() {
        return "run-" + node.startCount();
    }

    /**
     * Must be called before each start, which discards the log of the node.
     *
     * @param restartCount the number of automatic restarts including this one, or 0 for an explicit start
     */
    void beforeStart(int restartCount) {
        if (pastInvocations.size() == MAX_PAST_INVOCATIONS) {
            pastInvocations.remove(0);
        }
        String message = restartCount == 0
                ? "Starting etcd.service..."
                : "etcd.service: Scheduled restart job, restart counter is at " + restartCount + ".";
        pastInvocations.add(new Invocation(invocationId(), List.copyOf(node.log()), message));
    }

    /** Returns the output of an invocation, or an empty list if it is no longer available. */
    List<String> invocationLog(String id) {
        return id.equals(invocationId())
                ? List.copyOf(node.log())
                : pastInvocations.stream()
                        .filter(invocation -> invocation.id().equals(id))
                        .flatMap(invocation -> invocation.lines().stream())
                        .toList();
    }

    List<String> tail() {
        List<String> lines = new ArrayList<>();
        for (Invocation invocation : pastInvocations) {
            lines.addAll(invocation.lines());
            lines.add(invocation.nextStartMessage());
        }
        lines.addAll(node.log());
        return lines;
    }
}
