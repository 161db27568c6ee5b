package io.etcdagent.daemon.recover;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertInstanceOf;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import io.etcdagent.daemon.host.files.DataDirectory;
import io.etcdagent.daemon.recover.RecoverGates.DataState;
import io.etcdagent.testkit.Commands;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.Optional;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

class MemberDataTest {

    private static final long MIB = 1L << 20;

    @TempDir
    Path directory;

    @Test
    void check_requiresSpaceForDataWithHeadroom() throws IOException {
        createMemberFiles();

        DataState.Movable movable = assertMovable(memberData().check(400 * MIB));

        assertEquals((400 + 100 + 256) * MIB, movable.requiredBytes());
        // The exact free space is not asserted, because other processes share the file system.
        assertTrue(movable.freeBytes() > 0);
    }

    @Test
    void check_listsExistingData() throws IOException {
        assertEquals(List.of(), assertMovable(memberData().check(0)).paths());
        createMemberFiles();

        assertEquals(
                List.of(dataPath().resolve("member")),
                assertMovable(memberData().check(0)).paths());
    }

    @Test
    void check_memberIsSymlink_isImmovable() throws IOException {
        Files.createDirectories(dataPath());
        Files.createSymbolicLink(dataPath().resolve("member"), directory);

        assertInstanceOf(DataState.Immovable.class, memberData().check(0));
    }

    @Test
    void check_unknownDirectory_isImmovable() {
        MemberData withoutDataDirectory = new MemberData(Optional.empty());
        DataState.Immovable immovable = assertInstanceOf(DataState.Immovable.class, withoutDataDirectory.check(0));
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

    private MemberData memberData() {
        return new MemberData(Optional.of(dataDirectory()));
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
}
