package io.etcdagent.daemon.host.systemd;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import io.etcdagent.daemon.host.systemd.DetachedProcesses.ProcessRef;
import io.etcdagent.daemon.host.systemd.Hooks.HookResult;
import io.etcdagent.daemon.host.systemd.Hooks.RunningHook;
import io.etcdagent.testkit.Await;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.List;
import java.util.Optional;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;

class ChildProcessHooksTest {

    private static final Duration TIMEOUT = Duration.ofSeconds(20);

    @TempDir
    Path directory;

    private HookScripts scripts;

    @BeforeEach
    void setUp() throws Exception {
        scripts = HookScripts.create(directory);
    }

    @AfterEach
    void killRemainingProcesses() throws Exception {
        // Repeat, because a process may fork just before it is killed.
        Await.until("all hook processes exit", TIMEOUT, () -> {
            processes().forEach(process -> ProcessHandle.of(process.pid()).ifPresent(ProcessHandle::destroyForcibly));
            return processes().isEmpty();
        });
    }

    @Test
    void start_successfulHook_savesOutput() throws Exception {
        scripts.add("upload", "echo first; echo second >&2");

        assertEquals(new HookResult(true, "exit status 0"), awaitResult(hooks().start("upload")));
        assertEquals(
                List.of("first", "second"), Files.readAllLines(stateDirectory().resolve("hook.output")));
    }

    @ParameterizedTest
    @CsvSource({
        "/bin/sh, exit 3, exit status 3 (",
        "/bin/sh, kill -KILL $$, 'exit status 137, killed by signal 9 ('",
        "/no-such-shell, exit 3, exit status 12"
    })
    void result_failedHook_reportsCauseAndOutputFile(String shell, String script, String expectedPrefix)
            throws Exception {
        Files.writeString(scripts.add("upload", ""), "#!" + shell + "\n" + script + "\n");

        HookResult result = awaitResult(hooks().start("upload"));

        assertFalse(result.succeeded());
        assertTrue(result.message().startsWith(expectedPrefix), result.message());
        assertTrue(
                result.message()
                        .contains(stateDirectory().resolve("hook.output").toString()),
                result.message());
    }

    @Test
    void result_whileRunning_isEmpty() throws Exception {
        scripts.add("upload", scripts.awaitMarkerCommand("go"));
        RunningHook hook = hooks().start("upload");
        assertEquals(Optional.empty(), hook.result());

        Files.createFile(scripts.markerFile("go"));

        assertTrue(awaitResult(hook).succeeded());
    }

    @Test
    void stop_killsLeftoverProcesses() throws Exception {
        scripts.add("upload", "sleep 600 & exit 0");
        RunningHook hook = hooks().start("upload");
        assertTrue(awaitResult(hook).succeeded());
        assertEquals(1, processes().size());

        UnitException e = assertThrows(UnitException.class, () -> hooks().start("upload"));
        assertTrue(e.getMessage().contains("is still running"), e.getMessage());
        hook.stop(TIMEOUT);

        assertEquals(List.of(), processes());
        assertTrue(hook.result().orElseThrow().succeeded());
    }

    @Test
    void start_anotherHookRunning_fails() throws Exception {
        scripts.add("upload", "touch " + scripts.markerFile("started") + "; " + scripts.awaitMarkerCommand("never"));
        scripts.add("another", "touch " + scripts.markerFile("another-ran"));
        hooks().start("upload");
        // The hook is found by its environment, which cannot be read during exec.
        Await.until("the hook starts", TIMEOUT, () -> Files.exists(scripts.markerFile("started")));

        UnitException e = assertThrows(UnitException.class, () -> hooks().start("another"));

        assertTrue(e.getMessage().contains("is still running"), e.getMessage());
        assertFalse(Files.exists(scripts.markerFile("another-ran")));
    }

    @Test
    void start_blocked_doesNotRunHook() throws Exception {
        scripts.chmod(scripts.add("upload", "touch " + scripts.markerFile("ran")), "rwxrwxr-x");

        UnitException e = assertThrows(UnitException.class, () -> hooks().start("upload"));

        assertTrue(e.getMessage().contains("is group- or world-writable"), e.getMessage());
        assertFalse(Files.exists(scripts.markerFile("ran")));
    }

    /** Returns a new instance, as a restarted agent would create. */
    private ChildProcessHooks hooks() throws UnitException {
        return new ChildProcessHooks(scripts.directory(), directory.resolve("state"));
    }

    private Path stateDirectory() throws IOException {
        return directory.resolve("state").toRealPath();
    }

    private List<ProcessRef> processes() throws IOException {
        Path stateDirectory =
                Files.createDirectories(directory.resolve("state")).toRealPath();
        return new DetachedProcesses("the hook", "AGENT_HOOK_STATE_DIR", stateDirectory).findRunning();
    }

    private static HookResult awaitResult(RunningHook hook) {
        return Await.until("the hook finishes", TIMEOUT, hook::result, Optional::isPresent)
                .orElseThrow();
    }
}
