package io.etcdagent.daemon.gates;

import static org.junit.jupiter.api.Assertions.assertEquals;

import io.etcdagent.protocol.GateId;
import io.etcdagent.protocol.GateView;
import java.util.List;
import java.util.Set;
import org.junit.jupiter.api.Test;

class GateTest {

    private static final GateView LEADER = closed(GateId.ONE_LEADER, "Two leaders.");

    @Test
    void onlyASoftGateThatIsClosedCanBeOverridden() {
        List<Gate<String>> gates = List.of(
                Gate.hard(GateId.ONE_LEADER, seen -> Gate.closed(seen, "wait")),
                Gate.soft(GateId.NO_ALARM, seen -> Gate.closed(seen, "clear it")),
                Gate.soft(GateId.CAUGHT_UP, seen -> Gate.closed(seen, "wait")),
                Gate.soft(GateId.SETTLED, Gate::open));
        assertEquals(
                List.of(
                        new GateView(GateId.ONE_LEADER, true, false, "evidence", "wait", false),
                        new GateView(GateId.NO_ALARM, false, true, "evidence", "clear it", true),
                        new GateView(GateId.CAUGHT_UP, false, false, "evidence", "wait", false),
                        new GateView(GateId.SETTLED, false, true, "evidence", null, false)),
                Gate.check(gates, "evidence", Set.of(GateId.ONE_LEADER, GateId.NO_ALARM, GateId.SETTLED)));
    }

    @Test
    void aSummaryHasAllNamesAndTheEvidenceThatExplainsMost() {
        assertEquals("one-leader: Two leaders", Gate.summary(List.of(LEADER)));
        assertEquals(
                "one-leader, no-alarm (one-leader: Two leaders)",
                Gate.summary(List.of(LEADER, closed(GateId.NO_ALARM, "An alarm."))));
        assertEquals(
                "one-leader, no-other-disruption (no-other-disruption: m2 is down)",
                Gate.summary(List.of(LEADER, closed(GateId.NO_OTHER_DISRUPTION, "m2 is down."))));
        assertEquals(
                "no-other-disruption, cluster-reachable (cluster-reachable: No quorum)",
                Gate.summary(List.of(
                        closed(GateId.NO_OTHER_DISRUPTION, "m2 is down."),
                        closed(GateId.CLUSTER_REACHABLE, "No quorum."))));
    }

    private static GateView closed(GateId name, String evidence) {
        return new GateView(name, true, false, evidence, "wait", false);
    }
}
