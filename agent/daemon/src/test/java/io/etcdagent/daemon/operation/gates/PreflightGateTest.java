package io.etcdagent.daemon.operation.gates;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertTrue;

import io.etcdagent.daemon.operation.preflight.PreflightFinding;
import io.etcdagent.daemon.operation.preflight.PreflightFinding.Kind;
import io.etcdagent.daemon.operation.preflight.PreflightReport;
import io.etcdagent.daemon.operation.preflight.Procedure;
import io.etcdagent.daemon.operation.preflight.StartSafety;
import io.etcdagent.daemon.testing.ClusterFixture;
import io.etcdagent.protocol.GateId;
import io.etcdagent.protocol.GateView;
import io.etcdagent.protocol.json.Messages;
import java.util.List;
import java.util.Optional;
import java.util.Set;
import java.util.stream.Stream;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;

final class PreflightGateTest {
    @ParameterizedTest
    @CsvSource({
        "NOT_CHECKED, true",
        "SETTINGS_UNREADABLE, true",
        "HOST_COMMAND_UNUSABLE, true",
        "IGNORED_SETTINGS, false"
    })
    void check_partialPreflight_passesAsSkipped(Kind kind, boolean skipped) {
        PreflightReport report = new PreflightReport(List.of(new PreflightFinding(kind, "Problem.", "Remedy")));

        for (GateView gate : List.of(
                PreflightGate.check(report, Procedure.RESTART, Set.of(), ClusterFixture.SPELLING),
                PreflightGate.checkStart(StartSafety.judge(report, Optional.empty()), ClusterFixture.SPELLING))) {
            assertTrue(gate.passed());
            assertEquals(skipped, gate.wasSkipped());
            // Other gates are stored in etcd, where an older agent must find no new field.
            assertEquals(skipped, Messages.toJson(gate).contains("skipped"));
        }
    }

    @ParameterizedTest
    @CsvSource({
        "NOT_CHECKED IGNORED_SETTINGS, true, true, true",
        "SETTINGS_REJECTED, false, true, true",
        "INVALID_CERTIFICATE NOT_CHECKED, false, true, true",
        "INVALID_CERTIFICATE NO_DATA, false, false, true",
        "SETTINGS_REJECTED FORCE_NEW_CLUSTER, false, false, false"
    })
    void override_appliesUnlessStartIsUnsafe(String kinds, boolean passes, boolean restarts, boolean recovers) {
        PreflightReport report = new PreflightReport(Stream.of(kinds.split(" ", -1))
                .map(kind -> new PreflightFinding(Kind.valueOf(kind), "Problem.", "Remedy"))
                .toList());
        Set<GateId> overrides = Set.of(GateId.PREFLIGHT);

        assertEquals(
                passes,
                PreflightGate.check(report, Procedure.RESTART, Set.of(), ClusterFixture.SPELLING)
                        .passed());
        assertEquals(
                restarts,
                PreflightGate.check(report, Procedure.RESTART, overrides, ClusterFixture.SPELLING)
                        .passed());
        assertEquals(
                restarts,
                PreflightGate.checkStart(StartSafety.judge(report, Optional.empty()), ClusterFixture.SPELLING)
                        .passed());
        assertEquals(
                recovers,
                PreflightGate.check(report, Procedure.RECOVER, overrides, ClusterFixture.SPELLING)
                        .passed());
    }
}
