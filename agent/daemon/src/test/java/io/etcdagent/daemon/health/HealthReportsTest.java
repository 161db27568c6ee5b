package io.etcdagent.daemon.health;

import static org.junit.jupiter.api.Assertions.assertEquals;

import io.etcdagent.daemon.cluster.coordination.MemberState;
import io.etcdagent.daemon.operation.PendingWork;
import io.etcdagent.daemon.testing.ClusterFixture;
import io.etcdagent.protocol.Action.Operate;
import io.etcdagent.protocol.NextStep;
import io.etcdagent.protocol.Notice;
import org.junit.jupiter.api.Test;

class HealthReportsTest {

    @Test
    void stepsOf_stepsThatRunHealth_keepsOnlyThoseForOtherHosts() {
        Notice notice = Notice.of("The start failed.")
                .withNext(NextStep.findCause())
                .withNext(NextStep.findCause().on("host2"))
                .withNext(ClusterFixture.SPELLING.here("To retry", Operate.START));

        assertEquals(
                "To find the cause, run on host2: etcd-agentctl health. To retry: etcd-agentctl start",
                NextStep.join(HealthReports.stepsOf(new PendingWork.Unfinished(MemberState.RESTARTING, notice))));
    }
}
