package io.etcdagent.daemon.cluster.view;

import static org.junit.jupiter.api.Assertions.assertEquals;

import io.etcdagent.daemon.host.systemd.ServiceResult;
import io.etcdagent.daemon.host.systemd.UnitState;
import io.etcdagent.daemon.host.systemd.UnitState.ActiveState;
import io.etcdagent.daemon.testing.ClusterFixture;
import java.time.Instant;
import java.util.Optional;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;

class HealthObservationTest {
    @ParameterizedTest(name = "{0}")
    @CsvSource({
        "between two attempts, ACTIVATING, auto-restart, 0, 1, false, true",
        "attempt with Type=notify, ACTIVATING, start, 1, 600, false, true",
        "attempt with Type=simple, ACTIVE, running, 1, 5, false, true",
        "first start, ACTIVATING, start, 0, 5, false, false",
        "first start with Type=simple, ACTIVE, running, 0, 5, false, false",
        "serves after a crash, ACTIVE, running, 1, 5, true, false",
        "hangs long after a crash, ACTIVE, running, 1, 600, false, false",
        "stopped by an operator, DEACTIVATING, stop-sigterm, 1, 5, false, false",
        "given up by systemd, FAILED, failed, 5, 5, false, false"
    })
    void isInRestartLoop_anyTypeOfUnit_lastsUntilEtcdIsReady(
            String name,
            ActiveState state,
            String subState,
            int restarts,
            int ageSeconds,
            boolean answers,
            boolean expected) {
        UnitState unit = new UnitState(
                state, subState, Optional.of("run"), Optional.of(Instant.EPOCH), 7, ServiceResult.SUCCESS, 0, restarts);
        ClusterFixture cluster =
                answers ? ClusterFixture.of(3) : ClusterFixture.of(3).unreachable(1);

        HealthObservation observation = new HealthObservation(
                cluster.cluster(), Optional.of(unit), Optional.empty(), Instant.ofEpochSecond(ageSeconds));

        assertEquals(expected, observation.isInRestartLoop());
    }
}
