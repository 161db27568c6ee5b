package io.etcdagent.daemon.operation;

import static io.etcdagent.daemon.operation.EngineFixture.newCheckpoint;
import static io.etcdagent.daemon.operation.EngineFixture.request;
import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertTrue;

import io.etcdagent.daemon.cluster.HealthObservation;
import io.etcdagent.daemon.gates.Gate;
import io.etcdagent.daemon.operation.EngineFixture.InMemoryOperationStore;
import io.etcdagent.daemon.testing.AcceleratedTime;
import io.etcdagent.daemon.testing.ClusterFixture;
import io.etcdagent.daemon.testing.TestConnections;
import io.etcdagent.daemon.time.Time;
import io.etcdagent.protocol.OperationKind;
import io.etcdagent.protocol.OperationRequest;
import java.time.Duration;
import java.util.Optional;
import java.util.concurrent.atomic.AtomicLong;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;

/** Tests how long a member is waited for that must stay healthy for ten minutes, and has one to become healthy. */
@Timeout(600)
class MemberStartTest {

    private static final Duration MINUTE = Duration.ofMinutes(1);
    private static final Duration SETTLE = MINUTE.multipliedBy(10);

    /** Advances when somebody waits. */
    private final AtomicLong now = new AtomicLong();

    private final Time time = new AcceleratedTime(now::get, pause -> now.addAndGet(pause.toNanos()));
    private final RecordingUnit unit = new RecordingUnit(time::nanos);
    private final TestConnections connections = TestConnections.plain();

    /** From then on the member does not answer. */
    private Duration silentFrom = Duration.ofDays(1);

    @AfterEach
    void disconnect() {
        connections.close();
    }

    @Test
    void aHealthyMemberHasTheTimeToStaySo() throws Exception {
        assertEquals("", closedInTheEnd());

        assertTrue(now.get() >= SETTLE.toNanos());
    }

    @Test
    void aMemberThatFallsSilentLaterIsNotWaitedForAnyLonger() throws Exception {
        silentFrom = MINUTE.multipliedBy(5);

        assertTrue(closedInTheEnd().contains("local-linearizable-read"));

        assertTrue(now.get() < SETTLE.toNanos());
    }

    /** Waits for the member, and returns the names of the gates that were closed at the last look. */
    private String closedInTheEnd() throws InterruptedException {
        TestEngine engine = EngineFixture.unreachable(connections, Duration.ofSeconds(1))
                .newEngine(unit, this::look, new InMemoryOperationStore(), time);
        OperationRequest request = request(OperationKind.RECOVER).withSettleSeconds((double) SETTLE.toSeconds());
        MemberStart member = engine.lifecycle().newStart(engine.newRun(newCheckpoint("op-1", request)));
        return Gate.joinNames(member.startAndAwaitHealthy(time.after(MINUTE)));
    }

    private HealthObservation look() {
        ClusterFixture seen =
                ClusterFixture.withLeader(3, 2).observedAt(now.get()).unit(Optional.of(unit.state()));
        return (now.get() < silentFrom.toNanos() ? seen : seen.unreachable(1)).observation();
    }
}
