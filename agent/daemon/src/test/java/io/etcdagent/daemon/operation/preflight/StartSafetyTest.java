package io.etcdagent.daemon.operation.preflight;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertTrue;

import io.etcdagent.daemon.cluster.assessment.Assessment.Data;
import io.etcdagent.daemon.cluster.assessment.StartVerdict;
import io.etcdagent.daemon.cluster.assessment.UniqueWrites;
import io.etcdagent.daemon.cluster.assessment.UniqueWrites.Level;
import io.etcdagent.daemon.cluster.steps.Steps;
import io.etcdagent.daemon.cluster.view.ClusterView;
import io.etcdagent.daemon.operation.preflight.PreflightFinding.Kind;
import io.etcdagent.daemon.operation.preflight.StartSafety.Examination;
import io.etcdagent.daemon.testing.ClusterFixture;
import java.util.List;
import java.util.Optional;
import org.junit.jupiter.api.Test;

final class StartSafetyTest {

    private static final ClusterView WITH_QUORUM =
            ClusterFixture.withLeader(3, 2).unreachable(1).cluster();
    private static final ClusterView WITHOUT_QUORUM = ClusterFixture.withLeader(3, 2)
            .unreachable(1)
            .unreachable(2)
            .unreachable(3)
            .cluster();

    private static StartVerdict judge(ClusterView cluster, Data data, Level uniqueWrites) {
        return StartSafety.judge(
                PreflightReport.PASSED,
                Optional.of(new Examination(cluster, data, false, new UniqueWrites(uniqueWrites, "Unique writes."))));
    }

    @Test
    void judge_uncheckedOrFailingStart_isSafeAndSaysWhatIsUnknown() {
        PreflightReport report = new PreflightReport(List.of(
                new PreflightFinding(Kind.NOT_CHECKED, "Unknown.", List.of()),
                new PreflightFinding(Kind.SETTINGS_REJECTED, "Rejected.", List.of())));

        assertEquals(
                new StartVerdict(true, true, "Rejected. Unknown.", List.of()),
                StartSafety.judge(report, Optional.empty()));
    }

    @Test
    void judge_uniqueWrites_forbidStartOnlyIfCertain() {
        assertEquals(
                new StartVerdict(false, false, "Unique writes.", List.of()),
                judge(WITH_QUORUM, Data.USABLE, Level.CERTAIN));
        assertTrue(judge(WITH_QUORUM, Data.USABLE, Level.POSSIBLE).safe());
    }

    @Test
    void judge_rollbackThatThePreflightMissed_forbidsStartWithoutQuorum() {
        assertFalse(judge(WITHOUT_QUORUM, Data.ROLLED_BACK, Level.POSSIBLE).safe());
        assertTrue(judge(WITHOUT_QUORUM, Data.SUSPECT, Level.POSSIBLE).safe());
    }

    @Test
    void judge_rollbackBesideQuorum_leadsToRecover() {
        StartVerdict verdict = judge(WITH_QUORUM, Data.ROLLED_BACK, Level.NONE);

        assertFalse(verdict.safe());
        assertEquals(List.of(Steps.RECOVER), verdict.nextSteps());
        assertTrue(judge(WITH_QUORUM, Data.SUSPECT, Level.NONE).safe());
    }
}
