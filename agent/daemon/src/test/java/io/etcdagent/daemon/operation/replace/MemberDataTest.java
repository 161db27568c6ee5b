package io.etcdagent.daemon.operation.replace;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertInstanceOf;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;
import static org.junit.jupiter.api.Assumptions.assumeTrue;

import io.etcdagent.daemon.decision.gates.RecoverGates.DataState;
import io.etcdagent.daemon.etcd.keyspace.SnapshotException;
import io.etcdagent.daemon.host.files.DataDirectory;
import io.etcdagent.daemon.host.time.SystemTime;
import io.etcdagent.daemon.testing.TestConnections;
import io.etcdagent.testkit.Commands;
import io.etcdagent.testkit.FileTree;
import java.io.IOException;
import java.net.URI;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.Optional;
import java.util.Set;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

class MemberDataTest {

    private static final long MIB = 1L << 20;

    @TempDir
    Path directory;

    @Test
    void check_sameFileSystem_requiresSpaceForDataAndSnapshot() throws IOException {
        createMemberFiles();

        DataState.Movable movable = assertMovable(memberData().check(400 * MIB, 400 * MIB));

        assertEquals((400 + 100 + 256 + 400) * MIB, movable.requiredBytes());
        assertEquals((400 + 16) * MIB, movable.snapshotRequiredBytes());
        assertTrue(movable.freeBytes() > 0);
        assertTrue(movable.snapshotFreeBytes() > 0);
        // The exact free space is not asserted, because other processes share the file system.
        assertTrue(dataDirectory().isOnSameDevice(directory));
    }

    @Test
    void check_separateFileSystems_requiresSpaceOnEach() throws IOException {
        Path tmpfs = Path.of("/dev/shm");
        assumeTrue(Files.isDirectory(tmpfs) && device(tmpfs) != device(directory), "requires two file systems");
        createMemberFiles();

        DataState.Movable movable =
                assertMovable(new MemberData(Optional.of(dataDirectory()), tmpfs).check(400 * MIB, 400 * MIB));

        assertEquals((400 + 100 + 256) * MIB, movable.requiredBytes());
        assertEquals((400 + 16) * MIB, movable.snapshotRequiredBytes());
    }

    @Test
    void check_listsExistingData() throws IOException {
        assertEquals(List.of(), assertMovable(memberData().check(0, 0)).paths());
        createMemberFiles();

        assertEquals(
                List.of(dataPath().resolve("member")),
                assertMovable(memberData().check(0, 0)).paths());
    }

    @Test
    void check_memberIsSymlink_isImmovable() throws IOException {
        Files.createDirectories(dataPath());
        Files.createSymbolicLink(dataPath().resolve("member"), directory);

        assertInstanceOf(DataState.Immovable.class, memberData().check(0, 0));
    }

    @Test
    void check_unknownSpaceOrDirectory_isImmovable() throws IOException {
        MemberData missingStateDirectory = new MemberData(Optional.of(dataDirectory()), directory.resolve("none"));
        DataState.Immovable unreadable = assertInstanceOf(DataState.Immovable.class, missingStateDirectory.check(0, 0));
        assertTrue(unreadable.reason().contains("cannot determine the free disk space"), unreadable.reason());

        MemberData withoutDataDirectory = new MemberData(Optional.empty(), directory);
        DataState.Immovable immovable = assertInstanceOf(DataState.Immovable.class, withoutDataDirectory.check(0, 0));
        assertTrue(immovable.remedy().contains("etcd-agent --check-config"), immovable.remedy());
        assertThrows(IOException.class, withoutDataDirectory::directory);
        assertEquals(0, withoutDataDirectory.sizeBytes());
    }

    /** Uses a real shell, because operators paste the command into one. */
    @Test
    void deleteCommand_quotesSpecialCharacters() {
        List<String> names = List.of(
                "/var/lib/etcd.removed-8e9e05c52164694d-20260301T040506Z",
                "a b",
                " ",
                "it's",
                "''",
                "\"",
                "$HOME",
                "$(id)",
                "`id`",
                "a;b",
                "a&b",
                "*",
                "[a]",
                "{a,b}",
                "~",
                "#",
                "!",
                "\\",
                "a\nb",
                "ü",
                "-rf");

        String command = MemberData.deleteCommand(names.stream().map(Path::of).toList());

        assertTrue(command.startsWith("rm -r -- "), command);
        String printCommand = command.replaceFirst("rm -r --", "printf '<%s>'");
        assertEquals("<" + String.join("><", names) + ">", Commands.run(List.of("sh", "-c", printCommand)));
    }

    /** Partial snapshots can be as large as the database and would otherwise never be deleted. */
    @Test
    void takeSnapshot_deletesOnlyPartialSnapshots() throws Exception {
        Path snapshots = Files.createDirectory(directory.resolve("snapshots"));
        Files.writeString(snapshots.resolve("previous.db"), "complete");
        Files.writeString(snapshots.resolve("crashed.db.part"), "partial");
        try (TestConnections connections = TestConnections.plain()) {
            assertThrows(
                    SnapshotException.class,
                    () -> memberData()
                            .takeSnapshot(
                                    connections.get(URI.create("http://127.0.0.1:1")),
                                    "current",
                                    new SystemTime(),
                                    progress -> {}));
        }

        assertEquals(Set.of("previous.db"), FileTree.of(snapshots).names());
    }

    private MemberData memberData() {
        return new MemberData(Optional.of(dataDirectory()), directory);
    }

    private DataDirectory dataDirectory() {
        return new DataDirectory(dataPath(), Optional.empty());
    }

    private Path dataPath() {
        return directory.resolve("data");
    }

    private void createMemberFiles() throws IOException {
        Path snap = dataPath().resolve("member/snap");
        Files.createDirectories(snap);
        Files.writeString(snap.resolve("db"), "a database");
    }

    private static DataState.Movable assertMovable(DataState state) {
        return assertInstanceOf(DataState.Movable.class, state);
    }

    private static long device(Path path) throws IOException {
        return (Long) Files.getAttribute(path, "unix:dev");
    }
}
