package io.etcdagent.daemon.gates;

import static io.etcdagent.daemon.testing.ClusterFixture.configured;
import static io.etcdagent.daemon.testing.ClusterFixture.id;
import static io.etcdagent.daemon.testing.ClusterFixture.peerUrl;
import static org.junit.jupiter.api.Assertions.assertEquals;

import io.etcdagent.daemon.cluster.Liveness;
import io.etcdagent.daemon.etcd.ClusterId;
import io.etcdagent.daemon.etcd.MemberId;
import io.etcdagent.daemon.gates.RecoverGates.DataState;
import io.etcdagent.daemon.gates.RecoverGates.FailureCause;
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

class RecoverGatesTest extends AbstractGatesTest {

    /** The gates that judge the other members. All of them are closed while the other members are not known. */
    private static final String PEER_GATES = "member-dead quorum-without-me no-learner-joining one-leader";

    private static final String UNIDENTIFIED_GATES = "member-identified " + PEER_GATES;
    private static final String QUORUM_GATE = "quorum-without-me";
    private static final ClusterId OTHER_CLUSTER = new ClusterId(0xbad);
    private static final long GIB = 1L << 30;
    private static final Duration STALE_AGE = Duration.ofSeconds(10);
    private static final DataState MOUNT_POINT = new DataState.Immovable("/data is a mount point", "adapt");
    private static final FailureCause UNKNOWN_CAUSE = new FailureCause.Unknown("The log says nothing.");
    private static final FailureCause DISK_FULL =
            new FailureCause.NotRepairedByRecovery("no-space", "The disk is full.", "df -h");

    RecoverGatesTest() {
        super("unit-known cluster-reachable member-identified member-dead quorum-without-me"
                + " no-alarm no-learner-joining one-leader no-other-disruption lock-held join-settings"
                + " data-directory disk-space data-unusable");
    }

    private static ClusterFixture lost() {
        return ClusterFixture.withFailedLocalMember(3);
    }

    private static Optional<UnitState> unit(ActiveState state, int restarts) {
        String subState = state == ActiveState.ACTIVE ? "running" : "dead";
        return Optional.of(
                new UnitState(state, subState, Optional.of("run-2"), Optional.empty(), 42, "exit-code", 2, restarts));
    }

    /** m1, according to etcd's settings. */
    private static Optional<ConfiguredMember> settings(Optional<MemberId> lastKnownId, int url) {
        return Optional.of(configured("m1", lastKnownId, peerUrl(url)));
    }

    private static DataState movableData(long free, long required, long snapshotFree, long snapshotRequired) {
        return new DataState.Movable("/data to /data.removed", free, required, snapshotFree, snapshotRequired);
    }

    /**
     * Missing facts. Each must close a gate, or the gates would trust what nobody has seen. The gates of the lock and
     * the record are the same as before a stop, so {@link StopGatesTest} has their other cases.
     */
    static Stream<GateCase> missingEvidenceCases() {
        Optional<ConfiguredMember> withoutUrl = Optional.of(configured("m1", Optional.of(id(1))));
        return Stream.of(
                failing(lost().unit(Optional.empty()), "the unit's state is missing", "unit-known member-dead"),
                failing(
                        lost().unit(Optional.of(ClusterFixture.unit(ActiveState.UNKNOWN, Optional.empty()))),
                        "the unit's state is a word of a later systemd",
                        "unit-known"),
                failing(lost().noMemberList(), "the member list is missing", "cluster-reachable " + UNIDENTIFIED_GATES),
                failing(lost().listAge(Duration.ofMillis(1)), "the member list is remembered", "cluster-reachable"),
                failing(lost().configured(Optional.empty()), "how etcd is configured is not known", UNIDENTIFIED_GATES),
                failing(lost().configured(withoutUrl), "etcd is configured without a peer URL", UNIDENTIFIED_GATES),
                failing(lost().notProbed(3), "another member was not asked", QUORUM_GATE),
                failing(lost().unreachable(3), "another member gave no status", QUORUM_GATE),
                failing(lost().readFails(3), "another member gave no linearizable read", QUORUM_GATE),
                failing(lost().reportsLeader(3, MemberId.NONE), "another member knows no leader", "one-leader"),
                failing(lost().alarmsUnavailable(), "the alarms are missing", "no-alarm"),
                failing(lost().lock(new LockState.Unknown("timed out")), "the lock is unknown", "lock-held"),
                failing(
                        lost().record(new RecordState.Unknown("timed out")),
                        "the disruption record is unknown",
                        "no-other-disruption"),
                failing(
                        lost().data(new DataState.Immovable("it is not known", "look")),
                        "where the data lies is unknown",
                        "data-directory disk-space"),
                failing(lost().cause(UNKNOWN_CAUSE), "why the member is dead is unknown", "data-unusable"));
    }

    static Stream<GateCase> table() {
        return Stream.of(missingEvidenceCases(), localMemberCases(), identityCases(), peerCases(), hostCases())
                .flatMap(cases -> cases);
    }

    private static Stream<GateCase> localMemberCases() {
        Optional<UnitState> down = unit(ActiveState.INACTIVE, 0);
        Optional<UnitState> running = unit(ActiveState.ACTIVE, 0);
        return Stream.of(
                passing(lost(), "one of three is lost"),
                passing(ClusterFixture.withFailedLocalMember(5), "one of five is lost"),
                passing(lost().unit(down), "its unit is down"),
                passing(lost().unit(unit(ActiveState.ACTIVE, 3)), "its unit is started again and again"),
                failing(
                        lost().unreachable(1, Liveness.ALIVE).unit(unit(ActiveState.ACTIVE, 3)),
                        "it was restarted once, and rejects the agent",
                        "member-dead"),
                failing(
                        lost().unreachable(1, Liveness.UNKNOWN).unit(unit(ActiveState.ACTIVE, 3)),
                        "it was restarted once, and cannot be reached",
                        "member-dead"),
                failing(
                        lost().unreachable(1, Liveness.ALIVE).unit(down),
                        "it listens, outside its unit",
                        "member-dead"),
                passing(
                        lost().unreachable(1, Liveness.UNKNOWN).unit(down),
                        "its unit is down, and a firewall drops packets"),
                failing(lost().reachable(1), "it answers", "member-dead"),
                failing(lost().reachable(1).unit(down), "it answers, although its unit is down", "member-dead"),
                failing(lost().unit(running), "it does not answer, and its etcd just runs", "member-dead"),
                failing(lost().removed(1).unit(running), "it was removed, and its etcd just runs", "member-dead"));
    }

    private static Stream<GateCase> identityCases() {
        Optional<ConfiguredMember> withoutId = settings(Optional.empty(), 1);
        return Stream.of(
                passing(lost().removed(1), "it was taken off the list"),
                passing(lost().removed(1).unstarted(1, true), "an earlier attempt added a learner"),
                passing(lost().removed(1).unstarted(1, false), "an earlier attempt added a voter"),
                passing(lost().configured(withoutId), "the agent never heard it, and it is on the list"),
                failing(lost().removed(1).configured(withoutId), "never heard, and on no list", UNIDENTIFIED_GATES),
                failing(
                        lost().configured(settings(Optional.of(id(1)), 9)),
                        "it is listed with another URL",
                        UNIDENTIFIED_GATES),
                failing(
                        lost().configured(settings(Optional.of(id(1)), 2)),
                        "its URL is another member's",
                        UNIDENTIFIED_GATES));
    }

    private static Stream<GateCase> peerCases() {
        ClusterFixture voterAndLearner = ClusterFixture.withFailedLocalMember(2).learner(3);
        return Stream.of(
                failing(lost().unreachable(3), "a second of three is dead", QUORUM_GATE),
                passing(ClusterFixture.withFailedLocalMember(5).unreachable(3), "a second of five is dead"),
                passing(ClusterFixture.withFailedLocalMember(5).removed(3), "the second of five has been removed"),
                passing(
                        ClusterFixture.withFailedLocalMember(7).unreachable(3).unreachable(4, Liveness.UNKNOWN),
                        "three of seven are down"),
                failing(
                        ClusterFixture.withFailedLocalMember(5).unreachable(3).unreachable(4),
                        "three of five are dead",
                        QUORUM_GATE),
                failing(ClusterFixture.withFailedLocalMember(4).unreachable(3), "two of four are dead", QUORUM_GATE),
                failing(
                        ClusterFixture.withFailedLocalMember(5).unreachable(3).rolledBack(4),
                        "of five, a third went back in time",
                        QUORUM_GATE),
                failing(
                        lost().unreachable(2).unreachable(3).listAge(Duration.ofMinutes(5)),
                        "nobody answers",
                        "cluster-reachable one-leader " + QUORUM_GATE),
                failing(lost().rolledBack(3), "another member went back in time, too", QUORUM_GATE),
                passing(ClusterFixture.withFailedLocalMember(5).rolledBack(3), "one of four others went back in time"),
                passing(lost().rolledBack(1), "it is known of the dead one that it went back in time"),
                failing(lost().lostWrites("Writes are lost."), "the cluster has lost writes", QUORUM_GATE),
                failing(lost().inCluster(3, OTHER_CLUSTER), "another member runs in another cluster", QUORUM_GATE),
                failing(
                        lost().servedBy(id(9), OTHER_CLUSTER),
                        "one of another cluster answers here",
                        "cluster-reachable"),
                failing(lost().reportsMemberId(3, id(2)), "another member answers at the URL of another", QUORUM_GATE),
                failing(lost().learner(4), "a learner catches up", "no-learner-joining"),
                failing(lost().unstarted(4, true), "a learner was added and has not joined", "no-learner-joining"),
                failing(lost().unstarted(4, false), "a voter has not joined", "no-learner-joining " + QUORUM_GATE),
                failing(
                        lost().removed(1).unstarted(1, false).unreachable(3),
                        "an earlier attempt added a voter, and no quorum stands without it",
                        QUORUM_GATE),
                failing(lost().alarm(2, "NOSPACE"), "an alarm stands", "no-alarm"),
                failing(lost().reportsLeader(3, id(3)), "the others name two leaders", "one-leader"),
                failing(
                        lost().reportsLeader(2, id(1)).reportsLeader(3, id(1)),
                        "the others still name the dead one",
                        "one-leader"),
                failing(ClusterFixture.withFailedLocalMember(1), "a single member", "quorum-without-me one-leader"),
                failing(ClusterFixture.withFailedLocalMember(2), "two members", "quorum-without-me"),
                passing(
                        ClusterFixture.withFailedLocalMember(2).removed(1),
                        "the other member is alone, as after a rebuild"),
                failing(
                        voterAndLearner,
                        "one voter and a learner: a learner gives no quorum",
                        "quorum-without-me no-learner-joining"));
    }

    private static Stream<GateCase> hostCases() {
        return Stream.of(
                failing(lost().joinBlocker("it says new"), "the unit does not take how to join", "join-settings"),
                failing(lost().data(MOUNT_POINT), "the data directory cannot be renamed", "data-directory disk-space"),
                passing(lost().data(movableData(GIB, GIB, GIB, GIB)), "there is just room enough"),
                failing(
                        lost().data(movableData(GIB - 1, GIB, GIB, GIB)),
                        "one byte is missing for the data",
                        "disk-space"),
                failing(
                        lost().data(movableData(GIB, GIB, GIB - 1, GIB)),
                        "one byte is missing for the snapshot",
                        "disk-space"),
                failing(lost().cause(DISK_FULL), "something else is wrong with it", "data-unusable"));
    }

    @Override
    List<GateView> check(ClusterFixture cluster, Set<GateId> overrides) {
        return Gate.check(RecoverGates.GATES, cluster.recoverContext(), overrides);
    }

    @Override
    Stream<GateCase> cases() {
        return table();
    }

    @Test
    void check_allOverridden_onlySoftGatesPass() {
        Set<GateId> soft = Set.of(GateId.NO_ALARM, GateId.DATA_UNUSABLE);
        ClusterFixture allFailing = ClusterFixture.withFailedLocalMember(2)
                .reachable(1)
                .unit(Optional.empty())
                .unstarted(4, true)
                .alarm(2, "NOSPACE")
                .listAge(STALE_AGE)
                .reportsLeader(2, MemberId.NONE)
                .readFails(2)
                .lock(new LockState.Unknown("timed out"))
                .record(new RecordState.Unknown("timed out"))
                .joinBlocker("it says new")
                .data(MOUNT_POINT)
                .cause(UNKNOWN_CAUSE);
        assertEquals(soft, Gate.overridable(RecoverGates.GATES));
        assertOverridden(soft, allFailing, Set.of(GateId.MEMBER_IDENTIFIED));
    }

    @Test
    void messages_describeLocalMember() {
        String m1 = "m1 (8000000000000001)";
        assertMessages(lost(), "member-identified", "This node's member is " + m1 + "; it would be replaced.");
        assertMessages(
                lost().removed(1),
                "member-identified",
                "This node's member 8000000000000001 has already been removed from the cluster; a new one would be"
                        + " added.");
        assertMessages(
                lost().removed(1).unstarted(1, true),
                "member-identified",
                "as 8000000000000001, a learner that never joined");
        assertMessages(
                lost().configured(settings(Optional.of(id(1)), 9)),
                "member-identified",
                "It is unclear which member belongs to this node: " + m1,
                "etcdctl member update 8000000000000001");
        assertMessages(
                lost().reachable(1),
                "member-dead",
                m1 + " is alive: it answers, and has applied " + ClusterFixture.COMMIT_INDEX
                        + " entries of the raft log.",
                "systemctl stop etcd-main.service");
        assertMessages(
                lost().cause(DISK_FULL),
                "data-unusable",
                "Diagnosis no-space: The disk is full. Replacing the member would not fix that.",
                "df -h");
        assertMessages(
                lost().cause(UNKNOWN_CAUSE),
                "data-unusable",
                "It is not known why this member is down: The log says nothing.",
                "--override data-unusable");
    }

    @Test
    void messages_smallCluster_describeDataLossRisk() {
        assertMessages(
                ClusterFixture.withFailedLocalMember(1),
                "quorum-without-me",
                "This member is the whole cluster: there is no other copy of the data to recover it from.",
                "which loses every later write",
                "etcd-agentctl rebuild --backup FILE");
        assertMessages(
                ClusterFixture.withFailedLocalMember(2),
                "quorum-without-me",
                "m2 (8000000000000002), has no quorum by itself",
                "on the host of the other one: etcd-agentctl rebuild");
        // That voter alone is the quorum that adds this node.
        assertMessages(
                ClusterFixture.withFailedLocalMember(2).removed(1),
                "quorum-without-me",
                "The cluster has one voter, m2 (8000000000000002), as after a rebuild. With this node it has two, and"
                        + " needs both until a third one joins.");
    }

    @Test
    void messages_describeBlockingPeers() {
        String m3 = "m3 (8000000000000003)";
        assertMessages(
                lost().unreachable(3), "quorum-without-me", m3 + " is unreachable: refused.", "etcd-agentctl diagnose");
        assertMessages(lost().rolledBack(3), "quorum-without-me", m3 + " was rolled back");
        assertMessages(
                lost().listAge(Duration.ofMinutes(5)),
                "cluster-reachable",
                "300 s ago",
                "no member can be removed or added",
                "etcd-agentctl diagnose");
        assertMessages(
                ClusterFixture.withFailedLocalMember(5).unreachable(3).unreachable(4),
                "quorum-without-me",
                "2 healthy without this member (m2 (8000000000000002), m5 (8000000000000005)), 3 of 5 voters needed");
        ClusterFixture otherCluster = lost().servedBy(id(9), OTHER_CLUSTER);
        assertMessages(otherCluster, "cluster-reachable", "of cluster bad");
        assertMessages(otherCluster, "cluster-reachable", ClusterFixture.CLUSTER_ID.hex());
        assertMessages(
                lost().unstarted(4, true),
                "no-learner-joining",
                "Still joining, or added but never started: (unstarted) (8000000000000004).",
                "etcd-agentctl diagnose");
    }

    @Test
    void messages_describeHostProblems() {
        assertMessages(
                lost().joinBlocker("its command line says new"),
                "join-settings",
                "This node's etcd cannot be told how to join: its command line says new.",
                "ETCD_INITIAL_CLUSTER_STATE");
        assertMessages(
                lost().data(movableData(100L << 20, GIB, 9 * GIB, 2 * GIB)),
                "disk-space",
                "The new data needs 1.0 GiB next to the old, which is kept, and 100.0 MiB is free; the snapshot needs"
                        + " 2.0 GiB of 9.0 GiB.",
                "*.removed-*");
    }
}
