package io.etcdagent.daemon.gates;

import static io.etcdagent.daemon.etcd.MemberId.NONE;
import static io.etcdagent.daemon.testing.ClusterFixture.COMMIT_INDEX;
import static io.etcdagent.daemon.testing.ClusterFixture.configured;
import static io.etcdagent.daemon.testing.ClusterFixture.id;
import static org.junit.jupiter.api.Assertions.assertEquals;

import io.etcdagent.daemon.cluster.RollbackDetector;
import io.etcdagent.daemon.etcd.ClusterId;
import io.etcdagent.daemon.gates.StopGates.LockState;
import io.etcdagent.daemon.gates.StopGates.RecordState;
import io.etcdagent.daemon.testing.ClusterFixture;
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

class StopGatesTest extends AbstractGatesTest {

    /** The gates that judge members. All of them are closed while the local member is not known. */
    private static final String MEMBER_GATES = "cluster-reachable all-members-started others-healthy quorum-without-me"
            + " no-learner-joining one-leader caught-up same-member";

    private static final String UNHEALTHY_GATES = "others-healthy quorum-without-me";
    private static final String UNREACHABLE_GATES = UNHEALTHY_GATES + " caught-up";
    private static final ClusterId OTHER_CLUSTER = new ClusterId(0xbad);
    private static final Duration TEN_SECONDS = Duration.ofSeconds(10);

    StopGatesTest() {
        super("unit-known cluster-reachable all-members-started others-healthy quorum-without-me no-alarm"
                + " no-learner-joining one-leader caught-up no-other-disruption lock-held same-member");
    }

    private static ClusterFixture three() {
        return ClusterFixture.of(3);
    }

    private static Optional<UnitState> unit(ActiveState state) {
        return Optional.of(ClusterFixture.unit(state, Optional.empty()));
    }

    /** Missing facts. Each must close a gate, or the gates would trust what nobody has seen. */
    static Stream<GateCase> missingEvidenceCases() {
        return Stream.of(
                failing(three().unit(Optional.empty()), "the unit's state is missing", "unit-known"),
                failing(
                        three().unit(unit(ActiveState.UNKNOWN)),
                        "the state is a word of a later systemd",
                        "unit-known"),
                failing(three().noMemberList(), "the member list is missing", MEMBER_GATES),
                failing(three().listAge(Duration.ofMillis(1)), "the member list is remembered", "cluster-reachable"),
                failing(three().local(Optional.empty()), "the local member is unknown", MEMBER_GATES),
                failing(three().notProbed(2), "another member was not asked", UNREACHABLE_GATES),
                failing(three().unreachable(2), "another member gave no status", UNREACHABLE_GATES),
                failing(three().readFails(2), "another member gave no linearizable read", UNHEALTHY_GATES),
                failing(three().reportsLeader(2, NONE), "another member knows no leader", "one-leader"),
                failing(three().applied(2, 0), "another member told no applied index", "caught-up"),
                failing(three().committed(10).applied(2, 0), "so did one of a young cluster", "caught-up"),
                failing(
                        three().reportsLeader(2, NONE).reportsLeader(3, NONE),
                        "no other one knows a leader",
                        "one-leader"),
                failing(three().alarmsUnavailable(), "the alarms are missing", "no-alarm"),
                failing(three().lock(new LockState.Unknown("timed out")), "the lock is unknown", "lock-held"),
                failing(
                        three().record(new RecordState.Unknown("timed out")),
                        "the disruption record is unknown",
                        "no-other-disruption"));
    }

    static Stream<GateCase> table() {
        return Stream.of(
                        missingEvidenceCases(),
                        clusterCases(),
                        quorumCases(),
                        outageCases(),
                        coordinationCases(),
                        endpointCases())
                .flatMap(cases -> cases);
    }

    private static Stream<GateCase> clusterCases() {
        ClusterFixture learnerAsLeader = three().learner(4)
                .reportsLeader(2, id(4))
                .reportsLeader(3, id(4))
                .reportsLeader(4, id(4));
        return Stream.of(
                passing(three(), "three healthy members"),
                passing(ClusterFixture.of(5), "five healthy members"),
                passing(three().unit(unit(ActiveState.FAILED)), "the unit failed"),
                failing(three().local(Optional.of(id(9))), "the local member was removed", MEMBER_GATES),
                failing(
                        three().inCluster(2, OTHER_CLUSTER),
                        "another runs in another cluster",
                        "cluster-reachable " + UNHEALTHY_GATES),
                failing(
                        three().inCluster(1, OTHER_CLUSTER),
                        "the local one runs in another cluster",
                        "cluster-reachable"),
                failing(
                        three().servedBy(id(9), OTHER_CLUSTER),
                        "one of another cluster answers here",
                        "cluster-reachable"),
                failing(
                        three().unreachable(1).unreachable(2).unreachable(3),
                        "nobody answers at all",
                        "cluster-reachable one-leader " + UNREACHABLE_GATES),
                failing(three().reportsMemberId(2, id(1)), "two members advertise the same URL", UNHEALTHY_GATES),
                failing(three().rolledBack(2), "another member went back in time and answers well", UNHEALTHY_GATES),
                failing(ClusterFixture.of(5).rolledBack(2), "one of five went back in time", "others-healthy"),
                passing(three().rolledBack(1), "the local member went back in time"),
                failing(
                        three().lostWrites("Writes are lost."),
                        "the cluster has lost writes, and all are well",
                        UNHEALTHY_GATES),
                failing(
                        three().unstarted(4, false),
                        "a voter has not joined",
                        "all-members-started " + UNREACHABLE_GATES),
                failing(
                        three().unstarted(4, true),
                        "a learner was added and has not joined",
                        "all-members-started no-learner-joining"),
                failing(three().learner(4), "a learner catches up", "no-learner-joining"),
                failing(
                        three().learner(4).unreachable(4),
                        "a sick learner is no voter's business",
                        "no-learner-joining"),
                failing(three().reportsLearner(2), "a member says it is a learner", "no-learner-joining"),
                failing(three().alarm(2, "NOSPACE"), "an alarm stands", "no-alarm"),
                failing(three().alarm(9, "CORRUPT"), "an alarm of an unlisted member stands", "no-alarm"),
                failing(three().reportsLeader(3, id(2)), "the others name two leaders", "one-leader"),
                failing(
                        three().reportsLeader(2, id(9)).reportsLeader(3, id(9)),
                        "the others name a removed leader",
                        "one-leader"),
                failing(learnerAsLeader, "the others name a learner as leader", "no-learner-joining one-leader"),
                passing(three().reportsLeader(1, id(2)), "the local member alone names another leader"),
                passing(three().applied(3, COMMIT_INDEX - 1000), "a voter lags as far as is tolerated"),
                failing(three().applied(3, COMMIT_INDEX - 1001), "a voter lags further", "caught-up"),
                passing(three().applied(1, 1), "the local member lags"));
    }

    private static Stream<GateCase> quorumCases() {
        ClusterFixture oneOfFiveDown = ClusterFixture.of(5).unreachable(2);
        return Stream.of(
                passing(three().unreachable(1), "a dead local member, carried by the others"),
                passing(three().readFails(1), "a sick local member, carried by the others"),
                passing(three().notProbed(1), "a local member that was not asked"),
                failing(oneOfFiveDown, "one of five is dead: quorum, but no slack", "others-healthy caught-up"),
                failing(ClusterFixture.of(5).unreachable(2).unreachable(3), "two of five are dead", UNREACHABLE_GATES),
                passing(ClusterFixture.of(4), "four voters: three carry"),
                failing(ClusterFixture.of(4).unreachable(2), "four voters, one dead", UNREACHABLE_GATES),
                failing(
                        three().unreachable(2).learner(4).learner(5),
                        "learners make no quorum",
                        "no-learner-joining " + UNREACHABLE_GATES),
                failing(
                        three().unreachable(2).allowOutage(),
                        "allowing an outage changes nothing with three",
                        UNREACHABLE_GATES));
    }

    private static Stream<GateCase> outageCases() {
        ClusterFixture localLearner = three().learner(1).reportsLeader(2, id(2)).reportsLeader(3, id(2));
        return Stream.of(
                failing(ClusterFixture.of(1), "a single member", "quorum-without-me"),
                passing(ClusterFixture.of(1).allowOutage(), "a single member, outage accepted"),
                failing(ClusterFixture.of(2), "two members", "quorum-without-me"),
                passing(ClusterFixture.of(2).allowOutage(), "two members, outage accepted"),
                failing(
                        ClusterFixture.of(2).readFails(2).allowOutage(),
                        "accepted, but the other one is sick",
                        UNHEALTHY_GATES),
                failing(
                        ClusterFixture.of(1).unstarted(2, false).allowOutage(),
                        "two members, outage accepted, but the other one never joined",
                        "all-members-started one-leader " + UNREACHABLE_GATES),
                failing(localLearner, "the local member is a learner beside two voters", "no-learner-joining"),
                failing(
                        ClusterFixture.of(1).learner(1).allowOutage(),
                        "a list without any voter, outage accepted",
                        "quorum-without-me no-learner-joining"),
                failing(
                        ClusterFixture.of(1).learner(2),
                        "a single voter and a learner",
                        "quorum-without-me no-learner-joining"));
    }

    private static Stream<GateCase> coordinationCases() {
        LockState expired = new LockState.Held(Duration.ofSeconds(-1), Duration.ZERO);
        RecordState removed = new RecordState.Removed("op-1");
        RecordState ownedByOther = new RecordState.OwnedByOther("m2, restart op-2");
        return Stream.of(
                passing(
                        three().lock(new LockState.Held(TEN_SECONDS, TEN_SECONDS)),
                        "the lock is held for exactly long enough"),
                failing(
                        three().lock(new LockState.Held(TEN_SECONDS.minusMillis(1), TEN_SECONDS)),
                        "the lock is held a millisecond too short",
                        "lock-held"),
                failing(three().lock(expired), "the lock's deadline has passed", "lock-held"),
                passing(three().lock(new LockState.Free()), "a dry run finds the lock free"),
                failing(three().lock(new LockState.HeldByOther("m2")), "another operation holds the lock", "lock-held"),
                passing(three().record(new RecordState.Owned("op-1")), "the record is our own"),
                failing(three().record(removed), "our own record was taken away", "no-other-disruption"),
                failing(three().record(ownedByOther), "another member is down on purpose", "no-other-disruption"));
    }

    private static Stream<GateCase> endpointCases() {
        Optional<ConfiguredMember> renamed = Optional.of(configured("new", Optional.of(id(1))));
        Optional<ConfiguredMember> otherMember = Optional.of(configured("m2", Optional.of(id(1))));
        return Stream.of(
                passing(three().expectedMember(Optional.empty()), "a dry run is for no member in particular"),
                passing(three().configured(Optional.empty()), "how etcd is configured is not known"),
                passing(three().configured(renamed), "etcd was renamed and not restarted since"),
                failing(
                        three().expectedMember(Optional.of(id(2))),
                        "the operation is for another member",
                        "same-member"),
                failing(
                        three().expectedMember(Optional.empty()).configured(otherMember),
                        "the unit of this node runs another member",
                        "same-member"));
    }

    @Override
    List<GateView> check(ClusterFixture cluster, Set<GateId> overrides) {
        return Gate.check(StopGates.GATES, cluster.stopContext(), overrides);
    }

    @Override
    Stream<GateCase> cases() {
        return table();
    }

    @Test
    void check_allOverridden_onlySoftGatesPass() {
        Set<GateId> soft = Set.of(GateId.NO_ALARM, GateId.NO_LEARNER_JOINING, GateId.CAUGHT_UP);
        ClusterFixture allFailing = ClusterFixture.of(1)
                .unit(Optional.empty())
                .unstarted(2, true)
                .unstarted(3, false)
                .alarm(1, "NOSPACE")
                .listAge(TEN_SECONDS)
                .expectedMember(Optional.of(id(2)))
                .lock(new LockState.Unknown("timed out"))
                .record(new RecordState.Unknown("timed out"));
        assertEquals(soft, Gate.overridable(StopGates.GATES));
        assertOverridden(soft, allFailing, Set.of());
    }

    /** An operation that has written a record relies on it, so then its absence is a bad sign. */
    @Test
    void expectWrittenBy_missingRecord_returnsRemoved() {
        RecordState owned = new RecordState.Owned("op-1");
        assertEquals(new RecordState.Removed("op-1"), new RecordState.None().expectWrittenBy("op-1"));
        assertEquals(owned, owned.expectWrittenBy("op-1"));
    }

    @Test
    void messages_nameMemberCauseAndNextStep() {
        assertMessages(
                three().servedBy(id(9), OTHER_CLUSTER),
                "cluster-reachable",
                "The local endpoint is served by member 8000000000000009 of cluster bad, but this agent belongs to"
                        + " cluster " + ClusterFixture.CLUSTER_ID.hex() + ", according to /state/members.json.",
                RollbackDetector.ACCEPT_COMMAND);
        assertMessages(
                three().configured(Optional.of(configured("m2", Optional.empty()))),
                "same-member",
                "The member at the local endpoint is m1 (8000000000000001), but the unit of this node runs m2"
                        + " (8000000000000002): the gates judge the wrong member.",
                "ETCD_AGENT_ENDPOINT");
        assertMessages(
                three().unreachable(2),
                "others-healthy",
                "m2 (8000000000000002) is unreachable: refused",
                "read etcd's log: journalctl -u etcd -n 50");
        assertMessages(
                three().rolledBack(2),
                "others-healthy",
                "m2 (8000000000000002) was rolled back",
                "etcd-agentctl recover");
        assertMessages(
                three().reportsLeader(2, NONE).reportsLeader(3, NONE),
                "one-leader",
                "The others do not agree on a leader: m2 (8000000000000002) names none, m3 (8000000000000003) names"
                        + " none.");
        assertMessages(
                ClusterFixture.of(2).allowOutage(),
                "quorum-without-me",
                "the operator accepted that a cluster of 2 has no quorum");
        assertMessages(
                ClusterFixture.of(2),
                "quorum-without-me",
                "2 of 2 voters needed: there is no quorum until this member is up again.",
                "--allow-outage");
        ClusterFixture twoOfFiveLost = ClusterFixture.of(5).unreachable(2).unreachable(3);
        assertMessages(twoOfFiveLost, "quorum-without-me", "2 healthy without this member");
        assertMessages(twoOfFiveLost, "quorum-without-me", "3 of 5 voters needed");
        assertMessages(
                three().unit(Optional.empty()),
                "unit-known",
                "",
                "Check the unit on this node: systemctl status etcd-main.service");
    }
}
