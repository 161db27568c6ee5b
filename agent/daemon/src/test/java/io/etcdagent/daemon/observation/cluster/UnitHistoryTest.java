package io.etcdagent.daemon.observation.cluster;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertTrue;

import io.etcdagent.daemon.host.systemd.ManualCommands;
import io.etcdagent.daemon.host.systemd.UnitState;
import io.etcdagent.daemon.host.systemd.UnitState.ActiveState;
import io.etcdagent.daemon.host.time.Time;
import io.etcdagent.daemon.observation.cluster.UnitHistory.LastOperation;
import io.etcdagent.daemon.testing.FakeTime;
import io.etcdagent.protocol.HealthReport.ExternalChange;
import io.etcdagent.protocol.HealthReport.ExternalChangeKind;
import io.etcdagent.protocol.OperationKind;
import io.etcdagent.protocol.OperationState;
import io.etcdagent.protocol.Phase;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.time.Instant;
import java.util.Optional;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;

class UnitHistoryTest {

    private static final Instant NOON = Instant.parse("2026-11-23T12:00:00Z");

    @TempDir
    Path directory;

    private Instant now = NOON;
    private String bootId = "boot 1";
    private Optional<LastOperation> lastOperation = Optional.empty();

    private final Time time = new FakeTime(() -> 0, () -> now);

    @Test
    void update_firstObservation_reportsNothing() {
        UnitHistory history = open();
        history.update(active("A"));

        assertEquals(Optional.empty(), history.externalChange());
    }

    @Test
    void update_manualRestart_reportsOnceAndRetainsChange() {
        UnitHistory history = open();
        history.update(active("A"));
        history.update(active("B"));
        ExternalChange change = history.externalChange().orElseThrow();
        now = NOON.plusSeconds(60);
        history.update(active("B"));

        assertEquals(ExternalChangeKind.RESTARTED, change.kind());
        assertEquals("2026-11-23T12:00:00Z", change.detectedAt());
        assertEquals(
                "etcd.service on host1 was restarted outside the agent (manually, by a package, or after"
                        + " etcd exited). See: journalctl -u etcd.service -n 50",
                change.message());
        assertEquals(Optional.of(change), history.externalChange());
    }

    @Test
    void update_changeWhileAgentWasDown_isReported() {
        open().update(active("A"));

        UnitHistory restarted = open();
        restarted.update(active("B"));
        assertEquals(ExternalChangeKind.RESTARTED, kind(restarted));

        bootId = "boot 2";
        UnitHistory rebooted = open();
        rebooted.update(active("C"));
        assertEquals(ExternalChangeKind.REBOOTED, kind(rebooted));
    }

    @ParameterizedTest
    @ValueSource(booleans = {false, true})
    void update_agentUpBeforeEtcdAfterReboot_reportsReboot(boolean stopObservedAtShutdown) {
        open().update(active("A"));
        if (stopObservedAtShutdown) {
            open().update(down(Optional.of("A")));
        }
        bootId = "boot 2";
        open().update(down(Optional.empty()));
        UnitHistory history = open();
        history.update(down(Optional.empty()));

        history.update(active("B"));
        assertEquals(ExternalChangeKind.REBOOTED, kind(history));

        history.update(active("C"));
        assertEquals(ExternalChangeKind.RESTARTED, kind(history));
    }

    @Test
    void beforeStart_reportsPrecedingStopButNotStart() {
        open().update(active("A"));

        UnitHistory restarted = open();
        restarted.beforeStart(down(Optional.of("A")));
        ExternalChange stop = restarted.externalChange().orElseThrow();
        restarted.update(active("B"));

        assertEquals(ExternalChangeKind.STOPPED, stop.kind());
        assertEquals(Optional.of(stop), restarted.externalChange());
        restarted.update(active("C"));
        assertEquals(ExternalChangeKind.RESTARTED, kind(restarted), "only the first start is attributed to the agent");
    }

    @Test
    void beforeStart_firstStart_reportsNothing() {
        UnitHistory history = open();
        history.beforeStart(down(Optional.empty()));
        history.update(active("A"));

        assertEquals(Optional.empty(), history.externalChange());
    }

    @Test
    void externalChange_isRetainedForOneDayAcrossRestarts() {
        UnitHistory before = open();
        before.update(active("A"));
        before.update(active("B"));

        UnitHistory history = open();
        assertEquals(ExternalChangeKind.RESTARTED, kind(history), "before the first update");
        now = NOON.plus(Duration.ofHours(24)).minusSeconds(1);
        history.update(active("B"));
        assertTrue(history.externalChange().isPresent());

        now = NOON.plus(Duration.ofHours(24));
        history.update(active("B"));
        assertEquals(Optional.empty(), history.externalChange());
    }

    @Test
    void update_unknownStateOrInvocation_isIgnored() {
        UnitHistory history = open();
        history.update(active("A"));
        history.update(unitState(ActiveState.UNKNOWN, Optional.of("B")));
        history.update(unitState(ActiveState.ACTIVE, Optional.empty()));
        assertEquals(Optional.empty(), history.externalChange());

        history.update(active("B"));
        assertEquals(ExternalChangeKind.RESTARTED, kind(history));
    }

    @Test
    void update_invocationIdDiscarded_usesPersistedId() {
        UnitHistory history = open();
        history.update(active("A"));
        history.update(down(Optional.empty()));
        assertEquals(ExternalChangeKind.STOPPED, kind(history));

        lastOperation = Optional.of(new LastOperation(
                "op-1", OperationKind.RESTART, OperationState.SUCCEEDED, Phase.CLEANUP, Optional.of("A")));
        history.update(active("B"));
        assertEquals(ExternalChangeKind.STOPPED, kind(history), "the new invocation belongs to the restart");
    }

    @Test
    void open_malformedTimestamp_movesFileAside() throws IOException {
        Files.writeString(
                file(),
                "{\"version\":1,\"invocation\":{\"bootId\":\"b\",\"running\":true},"
                        + "\"externalChange\":{\"kind\":\"restarted\",\"detectedAt\":\"today\",\"message\":\"m\"}}");

        UnitHistory history = open();
        history.update(active("B"));

        assertEquals(Optional.empty(), history.externalChange());
        assertTrue(Files.exists(directory.resolve("invocations.json.unreadable-1")));
    }

    @Test
    void update_noChange_doesNotWriteFile() throws IOException {
        UnitHistory history = open();
        history.update(active("A"));
        Files.delete(file());
        history.update(active("A"));

        assertFalse(Files.exists(file()));
    }

    private UnitHistory open() {
        return new UnitHistory(
                directory,
                new NodeIdentity("host1", "test", "etcd.service", "systemd", ManualCommands.systemd("etcd.service")),
                () -> bootId,
                () -> lastOperation,
                time);
    }

    private Path file() {
        return directory.resolve("invocations.json");
    }

    private static ExternalChangeKind kind(UnitHistory history) {
        return history.externalChange().orElseThrow().kind();
    }

    private static UnitState active(String invocation) {
        return unitState(ActiveState.ACTIVE, Optional.of(invocation));
    }

    private static UnitState down(Optional<String> invocation) {
        return unitState(ActiveState.INACTIVE, invocation);
    }

    private static UnitState unitState(ActiveState active, Optional<String> invocation) {
        return new UnitState(active, "", invocation, Optional.empty(), 0, "success", 0, 0);
    }
}
