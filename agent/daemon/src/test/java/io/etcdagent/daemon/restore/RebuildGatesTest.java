package io.etcdagent.daemon.restore;

import static io.etcdagent.daemon.cluster.view.Liveness.ALIVE;
import static io.etcdagent.daemon.cluster.view.Liveness.DEAD;
import static io.etcdagent.daemon.cluster.view.Liveness.UNKNOWN;
import static io.etcdagent.daemon.testing.ClusterFixture.id;
import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertNull;
import static org.junit.jupiter.api.Assertions.assertTrue;

import io.etcdagent.daemon.cluster.assessment.DataSource;
import io.etcdagent.daemon.cluster.view.Liveness;
import io.etcdagent.daemon.etcd.model.ClusterId;
import io.etcdagent.daemon.etcd.model.MemberId;
import io.etcdagent.daemon.etcd.model.MemberList;
import io.etcdagent.daemon.host.systemd.ServiceResult;
import io.etcdagent.daemon.host.systemd.UnitState;
import io.etcdagent.daemon.operation.gates.Gate;
import io.etcdagent.daemon.restore.RebuildGates.Lag;
import io.etcdagent.daemon.restore.RebuildGates.LocalState;
import io.etcdagent.daemon.restore.RebuildGates.Peer;
import io.etcdagent.daemon.restore.RebuildGates.RebuildContext;
import io.etcdagent.daemon.restore.RebuildGates.WalState;
import io.etcdagent.daemon.testing.ClusterFixture;
import io.etcdagent.daemon.testing.GateNames;
import io.etcdagent.protocol.GateId;
import io.etcdagent.protocol.GateView;
import io.etcdagent.protocol.GateView.RetryOption;
import io.etcdagent.protocol.OperationKind;
import io.etcdagent.protocol.OperationRequest;
import io.etcdagent.protocol.SourceDetails.SourceCondition;
import java.net.URI;
import java.time.Duration;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.OptionalLong;
import java.util.Set;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;

/** By default, the local member has the latest data and both peers are dead. Each test varies one aspect. */
class RebuildGatesTest {

    private ClusterFixture cluster =
            ClusterFixture.of(3).readFails(1).unreachable(2).unreachable(3).listAge(Duration.ofMinutes(5));
    private Map<URI, MemberList> otherClusters = Map.of();
    private List<Peer> peers = List.of(unresponsivePeer(DEAD), unresponsivePeer(DEAD));
    private LocalState local = new LocalState(true, OptionalLong.of(41));
    private DataSource source =
            new DataSource("db", 41, 50, List.of(), Optional.empty(), SourceCondition.INTACT, Optional.empty());
    private Lag lag = new Lag(OptionalLong.of(50), 50);
    private WalState wal = new WalState.Backlog(0);
    private Optional<String> corruption = Optional.empty();

    private static Peer unresponsivePeer(Liveness liveness) {
        return new Peer(
                "peer",
                liveness == ALIVE ? "survivor" : "lost",
                true,
                liveness,
                OptionalLong.empty(),
                OptionalLong.empty());
    }

    private static Peer respondingPeer(long revision) {
        return new Peer("peer", "survivor", true, ALIVE, OptionalLong.of(50), OptionalLong.of(revision));
    }

    private RebuildContext context() {
        return new RebuildContext(
                cluster.observation(),
                otherClusters,
                peers,
                cluster.cluster().members().map(MemberList::quorum).orElse(2),
                local,
                source,
                lag,
                wal,
                corruption,
                ClusterFixture.SPELLING);
    }

    private List<GateView> failedGates(Set<GateId> overrides) {
        return Gate.failed(Gate.check(RebuildGates.GATES, context(), overrides));
    }

    /** Asserts that the rebuild passes with exactly these names, and returns the refusal if one is missing. */
    private GateView assertLoss(String... members) {
        List<String> names = List.of(members);
        OperationRequest request = OperationRequest.of(OperationKind.REBUILD);
        assertEquals(List.of(), failedGates(Set.of()));
        assertTrue(RebuildGates.checkLoss(context(), "local", request.withAcceptLoss(names))
                .passed());
        GateView gate =
                RebuildGates.checkLoss(context(), "local", request.withAcceptLoss(names.subList(1, names.size())));
        assertEquals(names, GateView.missingConsent(List.of(gate)));
        return gate;
    }

    private GateView assertHardFailure(GateId gate) {
        List<GateView> failedGates = failedGates(Set.of(GateId.values()));
        assertEquals(gate.wireName(), GateNames.join(failedGates));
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
    void checkLoss_survivorWithLatestData_requiresOnlyLostVoters() {
        assertLoss("lost");
        peers = List.of(unresponsivePeer(UNKNOWN), unresponsivePeer(UNKNOWN));
        assertLoss("lost");
        cluster = ClusterFixture.of(3).noMemberList();
        assertLoss("lost");
        useFiveMembers(respondingPeer(41));
        assertLoss("lost");
    }

    @ParameterizedTest
    @CsvSource({
        "etcd-19691231T210000Z-r41.db, The backup is 3 h old. Any writes after revision 41",
        "/root/etcd-19691228T000000Z-r41.db, The backup is 4 d old. Any writes after revision 41",
        "/root/etcd.db, Any writes after revision 41",
        "etcd-19691331T210000Z-r41.db, Any writes after revision 41"
    })
    void checkLoss_backup_saysAgeIfItsNameHasOne(String backup, String expected) {
        OperationRequest request = OperationRequest.of(OperationKind.RESTORE).withBackup(backup);

        String evidence = RebuildGates.checkLoss(context(), "local", request).evidence();

        assertTrue(evidence.startsWith(expected), evidence);
    }

    @Test
    void check_missingBackupBesideWorkingCluster_reportsOnlyTheBackup() {
        cluster = ClusterFixture.of(3);
        wal = new WalState.NotUsed();
        assertEquals("no-quorum", GateNames.join(GateView.rootCauses(failedGates(Set.of()))));

        source = DataSource.unreadable(SourceCondition.MISSING, "There is no typo.db.");

        assertEquals("data-source", GateNames.join(GateView.rootCauses(failedGates(Set.of()))));
    }

    @Test
    void checkLoss_nothingKnownToBeLost_requiresLocalMember() {
        cluster = ClusterFixture.of(1).unreachable(1);
        local = new LocalState(false, OptionalLong.of(41));
        peers = List.of();

        assertLoss("local");
    }

    @Test
    void checkLoss_survivorMayHaveNewerData_requiresIt() {
        for (Peer survivor : List.of(
                respondingPeer(42),
                unresponsivePeer(ALIVE),
                new Peer("peer", "survivor", true, ALIVE, OptionalLong.of(51), OptionalLong.empty()),
                new Peer("learner", "survivor", false, ALIVE, OptionalLong.empty(), OptionalLong.empty()))) {
            useFiveMembers(survivor);
            assertLoss("lost", "survivor");
        }
    }

    @Test
    void checkLoss_localDataMayBeNewer_requiresLocalMember() {
        for (WalState state :
                List.of(new WalState.Backlog(28), new WalState.Unreadable("gone"), new WalState.NotUsed())) {
            wal = state;
            assertEquals(List.of(), assertLoss("local", "lost").next());
        }
        wal = new WalState.Backlog(0);
        local = new LocalState(true, OptionalLong.of(42));
        assertLoss("local", "lost");
    }

    @ParameterizedTest
    @CsvSource({"INACTIVE, success, 1", "FAILED, signal, 1", "FAILED, exit-code, 0"})
    void checkLoss_writesOnlyInWal_suggestsStartUnlessItHasFailed(
            UnitState.ActiveState state, String result, int steps) {
        wal = new WalState.Backlog(28);
        local = new LocalState(false, OptionalLong.of(41));
        cluster.unit(Optional.of(new UnitState(
                state, "dead", Optional.empty(), Optional.empty(), 0, ServiceResult.parse(result), 0, 0)));

        assertEquals(steps, assertLoss("local", "lost").next().size());
    }

    @Test
    void checkLoss_laggingSource_reportsLostEntries() {
        lag = new Lag(OptionalLong.of(22), 134);
        assertTrue(assertLoss("lost").evidence().contains("112"));

        // A backup from before the last rebuild has none of this cluster's entries.
        lag = new Lag(OptionalLong.empty(), 17);
        assertTrue(assertLoss("lost").evidence().contains("17"));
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
    void noQuorum_rebuiltElsewhere_fails() {
        otherClusters = Map.of(URI.create("http://127.0.0.2:2379"), new MemberList(new ClusterId(0x1f), List.of()));

        assertHardFailure(GateId.NO_QUORUM);
    }

    @Test
    void noQuorum_localEtcdHasNoLeader_doesNotCountIt() {
        cluster.reportsLeader(1, MemberId.NONE);
        peers = List.of(unresponsivePeer(ALIVE), unresponsivePeer(DEAD));

        assertLoss("lost", "survivor");
    }

    @Test
    void noQuorum_otherClusterAtLocalEndpoint_failsOnlyIfThatServes() {
        cluster = cluster.servedBy(id(9), new ClusterId(0xbad));
        assertEquals(List.of(), failedGates(Set.of()));

        otherClusters = Map.of(URI.create("http://127.0.0.1:2379"), new MemberList(new ClusterId(0xbad), List.of()));
        assertHardFailure(GateId.NO_QUORUM);
    }

    @Test
    void intactData_corruptSource_requiresOverride() {
        corruption = Optional.of("at byte 4096: page 1 is not a meta page");

        assertEquals(
                RetryOption.override(GateId.INTACT_DATA),
                failedGates(Set.of()).get(0).retryWith());
        assertEquals(List.of(), failedGates(Set.of(GateId.INTACT_DATA)));
    }

    @Test
    void dataSource_unreadable_fails() {
        source = DataSource.unreadable(SourceCondition.MISSING, "There is no usable data: /data does not exist.");

        assertEquals(GateId.DATA_SOURCE.wireName(), GateNames.join(failedGates(Set.of())));
        assertHardFailure(GateId.DATA_SOURCE);
    }

    @Test
    void unitState_missingUnitState_fails() {
        cluster.unit(Optional.empty());

        assertHardFailure(GateId.UNIT_STATE);
    }

    @Test
    void checkLoss_runningMajorityFormsNoQuorum_requiresPeerThatLooksOlder() {
        cluster.reportsLeader(1, MemberId.NONE);
        peers = List.of(respondingPeer(2), unresponsivePeer(DEAD));
        assertLoss("lost", "survivor");

        useFiveMembers(respondingPeer(2));
        assertLoss("lost");
    }
}
