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
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;

/**
 * Tests the restore rehearsal hook on a backup of a cluster with authentication enabled, using stubs for etcd's
 * binaries.
 */
class RehearsalTest {

    private static final String BACKUP = "etcd-20261123T030000Z-r5.db";

    @TempDir
    Path directory;

    /** Without "#!", the stub passes for a binary, and the shell still runs it. */
    private String etcd = "exec sleep 60\n";

    private int restoredHash = 777;

    private String runRehearsal(String request) throws IOException {
        assertTrue(Files.writeString(directory.resolve("etcd"), etcd).toFile().setExecutable(true));
        Commands.writeScript(directory.resolve("etcdctl"), "echo 'Error: etcdserver: user name is empty' >&2; exit 1");
        Commands.writeScript(directory.resolve("etcdutl"), ":");
        Commands.writeScript(
                directory.resolve("etcd-agentctl"),
                "case $* in */snap/db) echo " + restoredHash + ";; *) echo 777;; esac");
        Commands.writeScript(directory.resolve("df"), "echo 900000 1000000");
        Files.writeString(directory.resolve(BACKUP), "backup");
        Files.writeString(directory.resolve("rehearsal"), request + "\n");
        return Commands.run(List.of(
                "env",
                "PATH=" + directory + ":/usr/bin:/bin",
                "ETCD_AGENT_BACKUP_DIR=" + directory,
                "STATE_DIRECTORY=" + directory,
                "sh",
                "packages/backup.d/rehearsal"));
    }

    /** A request of 0.6.0 has a hash too. */
    @ParameterizedTest
    @ValueSource(strings = {BACKUP + " 5", BACKUP + " 5 777"})
    void rehearsal_hashMatches_isRecordedAsDone(String request) throws IOException {
        runRehearsal(request);

        assertTrue(Files.exists(directory.resolve("done")));
    }

    @Test
    void rehearsal_etcdIsWrapper_failsWithoutRunningIt() {
        etcd = "#!/bin/sh\ntouch " + directory.resolve("ran") + "\nexec sleep 60\n";

        assertThrows(IllegalStateException.class, () -> runRehearsal(BACKUP + " 5 777"));

        assertFalse(Files.exists(directory.resolve("ran")));
    }

    @Test
    void rehearsal_wrongHash_failsAndLeavesItsCause() throws IOException {
        restoredHash = 12345;

        assertThrows(IllegalStateException.class, () -> runRehearsal(BACKUP + " 5"));

        assertFalse(Files.exists(directory.resolve("done")));
        assertTrue(Files.readString(directory.resolve("failed")).startsWith("hash mismatch"));
    }

    @ParameterizedTest
    @ValueSource(strings = {BACKUP, BACKUP + " --help 777", "./" + BACKUP + " 5 777"})
    void rehearsal_invalidRequest_fails(String request) {
        assertThrows(IllegalStateException.class, () -> runRehearsal(request));

        assertFalse(Files.exists(directory.resolve("done")));
    }
}
