package io.etcdagent.daemon.gates;

import static io.etcdagent.daemon.testing.SampleCluster.configured;
import static io.etcdagent.daemon.testing.SampleCluster.id;
import static io.etcdagent.daemon.testing.SampleCluster.peerUrl;
import static org.junit.jupiter.api.Assertions.assertEquals;

import io.etcdagent.daemon.cluster.Liveness;
import io.etcdagent.daemon.etcd.ClusterId;
import io.etcdagent.daemon.etcd.MemberId;
import io.etcdagent.daemon.gates.RecoverGates.DataState;
import io.etcdagent.daemon.gates.RecoverGates.FailureCause;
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

class RecoverGatesTest extends GateTable {

    /** The gates that judge the other members. All of them are closed while the other members are not known. */
    private static final String OF_OTHERS = "member-dead quorum-without-me no-learner-joining one-leader";

    private static final String UNCLEAR = "member-identified " + OF_OTHERS;
    private static final String SICK = "quorum-without-me";
    private static final ClusterId FOREIGN = new ClusterId(0xbad);
    private static final long GIB = 1L << 30;
    private static final Duration LONG = Duration.ofSeconds(10);
    private static final DataState MOUNTED = new DataState.Immovable("/data is a mount point", "adapt");
    private static final FailureCause UNKNOWN = new FailureCause.Unknown("The log says nothing.");
    private static final FailureCause FULL =
            new FailureCause.NotRepairedByRecovery("no-space", "The disk is full.", "df -h");

    RecoverGatesTest() {
        super("unit-known cluster-reachable member-identified member-dead quorum-without-me"
                + " no-alarm no-learner-joining one-leader no-other-disruption lock-held join-settings"
                + " data-directory disk-space data-unusable");
    }

    private static SampleCluster lost() {
        return SampleCluster.lost(3);
    }

    private static Optional<UnitState> unit(ActiveState state, int restarts) {
        String subState = state == ActiveState.ACTIVE ? "running" : "dead";
        return Optional.of(
                new UnitState(state, subState, Optional.of("run-2"), Optional.empty(), 42, "exit-code", 2, restarts));
    }

    /** m1, according to etcd's settings. */
    private static Optional<ConfiguredMember> settings(Optional<MemberId> remembered, int url) {
        return Optional.of(configured("m1", remembered, peerUrl(url)));
    }

    private static DataState room(long free, long needed, long snapshotFree, long snapshotNeeded) {
        return new DataState.Movable("/data to /data.removed", free, needed, snapshotFree, snapshotNeeded);
    }

    /**
     * Missing facts. Each must close a gate, or the gates would trust what nobody has seen. The gates of the lock and
     * the record are the same as before a stop, so {@link StopGatesTest} has their other cases.
     */
    static Stream<Case> missingFacts() {
        Optional<ConfiguredMember> withoutUrl = Optional.of(configured("m1", Optional.of(id(1))));
        return Stream.of(
                closed(lost().unit(Optional.empty()), "the unit's state is missing", "unit-known member-dead"),
                closed(
                        lost().unit(Optional.of(SampleCluster.unit(ActiveState.UNKNOWN, Optional.empty()))),
                        "the unit's state is a word of a later systemd",
                        "unit-known"),
                closed(lost().noList(), "the member list is missing", "cluster-reachable " + UNCLEAR),
                closed(lost().listAge(Duration.ofMillis(1)), "the member list is remembered", "cluster-reachable"),
                closed(lost().configured(Optional.empty()), "how etcd is configured is not known", UNCLEAR),
                closed(lost().configured(withoutUrl), "etcd is configured without a peer URL", UNCLEAR),
                closed(lost().notAsked(3), "another member was not asked", SICK),
                closed(lost().silent(3), "another member gave no status", SICK),
                closed(lost().readFails(3), "another member gave no linearizable read", SICK),
                closed(lost().namesLeader(3, MemberId.NONE), "another member knows no leader", "one-leader"),
                closed(lost().alarmsUnread(), "the alarms are missing", "no-alarm"),
                closed(lost().lock(new LockState.Unknown("timed out")), "the lock is unknown", "lock-held"),
                closed(
                        lost().record(new RecordState.Unknown("timed out")),
                        "the disruption record is unknown",
                        "no-other-disruption"),
                closed(
                        lost().data(new DataState.Immovable("it is not known", "look")),
                        "where the data lies is unknown",
                        "data-directory disk-space"),
                closed(lost().cause(UNKNOWN), "why the member is dead is unknown", "data-unusable"));
    }

    static Stream<Case> table() {
        return Stream.of(missingFacts(), aroundTheMember(), aroundItsIdentity(), aroundTheOthers(), aroundItsHost())
                .flatMap(cases -> cases);
    }

    private static Stream<Case> aroundTheMember() {
        Optional<UnitState> down = unit(ActiveState.INACTIVE, 0);
        Optional<UnitState> running = unit(ActiveState.ACTIVE, 0);
        return Stream.of(
                open(lost(), "one of three is lost"),
                open(SampleCluster.lost(5), "one of five is lost"),
                open(lost().unit(down), "its unit is down"),
                open(lost().unit(unit(ActiveState.ACTIVE, 3)), "its unit is started again and again"),
                closed(
                        lost().silent(1, Liveness.ALIVE).unit(unit(ActiveState.ACTIVE, 3)),
                        "it was restarted once, and rejects the agent",
                        "member-dead"),
                closed(
                        lost().silent(1, Liveness.UNKNOWN).unit(unit(ActiveState.ACTIVE, 3)),
                        "it was restarted once, and cannot be reached",
                        "member-dead"),
                closed(lost().silent(1, Liveness.ALIVE).unit(down), "it listens, outside its unit", "member-dead"),
                open(lost().silent(1, Liveness.UNKNOWN).unit(down), "its unit is down, and a firewall drops packets"),
                closed(lost().alive(1), "it answers", "member-dead"),
                closed(lost().alive(1).unit(down), "it answers, although its unit is down", "member-dead"),
                closed(lost().unit(running), "it does not answer, and its etcd just runs", "member-dead"),
                closed(lost().removed(1).unit(running), "it was removed, and its etcd just runs", "member-dead"));
    }

    private static Stream<Case> aroundItsIdentity() {
        Optional<ConfiguredMember> neverHeard = settings(Optional.empty(), 1);
        return Stream.of(
                open(lost().removed(1), "it was taken off the list"),
                open(lost().removed(1).unstarted(1, true), "an earlier attempt added a learner"),
                open(lost().removed(1).unstarted(1, false), "an earlier attempt added a voter"),
                open(lost().configured(neverHeard), "the agent never heard it, and it is on the list"),
                closed(lost().removed(1).configured(neverHeard), "never heard, and on no list", UNCLEAR),
                closed(lost().configured(settings(Optional.of(id(1)), 9)), "it is listed with another URL", UNCLEAR),
                closed(lost().configured(settings(Optional.of(id(1)), 2)), "its URL is another member's", UNCLEAR));
    }

    private static Stream<Case> aroundTheOthers() {
        SampleCluster votedForByNobody = SampleCluster.lost(2).learner(3);
        return Stream.of(
                closed(lost().silent(3), "a second of three is dead", SICK),
                open(SampleCluster.lost(5).silent(3), "a second of five is dead"),
                open(SampleCluster.lost(5).removed(3), "the second of five has been removed"),
                open(SampleCluster.lost(7).silent(3).silent(4, Liveness.UNKNOWN), "three of seven are down"),
                closed(SampleCluster.lost(5).silent(3).silent(4), "three of five are dead", SICK),
                closed(SampleCluster.lost(4).silent(3), "two of four are dead", SICK),
                closed(SampleCluster.lost(5).silent(3).rolledBack(4), "of five, a third went back in time", SICK),
                closed(
                        lost().silent(2).silent(3).listAge(Duration.ofMinutes(5)),
                        "nobody answers",
                        "cluster-reachable one-leader " + SICK),
                closed(lost().rolledBack(3), "another member went back in time, too", SICK),
                open(SampleCluster.lost(5).rolledBack(3), "one of four others went back in time"),
                open(lost().rolledBack(1), "it is known of the dead one that it went back in time"),
                closed(lost().lostWrites("Writes are lost."), "the cluster has lost writes", SICK),
                closed(lost().inCluster(3, FOREIGN), "another member runs in another cluster", SICK),
                closed(lost().servedBy(id(9), FOREIGN), "one of another cluster answers here", "cluster-reachable"),
                closed(lost().answeredBy(3, id(2)), "another member answers at the URL of another", SICK),
                closed(lost().learner(4), "a learner catches up", "no-learner-joining"),
                closed(lost().unstarted(4, true), "a learner was added and has not joined", "no-learner-joining"),
                closed(lost().unstarted(4, false), "a voter has not joined", "no-learner-joining " + SICK),
                closed(
                        lost().removed(1).unstarted(1, false).silent(3),
                        "an earlier attempt added a voter, and no quorum stands without it",
                        SICK),
                closed(lost().alarm(2, "NOSPACE"), "an alarm stands", "no-alarm"),
                closed(lost().namesLeader(3, id(3)), "the others name two leaders", "one-leader"),
                closed(
                        lost().namesLeader(2, id(1)).namesLeader(3, id(1)),
                        "the others still name the dead one",
                        "one-leader"),
                closed(SampleCluster.lost(1), "a single member", "quorum-without-me one-leader"),
                closed(SampleCluster.lost(2), "two members", "quorum-without-me"),
                open(SampleCluster.lost(2).removed(1), "the other member is alone, as after a rebuild"),
                closed(
                        votedForByNobody,
                        "one voter and a learner: a learner gives no quorum",
                        "quorum-without-me no-learner-joining"));
    }

    private static Stream<Case> aroundItsHost() {
        return Stream.of(
                closed(lost().joinObstacle("it says new"), "the unit does not take how to join", "join-settings"),
                closed(lost().data(MOUNTED), "the data directory cannot be renamed", "data-directory disk-space"),
                open(lost().data(room(GIB, GIB, GIB, GIB)), "there is just room enough"),
                closed(lost().data(room(GIB - 1, GIB, GIB, GIB)), "one byte is missing for the data", "disk-space"),
                closed(lost().data(room(GIB, GIB, GIB - 1, GIB)), "one byte is missing for the snapshot", "disk-space"),
                closed(lost().cause(FULL), "something else is wrong with it", "data-unusable"));
    }

    @Override
    List<GateView> judge(SampleCluster cluster, Set<GateId> overrides) {
        return Gate.check(RecoverGates.GATES, cluster.recover(), overrides);
    }

    @Override
    Stream<Case> cases() {
        return table();
    }

    @Test
    void onlyWhatAHumanMayKnowBetterIsOverridden() {
        Set<GateId> soft = Set.of(GateId.NO_ALARM, GateId.DATA_UNUSABLE);
        SampleCluster shut = SampleCluster.lost(2)
                .alive(1)
                .unit(Optional.empty())
                .unstarted(4, true)
                .alarm(2, "NOSPACE")
                .listAge(LONG)
                .namesLeader(2, MemberId.NONE)
                .readFails(2)
                .lock(new LockState.Unknown("timed out"))
                .record(new RecordState.Unknown("timed out"))
                .joinObstacle("it says new")
                .data(MOUNTED)
                .cause(UNKNOWN);
        assertEquals(soft, Gate.overridable(RecoverGates.GATES));
        assertOverridden(soft, shut, Set.of(GateId.MEMBER_IDENTIFIED));
    }

    @Test
    void ofTheMemberOperatorsReadWhoItIsAndWhatWouldBecomeOfIt() {
        String m1 = "m1 (8000000000000001)";
        assertSays(lost(), "member-identified", "This node's member is " + m1 + "; it would be replaced.");
        assertSays(
                lost().removed(1),
                "member-identified",
                "This node's member 8000000000000001 has already been removed from the cluster; a new one would be"
                        + " added.");
        assertSays(
                lost().removed(1).unstarted(1, true),
                "member-identified",
                "as 8000000000000001, a learner that never joined");
        assertSays(
                lost().configured(settings(Optional.of(id(1)), 9)),
                "member-identified",
                "It is unclear which member belongs to this node: " + m1,
                "etcdctl member update 8000000000000001");
        assertSays(
                lost().alive(1),
                "member-dead",
                m1 + " is alive: it answers, and has applied " + SampleCluster.COMMITTED + " entries of the raft log.",
                "systemctl stop etcd-main.service");
        assertSays(
                lost().cause(FULL),
                "data-unusable",
                "Diagnosis no-space: The disk is full. Replacing the member would not fix that.",
                "df -h");
        assertSays(
                lost().cause(UNKNOWN),
                "data-unusable",
                "It is not known why this member is down: The log says nothing.",
                "--override data-unusable");
    }

    @Test
    void whereThereIsNoOtherCopyOperatorsReadWhatIsAtStake() {
        assertSays(
                SampleCluster.lost(1),
                "quorum-without-me",
                "This member is the whole cluster: there is no other copy of the data to recover it from.",
                "which loses every later write",
                "etcd-agentctl rebuild --backup FILE");
        assertSays(
                SampleCluster.lost(2),
                "quorum-without-me",
                "m2 (8000000000000002), has no quorum by itself",
                "on the host of the other one: etcd-agentctl rebuild");
        // That voter alone is the quorum that adds this node.
        assertSays(
                SampleCluster.lost(2).removed(1),
                "quorum-without-me",
                "The cluster has one voter, m2 (8000000000000002), as after a rebuild. With this node it has two, and"
                        + " needs both until a third one joins.");
    }

    @Test
    void ofTheOthersOperatorsReadWhoIsInTheWayAndWhatToDo() {
        String m3 = "m3 (8000000000000003)";
        assertSays(lost().silent(3), "quorum-without-me", m3 + " is unreachable: refused.", "etcd-agentctl diagnose");
        assertSays(lost().rolledBack(3), "quorum-without-me", m3 + " was rolled back");
        assertSays(
                lost().listAge(Duration.ofMinutes(5)),
                "cluster-reachable",
                "300 s ago",
                "no member can be removed or added",
                "etcd-agentctl diagnose");
        assertSays(
                SampleCluster.lost(5).silent(3).silent(4),
                "quorum-without-me",
                "2 healthy without this member (m2 (8000000000000002), m5 (8000000000000005)), 3 of 5 voters needed");
        SampleCluster foreign = lost().servedBy(id(9), FOREIGN);
        assertSays(foreign, "cluster-reachable", "of cluster bad");
        assertSays(foreign, "cluster-reachable", SampleCluster.CLUSTER.hex());
        assertSays(
                lost().unstarted(4, true),
                "no-learner-joining",
                "Still joining, or added but never started: (unstarted) (8000000000000004).",
                "etcd-agentctl diagnose");
    }

    @Test
    void ofThisHostOperatorsReadWhatIsMissing() {
        assertSays(
                lost().joinObstacle("its command line says new"),
                "join-settings",
                "This node's etcd cannot be told how to join: its command line says new.",
                "ETCD_INITIAL_CLUSTER_STATE");
        assertSays(
                lost().data(room(100L << 20, GIB, 9 * GIB, 2 * GIB)),
                "disk-space",
                "The new data needs 1.0 GiB next to the old, which is kept, and 100.0 MiB is free; the snapshot needs"
                        + " 2.0 GiB of 9.0 GiB.",
                "*.removed-*");
    }
}
