package io.etcdagent.daemon.api.watchdog;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertTrue;

import io.etcdagent.daemon.api.Samples;
import io.etcdagent.protocol.DiagnosisId;
import io.etcdagent.protocol.HealthReport;
import io.etcdagent.protocol.HealthReport.ClusterHealth;
import io.etcdagent.protocol.HealthReport.NodeHealth;
import io.etcdagent.protocol.HealthReport.UnitView;
import io.etcdagent.protocol.OperationKind;
import io.etcdagent.protocol.OperationState;
import io.etcdagent.protocol.OperationView;
import io.etcdagent.protocol.Phase;
import io.etcdagent.protocol.Reason;
import io.etcdagent.protocol.RolloutState;
import io.etcdagent.protocol.RolloutView;
import io.etcdagent.protocol.Verdict;
import java.time.Duration;
import java.util.List;
import java.util.Optional;
import java.util.stream.Stream;
import org.junit.jupiter.api.Test;

class StatusLineTest {

    private final HealthReport healthy = report(Verdict.HEALTHY, "active", "running");

    @Test
    void of_showsHealthAndUnitState() {
        assertEquals("healthy; etcd.service active", line(healthy));
        assertEquals(
                "UNAVAILABLE: No leader; etcd.service active",
                line(report(Verdict.UNAVAILABLE, "active", "running", "No leader.")));
        assertEquals(
                "degraded: node3 is unreachable; etcd.service activating (auto-restart)",
                line(report(
                        Verdict.DEGRADED, "activating", "auto-restart", "node3 is unreachable.", "Another reason.")));
    }

    @Test
    void of_degradedNodeInHealthyCluster_showsNodeVerdict() {
        NodeHealth node = Samples.node(Verdict.DEGRADED, healthy.node().unit(), Duration.ZERO, false);

        String line = line(new HealthReport(healthy.cluster(), List.of(), node, null, null));

        assertTrue(line.contains(Verdict.DEGRADED.wireName()), line);
    }

    @Test
    void of_runningOperation_showsOnlyOperation() {
        OperationView operation =
                Samples.operation(OperationKind.RESTART, OperationState.RUNNING, Phase.VERIFY, "waiting for settled");

        assertEquals(
                "restart of etcd-1: verify: waiting for settled",
                StatusLine.of(healthy, Optional.of(operation), Optional.of("pending cleanup")));
    }

    @Test
    void of_pendingWork_comesFirstOnOneLine() {
        assertEquals(
                "node1 is stopped READY=1; healthy; etcd.service active",
                StatusLine.of(healthy, Optional.empty(), Optional.of("node1 is stopped\nREADY=1")));
    }

    @Test
    void of_longReason_truncatesReason() {
        assertEquals(
                "degraded: " + "x".repeat(97) + "...; etcd.service active",
                line(report(Verdict.DEGRADED, "active", "running", "x".repeat(1000))));
    }

    @Test
    void of_longLine_truncatesLine() {
        String line = StatusLine.of(healthy, Optional.empty(), Optional.of("x".repeat(1000)));

        assertEquals(240, line.length());
        assertTrue(line.endsWith("..."));
    }

    @Test
    void of_staleCheck_showsAgeInsteadOfVerdict() {
        NodeHealth stale = node(healthy.node().unit(), Duration.ofMinutes(7));

        assertEquals(
                "health is stale (last check 7 min ago); etcd.service active",
                line(new HealthReport(healthy.cluster(), List.of(), stale, null, null)));
    }

    @Test
    void of_rollout_showsRollout() {
        RolloutView rollout = Samples.rollout(RolloutState.PAUSED);

        assertEquals(
                "rollout: etcd-1 next; healthy; etcd.service active",
                line(new HealthReport(healthy.cluster(), List.of(), healthy.node(), null, rollout)));
    }

    private static String line(HealthReport health) {
        return StatusLine.of(health, Optional.empty(), Optional.empty());
    }

    private static HealthReport report(Verdict verdict, String state, String subState, String... reasons) {
        UnitView unit =
                new UnitView("etcd.service", "systemd", state, subState, "invocation-1", Samples.TIME, 42, "success");
        return new HealthReport(
                        new ClusterHealth("c1", verdict, List.of(reasons), null),
                        List.of(),
                        node(unit, Duration.ZERO),
                        null,
                        null)
                .withReasons(Stream.of(reasons)
                        .map(reason -> Reason.of(DiagnosisId.MEMBER_DOWN, reason))
                        .toList());
    }

    private static NodeHealth node(UnitView unit, Duration age) {
        return Samples.node(Verdict.HEALTHY, unit, age, !age.isZero());
    }
}
