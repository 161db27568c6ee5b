package io.etcdagent.daemon.cluster;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertTrue;

import io.etcdagent.daemon.cluster.UnitHistory.OwnOperation;
import io.etcdagent.daemon.testing.TestTime;
import io.etcdagent.daemon.time.Time;
import io.etcdagent.daemon.unit.ManualCommands;
import io.etcdagent.daemon.unit.UnitState;
import io.etcdagent.daemon.unit.UnitState.ActiveState;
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

class UnitHistoryTest {

    private static final Instant NOON = Instant.parse("2026-11-23T12:00:00Z");

    @TempDir
    Path directory;

    private Instant now = NOON;
    private String boot = "boot 1";
    private Optional<OwnOperation> work = Optional.empty();

    private final Time settable = new TestTime(() -> 0, () -> now);

    @Test
    void theFirstLookEverReportsNothing() {
        UnitHistory runs = open();
        runs.see(active("A"));

        assertEquals(Optional.empty(), runs.foreign());
    }

    @Test
    void aRestartByHandIsReportedOnceAndToldFromThenOn() {
        UnitHistory runs = open();
        runs.see(active("A"));
        runs.see(active("B"));
        ExternalChange told = runs.foreign().orElseThrow();
        now = NOON.plusSeconds(60);
        runs.see(active("B"));

        assertEquals(ExternalChangeKind.RESTARTED, told.kind());
        assertEquals("2026-11-23T12:00:00Z", told.detectedAt());
        assertEquals(
                "etcd.service of the local member on host1 was restarted, but not by this agent: by hand, by a"
                        + " package, or because etcd exited; see: etcd-agentctl status; journalctl -u etcd.service -n"
                        + " 50",
                told.message());
        assertEquals(Optional.of(told), runs.foreign());
    }

    @Test
    void whatHappenedWhileNoAgentRanIsReportedAtTheFirstLook() {
        open().see(active("A"));

        UnitHistory next = open();
        next.see(active("B"));
        assertEquals(ExternalChangeKind.RESTARTED, kind(next));

        boot = "boot 2";
        UnitHistory rebooted = open();
        rebooted.see(active("C"));
        assertEquals(ExternalChangeKind.REBOOTED, kind(rebooted));
    }

    @Test
    void aStartOfTheAgentsOwnIsNotForeignButTheEndBeforeItIs() {
        open().see(active("A"));

        UnitHistory next = open();
        next.aboutToStart(down(Optional.of("A")));
        ExternalChange ended = next.foreign().orElseThrow();
        next.see(active("B"));

        assertEquals(ExternalChangeKind.STOPPED, ended.kind());
        assertEquals(Optional.of(ended), next.foreign());
        next.see(active("C"));
        assertEquals(ExternalChangeKind.RESTARTED, kind(next), "only the first run is its own");
    }

    @Test
    void theAgentsOwnFirstStartIsNoNews() {
        UnitHistory runs = open();
        runs.aboutToStart(down(Optional.empty()));
        runs.see(active("A"));

        assertEquals(Optional.empty(), runs.foreign());
    }

    @Test
    void aForeignChangeIsToldForADayAndOverRestartsOfTheAgent() {
        UnitHistory before = open();
        before.see(active("A"));
        before.see(active("B"));

        UnitHistory runs = open();
        assertEquals(ExternalChangeKind.RESTARTED, kind(runs), "before its first look too");
        now = NOON.plus(Duration.ofHours(24)).minusSeconds(1);
        runs.see(active("B"));
        assertTrue(runs.foreign().isPresent());

        now = NOON.plus(Duration.ofHours(24));
        runs.see(active("B"));
        assertEquals(Optional.empty(), runs.foreign());
    }

    @Test
    void aLookThatShowsNothingToCompareByChangesNothing() {
        UnitHistory runs = open();
        runs.see(active("A"));
        runs.see(state(ActiveState.UNKNOWN, Optional.of("B")));
        runs.see(state(ActiveState.ACTIVE, Optional.empty()));
        assertEquals(Optional.empty(), runs.foreign());

        runs.see(active("B"));
        assertEquals(ExternalChangeKind.RESTARTED, kind(runs));
    }

    @Test
    void systemdForgetsTheRunOfAUnitThatIsDownAndThisAgentDoesNot() {
        UnitHistory runs = open();
        runs.see(active("A"));
        runs.see(down(Optional.empty()));
        assertEquals(ExternalChangeKind.STOPPED, kind(runs));

        work = Optional.of(new OwnOperation(
                "op-1", OperationKind.RESTART, OperationState.SUCCEEDED, Phase.CLEANUP, Optional.of("A")));
        runs.see(active("B"));
        assertEquals(ExternalChangeKind.STOPPED, kind(runs), "the run after the one that we were to stop is ours");
    }

    @Test
    void aFileWhoseDateMakesNoSenseIsMovedAsideAndCountsAsNone() throws IOException {
        Files.writeString(
                file(),
                "{\"version\":1,\"run\":{\"bootId\":\"b\",\"running\":true},"
                        + "\"foreign\":{\"kind\":\"restarted\",\"detectedAt\":\"today\",\"message\":\"m\"}}");

        UnitHistory runs = open();
        runs.see(active("B"));

        assertEquals(Optional.empty(), runs.foreign());
        assertTrue(Files.exists(directory.resolve("runs.json.unreadable-1")));
    }

    @Test
    void aLookThatShowsNoChangeIsNotWritten() throws IOException {
        UnitHistory runs = open();
        runs.see(active("A"));
        Files.delete(file());
        runs.see(active("A"));

        assertFalse(Files.exists(file()));
    }

    private UnitHistory open() {
        return new UnitHistory(
                directory,
                new NodeIdentity("host1", "test", "etcd.service", "systemd", ManualCommands.systemd("etcd.service")),
                new MemberCache(directory, settable),
                () -> boot,
                () -> work,
                settable);
    }

    private Path file() {
        return directory.resolve("runs.json");
    }

    private static ExternalChangeKind kind(UnitHistory runs) {
        return runs.foreign().orElseThrow().kind();
    }

    private static UnitState active(String invocation) {
        return state(ActiveState.ACTIVE, Optional.of(invocation));
    }

    private static UnitState down(Optional<String> invocation) {
        return state(ActiveState.INACTIVE, invocation);
    }

    private static UnitState state(ActiveState active, Optional<String> invocation) {
        return new UnitState(active, "", invocation, Optional.empty(), 0, "success", 0, 0);
    }
}
