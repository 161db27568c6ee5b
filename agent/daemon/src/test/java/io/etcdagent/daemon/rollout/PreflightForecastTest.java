package io.etcdagent.daemon.rollout;

import static org.junit.jupiter.api.Assertions.assertEquals;

import io.etcdagent.daemon.host.spelling.UnitSpelling;
import io.etcdagent.daemon.rollout.PreflightSurvey.Answer;
import io.etcdagent.daemon.rollout.PreflightSurvey.Blocker;
import io.etcdagent.protocol.GateView;
import io.etcdagent.protocol.RolloutKind;
import io.etcdagent.protocol.RolloutView;
import io.etcdagent.protocol.RolloutView.RolloutMemberView;
import io.etcdagent.protocol.RolloutViewBuilder;
import java.util.List;
import java.util.Map;
import java.util.Set;
import org.junit.jupiter.api.Test;

class PreflightForecastTest {

    private static final UnitSpelling SPELLING = new UnitSpelling("etcd.service");
    private static final Blocker EXPIRED = new Blocker("INVALID_CERTIFICATE", List.of(), false);
    private static final List<String> PAUSES =
            List.of("Would pause at e1 and e2: a certificate would not be accepted.");

    private static RolloutViewBuilder rollout() {
        return RolloutView.builder("r1", RolloutKind.RESTART, "root", "")
                .members(List.of(RolloutMemberView.pending("a1", "e1", ""), RolloutMemberView.pending("a2", "e2", "")));
    }

    private static List<String> predict(RolloutViewBuilder rollout, Answer answer) {
        return new PreflightForecast(rollout.build(), Map.of("a1", answer, "a2", answer), Set.of("a1", "a2"))
                .toGates(SPELLING).stream().map(GateView::evidence).toList();
    }

    @Test
    void toGates_blockedMemberNeedsNoRestart_passesOnlyIfItIsSkipped() {
        Answer answer = new Answer(1, EXPIRED, true, false, null);

        assertEquals(PAUSES, predict(rollout(), answer));
        assertEquals(List.of(), predict(rollout().ifRequired(true), answer));
    }

    @Test
    void toGates_pendingRestartIsUnknown_failsOnlyConditionalRollout() {
        Answer answer = new Answer(1, null, false, true, null);

        assertEquals(List.of(), predict(rollout(), answer));
        assertEquals(
                List.of("Would pause at e1 and e2: cannot determine whether a restart is required."),
                predict(rollout().ifRequired(true), answer));
    }

    @Test
    void toGates_kindOfLaterVersion_failsWithoutQuotingIt() {
        assertEquals(
                List.of("Would pause at e1 and e2: etcd's next start would fail."),
                predict(rollout(), new Answer(1, new Blocker("LATER", List.of(), false), false, false, null)));
    }
}
