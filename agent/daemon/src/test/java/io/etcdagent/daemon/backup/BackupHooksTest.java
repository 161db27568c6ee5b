package io.etcdagent.daemon.backup;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertTrue;

import io.etcdagent.daemon.host.systemd.Hooks.HookResult;
import io.etcdagent.daemon.testing.FakeHooks;
import io.etcdagent.daemon.testing.FakeTime;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.attribute.PosixFilePermissions;
import java.time.Duration;
import java.util.List;
import java.util.Optional;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

class BackupHooksTest {

    private static final Optional<HookResult> SUCCESS = Optional.of(new HookResult(true, "exit status 0"));

    @TempDir
    private Path directory;

    private long nanos;
    private final FakeHooks runner = new FakeHooks();

    private BackupHooks newBackupHooks() {
        runner.setResult(SUCCESS);
        return new BackupHooks(directory, runner, new FakeTime(() -> nanos));
    }

    private void createExecutable(String name) throws IOException {
        Files.createFile(
                directory.resolve(name),
                PosixFilePermissions.asFileAttribute(PosixFilePermissions.fromString("rwx------")));
    }

    private void poll(BackupHooks hooks, int rounds) {
        for (int round = 0; round < rounds; round++) {
            hooks.poll();
        }
    }

    @Test
    void poll_runsAllExecutablesInOrderOncePerBackup() throws IOException {
        createExecutable("to-s3");
        createExecutable("restic");
        createExecutable("restic.dpkg-dist");
        createExecutable("restic~");
        Files.writeString(directory.resolve("README"), "not a hook");
        BackupHooks hooks = newBackupHooks();

        poll(hooks, 5);
        assertEquals(List.of("restic", "to-s3"), runner.startedHooks());

        hooks.scheduleAll();
        poll(hooks, 5);
        assertEquals(List.of("restic", "to-s3", "restic", "to-s3"), runner.startedHooks());
        assertEquals(Optional.empty(), hooks.lastError());
    }

    @Test
    void scheduleAll_whileHookIsRunning_runsItAgain() throws IOException {
        createExecutable("restic");
        BackupHooks hooks = newBackupHooks();
        runner.setResult(Optional.empty());
        poll(hooks, 3);
        hooks.scheduleAll();
        poll(hooks, 3);
        assertEquals(List.of("restic"), runner.startedHooks());

        runner.setResult(SUCCESS);
        poll(hooks, 3);
        assertEquals(List.of("restic", "restic"), runner.startedHooks());
    }

    @Test
    void poll_hookFails_reportsErrorAndRetriesWithoutDelayingOthers() throws IOException {
        createExecutable("broken");
        createExecutable("working");
        BackupHooks hooks = newBackupHooks();
        runner.setResult(Optional.of(new HookResult(false, "exit status 3")));
        poll(hooks, 2);
        runner.setResult(SUCCESS);
        poll(hooks, 3);
        assertEquals(List.of("broken", "working"), runner.startedHooks());
        assertTrue(hooks.lastError().orElseThrow().contains("/broken failed"), hooks.lastError()::toString);
        assertTrue(hooks.lastError().orElseThrow().endsWith("exit status 3"), hooks.lastError()::toString);

        runner.setResult(SUCCESS);
        nanos += Duration.ofMinutes(6).toNanos();
        poll(hooks, 5);
        assertEquals(List.of("broken", "working", "broken"), runner.startedHooks());
        assertEquals(Optional.empty(), hooks.lastError());
    }

    @Test
    void poll_rehearsalIsRunning_startsCopy() throws IOException {
        createExecutable("rehearsal");
        BackupHooks hooks = newBackupHooks();
        runner.setResult(Optional.empty());
        poll(hooks, 2);

        createExecutable("rsync");
        createExecutable("s3");
        hooks.scheduleAll();
        poll(hooks, 2);

        assertEquals(List.of("rehearsal", "rsync"), runner.startedHooks());
    }

    @Test
    void haveCopiedAll_onlyAfterEveryCopyingHookHasRunSinceTheBackup() throws IOException {
        createExecutable("rehearsal");
        BackupHooks hooks = newBackupHooks();
        poll(hooks, 3);
        assertFalse(hooks.haveCopiedAll(), "the rehearsal copies nothing");

        createExecutable("rsync");
        createExecutable("s3");
        hooks.scheduleAll();
        poll(hooks, 2);
        assertFalse(hooks.haveCopiedAll());
        hooks.scheduleAll();
        poll(hooks, 1);
        assertFalse(hooks.haveCopiedAll(), "both have begun before the second backup");
        poll(hooks, 2);
        assertTrue(hooks.haveCopiedAll());
    }

    @Test
    void poll_missingDirectory_reportsNoError() throws IOException {
        Files.delete(directory);
        BackupHooks hooks = newBackupHooks();

        poll(hooks, 2);

        assertEquals(Optional.empty(), hooks.lastError());
        Files.createDirectory(directory);
    }
}
