package io.etcdagent.daemon.backup;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import io.etcdagent.daemon.backup.BackupFiles.Backup;
import io.etcdagent.daemon.backup.BackupFiles.Keep;
import io.etcdagent.daemon.data.SnapshotException;
import io.etcdagent.daemon.etcd.ClusterId;
import io.etcdagent.daemon.etcd.EtcdConnection;
import io.etcdagent.daemon.etcd.EtcdConnection.SnapshotReceiver;
import io.etcdagent.daemon.etcd.KvHash;
import io.etcdagent.daemon.etcd.Member;
import io.etcdagent.daemon.etcd.MemberId;
import io.etcdagent.daemon.etcd.MemberList;
import io.etcdagent.daemon.etcd.MemberStatus;
import io.etcdagent.daemon.testing.TestTime;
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
    private long compacted = -1;

    /** How often it was asked. */
    private int hashed;

    /** The member's database. */
    private byte[] database =
            new StoreWriter().member(MEMBER.hex()).put("a", "1").put("b", "2").write();

    /** The member's id. After a rebuild it is another one. */
    private MemberId id = MEMBER;

    @BeforeEach
    void open() {
        directory = parent.resolve("backups");
        files = new BackupFiles(
                directory, "host1", new Keep(2, HOUR.multipliedBy(3)), new TestTime(System::nanoTime, () -> now));
        assertTrue(files.obstacle(1).isEmpty());
    }

    /** A member that sends its database, and then the checksum. */
    private EtcdConnection member() {
        return (EtcdConnection) Proxy.newProxyInstance(
                EtcdConnection.class.getClassLoader(),
                new Class<?>[] {EtcdConnection.class},
                (proxy, method, arguments) -> switch (method.getName()) {
                    case "endpoint" -> URI.create("http://127.0.0.1:2379");
                    case "hashKv" -> {
                        hashed++;
                        yield new KvHash(4_000_000_001L, compacted, (Long) arguments[0]);
                    }
                    case "status" ->
                        new MemberStatus(new ClusterId(1), id, "3.5.9", id, false, 1, 1, 1, 1, 1, List.of());
                    case "members" ->
                        new MemberList(new ClusterId(1), List.of(new Member(id, "m1", List.of(), List.of(), false)));
                    case "snapshot" -> {
                        SnapshotReceiver to = (SnapshotReceiver) arguments[0];
                        to.accept(ByteBuffer.wrap(database), 0);
                        to.accept(
                                ByteBuffer.wrap(
                                        MessageDigest.getInstance("SHA-256").digest(database)),
                                0);
                        yield null;
                    }
                    default -> throw new UnsupportedOperationException(method.getName());
                });
    }

    private Backup take() throws SnapshotException {
        return files.take(member(), id, true);
    }

    private long entries() throws IOException {
        try (Stream<Path> all = Files.list(directory)) {
            return all.filter(file -> !file.equals(rehearsal())).count();
        }
    }

    private Path rehearsal() {
        return directory.resolve("rehearsal");
    }

    private List<String> names() throws IOException {
        return files.list().stream().map(Backup::name).toList();
    }

    @Test
    void aBackupIsNamedByItsTimeAndRevisionAndOnlyItsOwnerMayReadIt() throws Exception {
        Backup made = take();

        assertEquals("etcd-20261201T000000Z-r3.db", made.name());
        assertEquals("rw-------", PosixFilePermissions.toString(Files.getPosixFilePermissions(made.file())));
        assertEquals("rwx------", PosixFilePermissions.toString(Files.getPosixFilePermissions(directory)));
        assertEquals(database.length + 32, Files.size(made.file()));
        assertEquals(List.of(made), files.list());
        files.verify(made);
    }

    /** A cluster that is created again from the same settings has the same member IDs. */
    @Test
    void aBackupWithAHigherRevisionThanTheNewOneIsKeptAndReported() throws Exception {
        Backup real = take();
        database = new StoreWriter().member(MEMBER.hex()).put("a", "1").write();
        Backup made = real;
        for (int count = 0; count < 4; count++) {
            now = now.plus(HOUR.multipliedBy(10));
            made = take();
        }

        assertTrue(Files.exists(real.file()));
        assertEquals(3, files.list().size(), "the others rotate as usual");
        assertEquals(List.of(real), files.aheadOf(made));
    }

    /** The checksum matches what the member sent, so only reading the file shows the damage. */
    @Test
    void aDamagedDatabaseMakesNoBackupAndTakesNoneAway() throws Exception {
        Backup good = take();
        now = now.plus(HOUR.multipliedBy(10));
        for (int at = 3 * 4096; at < 3 * 4096 + 16; at++) {
            database[at] = (byte) ~database[at];
        }

        String refusal = assertThrows(SnapshotException.class, this::take).getMessage();

        assertTrue(refusal.startsWith("the snapshot of http://127.0.0.1:2379 is damaged and is not kept: "), refusal);
        assertEquals(List.of(good), files.list());
        files.dropUnfinished();
        assertEquals(1, entries());
    }

    @Test
    void anotherMembersDataIsNoBackup() {
        String refusal = assertThrows(SnapshotException.class, () -> files.take(member(), new MemberId(8), true))
                .getMessage();

        assertTrue(refusal.startsWith("member 7 answers at "), refusal);
    }

    @Test
    void whatIsNeitherAmongTheNewestNorYoungIsDeleted() throws Exception {
        for (int hour = 0; hour < 8; hour++) {
            take();
            now = now.plus(HOUR);
        }
        assertEquals(
                List.of(
                        "etcd-20261201T070000Z-r3.db",
                        "etcd-20261201T060000Z-r3.db",
                        "etcd-20261201T050000Z-r3.db",
                        "etcd-20261201T040000Z-r3.db"),
                names());

        now = now.plus(HOUR.multipliedBy(100));
        take();
        assertEquals(List.of("etcd-20261205T120000Z-r3.db", "etcd-20261201T070000Z-r3.db"), names());
    }

    @Test
    void nothingIsDeletedWhileWritesAreMissingFromTheCluster() throws Exception {
        for (int day = 0; day < 5; day++) {
            files.take(member(), MEMBER, false);
            now = now.plus(HOUR.multipliedBy(24));
        }

        assertEquals(5, names().size());
    }

    @Test
    void aBackupFromBeforeARebuildIsNeverDeleted() throws Exception {
        Backup before = take();
        id = new MemberId(8);
        database = new StoreWriter().member(id.hex()).put("a", "1").write();
        for (int day = 0; day < 4; day++) {
            now = now.plus(HOUR.multipliedBy(24));
            take();
        }

        assertEquals(List.of("etcd-20261205T000000Z-r2.db", "etcd-20261204T000000Z-r2.db", before.name()), names());
    }

    /** If the clock is set back by a year, the newest backup looks like the oldest. */
    @Test
    void aClockThatJumpsTakesNoNewBackupAway() throws Exception {
        take();
        now = now.plus(HOUR);
        take();
        now = now.minus(HOUR.multipliedBy(24 * 365));
        Backup newest = take();

        assertTrue(names().contains(newest.name()));
        assertEquals(3, names().size());
    }

    @Test
    void oneChangedByteIsFoundAndTheFileIsKeptUnderAnotherName() throws Exception {
        Backup made = take();
        try (RandomAccessFile file = new RandomAccessFile(made.file().toFile(), "rw")) {
            file.seek(file.length() - 5000);
            int before = file.read();
            file.seek(file.length() - 5000);
            file.write(before ^ 1);
        }

        String found =
                assertThrows(SnapshotException.class, () -> files.verify(made)).getMessage();

        assertTrue(found.contains(made.name() + ".damaged is damaged: "), found);
        assertFalse(Files.exists(made.file()));
        assertEquals(List.of(true), files.list().stream().map(Backup::damaged).toList());
    }

    @Test
    void whatAnAgentThatDiedHasLeftIsDeletedAndNothingElse() throws Exception {
        Backup made = take();
        Files.writeString(directory.resolve("unfinished-host1"), "half");
        Files.writeString(directory.resolve("unfinished-host1.part"), "half");
        Path ofAnother = Files.writeString(directory.resolve("unfinished-host2.part"), "half");

        files.dropUnfinished();

        assertTrue(Files.exists(made.file()) && Files.exists(ofAnother));
        assertEquals(2, entries());
    }

    @Test
    void onceAWeekARehearsalIsToldWhatToFindInTheNewestBackup() throws Exception {
        now = Instant.now();
        Backup first = take();
        String told = Files.readString(rehearsal());
        assertEquals(first.name() + " 3 4000000001\n", told);

        now = now.plus(HOUR.multipliedBy(24 * 6));
        take();
        assertEquals(told, Files.readString(rehearsal()));

        now = now.plus(HOUR.multipliedBy(25));
        Backup next = take();
        assertEquals(next.name() + " 3 4000000001\n", Files.readString(rehearsal()));
    }

    /** A member applies no writes while it hashes its keys. */
    @Test
    void aMemberWhoseHashWasOfNoUseIsAskedAgainADayLater() throws Exception {
        compacted = 2;
        take();
        now = now.plus(HOUR.multipliedBy(23));
        take();
        assertEquals(1, hashed);
        assertEquals("", Files.readString(rehearsal()), "the member has compacted what the backup still has");

        compacted = -1;
        now = now.plus(HOUR);
        Backup next = take();
        assertEquals(next.name() + " 3 4000000001\n", Files.readString(rehearsal()));
    }

    @Test
    void noBackupFillsTheDisk() throws Exception {
        long free = Files.getFileStore(directory).getUsableSpace();

        String obstacle = files.obstacle(free).orElseThrow();

        assertTrue(obstacle.contains("would leave less than a tenth of the disk"), obstacle);
    }

    @Test
    void aDirectoryThatCannotBeMadeIsToldWithTheRemedy() {
        BackupFiles nowhere = new BackupFiles(
                parent.resolve("not/there"), "host1", new Keep(1, HOUR), new TestTime(System::nanoTime));

        String obstacle = nowhere.obstacle(1).orElseThrow();

        assertTrue(obstacle.contains("cannot be used") && obstacle.contains("etcd-agent-adapt"), obstacle);
    }
}
