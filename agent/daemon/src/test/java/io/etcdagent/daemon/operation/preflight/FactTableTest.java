package io.etcdagent.daemon.operation.preflight;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertNotEquals;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import io.etcdagent.daemon.operation.preflight.FactTable.Effect;
import io.etcdagent.daemon.operation.preflight.PreflightFinding.Kind;
import io.etcdagent.daemon.operation.preflight.PreflightFinding.Severity;
import io.etcdagent.protocol.GateId;
import io.etcdagent.protocol.OperationKind;
import java.util.List;
import java.util.Map;
import java.util.stream.Stream;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;
import org.junit.jupiter.params.provider.EnumSource;

class FactTableTest {

    @Test
    void table_hasCellForEveryFactAndProcedure() {
        assertEquals(
                Kind.values().length * Procedure.values().length,
                FactTable.parse(FactTable.TABLE).values().stream()
                        .mapToInt(Map::size)
                        .sum());
    }

    @ParameterizedTest
    @CsvSource({
        "(?m)^(NO_DATA +)hard, $1, NO_DATA needs one cell",
        "(?m)^(NO_DATA +)hard, $1?, Unknown effect",
        "(?m)^NO_DATA .*\\n, '', NO_DATA has no row",
        "(?m)^NO_DATA .*\\n, $0$0, NO_DATA has two rows",
        "' +guard', '', The columns must be"
    })
    void parse_incompleteTable_throws(String pattern, String replacement, String message) {
        String table = FactTable.TABLE.replaceFirst(pattern, replacement);

        String actual = assertThrows(IllegalArgumentException.class, () -> FactTable.parse(table))
                .getMessage();

        assertTrue(String.valueOf(actual).startsWith(message), actual);
    }

    @ParameterizedTest
    @EnumSource
    void startAndGuard_areRefusedOnProofAndOnlyThen(Kind fact) {
        PreflightFinding finding = new PreflightFinding(fact, "Problem.", "Remedy");

        assertEquals(finding.severity() == Severity.UNSAFE, finding.blocksStart());
        assertEquals(finding.isProven(), finding.effectOn(Procedure.GUARD).refuses());
    }

    /** Otherwise a start would be accepted that then leaves the member down. */
    @ParameterizedTest
    @EnumSource
    void requestedStart_isRefusedWheneverAnyStartIs(Kind fact) {
        assertTrue(!FactTable.effectOf(fact, Procedure.START).refuses()
                || FactTable.effectOf(fact, Procedure.REQUESTED_START) == Effect.HARD);
    }

    /** Otherwise a member would be stopped that the agent then refuses to start. */
    @ParameterizedTest
    @EnumSource(names = {"RESTART", "COMMAND", "REBOOT"})
    void restart_isRefusedWheneverItsStartWouldBeOrWouldFail(Procedure restart) {
        for (Kind fact : Kind.values()) {
            PreflightFinding finding = new PreflightFinding(fact, "Problem.", "Remedy");
            assertTrue(!finding.blocksStart() || finding.effectOn(restart) == Effect.HARD, fact::name);
            assertTrue(!finding.predictsFailure() || finding.effectOn(restart).refuses(), fact::name);
        }
    }

    @ParameterizedTest
    @EnumSource
    void softCell_isOnlyWhereTheRequestCanOverrideIt(OperationKind kind) {
        boolean soft =
                Stream.of(Kind.values()).anyMatch(fact -> FactTable.effectOf(fact, Procedure.of(kind)) == Effect.SOFT);

        assertTrue(!soft || GateId.overridableNames(kind).contains(GateId.PREFLIGHT.wireName()));
    }

    @ParameterizedTest
    @EnumSource(names = {"WAL_UNUSABLE", "DATABASE_DAMAGED"})
    void damage_leavesTheWayToReplacementOpen(Kind damage) {
        assertNotEquals(Effect.HARD, FactTable.effectOf(damage, Procedure.STOP));
        for (Procedure repair : List.of(Procedure.RECOVER, Procedure.JOIN, Procedure.REBUILD, Procedure.REMOVE)) {
            assertFalse(FactTable.effectOf(damage, repair).refuses(), repair::name);
        }
    }
}
