package io.etcdagent.daemon.gates;

import static io.etcdagent.daemon.etcd.MemberId.NONE;
import static io.etcdagent.daemon.testing.SampleCluster.COMMITTED;
import static io.etcdagent.daemon.testing.SampleCluster.configured;
import static io.etcdagent.daemon.testing.SampleCluster.id;
import static org.junit.jupiter.api.Assertions.assertEquals;

import io.etcdagent.daemon.cluster.RollbackDetector;
import io.etcdagent.daemon.etcd.ClusterId;
import io.etcdagent.daemon.gates.StopGates.LockState;
import io.etcdagent.daemon.gates.StopGates.RecordState;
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

class StopGatesTest extends GateTable {

    /** The gates that judge members. All of them are closed while the local member is not known. */
    private static final String OF_MEMBERS = "cluster-reachable all-members-started others-healthy quorum-without-me"
            + " no-learner-joining one-leader caught-up same-member";

    private static final String SICK = "others-healthy quorum-without-me";
    private static final String SILENT = SICK + " caught-up";
    private static final ClusterId FOREIGN = new ClusterId(0xbad);
    private static final Duration LONG = Duration.ofSeconds(10);

    StopGatesTest() {
        super("unit-known cluster-reachable all-members-started others-healthy quorum-without-me no-alarm"
                + " no-learner-joining one-leader caught-up no-other-disruption lock-held same-member");
    }

    private static SampleCluster three() {
        return SampleCluster.of(3);
    }

    private static Optional<UnitState> unit(ActiveState state) {
        return Optional.of(SampleCluster.unit(state, Optional.empty()));
    }

    /** Missing facts. Each must close a gate, or the gates would trust what nobody has seen. */
    static Stream<Case> missingFacts() {
        return Stream.of(
                closed(three().unit(Optional.empty()), "the unit's state is missing", "unit-known"),
                closed(three().unit(unit(ActiveState.UNKNOWN)), "the state is a word of a later systemd", "unit-known"),
                closed(three().noList(), "the member list is missing", OF_MEMBERS),
                closed(three().listAge(Duration.ofMillis(1)), "the member list is remembered", "cluster-reachable"),
                closed(three().local(Optional.empty()), "the local member is unknown", OF_MEMBERS),
                closed(three().notAsked(2), "another member was not asked", SILENT),
                closed(three().silent(2), "another member gave no status", SILENT),
                closed(three().readFails(2), "another member gave no linearizable read", SICK),
                closed(three().namesLeader(2, NONE), "another member knows no leader", "one-leader"),
                closed(three().applied(2, 0), "another member told no applied index", "caught-up"),
                closed(three().committed(10).applied(2, 0), "so did one of a young cluster", "caught-up"),
                closed(three().namesLeader(2, NONE).namesLeader(3, NONE), "no other one knows a leader", "one-leader"),
                closed(three().alarmsUnread(), "the alarms are missing", "no-alarm"),
                closed(three().lock(new LockState.Unknown("timed out")), "the lock is unknown", "lock-held"),
                closed(
                        three().record(new RecordState.Unknown("timed out")),
                        "the disruption record is unknown",
                        "no-other-disruption"));
    }

    static Stream<Case> table() {
        return Stream.of(
                        missingFacts(),
                        aroundTheCluster(),
                        aroundTheQuorum(),
                        aroundAcceptedOutages(),
                        aroundLockAndRecord(),
                        aroundTheEndpoint())
                .flatMap(cases -> cases);
    }

    private static Stream<Case> aroundTheCluster() {
        SampleCluster ledByALearner =
                three().learner(4).namesLeader(2, id(4)).namesLeader(3, id(4)).namesLeader(4, id(4));
        return Stream.of(
                open(three(), "three healthy members"),
                open(SampleCluster.of(5), "five healthy members"),
                open(three().unit(unit(ActiveState.FAILED)), "the unit failed"),
                closed(three().local(Optional.of(id(9))), "the local member was removed", OF_MEMBERS),
                closed(three().inCluster(2, FOREIGN), "another runs in another cluster", "cluster-reachable " + SICK),
                closed(three().inCluster(1, FOREIGN), "the local one runs in another cluster", "cluster-reachable"),
                closed(three().servedBy(id(9), FOREIGN), "one of another cluster answers here", "cluster-reachable"),
                closed(
                        three().silent(1).silent(2).silent(3),
                        "nobody answers at all",
                        "cluster-reachable one-leader " + SILENT),
                closed(three().answeredBy(2, id(1)), "two members advertise the same URL", SICK),
                closed(three().rolledBack(2), "another member went back in time and answers well", SICK),
                closed(SampleCluster.of(5).rolledBack(2), "one of five went back in time", "others-healthy"),
                open(three().rolledBack(1), "the local member went back in time"),
                closed(three().lostWrites("Writes are lost."), "the cluster has lost writes, and all are well", SICK),
                closed(three().unstarted(4, false), "a voter has not joined", "all-members-started " + SILENT),
                closed(
                        three().unstarted(4, true),
                        "a learner was added and has not joined",
                        "all-members-started no-learner-joining"),
                closed(three().learner(4), "a learner catches up", "no-learner-joining"),
                closed(three().learner(4).silent(4), "a sick learner is no voter's business", "no-learner-joining"),
                closed(three().saysLearner(2), "a member says it is a learner", "no-learner-joining"),
                closed(three().alarm(2, "NOSPACE"), "an alarm stands", "no-alarm"),
                closed(three().alarm(9, "CORRUPT"), "an alarm of an unlisted member stands", "no-alarm"),
                closed(three().namesLeader(3, id(2)), "the others name two leaders", "one-leader"),
                closed(
                        three().namesLeader(2, id(9)).namesLeader(3, id(9)),
                        "the others name a removed leader",
                        "one-leader"),
                closed(ledByALearner, "the others name a learner as leader", "no-learner-joining one-leader"),
                open(three().namesLeader(1, id(2)), "the local member alone names another leader"),
                open(three().applied(3, COMMITTED - 1000), "a voter lags as far as is tolerated"),
                closed(three().applied(3, COMMITTED - 1001), "a voter lags further", "caught-up"),
                open(three().applied(1, 1), "the local member lags"));
    }

    private static Stream<Case> aroundTheQuorum() {
        SampleCluster five = SampleCluster.of(5).silent(2);
        return Stream.of(
                open(three().silent(1), "a dead local member, carried by the others"),
                open(three().readFails(1), "a sick local member, carried by the others"),
                open(three().notAsked(1), "a local member that was not asked"),
                closed(five, "one of five is dead: quorum, but no slack", "others-healthy caught-up"),
                closed(SampleCluster.of(5).silent(2).silent(3), "two of five are dead", SILENT),
                open(SampleCluster.of(4), "four voters: three carry"),
                closed(SampleCluster.of(4).silent(2), "four voters, one dead", SILENT),
                closed(
                        three().silent(2).learner(4).learner(5),
                        "learners make no quorum",
                        "no-learner-joining " + SILENT),
                closed(three().silent(2).allowOutage(), "allowing an outage changes nothing with three", SILENT));
    }

    private static Stream<Case> aroundAcceptedOutages() {
        SampleCluster learnerHere = three().learner(1).namesLeader(2, id(2)).namesLeader(3, id(2));
        return Stream.of(
                closed(SampleCluster.of(1), "a single member", "quorum-without-me"),
                open(SampleCluster.of(1).allowOutage(), "a single member, outage accepted"),
                closed(SampleCluster.of(2), "two members", "quorum-without-me"),
                open(SampleCluster.of(2).allowOutage(), "two members, outage accepted"),
                closed(SampleCluster.of(2).readFails(2).allowOutage(), "accepted, but the other one is sick", SICK),
                closed(
                        SampleCluster.of(1).unstarted(2, false).allowOutage(),
                        "two members, outage accepted, but the other one never joined",
                        "all-members-started one-leader " + SILENT),
                closed(learnerHere, "the local member is a learner beside two voters", "no-learner-joining"),
                closed(
                        SampleCluster.of(1).learner(1).allowOutage(),
                        "a list without any voter, outage accepted",
                        "quorum-without-me no-learner-joining"),
                closed(
                        SampleCluster.of(1).learner(2),
                        "a single voter and a learner",
                        "quorum-without-me no-learner-joining"));
    }

    private static Stream<Case> aroundLockAndRecord() {
        LockState late = new LockState.Held(Duration.ofSeconds(-1), Duration.ZERO);
        RecordState taken = new RecordState.TakenAway("op-1");
        RecordState other = new RecordState.Other("m2, restart op-2");
        return Stream.of(
                open(three().lock(new LockState.Held(LONG, LONG)), "the lock is held for exactly long enough"),
                closed(
                        three().lock(new LockState.Held(LONG.minusMillis(1), LONG)),
                        "the lock is held a millisecond too short",
                        "lock-held"),
                closed(three().lock(late), "the lock's deadline has passed", "lock-held"),
                open(three().lock(new LockState.Free()), "a dry run finds the lock free"),
                closed(three().lock(new LockState.HeldByOther("m2")), "another operation holds the lock", "lock-held"),
                open(three().record(new RecordState.Own("op-1")), "the record is our own"),
                closed(three().record(taken), "our own record was taken away", "no-other-disruption"),
                closed(three().record(other), "another member is down on purpose", "no-other-disruption"));
    }

    private static Stream<Case> aroundTheEndpoint() {
        Optional<ConfiguredMember> renamed = Optional.of(configured("new", Optional.of(id(1))));
        Optional<ConfiguredMember> another = Optional.of(configured("m2", Optional.of(id(1))));
        return Stream.of(
                open(three().expected(Optional.empty()), "a dry run is for no member in particular"),
                open(three().configured(Optional.empty()), "how etcd is configured is not known"),
                open(three().configured(renamed), "etcd was renamed and not restarted since"),
                closed(three().expected(Optional.of(id(2))), "the operation is for another member", "same-member"),
                closed(
                        three().expected(Optional.empty()).configured(another),
                        "the unit of this node runs another member",
                        "same-member"));
    }

    @Override
    List<GateView> judge(SampleCluster cluster, Set<GateId> overrides) {
        return Gate.check(StopGates.GATES, cluster.stop(), overrides);
    }

    @Override
    Stream<Case> cases() {
        return table();
    }

    @Test
    void onlyTheseGatesMayBeOverridden() {
        Set<GateId> soft = Set.of(GateId.NO_ALARM, GateId.NO_LEARNER_JOINING, GateId.CAUGHT_UP);
        SampleCluster everythingShut = SampleCluster.of(1)
                .unit(Optional.empty())
                .unstarted(2, true)
                .unstarted(3, false)
                .alarm(1, "NOSPACE")
                .listAge(LONG)
                .expected(Optional.of(id(2)))
                .lock(new LockState.Unknown("timed out"))
                .record(new RecordState.Unknown("timed out"));
        assertEquals(soft, Gate.overridable(StopGates.GATES));
        assertOverridden(soft, everythingShut, Set.of());
    }

    /** An operation that has written a record relies on it, so then its absence is a bad sign. */
    @Test
    void onlyAfterItWasWrittenAMissingRecordWasTakenAway() {
        RecordState own = new RecordState.Own("op-1");
        assertEquals(new RecordState.TakenAway("op-1"), new RecordState.None().onceWrittenBy("op-1"));
        assertEquals(own, own.onceWrittenBy("op-1"));
    }

    @Test
    void operatorsReadWhoIsMeantWhyAndWhatToDo() {
        assertSays(
                three().servedBy(id(9), FOREIGN),
                "cluster-reachable",
                "The local endpoint is served by member 8000000000000009 of cluster bad, but this agent belongs to"
                        + " cluster " + SampleCluster.CLUSTER.hex() + ", according to /state/members.json.",
                RollbackDetector.ACCEPT_COMMAND);
        assertSays(
                three().configured(Optional.of(configured("m2", Optional.empty()))),
                "same-member",
                "The member at the local endpoint is m1 (8000000000000001), but the unit of this node runs m2"
                        + " (8000000000000002): the gates judge the wrong member.",
                "ETCD_AGENT_ENDPOINT");
        assertSays(
                three().silent(2),
                "others-healthy",
                "m2 (8000000000000002) is unreachable: refused",
                "read etcd's log: journalctl -u etcd -n 50");
        assertSays(
                three().rolledBack(2),
                "others-healthy",
                "m2 (8000000000000002) was rolled back",
                "etcd-agentctl recover");
        assertSays(
                three().namesLeader(2, NONE).namesLeader(3, NONE),
                "one-leader",
                "The others do not agree on a leader: m2 (8000000000000002) names none, m3 (8000000000000003) names"
                        + " none.");
        assertSays(
                SampleCluster.of(2).allowOutage(),
                "quorum-without-me",
                "the operator accepted that a cluster of 2 has no quorum");
        assertSays(
                SampleCluster.of(2),
                "quorum-without-me",
                "2 of 2 voters needed: there is no quorum until this member is up again.",
                "--allow-outage");
        SampleCluster twoOfFiveLost = SampleCluster.of(5).silent(2).silent(3);
        assertSays(twoOfFiveLost, "quorum-without-me", "2 healthy without this member");
        assertSays(twoOfFiveLost, "quorum-without-me", "3 of 5 voters needed");
        assertSays(
                three().unit(Optional.empty()),
                "unit-known",
                "",
                "Check the unit on this node: systemctl status etcd-main.service");
    }
}
