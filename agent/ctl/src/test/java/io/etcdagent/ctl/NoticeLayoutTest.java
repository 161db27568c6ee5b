package io.etcdagent.ctl;

import static io.etcdagent.ctl.ResponseFixtures.FAILED_GATE;
import static io.etcdagent.ctl.ResponseFixtures.OVERRIDDEN_GATE;
import static io.etcdagent.ctl.ResponseFixtures.PASSED_GATE;
import static io.etcdagent.ctl.ResponseFixtures.SOFT_GATE;
import static io.etcdagent.ctl.ResponseFixtures.operation;
import static org.junit.jupiter.api.Assertions.assertEquals;

import io.etcdagent.ctl.core.NoticeLayout;
import io.etcdagent.protocol.NextStep;
import io.etcdagent.protocol.OperationKind;
import io.etcdagent.protocol.OperationState;
import io.etcdagent.protocol.Phase;
import io.etcdagent.protocol.client.FakeAgent;
import java.io.IOException;
import java.util.List;
import org.junit.jupiter.api.Test;

final class NoticeLayoutTest extends CtlFixture {

    @Test
    void result_listsOnlyFailedAndOverriddenGates() throws IOException {
        startAgent(FakeAgent.json(operation(
                OperationKind.STOP,
                OperationState.REFUSED,
                Phase.CHECK,
                "Stop refused.",
                PASSED_GATE,
                FAILED_GATE,
                OVERRIDDEN_GATE)));

        assertEquals("""
                Stop refused.
                  others-healthy  etcd-3 is unreachable.
                  no-alarm        NOSPACE is active. (overridden)
                """, ctl("stop").out());
    }

    @Test
    void dryRun_listsNotableGatesWithStatus() throws IOException {
        startAgent(FakeAgent.json(operation(
                OperationKind.RESTART,
                OperationState.REFUSED,
                Phase.CHECK,
                "Dry run: the operation would be refused.",
                PASSED_GATE,
                FAILED_GATE,
                SOFT_GATE,
                OVERRIDDEN_GATE)));

        assertEquals("""
                Dry run: the operation would be refused.
                  FAIL others-healthy  etcd-3 is unreachable.
                  FAIL no-alarm        NOSPACE is active. (can be overridden)
                                       Free some space.
                  SKIP no-alarm        NOSPACE is active. (overridden)
                """, ctl("restart", "--dry-run").out());
    }

    @Test
    void nextSteps_duplicate_isPrintedOnce() {
        NextStep step = NextStep.forCaller("On etcd-3, run", "etcd-agentctl diagnose");

        assertEquals(
                "Next: on etcd-3, run: etcd-agentctl diagnose\n",
                Screens.print(NoticeLayout.formatNextSteps(List.of(step, step)), 80));
    }

    @Test
    void nextSteps_commandIsLongerThanLine_isNotBroken() {
        String command = "ionice --reason 'a: b'" + " --option".repeat(9);

        assertEquals(
                "Next: to do it:\n    " + command + "\n",
                Screens.print(NoticeLayout.formatNextSteps(List.of(NextStep.forCaller("To do it", command))), 80));
    }

    @Test
    void refusal_narrowTerminal_breaksEvidenceInItsColumn() throws IOException {
        columns = 30;
        startAgent(FakeAgent.json(operation(
                OperationKind.STOP,
                OperationState.REFUSED,
                Phase.CHECK,
                "Stop refused. Nothing was stopped.",
                FAILED_GATE)));

        assertEquals("""
        Stop refused. Nothing was
            stopped.
          others-healthy  etcd-3 is
                          unreachable.
        """, ctl("stop").out());
    }

    @Test
    void start_refused_beginsWithStateAndCause() throws IOException {
        startAgent(FakeAgent.json(
                operation(OperationKind.START, OperationState.REFUSED, Phase.CHECK, "e1 is still down.", FAILED_GATE)));

        assertEquals("e1 is still down: etcd-3 is unreachable.\n", ctl("start").out());
    }
}
