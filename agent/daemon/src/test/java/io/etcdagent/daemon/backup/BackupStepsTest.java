package io.etcdagent.daemon.backup;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertTrue;

import io.etcdagent.daemon.testing.TestSteps;
import io.etcdagent.daemon.testing.TestTime;
import io.etcdagent.daemon.unit.Hooks.HookResult;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.attribute.PosixFilePermissions;
import java.time.Duration;
import java.util.List;
import java.util.Optional;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

class BackupStepsTest {

    private static final Optional<HookResult> SUCCESS = Optional.of(new HookResult(true, "exit status 0"));

    @TempDir
    private Path directory;

    private long nanos;
    private final TestSteps system = new TestSteps();

    private BackupSteps steps() {
        system.ends(SUCCESS);
        return new BackupSteps(directory, system, new TestTime(() -> nanos));
    }

    private void executable(String name) throws IOException {
        Files.createFile(
                directory.resolve(name),
                PosixFilePermissions.asFileAttribute(PosixFilePermissions.fromString("rwx------")));
    }

    private void goOn(BackupSteps steps, int rounds) {
        for (int round = 0; round < rounds; round++) {
            steps.goOn();
        }
    }

    @Test
    void allExecutablesRunInOrderOnceForEachBackup() throws IOException {
        executable("to-s3");
        executable("restic");
        executable("restic.dpkg-dist");
        executable("restic~");
        Files.writeString(directory.resolve("README"), "no step");
        BackupSteps steps = steps();

        goOn(steps, 5);
        assertEquals(List.of("restic", "to-s3"), system.begun());

        steps.runAll();
        goOn(steps, 5);
        assertEquals(List.of("restic", "to-s3", "restic", "to-s3"), system.begun());
        assertEquals(Optional.empty(), steps.trouble());
    }

    @Test
    void aBackupThatComesWhileOneRunsIsTakenAwayToo() throws IOException {
        executable("restic");
        BackupSteps steps = steps();
        system.ends(Optional.empty());
        goOn(steps, 3);
        steps.runAll();
        goOn(steps, 3);
        assertEquals(List.of("restic"), system.begun());

        system.ends(SUCCESS);
        goOn(steps, 3);
        assertEquals(List.of("restic", "restic"), system.begun());
    }

    @Test
    void oneThatFailsIsToldAndRunsAgainAndKeepsNobodyElseFromIt() throws IOException {
        executable("broken");
        executable("sound");
        BackupSteps steps = steps();
        system.ends(Optional.of(new HookResult(false, "exit status 3")));
        goOn(steps, 5);
        assertEquals(List.of("broken"), system.begun());
        assertTrue(steps.trouble().orElseThrow().contains("/broken failed"), steps.trouble()::toString);
        assertTrue(steps.trouble().orElseThrow().endsWith("exit status 3"), steps.trouble()::toString);

        system.ends(SUCCESS);
        nanos += Duration.ofMinutes(6).toNanos();
        goOn(steps, 5);
        assertEquals(List.of("broken", "sound", "broken"), system.begun());
        assertEquals(Optional.empty(), steps.trouble());
    }

    @Test
    void withoutADirectoryThereIsNothingToDo() throws IOException {
        Files.delete(directory);
        BackupSteps steps = steps();

        goOn(steps, 2);

        assertEquals(Optional.empty(), steps.trouble());
        Files.createDirectory(directory);
    }
}
