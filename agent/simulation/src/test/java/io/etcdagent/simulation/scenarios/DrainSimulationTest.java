package io.etcdagent.simulation.scenarios;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertTrue;

import io.etcdagent.protocol.OperationKind;
import io.etcdagent.protocol.OperationRequest;
import io.etcdagent.protocol.OperationState;
import io.etcdagent.simulation.host.SimulatedHost;
import io.etcdagent.simulation.host.SimulatedUnit.StopWork;
import io.etcdagent.simulation.kernel.Scheduler;
import java.time.Duration;
import java.util.concurrent.atomic.AtomicLong;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;

/** Tests when a stop closes the connections that keep etcd waiting. The times are those of the simulated clock. */
class DrainSimulationTest {

    /** Longer than etcd's seven seconds, so that the up to two of the stop itself cannot blur a result. */
    private static final Duration WATCH_DELAY = Duration.ofSeconds(20);

    @ParameterizedTest
    @CsvSource({
        "0, NONE, 0, 0, 4",
        "0, COMPUTING, 4, 4, 8",
        "0, SENDING, 4, 4, 8",
        "0, QUEUED, 4, 4, 8",
        "0, COMPUTING, 60, 20, 24",
        "0, SENDING, 60, 20, 24",
        "0, UNSUPPORTED, 0, 20, 24",
        "8, NONE, 0, 8, 12",
        "6, SENDING, 4, 10, 14",
        "45, NONE, 0, 45, 49"
    })
    void restart_clientWatches_closesOnlyOnceItsRequestsHaveEnded(
            int secondsBeforeSignal, StopWork work, int workSeconds, int minSeconds, int maxSeconds) {
        Scheduler.runMany(2, scheduler -> {
            RepairFixture fixture = new RepairFixture(scheduler, 3);
            SimulatedHost host = fixture.hosts.get(0);
            host.unit().delayStops(Duration.ofSeconds(secondsBeforeSignal));
            host.unit().delayStopsForWatches(WATCH_DELAY);
            host.unit().workDuringStops(work, Duration.ofSeconds(workSeconds));
            AtomicLong stopNanos = new AtomicLong();
            AtomicLong startNanos = new AtomicLong();
            host.unit().beforeStop(() -> stopNanos.set(scheduler.nanos()));
            host.unit().onAgentStart(() -> startNanos.set(scheduler.nanos()));

            assertTrue(fixture.submit(host, OperationRequest.of(OperationKind.RESTART))
                    .isPresent());
            fixture.awaitIdle(host);

            assertEquals(OperationState.SUCCEEDED, fixture.lastOperation(host).state());
            long seconds = Duration.ofNanos(startNanos.get() - stopNanos.get()).toSeconds();
            assertTrue(seconds >= minSeconds && seconds < maxSeconds, "the stop took " + seconds + " s");
        });
    }
}
