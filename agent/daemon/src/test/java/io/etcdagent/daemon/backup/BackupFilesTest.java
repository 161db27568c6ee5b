package io.etcdagent.daemon.backup;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import io.etcdagent.daemon.backup.BackupFiles.Backup;
import io.etcdagent.daemon.backup.BackupFiles.Retention;
import io.etcdagent.daemon.etcd.client.EtcdConnection;
import io.etcdagent.daemon.etcd.client.EtcdConnection.SnapshotReceiver;
import io.etcdagent.daemon.etcd.client.EtcdException;
import io.etcdagent.daemon.etcd.model.ClusterId;
import io.etcdagent.daemon.etcd.model.MemberId;
import io.etcdagent.daemon.host.files.Volumes;
import io.etcdagent.daemon.host.systemd.ProcessLauncher;
import io.etcdagent.daemon.inspect.SnapshotException;
import io.etcdagent.daemon.testing.ClusterFixture;
import io.etcdagent.daemon.testing.FakeTime;
import io.etcdagent.datadir.backend.MvccStore;
import io.etcdagent.datadir.snapshot.Members;
import io.etcdagent.datadir.snapshot.ProvenCopy;
import io.etcdagent.datadir.testing.StoreWriter;
import io.etcdagent.protocol.BackupName;
import java.io.IOException;
import java.io.RandomAccessFile;
import java.lang.reflect.Proxy;
import java.net.URI;
import java.nio.ByteBuffer;
import java.nio.channels.FileChannel;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.attribute.PosixFilePermissions;
import java.security.MessageDigest;
import java.time.Duration;
import java.time.Instant;
import java.util.Arrays;
import java.util.List;
import java.util.Optional;
import java.util.Set;
import java.util.stream.Stream;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

class BackupFilesTest {

    private static final MemberId MEMBER = new MemberId(7);
    private static final Duration HOUR = Duration.ofHours(1);

    @TempDir
    private Path parent;

    private Path directory;
    private Instant now = Instant.parse("2026-12-01T00:00:00Z");
    private BackupFiles files;

    private boolean hasQuorum = true;
    private byte[] database =
            new StoreWriter().member(MEMBER.hex()).put("a", "1").put("b", "2").write();

    /** Changed by tests that simulate a rebuild. */
    private MemberId memberId = MEMBER;

    @BeforeEach
    void setUp() {
        directory = parent.resolve("backups");
        files = filesIn(directory);
        assertTrue(files.blocker(1).isEmpty());
    }

    /** Returns a member whose snapshot is the database followed by its checksum. */
    private EtcdConnection fakeMember() {
        return (EtcdConnection) Proxy.newProxyInstance(
                EtcdConnection.class.getClassLoader(),
                new Class<?>[] {EtcdConnection.class},
                (proxy, method, arguments) -> switch (method.getName()) {
                    case "endpoint" -> URI.create("http://127.0.0.1:2379");
                    case "revision" -> {
                        if (!hasQuorum) {
                            throw new EtcdException(EtcdException.Kind.NO_LEADER, "no leader");
                        }
                        yield 1L;
                    }
                    case "status" ->
                        ClusterFixture.status(memberId)
                                .clusterId(new ClusterId(1))
                                .build();
                    case "snapshot" -> {
                        SnapshotReceiver receiver = (SnapshotReceiver) arguments[0];
                        receiver.accept(ByteBuffer.wrap(database), 0);
                        receiver.accept(
                                ByteBuffer.wrap(
                                        MessageDigest.getInstance("SHA-256").digest(database)),
                                0);
                        yield null;
                    }
                    default -> throw new UnsupportedOperationException(method.getName());
                });
    }

    private Backup createBackup() throws SnapshotException {
        return create(memberId, Set.of(memberId.hex())).backup();
    }

    private BackupFiles.Created create(MemberId expected, Set<String> membersWithExpiry) throws SnapshotException {
        Members.Member source = new Members.Member(expected.hex(), "m1");
        return files.create(
                member -> fakeMember(),
                new ProvenCopy.Choice(List.of(source), 1, source, false),
                membersWithExpiry,
                progress -> {});
    }

    private long countFiles() throws IOException {
        try (Stream<Path> paths = Files.list(directory)) {
            return paths.filter(file -> !file.equals(rehearsalFile())).count();
        }
    }

    private Path rehearsalFile() {
        return directory.resolve("rehearsal");
    }

    private List<String> backupNames() throws IOException {
        return files.list().stream().map(Backup::name).toList();
    }

    @Test
    void create_namesFileByTimeAndRevisionWithOwnerOnlyAccess() throws Exception {
        Backup backup = createBackup();

        assertEquals("etcd-20261201T000000Z-r3.db", backup.name());
        assertEquals("rw-------", PosixFilePermissions.toString(Files.getPosixFilePermissions(backup.file())));
        assertEquals("rwx------", PosixFilePermissions.toString(Files.getPosixFilePermissions(directory)));
        assertEquals(database.length + 32, Files.size(backup.file()));
        assertEquals(List.of(backup), files.list());
        files.verify(backup);
    }

    @Test
    void createAndVerify_evictBackupFromPageCache() throws Exception {
        Backup backup = createBackup();
        // A file in a tmpfs exists only in the page cache.
        boolean inTmpfs = Files.getFileStore(backup.file()).type().equals("tmpfs");
        assertEquals(inTmpfs, isCached(backup.file()));

        files.verify(backup);

        assertEquals(inTmpfs, isCached(backup.file()));
    }

    private static boolean isCached(Path file) throws IOException {
        try (FileChannel channel = FileChannel.open(file)) {
            return channel.map(FileChannel.MapMode.READ_ONLY, 0, 1).isLoaded();
        }
    }

    @Test
    void checkStructure_wrongChecksum_doesNotHashFile() throws Exception {
        Path file = Files.write(directory.resolve("snapshot"), Arrays.copyOf(database, database.length + 32));

        assertTrue(MvccStore.read(file, store -> store.checkStructure((key, value) -> {}))
                .value()
                .valid());
        assertFalse(MvccStore.read(file, MvccStore::check).value().valid());
    }

    /** A cluster that is recreated with the same settings has the same member IDs. */
    @Test
    void create_olderBackupHasHigherRevision_keepsAndReportsIt() throws Exception {
        Backup original = createBackup();
        database = new StoreWriter().member(MEMBER.hex()).put("a", "1").write();
        Backup backup = original;
        for (int count = 0; count < 4; count++) {
            now = now.plus(HOUR.multipliedBy(10));
            backup = createBackup();
        }

        assertTrue(Files.exists(original.file()));
        assertEquals(3, files.list().size(), "the other backups are still rotated");
        assertEquals(List.of(original), files.findHigherRevisions(backup));
    }

    /** The checksum is valid, so only the structural check finds the corruption. */
    @Test
    void create_corruptDatabase_isMarkedAndKeepsExistingBackups() throws Exception {
        Backup validBackup = createBackup();
        now = now.plus(HOUR.multipliedBy(10));
        for (int offset = 3 * 4096; offset < 3 * 4096 + 16; offset++) {
            database[offset] = (byte) ~database[offset];
        }

        Backup corrupt = createBackup();

        assertEquals("etcd-20261201T100000Z-r0.db.corrupt", corrupt.name());
        assertEquals(List.of(corrupt, validBackup), files.list());
    }

    @Test
    void create_unverifiedCopies_neitherDeleteNorDisplaceBackups() throws Exception {
        Backup first = createBackup();
        now = now.plus(HOUR);
        Backup second = createBackup();
        hasQuorum = false;
        for (int day = 0; day < 3; day++) {
            now = now.plus(HOUR.multipliedBy(24));
            assertEquals(BackupName.Mark.UNVERIFIED, createBackup().mark());
        }
        assertTrue(files.list().containsAll(List.of(first, second)));

        hasQuorum = true;
        now = now.plus(HOUR.multipliedBy(24));
        Backup third = createBackup();

        assertEquals(List.of(third, second), files.list());
    }

    @Test
    void create_unexpectedMember_fails() {
        String message = assertThrows(SnapshotException.class, () -> create(new MemberId(8), Set.of()))
                .getMessage();

        assertEquals("No backup was written: expected member 8 at http://127.0.0.1:2379, but found 7.", message);
    }

    @Test
    void create_deletesOnlyBackupsBeyondCountAndAge() throws Exception {
        for (int hour = 0; hour < 8; hour++) {
            createBackup();
            now = now.plus(HOUR);
        }
        assertEquals(
                List.of(
                        "etcd-20261201T070000Z-r3.db",
                        "etcd-20261201T060000Z-r3.db",
                        "etcd-20261201T050000Z-r3.db",
                        "etcd-20261201T040000Z-r3.db"),
                backupNames());

        now = now.plus(HOUR.multipliedBy(100));
        createBackup();
        assertEquals(List.of("etcd-20261205T120000Z-r3.db", "etcd-20261201T070000Z-r3.db"), backupNames());
    }

    @Test
    void create_deletionDisabled_keepsAllBackups() throws Exception {
        for (int day = 0; day < 5; day++) {
            create(MEMBER, Set.of());
            now = now.plus(HOUR.multipliedBy(24));
        }

        assertEquals(5, backupNames().size());
    }

    @Test
    void create_afterRebuild_keepsBackupOfPreviousCluster() throws Exception {
        Backup oldBackup = createBackup();
        memberId = new MemberId(8);
        database = new StoreWriter().member(memberId.hex()).put("a", "1").write();
        for (int day = 0; day < 4; day++) {
            now = now.plus(HOUR.multipliedBy(24));
            createBackup();
        }

        assertEquals(
                List.of("etcd-20261205T000000Z-r2.db", "etcd-20261204T000000Z-r2.db", oldBackup.name()), backupNames());
    }

    /** If the clock is set back by a year, the latest backup appears to be the oldest. */
    @Test
    void create_clockSetBack_keepsRecentBackups() throws Exception {
        createBackup();
        now = now.plus(HOUR);
        createBackup();
        now = now.minus(HOUR.multipliedBy(24 * 365));
        Backup latest = createBackup();

        assertTrue(backupNames().contains(latest.name()));
        assertEquals(3, backupNames().size());
    }

    @Test
    void verify_flippedBit_renamesFile() throws Exception {
        Backup backup = createBackup();
        try (RandomAccessFile file = new RandomAccessFile(backup.file().toFile(), "rw")) {
            file.seek(file.length() - 5000);
            int original = file.read();
            file.seek(file.length() - 5000);
            file.write(original ^ 1);
        }

        String message = assertThrows(SnapshotException.class, () -> files.verify(backup))
                .getMessage();

        assertTrue(message.contains(backup.name() + " is corrupt ("), message);
        assertTrue(message.endsWith("was renamed with the suffix '.corrupt'."), message);
        assertFalse(Files.exists(backup.file()));
        assertEquals(List.of(true), files.list().stream().map(Backup::corrupt).toList());
    }

    @Test
    void deleteTempFiles_deletesOnlyFilesOfThisHost() throws Exception {
        Backup backup = createBackup();
        Files.writeString(directory.resolve("unfinished-host1"), "partial");
        Files.writeString(directory.resolve("unfinished-host1.part"), "partial");
        Path otherHostFile = Files.writeString(directory.resolve("unfinished-host2.part"), "partial");

        files.deleteTempFiles();

        assertTrue(Files.exists(backup.file()) && Files.exists(otherHostFile));
        assertEquals(2, countFiles());
    }

    @Test
    void create_requestsRehearsalOncePerWeek() throws Exception {
        now = Instant.now();
        Backup first = createBackup();
        String request = Files.readString(rehearsalFile());
        assertEquals(first.name() + " 3\n", request);

        now = now.plus(HOUR.multipliedBy(24 * 6));
        createBackup();
        assertEquals(request, Files.readString(rehearsalFile()));

        now = now.plus(HOUR.multipliedBy(25));
        Backup next = createBackup();
        assertEquals(next.name() + " 3\n", Files.readString(rehearsalFile()));
    }

    @Test
    void blocker_insufficientSpace_isReported() throws Exception {
        long free = Files.getFileStore(directory).getUsableSpace();

        String blocker = files.blocker(free).orElseThrow();

        assertTrue(blocker.contains("would leave less than 10% of the disk"), blocker);
    }

    @Test
    void blocker_missingParent_suggestsAdaptScript() {
        String blocker = filesIn(parent.resolve("not there/backups")).blocker(1).orElseThrow();

        assertTrue(blocker.contains("run '/usr/libexec/etcd-agent/etcd-agent-adapt"), blocker);
    }

    @Test
    void blocker_volumeNotMounted_blocksOnlyThatDirectoryUntilForgotten() throws Exception {
        Path bare = parent.resolve("bare");
        Path record = Files.writeString(parent.resolve("backup-volumes"), bare + "\t" + parent + "\n");

        String blocker = filesIn(bare).blocker(1).orElseThrow();

        assertTrue(blocker.contains("mount " + parent) && blocker.endsWith("rm " + record), blocker);
        assertFalse(Files.exists(bare));
        assertEquals(Optional.empty(), filesIn(parent.resolve("other")).blocker(1));
        Files.delete(record);
        assertEquals(Optional.empty(), filesIn(bare).blocker(1));
    }

    /** Creating the directory would fail or have no effect, so the operator must choose another path. */
    @Test
    void blocker_unusablePath_suggestsAnotherDirectory() throws Exception {
        Path file = Files.createFile(parent.resolve("file"));
        Path danglingLink = Files.createSymbolicLink(parent.resolve("link"), parent.resolve("missing"));
        // systemd hides a directory, such as /home, by mounting one without permissions over it.
        Path hidden = Files.createDirectory(parent.resolve("home"), PosixFilePermissions.asFileAttribute(Set.of()));

        for (Path path : List.of(file, file.resolve("backups"), danglingLink, hidden.resolve("etcd/backups"))) {
            String blocker = filesIn(path).blocker(1).orElseThrow();

            assertTrue(blocker.contains("ETCD_AGENT_BACKUP_DIR"), blocker);
            assertFalse(blocker.contains("install -d") || blocker.contains("Exception"), blocker);
        }
    }

    private BackupFiles filesIn(Path path) {
        return new BackupFiles(
                path,
                Volumes.ofBackups(parent),
                "host1",
                new Retention(2, HOUR.multipliedBy(3)),
                new ProcessLauncher(),
                new FakeTime(System::nanoTime, () -> now));
    }
}
