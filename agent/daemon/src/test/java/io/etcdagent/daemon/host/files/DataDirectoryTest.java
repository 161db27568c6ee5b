package io.etcdagent.daemon.host.files;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;
import static org.junit.jupiter.api.Assumptions.assumeTrue;

import io.etcdagent.datadir.files.CurrentUser;
import io.etcdagent.datadir.files.UntrustedLinkException;
import io.etcdagent.testkit.Commands;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.LinkOption;
import java.nio.file.Path;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.TreeMap;
import java.util.stream.Stream;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;

/** {@code StagingEtcdIT} checks the start inhibitor against a real etcd. */
class DataDirectoryTest {

    private static final String SUFFIX = "removed-1";
    private static final int NOBODY = 65534;

    @TempDir
    private Path root;

    private Path data = Path.of("");
    private Path wal = Path.of("");
    private Path mounts = Path.of("");

    @BeforeEach
    void prepare() throws IOException {
        root = root.toRealPath();
        data = root.resolve("etcd/default");
        wal = root.resolve("log/wal");
        mounts = Files.writeString(root.resolve("mountinfo"), mountInfoLine(Path.of("/")));
        write(data.resolve("member/snap/db"), "old");
    }

    private static String mountInfoLine(Path path) {
        return "36 35 98:0 / " + path.toString().replace(" ", "\\040") + " rw,noatime master:1 - ext4 /dev/sda1 rw\n";
    }

    private static void write(Path file, String text) throws IOException {
        Files.createDirectories(file.getParent());
        Files.writeString(file, text);
    }

    private DataDirectory withDefaultWal() {
        return new DataDirectory(data, Optional.empty(), new MountTable(mounts));
    }

    private DataDirectory withSeparateWal() {
        return new DataDirectory(data, Optional.of(wal), new MountTable(mounts));
    }

    /** Stages a database and a WAL of two segments, and creates the start inhibitor. */
    private static void stage(DataDirectory directory) throws IOException {
        directory.createStaging();
        write(directory.staging().path().resolve("member/snap/db"), "new");
        write(directory.staging().walPath().resolve("0-0.wal"), "new 0");
        write(directory.staging().walPath().resolve("1-5.wal"), "new 1");
        directory.blockStart("test", "A test is running.");
    }

    /** Returns the content of every file under the root, by relative path. */
    private Map<String, String> files() throws IOException {
        Map<String, String> files = new TreeMap<>();
        try (Stream<Path> paths = Files.walk(root)) {
            for (Path file : paths.filter(Files::isRegularFile).toList()) {
                if (!file.equals(mounts)) {
                    files.put(root.relativize(file).toString(), Files.readString(file));
                }
            }
        }
        return files;
    }

    @Test
    void installStaged_replacesOnlyMemberDirectoryAndRemovesInhibitor() throws IOException {
        write(data.resolve("fixtures/cert.pem"), "certificate");
        stage(withDefaultWal());

        withDefaultWal().installStaged(SUFFIX);
        withDefaultWal().installStaged(SUFFIX);
        withDefaultWal().deleteStaging();

        assertEquals(
                Map.of(
                        "etcd/default/member.removed-1/snap/db", "old",
                        "etcd/default/member/snap/db", "new",
                        "etcd/default/member/wal/0-0.wal", "new 0",
                        "etcd/default/member/wal/1-5.wal", "new 1",
                        "etcd/default/fixtures/cert.pem", "certificate"),
                files());
        assertEquals(Optional.empty(), withDefaultWal().startBlockReason());
    }

    /** Simulates a crash after each rename of the installation. */
    @ParameterizedTest
    @ValueSource(ints = {0, 1, 2, 3, 4, 5, 6, 7})
    void installStaged_separateWalAndCrashAfterAnyRename_completes(int completedRenames) throws IOException {
        write(wal.resolve("0-0.wal"), "old 0");
        write(wal.resolve("0.tmp"), "old 1");
        DataDirectory directory = withSeparateWal();
        stage(directory);
        Path partial = wal.resolve("removed-1.partial");
        Path stagedMember = directory.staging().path().resolve("member");
        Path stagedWal = directory.staging().walPath();
        List<List<Path>> renames = List.of(
                List.of(data.resolve("member"), data.resolve("member.removed-1")),
                List.of(wal.resolve("0-0.wal"), partial.resolve("0-0.wal")),
                List.of(wal.resolve("0.tmp"), partial.resolve("0.tmp")),
                List.of(partial, wal.resolve("removed-1")),
                List.of(stagedMember, data.resolve("member")),
                List.of(stagedWal.resolve("0-0.wal"), wal.resolve("0-0.wal")),
                List.of(stagedWal.resolve("1-5.wal"), wal.resolve("1-5.wal")));
        for (List<Path> rename : renames.subList(0, completedRenames)) {
            if (rename.get(0).equals(stagedMember)) {
                write(stagedMember.resolveSibling("old-data-moved"), "");
            }
            Files.createDirectories(rename.get(1).getParent());
            Files.move(rename.get(0), rename.get(1));
        }

        directory.installStaged(SUFFIX);
        directory.deleteStaging();

        assertEquals(
                Map.of(
                        "etcd/default/member.removed-1/snap/db", "old",
                        "log/wal/removed-1/0-0.wal", "old 0",
                        "log/wal/removed-1/0.tmp", "old 1",
                        "etcd/default/member/snap/db", "new",
                        "log/wal/0-0.wal", "new 0",
                        "log/wal/1-5.wal", "new 1"),
                files());
        assertEquals(
                List.of(data.resolve("member.removed-1"), wal.resolve("removed-1")), directory.findMovedAside(SUFFIX));
    }

    @Test
    void installStaged_withoutInhibitorOrStagedData_movesNothing() throws IOException {
        withDefaultWal().blockStart("test", "A test is running.");
        assertThrows(IOException.class, () -> withDefaultWal().installStaged(SUFFIX));

        stage(withDefaultWal());
        withDefaultWal().unblockStart();
        assertThrows(IOException.class, () -> withDefaultWal().installStaged(SUFFIX));

        assertEquals("old", Files.readString(data.resolve("member/snap/db")));
    }

    @Test
    void installStaged_twiceWithSameSuffix_keepsBothOldCopies() throws IOException {
        for (int i = 0; i < 2; i++) {
            stage(withDefaultWal());
            withDefaultWal().installStaged(SUFFIX);
            withDefaultWal().deleteStaging();
        }

        assertEquals(
                List.of(data.resolve("member.removed-1"), data.resolve("member.removed-1-2")),
                withDefaultWal().findMovedAside(SUFFIX));
        assertEquals("old", Files.readString(data.resolve("member.removed-1/snap/db")));
    }

    @Test
    void installStaged_missingDirectories_createsThem() throws IOException {
        data = root.resolve("missing/data");
        stage(withSeparateWal());

        withSeparateWal().installStaged(SUFFIX);

        assertEquals(List.of(data.resolve("member"), wal), withSeparateWal().findData());
        assertEquals(List.of(), withSeparateWal().findMovedAside(SUFFIX));
    }

    @Test
    void blockStart_existingInhibitor_replacesOwnerAndReason() throws IOException {
        write(withDefaultWal().inhibitorPath(), "left behind by a killed etcd");
        assertEquals(Optional.empty(), withDefaultWal().startBlockReason());

        withDefaultWal().blockStart("first", "First reason.");
        withDefaultWal().blockStart("second", "Second reason.");

        assertEquals(Optional.of("Second reason."), withDefaultWal().startBlockReason());
        assertTrue(withDefaultWal().isStartBlockedBy("second"));
        assertFalse(withDefaultWal().isStartBlockedBy("first"));
    }

    @Test
    void startBlockReason_symlink_isNotFollowed() throws IOException {
        write(root.resolve("secret"), "secret");
        Path inhibitor = Files.createDirectory(withDefaultWal().inhibitorPath());
        Files.createSymbolicLink(inhibitor.resolve("link"), root.resolve("secret"));

        assertFalse(withDefaultWal().startBlockReason().orElseThrow().contains("secret"));
    }

    @Test
    void inhibitor_isLink_targetIsNeitherQuotedNorChanged() throws IOException {
        write(root.resolve("private/key"), "secret");
        Files.createSymbolicLink(withDefaultWal().inhibitorPath(), root.resolve("private"));

        assertEquals(Optional.empty(), withDefaultWal().startBlockReason());
        assertFalse(withDefaultWal().isStartBlockedBy("key"));
        withDefaultWal().blockStart("test", "A test.");
        assertEquals(Optional.of("A test."), withDefaultWal().startBlockReason());
        withDefaultWal().unblockStart();

        assertEquals(Map.of("private/key", "secret", "etcd/default/member/snap/db", "old"), files());
    }

    /** The other user could otherwise make the staging etcd, which runs as root, write anywhere. */
    @Test
    void pinStaging_directoriesReplacedByLinks_keepsItsOwn() throws IOException {
        assumeTrue(CurrentUser.isRoot(), "only root pins paths");
        Path target = Files.createDirectory(root.resolve("private"));
        DataDirectory directory = withSeparateWal();
        directory.createStaging();
        Files.setAttribute(data, "unix:uid", NOBODY);
        Files.setAttribute(wal, "unix:uid", NOBODY);

        try (DataDirectory.PinnedStaging staging = directory.pinStaging()) {
            for (Path parent : List.of(data, wal)) {
                Files.move(parent.resolve("staged-by-etcd-agent"), parent.resolve("moved"));
                Files.createSymbolicLink(parent.resolve("staged-by-etcd-agent"), target);
            }
            Commands.run(List.of(
                    "touch",
                    staging.directory().path() + "/file",
                    staging.directory().walPath().toString()));
        }

        assertEquals(
                Map.of("etcd/default/member/snap/db", "old", "etcd/default/moved/file", "", "log/wal/moved/wal", ""),
                files());
        assertThrows(IOException.class, directory::pinStaging);
    }

    @ParameterizedTest
    @ValueSource(
            strings = {"etcd", "etcd/default", "etcd/default/member/snap", "etcd/default/member/snap/db", "log/wal"})
    void checkReplaceable_linkOfAnotherUser_isRefused(String name) throws IOException {
        assumeTrue(CurrentUser.isRoot(), "changing an owner requires root");
        write(wal.resolve("0-0.wal"), "old");
        Path link = root.resolve(name);
        Files.createSymbolicLink(link, Files.move(link, root.resolve("private")));
        Files.setAttribute(link, "unix:uid", NOBODY, LinkOption.NOFOLLOW_LINKS);
        Files.setAttribute(link.getParent(), "unix:uid", NOBODY);

        IOException error = assertThrows(UntrustedLinkException.class, withSeparateWal()::checkReplaceable);

        assertTrue(error.toString().contains(link + " is a symbolic link"), error.toString());
    }

    @Test
    void installStaged_rootHasLinkedBothDirectories_replacesData() throws IOException {
        assumeTrue(CurrentUser.isRoot(), "changing an owner requires root");
        write(wal.resolve("0-0.wal"), "old");
        for (Path link : List.of(data, wal)) {
            Path volume = Files.move(link, root.resolve(link.getFileName() + "-volume"));
            Files.createSymbolicLink(link, volume);
            Files.setAttribute(volume, "unix:uid", NOBODY);
            Files.setAttribute(link.getParent(), "unix:uid", NOBODY);
        }

        withSeparateWal().checkReplaceable();
        stage(withSeparateWal());
        withSeparateWal().installStaged(SUFFIX);
        withSeparateWal().deleteStaging();

        assertEquals(
                Map.of(
                        "default-volume/member/snap/db", "new",
                        "default-volume/member.removed-1/snap/db", "old",
                        "wal-volume/0-0.wal", "new 0",
                        "wal-volume/1-5.wal", "new 1",
                        "wal-volume/removed-1/0-0.wal", "old"),
                files());
    }

    @Test
    void checkReplaceable_onlyMemberDirectoryMustNotBeMountPoint() throws IOException {
        data = root.resolve("my disk");
        write(data.resolve("member/snap/db"), "old");
        write(wal.resolve("0-0.wal"), "old");
        Files.writeString(mounts, mountInfoLine(data) + mountInfoLine(wal));
        withSeparateWal().checkReplaceable();

        Files.writeString(mounts, mountInfoLine(data.resolve("member")));

        assertThrows(IOException.class, withSeparateWal()::checkReplaceable);
    }

    @Test
    void databaseSizeInBytes_includesIncomingSnapshotButNotWal() throws IOException {
        write(data.resolve("member/wal/0.tmp"), "preallocated segment");
        write(data.resolve("member/snap/tmp1234"), "part");

        assertEquals("old".length() + "part".length(), withDefaultWal().databaseSizeInBytes());
    }

    @Test
    void sizeInBytes_excludesStagedAndOldData() throws IOException {
        write(wal.resolve("0-0.wal"), "log");
        write(wal.resolve("removed-1/0-0.wal"), "older log");
        write(data.resolve("member.removed-1/snap/db"), "older database");
        stage(withSeparateWal());

        assertEquals(3, withDefaultWal().sizeInBytes());
        assertEquals(6, withSeparateWal().sizeInBytes());
        assertEquals(13, withSeparateWal().staging().sizeInBytes());
    }

    @Test
    void usableSpace_returnsFileSystemSpace() throws IOException {
        long space = withDefaultWal().usableSpace();

        assertTrue(space > 0 && space <= Files.getFileStore(root).getTotalSpace());
        data = root.resolve("missing/nested");
        assertTrue(withDefaultWal().usableSpace() > 0);
    }
}
