package io.etcdagent.daemon.health;

import static org.junit.jupiter.api.Assertions.assertEquals;

import io.etcdagent.daemon.cluster.steps.Steps;
import io.etcdagent.daemon.etcd.model.Quota;
import io.etcdagent.daemon.space.SpacePlanner;
import io.etcdagent.daemon.testing.ClusterFixture;
import io.etcdagent.protocol.DiagnosisId;
import io.etcdagent.protocol.HealthReport.CheckView;
import io.etcdagent.protocol.NextStep;
import java.util.List;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;

class LocalChecksTest {

    @ParameterizedTest
    @CsvSource({
        "QUOTA_USAGE, 100, etcd-agentctl defragment --allow-outage",
        "QUOTA_USAGE, 800, etcd-agentctl prefixes",
        "FRAGMENTATION, 100, etcd-agentctl defragment --allow-outage",
        "DISK_FREE, 100, etcd-agentctl prefixes"
    })
    void withSpaceSteps_singleMember_defragmentsOnlyIfFreePagesExplainWarning(
            DiagnosisId id, long inUse, String command) {
        SpacePlanner space = new SpacePlanner(
                ClusterFixture.withLeader(1, 1).dbSize(1, 900, inUse).cluster(), new Quota(1000));
        CheckView warning = CheckView.warning(id, "Full.", "", ClusterFixture.SPELLING.spell(Steps.SHOW_SPACE));

        CheckView result = LocalChecks.withSpaceSteps(warning, space, ClusterFixture.SPELLING);

        assertEquals(
                List.of(command), result.next().stream().map(NextStep::command).toList());
    }
}
