package io.etcdagent.daemon.backup;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import io.etcdagent.daemon.backup.BackupFiles.Backup;
import io.etcdagent.daemon.backup.BackupFiles.Retention;
import io.etcdagent.daemon.data.SnapshotException;
import io.etcdagent.daemon.etcd.ClusterId;
import io.etcdagent.daemon.etcd.EtcdConnection;
import io.etcdagent.daemon.etcd.EtcdConnection.SnapshotReceiver;
import io.etcdagent.daemon.etcd.KvHash;
import io.etcdagent.daemon.etcd.Member;
import io.etcdagent.daemon.etcd.MemberId;
import io.etcdagent.daemon.etcd.MemberList;
import io.etcdagent.daemon.etcd.MemberStatus;
import io.etcdagent.daemon.testing.FakeTime;
import io.etcdagent.datadir.testing.StoreWriter;
import java.io.IOException;
import java.io.RandomAccessFile;
import java.lang.reflect.Proxy;
import java.net.URI;
import java.nio.ByteBuffer;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.attribute.PosixFilePermissions;
import java.security.MessageDigest;
import java.time.Duration;
import java.time.Instant;
import java.util.List;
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

    /** The revision up to which the member has compacted its history when it is asked for its hash. */
    private long compactRevision = -1;

    /** How often it was asked. */
    private int hashCalls;

    /** The member's database. */
    private byte[] database =
            new StoreWriter().member(MEMBER.hex()).put("a", "1").put("b", "2").write();

    /** The member's id. After a rebuild it is another one. */
    private MemberId memberId = MEMBER;

    @BeforeEach
    void setUp() {
        directory = parent.resolve("backups");
        files = new BackupFiles(
                directory, "host1", new Retention(2, HOUR.multipliedBy(3)), new FakeTime(System::nanoTime, () -> now));
        assertTrue(files.blocker(1).isEmpty());
    }

    /** A member that sends its database, and then the checksum. */
    private EtcdConnection fakeMember() {
        return (EtcdConnection) Proxy.newProxyInstance(
                EtcdConnection.class.getClassLoader(),
                new Class<?>[] {EtcdConnection.class},
                (proxy, method, arguments) -> switch (method.getName()) {
                    case "endpoint" -> URI.create("http://127.0.0.1:2379");
                    case "hashKv" -> {
                        hashCalls++;
                        yield new KvHash(4_000_000_001L, compactRevision, (Long) arguments[0]);
                    }
                    case "status" ->
                        new MemberStatus(
                                new ClusterId(1), memberId, "3.5.9", memberId, false, 1, 1, 1, 1, 1, List.of());
                    case "members" ->
                        new MemberList(
                                new ClusterId(1), List.of(new Member(memberId, "m1", List.of(), List.of(), false)));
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
        return files.create(fakeMember(), memberId, true);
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
    void aBackupIsNamedByItsTimeAndRevisionAndOnlyItsOwnerMayReadIt() throws Exception {
        Backup backup = createBackup();

        assertEquals("etcd-20261201T000000Z-r3.db", backup.name());
        assertEquals("rw-------", PosixFilePermissions.toString(Files.getPosixFilePermissions(backup.file())));
        assertEquals("rwx------", PosixFilePermissions.toString(Files.getPosixFilePermissions(directory)));
        assertEquals(database.length + 32, Files.size(backup.file()));
        assertEquals(List.of(backup), files.list());
        files.verify(backup);
    }

    /** A cluster that is created again from the same settings has the same member IDs. */
    @Test
    void aBackupWithAHigherRevisionThanTheNewOneIsKeptAndReported() throws Exception {
        Backup original = createBackup();
        database = new StoreWriter().member(MEMBER.hex()).put("a", "1").write();
        Backup backup = original;
        for (int count = 0; count < 4; count++) {
            now = now.plus(HOUR.multipliedBy(10));
            backup = createBackup();
        }

        assertTrue(Files.exists(original.file()));
        assertEquals(3, files.list().size(), "the others rotate as usual");
        assertEquals(List.of(original), files.findHigherRevisions(backup));
    }

    /** The checksum matches what the member sent, so only reading the file shows the damage. */
    @Test
    void aDamagedDatabaseMakesNoBackupAndTakesNoneAway() throws Exception {
        Backup good = createBackup();
        now = now.plus(HOUR.multipliedBy(10));
        for (int offset = 3 * 4096; offset < 3 * 4096 + 16; offset++) {
            database[offset] = (byte) ~database[offset];
        }

        String message =
                assertThrows(SnapshotException.class, this::createBackup).getMessage();

        assertTrue(message.startsWith("the snapshot of http://127.0.0.1:2379 is damaged and is not kept: "), message);
        assertEquals(List.of(good), files.list());
        files.deleteTempFiles();
        assertEquals(1, countFiles());
    }

    @Test
    void anotherMembersDataIsNoBackup() {
        String message = assertThrows(SnapshotException.class, () -> files.create(fakeMember(), new MemberId(8), true))
                .getMessage();

        assertTrue(message.startsWith("member 7 answers at "), message);
    }

    @Test
    void whatIsNeitherAmongTheNewestNorYoungIsDeleted() throws Exception {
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
    void nothingIsDeletedWhileWritesAreMissingFromTheCluster() throws Exception {
        for (int day = 0; day < 5; day++) {
            files.create(fakeMember(), MEMBER, false);
            now = now.plus(HOUR.multipliedBy(24));
        }

        assertEquals(5, backupNames().size());
    }

    @Test
    void aBackupFromBeforeARebuildIsNeverDeleted() throws Exception {
        Backup before = createBackup();
        memberId = new MemberId(8);
        database = new StoreWriter().member(memberId.hex()).put("a", "1").write();
        for (int day = 0; day < 4; day++) {
            now = now.plus(HOUR.multipliedBy(24));
            createBackup();
        }

        assertEquals(
                List.of("etcd-20261205T000000Z-r2.db", "etcd-20261204T000000Z-r2.db", before.name()), backupNames());
    }

    /** If the clock is set back by a year, the newest backup looks like the oldest. */
    @Test
    void aClockThatJumpsTakesNoNewBackupAway() throws Exception {
        createBackup();
        now = now.plus(HOUR);
        createBackup();
        now = now.minus(HOUR.multipliedBy(24 * 365));
        Backup latest = createBackup();

        assertTrue(backupNames().contains(latest.name()));
        assertEquals(3, backupNames().size());
    }

    @Test
    void oneChangedByteIsFoundAndTheFileIsKeptUnderAnotherName() throws Exception {
        Backup backup = createBackup();
        try (RandomAccessFile file = new RandomAccessFile(backup.file().toFile(), "rw")) {
            file.seek(file.length() - 5000);
            int before = file.read();
            file.seek(file.length() - 5000);
            file.write(before ^ 1);
        }

        String message = assertThrows(SnapshotException.class, () -> files.verify(backup))
                .getMessage();

        assertTrue(message.contains(backup.name() + ".damaged is damaged: "), message);
        assertFalse(Files.exists(backup.file()));
        assertEquals(List.of(true), files.list().stream().map(Backup::corrupt).toList());
    }

    @Test
    void whatAnAgentThatDiedHasLeftIsDeletedAndNothingElse() throws Exception {
        Backup backup = createBackup();
        Files.writeString(directory.resolve("unfinished-host1"), "half");
        Files.writeString(directory.resolve("unfinished-host1.part"), "half");
        Path otherHostFile = Files.writeString(directory.resolve("unfinished-host2.part"), "half");

        files.deleteTempFiles();

        assertTrue(Files.exists(backup.file()) && Files.exists(otherHostFile));
        assertEquals(2, countFiles());
    }

    @Test
    void onceAWeekARehearsalIsToldWhatToFindInTheNewestBackup() throws Exception {
        now = Instant.now();
        Backup first = createBackup();
        String request = Files.readString(rehearsalFile());
        assertEquals(first.name() + " 3 4000000001\n", request);

        now = now.plus(HOUR.multipliedBy(24 * 6));
        createBackup();
        assertEquals(request, Files.readString(rehearsalFile()));

        now = now.plus(HOUR.multipliedBy(25));
        Backup next = createBackup();
        assertEquals(next.name() + " 3 4000000001\n", Files.readString(rehearsalFile()));
    }

    /** A member applies no writes while it hashes its keys. */
    @Test
    void aMemberWhoseHashWasOfNoUseIsAskedAgainADayLater() throws Exception {
        compactRevision = 2;
        createBackup();
        now = now.plus(HOUR.multipliedBy(23));
        createBackup();
        assertEquals(1, hashCalls);
        assertEquals("", Files.readString(rehearsalFile()), "the member has compacted what the backup still has");

        compactRevision = -1;
        now = now.plus(HOUR);
        Backup next = createBackup();
        assertEquals(next.name() + " 3 4000000001\n", Files.readString(rehearsalFile()));
    }

    @Test
    void noBackupFillsTheDisk() throws Exception {
        long free = Files.getFileStore(directory).getUsableSpace();

        String blocker = files.blocker(free).orElseThrow();

        assertTrue(blocker.contains("would leave less than a tenth of the disk"), blocker);
    }

    @Test
    void aDirectoryThatCannotBeMadeIsToldWithTheRemedy() {
        BackupFiles missingParent = new BackupFiles(
                parent.resolve("not/there"), "host1", new Retention(1, HOUR), new FakeTime(System::nanoTime));

        String blocker = missingParent.blocker(1).orElseThrow();

        assertTrue(blocker.contains("cannot be used") && blocker.contains("etcd-agent-adapt"), blocker);
    }
}
