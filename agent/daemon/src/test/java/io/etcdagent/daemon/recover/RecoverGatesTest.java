package io.etcdagent.daemon.recover;

import static io.etcdagent.daemon.testing.ClusterFixture.configured;
import static io.etcdagent.daemon.testing.ClusterFixture.id;
import static io.etcdagent.daemon.testing.ClusterFixture.peerUrl;
import static org.junit.jupiter.api.Assertions.assertEquals;

import io.etcdagent.daemon.cluster.view.ConfiguredMember;
import io.etcdagent.daemon.cluster.view.Liveness;
import io.etcdagent.daemon.etcd.model.ClusterId;
import io.etcdagent.daemon.etcd.model.MemberId;
import io.etcdagent.daemon.etcd.tls.TlsFailure;
import io.etcdagent.daemon.host.systemd.ServiceResult;
import io.etcdagent.daemon.host.systemd.UnitState;
import io.etcdagent.daemon.host.systemd.UnitState.ActiveState;
import io.etcdagent.daemon.operation.gates.AbstractGatesTest;
import io.etcdagent.daemon.operation.gates.Gate;
import io.etcdagent.daemon.operation.gates.StopGates.LockState;
import io.etcdagent.daemon.operation.gates.StopGates.RecordState;
import io.etcdagent.daemon.recover.RecoverGates.DataState;
import io.etcdagent.daemon.recover.RecoverGates.JoinSupport;
import io.etcdagent.daemon.testing.ClusterFixture;
import io.etcdagent.protocol.GateId;
import io.etcdagent.protocol.GateView;
import java.nio.file.Path;
import java.time.Duration;
import java.util.List;
import java.util.Optional;
import java.util.Set;
import java.util.stream.Collectors;
import java.util.stream.Stream;
import org.junit.jupiter.api.Test;

class RecoverGatesTest extends AbstractGatesTest {

    /** The gates that fail if the other members cannot be determined. */
    private static final String PEER_GATES = "member-dead quorum-after-stop no-learner-joining one-leader";

    private static final String UNIDENTIFIED_GATES = "member-identified " + PEER_GATES;
    private static final String QUORUM_GATE = "quorum-after-stop";
    private static final ClusterId OTHER_CLUSTER = new ClusterId(0xbad);
    private static final long GIB = 1L << 30;
    private static final Duration STALE_AGE = Duration.ofSeconds(10);
    private static final DataState MOUNT_POINT = new DataState.Immovable("/data is a mount point", "adapt");
    private static final JoinSupport CONTAINER = new JoinSupport.Wrapped("etcd.service runs etcd through podman");

    RecoverGatesTest() {
        super("unit-state cluster-reachable member-identified same-member member-dead quorum-after-stop"
                + " no-alarm no-learner-joining one-leader no-other-disruption lock-available etcd-binary"
                + " data-directory disk-space");
    }

    private static ClusterFixture localDown() {
        return ClusterFixture.withFailedLocalMember(3);
    }

    private static Optional<UnitState> unit(ActiveState state, int restarts) {
        String subState = state == ActiveState.ACTIVE ? "running" : "dead";
        return Optional.of(new UnitState(
                state, subState, Optional.of("run-2"), Optional.empty(), 42, ServiceResult.EXIT_CODE, 2, restarts));
    }

    /** Returns the settings of m1 with the peer URL of the given member. */
    private static Optional<ConfiguredMember> settings(Optional<MemberId> lastKnownId, int url) {
        return Optional.of(configured("m1", lastKnownId, peerUrl(url)));
    }

    private static DataState movableData(long free, long required) {
        return new DataState.Movable(List.of(Path.of("/data/member")), free, required);
    }

    /**
     * Missing evidence must fail a gate. {@code StopGatesTest} covers the remaining cases of the lock and record gates.
     */
    static Stream<GateCase> missingEvidenceCases() {
        Optional<ConfiguredMember> withoutUrl = Optional.of(configured("m1", Optional.of(id(1))));
        return Stream.of(
                failing(localDown().foreignAddress(1), "peer address is not on this host", "same-member"),
                failing(localDown().unit(Optional.empty()), "unit state unavailable", "unit-state member-dead"),
                failing(
                        localDown().unit(Optional.of(ClusterFixture.unit(ActiveState.UNKNOWN, Optional.empty()))),
                        "unrecognized unit state",
                        "unit-state"),
                failing(localDown().noMemberList(), "no member list", "cluster-reachable " + UNIDENTIFIED_GATES),
                failing(localDown().listAge(Duration.ofMillis(1)), "stale member list", "cluster-reachable"),
                failing(localDown().configured(Optional.empty()), "settings unavailable", UNIDENTIFIED_GATES),
                failing(localDown().configured(withoutUrl), "no peer URL configured", UNIDENTIFIED_GATES),
                failing(localDown().notProbed(3), "peer not probed", QUORUM_GATE),
                failing(localDown().unreachable(3), "peer unreachable", QUORUM_GATE),
                failing(localDown().readFails(3), "linearizable read fails on peer", QUORUM_GATE),
                failing(localDown().reportsLeader(3, MemberId.NONE), "peer has no leader", "one-leader"),
                failing(localDown().alarmsUnavailable(), "alarms unavailable", "no-alarm"),
                failing(localDown().lock(new LockState.Unknown("timed out")), "lock state unknown", "lock-available"),
                failing(
                        localDown().record(new RecordState.Unknown("timed out")),
                        "disruption record unknown",
                        "no-other-disruption"),
                failing(
                        localDown().data(new DataState.Immovable("location unknown", "check the settings")),
                        "data directory unknown",
                        "data-directory disk-space"));
    }

    static Stream<GateCase> table() {
        return Stream.of(missingEvidenceCases(), localMemberCases(), identityCases(), peerCases(), hostCases())
                .flatMap(cases -> cases);
    }

    private static Stream<GateCase> localMemberCases() {
        Optional<UnitState> down = unit(ActiveState.INACTIVE, 0);
        Optional<UnitState> running = unit(ActiveState.ACTIVE, 0);
        return Stream.of(
                passing(localDown(), "one of three down"),
                passing(ClusterFixture.withFailedLocalMember(5), "one of five down"),
                passing(localDown().unit(down), "unit inactive"),
                passing(localDown().unit(unit(ActiveState.ACTIVE, 3)), "unit crash-looping"),
                failing(
                        localDown().tlsFails(1, TlsFailure.CLIENT_REJECTED).unit(unit(ActiveState.ACTIVE, 3)),
                        "auto-restarted and rejects the agent",
                        "member-dead"),
                passing(localDown().reachable(1).readFails(1).unit(running), "stalled"),
                failing(
                        localDown().unreachable(1, Liveness.ALIVE).unit(down),
                        "listening outside its unit",
                        "member-dead"),
                passing(localDown().unreachable(1, Liveness.UNKNOWN).unit(down), "unit inactive, packets dropped"),
                failing(localDown().reachable(1), "member responds", "member-dead"),
                failing(localDown().reachable(1).unit(down), "member responds, unit inactive", "member-dead"),
                passing(localDown().unit(running), "member unreachable, unit active"),
                passing(localDown().removed(1).unit(running), "member removed, unit active"));
    }

    private static Stream<GateCase> identityCases() {
        Optional<ConfiguredMember> withoutId = settings(Optional.empty(), 1);
        return Stream.of(
                passing(localDown().removed(1), "member already removed"),
                passing(localDown().removed(1).unstarted(1, true), "leftover learner entry"),
                passing(localDown().removed(1).unstarted(1, false), "leftover voter entry"),
                passing(localDown().configured(withoutId), "no known ID, listed"),
                failing(localDown().removed(1).configured(withoutId), "no known ID, not listed", UNIDENTIFIED_GATES),
                failing(
                        localDown().configured(settings(Optional.of(id(1)), 9)),
                        "listed with a different URL",
                        UNIDENTIFIED_GATES),
                failing(
                        localDown().configured(settings(Optional.of(id(1)), 2)),
                        "URL belongs to another member",
                        UNIDENTIFIED_GATES));
    }

    private static Stream<GateCase> peerCases() {
        ClusterFixture voterAndLearner = ClusterFixture.withFailedLocalMember(2).learner(3);
        return Stream.of(
                failing(localDown().unreachable(3), "two of three down", QUORUM_GATE),
                passing(ClusterFixture.withFailedLocalMember(5).unreachable(3), "two of five down"),
                passing(ClusterFixture.withFailedLocalMember(5).removed(3), "one of five down, one removed"),
                passing(
                        ClusterFixture.withFailedLocalMember(7).unreachable(3).unreachable(4, Liveness.UNKNOWN),
                        "three of seven down"),
                failing(
                        ClusterFixture.withFailedLocalMember(5).unreachable(3).unreachable(4),
                        "three of five down",
                        QUORUM_GATE),
                failing(ClusterFixture.withFailedLocalMember(4).unreachable(3), "two of four down", QUORUM_GATE),
                failing(
                        ClusterFixture.withFailedLocalMember(5).unreachable(3).rolledBack(4),
                        "two of five down, one rolled back",
                        QUORUM_GATE),
                failing(
                        localDown().unreachable(2).unreachable(3).listAge(Duration.ofMinutes(5)),
                        "no member responds",
                        "cluster-reachable one-leader " + QUORUM_GATE),
                failing(localDown().rolledBack(3), "peer rolled back", QUORUM_GATE),
                passing(ClusterFixture.withFailedLocalMember(5).rolledBack(3), "one of four peers rolled back"),
                passing(localDown().rolledBack(1), "local member rolled back"),
                failing(localDown().lostWrites("Writes are lost."), "cluster lost writes", QUORUM_GATE),
                failing(localDown().inCluster(3, OTHER_CLUSTER), "peer in another cluster", QUORUM_GATE),
                failing(
                        localDown().servedBy(id(9), OTHER_CLUSTER),
                        "local endpoint served by another cluster",
                        "cluster-reachable"),
                failing(localDown().reportsMemberId(3, id(2)), "peer reports the ID of another member", QUORUM_GATE),
                failing(localDown().learner(4).applied(4, 1), "learner catching up", "no-learner-joining"),
                passing(localDown().learner(4), "standby learner"),
                failing(
                        ClusterFixture.withFailedLocalMember(2).removed(1).learner(3),
                        "standby learner and a single voter",
                        "no-learner-joining"),
                failing(localDown().unstarted(4, true), "unstarted learner", "no-learner-joining"),
                failing(localDown().unstarted(4, false), "unstarted voter", "no-learner-joining " + QUORUM_GATE),
                failing(
                        localDown().removed(1).unstarted(1, false).unreachable(3),
                        "leftover voter entry, no quorum without it",
                        QUORUM_GATE),
                failing(localDown().alarm(2, "NOSPACE"), "alarm active", "no-alarm"),
                failing(localDown().reportsLeader(3, id(3)), "peers disagree on the leader", "one-leader"),
                failing(
                        localDown().reportsLeader(2, id(1)).reportsLeader(3, id(1)),
                        "peers still report the dead member as leader",
                        "one-leader"),
                failing(ClusterFixture.withFailedLocalMember(1), "single member", "quorum-after-stop one-leader"),
                failing(ClusterFixture.withFailedLocalMember(2), "two members", "quorum-after-stop"),
                passing(ClusterFixture.withFailedLocalMember(2).removed(1), "single remaining voter after a rebuild"),
                failing(
                        ClusterFixture.withFailedLocalMember(4)
                                .removed(1)
                                .unreachable(4)
                                .learner(5),
                        "standby learner, and a fourth voter would cost the quorum",
                        "no-learner-joining"),
                failing(voterAndLearner, "one voter and one learner", "quorum-after-stop no-learner-joining"));
    }

    private static Stream<GateCase> hostCases() {
        return Stream.of(
                failing(localDown().joinSupport(CONTAINER), "etcd runs in a container", "etcd-binary"),
                failing(
                        localDown().joinSupport(new JoinSupport.Unknown("timed out")),
                        "settings unreadable",
                        "etcd-binary"),
                failing(localDown().joinSupport(new JoinSupport.SettingsChanged()), "settings changed", "etcd-binary"),
                failing(localDown().data(MOUNT_POINT), "data directory not movable", "data-directory disk-space"),
                passing(localDown().data(movableData(GIB, GIB)), "exactly enough space"),
                failing(localDown().data(movableData(GIB - 1, GIB)), "one byte short for the data", "disk-space"));
    }

    @Override
    protected List<GateView> check(ClusterFixture cluster, Set<GateId> overrides) {
        return Gate.check(RecoverGates.GATES, cluster.recoverContext(), overrides);
    }

    @Override
    protected Stream<GateCase> cases() {
        return table();
    }

    @Test
    void check_allOverridden_onlySoftGatesPass() {
        Set<GateId> soft = Set.of(GateId.SAME_MEMBER, GateId.NO_ALARM);
        ClusterFixture allFailing = ClusterFixture.withFailedLocalMember(2)
                .reachable(1)
                .foreignAddress(1)
                .unit(Optional.empty())
                .unstarted(4, true)
                .alarm(2, "NOSPACE")
                .listAge(STALE_AGE)
                .reportsLeader(2, MemberId.NONE)
                .readFails(2)
                .lock(new LockState.Unknown("timed out"))
                .record(new RecordState.Unknown("timed out"))
                .joinSupport(CONTAINER)
                .data(MOUNT_POINT);
        assertEquals(
                soft,
                RecoverGates.GATES.stream()
                        .filter(gate -> !gate.hard())
                        .map(Gate::id)
                        .collect(Collectors.toSet()));
        assertOverridden(soft, allFailing, Set.of(GateId.MEMBER_IDENTIFIED));
    }

    @Test
    void rootCauses_omitDependentGates() {
        assertRootCauses(localDown().noMemberList(), GateId.CLUSTER_REACHABLE);
        assertRootCauses(localDown().configured(Optional.empty()), GateId.MEMBER_IDENTIFIED);
        assertRootCauses(localDown().unit(Optional.empty()), GateId.UNIT_STATE);
        assertRootCauses(localDown().data(MOUNT_POINT), GateId.DATA_DIRECTORY);
    }

    @Test
    void messages_describeLocalMember() {
        String m1 = "m1";
        assertMessages(localDown(), GateId.MEMBER_IDENTIFIED, "The local member " + m1 + " would be replaced.");
        assertMessages(
                localDown().removed(1),
                GateId.MEMBER_IDENTIFIED,
                "The local member 8000000000000001 has already been removed. A new member would be added.");
        assertMessages(
                localDown().removed(1).unstarted(1, true),
                GateId.MEMBER_IDENTIFIED,
                "as the unstarted learner 8000000000000001");
        assertMessages(
                localDown().configured(settings(Optional.of(id(1)), 9)),
                GateId.MEMBER_IDENTIFIED,
                "Cannot identify the local member. " + m1);
        assertMessages(
                localDown().reachable(1), GateId.MEMBER_DEAD, m1 + " is serving requests.", "etcd-agentctl stop");
    }

    @Test
    void messages_servingLeader_announceNoElection() {
        assertMessages(
                localDown().reachable(1).reportsLeader(2, id(1)).reportsLeader(3, id(1)),
                GateId.ONE_LEADER,
                "This member is the leader.");
    }

    @Test
    void messages_smallCluster_describeDataLossRisk() {
        assertMessages(
                ClusterFixture.withFailedLocalMember(1),
                GateId.QUORUM_AFTER_STOP,
                "This member is the only voter, so there is no other copy of the data to recover from.");
        assertMessages(ClusterFixture.withFailedLocalMember(2), GateId.QUORUM_AFTER_STOP, "m2 alone is not a quorum");
    }

    @Test
    void messages_describeBlockingPeers() {
        String m3 = "m3";
        assertMessages(localDown().unreachable(3), GateId.QUORUM_AFTER_STOP, m3 + " is unreachable: refused.");
        assertMessages(localDown().rolledBack(3), GateId.QUORUM_AFTER_STOP, m3 + " was rolled back");
        assertMessages(
                localDown().listAge(Duration.ofMinutes(5)),
                GateId.CLUSTER_REACHABLE,
                "The member list was last confirmed 5 min ago.");
        assertMessages(
                ClusterFixture.withFailedLocalMember(5).unreachable(3).unreachable(4),
                GateId.QUORUM_AFTER_STOP,
                "Only 2 healthy voters would remain; 3 are required.");
        ClusterFixture otherCluster = localDown().servedBy(id(9), OTHER_CLUSTER);
        assertMessages(otherCluster, GateId.CLUSTER_REACHABLE, "of cluster bad");
        assertMessages(otherCluster, GateId.CLUSTER_REACHABLE, ClusterFixture.CLUSTER_ID.hex());
        assertMessages(
                localDown().unstarted(4, true),
                GateId.NO_LEARNER_JOINING,
                "Members that have not finished joining: (unstarted) (8000000000000004).");
    }

    @Test
    void messages_describeHostProblems() {
        assertMessages(
                localDown().joinSupport(CONTAINER),
                GateId.ETCD_BINARY,
                "runs etcd through podman",
                "docker cp",
                "ETCD_AGENT_ETCD_COMMAND=");
        assertMessages(
                localDown().joinSupport(new JoinSupport.Unsupported("peer.pem is not readable")),
                GateId.ETCD_BINARY,
                "peer.pem is not readable",
                "etcdctl member remove " + id(1).hex());
        assertMessages(
                localDown().data(movableData(100L << 20, GIB)),
                GateId.DISK_SPACE,
                "The new data needs 1.0 GiB in addition to the old data (100.0 MiB free).",
                "*.removed-*");
    }
}
