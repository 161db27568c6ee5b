package io.etcdagent.daemon.operation.engine;

import static io.etcdagent.daemon.operation.engine.EngineFixture.NODE;
import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertTrue;

import io.etcdagent.daemon.host.time.Heartbeat;
import io.etcdagent.daemon.host.time.Time;
import io.etcdagent.daemon.operation.OperationEvents;
import io.etcdagent.daemon.operation.OperationResult;
import io.etcdagent.daemon.operation.engine.OperationRegistry.TrackedOperation;
import io.etcdagent.daemon.request.OperatorRequest;
import io.etcdagent.daemon.request.Retention;
import io.etcdagent.daemon.testing.FakeTime;
import io.etcdagent.protocol.GateId;
import io.etcdagent.protocol.GateView;
import io.etcdagent.protocol.Notice;
import io.etcdagent.protocol.OperationField;
import io.etcdagent.protocol.OperationKind;
import io.etcdagent.protocol.OperationRequest;
import io.etcdagent.protocol.OperationState;
import io.etcdagent.protocol.Phase;
import io.etcdagent.protocol.WireEnum;
import io.etcdagent.testkit.Await;
import java.nio.file.Path;
import java.time.Duration;
import java.time.Instant;
import java.util.List;
import java.util.Set;
import java.util.stream.Collectors;
import java.util.stream.Stream;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;

/** Runs operations through the registry and its files, and reads the requests that they amount to. */
final class OperationRegistryTest {

    @TempDir
    Path directory;

    private Instant now = Instant.parse("2030-01-01T00:00:00Z");
    private final Time time = new FakeTime(System::nanoTime, () -> now);
    private final Heartbeat heartbeat = new Heartbeat(System::nanoTime);
    private OperationHistory history;
    private OperationRegistry registry;

    @BeforeEach
    void open() {
        history = new OperationHistory(directory, new NoIncidents(), time);
        registry = new OperationRegistry(history, heartbeat, time);
        history.start();
    }

    @AfterEach
    void close() {
        history.close();
    }

    /** Runs a step that is written as KIND[@REQUEST_ID][:RESULT], and returns the operation's ID. */
    private String run(String step) {
        String[] outcome = (step + ":succeeded").split(":", -1);
        String[] name = outcome[0].split("@", -1);
        OperationKind kind = WireEnum.find(OperationKind.values(), name[0]).orElseThrow();
        OperationRequest request = OperationRequest.of(kind)
                .withRequestId(name.length > 1 ? name[1] : null)
                .withBackup(kind.allows(OperationField.BACKUP) ? "b.db" : null)
                .withProgram("apt")
                .withFailure(outcome[1].equals("after-failure") ? "Exit status 1." : null);
        // Several operations begin within one second.
        now = now.plusMillis(10);
        OperationEvents events = new OperationEvents(
                EngineFixture.newCheckpoint(Operations.newId(time), request), NODE.memberName(), heartbeat, time);
        TrackedOperation tracked = new TrackedOperation(events, null, null);
        registry.add(tracked);
        history.add(events, null);
        if (!outcome[1].equals("failed-early")) {
            events.enterPhase(
                    kind.needsExplicitStart() && !outcome[1].equals("booted") ? Phase.STOPPED : Phase.CLEANUP,
                    "working");
        }
        registry.complete(
                tracked,
                switch (outcome[1]) {
                    case "skipped" -> OperationResult.skipped(Notice.of("Skipped."));
                    case "refused" ->
                        OperationResult.refused(kind, List.of(GateView.fail(GateId.NO_ALARM, "At " + now)));
                    case "failed", "failed-early" -> OperationResult.of(OperationState.FAILED, "Failed.");
                    default -> OperationResult.of(OperationState.SUCCEEDED, "Done.");
                });
        return tracked.view().id();
    }

    private String requests() {
        return OperatorRequest.group(registry.list()).stream()
                .map(OperatorRequest::toEntry)
                .map(entry -> entry.kind().describe(entry.subject()) + " "
                        + entry.outcome().wireName() + (entry.count() > 1 ? " x" + entry.count() : ""))
                .collect(Collectors.joining("; "));
    }

    private void assertRequestsSurviveRestart(String expected) {
        assertEquals(expected, requests());
        Await.until(
                "the files have the listed operations and no others",
                Duration.ofSeconds(60),
                () -> history.read().stream()
                        .map(saved ->
                                saved.events().get(saved.events().size() - 1).operation())
                        .collect(Collectors.toSet()),
                Set.copyOf(registry.list())::equals);
        close();
        open();
        assertEquals(expected, requests());
    }

    @ParameterizedTest
    @CsvSource(delimiter = '|', textBlock = """
            stop | stop ongoing
            stop guard start stop start | stop and start succeeded; stop and start succeeded
            stop start:refused start:refused start | stop and start succeeded; start refused x2
            stop recover | recovery succeeded
            stop leave | stop succeeded; leave succeeded
            stop-for-command@a:refused stop-for-command@a start@a | restart with apt succeeded
            stop-for-command@a start@a:after-failure | restart with apt failed
            stop-for-command@a start | restart with apt unfinished
            stop-for-command@a stop-for-reboot@a | reboot after apt ongoing
            stop-for-command@a stop-for-reboot@a:booted start | reboot after apt succeeded; start succeeded
            stop-for-command@a stop-for-reboot@a:skipped start@a | restart with apt succeeded
            stop-for-command@a stop-for-reboot@a:failed-early start@a | reboot after apt failed
            reboot-lock:refused reboot-lock:booted | guarded reboot succeeded
            prepare-rebuild@a restore@a | restore of b.db succeeded
            prepare-rebuild@a restore@a:failed release@a | restore of b.db undone
            prepare-rebuild@a restore@a:failed release@a:refused | restore of b.db failed
            prepare-rebuild@a:refused release@a prepare-rebuild@b:refused release@b | restore of b.db refused x2
            stop-for-rebuild@a release@b start | restore of b.db undone
            stop-for-rebuild@a release@a start | restore of b.db undone; start succeeded
            stop-for-rebuild@a join@a:refused | restore of b.db unfinished
            stop-for-rebuild@a join@a:failed join@b | restore of b.db succeeded
            stop-for-rebuild@a release@a stop-for-rebuild@b join@b | restore of b.db undone; restore of b.db succeeded
            restart:refused defragment restart:refused | restart refused; defragmentation succeeded; restart refused
            """)
    void operations_amountToRequests(String steps, String expected) {
        Stream.of(steps.split(" ")).forEach(this::run);

        assertRequestsSurviveRestart(expected);
    }

    @Test
    void attemptsWithoutChange_displaceNothing() {
        run("recover");
        for (int i = 0; i < 110; i++) {
            assertTrue(registry.find(run("restart:skipped")).isPresent(), "its caller can still read the result");
            run("restart:refused");
            run("defragment:failed-early");
        }

        assertRequestsSurviveRestart("recovery succeeded; restart refused x110; defragmentation failed x110");
    }

    @Test
    void fullHistory_dropsWholeRequests() {
        run("stop");
        run("start");
        for (int i = 2; i < Retention.MAX_CHANGES; i++) {
            run("restart");
        }
        run("restart:skipped");
        run("restart:refused");
        assertTrue(requests().startsWith("stop and start succeeded; "), requests());

        run("restart");

        assertTrue(requests().startsWith("restart succeeded; "), requests());
    }
}
