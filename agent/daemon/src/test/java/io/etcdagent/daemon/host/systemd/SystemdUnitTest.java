package io.etcdagent.daemon.host.systemd;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import io.etcdagent.daemon.host.systemd.EtcdUnit.Dependent;
import io.etcdagent.daemon.host.systemd.UnitState.ActiveState;
import io.etcdagent.systemd.UnitName;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Instant;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.stream.Collectors;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;
import org.junit.jupiter.params.provider.ValueSource;

/** The unit properties in these tests were recorded from systemd 252, for Debian's etcd.service. */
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

    /** An inactive unit that systemd has unloaded. */
    private static final Map<String, String> UNLOADED = Map.of(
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

    private static final Map<String, String> FAILED = merge(
            RUNNING,
            Map.of(
                    "ActiveState", "failed",
                    "SubState", "failed",
                    "MainPID", "0",
                    "Result", "exit-code",
                    "ExecMainStatus", "1",
                    "ControlGroup", ""));

    /** A removed member between two automatic restarts, with Restart=always. */
    private static final Map<String, String> RESTARTING = merge(
            RUNNING,
            Map.of(
                    "ActiveState", "activating",
                    "SubState", "auto-restart",
                    "MainPID", "0",
                    "NRestarts", "7",
                    "ControlGroup", ""));

    /** Prints either the log of one invocation, or the unit's log including systemd's messages. */
    private static final String JOURNALCTL = """
            #!/bin/sh
            cd "$(dirname "$0")" || exit 9
            case $* in
            *_SYSTEMD_INVOCATION_ID=*) cat invocation ;;
            *--unit=etcd.service*) cat journal ;;
            esac
            """;

    @TempDir
    Path directory;

    private FakeSystemd systemd;

    @BeforeEach
    void setUp() throws Exception {
        systemd = FakeSystemd.create(directory, JOURNALCTL);
    }

    private SystemdUnit unit() {
        return new SystemdUnit(
                new UnitName("etcd.service"),
                new UnitName("etcd-agent-rescue.timer"),
                new TestUnit(),
                systemd.systemctl(),
                systemd.journalctl(),
                systemd.controlGroups());
    }

    private static Map<String, String> merge(Map<String, String> properties, Map<String, String> overrides) {
        Map<String, String> merged = new HashMap<>(properties);
        merged.putAll(overrides);
        return merged;
    }

    private UnitState state(Map<String, String> properties) throws Exception {
        systemd.setProperties(properties);
        return unit().state();
    }

    @ParameterizedTest
    @CsvSource({"enabled, false", "generated, false", "disabled, true", "enabled-runtime, true"})
    void isDisabled_followsUnitFileState(String unitFileState, boolean disabled) throws Exception {
        systemd.setProperties(Map.of("UnitFileState", unitFileState));

        assertEquals(disabled, unit().isDisabled());
    }

    @ParameterizedTest
    @CsvSource({"'', false", "0, false", "17, true"})
    void hasJob_followsJobProperty(String job, boolean expected) throws Exception {
        systemd.setProperties(Map.of("Job", job));

        assertEquals(expected, unit().hasJob());
    }

    @Test
    void state_running_isActive() throws Exception {
        assertEquals(
                new UnitState(
                        ActiveState.ACTIVE,
                        "running",
                        Optional.of(INVOCATION),
                        Optional.of(Instant.parse("2026-11-23T06:50:12Z")),
                        57,
                        ServiceResult.SUCCESS,
                        0,
                        2),
                state(RUNNING));
        assertEquals(
                List.of("show --property=LoadState,ActiveState,SubState,InvocationID,Result,ExecMainStatus,NRestarts,"
                        + "MainPID,StateChangeTimestamp,ControlGroup -- etcd.service"),
                systemd.calls());
    }

    @Test
    void state_restartLoopWithExitStatusZero_isNeitherActiveNorDown() throws Exception {
        UnitState state = state(RESTARTING);

        assertTrue(state.isAutoRestarting());
        assertFalse(state.isActive());
        assertFalse(state.isDown());
        assertEquals(
                Optional.of(
                        "etcd is in a restart loop (restarts: 7, last exit: status 0, result: success), which may mean that the member was removed"),
                state.describeRestarts(false));
    }

    @Test
    void describeRestarts_afterCrash_reportsRestartCount() throws Exception {
        assertEquals(
                Optional.empty(),
                state(merge(RUNNING, Map.of("NRestarts", "0"))).describeRestarts(false));
        assertEquals(
                Optional.of("etcd was restarted automatically (restarts: 2)"),
                state(RUNNING).describeRestarts(false));
    }

    @Test
    void isDown_trueOnlyForFailedOrInactiveUnit() throws Exception {
        UnitState failed = state(FAILED);
        assertTrue(failed.isDown());
        assertEquals(ServiceResult.EXIT_CODE, failed.result());
        assertEquals(1, failed.exitStatus());

        UnitState unloaded = state(UNLOADED);
        assertTrue(unloaded.isDown());
        assertEquals(Optional.empty(), unloaded.invocationId());
        assertEquals(Optional.empty(), unloaded.since());

        UnitState unknown = state(merge(RUNNING, Map.of("ActiveState", "maintenance")));
        assertEquals(ActiveState.UNKNOWN, unknown.activeState());
        assertFalse(unknown.isDown());
    }

    /** Covers cgroup v2, v1 and hybrid mode. */
    @ParameterizedTest
    @ValueSource(strings = {"", "systemd/", "unified/"})
    void state_leftoverProcess_isNotDown(String hierarchy) throws Exception {
        Path procsFile = systemd.addProcess(hierarchy + "system.slice/etcd.service/nested");
        Map<String, String> properties = merge(UNLOADED, Map.of("ControlGroup", "/system.slice/etcd.service"));

        UnitState state = state(properties);
        assertFalse(state.isDown());
        assertEquals("processes-left", state.subState());

        Files.writeString(procsFile, "");
        assertTrue(state(properties).isDown());
    }

    @ParameterizedTest
    @CsvSource(
            delimiter = '|',
            value = {
                "LoadState | not-found | NOT_FOUND | systemd has no unit etcd.service",
                "LoadState | masked | MASKED | etcd.service is masked",
                "LoadState | bad-setting | LOAD_FAILED | could not load etcd.service (bad-setting)",
                "MainPID | [not set] | OTHER | cannot parse MainPID=[not set]",
                "StateChangeTimestamp | Mo 2026-11-23 06:50:12 CET | OTHER | cannot parse",
            })
    void state_invalidProperty_fails(String property, String value, UnitException.Kind kind, String message) {
        UnitException e = assertThrows(UnitException.class, () -> state(merge(RUNNING, Map.of(property, value))));

        assertEquals(kind, e.kind());
        assertTrue(e.getMessage().contains(message), e.getMessage());
    }

    @Test
    void state_missingProperty_fails() {
        for (String missing : UNLOADED.keySet()) {
            Map<String, String> properties = new HashMap<>(UNLOADED);
            properties.remove(missing);

            UnitException e = assertThrows(UnitException.class, () -> state(properties), missing);

            assertTrue(e.getMessage().contains("has no property " + missing), e.getMessage());
        }
    }

    @Test
    void stop_outcomeDependsOnResultingState() throws Exception {
        systemd.setProperties(RUNNING);
        UnitException e = assertThrows(UnitException.class, () -> unit().stop(FakeSystemd.TIMEOUT));
        assertEquals(
                "etcd.service is still active (running) with main PID 57: systemctl stop succeeded", e.getMessage());

        systemd.setPropertiesAfter("stop", UNLOADED);
        unit().stop(FakeSystemd.TIMEOUT);

        systemd.failCommand("stop", "Job for etcd.service canceled.");
        unit().stop(FakeSystemd.TIMEOUT);
        assertEquals("stop -- etcd.service", systemd.mutatingCalls().get(2));
    }

    @Test
    void start_failedUnit_resetsItFirst() throws Exception {
        systemd.setProperties(FAILED);
        unit().start();
        assertEquals(List.of("reset-failed -- etcd.service", "start -- etcd.service"), systemd.mutatingCalls());
    }

    @Test
    void start_stateUnreadable_isStillAttempted() throws Exception {
        systemd.failCommand("show", "Failed to connect to bus: No such file or directory");
        unit().start();

        assertEquals(List.of("start -- etcd.service"), systemd.mutatingCalls());
        systemd.failCommand("start", "Failed to start etcd.service: Unit etcd.service is masked.");
        assertThrows(UnitException.class, () -> unit().start());
    }

    /**
     * journald may fail to attribute the log lines of a short-lived process, and may store them before systemd's start
     * message.
     */
    @Test
    void invocationLog_endedInvocation_prefersTheLongerLog() throws Exception {
        Path invocationLog = Files.writeString(systemd.directory().resolve("invocation"), "starting\n");
        Files.writeString(systemd.directory().resolve("journal"), """
                previous invocation
                etcd.service: Deactivated successfully.
                logged early
                Starting etcd - highly-available key value store...
                starting
                no such directory
                etcd.service: Main process exited, code=exited, status=1/FAILURE
                Failed to start etcd - highly-available key value store.
                """);

        systemd.setProperties(RUNNING);
        assertEquals(List.of("starting"), unit().invocationLog(100));
        systemd.setProperties(RESTARTING);
        assertEquals(List.of("logged early", "starting", "no such directory"), unit().invocationLog(100));
        systemd.setProperties(FAILED);
        assertEquals(List.of("logged early", "starting", "no such directory"), unit().invocationLog(100));
        Files.writeString(invocationLog, "starting\nmember a\nmember b\nended\n");
        assertEquals(List.of("starting", "member a", "member b", "ended"), unit().invocationLog(100));
        assertEquals(List.of("member b", "ended"), unit().invocationLog(INVOCATION, 2));
    }

    @Test
    void invocationLog_stoppedUnit_returnsOnlyLatestInvocation() throws Exception {
        systemd.setProperties(UNLOADED);
        for (String start : List.of("Starting etcd...", "Started etcd.")) {
            Files.write(
                    systemd.directory().resolve("journal"),
                    List.of(start, "panic: earlier", "etcd.service: Failed.", start, "latest", "Stopped etcd."));

            assertEquals(List.of("latest"), unit().invocationLog(100));
        }
    }

    @ParameterizedTest
    @CsvSource({
        "enabled, '', true",
        "static, '', true",
        "indirect, '', true",
        "alias, '', true",
        "generated, '', true",
        "enabled-runtime, '', true",
        "disabled, '', false",
        "linked, '', false",
        "disabled, cycle.service, false",
        "disabled, cycle.service patroni.service, true",
        "disabled, dev-sdb.device, true"
    })
    void mayStartAtBoot_followsStateAndUnitsThatWantIt(String state, String wantedBy, boolean expected)
            throws Exception {
        systemd.setProperties(Map.of("UnitFileState", state, "WantedBy", wantedBy));
        systemd.setProperties("patroni.service", Map.of("UnitFileState", "enabled"));
        SystemdUnit unit = unit();
        assertEquals(expected, unit.mayStartAtBoot());

        List<String> calls = systemd.calls();
        assertEquals(expected, unit.mayStartAtBoot());
        assertEquals(calls, systemd.calls());
    }

    @Test
    void dependents_followsServicesAndOmitsTimerJobsTargetsAndOwnUnits() throws Exception {
        systemd.setProperties(Map.of(
                "ActiveState",
                "active",
                "RequiredBy",
                "dead.service backup.service",
                "WantedBy",
                "multi-user.target looping.service",
                "ConsistsOf",
                "etcd-agent-guard.service"));
        systemd.setProperties("dead.service", Map.of("ActiveState", "failed", "WantedBy", "indirect.service"));
        systemd.setProperties(
                "indirect.service", Map.of("ActiveState", "active", "InvocationID", "a1", "WantedBy", "etcd.service"));
        systemd.setProperties("backup.service", Map.of("ActiveState", "active", "TriggeredBy", "backup.timer"));
        systemd.setProperties("looping.service", Map.of("ActiveState", "activating", "InvocationID", "b2"));

        assertEquals(
                Map.of("indirect.service", true, "looping.service", false),
                unit().dependents().stream().collect(Collectors.toMap(Dependent::name, Dependent::active)));
    }

    @ParameterizedTest
    @CsvSource({
        "enabled, '', enabled,",
        "generated, multi-user.target, enabled,",
        "static, multi-user.target, enabled,",
        "disabled, patroni.service, enabled,",
        "disabled, backup.service, enabled, systemctl enable etcd.service",
        "enabled-runtime, multi-user.target, enabled, systemctl enable etcd.service",
        "static, '', enabled, systemctl add-wants multi-user.target etcd.service",
        "enabled, '', masked, systemctl unmask etcd-agent.service"
    })
    void findBootObstacle_followsBothUnitsAndWhatStartsThem(
            String state, String wantedBy, String agentState, @Nullable String remedy) throws Exception {
        systemd.setProperties(Map.of("UnitFileState", state, "WantedBy", wantedBy));
        Map<String, String> others = Map.of(
                "etcd-agent.service",
                agentState,
                "patroni.service",
                "enabled",
                "backup.service",
                "static",
                "multi-user.target",
                "static");
        for (Map.Entry<String, String> other : others.entrySet()) {
            systemd.setProperties(other.getKey(), Map.of("UnitFileState", other.getValue(), "WantedBy", ""));
        }

        assertEquals(
                Optional.ofNullable(remedy),
                unit().findBootObstacle().map(obstacle -> obstacle.next().get(0).command()));
    }

    @ParameterizedTest
    @CsvSource({
        // By hand; by ZFS or cloud-init during the boot; by systemd-mount.
        "'', '', '', 900, false",
        "'', '', '', 50, true",
        "/run/unit, transient, '', 900, false",
        // From /etc/fstab; with noauto; with x-systemd.automount; with noauto, but required by etcd.
        "/run/unit, generated, local-fs.target, 900, true",
        "/run/unit, generated, '', 900, false",
        "/run/unit, generated, srv.automount, 900, true",
        "/run/unit, generated, etcd.service, 900, true",
        "/etc/unit, enabled, '', 900, true",
        "/etc/unit, disabled, '', 50, false"
    })
    void isMountedAtBoot_followsWhatMountsTheVolume(
            String file, String state, String starter, String mountedAt, boolean expected) throws Exception {
        systemd.setProperties(Map.of("UnitFileState", "enabled"));
        systemd.setManagerProperty("100");
        systemd.setProperties(
                "srv-etcd\\x2ddata.mount",
                Map.of(
                        "FragmentPath", file,
                        "UnitFileState", state,
                        "RequiredBy", starter,
                        "ActiveEnterTimestampMonotonic", mountedAt));

        assertEquals(expected, unit().isMountedAtBoot("/srv/etcd-data"));
    }

    @ParameterizedTest
    @CsvSource(
            delimiter = '|',
            value = {
                "Requires  | not-found   | loaded    | first.service, which does not exist",
                "BindsTo   | masked      | loaded    | first.service, which is masked",
                "Requisite | bad-setting | loaded    | first.service, which systemd cannot load",
                "Requires  | loaded      | not-found | first.service, which requires second.mount, which does not exist",
                "Requires  | loaded      | loaded    |",
                "Requisite | loaded      | not-found |",
                "Wants     | not-found   | loaded    |"
            })
    void findUnmetRequirement_followsWhatStartNeeds(String property, String first, String second, String expected)
            throws Exception {
        systemd.setProperties(loaded(Map.of(property, "system.slice dev-vdb.device first.service")));
        systemd.setProperties(
                "first.service", loaded(Map.of("LoadState", first, "Requires", "etcd.service second.mount")));
        systemd.setProperties("second.mount", loaded(Map.of("LoadState", second)));

        assertEquals(
                Optional.ofNullable(expected), unit().findUnmetRequirement().map(UnmetRequirement::description));
    }

    @ParameterizedTest
    @CsvSource(
            delimiter = '|',
            value = {
                "After          | inactive   |    | true",
                "After          | failed     |    | true",
                "After          | active     |    | false",
                "After          | activating |    | false",
                "After          | inactive   | 17 | false",
                "After Wants    | inactive   |    | false",
                "After Requires | failed     |    | false",
                "Before         | inactive   |    | false"
            })
    void findUnmetRequirement_requisite_mustRunOrBeStarted(String others, String state, String job, boolean unmet)
            throws Exception {
        Map<String, String> own = new HashMap<>(Map.of("Requisite", "vault.service"));
        Stream.of(others.split(" ", -1)).forEach(property -> own.put(property, "vault.service"));
        systemd.setProperties(loaded(own));
        systemd.setProperties("vault.service", loaded(Map.of("ActiveState", state, "Job", job == null ? "" : job)));

        assertEquals(
                unmet ? Optional.of("vault.service, which is not running") : Optional.empty(),
                unit().findUnmetRequirement().map(UnmetRequirement::description));
    }

    /** A unit that runs is not started again, so its own Requisite= does not matter. */
    @ParameterizedTest
    @CsvSource({"inactive, other.target, true", "active, other.target, false", "inactive, wanted.target, false"})
    void findUnmetRequirement_requisiteOfRequiredUnit_countsIfBothStayStopped(
            String state, String wantedBy, boolean unmet) throws Exception {
        systemd.setProperties(
                loaded(Map.of("Requires", "setup.service", "After", "setup.service", "Wants", "wanted.target")));
        systemd.setProperties(
                "setup.service",
                loaded(Map.of("ActiveState", state, "Requisite", "vault.service", "After", "vault.service")));
        systemd.setProperties("vault.service", loaded(Map.of("ActiveState", "failed", "WantedBy", wantedBy)));

        assertEquals(
                Optional.of("setup.service, which requires vault.service, which is not running")
                        .filter(ignored -> unmet),
                unit().findUnmetRequirement().map(UnmetRequirement::description));
    }

    @ParameterizedTest
    @CsvSource({"LoadState, loaded", "ActiveState, active"})
    void findUnmetRequirement_stateNotReported_throws(String property, String value) throws Exception {
        systemd.setProperties(loaded(Map.of("Requires", "vault.service")));
        systemd.setProperties("vault.service", Map.of(property, value));

        assertThrows(UnitException.class, () -> unit().findUnmetRequirement());
    }

    /** Adds the states of a running unit, unless others are given. */
    private static Map<String, String> loaded(Map<String, String> properties) {
        Map<String, String> all = new HashMap<>(Map.of("LoadState", "loaded", "ActiveState", "active"));
        all.putAll(properties);
        return all;
    }

    @ParameterizedTest
    @CsvSource({"/var/lib/etcd, var-lib-etcd", "/.a/b.c_d:e, \\x2ea-b.c_d:e", "/a b/\u00e9, a\\x20b-\\xc3\\xa9"})
    void escapePath_matchesSystemd(String path, String name) {
        assertEquals(name, BootCheck.escapePath(path));
    }
}
