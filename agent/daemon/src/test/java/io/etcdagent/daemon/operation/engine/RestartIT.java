package io.etcdagent.daemon.operation.engine;

import static io.etcdagent.daemon.operation.engine.EngineFixture.KEYS;
import static io.etcdagent.daemon.operation.engine.EngineFixture.request;
import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertTrue;

import io.etcdagent.daemon.cluster.coordination.DisruptionRecord;
import io.etcdagent.daemon.cluster.view.HealthObservation;
import io.etcdagent.daemon.host.files.AtomicFile;
import io.etcdagent.daemon.host.systemd.RescueTimer;
import io.etcdagent.daemon.host.systemd.UnitException;
import io.etcdagent.daemon.host.systemd.UnitState;
import io.etcdagent.daemon.host.time.Time;
import io.etcdagent.daemon.operation.gates.RequestRefusedException;
import io.etcdagent.daemon.operation.gates.StartGates;
import io.etcdagent.daemon.operation.preflight.PreflightFinding;
import io.etcdagent.daemon.operation.state.FileOperationStore;
import io.etcdagent.daemon.operation.state.OperationCheckpoint;
import io.etcdagent.daemon.operation.state.OperationStore;
import io.etcdagent.daemon.operation.state.OperationStoreException;
import io.etcdagent.daemon.testing.ClusterFixture;
import io.etcdagent.daemon.testing.FakeTime;
import io.etcdagent.daemon.testing.FakeUnit;
import io.etcdagent.daemon.testing.GateNames;
import io.etcdagent.daemon.testing.SharedClusterExtension;
import io.etcdagent.daemon.testing.TestConnections;
import io.etcdagent.protocol.GateId;
import io.etcdagent.protocol.OperationKind;
import io.etcdagent.protocol.OperationState;
import io.etcdagent.protocol.OperationView;
import io.etcdagent.testkit.Await;
import io.etcdagent.testkit.Etcdctl;
import io.etcdagent.testkit.LocalCluster;
import java.io.IOException;
import java.net.URI;
import java.nio.file.Path;
import java.time.Duration;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.CopyOnWriteArrayList;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.concurrent.atomic.AtomicLong;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.extension.ExtendWith;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;
import org.junit.jupiter.params.provider.EnumSource;

/**
 * Tests the order of calls when a member is stopped and started, and the failures that prevent the stop. The restart
 * lock and disruption record are stored in a real etcd. The unit, timer, store and observer are fakes that record each
 * call and fail on demand.
 */
@ExtendWith(SharedClusterExtension.class)
final class RestartIT {

    private static final Duration TIMEOUT = Duration.ofSeconds(60);

    private final URI endpoint;

    /** The fake clock, which does not advance on its own. */
    private final AtomicLong now = new AtomicLong();

    /** The recorded calls, in order. */
    private final List<String> calls = new CopyOnWriteArrayList<>();

    /** The calls that fail the next time they are made. */
    private final Set<String> failingCalls = ConcurrentHashMap.newKeySet();

    /** Actions that run the next time a call is made. */
    private final Map<String, Runnable> callActions = new ConcurrentHashMap<>();

    private final ScriptedUnit unit = new ScriptedUnit();

    private boolean formsOwnCluster;

    private Optional<DisruptionRecord.StoredDisruption> remainingRecord = Optional.empty();

    @TempDir
    private Path directory;

    RestartIT(LocalCluster cluster) {
        this.endpoint = cluster.endpoints().get(0);
    }

    /** Writes can be slow on a failing disk, so nothing is written between the final gate check and the start. */
    @Test
    void restart_writesNothingBetweenFinalCheckAndStart() throws Exception {
        OperationView result = restart();

        assertEquals(OperationState.SUCCEEDED, result.state(), result::toString);
        assertEquals(
                List.of("arm", "write stop", "observe", "require armed", "stop", "start", "write start"),
                calls.subList(calls.indexOf("arm"), calls.indexOf("write start") + 1));
        assertEquals(
                List.of("write cleanup", "disarm", "write cleanup"),
                calls.subList(calls.lastIndexOf("observe") + 1, calls.size()));
        assertEquals(Optional.empty(), remainingRecord);
    }

    @ParameterizedTest
    @CsvSource({
        "arm, Cannot arm the rescue timer",
        "require armed, Cannot verify that the rescue timer is armed",
        "write stop, Nothing was stopped"
    })
    void restart_timerOrCheckpointFails_stopsNothing(String failingCall, String expectedMessage) throws Exception {
        failingCalls.add(failingCall);

        assertAborted(restart(), expectedMessage);
    }

    @Test
    void stop_timerCannotBeDisarmed_stopsNothing() throws Exception {
        failingCalls.add("disarm");

        assertAborted(execute(OperationKind.STOP), "Nothing was stopped");
    }

    /** A pause of 11 seconds invalidates the final gate check, and a pause of 30 seconds also expires the lock. */
    @ParameterizedTest
    @CsvSource({"11, their result is out of date", "30, The restart lock may have expired"})
    void restart_hostPausedAfterFinalCheck_stopsNothing(int seconds, String expectedMessage) throws Exception {
        callActions.put(
                "require armed", () -> now.addAndGet(Duration.ofSeconds(seconds).toNanos()));

        assertAborted(restart(), expectedMessage);
    }

    @Test
    void restart_recordRemovedExternally_stopsNothing() throws Exception {
        callActions.put("arm", () -> new Etcdctl(endpoint).run("del", KEYS.disruption()));

        assertAborted(restart(), "was deleted externally");
    }

    /** Nothing writes the record after this point, so only the gate can notice that it is gone. */
    @Test
    void restart_recordRemovedDuringFinalCheck_isRefused() throws Exception {
        Runnable removeRecord = () -> new Etcdctl(endpoint).run("del", KEYS.disruption());
        callActions.put("write stop", () -> callActions.put("observe", removeRecord));

        OperationView result = restart();

        assertEquals(OperationState.REFUSED, result.state(), result::toString);
        assertTrue(result.gates().get(0).is(GateId.NO_OTHER_DISRUPTION), result::toString);
        assertFalse(calls.contains("stop"), calls.toString());
    }

    @Test
    void restart_lockLostBeforeRecord_isRefused() throws Exception {
        callActions.put("write record", () -> new Etcdctl(endpoint).run("del", "--prefix", KEYS.restartLockQueue()));

        OperationView result = restart();

        assertEquals(OperationState.REFUSED, result.state(), result::toString);
        assertTrue(result.gates().get(0).is(GateId.LOCK_AVAILABLE), result::toString);
        assertFalse(calls.contains("stop"), calls.toString());
        assertEquals(Optional.empty(), remainingRecord);
    }

    private void assertAborted(OperationView result, String expectedMessage) {
        assertEquals(OperationState.FAILED, result.state(), result::toString);
        assertTrue(result.message().contains(expectedMessage), result.message());
        assertFalse(calls.contains("stop"), calls.toString());
        assertTrue(calls.contains("disarm"), calls.toString());
        assertEquals(Optional.empty(), remainingRecord);
    }

    /** systemd may still have a stop job queued, and only a start request cancels that job. */
    @Test
    void restart_stopFails_isRevertedByStart() throws Exception {
        failingCalls.add("stop");

        OperationView result = restart();

        assertEquals(OperationState.FAILED, result.state(), result::toString);
        assertTrue(result.message().contains("etcd could not be stopped and is still running"), result.message());
        assertEquals(
                List.of("stop", "start", "disarm"), calls.subList(calls.indexOf("stop"), calls.indexOf("disarm") + 1));
        assertEquals(Optional.empty(), remainingRecord);
    }

    @Test
    void restart_checkpointFailsAfterStop_stillStartsEtcd() throws Exception {
        failingCalls.addAll(List.of("write start", "write verify"));

        OperationView result = restart();

        assertEquals(OperationState.SUCCEEDED, result.state(), result::toString);
        assertEquals(Set.of(), failingCalls);
    }

    /**
     * If the agent crashes between the checkpoint and the start, crash recovery must start the member instead of
     * keeping it down.
     */
    @Test
    void start_writesCheckpointBeforeStartingEtcd() throws Exception {
        OperationView result = execute(OperationKind.STOP);

        assertEquals(OperationState.SUCCEEDED, result.state(), result::toString);
        int writeIndex = calls.indexOf("write start");
        assertEquals(List.of("write start", "start", "arm"), calls.subList(writeIndex, writeIndex + 3));
        assertEquals(Optional.empty(), remainingRecord);
    }

    @ParameterizedTest
    @EnumSource(names = {"FORCE_NEW_CLUSTER", "INVALID_CERTIFICATE", "SETTINGS_REJECTED"})
    void restart_preflightFailsAfterAdmission_isRefused(PreflightFinding.Kind kind) throws Exception {
        callActions.put("write check", () -> unit.setPreflight(kind));

        OperationView result = restart();

        assertEquals(OperationState.REFUSED, result.state(), result::toString);
        assertEquals(GateId.PREFLIGHT.wireName(), GateNames.join(result.gates()));
        assertFalse(calls.contains("stop"), calls.toString());
        assertEquals(Optional.empty(), remainingRecord);
    }

    @Test
    void stop_preflightFails_succeedsButStartIsRefused() throws Exception {
        unit.setPreflight(PreflightFinding.Kind.NO_DATA);

        OperationView start = execute(OperationKind.STOP);
        new Etcdctl(endpoint).run("del", KEYS.disruption());

        assertEquals(OperationKind.START, start.kind());
        assertEquals(OperationState.REFUSED, start.state());
        assertFalse(
                calls.contains("start") || calls.contains("write start") || calls.contains("arm"), calls.toString());
        assertTrue(remainingRecord.isPresent());
    }

    @Test
    void restart_memberFormsOwnCluster_failsVerification() throws Exception {
        formsOwnCluster = true;

        OperationView result = restart();

        assertEquals(OperationState.FAILED, result.state(), result::toString);
        assertTrue(StartGates.isMismatch(result.gates()), result::toString);
    }

    private OperationView restart() throws Exception {
        return execute(OperationKind.RESTART);
    }

    /** Runs an operation and returns its result. A successful stop is followed by a start, whose result is returned. */
    private OperationView execute(OperationKind kind) throws Exception {
        try (TestConnections connections = TestConnections.plain()) {
            Time time = new FakeTime(now::get);
            TestEngine engine = new EngineFixture(connections, endpoint, TIMEOUT)
                    .newEngine(unit, () -> observe(unit), new RecordingStore(), time);
            try (Operations operations = engine.newOperations(directory)) {
                operations.start();
                OperationView result = execute(kind, operations);
                if (kind == OperationKind.STOP && result.state() == OperationState.SUCCEEDED) {
                    result = execute(OperationKind.START, operations);
                }
                remainingRecord = engine.disruptionRecord().read();
                return result;
            }
        }
    }

    private OperationView execute(OperationKind kind, Operations operations) throws RequestRefusedException {
        String id = operations
                .submit(request(kind), EngineFixture.REQUESTER, Duration.ZERO, Optional.empty())
                .id();
        return Await.until(
                "the " + kind.wireName() + " has ended",
                TIMEOUT,
                () -> operations.events(id).view(),
                view -> view.state() != OperationState.RUNNING);
    }

    /** Records a call and returns false if it must fail. */
    private boolean recordAndCheck(String call) {
        recordCall(call);
        return !failingCalls.remove(call);
    }

    private void recordCall(String call) {
        calls.add(call);
        Optional.ofNullable(callActions.remove(call)).ifPresent(Runnable::run);
    }

    /** Observes a three-member cluster led by m2. The local member is reachable while its unit is running. */
    private HealthObservation observe(ScriptedUnit unit) {
        recordCall("observe");
        boolean isAlone = unit.invocation.get() > 1 && formsOwnCluster;
        if (isAlone) {
            now.addAndGet(Duration.ofSeconds(1).toNanos());
        }
        ClusterFixture cluster = (isAlone ? ClusterFixture.of(1) : ClusterFixture.withLeader(3, 2))
                .observedAt(now.get())
                .unit(Optional.of(unit.state()));
        return (unit.running ? cluster : cluster.unreachable(1)).observation();
    }

    private final class RecordingStore implements OperationStore {

        private final OperationStore delegate =
                new FileOperationStore(new AtomicFile(directory.resolve("operation.json")));

        @Override
        public Optional<OperationCheckpoint> read() throws OperationStoreException {
            return delegate.read();
        }

        @Override
        public void write(OperationCheckpoint checkpoint) throws OperationStoreException {
            if (!recordAndCheck("write " + checkpoint.phase().wireName())) {
                throw new OperationStoreException("No space left on device", new IOException("injected failure"));
            }
            delegate.write(checkpoint);
        }
    }

    private final class ScriptedUnit extends FakeUnit implements RescueTimer {

        private volatile boolean running = true;
        private final AtomicInteger invocation = new AtomicInteger(1);

        @Override
        public UnitState state() {
            return state(
                    running ? UnitState.ActiveState.ACTIVE : UnitState.ActiveState.INACTIVE, "run-" + invocation.get());
        }

        @Override
        public void stop(Duration timeout) throws UnitException {
            invoke("stop");
            running = false;
        }

        @Override
        public void start() throws UnitException {
            invoke("start");
            if (!running) {
                invocation.incrementAndGet();
                running = true;
            }
        }

        @Override
        public RescueTimer rescueTimer() {
            return this;
        }

        @Override
        public void arm() throws UnitException {
            invoke("arm");
        }

        @Override
        public void requireArmed() throws UnitException {
            invoke("require armed");
        }

        @Override
        public void disarm() throws UnitException {
            invoke("disarm");
        }

        @Override
        public String description() {
            return "fake timer";
        }

        private void invoke(String call) throws UnitException {
            if (!recordAndCheck(call)) {
                throw new UnitException("injected failure");
            }
        }
    }
}
