package io.etcdagent.daemon.operation.state;

import static io.etcdagent.daemon.operation.engine.EngineFixture.checkpoint;
import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertTrue;

import io.etcdagent.protocol.OperationKind;
import io.etcdagent.protocol.OperationState;
import io.etcdagent.protocol.Phase;
import java.util.EnumSet;
import java.util.Optional;
import java.util.Set;
import java.util.function.Predicate;
import java.util.stream.Collectors;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.EnumSource;

/** Tests what a checkpoint in each phase implies after a crash. */
class OperationCheckpointTest {

    private static final Set<Phase> NO_PHASES = Set.of();

    private static Set<Phase> matchingPhases(OperationKind kind, Predicate<OperationCheckpoint> rule) {
        return EnumSet.allOf(Phase.class).stream()
                .filter(phase -> rule.test(checkpoint(kind, phase, "run-1")))
                .collect(Collectors.toSet());
    }

    private static Set<Phase> phasesFrom(Phase first) {
        return EnumSet.range(first, Phase.CLEANUP);
    }

    private static Set<Phase> phasesBefore(Phase end) {
        return EnumSet.complementOf(EnumSet.range(end, Phase.CLEANUP));
    }

    @Test
    void mayHaveStoppedEtcd_fromStopPhaseExceptForDefragmentation() {
        assertEquals(
                phasesFrom(Phase.STOP), matchingPhases(OperationKind.RESTART, OperationCheckpoint::mayHaveStoppedEtcd));
        assertEquals(NO_PHASES, matchingPhases(OperationKind.DEFRAGMENT, OperationCheckpoint::mayHaveStoppedEtcd));
    }

    @Test
    void keepsMemberDown_onlyAfterStopOperationStoppedEtcd() {
        assertEquals(
                Set.of(Phase.STOP, Phase.STOPPED),
                matchingPhases(OperationKind.STOP, OperationCheckpoint::keepsMemberDown));
        assertEquals(NO_PHASES, matchingPhases(OperationKind.RESTART, OperationCheckpoint::keepsMemberDown));
        assertEquals(NO_PHASES, matchingPhases(OperationKind.START, OperationCheckpoint::keepsMemberDown));
    }

    /**
     * A rebuild holds no lock, so it moves the old data aside as late as possible. From then on, the rebuild must run
     * to completion.
     */
    @Test
    void isCommittedMembershipChange_fromRemoveOrMoveAsidePhase() {
        assertEquals(
                phasesFrom(Phase.REMOVE),
                matchingPhases(OperationKind.RECOVER, OperationCheckpoint::isCommittedMembershipChange));
        assertEquals(
                phasesBefore(Phase.REMOVE),
                matchingPhases(OperationKind.RECOVER, OperationCheckpoint::isUncommittedMembershipChange));
        assertTrue(matchingPhases(OperationKind.REBUILD, OperationCheckpoint::isCommittedMembershipChange)
                .containsAll(phasesFrom(Phase.MOVE_ASIDE)));
        assertTrue(matchingPhases(OperationKind.REBUILD, OperationCheckpoint::isUncommittedMembershipChange)
                .contains(Phase.STOP));
        assertEquals(
                NO_PHASES, matchingPhases(OperationKind.RESTART, OperationCheckpoint::isCommittedMembershipChange));
        assertEquals(
                NO_PHASES, matchingPhases(OperationKind.RESTART, OperationCheckpoint::isUncommittedMembershipChange));
    }

    @ParameterizedTest
    @EnumSource(OperationKind.class)
    void finishedOperation_leavesNoPendingWork(OperationKind kind) {
        OperationCheckpoint finished =
                checkpoint(kind, Phase.STOP, "run-1").end(OperationState.FAILED, OperationOutcome.UNKNOWN);

        assertEquals(Optional.empty(), finished.findUnfinished());
        assertFalse(finished.keepsMemberDown()
                || finished.isCommittedMembershipChange()
                || finished.isUncommittedMembershipChange());
    }

    /** An agent that crashes during the recovery must not start a member that is stopped for maintenance. */
    @Test
    void keepsMemberDown_uncommittedRecovery_inheritsFromPreviousStop() {
        OperationCheckpoint stop = checkpoint(OperationKind.STOP, Phase.STOPPED, "run-1");
        OperationCheckpoint recovery = checkpoint(OperationKind.RECOVER, Phase.STOP, "run-1");

        assertTrue(recovery.withPrevious(stop).keepsMemberDown());
        assertFalse(recovery.keepsMemberDown());
        assertFalse(recovery.withPhase(Phase.REMOVE).withPrevious(stop).keepsMemberDown());
    }
}
