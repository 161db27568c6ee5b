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
import java.util.ArrayList;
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
    void start_successfulHook_returnsOutput() throws Exception {
        scripts.add("upgrade", "echo first; echo second >&2; printf third");

        RunningHook hook = hooks().start("upgrade");

        assertEquals(new HookResult(true, "exit status 0"), awaitResult(hook));
        assertEquals(List.of("first", "second", "third"), hook.readNewLines());
        assertEquals(List.of(), hook.readNewLines());
        assertEquals("upgrade", hook.name());
    }

    @ParameterizedTest
    @CsvSource({
        "/bin/sh, exit 3, exit status 3 (",
        "/bin/sh, kill -KILL $$, 'exit status 137, killed by signal 9 ('",
        "/no-such-shell, exit 3, exit status 12"
    })
    void result_failedHook_reportsCauseAndOutputFile(String shell, String script, String expectedPrefix)
            throws Exception {
        Files.writeString(scripts.add("upgrade", ""), "#!" + shell + "\n" + script + "\n");

        HookResult result = awaitResult(hooks().start("upgrade"));

        assertFalse(result.succeeded());
        assertTrue(result.message().startsWith(expectedPrefix), result.message());
        assertTrue(
                result.message()
                        .contains(stateDirectory().resolve("hook.output").toString()),
                result.message());
    }

    @Test
    void readNewLines_streamsOutputWhileRunning() throws Exception {
        scripts.add("upgrade", "echo started\n" + scripts.awaitMarkerCommand("go") + "\necho finished");

        RunningHook hook = hooks().start("upgrade");
        List<String> lines = new ArrayList<>();
        Await.until("the first line", TIMEOUT, () -> {
            lines.addAll(hook.readNewLines());
            return lines.equals(List.of("started"));
        });
        assertEquals(Optional.empty(), hook.result());
        Files.createFile(scripts.markerFile("go"));

        assertTrue(awaitResult(hook).succeeded());
        assertEquals(List.of("finished"), hook.readNewLines());
    }

    @Test
    void readNewLines_longOutput_isReturnedInBatches() throws Exception {
        scripts.add("upgrade", "seq 100000");
        RunningHook hook = hooks().start("upgrade");
        awaitResult(hook);

        List<String> lines = hook.readNewLines();

        assertEquals("1", lines.get(0));
        assertTrue(lines.size() < 20_000, lines.size() + " lines");
        assertEquals(
                lines.size() + 1, Integer.parseInt(hook.readNewLines().get(0)), "lines must not be split or skipped");
    }

    @Test
    void sanitize_replacesControlCharactersAndTruncates() {
        assertEquals("?[31mred?[0m\ttab?", Hooks.sanitize("\u001b[31mred\u001b[0m\ttab\r"));
        assertEquals("x".repeat(1000), Hooks.sanitize("x".repeat(1000)));
        // Surrogate pairs are not split.
        assertEquals(
                "x".repeat(999) + "\ud83d\ude00 (truncated)",
                Hooks.sanitize("x".repeat(999) + "\ud83d\ude00\ud83d\ude00"));
    }

    @Test
    void findRunning_afterAgentRestart_findsHookButNotExitStatus() throws Exception {
        scripts.add(
                "upgrade",
                "echo started; touch " + scripts.markerFile("started") + "\n" + scripts.awaitMarkerCommand("go")
                        + "\nexit 7");
        hooks().start("upgrade");
        Await.until("the hook starts", TIMEOUT, () -> Files.exists(scripts.markerFile("started")));

        RunningHook recoveredHook = hooks().findRunning("upgrade").orElseThrow();
        assertEquals(Optional.empty(), recoveredHook.result());
        assertEquals(List.of("started"), recoveredHook.readNewLines());
        Files.createFile(scripts.markerFile("go"));
        HookResult result = awaitResult(recoveredHook);
        assertFalse(result.succeeded(), "only the parent process gets the exit status");
        assertTrue(result.message().startsWith("exit status unknown"), result.message());
        assertEquals(Optional.empty(), hooks().findRunning("upgrade").map(RunningHook::name));
    }

    @Test
    void stop_killsLeftoverProcesses() throws Exception {
        scripts.add("upgrade", "sleep 600 & exit 0");
        RunningHook hook = hooks().start("upgrade");
        assertTrue(awaitResult(hook).succeeded());
        assertEquals(1, processes().size());

        UnitException e = assertThrows(UnitException.class, () -> hooks().start("upgrade"));
        assertTrue(e.getMessage().contains("is still running"), e.getMessage());
        hook.stop(TIMEOUT);

        assertEquals(List.of(), processes());
        assertTrue(hook.result().orElseThrow().succeeded());
    }

    @Test
    void start_anotherHookRunning_fails() throws Exception {
        scripts.add("upgrade", "touch " + scripts.markerFile("started") + "; " + scripts.awaitMarkerCommand("never"));
        scripts.add("another", "touch " + scripts.markerFile("another-ran"));
        hooks().start("upgrade");
        // The hook is found by its environment, which cannot be read during exec.
        Await.until("the hook starts", TIMEOUT, () -> Files.exists(scripts.markerFile("started")));

        UnitException e = assertThrows(UnitException.class, () -> hooks().start("another"));

        assertTrue(e.getMessage().contains("is still running"), e.getMessage());
        assertFalse(Files.exists(scripts.markerFile("another-ran")));
        assertEquals(Optional.of("upgrade"), hooks().findRunning("upgrade").map(RunningHook::name));
    }

    @Test
    void start_blocked_doesNotRunHook() throws Exception {
        scripts.chmod(scripts.add("upgrade", "touch " + scripts.markerFile("ran")), "rwxrwxr-x");

        UnitException e = assertThrows(UnitException.class, () -> hooks().start("upgrade"));

        assertEquals(hooks().blocker("upgrade"), Optional.of(e.getMessage()));
        assertEquals(Optional.empty(), hooks().findRunning("upgrade").map(RunningHook::name));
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
        return Await.until("hook " + hook.name() + " finishes", TIMEOUT, hook::result, Optional::isPresent)
                .orElseThrow();
    }
}
