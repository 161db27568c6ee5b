package io.etcdagent.daemon.storage;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import io.etcdagent.daemon.storage.DataDirectory.Rename;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Instant;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.TreeMap;
import java.util.stream.Stream;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

class DataDirectoryTest {

    private static final String MEMBER = "8e9e05c52164694d";
    private static final Instant NOW = Instant.parse("2026-03-01T04:05:06.789Z");
    private static final String SUFFIX = ".removed-8e9e05c52164694d-20260301T040506Z";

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
        mounts = Files.writeString(root.resolve("mountinfo"), mountInfoLine("/"));
        write(data.resolve("member/snap/db"), "database");
        write(data.resolve("fixtures/client/cert.pem"), "certificate");
    }

    private static String mountInfoLine(String path) {
        return "36 35 98:0 / " + path.replace(" ", "\\040") + " rw,noatime master:1 - ext4 /dev/sda1 rw\n";
    }

    private static void write(Path file, String text) throws IOException {
        Files.createDirectories(file.getParent());
        Files.writeString(file, text);
    }

    private DataDirectory directory(Optional<Path> walDirectory) {
        return new DataDirectory(data, walDirectory, mounts);
    }

    private List<Rename> createPlan(Optional<Path> walDirectory) throws IOException {
        return directory(walDirectory).plan(MEMBER, NOW);
    }

    private String planError(Path walDirectory) {
        return String.valueOf(assertThrows(IOException.class, () -> createPlan(Optional.of(walDirectory)))
                .getMessage());
    }

    private Path member() {
        return data.resolve("member");
    }

    private Path movedPath(Path path) {
        return path.resolveSibling(path.getFileName() + SUFFIX);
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
    void moveAside_renamesOnlyMemberDirectory() throws Exception {
        List<Rename> plan = createPlan(Optional.empty());
        assertEquals(List.of(new Rename(member(), movedPath(member()))), plan);

        directory(Optional.empty()).moveAside(plan);

        assertEquals(
                Map.of(
                        "etcd/default/member" + SUFFIX + "/snap/db",
                        "database",
                        "etcd/default/fixtures/client/cert.pem",
                        "certificate"),
                files());
    }

    /** The data directory is a mount point if it is a separate volume, or if the sandbox makes it writable. */
    @Test
    void moveAside_dataDirectoryIsMountPointOrSymlink_succeeds() throws Exception {
        Path disk = root.resolve("disk");
        Files.move(data, disk);
        Files.createSymbolicLink(data, disk);
        Files.writeString(mounts, mountInfoLine(disk.toString()));

        directory(Optional.empty()).moveAside(createPlan(Optional.empty()));

        assertTrue(Files.isSymbolicLink(data));
        assertEquals("database", Files.readString(disk.resolve("member" + SUFFIX + "/snap/db")));
    }

    @Test
    void moveAside_separateWal_movesWalAfterDatabase() throws Exception {
        write(wal.resolve("0-0.wal"), "log");

        List<Rename> plan = createPlan(Optional.of(wal));
        directory(Optional.of(wal)).moveAside(plan);

        assertEquals(List.of(new Rename(member(), movedPath(member())), new Rename(wal, movedPath(wal))), plan);
        assertEquals("log", Files.readString(movedPath(wal).resolve("0-0.wal")));
        assertFalse(Files.exists(wal), "the WAL directory must be left for etcd to recreate");
    }

    @Test
    void plan_walInsideMemberDirectory_hasOneRename() throws Exception {
        wal = member().resolve("wal");
        write(wal.resolve("0-0.wal"), "log");

        assertEquals(List.of(new Rename(member(), movedPath(member()))), createPlan(Optional.of(wal)));
    }

    /**
     * Moving the WAL into a subdirectory of the mount point is not an option, because etcd would delete that
     * subdirectory.
     */
    @Test
    void plan_walIsMountPoint_throwsAndMovesNothing() throws Exception {
        wal = root.resolve("my log/wal");
        write(wal.resolve("0-0.wal"), "log");
        Files.writeString(mounts, mountInfoLine(wal.toString()));
        Map<String, String> before = files();

        String message = planError(wal);

        assertTrue(
                message.startsWith(wal + " is a mount point on the host or in the agent's sandbox. As root, run"),
                message);
        assertEquals(before, files());
    }

    @Test
    void plan_dataInsideWalDirectory_throws() {
        String message = planError(AtomicFile.requireParent(data));

        assertTrue(message.contains("is inside the WAL directory"), message);
    }

    @Test
    void plan_noData_isEmpty() throws Exception {
        directory(Optional.empty()).moveAside(createPlan(Optional.empty()));

        assertEquals(List.of(), directory(Optional.of(wal)).plan(MEMBER, NOW.plusSeconds(1)));

        data = root.resolve("missing");
        assertEquals(List.of(), createPlan(Optional.empty()));
    }

    @Test
    void moveAside_crashAfterAnyRename_resumes() throws Exception {
        write(wal.resolve("0-0.wal"), "log");
        List<Rename> plan = createPlan(Optional.of(wal));
        Map<String, String> expected = Map.of(
                "etcd/default/member" + SUFFIX + "/snap/db",
                "database",
                "etcd/default/fixtures/client/cert.pem",
                "certificate",
                "log/wal" + SUFFIX + "/0-0.wal",
                "log");
        for (int completedRenames = 0; completedRenames <= plan.size(); completedRenames++) {
            for (Rename rename : plan.subList(0, completedRenames)) {
                Files.move(rename.from(), rename.to());
            }
            assertEquals(plan, createPlan(Optional.of(wal)), "after " + completedRenames + " renames");

            directory(Optional.of(wal)).moveAside(plan);

            assertEquals(expected, files(), "after " + completedRenames + " renames");
            for (Rename rename : plan) {
                Files.move(rename.to(), rename.from());
            }
        }
    }

    /** Resuming silently would leave two copies of the data. */
    @Test
    void moveAside_newDataAtOriginalPath_throws() throws Exception {
        List<Rename> plan = createPlan(Optional.empty());
        directory(Optional.empty()).moveAside(plan);
        write(data.resolve("member/snap/db"), "new database");
        Map<String, String> before = files();

        IOException e = assertThrows(
                IOException.class, () -> directory(Optional.empty()).moveAside(plan));

        assertTrue(String.valueOf(e.getMessage()).contains("etcd was started after the old data was moved"));
        assertEquals(before, files());
    }

    @Test
    void sizeInBytes_excludesDataMovedAside() throws Exception {
        write(wal.resolve("0-0.wal"), "log");
        write(data.resolve("member.removed-1-20200101T000000Z/snap/db"), "old database");

        assertEquals(8, directory(Optional.empty()).sizeInBytes());
        assertEquals(11, directory(Optional.of(wal)).sizeInBytes());
    }

    @Test
    void usableSpace_returnsFileSystemSpace() throws Exception {
        long space = directory(Optional.empty()).usableSpace();

        assertTrue(space > 0 && space <= Files.getFileStore(root).getTotalSpace());
        data = root.resolve("missing/nested");
        assertTrue(directory(Optional.empty()).usableSpace() > 0);
    }

    @Test
    void writablePaths_parentOwnedByEtcd_returnsParent() throws Exception {
        String user = Files.getOwner(root).getName();
        // Parent directories are never made writable for root.
        String etcdUser = user.equals("root") ? "nobody" : user;
        Path parent = AtomicFile.requireParent(data);
        if (user.equals("root")) {
            Files.setOwner(
                    parent,
                    parent.getFileSystem().getUserPrincipalLookupService().lookupPrincipalByName(etcdUser));
        }

        assertEquals(List.of(parent), directory(Optional.empty()).writablePaths(etcdUser));
        assertEquals(
                List.of(parent),
                directory(Optional.of(data.resolveSibling("wal"))).writablePaths(etcdUser));
    }

    @Test
    void writablePaths_parentOwnedByOtherUser_returnsDataDirectory() throws Exception {
        assertEquals(List.of(data), directory(Optional.empty()).writablePaths("root"));
        assertEquals(List.of(data), directory(Optional.of(wal)).writablePaths("root"));
        assertEquals(List.of(data), directory(Optional.empty()).writablePaths("other-user"));
        Path disk = root.resolve("disk");
        Files.move(data, disk);
        Files.createSymbolicLink(data, disk);
        assertEquals(List.of(disk), directory(Optional.empty()).writablePaths("root"));
        Files.delete(data);
        assertEquals(List.of(), directory(Optional.empty()).writablePaths("root"));
    }
}
