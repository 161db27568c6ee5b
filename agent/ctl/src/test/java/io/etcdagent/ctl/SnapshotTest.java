package io.etcdagent.ctl;

import static org.junit.jupiter.api.Assertions.assertArrayEquals;
import static org.junit.jupiter.api.Assertions.assertEquals;

import io.etcdagent.protocol.client.FakeAgent;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.attribute.PosixFilePermissions;
import java.security.MessageDigest;
import java.security.NoSuchAlgorithmException;
import java.util.Arrays;
import java.util.List;
import java.util.stream.Stream;
import org.junit.jupiter.api.Test;

/** Checks what happens to files when a snapshot is saved. */
class SnapshotTest extends CtlFixture {

    static byte[] snapshot() {
        byte[] bytes = new byte[1024];
        for (int i = 0; i < bytes.length; i++) {
            bytes[i] = (byte) (i * 7 % 128);
        }
        return of(bytes);
    }

    /** The snapshot of that backend file. */
    static byte[] of(byte[] backend) {
        try {
            byte[] snapshot = Arrays.copyOf(backend, backend.length + 32);
            System.arraycopy(MessageDigest.getInstance("SHA-256").digest(backend), 0, snapshot, backend.length, 32);
            return snapshot;
        } catch (NoSuchAlgorithmException e) {
            throw new AssertionError(e);
        }
    }

    static FakeAgent.Script download(byte[] bytes, int announced) {
        return (request, connection) -> {
            connection.send("HTTP/1.1 200 OK\r\nContent-Type: application/octet-stream\r\nContent-Length: " + announced
                    + "\r\n\r\n");
            // Sent in two parts, so that the checksum at the end is split.
            int most = bytes.length - 5;
            connection.send(Arrays.copyOf(bytes, most));
            connection.send(Arrays.copyOfRange(bytes, most, bytes.length));
        };
    }

    private List<String> files() throws IOException {
        try (Stream<Path> all = Files.list(directory)) {
            return all.map(path -> path.getFileName().toString())
                    .filter(name -> !name.equals("agent.sock"))
                    .sorted()
                    .toList();
        }
    }

    @Test
    void aCompleteSnapshotGetsItsNameAndOnlyItsOwnerCanReadIt() throws Exception {
        byte[] bytes = snapshot();
        agent(download(bytes, bytes.length));
        Path file = directory.resolve("etcd.db");
        Result result = ctl("snapshot", file.toString());
        assertEquals(0, result.code(), result.err());
        assertArrayEquals(bytes, Files.readAllBytes(file));
        assertEquals("rw-------", PosixFilePermissions.toString(Files.getPosixFilePermissions(file)));
        assertEquals(List.of("etcd.db"), files());

        Files.writeString(file, "mine");
        assertEquals(2, assertComplains("already exists", ctl("snapshot", file.toString())));
        assertEquals("mine", Files.readString(file));
        assertEquals(0, ctl("snapshot", file.toString(), "--force").code());
        assertArrayEquals(bytes, Files.readAllBytes(file));
        assertEquals(List.of("etcd.db"), files());
    }

    @Test
    void aSnapshotThatIsCutOffOrDamagedLeavesNothing() throws Exception {
        byte[] whole = snapshot();
        byte[] damaged = snapshot();
        damaged[500]++;
        Path file = directory.resolve("etcd.db");
        Files.writeString(file, "mine");

        agent(download(damaged, damaged.length));
        assertEquals(1, assertComplains("it was damaged in transit", ctl("snapshot", file.toString(), "--force")));
        stop();
        agent(download(whole, whole.length + 512));
        assertEquals(6, assertComplains("connection closed before", ctl("snapshot", file.toString(), "--force")));
        stop();
        agent(download(new byte[33], 33));
        assertEquals(1, assertComplains("not a complete snapshot", ctl("snapshot", file.toString(), "--force")));
        assertEquals("mine", Files.readString(file));
        assertEquals(List.of("etcd.db"), files());
    }

    @Test
    void onlyARegularFileIsReplaced() throws Exception {
        agent();
        Path target = Files.writeString(directory.resolve("target"), "mine");
        Path link = Files.createSymbolicLink(directory.resolve("link"), target);
        assertEquals(
                2,
                assertComplains(
                        link + " is a symbolic link and is not replaced; use its target: " + target,
                        ctl("snapshot", link.toString(), "--force")));
        assertEquals(2, assertComplains("is not a directory", ctl("snapshot", "/dev/null/x", "--force")));
        assertEquals(2, assertComplains("/dev/null is not a regular file", ctl("snapshot", "/dev/null", "--force")));
        Files.delete(target);
        assertEquals(2, assertComplains("is a symbolic link", ctl("snapshot", link.toString())));
    }

    @Test
    void aFileThatAppearsDuringTheDownloadIsNotReplaced() throws Exception {
        byte[] bytes = snapshot();
        Path file = directory.resolve("etcd.db");
        agent((request, connection) -> {
            Files.writeString(file, "mine");
            download(bytes, bytes.length).respond(request, connection);
        });
        assertEquals(1, assertComplains("was created in the meantime", ctl("snapshot", file.toString())));
        assertEquals("mine", Files.readString(file));
        assertEquals(List.of("etcd.db"), files());
    }
}
