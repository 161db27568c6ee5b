package io.etcdagent.daemon.gates;

import static org.junit.jupiter.api.Assertions.assertEquals;

import io.etcdagent.protocol.GateId;
import io.etcdagent.protocol.GateView;
import java.util.List;
import java.util.Set;
import org.junit.jupiter.api.Test;

class GateTest {

    private static final GateView LEADER = failed(GateId.ONE_LEADER, "Two leaders.");

    @Test
    void check_overrides_applyOnlyToFailedSoftGates() {
        List<Gate<String>> gates = List.of(
                Gate.hard(GateId.ONE_LEADER, evidence -> Gate.fail(evidence, "wait")),
                Gate.soft(GateId.NO_ALARM, evidence -> Gate.fail(evidence, "clear it")),
                Gate.soft(GateId.CAUGHT_UP, evidence -> Gate.fail(evidence, "wait")),
                Gate.soft(GateId.SETTLED, Gate::pass));
        assertEquals(
                List.of(
                        new GateView(GateId.ONE_LEADER, true, false, "evidence", "wait", false),
                        new GateView(GateId.NO_ALARM, false, true, "evidence", "clear it", true),
                        new GateView(GateId.CAUGHT_UP, false, false, "evidence", "wait", false),
                        new GateView(GateId.SETTLED, false, true, "evidence", null, false)),
                Gate.check(gates, "evidence", Set.of(GateId.ONE_LEADER, GateId.NO_ALARM, GateId.SETTLED)));
    }

    @Test
    void summary_listsRootCauses() {
        assertEquals("one-leader: Two leaders", Gate.summary(List.of(LEADER)));
        assertEquals(
                "one-leader, no-alarm (one-leader: Two leaders)",
                Gate.summary(List.of(LEADER, failed(GateId.NO_ALARM, "An alarm."))));
        assertEquals(
                "one-leader, no-other-disruption (no-other-disruption: m2 is down)",
                Gate.summary(List.of(LEADER, failed(GateId.NO_OTHER_DISRUPTION, "m2 is down."))));
        assertEquals(
                "no-other-disruption, cluster-reachable (cluster-reachable: No quorum)",
                Gate.summary(List.of(
                        failed(GateId.NO_OTHER_DISRUPTION, "m2 is down."),
                        failed(GateId.CLUSTER_REACHABLE, "No quorum."))));
    }

    private static GateView failed(GateId name, String evidence) {
        return new GateView(name, true, false, evidence, "wait", false);
    }
}
