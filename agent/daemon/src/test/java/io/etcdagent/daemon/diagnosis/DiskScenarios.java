package io.etcdagent.daemon.diagnosis;

import static io.etcdagent.daemon.diagnosis.ExpectedOutcome.exits;
import static io.etcdagent.daemon.diagnosis.ExpectedOutcome.keepsRunning;
import static org.junit.jupiter.api.Assertions.assertThrows;

import io.etcdagent.daemon.diagnosis.FaultyCluster.ClusterKind;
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

/** Data that is lost, outdated, damaged or unreadable. */
final class DiskScenarios {

    private static final Duration TIMEOUT = Duration.ofSeconds(30);

    private static final int WRITE_COUNT = 200;

    /** More than are written between two snapshots. */
    private static final int WRITES_TO_FORCE_SNAPSHOT = 60;

    private static final int PAGE_SIZE = 4096;

    private static final String VALUE = "a value that is only here";
    private static final String TAMPERED_VALUE = "a value that was forged..";

    private DiskScenarios() {}

    static List<FailureScenario> all() {
        return List.of(
                FailureScenario.of(
                        "rolled-back-disk",
                        DiskScenarios::rollBack,
                        exits(2, "tocommit\\(\\d+\\) is out of range \\[lastIndex\\([1-9]\\d*\\)\\]")
                                .diagnosedAsRecoverable("rolled-back")),
                FailureScenario.of(
                        "data-wiped-existing",
                        DiskScenarios::wipeAsExisting,
                        exits(2, "tocommit\\(\\d+\\) is out of range \\[lastIndex\\(0\\)\\]")
                                .diagnosedAsRecoverable("wiped")),
                FailureScenario.of(
                        "data-wiped-new",
                        DiskScenarios::wipe,
                        exits(1, "has already been bootstrapped").diagnosedAsRecoverable("wiped")),
                FailureScenario.of(
                        "wal-emptied",
                        cluster -> corruptSegment(cluster, segment -> Files.write(segment, new byte[0])),
                        exits(2, "cannot use none as id").diagnosedAsRecoverable("wal-inconsistent")),
                FailureScenario.of(
                        "wal-bit-flipped",
                        cluster ->
                                corruptSegment(cluster, segment -> flipBit(segment, lastIndexOf(segment, "/written/"))),
                        exits(1, "walpb: crc mismatch").diagnosedAsRecoverable("wal-corrupt")),
                FailureScenario.of(
                        "wal-segment-missing",
                        DiskScenarios::removeFirstSegment,
                        exits(1, "(failed to open WAL|open wal error).*wal: file not found")
                                .diagnosedAsRecoverable("wal-missing")),
                FailureScenario.of(
                        "backend-missing",
                        ClusterKind.SNAPSHOTS,
                        DiskScenarios::deleteDatabase,
                        exits(2, "(failed to recover v3|recovering) backend from snapshot")
                                .diagnosedAsRecoverable("database-behind-snapshot")),
                FailureScenario.of(
                        "backend-no-database",
                        DiskScenarios::overwriteDatabase,
                        exits(2, "(failed to|cannot) open database.*invalid database")
                                .diagnosedAsRecoverable("database-corrupt")),
                FailureScenario.of(
                        "backend-key-no-revision",
                        DiskScenarios::shortenRevision,
                        exits(2, "slice bounds out of range").diagnosedWithoutLogAsRecoverable("database-corrupt")),
                FailureScenario.of(
                        "data-not-readable",
                        DiskScenarios::makeDataUnreadable,
                        exits(1, "failed to list data directory.*permission denied|error listing data dir")
                                .diagnosedAs("data-unreadable")),
                FailureScenario.of(
                                "out-of-space",
                                DiskScenarios::exceedQuota,
                                keepsRunning("exceeded backend quota").diagnosedWithoutLogAs("no-space"))
                        .asDestructive(),
                FailureScenario.of(
                        "corrupt-at-start",
                        ClusterKind.SNAPSHOTS,
                        DiskScenarios::tamperAndCheckAtStart,
                        exits(1, "checkInitialHashKV failed|found data inconsistency with peers")
                                .diagnosedAs("corrupt-at-start")),
                FailureScenario.of(
                                "corrupt-alarm",
                                ClusterKind.SNAPSHOTS,
                                DiskScenarios::tamperAndAwaitAlarm,
                                keepsRunning("etcdserver: corrupt cluster").diagnosedWithoutLogAs("corrupt"))
                        .asDestructive());
    }

    private static void rollBack(FaultyCluster cluster) {
        FaultyMember member = cluster.faultyMember();
        Path original = member.copyData();
        member.start();
        member.awaitHealthy();
        cluster.write(WRITE_COUNT);
        cluster.awaitCaughtUp();
        member.stop();
        member.backUpData();
        member.replaceData(original);
        member.start();
    }

    private static void wipeAsExisting(FaultyCluster cluster) {
        cluster.faultyMember().set("initial-cluster-state", "existing");
        wipe(cluster);
    }

    private static void wipe(FaultyCluster cluster) {
        cluster.faultyMember().backUpData();
        cluster.faultyMember().deleteData();
        cluster.faultyMember().start();
    }

    /** What is done to a file. */
    private interface FileMutation {
        void apply(Path file) throws IOException;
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

    /** Shortens a key in the bucket of revisions. bbolt does not notice that, but etcd panics when it loads them. */
    private static void shortenRevision(FaultyCluster cluster) throws IOException {
        FaultyMember member = prepareWithWrites(cluster);
        ByteBuffer file =
                ByteBuffer.wrap(Files.readAllBytes(member.databaseFile())).order(ByteOrder.LITTLE_ENDIAN);
        // The elements of the last keys in all leaves, by key. An element is: flags, offset, key size, value size.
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

    /** The member, which is down. Its log has writes that the cluster has committed, and its data is kept. */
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

    /** The rest of the log begins after the entries that are needed. */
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

    /** The member, which is down. It has a snapshot that was taken after many writes, and its data is kept. */
    private static FaultyMember prepareWithSnapshot(FaultyCluster cluster) {
        FaultyMember member = cluster.faultyMember();
        member.start();
        member.awaitHealthy();
        cluster.write(WRITES_TO_FORCE_SNAPSHOT);
        cluster.write("/forged", VALUE);
        Await.until("the member has it", TIMEOUT, () -> contains(member.databaseFile(), VALUE));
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
        cluster.write("/too-much", VALUE);
    }

    private static void tamperAndCheckAtStart(FaultyCluster cluster) throws IOException {
        cluster.faultyMember().set("experimental-initial-corrupt-check", "true");
        tamper(cluster);
    }

    private static void tamperAndAwaitAlarm(FaultyCluster cluster) throws IOException {
        tamper(cluster);
        Await.until(
                "the leader has compared",
                TIMEOUT,
                () -> cluster.etcdctl().run("alarm", "list"),
                alarms -> alarms.contains("CORRUPT"));
        // Only a rejected write makes every version mention this in the log of this member.
        assertThrows(AssertionError.class, () -> cluster.write("/refused", ""));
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
