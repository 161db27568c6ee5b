package io.etcdagent.ctl;

import static org.junit.jupiter.api.Assertions.assertArrayEquals;
import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertThrows;

import io.etcdagent.ctl.backup.SnapshotTarget;
import io.etcdagent.ctl.core.CommandException;
import io.etcdagent.datadir.testing.StoreWriter;
import io.etcdagent.protocol.BackupsView;
import io.etcdagent.protocol.BackupsView.BackupSource;
import io.etcdagent.protocol.Routes;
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
import java.util.stream.IntStream;
import java.util.stream.Stream;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;

/** Tests how {@code snapshot} treats the destination file. */
class SnapshotTest extends CtlFixture {

    private boolean hasQuorum = true;

    private static byte[] snapshot() {
        return snapshotWith("1");
    }

    private static byte[] snapshotWith(String value) {
        return appendChecksum(new StoreWriter().put("/a", value).write());
    }

    /** Starts the agent of a cluster whose serving members send these snapshots. Without any, it has no quorum. */
    private void startCluster(FakeAgent.Script local, FakeAgent.Script... others) throws IOException {
        List<FakeAgent.Script> members =
                Stream.concat(Stream.of(local), Stream.of(others)).toList();
        List<BackupSource> sources = IntStream.range(0, hasQuorum ? members.size() : 0)
                .mapToObj(index -> new BackupSource("" + index, "etcd-" + (index + 1)))
                .toList();
        startAgent((request, connection) -> {
            String member = request.target().replaceFirst("^/v1/snapshot([?]member=)?", "0");
            FakeAgent.Script script = request.target().startsWith(Routes.SNAPSHOT)
                    ? members.get(Integer.parseInt(member))
                    : FakeAgent.json(
                            request.target().equals(Routes.BACKUPS)
                                    ? new BackupsView(
                                            "/b", null, null, List.of(), null, null, null, sources, members.size())
                                    : ResponseFixtures.healthyReport());
            script.respond(request, connection);
        });
    }

    private static FakeAgent.Script download(byte[] bytes) {
        return download(bytes, bytes.length);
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
            connection.send(
                    "HTTP/1.1 200 OK\r\nContent-Type: application/octet-stream\r\nConfirmed-Revision: 2\r\nContent-Length: "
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
        startCluster(download(bytes, bytes.length));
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

        startCluster(download(corrupt, corrupt.length));
        assertEquals(1, assertErrContains("corrupted in transit", ctl("snapshot", file.toString(), "--force")));
        stopAgents();
        startCluster(download(intact, intact.length + 512));
        assertEquals(
                6,
                assertErrContains("Incomplete response from the agent", ctl("snapshot", file.toString(), "--force")));
        stopAgents();
        startCluster(download(new byte[33], 33));
        assertEquals(1, assertErrContains("invalid size", ctl("snapshot", file.toString(), "--force")));
        assertEquals("existing", Files.readString(file));
        assertEquals(List.of("etcd.db"), files());
    }

    @ParameterizedTest
    @CsvSource({
        "differs, etcd.db.unverified, differs from that of etcd-2",
        "damaged, etcd.db.corrupt, The database of etcd-1 is damaged",
        "no quorum, etcd.db.unverified, No quorum"
    })
    void snapshot_notVerified_isKeptAndReplacesNoFile(String fault, String keptAs, String cause) throws Exception {
        byte[] database =
                new StoreWriter().put("/a", fault.equals("differs") ? "2" : "1").write();
        if (fault.equals("damaged")) {
            Arrays.fill(database, 3 * 4096, 4 * 4096, (byte) 0);
        }
        hasQuorum = !fault.equals("no quorum");
        startCluster(download(appendChecksum(database)), download(snapshot()));
        Path file = Files.writeString(directory.resolve("etcd.db"), "existing");

        assertEquals(1, assertErrContains(cause, ctl("snapshot", file.toString(), "--force")));

        assertEquals("existing", Files.readString(file));
        assertEquals(List.of("etcd.db", keptAs), files());
    }

    @Test
    void snapshot_noQuorum_succeedsButIsNotCalledVerified() throws Exception {
        hasQuorum = false;
        startCluster(download(snapshot()));

        assertEquals(0, assertOutContains("which is not verified", ctl("snapshot", directory + "/etcd.db")));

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
        startCluster((request, connection) -> {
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
