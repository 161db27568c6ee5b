package io.etcdagent.daemon.operation.gates;

import static io.etcdagent.daemon.etcd.model.MemberId.NONE;
import static io.etcdagent.daemon.testing.ClusterFixture.COMMIT_INDEX;
import static io.etcdagent.daemon.testing.ClusterFixture.configured;
import static io.etcdagent.daemon.testing.ClusterFixture.id;
import static org.junit.jupiter.api.Assertions.assertEquals;

import io.etcdagent.daemon.cluster.view.ConfiguredMember;
import io.etcdagent.daemon.cluster.view.Finding;
import io.etcdagent.daemon.cluster.view.Symptom;
import io.etcdagent.daemon.etcd.model.ClusterId;
import io.etcdagent.daemon.health.diagnosis.EvidenceFixture;
import io.etcdagent.daemon.host.systemd.UnitState;
import io.etcdagent.daemon.host.systemd.UnitState.ActiveState;
import io.etcdagent.daemon.operation.gates.StopGates.LockState;
import io.etcdagent.daemon.operation.gates.StopGates.RecordState;
import io.etcdagent.daemon.testing.ClusterFixture;
import io.etcdagent.protocol.GateId;
import io.etcdagent.protocol.GateView;
import io.etcdagent.protocol.NextStep;
import java.time.Duration;
import java.util.List;
import java.util.Optional;
import java.util.Set;
import java.util.stream.Collectors;
import java.util.stream.Stream;
import org.junit.jupiter.api.Test;

class StopGatesTest extends AbstractGatesTest {

    /** The gates that fail if the local member cannot be identified. */
    private static final String MEMBER_GATES = "cluster-reachable all-members-started others-healthy quorum-after-stop"
            + " no-learner-joining one-leader caught-up same-member";

    private static final String UNHEALTHY_GATES = "others-healthy quorum-after-stop";
    private static final String UNREACHABLE_GATES = UNHEALTHY_GATES + " caught-up";
    private static final ClusterId OTHER_CLUSTER = new ClusterId(0xbad);
    private static final Duration TEN_SECONDS = Duration.ofSeconds(10);

    StopGatesTest() {
        super("unit-state cluster-reachable all-members-started others-healthy quorum-after-stop no-alarm"
                + " no-learner-joining one-leader caught-up no-other-disruption lock-available same-member");
    }

    private static ClusterFixture threeMembers() {
        return ClusterFixture.of(3);
    }

    private static Optional<UnitState> unit(ActiveState state) {
        return Optional.of(ClusterFixture.unit(state, Optional.empty()));
    }

    /** Missing evidence must fail a gate. */
    static Stream<GateCase> missingEvidenceCases() {
        return Stream.of(
                failing(threeMembers().unit(Optional.empty()), "unit state unavailable", "unit-state"),
                failing(threeMembers().unit(unit(ActiveState.UNKNOWN)), "unrecognized unit state", "unit-state"),
                failing(threeMembers().noMemberList(), "no member list", MEMBER_GATES),
                failing(threeMembers().listAge(Duration.ofMillis(1)), "stale member list", "cluster-reachable"),
                failing(threeMembers().local(Optional.empty()), "local member ID unknown", MEMBER_GATES),
                failing(threeMembers().notProbed(2), "peer not probed", UNREACHABLE_GATES),
                failing(threeMembers().unreachable(2), "peer unreachable", UNREACHABLE_GATES),
                failing(threeMembers().readFails(2), "linearizable read fails on peer", UNHEALTHY_GATES),
                failing(threeMembers().reportsLeader(2, NONE), "peer has no leader", "one-leader"),
                failing(threeMembers().applied(2, 0), "peer reports no applied index", "caught-up"),
                failing(threeMembers().committed(10).applied(2, 0), "no applied index in a new cluster", "caught-up"),
                failing(
                        threeMembers().reportsLeader(2, NONE).reportsLeader(3, NONE),
                        "no peer has a leader",
                        "one-leader"),
                failing(threeMembers().alarmsUnavailable(), "alarms unavailable", "no-alarm"),
                failing(
                        threeMembers().lock(new LockState.Unknown("timed out")),
                        "lock state unknown",
                        "lock-available"),
                failing(
                        threeMembers().record(new RecordState.Unknown("timed out")),
                        "disruption record unknown",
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
        ClusterFixture learnerAsLeader = threeMembers()
                .learner(4)
                .reportsLeader(2, id(4))
                .reportsLeader(3, id(4))
                .reportsLeader(4, id(4));
        return Stream.of(
                passing(threeMembers(), "three healthy members"),
                passing(ClusterFixture.of(5), "five healthy members"),
                passing(threeMembers().unit(unit(ActiveState.FAILED)), "unit failed"),
                failing(threeMembers().local(Optional.of(id(9))), "local member removed", MEMBER_GATES),
                failing(
                        threeMembers().inCluster(2, OTHER_CLUSTER),
                        "peer in another cluster",
                        "cluster-reachable " + UNHEALTHY_GATES),
                failing(
                        threeMembers().inCluster(1, OTHER_CLUSTER),
                        "local member in another cluster",
                        "cluster-reachable"),
                failing(
                        threeMembers().servedBy(id(9), OTHER_CLUSTER),
                        "local endpoint served by another cluster",
                        "cluster-reachable"),
                failing(
                        threeMembers().unreachable(1).unreachable(2).unreachable(3),
                        "no member responds",
                        "cluster-reachable one-leader " + UNREACHABLE_GATES),
                failing(
                        threeMembers().reportsMemberId(2, id(1)),
                        "two members advertise the same URL",
                        UNHEALTHY_GATES),
                failing(threeMembers().rolledBack(2), "responding peer rolled back", UNHEALTHY_GATES),
                failing(ClusterFixture.of(5).rolledBack(2), "one of five rolled back", "others-healthy"),
                passing(threeMembers().rolledBack(1), "local member rolled back"),
                failing(
                        threeMembers().finding(Finding.of(Symptom.FILES_REPLACED, id(2))),
                        "peer has lost its files",
                        "others-healthy"),
                failing(
                        threeMembers().finding(Finding.of(Symptom.WAL_UNUSABLE, id(2))),
                        "peer's WAL is damaged",
                        "others-healthy"),
                passing(
                        threeMembers()
                                .finding(Finding.of(Symptom.WAL_UNUSABLE, id(1)))
                                .finding(Finding.of(Symptom.FILES_REPLACED, id(2))),
                        "both need to be replaced"),
                failing(threeMembers().lostWrites("Writes are lost."), "cluster lost writes", UNHEALTHY_GATES),
                failing(
                        threeMembers().unstarted(4, false),
                        "unstarted voter",
                        "all-members-started " + UNREACHABLE_GATES),
                failing(
                        threeMembers().unstarted(4, true),
                        "unstarted learner",
                        "all-members-started no-learner-joining"),
                failing(threeMembers().learner(4).applied(4, 1), "learner catching up", "no-learner-joining"),
                passing(threeMembers().learner(4), "standby learner"),
                failing(threeMembers().learner(4).unreachable(4), "unreachable learner", "no-learner-joining"),
                failing(threeMembers().reportsLearner(2), "peer reports being a learner", "no-learner-joining"),
                failing(threeMembers().alarm(2, "NOSPACE"), "alarm active", "no-alarm"),
                failing(threeMembers().alarm(9, "CORRUPT"), "alarm of an unlisted member", "no-alarm"),
                failing(threeMembers().reportsLeader(3, id(2)), "peers disagree on the leader", "one-leader"),
                failing(
                        threeMembers().reportsLeader(2, id(9)).reportsLeader(3, id(9)),
                        "peers report an unlisted leader",
                        "one-leader"),
                failing(learnerAsLeader, "peers report a learner as leader", "one-leader"),
                passing(threeMembers().reportsLeader(1, id(2)), "only the local member reports another leader"),
                passing(threeMembers().applied(3, COMMIT_INDEX - 1000), "voter lag at the limit"),
                failing(threeMembers().applied(3, COMMIT_INDEX - 1001), "voter lag above the limit", "caught-up"),
                passing(threeMembers().applied(1, 1), "local member lags"));
    }

    private static Stream<GateCase> quorumCases() {
        ClusterFixture oneOfFiveDown = ClusterFixture.of(5).unreachable(2);
        return Stream.of(
                passing(threeMembers().unreachable(1), "local member down"),
                passing(threeMembers().readFails(1), "local member unhealthy"),
                passing(threeMembers().notProbed(1), "local member not probed"),
                failing(oneOfFiveDown, "one of five down", "others-healthy caught-up"),
                failing(ClusterFixture.of(5).unreachable(2).unreachable(3), "two of five down", UNREACHABLE_GATES),
                passing(ClusterFixture.of(4), "four healthy voters"),
                failing(ClusterFixture.of(4).unreachable(2), "one of four down", UNREACHABLE_GATES),
                failing(threeMembers().disconnected(2, 3, 2), "followers separated", UNHEALTHY_GATES),
                failing(threeMembers().disconnected(2, 3, 1), "followers may be separated", UNHEALTHY_GATES),
                passing(ClusterFixture.withLeader(3, 2).disconnected(1, 3, 2), "local follower separated"),
                passing(ClusterFixture.of(5).disconnected(2, 3, 2), "two of four followers separated"),
                failing(
                        ClusterFixture.of(5).disconnected(2, 3, 2).disconnected(4, 5, 2),
                        "any new leader would cut off a follower",
                        "others-healthy"),
                failing(
                        threeMembers().unreachable(2).learner(4).learner(5),
                        "learners do not count toward the quorum",
                        UNREACHABLE_GATES),
                failing(
                        threeMembers().unreachable(2).allowOutage(),
                        "one of three down, outage accepted",
                        UNREACHABLE_GATES));
    }

    @Test
    void othersHealthy_voterAbsent_suggestsReplacementAndRemoval() {
        assertEquals(
                List.of("etcd-agentctl health"), nextCommands(threeMembers().unreachable(3)));
        assertEquals(
                List.of(
                        "etcd-agentctl health",
                        "etcd-agentctl join http://127.0.0.2:2379 --replace 8000000000000003",
                        "etcd-agentctl remove 8000000000000003"),
                nextCommands(threeMembers().absent(3)));
    }

    private static List<String> nextCommands(ClusterFixture cluster) {
        return EvidenceFixture.planFor(cluster).stream().map(NextStep::command).toList();
    }

    private static Stream<GateCase> outageCases() {
        ClusterFixture localLearner =
                threeMembers().learner(1).reportsLeader(2, id(2)).reportsLeader(3, id(2));
        return Stream.of(
                failing(ClusterFixture.of(1), "single member", "quorum-after-stop"),
                passing(ClusterFixture.of(1).allowOutage(), "single member, outage accepted"),
                failing(ClusterFixture.of(2), "two members", "quorum-after-stop"),
                passing(ClusterFixture.of(2).allowOutage(), "two members, outage accepted"),
                failing(
                        ClusterFixture.of(2).readFails(2).allowOutage(),
                        "two members, outage accepted, peer unhealthy",
                        UNHEALTHY_GATES),
                failing(
                        ClusterFixture.of(1).unstarted(2, false).allowOutage(),
                        "two members, outage accepted, peer unstarted",
                        "all-members-started one-leader " + UNREACHABLE_GATES),
                passing(localLearner, "local learner and two voters"),
                failing(
                        ClusterFixture.of(1).learner(1).allowOutage(),
                        "no voters, outage accepted",
                        "quorum-after-stop"),
                failing(ClusterFixture.of(1).learner(2), "one voter and one learner", "quorum-after-stop"));
    }

    private static Stream<GateCase> coordinationCases() {
        LockState expired = new LockState.Held(Duration.ofSeconds(-1), Duration.ZERO);
        RecordState removed = new RecordState.Removed();
        RecordState ownedByOther = new RecordState.OwnedByOther("m2, restart op-2");
        return Stream.of(
                passing(
                        threeMembers().lock(new LockState.Held(TEN_SECONDS, TEN_SECONDS)),
                        "lock valid exactly long enough"),
                failing(
                        threeMembers().lock(new LockState.Held(TEN_SECONDS.minusMillis(1), TEN_SECONDS)),
                        "lock validity 1 ms too short",
                        "lock-available"),
                failing(threeMembers().lock(expired), "lock expired", "lock-available"),
                passing(threeMembers().lock(new LockState.Free()), "lock free in a dry run"),
                failing(
                        threeMembers().lock(new LockState.HeldByOther("m2")),
                        "lock held by another operation",
                        "lock-available"),
                passing(threeMembers().record(new RecordState.Owned("op-1")), "record owned by this operation"),
                failing(threeMembers().record(removed), "record removed externally", "no-other-disruption"),
                failing(threeMembers().record(ownedByOther), "peer down for maintenance", "no-other-disruption"));
    }

    private static Stream<GateCase> endpointCases() {
        Optional<ConfiguredMember> renamed = Optional.of(configured("new", Optional.of(id(1))));
        Optional<ConfiguredMember> otherMember = Optional.of(configured("m2", Optional.of(id(1))));
        return Stream.of(
                passing(threeMembers().expectedMember(Optional.empty()), "dry run without an expected member"),
                passing(threeMembers().configured(Optional.empty()), "settings unavailable"),
                passing(threeMembers().configured(renamed), "renamed but not restarted"),
                failing(
                        threeMembers().expectedMember(Optional.of(id(2))),
                        "operation requested for another member",
                        "same-member"),
                failing(
                        threeMembers().expectedMember(Optional.empty()).configured(otherMember),
                        "local unit runs another member",
                        "same-member"));
    }

    @Override
    protected List<GateView> check(ClusterFixture cluster, Set<GateId> overrides) {
        return Gate.check(StopGates.GATES, cluster.stopContext(), overrides);
    }

    @Override
    protected Stream<GateCase> cases() {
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
        assertEquals(
                soft,
                StopGates.GATES.stream()
                        .filter(gate -> !gate.hard())
                        .map(Gate::id)
                        .collect(Collectors.toSet()));
        assertOverridden(soft, allFailing, Set.of());
    }

    @Test
    void rootCauses_unreachablePeer_omitCaughtUp() {
        assertRootCauses(threeMembers().unreachable(3), GateId.OTHERS_HEALTHY, GateId.QUORUM_AFTER_STOP);
    }

    @Test
    void rootCauses_unreachableAndLaggingPeers_keepCaughtUp() {
        ClusterFixture cluster = ClusterFixture.of(5).unreachable(2).applied(3, COMMIT_INDEX - 1001);

        assertRootCauses(cluster, GateId.OTHERS_HEALTHY, GateId.CAUGHT_UP);
    }

    @Test
    void rootCauses_unreachableCluster_omitDisruptionRecord() {
        RecordState record = new RecordState.OwnedByOther("m2, restart op-2");

        assertRootCauses(threeMembers().noMemberList().record(record), GateId.CLUSTER_REACHABLE);
        assertRootCauses(threeMembers().record(record), GateId.NO_OTHER_DISRUPTION);
    }

    @Test
    void rootCauses_noMemberList_omitMemberGates() {
        assertRootCauses(threeMembers().noMemberList(), GateId.CLUSTER_REACHABLE);
    }

    @Test
    void messages_nameMemberCauseAndNextStep() {
        assertMessages(
                threeMembers().servedBy(id(9), OTHER_CLUSTER),
                GateId.CLUSTER_REACHABLE,
                "The local endpoint is served by member 8000000000000009 of cluster bad, but this agent belongs to"
                        + " cluster " + ClusterFixture.CLUSTER_ID.hex() + " (recorded in /state/members.json).");
        assertMessages(
                threeMembers().configured(Optional.of(configured("m2", Optional.empty()))),
                GateId.SAME_MEMBER,
                "The member at the local endpoint is m1, but the local unit runs m2, so the safety checks would apply to the wrong member.",
                "ETCD_AGENT_ENDPOINT");
        assertMessages(threeMembers().unreachable(2), GateId.OTHERS_HEALTHY, "m2 is unreachable: refused");
        assertMessages(threeMembers().rolledBack(2), GateId.OTHERS_HEALTHY, "m2 was rolled back");
        assertMessages(
                threeMembers().reportsLeader(2, NONE).reportsLeader(3, NONE),
                GateId.ONE_LEADER,
                "m2, m3 have no leader.");
        assertMessages(ClusterFixture.of(2).allowOutage(), GateId.QUORUM_AFTER_STOP, "The operator accepted an outage");
        assertMessages(
                ClusterFixture.of(2),
                GateId.QUORUM_AFTER_STOP,
                "2 are required. The cluster would be unavailable until this member is back.",
                "an outage cannot be avoided");
        ClusterFixture twoOfFiveLost = ClusterFixture.of(5).unreachable(2).unreachable(3);
        assertMessages(twoOfFiveLost, GateId.QUORUM_AFTER_STOP, "Only 2 healthy voters would remain; 3 are required.");
        assertMessages(
                threeMembers().unit(Optional.empty()), GateId.UNIT_STATE, "", "systemctl status etcd-main.service");
    }
}
