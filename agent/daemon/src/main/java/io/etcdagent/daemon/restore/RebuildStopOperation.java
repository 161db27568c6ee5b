package io.etcdagent.daemon.restore;

import io.etcdagent.daemon.cluster.steps.Steps;
import io.etcdagent.daemon.operation.GateStage;
import io.etcdagent.daemon.operation.Operation;
import io.etcdagent.daemon.operation.OperationAbortedException;
import io.etcdagent.daemon.operation.OperationResult;
import io.etcdagent.daemon.operation.OperationRun;
import io.etcdagent.daemon.operation.OperationServices;
import io.etcdagent.daemon.operation.RebuildParticipant;
import io.etcdagent.protocol.GateView;
import io.etcdagent.protocol.Notice;
import io.etcdagent.protocol.OperationKind;
import io.etcdagent.protocol.OperationState;
import io.etcdagent.protocol.Phase;
import java.io.IOException;
import java.util.ArrayList;
import java.util.List;
import java.util.Objects;

/**
 * Stops etcd for a rebuild on another host, and keeps it down until this host joins the new cluster or an operator
 * starts it. The data is left as it is.
 *
 * <p>This is the only stop that may cost the quorum of more than two voters. It uses neither the restart lock nor the
 * disruption record, which need that quorum, so the start inhibitor keeps the member down. Otherwise a boot or
 * configuration management could bring the old cluster back beside the new one.
 */
public final class RebuildStopOperation extends Operation {

    private final RebuildParticipant participant;

    public RebuildStopOperation(OperationRun run, OperationServices services, RebuildParticipant participant) {
        super(run, services);
        this.participant = participant;
    }

    @Override
    protected List<GateView> checkGates(GateStage stage) {
        List<GateView> gates = new ArrayList<>(
                RebuildGates.checkStop(observer.observe(), run.node().memberName(), run.request()));
        gates.addAll(services.gates().checkHost(stage));
        return gates;
    }

    @Override
    protected OperationResult run() throws OperationAbortedException, InterruptedException {
        // A checkpoint before the stop would displace that of an unfinished restart, which a crash must still complete.
        run.events().enterPhase(Phase.CHECK, "running the safety checks");
        refuseIfAnyFails(checkGates(GateStage.withoutLock(run)));
        try {
            run.recordInvocationId();
            // This comes first, so that a stop which crash recovery reports as done has the inhibitor too.
            blockStart();
            run.enterPhase(Phase.STOP, "stopping etcd");
            // An unfinished restart may have left the timer armed, which would bring back the old member.
            stop.disarmRescueTimer();
            run.commit();
            stop.stopEtcdOrAbort();
            run.advance(Phase.STOPPED, "recording that the member is stopped");
            return OperationResult.of(
                    OperationState.SUCCEEDED,
                    Notice.of(run.node().memberName() + " is stopped, and kept from starting.")
                            .withNext(spell(Steps.START
                                    .withPurpose("To go on with its old data instead")
                                    .optional())));
        } catch (OperationAbortedException e) {
            // Only the client knows whether it is safe to go back, so the inhibitor stays until it releases this host.
            return run.undo(e)
                    .withEtcdDown(OperationKind.STOP_FOR_REBUILD, "etcd may be stopped, or kept from starting.");
        }
    }

    private void blockStart() throws OperationAbortedException {
        try {
            // The API does not require a client to name the source.
            participant.blockStart(Objects.requireNonNullElse(run.request().member(), "another-host"));
        } catch (IOException e) {
            throw OperationAbortedException.failed("Cannot keep etcd from starting", e);
        }
    }
}
