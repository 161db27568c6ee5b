package io.etcdagent.daemon;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertNotNull;
import static org.junit.jupiter.api.Assertions.assertTrue;

import io.etcdagent.daemon.testing.SharedClusters;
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
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.extension.ExtendWith;

/** Tests that a real agent backs up a real etcd, has the backup copied, and later detects damage to it. */
@ExtendWith(SharedClusters.class)
final class AgentsBackUpIT {

    private static final Duration SOON = Duration.ofSeconds(60);

    private final TestAgent agent;

    AgentsBackUpIT(TestAgents agents) {
        this.agent = agents.followers().get(0);
    }

    private BackupTask run(boolean verify) throws Exception {
        agent.client().startBackup(new BackupRequest(verify));
        BackupsView ended = Await.until(
                "the task ends",
                SOON,
                () -> agent.client().backups(),
                view -> task(view).state() != OperationState.RUNNING);
        return task(ended);
    }

    private static BackupTask task(BackupsView view) {
        BackupTask task = view.task();
        assertNotNull(task);
        return task;
    }

    @Test
    void aBackupIsWhatEtcdRestoresAndIsCopiedAndOneChangedByteInItIsFound() throws Exception {
        Path elsewhere = Files.createDirectories(agent.hookDirectory().resolveSibling("elsewhere"));
        Path directory = agent.stateDirectory().resolve("backups");
        Commands.writeScript(
                agent.hookDirectory().resolveSibling("backup.d/copy"), "cp " + directory + "/etcd-*.db " + elsewhere);

        BackupTask made = run(false);

        assertEquals(OperationState.SUCCEEDED, made.state(), made::message);
        String name = agent.client().backups().backups().get(0).file();
        Await.until("it is copied", SOON, () -> Files.exists(elsewhere.resolve(name)));
        new Etcdctl(agent.endpoint())
                .run(
                        "snapshot",
                        "restore",
                        directory.resolve(name).toString(),
                        "--data-dir=" + elsewhere.resolve("restored"));
        assertEquals(OperationState.SUCCEEDED, run(true).state());

        try (RandomAccessFile file =
                new RandomAccessFile(directory.resolve(name).toFile(), "rw")) {
            file.seek(file.length() - 1);
            int last = file.read();
            file.seek(file.length() - 1);
            file.write(last ^ 1);
        }
        BackupTask verified = run(true);

        assertEquals(OperationState.FAILED, verified.state());
        assertTrue(verified.message().contains(name + ".damaged is damaged"), verified::message);
        assertTrue(agent.client().backups().backups().get(0).corrupt());
    }
}
