package io.etcdagent.daemon.host.systemd;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import io.etcdagent.daemon.host.systemd.Hooks.HookResult;
import io.etcdagent.daemon.host.systemd.Hooks.RunningHook;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.TreeMap;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;

/**
 * The unit properties in these tests were recorded from systemd 252, for a oneshot service with RemainAfterExit=yes.
 */
class SystemdHooksTest {

    private static final String UNIT = "etcd-agent-backup@to.s3-1.service";
    private static final String HOOK = "to.s3-1";

    private static final Map<String, String> IDLE = state("inactive", "dead", "success", "0");
    private static final Map<String, String> RUNNING = state("activating", "start", "success", "0");
    private static final Map<String, String> SUCCEEDED = state("active", "exited", "success", "0");

    @TempDir
    Path directory;

    private HookScripts scripts;
    private FakeSystemd systemd;

    @BeforeEach
    void setUp() throws Exception {
        scripts = HookScripts.create(directory);
        scripts.add(HOOK, "");
        systemd = FakeSystemd.create(directory, "");
        systemd.setProperties(IDLE);
        systemd.setPropertiesAfter("start", RUNNING);
    }

    private static Map<String, String> state(String activeState, String subState, String result, String status) {
        boolean idle = activeState.equals("inactive");
        return Map.of(
                "LoadState",
                "loaded",
                "ActiveState",
                activeState,
                "SubState",
                subState,
                "Result",
                result,
                "ExecMainStatus",
                status,
                "Job",
                activeState.equals("activating") ? "16" : "",
                "ControlGroup",
                idle ? "" : "/system.slice/hook");
    }

    @Test
    void startAndStop_controlTheUnitWithoutBlocking() throws Exception {
        RunningHook hook = hooks().start(HOOK);

        assertEquals(Optional.empty(), hook.result());
        assertEquals(
                "show --property=ActiveState,SubState,Result,ExecMainStatus,Job,ControlGroup -- " + UNIT,
                systemd.calls().get(1));
        systemd.setProperties(SUCCEEDED);
        systemd.setPropertiesAfter("stop", IDLE);
        assertEquals(Optional.of(new HookResult(true, "exit status 0")), hook.result());

        hook.stop(FakeSystemd.TIMEOUT);

        assertEquals(List.of("start -- " + UNIT, "stop -- " + UNIT), systemd.mutatingCalls());
    }

    @ParameterizedTest
    @CsvSource({
        "exit-code, 3, exit status 3 (",
        "exit-code, 127, 'exit status 127'",
        "signal, 15, killed by signal 15 (",
        "core-dump, 6, killed by signal 6 (",
        "timeout, 15, 'timed out: exceeded the unit'",
        "resources, 0, failed with result 'resources' ("
    })
    void result_failedHook_reportsCauseAndJournalCommand(String result, String status, String expectedPrefix)
            throws Exception {
        RunningHook hook = hooks().start(HOOK);
        systemd.setProperties(state("failed", "failed", result, status));

        HookResult hookResult = hook.result().orElseThrow();

        assertFalse(hookResult.succeeded());
        assertTrue(hookResult.message().startsWith(expectedPrefix), hookResult.message());
        assertTrue(hookResult.message().endsWith("(output: 'journalctl -u " + UNIT + "')"), hookResult.message());
    }

    @ParameterizedTest
    @CsvSource({
        "deactivating, stop-sigterm",
        "activating, auto-restart",
        "reloading, reload",
        "refreshing, unknown",
        "active, running"
    })
    void result_transientOrUnknownState_isEmpty(String activeState, String subState) throws Exception {
        RunningHook hook = hooks().start(HOOK);
        systemd.setProperties(state(activeState, subState, "success", "0"));

        assertEquals(Optional.empty(), hook.result());
    }

    @Test
    void result_startJobQueued_isEmpty() throws Exception {
        Map<String, String> queued = new TreeMap<>(IDLE);
        queued.put("Job", "17");
        systemd.setPropertiesAfter("start", queued);
        RunningHook hook = hooks().start(HOOK);

        assertEquals(Optional.empty(), hook.result());
    }

    /** systemd may omit the Job property if there is no job. */
    @ParameterizedTest
    @CsvSource({"''", "0", "absent"})
    void result_inactiveUnitWithoutJob_isFailure(String job) throws Exception {
        RunningHook hook = hooks().start(HOOK);
        Map<String, String> idle = new TreeMap<>(IDLE);
        idle.put("Job", job);
        if (job.equals("absent")) {
            idle.remove("Job");
        }
        systemd.setProperties(idle);

        assertFalse(hook.result().orElseThrow().succeeded());
        assertTrue(hook.result().orElseThrow().message().startsWith("result unknown"));
    }

    @Test
    void stop_unitStillDeactivating_fails() throws Exception {
        RunningHook hook = hooks().start(HOOK);
        systemd.setPropertiesAfter("stop", state("deactivating", "final-sigkill", "timeout", "9"));

        UnitException e = assertThrows(UnitException.class, () -> hook.stop(FakeSystemd.TIMEOUT));

        assertTrue(e.getMessage().contains("systemctl status " + UNIT), e.getMessage());
    }

    @Test
    void stop_leftoverProcess_fails() throws Exception {
        Path procsFile = systemd.addProcess("system.slice/hook");
        RunningHook hook = hooks().start(HOOK);
        systemd.setPropertiesAfter("stop", state("failed", "failed", "timeout", "9"));
        assertThrows(UnitException.class, () -> hook.stop(FakeSystemd.TIMEOUT));

        Files.writeString(procsFile, "");

        hook.stop(FakeSystemd.TIMEOUT);
    }

    @Test
    void start_previousResult_resetsUnitFirst() throws Exception {
        systemd.setProperties(state("failed", "failed", "exit-code", "3"));
        systemd.setPropertiesAfter("reset-failed", IDLE);
        assertEquals(Optional.empty(), hooks().start(HOOK).result());
        assertEquals(List.of("reset-failed -- " + UNIT, "start -- " + UNIT), systemd.mutatingCalls());

        systemd.setProperties(SUCCEEDED);
        systemd.setPropertiesAfter("stop", IDLE);
        assertEquals(Optional.empty(), hooks().start(HOOK).result());
        assertEquals(
                List.of("stop -- " + UNIT, "start -- " + UNIT),
                systemd.mutatingCalls().subList(2, 4));
    }

    @Test
    void start_alreadyRunning_fails() throws Exception {
        systemd.setProperties(RUNNING);

        UnitException e = assertThrows(UnitException.class, () -> hooks().start(HOOK));

        assertTrue(e.getMessage().contains("is still running"), e.getMessage());
        assertEquals(List.of(), systemd.mutatingCalls());
    }

    @Test
    void start_refused_stopsTheUnit() throws Exception {
        systemd.failCommand("start", "Failed to start " + UNIT + ": Unit " + UNIT + " is masked.");
        systemd.setPropertiesAfter("stop", IDLE);

        UnitException e = assertThrows(UnitException.class, () -> hooks().start(HOOK));

        assertTrue(e.getMessage().contains("systemctl unmask"), e.getMessage());
        assertFalse(e.getMessage().contains("may still be running"), e.getMessage());
        assertEquals(List.of("start -- " + UNIT, "stop -- " + UNIT), systemd.mutatingCalls());
    }

    @Test
    void start_refusedAndStopFails_warnsThatHookMayBeRunning() throws Exception {
        systemd.failCommand("start", "Failed to start: Connection timed out");
        systemd.failCommand("stop", "Failed to stop: Connection timed out");

        UnitException e = assertThrows(UnitException.class, () -> hooks().start(HOOK));

        assertTrue(e.getMessage().contains("may still be running"), e.getMessage());
    }

    @Test
    void blocker_unitOrFileUnavailable_isReported() throws Exception {
        assertEquals(Optional.empty(), hooks().blocker(HOOK));
        assertEquals(List.of("show --property=LoadState -- " + UNIT), systemd.calls());

        systemd.setProperties(Map.of("LoadState", "masked"));
        assertBlocked("(masked)");
        systemd.setProperties(Map.of("LoadState", "not-found"));
        assertBlocked("Template unit etcd-agent-backup@.service not found");
        assertThrows(UnitException.class, () -> hooks().start(HOOK));
        assertEquals(List.of(), systemd.mutatingCalls());
        systemd.failCommand("show", "Failed to connect to bus: No such file");
        assertBlocked("Cannot determine whether");

        int callCount = systemd.calls().size();
        Files.delete(scripts.directory().resolve(HOOK));
        assertBlocked("Hook not found");
        assertEquals(callCount, systemd.calls().size(), "the file is checked before systemd is queried");
    }

    private void assertBlocked(String expected) throws Exception {
        String blocker = hooks().blocker(HOOK).orElse("none");
        assertTrue(blocker.contains(expected), blocker);
    }

    private SystemdHooks hooks() throws Exception {
        int uid = (Integer) Files.getAttribute(directory, "unix:uid");
        return new SystemdHooks(
                new HookDirectory(scripts.directory(), Set.of(uid)), systemd.systemctl(), systemd.controlGroups());
    }
}
