package io.etcdagent.daemon.health.report;

import static org.junit.jupiter.api.Assertions.assertEquals;

import io.etcdagent.daemon.api.Samples;
import io.etcdagent.daemon.cluster.coordination.DisruptionRecord;
import io.etcdagent.daemon.cluster.coordination.SharedState.CachedDisruption;
import io.etcdagent.daemon.cluster.coordination.SharedState.CachedDisruption.State;
import io.etcdagent.daemon.cluster.view.ClusterView;
import io.etcdagent.daemon.cluster.view.Findings;
import io.etcdagent.protocol.OperationKind;
import io.etcdagent.protocol.Phase;
import java.time.Duration;
import java.util.Optional;
import java.util.stream.Stream;
import org.junit.jupiter.api.Test;

class PlannedWorkTest {

    private static final Duration STALE_AFTER = Duration.ofSeconds(20);
    private static final String DETAILS = " (since 2026-11-23T03:00:00Z, reason: a new disk). ";

    private static Optional<String> reason(State state, Duration age, String... failure) {
        return PlannedWork.describe(
                        new CachedDisruption(state, age, Stream.of(failure).findFirst()),
                        Optional.empty(),
                        Findings.of(ClusterView.builder().build()),
                        STALE_AFTER)
                .map(concern -> concern.reason().message());
    }

    private static void assertReason(String expected, State state, Duration age, String... failure) {
        assertEquals(Optional.of(expected), reason(state, age, failure));
    }

    private static State present(OperationKind kind) {
        return new State.Present(new DisruptionRecord.StoredDisruption(
                Samples.disruption("op-1", kind, Phase.STOP, Samples.TIME), 42, 43));
    }

    @Test
    void describe_recordPresent_namesCause() {
        assertReason(
                "node2 is under maintenance" + DETAILS.stripTrailing(), present(OperationKind.STOP), Duration.ZERO);
        assertReason("node2 is restarting" + DETAILS.stripTrailing(), present(OperationKind.RESTART), Duration.ZERO);
        assertReason(
                "A member may be down for maintenance. Unsupported version 2.",
                new State.Unsupported("Unsupported version 2"),
                Duration.ZERO);
    }

    @Test
    void describe_readFailed_reportsAge() {
        assertReason(
                "node2 is under maintenance" + DETAILS
                        + "Read timed out. The disruption record was last read 90 s ago.",
                present(OperationKind.STOP),
                Duration.ofSeconds(90),
                "Read timed out");
    }

    @Test
    void describe_noRecord_reportsOnlyProlongedFailure() {
        assertEquals(Optional.empty(), reason(new State.Absent(), STALE_AFTER, "Read timed out"));
        assertReason(
                "Cannot determine whether a member is down for maintenance. Read timed out."
                        + " There was no disruption record 21 s ago.",
                new State.Absent(),
                STALE_AFTER.plusSeconds(1),
                "Read timed out");
        assertReason(
                "Cannot determine whether a member is down for maintenance. Read timed out.",
                new State.NeverRead(),
                STALE_AFTER.plusSeconds(1),
                "Read timed out");
    }
}
