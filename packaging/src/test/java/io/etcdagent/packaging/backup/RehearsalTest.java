package io.etcdagent.packaging.backup;

import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import io.etcdagent.testkit.Commands;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/**
 * Tests the restore rehearsal hook on a backup of a cluster with authentication enabled, using stubs for etcd's
 * binaries.
 */
class RehearsalTest {

    private static final String ETCDUTL_WITH_HASHKV =
            "case $1 in --help) echo hashkv ;; hashkv) echo '777, 5, -1' ;; esac";

    @TempDir
    Path directory;

    private String runRehearsal(String etcdutl, String clusterHash) throws IOException {
        Commands.writeScript(directory.resolve("etcd"), "exec sleep 60");
        Commands.writeScript(directory.resolve("etcdctl"), "echo 'Error: etcdserver: user name is empty' >&2; exit 1");
        Commands.writeScript(directory.resolve("etcdutl"), etcdutl);
        Commands.writeScript(directory.resolve("df"), "echo 900000 1000000");
        Files.writeString(directory.resolve("b.db"), "backup");
        Files.writeString(directory.resolve("rehearsal"), "b.db 5 " + clusterHash + "\n");
        return Commands.run(List.of(
                "env",
                "PATH=" + directory + ":/usr/bin:/bin",
                "ETCD_AGENT_BACKUP_DIR=" + directory,
                "STATE_DIRECTORY=" + directory,
                "sh",
                "packages/backup.d/rehearsal"));
    }

    @Test
    void rehearsal_authWithoutHashkv_reportsHashNotCompared() throws IOException {
        String output = runRehearsal(":", "12345");

        assertTrue(output.contains("not compared"), output);
    }

    @Test
    void rehearsal_authWithHashkv_comparesFileHash() throws IOException {
        assertFalse(runRehearsal(ETCDUTL_WITH_HASHKV, "777").contains("not compared"));
        assertThrows(IllegalStateException.class, () -> runRehearsal(ETCDUTL_WITH_HASHKV, "12345"));
    }
}
