package io.etcdagent.datadir.files;

import static java.nio.file.LinkOption.NOFOLLOW_LINKS;
import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertNotEquals;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;
import static org.junit.jupiter.api.Assumptions.assumeTrue;

import io.etcdagent.datadir.MemberFiles;
import io.etcdagent.testkit.Commands;
import java.io.IOException;
import java.nio.file.FileSystemException;
import java.nio.file.Files;
import java.nio.file.NoSuchFileException;
import java.nio.file.NotDirectoryException;
import java.nio.file.Path;
import java.nio.file.StandardOpenOption;
import java.nio.file.attribute.FileTime;
import java.util.List;
import java.util.Set;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.function.Executable;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;

/** The directory "data" belongs to another user, who wants root to use the directory "private". */
@Timeout(20)
final class SafeFilesTest {

    private static final int NOBODY = 65534;

    @TempDir
    private Path root;

    private Path data = Path.of("");
    private Path secret = Path.of("");

    @BeforeEach
    void prepare() throws IOException {
        assumeTrue(CurrentUser.isRoot(), "changing an owner requires root");
        data = Files.setAttribute(Files.createDirectory(root.resolve("data")), "unix:uid", NOBODY);
        secret =
                Files.writeString(Files.createDirectory(root.resolve("private")).resolve("file"), "secret");
    }

    private static Path plantLink(Path link, Path target) throws IOException {
        return Files.setAttribute(Files.createSymbolicLink(link, target), "unix:uid", NOBODY, NOFOLLOW_LINKS);
    }

    @ParameterizedTest
    @CsvSource({"65534, 700", "0, 770", "0, 707", "0, 1777"})
    void allOperations_linkInWritableDirectory_areRefused(int owner, String mode) throws IOException {
        Files.setAttribute(data, "unix:uid", owner);
        Files.setAttribute(data, "unix:mode", Integer.parseInt(mode, 8));
        Path link = plantLink(data.resolve("link"), root.resolve("private"));
        Path file = link.resolve("file");
        Path own = Files.writeString(data.resolve("own"), "");

        for (Executable operation : List.<Executable>of(
                () -> SafeFiles.readString(file),
                () -> SafeFiles.readAttributes(file),
                () -> SafeFiles.readAttributes(file, NOFOLLOW_LINKS),
                () -> SafeFiles.setLastModifiedTime(file, FileTime.fromMillis(0)),
                () -> SafeFiles.open(file, Set.of(StandardOpenOption.WRITE)).close(),
                () -> SafeFiles.list(link),
                () -> SafeFiles.createDirectory(link.resolve("new")),
                () -> SafeFiles.move(file, data.resolve("stolen")),
                () -> SafeFiles.move(own, link.resolve("new")),
                () -> SafeFiles.deleteIfExists(file),
                () -> SafeFiles.deleteRecursively(file),
                () -> MemberFiles.open(file).close(),
                () -> MemberFiles.segments(link))) {
            assertThrows(UntrustedLinkException.class, operation);
        }
        assertEquals(List.of(secret), SafeFiles.list(root.resolve("private")));
    }

    @Test
    void open_lastNameIsLink_isRefused() throws IOException {
        Path link = plantLink(data.resolve("link"), secret);

        assertThrows(UntrustedLinkException.class, () -> SafeFiles.readString(link));
        assertThrows(
                IOException.class,
                () -> SafeFiles.open(link, Set.of(StandardOpenOption.WRITE)).close());
    }

    @Test
    void read_linkOfRootLeadsToLinkOfAnotherUser_isRefused() throws IOException {
        Path link = Files.createSymbolicLink(root.resolve("link"), plantLink(data.resolve("link"), secret));

        assertThrows(UntrustedLinkException.class, () -> SafeFiles.readString(link));
    }

    @Test
    void read_linksThatOnlyRootCanHaveMade_areFollowed() throws IOException {
        Path ofRoot = Files.createSymbolicLink(data.resolve("link"), Path.of("../private"));
        Path inDirectoryOfRoot = plantLink(root.resolve("link"), secret);

        assertEquals("secret", SafeFiles.readString(ofRoot.resolve("file")));
        assertEquals("secret", SafeFiles.readString(inDirectoryOfRoot));
    }

    @Test
    void deleteRecursively_links_areNotDescendedInto() throws IOException {
        Path tree = Files.createDirectories(data.resolve("tree/a/b"));
        Files.setAttribute(tree, "unix:uid", NOBODY);
        plantLink(tree.resolve("planted"), root.resolve("private"));
        Files.createSymbolicLink(tree.resolve("of-root"), root.resolve("private"));

        SafeFiles.deleteRecursively(data.resolve("tree"));

        assertEquals(List.of(), SafeFiles.list(data));
        assertTrue(Files.exists(secret));
    }

    @Test
    void errors_nameThePathOfTheCaller() throws IOException {
        Path directory = Files.createDirectory(data.resolve("member"));
        Path fifo = directory.resolve("fifo");
        Commands.run(List.of("mkfifo", fifo.toString()));

        for (Path missing : List.of(directory.resolve("file"), directory.resolve("snap/db"))) {
            for (Executable operation : List.<Executable>of(
                    () -> SafeFiles.list(missing),
                    () -> SafeFiles.readString(missing),
                    () -> SafeFiles.move(missing, directory.resolve("other")))) {
                assertEquals(
                        missing.toString(),
                        assertThrows(NoSuchFileException.class, operation).getFile());
            }
        }
        assertEquals(
                fifo.toString(),
                assertThrows(NotDirectoryException.class, () -> SafeFiles.list(fifo))
                        .getFile());
        Path loop = Files.createSymbolicLink(root.resolve("loop"), Path.of("loop"));
        assertThrows(FileSystemException.class, () -> SafeFiles.list(loop));
    }

    @Test
    void ofPrivateDirectory_directoryOfAnotherUser_isRefused() throws IOException {
        Path directory = Files.setAttribute(Files.createDirectory(data.resolve("staging")), "unix:uid", NOBODY);

        assertThrows(
                IOException.class,
                () -> PinnedPath.ofPrivateDirectory(directory).close());
    }

    /** The other user keeps exchanging a directory and a link. */
    @Test
    void operations_racingWithLink_neverReachItsTarget() throws IOException {
        Path directory = Files.createDirectory(data.resolve("member"));
        Files.writeString(directory.resolve("file"), "data");
        plantLink(data.resolve("link"), root.resolve("private"));
        Process attacker = new ProcessBuilder(
                        "perl",
                        "-e",
                        "while (1) { for (qw(directory link)) { rename $_, 'member'; select undef, undef, undef, rand 0.002;"
                                + " rename 'member', $_ } }")
                .directory(Files.move(directory, data.resolve("directory"))
                        .resolveSibling("")
                        .toFile())
                .start();
        try {
            int successes = 0;
            int refusals = 0;
            while (successes < 50 || refusals < 50) {
                try {
                    assertNotEquals("secret", SafeFiles.readString(directory.resolve("file")));
                    successes++;
                    SafeFiles.createDirectory(directory.resolve("new"));
                } catch (IOException e) {
                    refusals++;
                }
                assertFalse(Thread.interrupted(), "timed out");
            }
        } finally {
            attacker.destroyForcibly();
        }
        assertEquals(List.of(secret), SafeFiles.list(root.resolve("private")));
    }
}
