package io.etcdagent.daemon.health.advice;

import io.etcdagent.daemon.cluster.assessment.Assessment;
import io.etcdagent.daemon.cluster.assessment.Assessment.Data;
import io.etcdagent.daemon.cluster.assessment.Assessment.Intent;
import io.etcdagent.daemon.cluster.coordination.DisruptionRecord.Disruption;
import io.etcdagent.daemon.cluster.coordination.MemberState;
import io.etcdagent.daemon.cluster.steps.Steps;
import io.etcdagent.daemon.cluster.view.Liveness;
import io.etcdagent.daemon.cluster.view.Quorum;
import io.etcdagent.daemon.etcd.model.Member;
import io.etcdagent.protocol.RepairAction;
import io.etcdagent.protocol.Step;
import io.etcdagent.protocol.UnlockRequest;
import java.util.Optional;

/** Plans for a member that is under maintenance, on this host or another. */
final class MaintenanceRows extends Rows {

    MaintenanceRows(Assessment state, GatePreview gates) {
        super(state, gates);
    }

    /**
     * Returns whether a command is at work on this host's member, and the quorum does not need it. With one or two voters
     * it always does, but the owner has accepted that outage.
     */
    boolean hasLiveOwner() {
        return state.intent() == Intent.AWAIT_OWNER
                && (target.quorum() != Quorum.LOST
                        || target.members()
                                .filter(list -> list.voters().size() > list.quorum())
                                .isEmpty());
    }

    Plan awaitOwner() {
        return Plan.of(RepairAction.WAIT, Steps.AWAIT_OWNER);
    }

    Plan awaitOtherHost() {
        Disruption record = otherRecord().orElseThrow();
        Optional<Member> member =
                state.otherMembers().stream().filter(record::isFor).findFirst();
        // Only the agent there can say that the owner has gone, so this needs a host that still answers.
        boolean reachable = member.filter(other -> target.liveness(other) != Liveness.UNKNOWN && !isAbsent(other))
                .isPresent();
        if (reachable && record.findLiveOwnerTask().isPresent()) {
            return Plan.of(RepairAction.WAIT, Steps.AWAIT_OWNER.on(record.host()));
        }
        if (record.state() == MemberState.STOPPED
                && member.filter(other ->
                                target.isHealthy(other) && !findings.lostFiles().includes(other))
                        .isPresent()) {
            return Plan.of(
                    RepairAction.START,
                    Steps.START.withPurpose("Once the work is done").on(record.host()));
        }
        String purpose = findCause(member.stream().toList()).isPresent() ? "To see the fix" : describePurpose(record);
        Plan plan = Plan.of(
                RepairAction.DIAGNOSE, Step.FIND_CAUSE.withPurpose(purpose).on(record.host()));
        // Any maintenance may include a reboot, which looks just like this.
        if (reachable
                || (record.plannedState().awaitsStart()
                        && record.isWithinRebootTime(gates.observation().observedAt()))) {
            return plan;
        }
        return plan.or(onTargetHost(UnlockRequest.forceStep(record.operation(), record.host())));
    }

    /**
     * Returns whether there is maintenance to attend to. A member that needs new data is replaced instead, unless the
     * record of a reboot blocks the repair of the others.
     */
    boolean isUnderMaintenance() {
        if (!isServing()) {
            return state.disruption().isPresent() && state.member().isEmpty();
        }
        return (state.disruption().isPresent() || state.intent() != Intent.NONE)
                && (!state.needsNewData() || (awaitsReboot() && state.data() == Data.ABSENT));
    }

    private static String describePurpose(Disruption record) {
        if (record.plannedState() == MemberState.REBOOTING) {
            return "Wait for the reboot. If the member does not return";
        }
        return record.isKeepingMemberDown() ? "To see how to end the maintenance" : "To see its progress";
    }

    private boolean awaitsReboot() {
        return state.disruption()
                .filter(record -> record.plannedState() == MemberState.REBOOTING)
                .isPresent();
    }

    Plan endMaintenance() {
        return switch (state.intent()) {
            case KEEP_STOPPED ->
                Plan.of(
                        RepairAction.START,
                        awaitsReboot() ? Steps.RELEASE_REBOOT_LOCK : Steps.START.withPurpose("To end the maintenance"));
            case AWAIT_OWNER -> awaitOwner();
            case OPERATING, KEEP_RUNNING -> await();
            case NONE ->
                await().or(state.disruption()
                        .map(record -> UnlockRequest.forceStep(record.operation(), record.host()))
                        .orElseThrow());
        };
    }
}
