package io.etcdagent.daemon.unit;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import io.etcdagent.daemon.unit.DetachedProcesses.Found;
import io.etcdagent.daemon.unit.Hooks.HookResult;
import io.etcdagent.daemon.unit.Hooks.RunningHook;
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

class DirectBetweenStepsTest {

    private static final Duration AMPLE = Duration.ofSeconds(20);

    @TempDir
    Path directory;

    private HookScripts scripts = new HookScripts(Path.of(""));

    @BeforeEach
    void prepareScripts() throws Exception {
        scripts = HookScripts.create(directory);
    }

    @AfterEach
    void nothingIsLeft() throws Exception {
        // Repeated, because a process that was about to fork when it was killed leaves a child that is in no list yet.
        Await.until("every step of this test is gone", AMPLE, () -> {
            processes().forEach(process -> ProcessHandle.of(process.pid()).ifPresent(ProcessHandle::destroyForcibly));
            return processes().isEmpty();
        });
    }

    @Test
    void stepThatSucceedsTellsItsLines() throws Exception {
        scripts.add("upgrade", "echo first; echo second >&2; printf third");

        RunningHook step = steps().start("upgrade");

        assertEquals(new HookResult(true, "exit status 0"), awaitEnd(step));
        assertEquals(List.of("first", "second", "third"), step.readNewLines());
        assertEquals(List.of(), step.readNewLines());
        assertEquals("upgrade", step.name());
    }

    @ParameterizedTest
    @CsvSource({
        "/bin/sh, exit 3, exit status 3 (",
        "/bin/sh, kill -KILL $$, 'exit status 137, for a process ended by signal 9 ('",
        "/no-such-shell, exit 3, exit status 12"
    })
    void stepThatFailsTellsHowAndWhereItsOutputIs(String shell, String script, String words) throws Exception {
        Files.writeString(scripts.add("upgrade", ""), "#!" + shell + "\n" + script + "\n");

        HookResult ended = awaitEnd(steps().start("upgrade"));

        assertFalse(ended.succeeded());
        assertTrue(ended.message().startsWith(words), ended.message());
        assertTrue(ended.message().contains(state().resolve("between.output").toString()), ended.message());
    }

    @Test
    void beginReturnsAtOnceAndLinesComeWhileTheStepRuns() throws Exception {
        scripts.add("upgrade", "echo begun\n" + scripts.awaitMarkerCommand("go") + "\necho through");

        RunningHook step = steps().start("upgrade");
        List<String> lines = new ArrayList<>();
        Await.until("the first line", AMPLE, () -> {
            lines.addAll(step.readNewLines());
            return lines.equals(List.of("begun"));
        });
        assertEquals(Optional.empty(), step.result());
        Files.createFile(scripts.markerFile("go"));

        assertTrue(awaitEnd(step).succeeded());
        assertEquals(List.of("through"), step.readNewLines());
    }

    @Test
    void longOutputComesInSeveralCalls() throws Exception {
        scripts.add("upgrade", "seq 100000");
        RunningHook step = steps().start("upgrade");
        awaitEnd(step);

        List<String> lines = step.readNewLines();

        assertEquals("1", lines.get(0));
        assertTrue(lines.size() < 20_000, lines.size() + " lines");
        assertEquals(lines.size() + 1, Integer.parseInt(step.readNewLines().get(0)), "whole lines, none left out");
    }

    @Test
    void linesAreFitForATerminalAndAReport() {
        assertEquals("?[31mred?[0m\ttab?", Hooks.sanitize("\u001b[31mred\u001b[0m\ttab\r"));
        assertEquals("x".repeat(1000), Hooks.sanitize("x".repeat(1000)));
        // No character is cut in half.
        assertEquals(
                "x".repeat(999) + "\ud83d\ude00 (truncated)",
                Hooks.sanitize("x".repeat(999) + "\ud83d\ude00\ud83d\ude00"));
    }

    @Test
    void theNextAgentFindsAStepThatStillRunsButNotHowItEnds() throws Exception {
        scripts.add(
                "upgrade",
                "echo begun; touch " + scripts.markerFile("runs") + "\n" + scripts.awaitMarkerCommand("go")
                        + "\nexit 7");
        steps().start("upgrade");
        Await.until("the step runs", AMPLE, () -> Files.exists(scripts.markerFile("runs")));

        RunningHook left = steps().findRunning("upgrade").orElseThrow();
        assertEquals(Optional.empty(), left.result());
        assertEquals(List.of("begun"), left.readNewLines());
        Files.createFile(scripts.markerFile("go"));
        HookResult ended = awaitEnd(left);
        assertFalse(ended.succeeded(), "only its parent has learned how it ended");
        assertTrue(ended.message().startsWith("exit status unknown"), ended.message());
        assertEquals(Optional.empty(), steps().findRunning("upgrade").map(RunningHook::name));
    }

    @Test
    void processesThatAStepLeavesAreEnded() throws Exception {
        scripts.add("upgrade", "sleep 600 & exit 0");
        RunningHook step = steps().start("upgrade");
        assertTrue(awaitEnd(step).succeeded());
        assertEquals(1, processes().size());

        UnitException e = assertThrows(UnitException.class, () -> steps().start("upgrade"));
        assertTrue(e.getMessage().contains("is still running"), e.getMessage());
        step.stop(AMPLE);

        assertEquals(List.of(), processes());
        assertTrue(step.result().orElseThrow().succeeded());
    }

    @Test
    void oneStepAtATime() throws Exception {
        scripts.add("upgrade", scripts.awaitMarkerCommand("never"));
        scripts.add("another", "touch " + scripts.markerFile("another-ran"));
        steps().start("upgrade");

        UnitException e = assertThrows(UnitException.class, () -> steps().start("another"));

        assertTrue(e.getMessage().contains("is still running"), e.getMessage());
        assertFalse(Files.exists(scripts.markerFile("another-ran")));
        assertEquals(Optional.of("upgrade"), steps().findRunning("upgrade").map(RunningHook::name));
    }

    @Test
    void stepWithAnObstacleIsNotBegun() throws Exception {
        scripts.chmod(scripts.add("upgrade", "touch " + scripts.markerFile("ran")), "rwxrwxr-x");

        UnitException e = assertThrows(UnitException.class, () -> steps().start("upgrade"));

        assertEquals(steps().blocker("upgrade"), Optional.of(e.getMessage()));
        assertEquals(Optional.empty(), steps().findRunning("upgrade").map(RunningHook::name));
        assertFalse(Files.exists(scripts.markerFile("ran")));
    }

    /** The steps as another process of the agent sees them. */
    private DirectBetweenSteps steps() throws UnitException {
        return new DirectBetweenSteps(scripts.directory(), directory.resolve("state"));
    }

    private Path state() throws IOException {
        return directory.resolve("state").toRealPath();
    }

    private List<Found> processes() throws IOException {
        Path state = Files.createDirectories(directory.resolve("state")).toRealPath();
        return new DetachedProcesses("the step", "STEP_BY_ETCD_AGENT_IN", state).running();
    }

    private static HookResult awaitEnd(RunningHook step) {
        return Await.until("the step " + step.name() + " is over", AMPLE, step::result, Optional::isPresent)
                .orElseThrow();
    }
}
