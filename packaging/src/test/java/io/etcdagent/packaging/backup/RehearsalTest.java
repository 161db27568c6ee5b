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

    private String runRehearsal(String request) throws IOException {
        assertTrue(Files.writeString(directory.resolve("etcd"), etcd).toFile().setExecutable(true));
        Commands.writeScript(directory.resolve("etcdctl"), "echo 'Error: etcdserver: user name is empty' >&2; exit 1");
        Commands.writeScript(directory.resolve("etcdutl"), ":");
        Commands.writeScript(directory.resolve("etcd-agentctl"), "echo 777");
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

    @Test
    void rehearsal_hashMatches_isRecordedAsDone() throws IOException {
        runRehearsal(BACKUP + " 5 777");

        assertTrue(Files.exists(directory.resolve("done")));
    }

    @Test
    void rehearsal_etcdIsWrapper_failsWithoutRunningIt() {
        etcd = "#!/bin/sh\ntouch " + directory.resolve("ran") + "\nexec sleep 60\n";

        assertThrows(IllegalStateException.class, () -> runRehearsal(BACKUP + " 5 777"));

        assertFalse(Files.exists(directory.resolve("ran")));
    }

    @ParameterizedTest
    @ValueSource(strings = {BACKUP + " 5 12345", BACKUP + " 5", BACKUP + " --help 777", "./" + BACKUP + " 5 777"})
    void rehearsal_wrongHashOrInvalidRequest_fails(String request) {
        assertThrows(IllegalStateException.class, () -> runRehearsal(request));

        assertFalse(Files.exists(directory.resolve("done")));
    }
}
