package io.etcdagent.ctl;

import static org.junit.jupiter.api.Assertions.assertArrayEquals;
import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertThrows;

import io.etcdagent.ctl.backup.SnapshotTarget;
import io.etcdagent.ctl.core.CommandException;
import io.etcdagent.protocol.client.FakeAgent;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.attribute.PosixFilePermissions;
import java.nio.file.attribute.UserPrincipal;
import java.security.MessageDigest;
import java.security.NoSuchAlgorithmException;
import java.util.Arrays;
import java.util.List;
import java.util.Optional;
import java.util.stream.Stream;
import org.junit.jupiter.api.Test;

/** Tests how {@code snapshot} treats the destination file. */
class SnapshotTest extends CtlFixture {

    private static byte[] snapshot() {
        byte[] bytes = new byte[1024];
        for (int i = 0; i < bytes.length; i++) {
            bytes[i] = (byte) (i * 7 % 128);
        }
        return appendChecksum(bytes);
    }

    /** Turns a database file into a snapshot. */
    static byte[] appendChecksum(byte[] database) {
        try {
            byte[] snapshot = Arrays.copyOf(database, database.length + 32);
            System.arraycopy(MessageDigest.getInstance("SHA-256").digest(database), 0, snapshot, database.length, 32);
            return snapshot;
        } catch (NoSuchAlgorithmException e) {
            throw new AssertionError(e);
        }
    }

    private static FakeAgent.Script download(byte[] bytes, int contentLength) {
        return (request, connection) -> {
            connection.send("HTTP/1.1 200 OK\r\nContent-Type: application/octet-stream\r\nContent-Length: "
                    + contentLength + "\r\n\r\n");
            // Sent in two parts, so that the checksum at the end is split.
            int splitIndex = bytes.length - 5;
            connection.send(Arrays.copyOf(bytes, splitIndex));
            connection.send(Arrays.copyOfRange(bytes, splitIndex, bytes.length));
        };
    }

    private List<String> files() throws IOException {
        try (Stream<Path> paths = Files.list(directory)) {
            return paths.map(path -> path.getFileName().toString())
                    .filter(name -> !name.equals("agent.sock"))
                    .sorted()
                    .toList();
        }
    }

    @Test
    void snapshot_savesPrivateFileAndOverwritesOnlyWithForce() throws Exception {
        byte[] bytes = snapshot();
        startAgent(download(bytes, bytes.length));
        Path file = directory.resolve("etcd.db");
        CtlResult result = ctl("snapshot", file.toString());
        assertEquals(0, result.exitCode(), result.err());
        assertArrayEquals(bytes, Files.readAllBytes(file));
        assertEquals("rw-------", PosixFilePermissions.toString(Files.getPosixFilePermissions(file)));
        assertEquals(List.of("etcd.db"), files());

        Files.writeString(file, "existing");
        assertEquals(2, assertErrContains("already exists", ctl("snapshot", file.toString())));
        assertEquals("existing", Files.readString(file));
        assertEquals(0, ctl("snapshot", file.toString(), "--force").exitCode());
        assertArrayEquals(bytes, Files.readAllBytes(file));
        assertEquals(List.of("etcd.db"), files());
    }

    @Test
    void snapshot_truncatedOrCorrupt_leavesNoFile() throws Exception {
        byte[] intact = snapshot();
        byte[] corrupt = snapshot();
        corrupt[500]++;
        Path file = directory.resolve("etcd.db");
        Files.writeString(file, "existing");

        startAgent(download(corrupt, corrupt.length));
        assertEquals(1, assertErrContains("corrupted in transit", ctl("snapshot", file.toString(), "--force")));
        stopAgents();
        startAgent(download(intact, intact.length + 512));
        assertEquals(
                6,
                assertErrContains("Incomplete response from the agent", ctl("snapshot", file.toString(), "--force")));
        stopAgents();
        startAgent(download(new byte[33], 33));
        assertEquals(1, assertErrContains("invalid size", ctl("snapshot", file.toString(), "--force")));
        assertEquals("existing", Files.readString(file));
        assertEquals(List.of("etcd.db"), files());
    }

    @Test
    void snapshot_targetNotRegularFile_isRejected() throws Exception {
        startAgent();
        Path target = Files.writeString(directory.resolve("target"), "existing");
        Path link = Files.createSymbolicLink(directory.resolve("link"), target);
        assertEquals(
                2,
                assertErrContains(
                        link + " is a symbolic link. Specify its target instead: " + target,
                        ctl("snapshot", link.toString(), "--force")));
        assertEquals(2, assertErrContains("is not a directory", ctl("snapshot", "/dev/null/x", "--force")));
        assertEquals(2, assertErrContains("/dev/null is not a regular file", ctl("snapshot", "/dev/null", "--force")));
        Files.delete(target);
        assertEquals(2, assertErrContains("is a symbolic link", ctl("snapshot", link.toString())));
    }

    @Test
    void snapshot_fileCreatedDuringDownload_isNotReplaced() throws Exception {
        byte[] bytes = snapshot();
        Path file = directory.resolve("etcd.db");
        startAgent((request, connection) -> {
            Files.writeString(file, "existing");
            download(bytes, bytes.length).respond(request, connection);
        });
        assertEquals(1, assertErrContains("was created during the download", ctl("snapshot", file.toString())));
        assertEquals("existing", Files.readString(file));
        assertEquals(List.of("etcd.db"), files());
    }

    @Test
    void validate_directoryThatEtcdUserCanReplace_isRejected() throws Exception {
        Path backups = Files.createDirectory(directory.resolve("backups"));
        SnapshotTarget target = new SnapshotTarget(backups.resolve("etcd.db"), false);
        Optional<UserPrincipal> parentOwner = Optional.of(Files.getOwner(directory));

        target.validate(Optional.empty());
        assertThrows(CommandException.class, () -> target.validate(parentOwner));
    }
}
