package io.etcdagent.daemon.recover;

import static io.etcdagent.daemon.testing.ClusterFixture.id;
import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertTrue;
import static org.junit.jupiter.params.provider.Arguments.arguments;

import io.etcdagent.daemon.cluster.view.ConfiguredMember;
import io.etcdagent.daemon.cluster.view.HealthObservation;
import io.etcdagent.daemon.cluster.view.Liveness;
import io.etcdagent.daemon.host.spelling.UnitSpelling;
import io.etcdagent.daemon.operation.gates.Gate;
import io.etcdagent.daemon.operation.gates.GateInput;
import io.etcdagent.daemon.operation.gates.StopGates.RecordState;
import io.etcdagent.daemon.recover.RemovalGates.RemovalContext;
import io.etcdagent.daemon.testing.ClusterFixture;
import io.etcdagent.daemon.testing.GateNames;
import io.etcdagent.protocol.GateId;
import io.etcdagent.protocol.GateView;
import java.time.Duration;
import java.util.List;
import java.util.Optional;
import java.util.Set;
import java.util.stream.Stream;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.Arguments;
import org.junit.jupiter.params.provider.MethodSource;

final class RemovalGatesTest {

    private static final Duration STALE_AGE = Duration.ofSeconds(30);

    /** Returns test cases: description, cluster, member to remove and expected root causes. */
    static Stream<Arguments> removals() {
        return Stream.of(
                arguments("dead, by name", ClusterFixture.of(3).unreachable(3), "m3", ""),
                arguments("dead, by ID", ClusterFixture.of(3).unreachable(3), id(3).hex(), ""),
                arguments(
                        "two of five dead", ClusterFixture.of(5).unreachable(4).unreachable(5), "m5", ""),
                arguments("dead learner", ClusterFixture.of(3).learner(4).unreachable(4), "m4", ""),
                arguments("never started", ClusterFixture.of(3).unstarted(4, false), id(4).hex(), ""),
                arguments(
                        "owns the record",
                        ClusterFixture.of(3).unreachable(3).record(new RecordState.Owned("op")),
                        "m3",
                        ""),
                arguments(
                        "database is full", ClusterFixture.of(3).unreachable(3).alarm(1, "NOSPACE"), "m3", "no-alarm"),
                arguments("corrupt", ClusterFixture.of(3).unreachable(3).alarm(3, "CORRUPT"), "m3", ""),
                arguments("running", ClusterFixture.of(3), "m3", "member-dead"),
                arguments(
                        "only a port is open",
                        ClusterFixture.of(3).unreachable(3, Liveness.ALIVE),
                        "m3",
                        "member-dead"),
                arguments("timeouts", ClusterFixture.of(3).unreachable(3, Liveness.UNKNOWN), "m3", "host-lost"),
                arguments("local member", ClusterFixture.of(3), "m1", "member-identified"),
                arguments("unknown name", ClusterFixture.of(3), "m9", "member-identified"),
                arguments("empty name", ClusterFixture.of(3).unstarted(4, true), "", "member-identified"),
                arguments(
                        "duplicate name",
                        ClusterFixture.of(3).voter(4, "m3").unreachable(3),
                        "m3",
                        "member-identified"),
                arguments(
                        "no quorum",
                        ClusterFixture.of(3).unreachable(2).unreachable(3).listAge(STALE_AGE),
                        "m3",
                        "cluster-reachable"),
                arguments(
                        "may hold the only copy",
                        ClusterFixture.of(3).unreachable(3).rolledBack(2),
                        "m3",
                        "quorum-after-stop"),
                arguments(
                        "another member's record",
                        ClusterFixture.of(3).unreachable(3).record(new RecordState.OwnedByOther("m2")),
                        "m3",
                        "no-other-disruption"));
    }

    @ParameterizedTest(name = "{0}")
    @MethodSource("removals")
    void remove_failsExpectedGates(String description, ClusterFixture cluster, String member, String expected) {
        assertEquals(expected, rootCauses(RemovalGates.REMOVE, cluster, member, Set.of()));
    }

    @Test
    void remove_allGatesOverridden_stillRefusesLiveMember() {
        Set<GateId> all = Set.of(GateId.values());

        assertEquals(
                "", rootCauses(RemovalGates.REMOVE, ClusterFixture.of(3).unreachable(3, Liveness.UNKNOWN), "m3", all));
        assertEquals("member-dead", rootCauses(RemovalGates.REMOVE, ClusterFixture.of(3), "m3", all));
    }

    static Stream<Arguments> departures() {
        return Stream.of(
                arguments("three voters", ClusterFixture.of(3), ""),
                arguments("two voters", ClusterFixture.of(2), ""),
                arguments("local member is down", ClusterFixture.withFailedLocalMember(3), ""),
                arguments("last member", ClusterFixture.of(1), "quorum-after-stop"),
                arguments("last voter", ClusterFixture.of(1).learner(2), "quorum-after-stop"),
                arguments(
                        "one of two remaining voters is dead",
                        ClusterFixture.of(3).unreachable(3),
                        "quorum-after-stop"),
                arguments(
                        "one of four remaining voters is dead",
                        ClusterFixture.of(5).unreachable(5),
                        "others-healthy"),
                arguments(
                        "an unstarted voter would count",
                        ClusterFixture.of(2).unstarted(3, false),
                        "quorum-after-stop"),
                arguments("lagging voter", ClusterFixture.of(3).applied(2, 1), "caught-up"),
                arguments("alarm", ClusterFixture.of(3).alarm(2, "CORRUPT"), "no-alarm"));
    }

    @ParameterizedTest(name = "{0}")
    @MethodSource("departures")
    void leave_failsExpectedGates(String description, ClusterFixture cluster, String expected) {
        assertEquals(expected, rootCauses(RemovalGates.LEAVE, cluster, "m1", Set.of()));
    }

    @Test
    void checkSameMember_dataOrSettingsOfAnotherMember_fails() {
        HealthObservation cluster = ClusterFixture.of(3).observation();
        Optional<ConfiguredMember> m1 =
                Optional.of(ClusterFixture.configured("m1", Optional.empty(), ClusterFixture.peerUrl(1)));
        Optional<ConfiguredMember> m2 =
                Optional.of(ClusterFixture.configured("m2", Optional.empty(), ClusterFixture.peerUrl(2)));

        assertTrue(
                RemovalGates.checkSameMember(cluster, id(1), m1, Optional.of(id(1)), Set.of(), ClusterFixture.SPELLING)
                        .passed());
        assertFalse(
                RemovalGates.checkSameMember(cluster, id(1), m1, Optional.of(id(2)), Set.of(), ClusterFixture.SPELLING)
                        .passed());
        assertFalse(
                RemovalGates.checkSameMember(cluster, id(1), m2, Optional.empty(), Set.of(), ClusterFixture.SPELLING)
                        .passed());
    }

    @Test
    void checkSameMember_memberRespondsWhileUnitIsDown_cannotBeOverridden() {
        HealthObservation observation = ClusterFixture.of(3)
                .unit(ClusterFixture.withFailedLocalMember(3).observation().unit())
                .observation();

        assertFalse(RemovalGates.checkSameMember(
                        observation,
                        id(1),
                        Optional.empty(),
                        Optional.of(id(1)),
                        Set.of(GateId.SAME_MEMBER),
                        ClusterFixture.SPELLING)
                .passed());
    }

    @Test
    void checkSameMember_replacementHasTakenOverName_passes() {
        HealthObservation cluster =
                ClusterFixture.withLeader(3, 2).removed(1).voter(4, "m1").observation();
        Optional<ConfiguredMember> configured =
                Optional.of(ClusterFixture.configured("m1", Optional.empty(), ClusterFixture.peerUrl(1)));

        assertTrue(RemovalGates.checkSameMember(
                        cluster, id(1), configured, Optional.of(id(1)), Set.of(), ClusterFixture.SPELLING)
                .passed());
    }

    private static String rootCauses(
            List<Gate<RemovalContext>> gates, ClusterFixture cluster, String member, Set<GateId> overrides) {
        GateInput inputs = cluster.stopContext();
        RemovalContext context = new RemovalContext(
                cluster.cluster(), member, inputs.lock(), inputs.record(), new UnitSpelling("etcd.service"));
        return GateNames.join(GateView.rootCauses(Gate.failed(Gate.check(gates, context, overrides))));
    }
}
