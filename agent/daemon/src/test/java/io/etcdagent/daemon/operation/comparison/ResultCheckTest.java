package io.etcdagent.daemon.operation.comparison;

import static org.junit.jupiter.api.Assertions.assertEquals;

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
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;

class ResultCheckTest {
    @TempDir
    Path directory;

    /** The file is missing if it could not be written, or if the agent was upgraded between the stop and the start. */
    @ParameterizedTest
    @CsvSource({
        "STOP_FOR_UPGRADE, 3.5.21, FAILED",
        "STOP_FOR_UPGRADE, 3.6.4, FAILED",
        "STOP_FOR_UPGRADE, 3.6.5, SUCCEEDED",
        "STOP_FOR_COMMAND, 3.5.21, SUCCEEDED"
    })
    void verify_startWithoutSavedMeasurement_takesVersionFromTheStop(
            OperationKind stopKind, String running, OperationState expected) throws InterruptedException {
        Time time = new FakeTime(() -> 0);
        FakeUnit unit = new FakeUnit(() -> FakeUnit.state(ActiveState.ACTIVE, "run"));
        ResultCheck check = new ResultCheck(
                new FixedMeter(new Measurement(null, running, List.of(), null, List.of(), false, null, null)),
                new DependentServices(unit, directory.resolve("dependents.json"), Duration.ZERO, time),
                unit.spelling(),
                directory.resolve("before.json"),
                time);
        OperationRequest stop =
                OperationRequest.of(stopKind).withTargetVersion("3.6.5").withProgram("apt-get");
        OperationRequest start = OperationRequest.of(OperationKind.START).withRequestId("request");
        OperationEvents events =
                new OperationEvents(EngineFixture.newCheckpoint("start", start), "m1", new Heartbeat(() -> 0), time);

        check.recordBefore(start, Optional.of(EngineFixture.newCheckpoint("stop", stop)));
        OperationResult result =
                check.verify(OperationResult.of(OperationState.SUCCEEDED, "Done."), true, Optional.empty(), events);

        assertEquals(expected, result.state(), result::message);
    }
}
