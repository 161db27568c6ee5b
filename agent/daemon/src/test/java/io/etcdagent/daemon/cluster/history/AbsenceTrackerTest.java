package io.etcdagent.daemon.cluster.history;

import static io.etcdagent.daemon.testing.ClusterFixture.id;
import static org.junit.jupiter.api.Assertions.assertEquals;

import io.etcdagent.daemon.cluster.coordination.DisruptionRecord.Disruption;
import io.etcdagent.daemon.cluster.coordination.DisruptionRecord.StoredDisruption;
import io.etcdagent.daemon.cluster.coordination.SharedState.CachedDisruption;
import io.etcdagent.daemon.cluster.view.Liveness;
import io.etcdagent.daemon.etcd.model.MemberId;
import io.etcdagent.daemon.testing.ClusterFixture;
import io.etcdagent.protocol.OperationKind;
import io.etcdagent.protocol.Phase;
import java.time.Duration;
import java.util.Map;
import org.junit.jupiter.api.Test;

class AbsenceTrackerTest {

    private final AbsenceTracker tracker = new AbsenceTracker();
    private CachedDisruption.State record = new CachedDisruption.State.Absent();

    private Map<MemberId, Duration> update(int minute, ClusterFixture cluster) {
        return tracker.update(
                cluster.observedAt(Duration.ofMinutes(minute).toNanos()).cluster(), record);
    }

    private void recordDisruption(OperationKind kind) {
        Disruption disruption =
                new Disruption("op-1", kind, "c1", id(3).hex(), "m3", "host3", Phase.STOPPED, "", "uid 0", "", null);
        record = new CachedDisruption.State.Present(new StoredDisruption(disruption, 1, 1));
    }

    private static ClusterFixture withHostDown() {
        return ClusterFixture.of(3).unreachable(3, Liveness.UNKNOWN);
    }

    @Test
    void update_hostDown_isReportedAfterMinimumAbsence() {
        update(1, withHostDown());
        assertEquals(Map.of(), update(15, withHostDown()));
        assertEquals(Map.of(id(3), Duration.ofMinutes(15)), update(16, withHostDown()));
    }

    @Test
    void update_hostAlive_resetsAbsenceTimer() {
        update(0, withHostDown());
        update(10, ClusterFixture.of(3).unreachable(3, Liveness.ALIVE));
        assertEquals(Map.of(), update(20, withHostDown()));
    }

    @Test
    void update_memberInMaintenance_isNotReported() {
        recordDisruption(OperationKind.STOP);
        update(0, withHostDown());
        assertEquals(Map.of(), update(600, withHostDown()));
    }

    @Test
    void update_plannedReboot_isReportedOnceRecordIsStale() {
        recordDisruption(OperationKind.REBOOT_LOCK);
        update(0, withHostDown());
        assertEquals(Map.of(), update(59, withHostDown()));
        assertEquals(Map.of(id(3), Duration.ofHours(1)), update(60, withHostDown()));
    }

    @Test
    void update_longRestartOnReachableHost_isNotReported() {
        recordDisruption(OperationKind.RESTART);
        update(0, ClusterFixture.of(3).unreachable(3));
        assertEquals(Map.of(), update(600, ClusterFixture.of(3).unreachable(3)));
    }

    @Test
    void update_timeWithoutQuorum_doesNotCount() {
        update(0, withHostDown().readFails(1).unreachable(2));
        assertEquals(Map.of(), update(60, withHostDown()));
    }

    @Test
    void update_localMemberDown_isNotReported() {
        update(0, ClusterFixture.withFailedLocalMember(3));
        assertEquals(Map.of(), update(60, ClusterFixture.withFailedLocalMember(3)));
    }
}
