package io.etcdagent.daemon.host.systemd;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertTrue;

import io.etcdagent.daemon.host.systemd.DetachedProcesses.ProcessRef;
import io.etcdagent.testkit.Await;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.attribute.PosixFilePermissions;
import java.time.Duration;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

class DetachedProcessesTest {

    private static final Duration TIMEOUT = Duration.ofSeconds(30);

    @TempDir
    Path directory;

    private DetachedProcesses processes;

    @BeforeEach
    void setUp() {
        processes = create(directory);
    }

    private static DetachedProcesses create(Path stateDirectory) {
        return new DetachedProcesses("the program", "TEST_MARKER", stateDirectory);
    }

    @AfterEach
    void stopRemainingProcesses() throws Exception {
        processes.terminate(Optional.empty(), Duration.ofSeconds(1));
    }

    @Test
    void findRunning_returnsOnlyProcessesWithSameMarker() throws Exception {
        ProcessRef startedProcess = start("exec sleep 600");
        ProcessRef discoveredProcess = awaitProcess();

        assertEquals(startedProcess.id(), discoveredProcess.id());
        assertTrue(discoveredProcess.isRunning());
        assertFalse(
                new ProcessRef(discoveredProcess.pid(), discoveredProcess.startTicks() + 1, Optional.empty())
                        .isRunning(),
                "a process with the same PID but another start time must not match");
        assertEquals(List.of(), create(directory.resolve("nested")).findRunning());
        assertEquals(List.of(), create(Path.of("/")).findRunning());
    }

    @Test
    void exitStatus_isAvailableOnlyToParent() throws Exception {
        ProcessRef startedProcess = start("read line <'" + fifo() + "'; exit 7");
        ProcessRef discoveredProcess = awaitProcess();

        Files.writeString(fifo(), "go\n");
        Await.until("the process exits", TIMEOUT, () -> !startedProcess.isRunning() && !discoveredProcess.isRunning());

        assertEquals(Optional.of(7), startedProcess.exitStatus());
        assertEquals(Optional.empty(), discoveredProcess.exitStatus());
    }

    /** An orphan may be reparented to a process that never reaps it. */
    @Test
    void isRunning_zombie_isFalse() throws Exception {
        // The shell execs sleep, which never reaps the child. The child must not exit before the exec, or the shell
        // would reap it.
        start("read line <'" + fifo() + "' & exec sleep 600");
        List<ProcessRef> parentAndChild =
                Await.until("both processes start", TIMEOUT, processes::findRunning, running -> running.size() == 2);
        ProcessRef child = parentAndChild.get(1);
        Path commFile = Path.of("/proc/" + parentAndChild.get(0).pid() + "/comm");
        Await.until("the shell execs sleep", TIMEOUT, () -> "sleep\n".equals(Files.readString(commFile)));

        Files.writeString(fifo(), "go\n");

        Await.until("the child exits", TIMEOUT, () -> !child.isRunning());
        assertTrue(ProcessHandle.of(child.pid()).isPresent(), "the child should still exist as a zombie");
    }

    @Test
    @Tag("ci")
    void terminate_sigtermIgnored_killsProcessAndChildren() throws Exception {
        ProcessRef process = start("trap '' TERM; sleep 600 & while :; do sleep 0.05; done");
        Await.until("the child starts", TIMEOUT, () -> processes.findRunning().size() > 1);
        long start = System.nanoTime();

        processes.terminate(Optional.of(process), Duration.ofSeconds(4));

        Duration elapsed = Duration.ofNanos(System.nanoTime() - start);
        assertEquals(List.of(), processes.findRunning());
        assertEquals(Optional.of(128 + 9), process.exitStatus());
        assertTrue(elapsed.toMillis() >= 3_000, "killed before the grace period ended: " + elapsed);
    }

    private ProcessRef awaitProcess() {
        return Await.until("the process is found", TIMEOUT, processes::findRunning, running -> running.size() == 1)
                .get(0);
    }

    private Path fifo() throws Exception {
        Path fifo = directory.resolve("fifo");
        if (!Files.exists(fifo)) {
            assertEquals(
                    0, new ProcessBuilder("mkfifo", fifo.toString()).start().waitFor());
        }
        return fifo;
    }

    private ProcessRef start(String script) throws Exception {
        Path program = Files.writeString(directory.resolve("program"), "#!/bin/sh\n" + script + "\n");
        Files.setPosixFilePermissions(program, PosixFilePermissions.fromString("rwxr-xr-x"));
        return processes.start(program, directory, Map.of(), directory.resolve("output"));
    }
}
