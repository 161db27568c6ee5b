package io.etcdagent.daemon.operation.replace;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertInstanceOf;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;
import static org.junit.jupiter.api.Assumptions.assumeTrue;

import io.etcdagent.daemon.data.SnapshotException;
import io.etcdagent.daemon.gates.RecoverGates.DataState;
import io.etcdagent.daemon.storage.DataDirectory;
import io.etcdagent.daemon.testing.TestConnections;
import io.etcdagent.daemon.testing.TestTime;
import io.etcdagent.daemon.time.Time;
import io.etcdagent.testkit.Commands;
import io.etcdagent.testkit.FileTree;
import java.io.IOException;
import java.net.URI;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Instant;
import java.util.List;
import java.util.Optional;
import java.util.Set;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

class MemberDataTest {

    private static final long MIB = 1L << 20;
    private static final Instant AT = Instant.parse("2026-11-27T03:00:00Z");
    private static final Time TIME = new TestTime(System::nanoTime, () -> AT);
    private static final String DEAD = "8000000000000001";

    @TempDir
    Path directory;

    @Test
    void dataAndSnapshotOnOneFileSystemMustFitBoth() throws IOException {
        member();

        DataState.Movable movable = movable(local().state(DEAD, 400 * MIB));

        assertEquals((400 + 100 + 256 + 400) * MIB, movable.required());
        assertEquals((400 + 16) * MIB, movable.snapshotRequired());
        assertTrue(movable.free() > 0);
        assertTrue(movable.snapshotFree() > 0);
        // Other processes write there, too, so the free space changes all the time.
        assertTrue(known().isOnSameDevice(directory));
    }

    @Test
    void onTwoFileSystemsEachMustFitItsOwn() throws IOException {
        Path memory = Path.of("/dev/shm");
        assumeTrue(Files.isDirectory(memory) && device(memory) != device(directory), "there are two");
        member();

        DataState.Movable movable = movable(new MemberData(Optional.of(known()), memory, TIME).state(DEAD, 400 * MIB));

        assertEquals((400 + 100 + 256) * MIB, movable.required());
        assertEquals((400 + 16) * MIB, movable.snapshotRequired());
    }

    @Test
    void whereItWouldGoIsTold() throws IOException {
        assertEquals("no data", movable(local().state(DEAD, 0)).description());
        member();

        assertEquals(
                data().resolve("member") + " to " + data().resolve("member.removed-" + DEAD + "-20261127T030000Z"),
                movable(local().state(DEAD, 0)).description());
    }

    @Test
    void anObstacleIsTold() throws IOException {
        Files.createDirectories(directory.resolve("wal/data/member"));
        MemberData nested = new MemberData(
                Optional.of(new DataDirectory(directory.resolve("wal/data"), Optional.of(directory.resolve("wal")))),
                directory,
                TIME);

        DataState.Immovable immovable = assertInstanceOf(DataState.Immovable.class, nested.state(DEAD, 0));
        assertTrue(immovable.reason().contains("is inside that of the WAL"), immovable.reason());
        assertTrue(immovable.remedy().contains("etcd-agentctl recover --dry-run"), immovable.remedy());
        IOException refused = assertThrows(IOException.class, () -> nested.moveAside(DEAD, AT));
        assertTrue(String.valueOf(refused.getMessage()).contains("is inside that of the WAL"), refused.toString());
    }

    @Test
    void whereRoomOrDirectoryAreNotKnownNothingIsDone() throws IOException {
        MemberData unread = new MemberData(Optional.of(known()), directory.resolve("none"), TIME);
        DataState.Immovable full = assertInstanceOf(DataState.Immovable.class, unread.state(DEAD, 0));
        assertTrue(full.reason().contains("could not be read"), full.reason());

        MemberData unknown = new MemberData(Optional.empty(), directory, TIME);
        DataState.Immovable immovable = assertInstanceOf(DataState.Immovable.class, unknown.state(DEAD, 0));
        assertTrue(immovable.remedy().contains("etcd-agent --check-config"), immovable.remedy());
        assertThrows(IOException.class, () -> unknown.moveAside(DEAD, AT));
        assertEquals(List.of(), unknown.kept(DEAD, AT));
        assertEquals(0, unknown.bytes());
    }

    @Test
    void whatWasMovedIsKeptAndFoundAgainByMemberAndTime() throws IOException {
        assertEquals(List.of(), local().moveAside(DEAD, AT));
        member();
        Path kept = data().resolve("member.removed-" + DEAD + "-20261127T030000Z");
        assertEquals(List.of(), local().kept(DEAD, AT));

        assertEquals(List.of(kept), local().moveAside(DEAD, AT));
        assertEquals(List.of(kept), local().moveAside(DEAD, AT), "done already");

        assertEquals("a database", Files.readString(kept.resolve("snap/db")));
        assertEquals(List.of(kept), local().kept(DEAD, AT));
        assertEquals(List.of(), local().kept(DEAD, AT.plusSeconds(1)));
        assertEquals(List.of(), local().kept("8000000000000002", AT));
    }

    /** Tested with a real shell, because operators paste the command into one. */
    @Test
    void aShellTakesTheCommandThatDeletesWhatIsKeptForWhatItMeans() {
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

        String command = MemberData.deletion(names.stream().map(Path::of).toList());

        assertTrue(command.startsWith("rm -r -- "), command);
        String asTaken = command.replaceFirst("rm -r --", "printf '<%s>'");
        assertEquals("<" + String.join("><", names) + ">", Commands.run(List.of("sh", "-c", asTaken)));
    }

    /** Incomplete snapshots are as large as the data, and nobody would ever look for them. */
    @Test
    void aSnapshotThatAnAgentLeftThatDiedMeanwhileIsDroppedAndWhatIsWholeIsKept() throws Exception {
        Path snapshots = Files.createDirectory(directory.resolve("snapshots"));
        Files.writeString(snapshots.resolve("earlier.db"), "whole");
        Files.writeString(snapshots.resolve("died.db.part"), "half");
        try (TestConnections connections = TestConnections.plain()) {
            assertThrows(
                    SnapshotException.class,
                    () -> local().takeSnapshot(connections.get(URI.create("http://127.0.0.1:1")), "now", () -> {}));
        }

        assertEquals(Set.of("earlier.db"), FileTree.of(snapshots).names());
    }

    private MemberData local() {
        return new MemberData(Optional.of(known()), directory, TIME);
    }

    private DataDirectory known() {
        return new DataDirectory(data(), Optional.empty());
    }

    private Path data() {
        return directory.resolve("data");
    }

    private void member() throws IOException {
        Path snap = data().resolve("member/snap");
        Files.createDirectories(snap);
        Files.writeString(snap.resolve("db"), "a database");
    }

    private static DataState.Movable movable(DataState standing) {
        return assertInstanceOf(DataState.Movable.class, standing);
    }

    private static long device(Path path) throws IOException {
        return (Long) Files.getAttribute(path, "unix:dev");
    }
}
