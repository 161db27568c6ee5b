package io.etcdagent.daemon.gates;

import static io.etcdagent.daemon.testing.SampleCluster.COMMITTED;
import static io.etcdagent.daemon.testing.SampleCluster.id;
import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertTrue;

import io.etcdagent.daemon.etcd.ClusterId;
import io.etcdagent.daemon.etcd.MemberId;
import io.etcdagent.daemon.testing.SampleCluster;
import io.etcdagent.daemon.unit.UnitState;
import io.etcdagent.daemon.unit.UnitState.ActiveState;
import io.etcdagent.protocol.GateId;
import io.etcdagent.protocol.GateView;
import java.time.Duration;
import java.util.List;
import java.util.Optional;
import java.util.Set;
import java.util.stream.Stream;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.MethodSource;

class StartGatesTest extends GateTable {

    private static final String SILENT = "same-member local-linearizable-read applied-caught-up";
    private static final String NOT_RUNNING = "unit-active restarted applied-caught-up";
    private static final ClusterId FOREIGN = new ClusterId(0xbad);

    StartGatesTest() {
        super("unit-active restarted same-member local-linearizable-read applied-caught-up no-alarm settled");
    }

    /** m1 is back, and m2 leads. */
    private static SampleCluster back() {
        return SampleCluster.led(3, 2);
    }

    private static Optional<UnitState> unit(ActiveState state, String... run) {
        return Optional.of(SampleCluster.unit(state, Stream.of(run).findFirst()));
    }

    static Stream<Case> missingFacts() {
        return Stream.of(
                closed(back().unit(Optional.empty()), "the unit's state is missing", NOT_RUNNING),
                closed(back().unit(unit(ActiveState.ACTIVE)), "the invocation is missing", "restarted"),
                closed(back().noList(), "the member list is missing", SILENT),
                closed(back().local(Optional.empty()), "the local member is unknown", "same-member"),
                closed(back().notAsked(1), "the local member was not asked", SILENT),
                closed(back().silent(1), "the local member gave no status", SILENT),
                closed(back().readFails(1), "the local member gave no read", "local-linearizable-read"),
                closed(back().namesLeader(2, MemberId.NONE), "no leader told its index", "applied-caught-up"),
                closed(back().committed(0), "the leader's index is a zero", "applied-caught-up"),
                closed(back().alarmsUnread(), "the alarms are missing", "no-alarm"));
    }

    static Stream<Case> table() {
        return Stream.concat(
                missingFacts(),
                Stream.of(
                        open(back(), "all is well"),
                        open(back().silent(3), "another member is down"),
                        closed(back().unit(unit(ActiveState.FAILED)), "the unit failed", NOT_RUNNING),
                        closed(back().unit(unit(ActiveState.ACTIVE, "run-1")), "the same run as before", "restarted"),
                        closed(back().local(Optional.of(id(9))), "another member came up", "same-member"),
                        closed(back().answeredBy(1, id(3)), "another member answers at its endpoint", "same-member"),
                        closed(back().inCluster(1, FOREIGN), "it came up in another cluster", "same-member"),
                        closed(back().servedBy(id(9), FOREIGN), "a member of another cluster came up", SILENT),
                        closed(back().learner(1), "it is listed as a learner", "local-linearizable-read"),
                        closed(back().saysLearner(1), "it says it is a learner", "local-linearizable-read"),
                        closed(back().unstarted(1, false), "it has not joined", SILENT),
                        closed(back().applied(1, COMMITTED - 1), "one entry is missing", "applied-caught-up"),
                        open(back().applied(1, COMMITTED + 1), "it is ahead of what the leader said"),
                        closed(back().alarm(1, "CORRUPT"), "an alarm is raised", "no-alarm"),
                        closed(back().alarm(1, "7"), "an alarm is raised that nobody knows", "no-alarm"),
                        open(back().alarm(2, "NOSPACE"), "there is no space anywhere"),
                        closed(
                                back().alarm(2, "NOSPACE").alarm(1, "CORRUPT"),
                                "there is no space, and more",
                                "no-alarm"),
                        closed(back().settle(Duration.ofMillis(1)), "it has only just become well", "settled")));
    }

    private long nanos;

    private StartGates.Expectation expectation = StartGates.Expectation.NEW_VOTER;

    private List<GateView> failed(SampleCluster cluster) {
        return Gate.closedAmong(
                gates(Optional.empty(), Duration.ZERO, Set.of(GateId.SETTLED)).check(cluster.seen()));
    }

    private void assertMismatch(GateId gate, SampleCluster cluster) {
        assertEquals(gate.wireName(), Gate.joinedNames(failed(cluster)));
        assertTrue(StartGates.isMismatch(failed(cluster)));
    }

    @Test
    void theMembersMustBeThoseFromBeforeTheStop() {
        expectation = new StartGates.Expectation(Set.of(id(1), id(2), id(3)), 0, true);

        assertEquals(List.of(), failed(SampleCluster.of(3)));
        assertMismatch(GateId.SAME_MEMBERS, SampleCluster.of(1));
        assertMismatch(GateId.SAME_MEMBERS, SampleCluster.of(4));
        assertMismatch(GateId.SAME_MEMBERS, SampleCluster.of(4).removed(3));
        assertFalse(StartGates.isMismatch(failed(SampleCluster.of(4).silent(1))));
    }

    @Test
    void aMemberThatLeadsWithOlderDataIsBehind() {
        expectation = new StartGates.Expectation(Set.of(), SampleCluster.COMMITTED + 1, true);

        assertMismatch(GateId.DATA_NOT_BEHIND, SampleCluster.of(1));
        assertMismatch(GateId.DATA_NOT_BEHIND, SampleCluster.of(3));
    }

    @Test
    void aRolledBackMemberIsBehindEvenOnceItHasCaughtUp() {
        expectation = new StartGates.Expectation(Set.of(), SampleCluster.COMMITTED, true);

        assertEquals(List.of(), failed(SampleCluster.of(3)));
        assertMismatch(GateId.DATA_NOT_BEHIND, SampleCluster.of(3).rolledBack(1));
    }

    @Test
    void aRestartedLearnerIsJudgedByItsAppliedIndex() {
        expectation = new StartGates.Expectation(Set.of(), 0, true);

        assertEquals(List.of(), failed(SampleCluster.led(3, 2).saysLearner(1)));
        assertEquals(
                "applied-caught-up",
                Gate.joinedNames(failed(SampleCluster.led(3, 2).saysLearner(1).applied(1, 5))));
    }

    private StartGates gates(Optional<String> stoppedRun, Duration settle, Set<GateId> overrides) {
        return new StartGates(
                SampleCluster.CLUSTER,
                id(1),
                stoppedRun,
                expectation,
                settle,
                overrides,
                SampleCluster.BY_HAND,
                () -> nanos);
    }

    private StartGates gates(Duration settle, GateId... overrides) {
        return gates(Optional.of("run-1"), settle, Set.of(overrides));
    }

    @Override
    List<GateView> judge(SampleCluster cluster, Set<GateId> overrides) {
        return gates(Optional.of("run-1"), cluster.settle(), overrides).check(cluster.seen());
    }

    @Override
    Stream<Case> cases() {
        return table();
    }

    /** If etcd was only defragmented, the same run goes on, and everything else must hold as after a restart. */
    @ParameterizedTest
    @MethodSource("table")
    void whereNothingWasStoppedAllButTheRestartIsAsked(Case given) {
        assertEquals(
                judge(given.cluster(), Set.of()).stream()
                        .filter(result -> !result.is(GateId.RESTARTED))
                        .toList(),
                gates(Optional.empty(), given.cluster().settle(), Set.of())
                        .check(given.cluster().seen()));
    }

    @Test
    void onlyTheseGatesMayBeOverridden() {
        Set<GateId> soft = Set.of(GateId.NO_ALARM, GateId.SETTLED);
        SampleCluster everythingShut = SampleCluster.of(1)
                .unit(Optional.empty())
                .servedBy(id(9), FOREIGN)
                .alarm(1, "CORRUPT")
                .settle(Duration.ofSeconds(2));
        assertEquals(soft, StartGates.overridable());
        assertOverridden(soft, everythingShut, Set.of());
    }

    // ---- what is remembered between checks ----

    @Test
    void allMustStayWellWithoutABreak() {
        StartGates gates = gates(Duration.ofSeconds(2));
        assertEquals(List.of(GateId.SETTLED), closedAt(0, gates, back()));
        assertEquals(List.of(GateId.SETTLED), closedAt(1999, gates, back()));
        assertEquals(
                List.of(GateId.LOCAL_LINEARIZABLE_READ, GateId.SETTLED), closedAt(2000, gates, back().readFails(1)));
        assertEquals(List.of(GateId.SETTLED), closedAt(2100, gates, back()));
        assertEquals(List.of(GateId.SETTLED), closedAt(4099, gates, back()));
        assertEquals(List.of(), closedAt(4100, gates, back()));
    }

    @Test
    void anOverriddenAlarmIsNoBreak() {
        StartGates gates = gates(Duration.ofSeconds(2), GateId.NO_ALARM);
        assertEquals(List.of(GateId.SETTLED), closedAt(0, gates, back()));
        assertEquals(List.of(GateId.SETTLED), closedAt(1000, gates, back().alarm(1, "CORRUPT")));
        assertEquals(List.of(), closedAt(2000, gates, back()));
    }

    /** It catches up with later writes like every other member. Waiting for them would never end in a busy cluster. */
    @Test
    void itMustReachWhatTheLeaderHadCommittedWhenItWasFirstAsked() {
        StartGates gates = gates(Duration.ZERO);
        assertEquals(List.of(GateId.APPLIED_CAUGHT_UP), closedAt(0, gates, back().applied(1, COMMITTED - 1)));
        assertEquals(
                List.of(),
                closedAt(100, gates, back().committed(COMMITTED + 500).applied(1, COMMITTED)));
    }

    @Test
    void whatTheLeaderHadCommittedBeforeTheStartDoesNotCount() {
        StartGates gates = gates(Duration.ZERO);
        SampleCluster starting = back().committed(COMMITTED - 500).unit(unit(ActiveState.ACTIVATING, "run-2"));
        assertEquals(List.of(GateId.UNIT_ACTIVE, GateId.APPLIED_CAUGHT_UP), closedAt(0, gates, starting));
        assertEquals(List.of(GateId.APPLIED_CAUGHT_UP), closedAt(100, gates, back().applied(1, COMMITTED - 500)));
    }

    private List<GateId> closedAt(long millis, StartGates gates, SampleCluster cluster) {
        nanos = Duration.ofMillis(millis).toNanos();
        return Gate.closedAmong(gates.check(cluster.seen())).stream()
                .map(GateTable::gateId)
                .toList();
    }

    @Test
    void operatorsReadTheUnitOfThisNode() {
        SampleCluster cluster = back().unit(Optional.empty()).servedBy(id(9), FOREIGN);
        assertSays(
                cluster,
                "unit-active",
                "",
                "See why: systemctl status etcd-main.service; journalctl -u etcd-main.service -n 50");
        assertSays(cluster, "restarted", "", "See what the unit did: systemctl status etcd-main.service");
        assertSays(cluster, "same-member", "", "systemctl cat etcd-main.service; etcdctl member list -w table");
        for (String gate : List.of("local-linearizable-read", "applied-caught-up")) {
            assertSays(cluster, gate, "", "See why: etcd-agentctl health; journalctl -u etcd-main.service -n 50");
        }
    }
}
