package io.etcdagent.daemon.operation.gates;

import static org.junit.jupiter.api.Assertions.assertEquals;

import io.etcdagent.protocol.GateId;
import io.etcdagent.protocol.GateView;
import java.util.List;
import java.util.Set;
import org.junit.jupiter.api.Test;

class GateTest {

    private static final GateView LEADER = GateView.fail(GateId.ONE_LEADER, "Two leaders.");

    @Test
    void check_overrides_applyOnlyToFailedSoftGates() {
        List<Gate<String>> gates = List.of(
                Gate.hard(GateId.ONE_LEADER, evidence -> GateResult.fail(evidence, "wait")),
                Gate.soft(GateId.NO_ALARM, evidence -> GateResult.fail(evidence, "clear it")),
                Gate.soft(GateId.CAUGHT_UP, evidence -> GateResult.fail(evidence, "wait")),
                Gate.soft(GateId.SETTLED, GateResult::pass));
        assertEquals(
                List.of(
                        new GateView(GateId.ONE_LEADER, true, false, "evidence", "wait", false),
                        new GateView(GateId.NO_ALARM, false, true, "evidence", "clear it", true),
                        new GateView(GateId.CAUGHT_UP, false, false, "evidence", "wait", false),
                        new GateView(GateId.SETTLED, false, true, "evidence", null, false)),
                Gate.check(gates, "evidence", Set.of(GateId.ONE_LEADER, GateId.NO_ALARM, GateId.SETTLED)));
    }

    @Test
    void summary_listsMostRelevantGateFirst() {
        GateView disruption = GateView.fail(GateId.NO_OTHER_DISRUPTION, "m2 is down.");
        assertEquals("one-leader: Two leaders.", Gate.summary(List.of(LEADER)));
        assertEquals(
                "one-leader: Two leaders. no-alarm: An alarm.",
                Gate.summary(List.of(LEADER, GateView.fail(GateId.NO_ALARM, "An alarm."))));
        assertEquals(
                "no-other-disruption: m2 is down. one-leader: Two leaders.", Gate.summary(List.of(LEADER, disruption)));
        assertEquals(
                "cluster-reachable: No quorum. no-other-disruption: m2 is down.",
                Gate.summary(List.of(disruption, GateView.fail(GateId.CLUSTER_REACHABLE, "No quorum."))));
    }

    @Test
    void summary_omitsConsequenceOnlyIfCauseIsListed() {
        GateView consequence =
                GateResult.fail("No index.").withCause(GateId.ONE_LEADER).toView(GateId.CAUGHT_UP);

        assertEquals("one-leader: Two leaders.", Gate.summary(List.of(LEADER, consequence)));
        assertEquals("caught-up: No index.", Gate.summary(List.of(consequence)));
    }
}
