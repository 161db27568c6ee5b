package io.etcdagent.daemon.cluster.history;

import static org.junit.jupiter.api.Assertions.assertEquals;

import io.etcdagent.daemon.cluster.coordination.SharedState.CachedDisruption;
import io.etcdagent.daemon.cluster.view.Finding;
import io.etcdagent.daemon.cluster.view.HealthObservation;
import io.etcdagent.daemon.cluster.view.Liveness;
import io.etcdagent.daemon.cluster.view.Symptom;
import io.etcdagent.daemon.host.systemd.ServiceResult;
import io.etcdagent.daemon.host.systemd.SystemdUnit;
import io.etcdagent.daemon.host.systemd.UnitState;
import io.etcdagent.daemon.host.systemd.UnitState.ActiveState;
import io.etcdagent.daemon.testing.ClusterFixture;
import io.etcdagent.systemd.Busctl;
import io.etcdagent.systemd.UnitName;
import java.time.Duration;
import java.util.List;
import java.util.Optional;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;

class RecentEventsTest {

    /** The unit is asked only if an exit was missed, which these tests avoid. */
    private final RecentEvents events =
            new RecentEvents(new SystemdUnit(new UnitName("etcd.service"), new UnitName("rescue.timer"), new Busctl()));

    private long seconds;

    private List<Symptom> check(long elapsedSeconds, ClusterFixture cluster) {
        seconds += elapsedSeconds;
        HealthObservation observation =
                cluster.observedAt(Duration.ofSeconds(seconds).toNanos()).observation();
        return events
                .apply(observation.cluster(), observation.unit(), new CachedDisruption.State.Absent())
                .ownFindings()
                .stream()
                .map(Finding::symptom)
                .toList();
    }

    @ParameterizedTest
    @CsvSource({"UNKNOWN, true", "DEAD, false", "ALIVE, false"})
    void apply_repeatedOutages_areFlappingOnlyIfHostDidNotRespond(Liveness liveness, boolean expected) {
        for (int i = 0; i < 3; i++) {
            assertEquals(List.of(), check(20, ClusterFixture.of(3)));
            check(20, ClusterFixture.of(3).unreachable(3, liveness));
        }

        assertEquals(expected, check(5, ClusterFixture.of(3)).contains(Symptom.FLAPPING));
        assertEquals(List.of(), check(90, ClusterFixture.of(3)));
    }

    @Test
    void apply_exits_degradeOnlyWhileTheyRepeat() {
        check(5, running(0));
        assertEquals(List.of(Symptom.CRASHED), check(5, exited(0)));
        // A start that fails is not another exit.
        assertEquals(List.of(Symptom.CRASHED), check(5, exited(1)));
        check(5, running(2));
        assertEquals(List.of(Symptom.CRASHING), check(5, exited(2)));
        assertEquals(List.of(Symptom.CRASHED), check(91, running(3)));
        assertEquals(List.of(), check(5, running(0)));
    }

    private static ClusterFixture running(int restarts) {
        return ClusterFixture.of(3).unit(unit(ActiveState.ACTIVE, "running", "success", restarts));
    }

    private static ClusterFixture exited(int restarts) {
        return ClusterFixture.withFailedLocalMember(3)
                .unit(unit(ActiveState.ACTIVATING, "auto-restart", "oom-kill", restarts));
    }

    private static Optional<UnitState> unit(ActiveState state, String subState, String result, int restarts) {
        return Optional.of(new UnitState(
                state, subState, Optional.of("run"), Optional.empty(), 0, ServiceResult.parse(result), 0, restarts));
    }
}
