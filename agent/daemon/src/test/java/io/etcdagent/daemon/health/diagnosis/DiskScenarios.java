package io.etcdagent.daemon.health.diagnosis;

import static io.etcdagent.daemon.health.diagnosis.ExpectedOutcome.exits;
import static io.etcdagent.daemon.health.diagnosis.ExpectedOutcome.keepsRunning;
import static org.junit.jupiter.api.Assertions.assertThrows;

import io.etcdagent.daemon.etcd.client.EtcdException;
import io.etcdagent.daemon.health.diagnosis.FaultyCluster.ClusterKind;
import io.etcdagent.protocol.DiagnosisId;
import io.etcdagent.testkit.Await;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.nio.ByteOrder;
import java.nio.channels.FileChannel;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.StandardOpenOption;
import java.nio.file.attribute.PosixFilePermission;
import java.nio.file.attribute.PosixFilePermissions;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.List;
import java.util.Set;
import java.util.TreeMap;

/** Scenarios with lost, outdated, corrupt or unreadable data. */
final class DiskScenarios {

    private static final Duration TIMEOUT = Duration.ofSeconds(30);

    private static final int WRITE_COUNT = 200;

    private static final int WRITES_TO_FORCE_SNAPSHOT = 60;

    private static final int PAGE_SIZE = 4096;

    private static final String VALUE = "unique value: original";
    private static final String TAMPERED_VALUE = "unique value: tampered";

    private DiskScenarios() {}

    static List<FailureScenario> all() {
        return List.of(
                FailureScenario.of(
                        "rolled-back-disk",
                        DiskScenarios::rollBack,
                        exits(2, "tocommit\\(\\d+\\) is out of range \\[lastIndex\\([1-9]\\d*\\)\\]")
                                .diagnosedAsRecoverable(DiagnosisId.ROLLED_BACK)),
                FailureScenario.of(
                        "data-wiped-existing",
                        DiskScenarios::wipeAsExisting,
                        exits(2, "tocommit\\(\\d+\\) is out of range \\[lastIndex\\(0\\)\\]")
                                .diagnosedAsRecoverable(DiagnosisId.WIPED)),
                FailureScenario.of(
                        "data-wiped-new",
                        DiskScenarios::wipe,
                        exits(1, "has already been bootstrapped").diagnosedAsRecoverable(DiagnosisId.WIPED)),
                withoutMetadata("wal-emptied", segment -> Files.write(segment, new byte[0])),
                withoutMetadata("wal-zeroed", segment -> Files.write(segment, new byte[PAGE_SIZE])),
                withoutMetadata(
                        "wal-first-page-zeroed",
                        segment -> Files.write(segment, new byte[PAGE_SIZE], StandardOpenOption.WRITE)),
                withoutMetadata("wal-cut-in-metadata", DiskScenarios::truncateInMetadata),
                FailureScenario.of(
                        "wal-bit-flipped",
                        cluster ->
                                corruptSegment(cluster, segment -> flipBit(segment, lastIndexOf(segment, "/written/"))),
                        exits(1, "walpb: crc mismatch").diagnosedAsRecoverable(DiagnosisId.WAL_CORRUPT)),
                FailureScenario.of(
                        "wal-segment-missing",
                        DiskScenarios::removeFirstSegment,
                        exits(1, "(failed to open WAL|open wal error).*wal: file not found")
                                .diagnosedAsRecoverable(DiagnosisId.WAL_MISSING)),
                FailureScenario.of(
                        "database-missing",
                        ClusterKind.SNAPSHOTS,
                        DiskScenarios::deleteDatabase,
                        exits(2, "(failed to recover v3|recovering) backend from snapshot")
                                .diagnosedAsRecoverable(DiagnosisId.DATABASE_BEHIND_SNAPSHOT)),
                FailureScenario.of(
                        "database-overwritten",
                        DiskScenarios::overwriteDatabase,
                        exits(2, "(failed to|cannot) open database.*invalid database")
                                .diagnosedAsRecoverable(DiagnosisId.DATABASE_CORRUPT)),
                FailureScenario.of(
                        "database-truncated-revision",
                        DiskScenarios::shortenRevision,
                        exits(2, "slice bounds out of range")
                                .diagnosedWithoutLogAsRecoverable(DiagnosisId.DATABASE_CORRUPT)),
                FailureScenario.of(
                        "data-not-readable",
                        DiskScenarios::makeDataUnreadable,
                        exits(1, "failed to list data directory.*permission denied|error listing data dir")
                                .diagnosedAs(DiagnosisId.DATA_UNREADABLE)),
                FailureScenario.of(
                                "out-of-space",
                                DiskScenarios::exceedQuota,
                                keepsRunning("exceeded backend quota").diagnosedWithoutLogAs(DiagnosisId.NO_SPACE))
                        .asDestructive(),
                FailureScenario.of(
                        "corrupt-at-start",
                        ClusterKind.SNAPSHOTS,
                        DiskScenarios::tamperAndCheckAtStart,
                        exits(1, "checkInitialHashKV failed|found data inconsistency with peers")
                                .diagnosedAs(DiagnosisId.CORRUPT_AT_START)),
                FailureScenario.of(
                                "corrupt-alarm",
                                ClusterKind.SNAPSHOTS,
                                DiskScenarios::tamperAndAwaitAlarm,
                                keepsRunning("etcdserver: corrupt cluster").diagnosedWithoutLogAs(DiagnosisId.CORRUPT))
                        .asDestructive());
    }

    private static void rollBack(FaultyCluster cluster) throws EtcdException {
        FaultyMember member = cluster.faultyMember();
        Path original = member.copyData();
        acknowledgeWrites(cluster);
        member.backUpData();
        member.replaceData(original);
        member.start();
    }

    /**
     * Runs the member until it has acknowledged writes to the current leader. etcd panics on lost entries only if the
     * leader's match index for the member includes them. A leader that was elected while the member was down resends
     * the entries.
     */
    private static void acknowledgeWrites(FaultyCluster cluster) throws EtcdException {
        FaultyMember member = cluster.faultyMember();
        member.start();
        member.awaitHealthy();
        cluster.ensureFollower();
        cluster.write(WRITE_COUNT);
        cluster.awaitCaughtUp();
        member.stop();
    }

    private static void wipeAsExisting(FaultyCluster cluster) throws EtcdException {
        acknowledgeWrites(cluster);
        cluster.faultyMember().set("initial-cluster-state", "existing");
        wipe(cluster);
    }

    private static void wipe(FaultyCluster cluster) {
        cluster.faultyMember().backUpData();
        cluster.faultyMember().deleteData();
        cluster.faultyMember().start();
    }

    private interface FileMutation {
        void apply(Path file) throws IOException;
    }

    /** Without the WAL's metadata record, etcd takes 0 for its member ID, which Raft rejects. */
    private static FailureScenario withoutMetadata(String name, FileMutation mutation) {
        return FailureScenario.of(
                name,
                cluster -> corruptSegment(cluster, mutation),
                exits(2, "cannot use none as id").diagnosedAsRecoverable(DiagnosisId.WAL_CORRUPT));
    }

    /** The metadata follows a checksum record of 16 bytes. */
    private static void truncateInMetadata(Path segment) throws IOException {
        try (FileChannel channel = FileChannel.open(segment, StandardOpenOption.WRITE)) {
            channel.truncate(30);
        }
    }

    private static void corruptSegment(FaultyCluster cluster, FileMutation mutation) throws IOException {
        FaultyMember member = prepareWithWrites(cluster);
        List<Path> segments = member.segments();
        mutation.apply(segments.get(segments.size() - 1));
        member.start();
    }

    private static void overwriteDatabase(FaultyCluster cluster) throws IOException {
        FaultyMember member = prepareWithWrites(cluster);
        byte[] garbage = new byte[10 * PAGE_SIZE];
        Arrays.fill(garbage, (byte) 'x');
        Files.write(member.databaseFile(), garbage);
        member.start();
    }

    /** Truncates a key in the revision bucket. bbolt accepts the file, but etcd panics when it loads the revisions. */
    private static void shortenRevision(FaultyCluster cluster) throws IOException {
        FaultyMember member = prepareWithWrites(cluster);
        ByteBuffer file =
                ByteBuffer.wrap(Files.readAllBytes(member.databaseFile())).order(ByteOrder.LITTLE_ENDIAN);
        // Collect the last element of each leaf page by key. An element consists of flags, offset, key size and value
        // size.
        TreeMap<String, List<Integer>> lastElements = new TreeMap<>();
        for (int page = 2 * PAGE_SIZE; page < file.limit(); page += PAGE_SIZE) {
            boolean leaf = file.getShort(page + 8) == 2;
            int element = page + 16 * file.getShort(page + 10);
            if (leaf && file.getInt(element + 8) == 17 && file.get(element + file.getInt(element + 4)) == 0) {
                String key =
                        new String(file.array(), element + file.getInt(element + 4), 17, StandardCharsets.ISO_8859_1);
                lastElements.computeIfAbsent(key, ignored -> new ArrayList<>()).add(element);
            }
        }
        for (int element : lastElements.lastEntry().getValue()) {
            int offset = file.getInt(element + 4) + 12;
            file.putInt(element + 4, offset).putInt(element + 8, 5);
            file.put(element + offset, "alarm".getBytes(StandardCharsets.US_ASCII));
        }
        Files.write(member.databaseFile(), file.array());
        member.start();
    }

    /** Returns the stopped member after it has received some writes and its data has been backed up. */
    private static FaultyMember prepareWithWrites(FaultyCluster cluster) {
        FaultyMember member = cluster.faultyMember();
        member.start();
        member.awaitHealthy();
        cluster.write(WRITE_COUNT / 10);
        cluster.awaitCaughtUp();
        member.stop();
        member.backUpData();
        return member;
    }

    /** Renames the only segment, so that the WAL appears to start after the required entries. */
    private static void removeFirstSegment(FaultyCluster cluster) throws IOException {
        FaultyMember member = prepareWithWrites(cluster);
        Path segment = member.segments().get(0);
        Files.move(segment, segment.resolveSibling("0000000000000001-00000000000fffff.wal"));
        member.start();
    }

    private static void deleteDatabase(FaultyCluster cluster) throws IOException {
        FaultyMember member = prepareWithSnapshot(cluster);
        Files.delete(member.databaseFile());
        member.start();
    }

    /** Returns the stopped member after it has taken a snapshot and its data has been backed up. */
    private static FaultyMember prepareWithSnapshot(FaultyCluster cluster) {
        FaultyMember member = cluster.faultyMember();
        member.start();
        member.awaitHealthy();
        cluster.write(WRITES_TO_FORCE_SNAPSHOT);
        cluster.write("/tampered", VALUE);
        Await.until("the value is in the database file", TIMEOUT, () -> contains(member.databaseFile(), VALUE));
        Await.until("a snapshot is saved", TIMEOUT, () -> member.output().contains("saved snapshot"));
        member.stop();
        member.backUpData();
        return member;
    }

    private static void makeDataUnreadable(FaultyCluster cluster) throws IOException {
        FaultyMember member = cluster.faultyMember();
        Set<PosixFilePermission> original = Files.getPosixFilePermissions(member.dataDirectory());
        member.closeOnReset(() -> Files.setPosixFilePermissions(member.dataDirectory(), original));
        Files.setPosixFilePermissions(member.dataDirectory(), PosixFilePermissions.fromString("---------"));
        member.enforceFilePermissions();
        member.start();
    }

    private static void exceedQuota(FaultyCluster cluster) {
        cluster.faultyMember().set("quota-backend-bytes", Integer.toString(PAGE_SIZE));
        cluster.faultyMember().start();
        cluster.faultyMember().awaitHealthy();
        cluster.write("/over-quota", VALUE);
    }

    private static void tamperAndCheckAtStart(FaultyCluster cluster) throws IOException {
        cluster.faultyMember().set("experimental-initial-corrupt-check", "true");
        tamper(cluster);
    }

    private static void tamperAndAwaitAlarm(FaultyCluster cluster) throws IOException {
        tamper(cluster);
        Await.until(
                "the CORRUPT alarm is raised",
                TIMEOUT,
                () -> cluster.etcdctl().run("alarm", "list"),
                alarms -> alarms.contains("CORRUPT"));
        // Some versions log the corruption on this member only after a rejected write.
        assertThrows(AssertionError.class, () -> cluster.write("/rejected", ""));
    }

    private static void tamper(FaultyCluster cluster) throws IOException {
        FaultyMember member = prepareWithSnapshot(cluster);
        byte[] database = Files.readAllBytes(member.databaseFile());
        String text = new String(database, StandardCharsets.ISO_8859_1);
        Files.write(member.databaseFile(), text.replace(VALUE, TAMPERED_VALUE).getBytes(StandardCharsets.ISO_8859_1));
        member.start();
    }

    private static boolean contains(Path file, String text) throws IOException {
        return new String(Files.readAllBytes(file), StandardCharsets.ISO_8859_1).contains(text);
    }

    private static long lastIndexOf(Path file, String text) throws IOException {
        return new String(Files.readAllBytes(file), StandardCharsets.ISO_8859_1).lastIndexOf(text);
    }

    private static void flipBit(Path file, long position) throws IOException {
        try (FileChannel channel = FileChannel.open(file, StandardOpenOption.READ, StandardOpenOption.WRITE)) {
            ByteBuffer buffer = ByteBuffer.allocate(1);
            channel.read(buffer, position);
            channel.write(ByteBuffer.wrap(new byte[] {(byte) (buffer.get(0) ^ 1)}), position);
        }
    }
}
