package io.etcdagent.daemon.unit;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import io.etcdagent.daemon.unit.UnitState.ActiveState;
import io.etcdagent.systemd.UnitName;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Instant;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;
import org.junit.jupiter.params.provider.ValueSource;

/** Uses the properties that systemd 252 printed for Debian's etcd.service. */
class SystemdUnitTest {

    private static final String INVOCATION = "5aaa17d87a3e4a3aa22890d15729ec2b";

    private static final Map<String, String> RUNNING = Map.of(
            "MainPID", "57",
            "Result", "success",
            "ExecMainStatus", "0",
            "NRestarts", "2",
            "ControlGroup", "/system.slice/etcd.service",
            "LoadState", "loaded",
            "ActiveState", "active",
            "SubState", "running",
            "StateChangeTimestamp", "Mon 2026-11-23 06:50:12 UTC",
            "InvocationID", INVOCATION);

    /** A unit that is down, and that systemd has forgotten. */
    private static final Map<String, String> FORGOTTEN = Map.of(
            "MainPID", "0",
            "Result", "success",
            "ExecMainStatus", "0",
            "NRestarts", "0",
            "ControlGroup", "",
            "LoadState", "loaded",
            "ActiveState", "inactive",
            "SubState", "dead",
            "StateChangeTimestamp", "",
            "InvocationID", "");

    private static final Map<String, String> FAILED = with(
            RUNNING,
            Map.of(
                    "ActiveState", "failed",
                    "SubState", "failed",
                    "MainPID", "0",
                    "Result", "exit-code",
                    "ExecMainStatus", "1",
                    "ControlGroup", ""));

    /** A removed member between two automatic restarts, with Restart=always. */
    private static final Map<String, String> RESTARTING = with(
            RUNNING,
            Map.of(
                    "ActiveState", "activating",
                    "SubState", "auto-restart",
                    "MainPID", "0",
                    "NRestarts", "7",
                    "ControlGroup", ""));

    /** Prints the log of one run, or the log of the unit with systemd's messages. */
    private static final String JOURNALCTL = """
            #!/bin/sh
            cd "$(dirname "$0")" || exit 9
            case $* in
            *_SYSTEMD_INVOCATION_ID=*) cat run && echo "-- cursor: 1" ;;
            *--unit=etcd.service*) cat journal ;;
            esac
            """;

    @TempDir
    Path directory;

    private FakeSystemd systemd = new FakeSystemd(Path.of(""));

    @BeforeEach
    void prepare() throws Exception {
        systemd = FakeSystemd.in(directory, JOURNALCTL);
    }

    private SystemdUnit unit() {
        return new SystemdUnit(
                new UnitName("etcd.service"),
                new UnitName("etcd-agent-rescue.timer"),
                new JoinSettings(directory.resolve("etcd.env"), Optional::empty),
                systemd.systemctl(),
                systemd.journalctl(),
                systemd.controlGroups());
    }

    private static Map<String, String> with(Map<String, String> properties, Map<String, String> others) {
        Map<String, String> all = new HashMap<>(properties);
        all.putAll(others);
        return all;
    }

    private UnitState state(Map<String, String> properties) throws Exception {
        systemd.unit(properties);
        return unit().state();
    }

    @Test
    void runningEtcdIsActive() throws Exception {
        assertEquals(
                new UnitState(
                        ActiveState.ACTIVE,
                        "running",
                        Optional.of(INVOCATION),
                        Optional.of(Instant.parse("2026-11-23T06:50:12Z")),
                        57,
                        "success",
                        0,
                        2),
                state(RUNNING));
        assertEquals(
                List.of("show --property=LoadState,ActiveState,SubState,InvocationID,Result,ExecMainStatus,NRestarts,"
                        + "MainPID,StateChangeTimestamp,ControlGroup -- etcd.service"),
                systemd.calls());
    }

    @Test
    void etcdThatEndsWithZeroAgainAndAgainIsNeitherActiveNorDown() throws Exception {
        UnitState state = state(RESTARTING);

        assertTrue(state.endedByItself());
        assertFalse(state.active());
        assertFalse(state.down());
        assertEquals(
                "it keeps exiting, the last time with exit status 0 (result success), and was restarted 7 times; an"
                        + " etcd that was removed from its cluster does that, too",
                state.history());
    }

    @Test
    void numberOfRestartsIsReportedAfterACrash() throws Exception {
        assertEquals("", state(with(RUNNING, Map.of("NRestarts", "0"))).history());
        assertEquals(
                "it has exited and been restarted 2 times since somebody started it",
                state(RUNNING).history());
    }

    @Test
    void failedAndForgottenUnitsAreDownAndUnknownStatesAreNot() throws Exception {
        UnitState failed = state(FAILED);
        assertTrue(failed.down());
        assertEquals("exit-code", failed.result());
        assertEquals(1, failed.exitStatus());

        UnitState forgotten = state(FORGOTTEN);
        assertTrue(forgotten.down());
        assertEquals(Optional.empty(), forgotten.invocation());
        assertEquals(Optional.empty(), forgotten.since());

        UnitState strange = state(with(RUNNING, Map.of("ActiveState", "maintenance")));
        assertEquals(ActiveState.UNKNOWN, strange.activeState());
        assertFalse(strange.down());
    }

    /** In the three directories where the control groups may be. */
    @ParameterizedTest
    @ValueSource(strings = {"", "systemd/", "unified/"})
    void unitWithAProcessLeftIsNotDown(String hierarchy) throws Exception {
        Path process = systemd.putProcess(hierarchy + "system.slice/etcd.service/below");
        Map<String, String> properties = with(FORGOTTEN, Map.of("ControlGroup", "/system.slice/etcd.service"));

        UnitState state = state(properties);
        assertFalse(state.down());
        assertEquals("processes-left", state.subState());

        Files.writeString(process, "");
        assertTrue(state(properties).down());
    }

    @ParameterizedTest
    @CsvSource(
            delimiter = '|',
            value = {
                "LoadState | not-found | systemd has no unit etcd.service",
                "LoadState | masked | etcd.service is masked",
                "LoadState | bad-setting | could not load etcd.service (bad-setting)",
                "MainPID | [not set] | MainPID=[not set], which this agent cannot read",
                "StateChangeTimestamp | Mo 2026-11-23 06:50:12 CET | which this agent cannot read",
            })
    void doubtfulPropertyIsRefused(String property, String value, String message) {
        UnitException e = assertThrows(UnitException.class, () -> state(with(RUNNING, Map.of(property, value))));

        assertTrue(e.getMessage().contains(message), e.getMessage());
    }

    @Test
    void missingPropertyIsRefused() {
        for (String missing : FORGOTTEN.keySet()) {
            Map<String, String> properties = new HashMap<>(FORGOTTEN);
            properties.remove(missing);

            UnitException e = assertThrows(UnitException.class, () -> state(properties), missing);

            assertTrue(e.getMessage().contains("does not show " + missing), e.getMessage());
        }
    }

    @Test
    void stateAfterAStopDecidesWhetherItSucceeded() throws Exception {
        systemd.unit(RUNNING);
        UnitException e = assertThrows(UnitException.class, () -> unit().stop(FakeSystemd.AMPLE));
        assertEquals(
                "etcd.service is not stopped but active (running, main PID 57): systemctl stop reported success",
                e.getMessage());

        systemd.after("stop", FORGOTTEN);
        unit().stop(FakeSystemd.AMPLE);

        systemd.refuse("stop", "Job for etcd.service canceled.");
        unit().stop(FakeSystemd.AMPLE);
        assertEquals("stop -- etcd.service", systemd.commands().get(2));
    }

    @Test
    void anEarlierFailureIsClearedBeforeAStart() throws Exception {
        systemd.unit(FAILED);
        unit().start();
        assertEquals(List.of("reset-failed -- etcd.service", "start --no-block -- etcd.service"), systemd.commands());
    }

    @Test
    void startIsTriedEvenIfTheStateCannotBeRead() throws Exception {
        systemd.refuse("show", "Failed to connect to bus: No such file or directory");
        unit().start();

        assertEquals(List.of("start --no-block -- etcd.service"), systemd.commands());
        systemd.refuse("start", "Failed to start etcd.service: Interactive authentication required.");
        assertThrows(UnitException.class, () -> unit().start());
    }

    /**
     * If a process ends at once, journald may not know which run its lines belong to, and may store them before
     * systemd's own message.
     */
    @Test
    void logOfAnEndedRunIsTheMoreCompleteOne() throws Exception {
        Path run = Files.writeString(systemd.directory().resolve("run"), "starting\n");
        Files.writeString(systemd.directory().resolve("journal"), """
                of an earlier run
                etcd.service: Deactivated successfully.
                taken too early
                Starting etcd - highly-available key value store...
                starting
                no such directory
                etcd.service: Main process exited, code=exited, status=1/FAILURE
                Failed to start etcd - highly-available key value store.
                """);

        systemd.unit(RUNNING);
        assertEquals(List.of("starting"), unit().runLog(100));
        systemd.unit(FAILED);
        assertEquals(List.of("taken too early", "starting", "no such directory"), unit().runLog(100));
        Files.writeString(run, "starting\nmember a\nmember b\nended\n");
        assertEquals(List.of("starting", "member a", "member b", "ended"), unit().runLog(100));
        assertEquals(List.of("member b", "ended"), unit().runLog(INVOCATION, 2));
    }

    @Test
    void logOfAStoppedUnitHasOnlyItsLatestRun() throws Exception {
        systemd.unit(FORGOTTEN);
        for (String start : List.of("Starting etcd...", "Started etcd.")) {
            Files.write(
                    systemd.directory().resolve("journal"),
                    List.of(start, "panic: earlier", "etcd.service: Failed.", start, "latest", "Stopped etcd."));

            assertEquals(List.of("latest"), unit().runLog(100));
        }
    }
}
