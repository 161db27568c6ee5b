package io.etcdagent.daemon.backup;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertNotNull;
import static org.junit.jupiter.api.Assertions.assertTrue;

import io.etcdagent.daemon.testing.SharedClusterExtension;
import io.etcdagent.protocol.BackupRequest;
import io.etcdagent.protocol.BackupsView;
import io.etcdagent.protocol.BackupsView.BackupTask;
import io.etcdagent.protocol.OperationState;
import io.etcdagent.testkit.Await;
import io.etcdagent.testkit.Commands;
import io.etcdagent.testkit.Etcdctl;
import io.etcdagent.testkit.TestAgent;
import io.etcdagent.testkit.TestAgents;
import java.io.RandomAccessFile;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.extension.ExtendWith;

/** Tests backups, backup hooks and backup verification with a real etcd. */
@ExtendWith(SharedClusterExtension.class)
@Tag("ci")
final class BackupIT {

    private static final Duration TIMEOUT = Duration.ofSeconds(60);

    private final TestAgent agent;

    BackupIT(TestAgents agents) {
        this.agent = agents.followers().get(0);
    }

    private BackupTask runBackupTask(boolean verify) throws Exception {
        agent.client().startBackup(new BackupRequest(verify, null));
        BackupsView backups = Await.until(
                "the task finishes",
                TIMEOUT,
                () -> agent.client().backups(),
                view -> task(view).state() != OperationState.RUNNING);
        return task(backups);
    }

    private static BackupTask task(BackupsView view) {
        BackupTask task = view.task();
        assertNotNull(task);
        return task;
    }

    @Test
    void backup_isRestorableCopiedAndCheckedForCorruption() throws Exception {
        Path copyDirectory = Files.createDirectories(agent.stateDirectory().resolveSibling("copies"));
        Path directory = agent.stateDirectory().resolve("backups");
        Commands.writeScript(
                agent.stateDirectory().resolveSibling("backup.d/copy"),
                "cp " + directory + "/etcd-*.db " + copyDirectory);

        BackupTask backup = runBackupTask(false);

        assertEquals(OperationState.SUCCEEDED, backup.state(), backup::message);
        String name = agent.client().backups().backups().get(0).file();
        assertEquals(name, backup.file());
        Await.until("the hook has copied the backup", TIMEOUT, () -> Files.exists(copyDirectory.resolve(name)));
        new Etcdctl(agent.endpoint())
                .run(
                        "snapshot",
                        "restore",
                        directory.resolve(name).toString(),
                        "--data-dir=" + copyDirectory.resolve("restored"));
        assertEquals(OperationState.SUCCEEDED, runBackupTask(true).state());

        try (RandomAccessFile file =
                new RandomAccessFile(directory.resolve(name).toFile(), "rw")) {
            file.seek(file.length() - 1);
            int lastByte = file.read();
            file.seek(file.length() - 1);
            file.write(lastByte ^ 1);
        }
        BackupTask verification = runBackupTask(true);

        assertEquals(OperationState.FAILED, verification.state());
        assertTrue(verification.message().contains(name + " is corrupt"), verification::message);
        assertTrue(verification.message().contains("renamed with the suffix '.corrupt'"), verification::message);
        assertTrue(agent.client().backups().backups().get(0).corrupt());
    }
}
