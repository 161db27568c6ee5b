package io.etcdagent.daemon.cluster.coordination;

import static org.junit.jupiter.api.Assertions.assertEquals;

import io.etcdagent.daemon.operation.engine.EngineFixture;
import io.etcdagent.daemon.operation.state.OperationCheckpoint;
import io.etcdagent.protocol.OperationKind;
import io.etcdagent.protocol.Phase;
import java.util.Arrays;
import java.util.EnumSet;
import java.util.List;
import java.util.Set;
import java.util.stream.Collectors;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.EnumSource;

/** Checks every rule for every kind and phase. A new phase needs a row in the table. */
class PhaseRulesTest {

    private static final Set<OperationKind> ONLINE_KINDS = EnumSet.of(
            OperationKind.DEFRAGMENT, OperationKind.CLEAR_ALARM, OperationKind.CHECK_JOIN, OperationKind.REMOVE);
    private static final Set<OperationKind> EXPLICIT_START_KINDS = EnumSet.of(
            OperationKind.STOP_FOR_COMMAND,
            OperationKind.STOP_FOR_UPGRADE,
            OperationKind.STOP_FOR_REBOOT,
            OperationKind.STOP,
            OperationKind.STOP_FOR_REBUILD,
            OperationKind.REBOOT_LOCK,
            OperationKind.GUARD);
    private static final Set<OperationKind> REPLACEMENT_KINDS = EnumSet.of(
            OperationKind.LEAVE,
            OperationKind.REMOVE,
            OperationKind.RECOVER,
            OperationKind.REBUILD,
            OperationKind.RESTORE,
            OperationKind.PREPARE_REBUILD,
            OperationKind.JOIN);

    /**
     * The columns give the expected results of mayHaveAffectedEtcd (for operations that leave etcd running),
     * mayHaveArmedTimer, mayHaveStoppedEtcd, isAfterStop, needsExplicitStart, isCommittedMembershipChange and
     * hasReachedStart.
     */
    private static final String TABLE = """
            QUEUE        - - - - - - -
            CHECK        - - - - - - -
            MOVE_LEADER  - - - - - - -
            RECORD       - - - - - - -
            COMPACT      x - - - - - -
            DEFRAGMENT   x - - - - - -
            RESCUE_TIMER x x - - - - -
            STOP         x x x - x - -
            STOPPED      x x x x x - -
            REMOVE       x x x x - x -
            MOVE_ASIDE   x x x x - x -
            ADD          x x x x - x -
            BOOTSTRAP    x x x x - x -
            START        x x x x - x x
            CATCH_UP     x x x x - x x
            PROMOTE      x x x x - x x
            VERIFY       x x x x - x x
            COMPARE      x x x x - x x
            CLEANUP      x x x x - x x
            """;

    private record Row(Phase phase, List<Boolean> columns) {

        static Row parse(String line) {
            String[] cells = line.split(" +", -1);
            return new Row(
                    Phase.valueOf(cells[0]),
                    Arrays.stream(cells).skip(1).map("x"::equals).toList());
        }
    }

    private static final List<Row> ROWS = TABLE.lines().map(Row::parse).toList();

    @Test
    void table_coversEveryPhase() {
        assertEquals(EnumSet.allOf(Phase.class), ROWS.stream().map(Row::phase).collect(Collectors.toSet()));
    }

    @ParameterizedTest
    @EnumSource(OperationKind.class)
    void rules_matchTable(OperationKind kind) {
        boolean online = ONLINE_KINDS.contains(kind);
        for (Row row : ROWS) {
            Phase phase = row.phase();
            List<Boolean> columns = row.columns();
            String name = phase.name();
            OperationCheckpoint checkpoint = EngineFixture.checkpoint(kind, phase, null);
            assertEquals(columns.get(online ? 0 : 2), PhaseRules.mayHaveAffectedEtcd(kind, phase), name);
            assertEquals(columns.get(1), PhaseRules.mayHaveArmedTimer(phase), name);
            assertEquals(!online && columns.get(2), checkpoint.mayHaveStoppedEtcd(), name);
            assertEquals(columns.get(3), PhaseRules.isAfterStop(phase), name);
            assertEquals(EXPLICIT_START_KINDS.contains(kind) && columns.get(4), checkpoint.needsExplicitStart(), name);
            assertEquals(
                    REPLACEMENT_KINDS.contains(kind) && columns.get(5), checkpoint.isCommittedMembershipChange(), name);
            assertEquals(
                    !online && kind != OperationKind.LEAVE && columns.get(6),
                    PhaseRules.hasReachedStart(kind, phase),
                    name);
        }
    }
}
