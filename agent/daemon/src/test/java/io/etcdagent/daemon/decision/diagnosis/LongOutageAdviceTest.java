package io.etcdagent.daemon.decision.diagnosis;

import static org.junit.jupiter.api.Assertions.assertEquals;

import io.etcdagent.daemon.host.systemd.UnitState;
import io.etcdagent.daemon.host.systemd.UnitState.ActiveState;
import io.etcdagent.daemon.observation.cluster.ConfigItem;
import io.etcdagent.daemon.observation.cluster.Liveness;
import io.etcdagent.protocol.NextStep;
import java.time.Duration;
import java.util.List;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;

/** Tests when members that run, but serve no reads, are offered a rebuild. */
final class LongOutageAdviceTest {
    private static final UnitState STARTING = EvidenceFixture.unit(ActiveState.ACTIVATING, "start", "success", 0, 0);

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

        assertEquals("Undo that change by reinstalling the former binary", fixture.steps().get(0).purpose());
        assertOffersRebuild(true, fixture);
    }
}
