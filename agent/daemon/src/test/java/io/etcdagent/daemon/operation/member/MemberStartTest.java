package io.etcdagent.daemon.operation.member;

import static io.etcdagent.daemon.operation.engine.EngineFixture.newCheckpoint;
import static io.etcdagent.daemon.operation.engine.EngineFixture.request;
import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertTrue;

import io.etcdagent.daemon.cluster.view.HealthObservation;
import io.etcdagent.daemon.host.time.Time;
import io.etcdagent.daemon.operation.engine.EngineFixture;
import io.etcdagent.daemon.operation.engine.EngineFixture.InMemoryOperationStore;
import io.etcdagent.daemon.operation.engine.RecordingUnit;
import io.etcdagent.daemon.operation.engine.TestEngine;
import io.etcdagent.daemon.testing.AcceleratedTime;
import io.etcdagent.daemon.testing.ClusterFixture;
import io.etcdagent.daemon.testing.TestConnections;
import io.etcdagent.protocol.GateId;
import io.etcdagent.protocol.GateView;
import io.etcdagent.protocol.OperationKind;
import io.etcdagent.protocol.OperationRequest;
import java.time.Duration;
import java.util.List;
import java.util.Optional;
import java.util.concurrent.atomic.AtomicLong;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;

/** Tests waiting for a member that must become healthy within one minute and then stay healthy for ten minutes. */
@Timeout(600)
class MemberStartTest {

    private static final Duration MINUTE = Duration.ofMinutes(1);
    private static final Duration SETTLE_TIME = MINUTE.multipliedBy(10);

    /** Advances whenever a thread sleeps. */
    private final AtomicLong now = new AtomicLong();

    private final Time time = new AcceleratedTime(now::get, duration -> now.addAndGet(duration.toNanos()));
    private final RecordingUnit unit = new RecordingUnit(time::nanos);
    private final TestConnections connections = TestConnections.plain();

    /** The time at which the member becomes unreachable. */
    private Duration unreachableAt = Duration.ofDays(1);

    @AfterEach
    void tearDown() {
        connections.close();
    }

    @Test
    void startAndAwaitHealthy_healthyMember_settlesPastDeadline() throws Exception {
        assertEquals(List.of(), awaitMember());

        assertTrue(now.get() >= SETTLE_TIME.toNanos());
    }

    @Test
    void startAndAwaitHealthy_unreachableWhileSettling_fails() throws Exception {
        unreachableAt = MINUTE.multipliedBy(5);

        assertTrue(awaitMember().stream().anyMatch(gate -> gate.is(GateId.LOCAL_LINEARIZABLE_READ)));

        assertTrue(now.get() < SETTLE_TIME.toNanos());
    }

    @Test
    void startAndAwaitHealthy_observationBlockedDuringStart_retriesImmediately() throws Exception {
        Duration startupTime = Duration.ofSeconds(2);
        ClusterObserver observer = () -> {
            if (now.compareAndSet(0, startupTime.toNanos())) {
                return ClusterFixture.withLeader(3, 2).unreachable(1).observation();
            }
            return observe();
        };

        assertEquals(List.of(), awaitMember(observer, Duration.ZERO));

        assertEquals(startupTime.toNanos(), now.get());
    }

    /** Waits for the member and returns the gates that failed in the last observation. */
    private List<GateView> awaitMember() throws InterruptedException {
        return awaitMember(this::observe, SETTLE_TIME);
    }

    private List<GateView> awaitMember(ClusterObserver observer, Duration settleTime) throws InterruptedException {
        TestEngine engine = EngineFixture.unreachable(connections, Duration.ofSeconds(1))
                .newEngine(unit, observer, new InMemoryOperationStore(), time);
        OperationRequest request = request(OperationKind.RECOVER).withSettleSeconds((double) settleTime.toSeconds());
        MemberStart start = engine.lifecycle().newStart(engine.newRun(newCheckpoint("op-1", request)));
        return start.startAndAwaitHealthy(time.after(MINUTE));
    }

    private HealthObservation observe() {
        ClusterFixture cluster =
                ClusterFixture.withLeader(3, 2).observedAt(now.get()).unit(Optional.of(unit.state()));
        return (now.get() < unreachableAt.toNanos() ? cluster : cluster.unreachable(1)).observation();
    }
}
