package io.etcdagent.daemon.operation;

import static io.etcdagent.daemon.operation.EngineFixture.checkpoint;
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

/** Tests what remains to be done for an operation if the agent died in one of its phases. */
class OperationCheckpointTest {

    private static final Set<Phase> NEVER = Set.of();

    private static Set<Phase> phases(OperationKind kind, Predicate<OperationCheckpoint> rule) {
        return EnumSet.allOf(Phase.class).stream()
                .filter(phase -> rule.test(checkpoint(kind, phase, "run-1", null)))
                .collect(Collectors.toSet());
    }

    private static Set<Phase> from(Phase first) {
        return EnumSet.range(first, Phase.CLEANUP);
    }

    private static Set<Phase> before(Phase end) {
        return EnumSet.complementOf(EnumSet.range(end, Phase.CLEANUP));
    }

    @Test
    void etcdMayBeDownByOurHandFromTheStopOnAndNeverByADefragmentation() {
        assertEquals(from(Phase.STOP), phases(OperationKind.RESTART, OperationCheckpoint::mayHaveStoppedEtcd));
        assertEquals(NEVER, phases(OperationKind.DEFRAGMENT, OperationCheckpoint::mayHaveStoppedEtcd));
    }

    @Test
    void onlyAStopThatMayHaveBeenCarriedOutAndIsNotOnItsWayBackKeepsEtcdDown() {
        assertEquals(Set.of(Phase.STOP, Phase.HOOK), phases(OperationKind.STOP, OperationCheckpoint::keepsMemberDown));
        assertEquals(NEVER, phases(OperationKind.RESTART, OperationCheckpoint::keepsMemberDown));
        assertEquals(NEVER, phases(OperationKind.START, OperationCheckpoint::keepsMemberDown));
    }

    /** No lock protects a rebuild, so it must not be left half done: the old data is moved last. */
    @Test
    void aRecoveryCanOnlyGoForwardFromTheRemovalOnAndARebuildOnceTheOldDataIsMoved() {
        assertEquals(from(Phase.REMOVE), phases(OperationKind.RECOVER, OperationCheckpoint::isCommittedReplacement));
        assertEquals(
                before(Phase.REMOVE), phases(OperationKind.RECOVER, OperationCheckpoint::isUncommittedReplacement));
        assertTrue(phases(OperationKind.REBUILD, OperationCheckpoint::isCommittedReplacement)
                .containsAll(from(Phase.MOVE_ASIDE)));
        assertTrue(phases(OperationKind.REBUILD, OperationCheckpoint::isUncommittedReplacement)
                .contains(Phase.STOP));
        assertEquals(NEVER, phases(OperationKind.RESTART, OperationCheckpoint::isCommittedReplacement));
        assertEquals(NEVER, phases(OperationKind.RESTART, OperationCheckpoint::isUncommittedReplacement));
    }

    @ParameterizedTest
    @EnumSource(OperationKind.class)
    void anOperationThatHasEndedHasNothingToFinish(OperationKind kind) {
        OperationCheckpoint ended = checkpoint(kind, Phase.STOP, "run-1", null).withState(OperationState.FAILED);

        assertEquals(Optional.empty(), ended.findUnfinished());
        assertFalse(ended.keepsMemberDown() || ended.isCommittedReplacement() || ended.isUncommittedReplacement());
    }

    /** Otherwise an agent that died during the recovery would start a member that an operator keeps down. */
    @Test
    void aRecoveryThatHasChangedNothingLeavesAStoppedMemberDown() {
        OperationCheckpoint stop = checkpoint(OperationKind.STOP, Phase.HOOK, "run-1", null);
        OperationCheckpoint recovery = checkpoint(OperationKind.RECOVER, Phase.STOP, "run-1", null);

        assertTrue(recovery.withPrevious(stop).keepsMemberDown());
        assertFalse(recovery.keepsMemberDown());
        assertFalse(recovery.withPhase(Phase.REMOVE).withPrevious(stop).keepsMemberDown());
    }
}
