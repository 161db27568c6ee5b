package io.etcdagent.daemon;

import io.etcdagent.daemon.cluster.assessment.LocalNode;
import io.etcdagent.daemon.cluster.view.ClusterView;
import io.etcdagent.daemon.etcd.model.ClusterId;
import io.etcdagent.daemon.etcd.model.MemberId;
import io.etcdagent.daemon.host.systemd.RebootCheck;
import io.etcdagent.daemon.operation.Operation;
import io.etcdagent.daemon.operation.OperationRun;
import io.etcdagent.daemon.operation.OperationServices;
import io.etcdagent.daemon.operation.engine.OperationSpec;
import io.etcdagent.daemon.operation.member.LocalEtcd;
import io.etcdagent.daemon.recover.JoinOperation;
import io.etcdagent.daemon.recover.RecoverOperation;
import io.etcdagent.daemon.recover.ReplacementServices;
import io.etcdagent.daemon.recover.membership.LeaveOperation;
import io.etcdagent.daemon.recover.membership.RemoveOperation;
import io.etcdagent.daemon.restart.RebootStopOperation;
import io.etcdagent.daemon.restart.RestartOperation;
import io.etcdagent.daemon.restart.StartOperation;
import io.etcdagent.daemon.restart.StopOperation;
import io.etcdagent.daemon.restart.UpgradeCheck;
import io.etcdagent.daemon.restart.UpgradeStopOperation;
import io.etcdagent.daemon.restart.guard.GuardOperation;
import io.etcdagent.daemon.restore.FutureJoinCheck;
import io.etcdagent.daemon.restore.RebuildOperation;
import io.etcdagent.daemon.restore.RebuildReleaseOperation;
import io.etcdagent.daemon.restore.RebuildStopOperation;
import io.etcdagent.daemon.restore.RestoreServices;
import io.etcdagent.daemon.space.ClearAlarmOperation;
import io.etcdagent.daemon.space.DefragmentOperation;
import io.etcdagent.daemon.space.OfflineDefragmenter;
import io.etcdagent.daemon.space.StorageLimits;
import io.etcdagent.protocol.OperationKind;
import java.util.Optional;
import java.util.function.Function;

/** The specification of each kind of operation. */
public record OperationCatalog(
        OperationServices services,
        UpgradeCheck upgradeCheck,
        RebootCheck rebootCheck,
        ReplacementServices replacement,
        RestoreServices restore,
        StorageLimits storage,
        OfflineDefragmenter offline) {

    /** The placeholder cluster ID for a node whose agent has never connected to a cluster. */
    private static final ClusterId NO_CLUSTER = new ClusterId(0);

    public OperationSpec specOf(OperationKind kind) {
        return switch (kind) {
            case RESTART -> onMember(run -> new RestartOperation(run, services));
            case STOP, STOP_FOR_COMMAND -> onMember(run -> new StopOperation(run, services));
            case STOP_FOR_UPGRADE -> onMember(run -> new UpgradeStopOperation(run, services, upgradeCheck));
            case STOP_FOR_REBOOT -> onMember(run -> new RebootStopOperation(run, services, rebootCheck));
            case START -> onMember(run -> new StartOperation(run, services, replacement.participant()));
            case GUARD, REBOOT_LOCK -> onMember(run -> new GuardOperation(run, services));
            case DEFRAGMENT -> onMember(run -> new DefragmentOperation(run, services, storage, offline));
            case CLEAR_ALARM -> onMember(run -> new ClearAlarmOperation(run, services, storage));
            case REMOVE -> onMember(run -> new RemoveOperation(run, services));
            case LEAVE ->
                new OperationSpec(
                        this::lastKnownNode, run -> new LeaveOperation(run, services, replacement.memberData()));
            case RECOVER ->
                new OperationSpec(
                        services.localEtcd()::configuredNode, run -> new RecoverOperation(run, services, replacement));
            case JOIN -> new OperationSpec(this::joiningNode, run -> new JoinOperation(run, services, replacement));
            case REBUILD, RESTORE, PREPARE_REBUILD -> inRebuild(run -> new RebuildOperation(run, services, restore));
            case CHECK_JOIN -> inRebuild(run -> new FutureJoinCheck(run, services, restore));
            case STOP_FOR_REBUILD ->
                inRebuild(run -> new RebuildStopOperation(run, services, replacement.participant()));
            case RELEASE -> inRebuild(run -> new RebuildReleaseOperation(run, services, restore));
        };
    }

    private OperationSpec inRebuild(Function<OperationRun, Operation> factory) {
        return new OperationSpec(this::rebuildingNode, factory);
    }

    /** Specifies an operation that needs a member which has responded at least once. */
    private OperationSpec onMember(Function<OperationRun, Operation> factory) {
        return new OperationSpec(services.localEtcd()::node, factory);
    }

    /** Returns the node of the last known local member, even if that member has been removed. */
    private Optional<LocalNode> lastKnownNode() {
        LocalEtcd local = services.localEtcd();
        ClusterView cluster = local.latestView();
        return cluster.members().flatMap(list -> cluster.localId().map(id -> local.nodeOf(list.clusterId(), id)));
    }

    /** Returns the node for a join. It is derived from etcd's settings, because the host may have no member. */
    private Optional<LocalNode> joiningNode() {
        LocalEtcd local = services.localEtcd();
        return local.configuredMember()
                .map(member -> new LocalNode(
                        local.node().map(LocalNode::cluster).orElse(NO_CLUSTER),
                        member.lastKnownId().orElseGet(member::fallbackId),
                        member.name(),
                        local.host()));
    }

    /** Returns the node for a rebuild, with placeholder IDs if the host has lost all of its cluster state. */
    private Optional<LocalNode> rebuildingNode() {
        LocalEtcd local = services.localEtcd();
        return local.configuredNode()
                .or(() -> local.configuredMember()
                        .map(member ->
                                local.nodeOf(NO_CLUSTER, member.lastKnownId().orElse(MemberId.NONE))));
    }
}
