package io.etcdagent.daemon.health.diagnosis;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertTrue;

import io.etcdagent.daemon.cluster.assessment.RebuildSource;
import io.etcdagent.daemon.cluster.view.ConfigItem;
import io.etcdagent.daemon.cluster.view.Liveness;
import io.etcdagent.daemon.host.systemd.ServiceResult;
import io.etcdagent.daemon.host.systemd.UnitState;
import io.etcdagent.daemon.host.systemd.UnitState.ActiveState;
import io.etcdagent.protocol.Action.Control;
import io.etcdagent.protocol.NextStep;
import java.time.Duration;
import java.util.List;
import java.util.Optional;
import java.util.stream.IntStream;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;

/** Tests when members that run, but serve no reads, are offered a rebuild. */
final class LongOutageAdviceTest {
    private static final UnitState STARTING = starting(Duration.ofHours(1), 0);

    private static UnitState starting(Duration uptime, int restarts) {
        return new UnitState(
                ActiveState.ACTIVATING,
                "start",
                Optional.of("run"),
                Optional.of(EvidenceFixture.NOW.minus(uptime)),
                1,
                ServiceResult.SUCCESS,
                0,
                restarts);
    }

    private static void assertOffersRebuild(boolean expected, EvidenceFixture fixture) {
        List<NextStep> steps = fixture.steps();
        assertEquals(
                expected,
                steps.stream().anyMatch(step -> String.valueOf(step.command()).endsWith("--dry-run")),
                steps::toString);
    }

    @ParameterizedTest
    @CsvSource({"4, false", "5, true"})
    void plan_soleVoterIsNotReady_offersRebuildAfterSlowStart(int minutes, boolean expected) {
        assertOffersRebuild(
                expected,
                EvidenceFixture.down(2, STARTING)
                        .cluster(cluster -> cluster.unreachable(1, Liveness.ALIVE)
                                .removed(2)
                                .listAge(Duration.ofMinutes(minutes))));
    }

    @Test
    void plan_overloadedMajorityFollowsLeader_offersNoRebuild() {
        assertOffersRebuild(
                false,
                EvidenceFixture.down(3, STARTING)
                        .cluster(cluster -> cluster.readFails(2).readFails(3).listAge(Duration.ofHours(1))));
    }

    @Test
    void plan_suspectChange_keepsRebuild() {
        EvidenceFixture fixture = EvidenceFixture.down(2, STARTING)
                .cluster(cluster ->
                        cluster.unreachable(1, Liveness.ALIVE).removed(2).listAge(Duration.ofHours(1)))
                .changed(ConfigItem.BINARY);

        assertEquals(
                "Undo that change by reinstalling the former binary",
                fixture.steps().get(0).purpose());
        assertOffersRebuild(true, fixture);
    }

    @ParameterizedTest
    @CsvSource({
        "10, 0, starting etcd server, false",
        "600, 0, starting an etcd server, false",
        "10, 3, starting an etcd server, false",
        "61, 0, starting etcd server, true",
        "10, 3, starting etcd server, true"
    })
    void plan_soleVoterIsStartedAfterLongOutage_offersNoRebuildWhileItStarts(
            int seconds, int restarts, String lastMessage, boolean expected) {
        assertOffersRebuild(
                expected,
                EvidenceFixture.down(2, starting(Duration.ofSeconds(seconds), restarts))
                        .withLog("{\"level\":\"info\",\"msg\":\"" + lastMessage + "\"}")
                        .cluster(cluster -> cluster.unreachable(1, Liveness.ALIVE)
                                .removed(2)
                                .listAge(Duration.ofHours(1))));
    }

    @ParameterizedTest
    @CsvSource({"3, 1, 5, true", "5, 2, 5, true", "3, 1, 4, false", "3, 2, 60, false", "5, 3, 60, false"})
    void plan_leaderCommitsNothing_offersRebuildOnlyBesideMinorityAndNoStop(
            int size, int ready, int minutes, boolean expected) {
        EvidenceFixture fixture = EvidenceFixture.down(size, STARTING)
                .rebuildSource(new RebuildSource(Optional.empty(), 9))
                .cluster(cluster -> {
                    cluster.unreachable(1, Liveness.ALIVE).listAge(Duration.ofMinutes(minutes));
                    IntStream.rangeClosed(2, 1 + ready).forEach(cluster::readFails);
                    IntStream.rangeClosed(2 + ready, size).forEach(cluster::unreachable);
                });

        assertOffersRebuild(expected, fixture);
        assertTrue(fixture.steps().stream().noneMatch(step -> step.is(Control.STOP)));
    }

    /** All members that run follow the leader. One that has the index 100 or more may only be overloaded. */
    @ParameterizedTest
    @CsvSource({
        "3, 2, 99, 5, true",
        "3, 3, 20, 5, true",
        "5, 3, 20, 60, true",
        "3, 2, 99, 4, false",
        "3, 2, 100, 60, false",
        "3, 3, 500, 60, false"
    })
    void plan_leaderStaysBehindWhatWasDurableHere_offersStopAndRebuild(
            int size, int running, long committed, int minutes, boolean expected) {
        EvidenceFixture fixture = EvidenceFixture.down(size, STARTING)
                .rebuildSource(new RebuildSource(Optional.empty(), 9))
                .highWaterMark(1, 100)
                .cluster(cluster -> {
                    cluster.reachable(1).committed(committed).listAge(Duration.ofMinutes(minutes));
                    IntStream.rangeClosed(1, running).forEach(cluster::readFails);
                    IntStream.rangeClosed(1 + running, size).forEach(cluster::unreachable);
                });

        assertOffersRebuild(expected, fixture);
        assertEquals(expected, fixture.steps().stream().anyMatch(step -> step.is(Control.STOP)));
    }
}
