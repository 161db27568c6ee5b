package io.etcdagent.daemon.restore;

import io.etcdagent.daemon.cluster.assessment.DataContents;
import io.etcdagent.daemon.operation.GateStage;
import io.etcdagent.daemon.operation.Operation;
import io.etcdagent.daemon.operation.OperationResult;
import io.etcdagent.daemon.operation.OperationRun;
import io.etcdagent.daemon.operation.OperationServices;
import io.etcdagent.daemon.recover.JoinGates;
import io.etcdagent.daemon.recover.JoinGates.HostState;
import io.etcdagent.protocol.GateView;
import io.etcdagent.protocol.SourceContents;
import java.util.ArrayList;
import java.util.List;
import java.util.Objects;

/**
 * Evaluates those gates of a join that can be known before its cluster exists. It
 * changes nothing. The client has the gates of the unit and the preflight from the dry run of the rebuild on this host.
 */
public final class FutureJoinCheck extends Operation {

    private final RestoreServices restore;

    public FutureJoinCheck(OperationRun run, OperationServices services, RestoreServices restore) {
        super(run, services);
        this.restore = restore;
    }

    @Override
    protected OperationResult run() throws InterruptedException {
        return dryRun();
    }

    @Override
    protected List<GateView> checkGates(GateStage stage) {
        SourceContents contents = Objects.requireNonNull(stage.request().contents());
        HostState host = new HostState(
                observer.observe(),
                localEtcd.configuredMember().orElseThrow(),
                restore.replacement().stagingEtcd().check(),
                DataContents.UNKNOWN,
                localEtcd.spelling());
        // The new members have the addresses and the certificates of the old ones.
        List<String> peerErrors = restore.replacement()
                .peerCheck()
                .checkOutbound(host.observation().cluster(), host.isEtcdDown());
        List<GateView> gates = new ArrayList<>(JoinGates.checkInAdvance(
                host, peerErrors, restore.replacement().memberData().check(contents.bytes())));
        gates.addAll(RestoreGates.checkFit(
                contents, new RebuildCheck(services, restore).describeHost(), /* joins= */ true, stage.overrides()));
        return gates;
    }
}
