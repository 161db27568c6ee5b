package io.etcdagent.daemon.operation;

import static io.etcdagent.daemon.operation.DependenciesBesideOneMember.left;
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
class JournalEntryTest {

    private static final Set<Phase> NEVER = Set.of();

    private static Set<Phase> phases(OperationKind kind, Predicate<JournalEntry> rule) {
        return EnumSet.allOf(Phase.class).stream()
                .filter(phase -> rule.test(left(kind, phase, "run-1", null)))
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
        assertEquals(from(Phase.STOP), phases(OperationKind.RESTART, JournalEntry::mayHaveStopped));
        assertEquals(NEVER, phases(OperationKind.DEFRAGMENT, JournalEntry::mayHaveStopped));
    }

    @Test
    void onlyAStopThatMayHaveBeenCarriedOutAndIsNotOnItsWayBackKeepsEtcdDown() {
        assertEquals(Set.of(Phase.STOP, Phase.HOOK), phases(OperationKind.STOP, JournalEntry::keepsDown));
        assertEquals(NEVER, phases(OperationKind.RESTART, JournalEntry::keepsDown));
        assertEquals(NEVER, phases(OperationKind.START, JournalEntry::keepsDown));
    }

    /** No lock protects a rebuild, so it must not be left half done: the old data is moved last. */
    @Test
    void aRecoveryCanOnlyGoForwardFromTheRemovalOnAndARebuildOnceTheOldDataIsMoved() {
        assertEquals(from(Phase.REMOVE), phases(OperationKind.RECOVER, JournalEntry::replacesMember));
        assertEquals(before(Phase.REMOVE), phases(OperationKind.RECOVER, JournalEntry::abandonedRecovery));
        assertTrue(phases(OperationKind.REBUILD, JournalEntry::replacesMember).containsAll(from(Phase.MOVE_ASIDE)));
        assertTrue(
                phases(OperationKind.REBUILD, JournalEntry::abandonedRecovery).contains(Phase.STOP));
        assertEquals(NEVER, phases(OperationKind.RESTART, JournalEntry::replacesMember));
        assertEquals(NEVER, phases(OperationKind.RESTART, JournalEntry::abandonedRecovery));
    }

    @ParameterizedTest
    @EnumSource(OperationKind.class)
    void anOperationThatHasEndedHasNothingToFinish(OperationKind kind) {
        JournalEntry ended = left(kind, Phase.STOP, "run-1", null).ended(OperationState.FAILED);

        assertEquals(Optional.empty(), ended.unfinished());
        assertFalse(ended.keepsDown() || ended.replacesMember() || ended.abandonedRecovery());
    }

    /** Otherwise an agent that died during the recovery would start a member that an operator keeps down. */
    @Test
    void aRecoveryThatHasChangedNothingLeavesAStoppedMemberDown() {
        Optional<JournalEntry> stop = Optional.of(left(OperationKind.STOP, Phase.HOOK, "run-1", null));
        JournalEntry recovery = left(OperationKind.RECOVER, Phase.STOP, "run-1", null);

        assertTrue(recovery.after(stop).keepsDown());
        assertFalse(recovery.keepsDown());
        assertFalse(recovery.at(Phase.REMOVE).after(stop).keepsDown());
    }
}
