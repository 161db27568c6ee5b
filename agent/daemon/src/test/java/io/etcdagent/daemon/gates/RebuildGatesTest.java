package io.etcdagent.daemon.gates;

import static io.etcdagent.daemon.cluster.Liveness.ALIVE;
import static io.etcdagent.daemon.cluster.Liveness.DEAD;
import static io.etcdagent.daemon.cluster.Liveness.UNKNOWN;
import static io.etcdagent.daemon.testing.ClusterFixture.id;
import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertNull;
import static org.junit.jupiter.api.Assertions.assertTrue;

import io.etcdagent.daemon.cluster.Liveness;
import io.etcdagent.daemon.cluster.OtherClusterDetector;
import io.etcdagent.daemon.etcd.ClusterId;
import io.etcdagent.daemon.etcd.MemberList;
import io.etcdagent.daemon.gates.RebuildGates.Confirmation;
import io.etcdagent.daemon.gates.RebuildGates.DataSource;
import io.etcdagent.daemon.gates.RebuildGates.Lag;
import io.etcdagent.daemon.gates.RebuildGates.LocalState;
import io.etcdagent.daemon.gates.RebuildGates.Peer;
import io.etcdagent.daemon.gates.RebuildGates.RebuildContext;
import io.etcdagent.daemon.gates.RebuildGates.WalState;
import io.etcdagent.daemon.testing.ClusterFixture;
import io.etcdagent.protocol.GateId;
import io.etcdagent.protocol.GateView;
import io.etcdagent.protocol.GateView.RetryOption;
import java.net.URI;
import java.time.Duration;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.OptionalLong;
import java.util.Set;
import org.junit.jupiter.api.Test;

/** By default, the local member has the latest data and both peers are dead. Each test varies one aspect. */
class RebuildGatesTest {

    private ClusterFixture cluster =
            ClusterFixture.of(3).readFails(1).unreachable(2).unreachable(3).listAge(Duration.ofMinutes(5));
    private Map<URI, MemberList> otherClusters = Map.of();
    private List<Peer> peers = List.of(unresponsivePeer(DEAD), unresponsivePeer(DEAD));
    private LocalState local = new LocalState(true, OptionalLong.of(41));
    private DataSource source = new DataSource("db", 41, 50, Set.of(), Optional.empty(), Optional.empty());
    private Lag lag = new Lag(OptionalLong.of(50), 50);
    private WalState wal = new WalState.Backlog(0, 0);
    private Optional<String> corruption = Optional.empty();
    private Confirmation confirmation = new Confirmation("1f", Optional.of("1f"), false);

    /** Whether members-lost is overridden. */
    private boolean overrideMembersLost = true;

    private static Peer unresponsivePeer(Liveness liveness) {
        return new Peer("peer", "host", true, liveness, OptionalLong.empty(), OptionalLong.empty());
    }

    private static Peer respondingPeer(long revision) {
        return new Peer("peer", "host", true, ALIVE, OptionalLong.of(50), OptionalLong.of(revision));
    }

    private List<GateView> failedGates(Set<GateId> overrides) {
        RebuildContext context = new RebuildContext(
                cluster.observation(),
                otherClusters,
                peers,
                local,
                source,
                lag,
                wal,
                corruption,
                confirmation,
                ClusterFixture.MANUAL_COMMANDS);
        Set<GateId> allOverrides = new HashSet<>(overrides);
        if (overrideMembersLost) {
            allOverrides.add(GateId.MEMBERS_LOST);
        }
        return Gate.failed(Gate.check(RebuildGates.GATES, context, allOverrides));
    }

    private void assertPasses() {
        assertEquals(List.of(), failedGates(Set.of()));
    }

    private GateView assertHardFailure(GateId gate) {
        List<GateView> failedGates = failedGates(Gate.overridable(RebuildGates.GATES));
        assertEquals(gate.wireName(), Gate.joinNames(failedGates));
        return failedGates.get(0);
    }

    private GateView assertSuggestsOverride(GateId gate) {
        List<GateView> failedGates = failedGates(Set.of());
        assertEquals(gate.wireName(), Gate.joinNames(failedGates));
        assertEquals(RetryOption.override(gate), failedGates.get(0).retryWith());
        assertEquals(List.of(), failedGates(Set.of(gate)));
        return failedGates.get(0);
    }

    private void useFiveMembers(Peer survivor) {
        cluster = ClusterFixture.of(5)
                .readFails(1)
                .unreachable(2)
                .unreachable(3)
                .unreachable(4)
                .unreachable(5);
        peers = List.of(survivor, unresponsivePeer(DEAD), unresponsivePeer(DEAD), unresponsivePeer(DEAD));
    }

    @Test
    void check_survivorWithLatestData_passes() {
        assertPasses();
        useFiveMembers(respondingPeer(41));
        assertPasses();
    }

    @Test
    void membersLost_dataHasMemberThatAgentHasNotSeen_suggestsOverride() {
        overrideMembersLost = false;
        cluster = ClusterFixture.of(2).readFails(1).unreachable(2);
        peers = List.of(unresponsivePeer(DEAD));
        assertPasses();

        source = new DataSource("db", 41, 50, Set.of("abc"), Optional.empty(), Optional.empty());
        assertSuggestsOverride(GateId.MEMBERS_LOST);
    }

    @Test
    void noQuorum_clusterHasQuorum_fails() {
        cluster = ClusterFixture.withFailedLocalMember(3);

        assertNull(assertHardFailure(GateId.NO_QUORUM).retryWith());
    }

    /** Covers voters that reject the agent's credentials, or that accept connections but do not respond. */
    @Test
    void noQuorum_unresponsiveButRunningQuorum_fails() {
        peers = List.of(unresponsivePeer(ALIVE), unresponsivePeer(DEAD));
        assertHardFailure(GateId.NO_QUORUM);

        peers = List.of(unresponsivePeer(ALIVE), unresponsivePeer(ALIVE));
        local = new LocalState(false, OptionalLong.empty());
        assertHardFailure(GateId.NO_QUORUM);

        cluster = ClusterFixture.of(3).noMemberList();
        assertHardFailure(GateId.NO_QUORUM);
    }

    @Test
    void latestData_runningLearner_requiresOverride() {
        peers = List.of(
                unresponsivePeer(DEAD),
                unresponsivePeer(DEAD),
                new Peer("l", "host", false, ALIVE, OptionalLong.empty(), OptionalLong.empty()));

        assertSuggestsOverride(GateId.LATEST_DATA);
    }

    @Test
    void membersLost_unreachableVoter_requiresOverride() {
        overrideMembersLost = false;
        local = new LocalState(false, OptionalLong.of(41));
        cluster = ClusterFixture.of(2).readFails(1).unreachable(2);
        peers = List.of(unresponsivePeer(DEAD));
        assertPasses();

        peers = List.of(unresponsivePeer(UNKNOWN));

        assertSuggestsOverride(GateId.MEMBERS_LOST);
    }

    /** The dead leader may have acknowledged a write that the responding peer has not marked as committed. */
    @Test
    void membersLost_quorumOfRespondingAndDeadPeers_requiresOverride() {
        overrideMembersLost = false;
        local = new LocalState(false, OptionalLong.of(41));
        peers = List.of(respondingPeer(41), unresponsivePeer(DEAD));
        assertSuggestsOverride(GateId.MEMBERS_LOST);

        cluster = ClusterFixture.of(4).readFails(1).readFails(2).unreachable(3).unreachable(4);
        local = new LocalState(true, OptionalLong.of(41));
        peers = List.of(respondingPeer(41), unresponsivePeer(DEAD), unresponsivePeer(DEAD));
        assertSuggestsOverride(GateId.MEMBERS_LOST);
    }

    @Test
    void membersLost_deadPeerMayHaveCommittedEndOfLocalWal_requiresOverride() {
        overrideMembersLost = false;
        cluster = ClusterFixture.of(2).readFails(1).unreachable(2);
        peers = List.of(unresponsivePeer(DEAD));
        wal = new WalState.Backlog(0, 1);
        assertSuggestsOverride(GateId.MEMBERS_LOST);
    }

    @Test
    void membersLost_quorumOfPeersDown_requiresOverride() {
        overrideMembersLost = false;
        assertSuggestsOverride(GateId.MEMBERS_LOST);

        cluster = ClusterFixture.of(3).noMemberList();
        assertSuggestsOverride(GateId.MEMBERS_LOST);
    }

    @Test
    void latestData_unresponsiveSurvivor_requiresOverride() {
        useFiveMembers(unresponsivePeer(ALIVE));

        assertSuggestsOverride(GateId.LATEST_DATA);
    }

    @Test
    void latestData_higherRevisionElsewhere_requiresOverride() {
        useFiveMembers(respondingPeer(42));
        assertSuggestsOverride(GateId.LATEST_DATA);

        useFiveMembers(respondingPeer(41));
        local = new LocalState(true, OptionalLong.of(42));
        assertSuggestsOverride(GateId.LATEST_DATA);
    }

    @Test
    void latestData_laggingSource_reportsLostEntries() {
        lag = new Lag(OptionalLong.of(22), 134);
        assertTrue(assertSuggestsOverride(GateId.LATEST_DATA).evidence().contains("112"));

        // A backup from before the last rebuild has none of this cluster's entries.
        lag = new Lag(OptionalLong.empty(), 17);
        assertTrue(assertSuggestsOverride(GateId.LATEST_DATA).evidence().contains("17"));
    }

    @Test
    void walApplied_committedBacklog_requiresOverride() {
        wal = new WalState.Backlog(28, 0);
        assertSuggestsOverride(GateId.WAL_APPLIED);

        wal = new WalState.Unreadable("file not found");
        assertSuggestsOverride(GateId.WAL_APPLIED);

        wal = new WalState.Backlog(0, 2);
        assertPasses();
    }

    @Test
    void noQuorum_rebuiltElsewhere_suggestsJoin() {
        otherClusters = Map.of(URI.create("http://127.0.0.2:2379"), new MemberList(new ClusterId(0x1f), List.of()));

        assertEquals(
                OtherClusterDetector.JOIN_COMMAND,
                assertHardFailure(GateId.NO_QUORUM).next().get(0).command());
    }

    @Test
    void noQuorum_otherClusterAtLocalEndpoint_fails() {
        cluster = cluster.servedBy(id(9), new ClusterId(0xbad));

        assertHardFailure(GateId.NO_QUORUM);
    }

    @Test
    void intactData_corruptSource_requiresOverride() {
        corruption = Optional.of("at byte 4096: page 1 is not a meta page");

        assertSuggestsOverride(GateId.INTACT_DATA);
    }

    @Test
    void dataSource_unreadable_suggestsBackup() {
        source = DataSource.unreadable("There is no usable data: /data does not exist.", Optional.empty());

        assertEquals(GateId.DATA_SOURCE.wireName(), Gate.joinNames(failedGates(Set.of())));
        assertTrue(assertHardFailure(GateId.DATA_SOURCE).next().toString().contains("--backup FILE"));
    }

    @Test
    void confirmed_missingName_passesOnlyInDryRun() {
        confirmation = new Confirmation("1f", Optional.empty(), true);
        assertPasses();

        confirmation = new Confirmation("1f", Optional.empty(), false);
        assertHardFailure(GateId.CONFIRMED);

        confirmation = new Confirmation("1f", Optional.of("etcd-cluster"), false);
        assertEquals(
                new RetryOption("--confirm", "1f"),
                assertHardFailure(GateId.CONFIRMED).retryWith());
    }

    @Test
    void unitState_missingUnitState_fails() {
        cluster.unit(Optional.empty());

        assertHardFailure(GateId.UNIT_STATE);
    }
}
