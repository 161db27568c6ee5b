package io.etcdagent.daemon.recover;

import static io.etcdagent.daemon.testing.ClusterFixture.CLUSTER_ID;
import static io.etcdagent.daemon.testing.ClusterFixture.id;
import static io.etcdagent.daemon.testing.ClusterFixture.peerUrl;
import static org.junit.jupiter.api.Assertions.assertEquals;

import io.etcdagent.daemon.cluster.assessment.DataContents;
import io.etcdagent.daemon.cluster.assessment.LocalData;
import io.etcdagent.daemon.cluster.view.Liveness;
import io.etcdagent.daemon.etcd.model.ClusterId;
import io.etcdagent.daemon.host.systemd.ServiceResult;
import io.etcdagent.daemon.host.systemd.UnitState;
import io.etcdagent.daemon.operation.gates.Gate;
import io.etcdagent.daemon.operation.gates.StopGates.RecordState;
import io.etcdagent.daemon.recover.JoinGates.HostState;
import io.etcdagent.daemon.recover.JoinGates.JoinContext;
import io.etcdagent.daemon.recover.RecoverGates.DataState;
import io.etcdagent.daemon.recover.RecoverGates.JoinSupport;
import io.etcdagent.daemon.testing.ClusterFixture;
import io.etcdagent.protocol.GateId;
import io.etcdagent.protocol.GateView;
import io.etcdagent.protocol.NextStep;
import java.net.URI;
import java.nio.file.Path;
import java.util.List;
import java.util.Objects;
import java.util.Optional;
import java.util.Set;
import java.util.stream.Stream;
import org.junit.jupiter.api.Test;

/** By default, the new host m9 has no data and joins the healthy members m1 to m3. */
final class JoinGatesTest {

    private static final UnitState RUNNING = ClusterFixture.unit(UnitState.ActiveState.ACTIVE, Optional.of("run-1"));
    private static final UnitState STOPPED = ClusterFixture.unit(UnitState.ActiveState.INACTIVE, Optional.empty());

    private static final ClusterId OTHER_CLUSTER = new ClusterId(7);

    private ClusterFixture cluster = ClusterFixture.of(3);
    private UnitState unit = STOPPED;
    private String name = "m9";
    private URI url = peerUrl(9);
    private Optional<String> replace = Optional.empty();
    private DataContents data = new DataContents(LocalData.NONE, Optional.empty(), Optional.empty());
    private ClusterFixture own = ClusterFixture.of(3).noMemberList();

    @Test
    void check_voterDown_passesOnlyIfItIsReplaced() {
        cluster.unreachable(3, Liveness.DEAD);
        assertFailed(GateId.OTHERS_HEALTHY);
        replace = Optional.of("m2");
        assertFailed(GateId.MEMBER_IDENTIFIED, GateId.OTHERS_HEALTHY);
        replace = Optional.of(id(3).hex());
        assertFailed();
    }

    @Test
    void check_replacedVoterNotProvablyDead_fails() {
        replace = Optional.of("m3");
        cluster.unreachable(3, Liveness.UNKNOWN);
        assertFailed(GateId.HOST_LOST);
        cluster.unreachable(3, Liveness.ALIVE);
        assertFailed(GateId.MEMBER_IDENTIFIED);
    }

    @Test
    void check_servingVoterReplaced_failsWithJoinAndLeave() {
        replace = Optional.of("m3");
        List<NextStep> steps = assertFailed(GateId.MEMBER_IDENTIFIED).get(0).next();

        assertEquals(
                List.of("etcd-agentctl join http://127.0.0.2:2379", "etcd-agentctl leave"),
                steps.stream().map(NextStep::command).toList());
        assertEquals(
                List.of("m3"), Objects.requireNonNull(steps.get(1).target()).names());
    }

    @Test
    void check_nameOrPeerUrlOfServingVoter_fails() {
        name = "m3";
        assertFailed(GateId.UNIQUE_MEMBER);
        replace = Optional.of("m3");
        assertFailed(GateId.MEMBER_IDENTIFIED, GateId.UNIQUE_MEMBER);
        name = "m9";
        url = peerUrl(3);
        assertFailed(GateId.MEMBER_IDENTIFIED, GateId.UNIQUE_MEMBER);
    }

    @Test
    void check_unstartedLearner_isReplacedOnlyIfItHasThisPeerUrl() {
        cluster.unstarted(4, true);
        assertFailed(GateId.NO_LEARNER_JOINING);
        url = peerUrl(4);
        assertFailed();
    }

    @Test
    void check_defaultNameOrLoopbackOnlyPeers_fails() {
        name = "default";
        assertFailed(GateId.UNIQUE_MEMBER);
        name = "m9";
        url = URI.create("http://10.0.0.9:2380");
        assertFailed(GateId.UNIQUE_MEMBER);
    }

    @Test
    void check_learnersUnsupported_passesOnlyForFormerMember() {
        cluster.version(2, "3.3.27");
        assertFailed(GateId.CAN_ADD_LEARNER);
        own.otherCluster(2, cluster.cluster().members().orElseThrow());
        assertFailed();
    }

    @Test
    void check_ownEntry_isReplacedUnlessItIsAliveElsewhere() {
        name = "m3";
        url = peerUrl(3);
        assertFailed(GateId.UNIQUE_MEMBER);
        cluster.unreachable(3, Liveness.ALIVE);
        assertFailed(GateId.MEMBER_IDENTIFIED);
        cluster.unreachable(3, Liveness.DEAD);
        assertFailed();
    }

    @Test
    void check_runningMemberOfOtherCluster_passesOnlyForDetectedCluster() {
        data = dataOf(OTHER_CLUSTER);
        assertFailed();
        unit = RUNNING;
        assertFailed(GateId.NOT_A_MEMBER);
        own.otherCluster(2, cluster.cluster().members().orElseThrow());
        assertFailed();
    }

    @Test
    void check_runningListedMember_fails() {
        unit = RUNNING;
        data = dataOf(CLUSTER_ID);
        own = ClusterFixture.of(3);
        assertFailed(GateId.NOT_A_MEMBER);
        own.unreachable(1, Liveness.ALIVE);
        assertFailed(GateId.NOT_A_MEMBER);
    }

    @Test
    void check_runningWithoutData_passesOnlyInRestartLoop() {
        unit = RUNNING;
        assertFailed(GateId.NOT_A_MEMBER);
        unit = new UnitState(
                UnitState.ActiveState.ACTIVATING,
                "auto-restart",
                Optional.empty(),
                Optional.empty(),
                0,
                ServiceResult.EXIT_CODE,
                1,
                3);
        assertFailed();
    }

    private static DataContents dataOf(ClusterId clusterId) {
        return new DataContents(
                new LocalData(LocalData.State.PRESENT, Optional.of(clusterId), Optional.of(id(1))),
                Optional.empty(),
                Optional.empty());
    }

    private List<GateView> assertFailed(GateId... expected) {
        HostState host = new HostState(
                own.unit(Optional.of(unit)).observation(),
                ClusterFixture.configured(name, Optional.empty(), url),
                new JoinSupport.Supported(Path.of("/usr/bin/etcd"), false),
                data,
                ClusterFixture.SPELLING);
        JoinContext context = new JoinContext(
                host,
                cluster.cluster(),
                replace,
                new RecordState.None(),
                Optional.empty(),
                List.of(),
                new DataState.Movable(List.of(), 2, 1));
        List<GateView> failed = Gate.failed(JoinGates.check(context, Optional.empty(), Set.of()));
        assertEquals(
                Stream.of(expected).map(GateId::wireName).toList(),
                failed.stream().map(GateView::name).toList());
        return failed;
    }
}
