package io.etcdagent.daemon.operation;

import static io.etcdagent.daemon.operation.EngineFixture.KEYS;
import static io.etcdagent.daemon.operation.EngineFixture.request;
import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertTrue;

import io.etcdagent.daemon.cluster.HealthObservation;
import io.etcdagent.daemon.coordination.DisruptionRecord;
import io.etcdagent.daemon.gates.Gate;
import io.etcdagent.daemon.gates.StartGates;
import io.etcdagent.daemon.preflight.PreflightFinding;
import io.etcdagent.daemon.storage.AtomicFile;
import io.etcdagent.daemon.testing.ClusterFixture;
import io.etcdagent.daemon.testing.FakeTime;
import io.etcdagent.daemon.testing.FakeUnit;
import io.etcdagent.daemon.testing.SharedClusterExtension;
import io.etcdagent.daemon.testing.TestConnections;
import io.etcdagent.daemon.time.Time;
import io.etcdagent.daemon.unit.RescueTimer;
import io.etcdagent.daemon.unit.UnitException;
import io.etcdagent.daemon.unit.UnitState;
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
 * Tests the order in which a member is stopped and brought back, and what prevents the stop. Lock and record are in a
 * real etcd. Unit, timer, journal and looks belong to the test: they record each call, and fail on demand.
 */
@ExtendWith(SharedClusterExtension.class)
final class RestartIT {

    private static final Duration SOON = Duration.ofSeconds(60);

    private final URI etcd;

    /** Does not advance unless a test does that. */
    private final AtomicLong now = new AtomicLong();

    /** The steps, in the order in which they were done. */
    private final List<String> steps = new CopyOnWriteArrayList<>();

    /** Each of these steps fails, once. */
    private final Set<String> failing = ConcurrentHashMap.newKeySet();

    /** What to run along with a step, once. */
    private final Map<String, Runnable> beside = new ConcurrentHashMap<>();

    private final TestedUnit unit = new TestedUnit();

    private boolean forksAtStart;

    private Optional<DisruptionRecord.StoredDisruption> recordLeft = Optional.empty();

    @TempDir
    private Path directory;

    RestartIT(LocalCluster cluster) {
        this.etcd = cluster.endpoints().get(0);
    }

    /** Writing may take long on a bad disk, so it is done before the last look and after the start. */
    @Test
    void betweenTheLastLookAndTheStartNothingIsWrittenAndTheRescueTimerIsArmed() throws Exception {
        OperationView ended = restart();

        assertEquals(OperationState.SUCCEEDED, ended.state(), ended::toString);
        assertEquals(
                List.of("arm", "write stop", "look", "require armed", "stop", "start", "write start"),
                steps.subList(steps.indexOf("arm"), steps.indexOf("write start") + 1));
        assertEquals(
                List.of("write clear", "disarm", "write clear"),
                steps.subList(steps.lastIndexOf("look") + 1, steps.size()));
        assertEquals(Optional.empty(), recordLeft);
    }

    @ParameterizedTest
    @CsvSource({
        "arm, Cannot arm the rescue timer",
        "require armed, Cannot verify that the rescue timer is armed",
        "write stop, Nothing was stopped"
    })
    void withoutTimerOrJournalNothingIsStopped(String failure, String words) throws Exception {
        failing.add(failure);

        assertGivenUp(restart(), words);
    }

    @Test
    void whileATimerMayStartEtcdItIsNotStoppedToStayDown() throws Exception {
        failing.add("disarm");

        assertGivenUp(carryOut(OperationKind.STOP), "Nothing was stopped");
    }

    /** The last look and the lock are valid only for a limited time. */
    @ParameterizedTest
    @CsvSource({"11, this host was paused", "30, the restart lock may have expired"})
    void afterAMachineStoodStillNothingIsStopped(int seconds, String words) throws Exception {
        beside.put(
                "require armed", () -> now.addAndGet(Duration.ofSeconds(seconds).toNanos()));

        assertGivenUp(restart(), words);
    }

    @Test
    void onceSomebodyHasTakenTheRecordAwayNothingIsStopped() throws Exception {
        beside.put("arm", () -> new Etcdctl(etcd).run("del", KEYS.disruption()));

        assertGivenUp(restart(), "was removed, so other members");
    }

    private void assertGivenUp(OperationView ended, String words) {
        assertEquals(OperationState.FAILED, ended.state(), ended::toString);
        assertTrue(ended.message().contains(words), ended.message());
        assertFalse(steps.contains("stop"), steps.toString());
        assertTrue(steps.contains("disarm"), steps.toString());
        assertEquals(Optional.empty(), recordLeft);
    }

    /** The supervisor may still have the stop in its queue, which a start cancels. */
    @Test
    void aStopThatFailsIsTakenBackByAStart() throws Exception {
        failing.add("stop");

        OperationView ended = restart();

        assertEquals(OperationState.FAILED, ended.state(), ended::toString);
        assertTrue(ended.message().contains("etcd could not be stopped and is still running"), ended.message());
        assertEquals(
                List.of("stop", "start", "disarm"), steps.subList(steps.indexOf("stop"), steps.indexOf("disarm") + 1));
        assertEquals(Optional.empty(), recordLeft);
    }

    @Test
    void onceEtcdIsDownItComesBackThoughNothingCanBeWritten() throws Exception {
        failing.addAll(List.of("write start", "write verify"));

        OperationView ended = restart();

        assertEquals(OperationState.SUCCEEDED, ended.state(), ended::toString);
        assertEquals(Set.of(), failing);
    }

    /** If the agent dies in between, it must bring the member up and not keep it down. */
    @Test
    void thatAMemberIsNoLongerKeptDownIsWrittenBeforeItsStart() throws Exception {
        OperationView ended = carryOut(OperationKind.STOP);

        assertEquals(OperationState.SUCCEEDED, ended.state(), ended::toString);
        int written = steps.indexOf("write start");
        assertEquals(List.of("write start", "start", "arm"), steps.subList(written, written + 3));
        assertEquals(Optional.empty(), recordLeft);
    }

    @ParameterizedTest
    @EnumSource(names = {"FORCE_NEW_CLUSTER", "CHECK_FAILED", "SETTINGS_REJECTED"})
    void aNextStartThatGoesBadWhileTheRestartIsQueuedPreventsTheStop(PreflightFinding.Kind kind) throws Exception {
        beside.put("write check", () -> unit.setPreflight(kind));

        OperationView ended = restart();

        assertEquals(OperationState.REFUSED, ended.state(), ended::toString);
        assertEquals(GateId.NEXT_START.wireName(), Gate.joinNames(ended.gates()));
        assertFalse(steps.contains("stop"), steps.toString());
        assertEquals(Optional.empty(), recordLeft);
    }

    @Test
    void aRebootLockNeedsASafeNextStart() throws Exception {
        unit.setPreflight(PreflightFinding.Kind.NO_DATA);

        assertEquals(OperationState.REFUSED, carryOut(OperationKind.REBOOT_LOCK).state());
    }

    @Test
    void aStopOnlyWarnsAndTheStartIsRefused() throws Exception {
        unit.setPreflight(PreflightFinding.Kind.NO_DATA);

        OperationView start = carryOut(OperationKind.STOP);
        new Etcdctl(etcd).run("del", KEYS.disruption());

        assertEquals(OperationKind.START, start.kind());
        assertEquals(OperationState.REFUSED, start.state());
        assertFalse(
                steps.contains("start") || steps.contains("write start") || steps.contains("arm"), steps.toString());
        assertTrue(recordLeft.isPresent());
    }

    @Test
    void aMemberThatComesBackAloneIsNotVerified() throws Exception {
        forksAtStart = true;

        OperationView ended = restart();

        assertEquals(OperationState.FAILED, ended.state(), ended::toString);
        assertTrue(StartGates.isMismatch(ended.gates()), ended::toString);
    }

    /** Restarts the member, and returns the final state of the operation. */
    private OperationView restart() throws Exception {
        return carryOut(OperationKind.RESTART);
    }

    /** Carries out an operation. A stop is followed by the start that ends it. */
    private OperationView carryOut(OperationKind kind) throws Exception {
        try (TestConnections connections = TestConnections.plain()) {
            Time time = new FakeTime(now::get);
            TestEngine engine = new EngineFixture(connections, etcd, SOON)
                    .newEngine(unit, () -> look(unit), new TestedJournal(), time);
            try (Operations operations = engine.newOperations(directory)) {
                operations.start();
                OperationView ended = carryOut(kind, operations);
                if (kind == OperationKind.STOP && ended.state() == OperationState.SUCCEEDED) {
                    ended = carryOut(OperationKind.START, operations);
                }
                recordLeft = engine.disruptionRecord().read();
                return ended;
            }
        }
    }

    private OperationView carryOut(OperationKind kind, Operations operations) throws RequestRefusedException {
        String id = operations
                .submit(request(kind), EngineFixture.REQUESTER, Duration.ZERO, Optional.empty())
                .id();
        return Await.until(
                "the " + kind.wireName() + " has ended",
                SOON,
                () -> operations.events(id).view(),
                view -> view.state() != OperationState.RUNNING);
    }

    /** Records a step; returns false if it must fail. */
    private boolean goesWell(String step) {
        note(step);
        return !failing.remove(step);
    }

    private void note(String step) {
        steps.add(step);
        Optional.ofNullable(beside.remove(step)).ifPresent(Runnable::run);
    }

    /** Three healthy members with another one as the leader. The local member answers while its unit runs. */
    private HealthObservation look(TestedUnit unit) {
        note("look");
        boolean forked = unit.run.get() > 1 && forksAtStart;
        if (forked) {
            now.addAndGet(Duration.ofSeconds(1).toNanos());
        }
        ClusterFixture seen = (forked ? ClusterFixture.of(1) : ClusterFixture.withLeader(3, 2))
                .observedAt(now.get())
                .unit(Optional.of(unit.state()));
        return (unit.running ? seen : seen.unreachable(1)).observation();
    }

    private final class TestedJournal implements OperationStore {

        private final OperationStore file = OperationStore.of(new AtomicFile(directory.resolve("journal.json")));

        @Override
        public Optional<OperationCheckpoint> read() throws OperationStoreException {
            return file.read();
        }

        @Override
        public void write(OperationCheckpoint entry) throws OperationStoreException {
            if (!goesWell("write " + entry.phase().wireName())) {
                throw new OperationStoreException("the disk is full", new IOException("a test"));
            }
            file.write(entry);
        }
    }

    private final class TestedUnit extends FakeUnit implements RescueTimer {

        private volatile boolean running = true;
        private final AtomicInteger run = new AtomicInteger(1);

        @Override
        public UnitState state() {
            return state(running ? UnitState.ActiveState.ACTIVE : UnitState.ActiveState.INACTIVE, "run-" + run.get());
        }

        @Override
        public void stop(Duration deadline) throws UnitException {
            take("stop");
            running = false;
        }

        @Override
        public void start() throws UnitException {
            take("start");
            if (!running) {
                run.incrementAndGet();
                running = true;
            }
        }

        @Override
        public RescueTimer rescueTimer() {
            return this;
        }

        @Override
        public void arm() throws UnitException {
            take("arm");
        }

        @Override
        public void requireArmed() throws UnitException {
            take("require armed");
        }

        @Override
        public void disarm() throws UnitException {
            take("disarm");
        }

        @Override
        public String description() {
            return "a timer of a test";
        }

        private void take(String step) throws UnitException {
            if (!goesWell(step)) {
                throw new UnitException("the supervisor refuses");
            }
        }
    }
}
