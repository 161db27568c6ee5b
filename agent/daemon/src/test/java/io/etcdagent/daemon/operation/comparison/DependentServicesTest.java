package io.etcdagent.daemon.operation.comparison;

import static org.junit.jupiter.api.Assertions.assertEquals;

import io.etcdagent.daemon.host.systemd.EtcdUnit.Dependent;
import io.etcdagent.daemon.host.systemd.UnitState.ActiveState;
import io.etcdagent.daemon.host.time.Heartbeat;
import io.etcdagent.daemon.host.time.Time;
import io.etcdagent.daemon.operation.OperationEvents;
import io.etcdagent.daemon.operation.OperationResult;
import io.etcdagent.daemon.operation.engine.EngineFixture;
import io.etcdagent.daemon.testing.FakeTime;
import io.etcdagent.daemon.testing.FakeUnit;
import io.etcdagent.protocol.OperationKind;
import io.etcdagent.protocol.OperationRequest;
import io.etcdagent.protocol.OperationState;
import java.nio.file.Path;
import java.time.Duration;
import java.util.List;
import java.util.Optional;
import java.util.concurrent.atomic.AtomicLong;
import java.util.function.LongFunction;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

class DependentServicesTest {
    private static final OperationResult DONE = OperationResult.of(OperationState.SUCCEEDED, "Done.");
    private static final Duration TIMEOUT = Duration.ofMinutes(5);
    private static final Dependent A = new Dependent("a.service", true, "first");
    private static final Dependent B = new Dependent("b.service", true, "first");

    @TempDir
    Path directory;

    private final AtomicLong nanos = new AtomicLong();

    /** A wait takes no real time. */
    private final Time time = new FakeTime(nanos::get) {
        @Override
        public Signal signal() {
            return new Signal() {
                @Override
                public void raise() {}

                @Override
                public boolean await(Duration timeout) {
                    nanos.addAndGet(timeout.toNanos());
                    return false;
                }
            };
        }
    };

    private final OperationEvents events = new OperationEvents(
            EngineFixture.newCheckpoint("op", EngineFixture.request(OperationKind.START)),
            "m1",
            new Heartbeat(nanos::get),
            time);

    /** The services at a given second. */
    private LongFunction<List<Dependent>> services = second -> List.of(A, B);

    private ActiveState etcd = ActiveState.ACTIVE;

    /** Each call stands for a restart of the agent. */
    private ResultCheck load() {
        FakeUnit unit = new FakeUnit(() -> FakeUnit.state(etcd, "run")) {
            @Override
            public List<Dependent> dependents() {
                return services.apply(Duration.ofNanos(nanos.get()).toSeconds());
            }
        };
        return new ResultCheck(
                new FixedMeter(Measurement.UNKNOWN),
                new DependentServices(unit, directory.resolve("dependents.json"), TIMEOUT, time),
                unit.spelling(),
                directory.resolve("before.json"),
                time);
    }

    private static void begin(ResultCheck check) {
        check.forget();
        check.recordBefore(OperationRequest.of(OperationKind.STOP), Optional.empty());
    }

    private OperationResult verifyAfter(LongFunction<List<Dependent>> later) throws InterruptedException {
        ResultCheck dependents = load();
        begin(dependents);
        services = later;
        return dependents.verify(DONE, true, Optional.empty(), events);
    }

    @Test
    void verify_serviceExitsDuringMaintenance_failsOnceEtcdRuns() throws InterruptedException {
        begin(load());
        etcd = ActiveState.INACTIVE;
        services = second -> List.of(B);
        assertEquals(DONE, load().verify(DONE, true, Optional.empty(), events));
        load().recordBefore(OperationRequest.of(OperationKind.START), Optional.empty());
        etcd = ActiveState.ACTIVE;

        ResultCheck check = load();
        OperationResult result = check.verify(DONE, true, Optional.empty(), events);

        assertEquals(OperationState.FAILED, result.state());
        assertEquals(
                "a.service ran on m1 before, but no longer does. Done. To start it: systemctl start a.service",
                result.message());
        assertEquals(List.of("a.service"), events.view().stoppedServices());
        assertEquals(DONE, check.verify(DONE, true, Optional.empty(), events));

        // An agent that has crashed before it saved the result finds the same again.
        assertEquals(result, load().verify(DONE, true, Optional.empty(), events));
        check.forget();
        assertEquals(DONE, load().verify(DONE, true, Optional.empty(), events));
    }

    @Test
    void verify_serviceWasStoppedBetweenUnrelatedOperations_succeeds() throws InterruptedException {
        begin(load());
        services = second -> List.of(B);

        assertEquals(DONE, verifyAfter(services));
    }

    @Test
    void verify_servicesWereUndisturbed_doesNotWait() throws InterruptedException {
        assertEquals(DONE, verifyAfter(services));
        assertEquals(0, nanos.get());
    }

    @Test
    void verify_serviceWasAlreadyFailing_succeeds() throws InterruptedException {
        services = second -> List.of(A, new Dependent(B.name(), false, "first"));

        assertEquals(DONE, verifyAfter(second -> List.of(A)));
    }

    @Test
    void verify_serviceTakesMinutesToStart_waitsForIt() throws InterruptedException {
        assertEquals(DONE, verifyAfter(second -> List.of(A, new Dependent(B.name(), second > 200, "second"))));
    }

    @Test
    void verify_serviceExitsSoonAfterItsStart_fails() throws InterruptedException {
        verifyAfter(second -> second < 5 ? List.of(A, new Dependent(B.name(), true, "second")) : List.of(A));

        assertEquals(List.of(B.name()), events.view().stoppedServices());
    }

    @Test
    void verify_serviceIsActiveInEachAttemptOfRestartLoop_fails() throws InterruptedException {
        verifyAfter(second -> List.of(A, new Dependent(B.name(), true, "attempt" + second / 3)));

        assertEquals(List.of(B.name()), events.view().stoppedServices());
        assertEquals(TIMEOUT.toNanos(), nanos.get());
    }
}
