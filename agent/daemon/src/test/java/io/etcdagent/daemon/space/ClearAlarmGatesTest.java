package io.etcdagent.daemon.space;

import static org.junit.jupiter.api.Assertions.assertEquals;

import io.etcdagent.daemon.cluster.view.Finding;
import io.etcdagent.daemon.cluster.view.Symptom;
import io.etcdagent.daemon.operation.gates.Gate;
import io.etcdagent.daemon.operation.gates.StopGates.LockState;
import io.etcdagent.daemon.operation.gates.StopGates.RecordState;
import io.etcdagent.daemon.testing.ClusterFixture;
import io.etcdagent.protocol.GateId;
import io.etcdagent.protocol.GateView;
import java.util.List;
import org.junit.jupiter.api.Test;

final class ClearAlarmGatesTest {

    @Test
    void check_unreachableMember_fails() {
        assertEquals(
                List.of(GateId.ALL_MEMBERS_HEALTHY.wireName()),
                failedGates(fullCluster().unreachable(2)));
    }

    /** Restoring a snapshot that was saved while the alarm was active also restores the alarm. */
    @Test
    void check_afterRollback_passes() {
        assertEquals(List.of(), failedGates(fullCluster().lostWrites("lost writes")));
        assertEquals(List.of(), failedGates(fullCluster().rolledBack(2)));
    }

    @Test
    void check_anotherMemberIsKnownToBeDamaged_fails() {
        assertEquals(
                List.of(GateId.PREFLIGHT.wireName()),
                failedGates(fullCluster().finding(Finding.of(Symptom.DATABASE_DAMAGED, ClusterFixture.id(2)))));
    }

    /** A defragmentation does not read the WAL. */
    @Test
    void check_walIsUnusable_passes() {
        assertEquals(
                List.of(), failedGates(fullCluster().finding(Finding.of(Symptom.WAL_UNUSABLE, ClusterFixture.id(2)))));
    }

    private static ClusterFixture fullCluster() {
        return ClusterFixture.of(3).alarm(1, "NOSPACE");
    }

    private static List<String> failedGates(ClusterFixture fixture) {
        return Gate.failed(ClearAlarmGates.check(
                        fixture.cluster(),
                        fixture.findings().lostFiles(),
                        new LockState.Free(),
                        new RecordState.None()))
                .stream()
                .map(GateView::name)
                .toList();
    }
}
