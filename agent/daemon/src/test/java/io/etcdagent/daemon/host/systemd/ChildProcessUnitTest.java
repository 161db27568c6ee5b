package io.etcdagent.daemon.host.systemd;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertNotEquals;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import io.etcdagent.daemon.host.systemd.DetachedProcesses.ProcessRef;
import io.etcdagent.daemon.host.systemd.UnitState.ActiveState;
import io.etcdagent.systemd.Command;
import io.etcdagent.testkit.Await;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.List;
import java.util.Optional;
import java.util.Set;
import java.util.TreeSet;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

class ChildProcessUnitTest {

    private static final Duration TIMEOUT = Duration.ofSeconds(20);

    @TempDir
    Path directory;

    private FakeEtcdProgram program;

    @BeforeEach
    void setUp() throws Exception {
        program = new FakeEtcdProgram(directory);
    }

    @AfterEach
    void killRemainingProcesses() throws Exception {
        Await.until("all test processes exit", TIMEOUT, () -> {
            List<ProcessRef> remaining = program.processes();
            remaining.forEach(process -> ProcessHandle.of(process.pid()).ifPresent(ProcessHandle::destroyForcibly));
            return remaining.isEmpty();
        });
    }

    @Test
    void startAndStop_createNewInvocationEachTime() throws Exception {
        Files.writeString(program.logFile(), "previous invocation\n");
        ChildProcessUnit unit = program.unit();
        unit.stop(TIMEOUT);
        assertEquals(ActiveState.INACTIVE, unit.state().activeState());
        assertEquals(Optional.empty(), unit.state().invocationId());

        unit.start();
        program.awaitRunning();
        UnitState firstState = unit.state();
        assertTrue(firstState.isActive());
        assertEquals(Optional.of(program.processes().get(0).id()), firstState.invocationId());
        assertEquals(ServiceResult.SUCCESS, firstState.result());
        assertTrue(firstState.since().isPresent());
        unit.start();
        assertEquals(firstState, unit.state(), "a second start is a no-op");
        assertEquals(1, program.processes().size());
        unit.stop(TIMEOUT);
        assertStopped(unit);
        List<String> firstLog = unit.invocationLog(100_000);

        unit.start();
        program.awaitRunning();
        assertTrue(unit.state().isActive());
        assertNotEquals(firstState.invocationId(), unit.state().invocationId());
        ChildProcessUnit restartedAgentUnit = program.unit();
        restartedAgentUnit.stop(TIMEOUT);
        assertStopped(restartedAgentUnit);

        assertFalse(firstLog.isEmpty() || firstLog.contains("previous invocation"), firstLog::toString);
        assertFalse(unit.invocationLog(100_000).containsAll(firstLog));
        assertEquals("previous invocation", unit.logTail(100_000).get(0));
        assertTrue(unit.logTail(100_000).containsAll(firstLog));
        assertEquals(3, unit.logTail(3).size());
    }

    /** Asserts that both the current and a restarted agent see etcd as stopped. */
    private void assertStopped(ChildProcessUnit unit) throws Exception {
        assertEquals(List.of(), program.processes());
        for (ChildProcessUnit candidate : List.of(unit, program.unit())) {
            assertEquals(ActiveState.INACTIVE, candidate.state().activeState());
            assertEquals(0, candidate.state().mainPid());
        }
    }

    @Test
    void state_killed_isFailedBySignalAndRestartable() throws Exception {
        ChildProcessUnit unit = program.unit();
        unit.start();
        program.awaitRunning();

        kill("KILL", unit.state().mainPid());

        UnitState state = awaitDown(unit);
        assertEquals(ActiveState.FAILED, state.activeState());
        assertEquals(ServiceResult.SIGNAL, state.result());
        assertEquals(9, state.exitStatus());

        unit.start();
        program.awaitRunning();
        assertTrue(unit.state().isActive());
        unit.stop(TIMEOUT);
    }

    @Test
    void state_invalidSettings_isFailedWithExitStatus() throws Exception {
        program.setVariable("ETCD_NAME", "invalid");
        ChildProcessUnit unit = program.unit();

        unit.start();

        UnitState state = awaitDown(unit);
        assertEquals(ActiveState.FAILED, state.activeState());
        assertEquals(ServiceResult.EXIT_CODE, state.result());
        assertEquals(1, state.exitStatus());
        assertTrue(String.join("\n", unit.logTail(5)).contains("invalid"), () -> "log: " + program.log());
    }

    /** Without the wait, the old process would exit after {@code start} returns and leave etcd down. */
    @Test
    void start_whileStopping_waitsForOldProcess() throws Exception {
        program.setVariable("ETCD_NAME", "slow");
        ChildProcessUnit unit = program.unit();
        unit.start();
        program.awaitRunning();
        Optional<String> previousInvocationId = unit.state().invocationId();

        Thread.currentThread().interrupt();
        assertThrows(UnitException.class, () -> unit.stop(TIMEOUT));
        assertTrue(Thread.interrupted());
        assertEquals(ActiveState.DEACTIVATING, unit.state().activeState());

        unit.start();
        assertTrue(unit.state().isActive());
        assertNotEquals(previousInvocationId, unit.state().invocationId());
        unit.stop(TIMEOUT);
    }

    @Test
    void state_afterAgentRestart_findsProcessButNotExitStatus() throws Exception {
        ChildProcessUnit unit = program.unit();
        unit.start();
        program.awaitRunning();
        UnitState initialState = unit.state();

        ChildProcessUnit restartedAgentUnit = program.unit();
        assertEquals(initialState, restartedAgentUnit.state());
        restartedAgentUnit.start();
        assertEquals(1, program.processes().size());

        kill("KILL", initialState.mainPid());
        UnitState finalState = awaitDown(restartedAgentUnit);
        assertEquals(ActiveState.FAILED, finalState.activeState());
        assertEquals(ServiceResult.UNKNOWN, finalState.result());
    }

    @Test
    void start_doesNotInheritSessionStreamsOrEnvironment() throws Exception {
        ChildProcessUnit unit = program.unit();
        unit.start();
        program.awaitRunning();
        String pid = Long.toString(unit.state().mainPid());

        assertEquals(pid, run("ps", "-o", "sid=", "-p", pid).strip());
        Path files = Path.of("/proc", pid, "fd");
        assertEquals(Path.of("/dev/null"), Files.readSymbolicLink(files.resolve("0")));
        assertEquals(program.logFile(), Files.readSymbolicLink(files.resolve("1")));
        assertEquals(program.logFile(), Files.readSymbolicLink(files.resolve("2")));
        Set<String> inherited = new TreeSet<>();
        for (String variable :
                Files.readString(Path.of("/proc", pid, "environ")).split("\0", 0)) {
            inherited.add(variable.replaceFirst("=.*", ""));
        }
        inherited.removeAll(program.environment().keySet());
        // The shell sets this variable.
        inherited.remove("PWD");
        assertEquals(Set.of("HOME", "PATH", "AGENT_UNIT_STATE_DIR"), inherited);
        unit.stop(TIMEOUT);
    }

    @Test
    void start_missingBinary_namesThePath() throws Exception {
        Path missing = directory.resolve("no-etcd");
        ChildProcessUnit unit = new ChildProcessUnit(missing, program.environment(), directory, program.logFile());

        UnitException e = assertThrows(UnitException.class, unit::start);

        assertTrue(String.valueOf(e.getMessage()).contains(missing.toString()), e.getMessage());
        assertEquals(ActiveState.INACTIVE, unit.state().activeState());
    }

    private static UnitState awaitDown(ChildProcessUnit unit) {
        return Await.until("etcd is down", TIMEOUT, unit::state, UnitState::isDown);
    }

    private static void kill(String signal, long pid) throws Exception {
        run("kill", "-" + signal, Long.toString(pid));
    }

    private static String run(String... argv) throws Exception {
        return new Command(List.of(argv), TIMEOUT).run().stdout();
    }
}
