package io.etcdagent.daemon.operation.replace;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertTrue;

import io.etcdagent.daemon.operation.OperationResult;
import io.etcdagent.daemon.operation.state.JoinPlan.ReplacedMember;
import io.etcdagent.daemon.testing.ClusterFixture;
import io.etcdagent.protocol.Notice;
import io.etcdagent.protocol.OperationState;
import org.junit.jupiter.api.Test;

class JoinOperationTest {

    private static final ReplacedMember REPLACED = new ReplacedMember("3", "m3 (3)", "host3", true);

    @Test
    void removalFailed_afterSuccessfulJoin_reportsFailureInSummary() {
        OperationResult joined = OperationResult.of(OperationState.SUCCEEDED, Notice.of("m4 has joined."));

        OperationResult result = JoinOperation.removalFailed(joined, REPLACED, "timeout", ClusterFixture.SPELLING);

        assertEquals(OperationState.FAILED, result.state());
        assertTrue(result.notice().summary().contains(REPLACED.label()), result.message());
        assertTrue(result.notice().details().contains(joined.notice().summary()), result.message());
    }

    @Test
    void removalFailed_afterDataMismatch_keepsMismatchInSummary() {
        OperationResult mismatch = OperationResult.of(OperationState.FAILED, Notice.of("The data of m4 differs."));

        OperationResult result =
                JoinOperation.removalFailed(mismatch, REPLACED, "not verified", ClusterFixture.SPELLING);

        assertEquals(mismatch.notice().summary(), result.notice().summary());
        assertTrue(result.message().contains(REPLACED.label()), result.message());
    }
}
