package io.etcdagent.daemon.diagnosis;

import static io.etcdagent.daemon.diagnosis.Outcome.ends;
import static io.etcdagent.daemon.diagnosis.Outcome.runs;
import static org.junit.jupiter.api.Assertions.assertThrows;

import io.etcdagent.daemon.diagnosis.BreakableCluster.Kind;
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
final class DiskProvocations {

    private static final Duration SOON = Duration.ofSeconds(30);

    private static final int SOME_HUNDRED = 200;

    /** More than are written between two snapshots. */
    private static final int MORE_THAN_A_SNAPSHOT = 60;

    private static final int PAGE = 4096;

    private static final String VALUE = "a value that is only here";
    private static final String FORGED = "a value that was forged..";

    private DiskProvocations() {}

    static List<Provocation> all() {
        return List.of(
                Provocation.of(
                        "rolled-back-disk",
                        DiskProvocations::rollBack,
                        ends(2, "tocommit\\(\\d+\\) is out of range \\[lastIndex\\([1-9]\\d*\\)\\]")
                                .isMended("rolled-back")),
                Provocation.of(
                        "data-wiped-existing",
                        DiskProvocations::wipeAsExisting,
                        ends(2, "tocommit\\(\\d+\\) is out of range \\[lastIndex\\(0\\)\\]")
                                .isMended("wiped")),
                Provocation.of(
                        "data-wiped-new",
                        DiskProvocations::wipe,
                        ends(1, "has already been bootstrapped").isMended("wiped")),
                Provocation.of(
                        "wal-emptied",
                        cluster -> spoilSegment(cluster, segment -> Files.write(segment, new byte[0])),
                        ends(2, "cannot use none as id").isMended("wal-inconsistent")),
                Provocation.of(
                        "wal-bit-flipped",
                        cluster -> spoilSegment(cluster, segment -> flipBit(segment, lastOf(segment, "/written/"))),
                        ends(1, "walpb: crc mismatch").isMended("wal-corrupt")),
                Provocation.of(
                        "wal-segment-missing",
                        DiskProvocations::loseFirstSegment,
                        ends(1, "(failed to open WAL|open wal error).*wal: file not found")
                                .isMended("wal-missing")),
                Provocation.of(
                        "backend-missing",
                        Kind.SNAPSHOTS,
                        DiskProvocations::loseBackend,
                        ends(2, "(failed to recover v3|recovering) backend from snapshot")
                                .isMended("database-behind-snapshot")),
                Provocation.of(
                        "backend-no-database",
                        DiskProvocations::overwriteBackend,
                        ends(2, "(failed to|cannot) open database.*invalid database")
                                .isMended("database-corrupt")),
                Provocation.of(
                        "backend-key-no-revision",
                        DiskProvocations::shortenRevision,
                        ends(2, "slice bounds out of range").isMendedWithoutLine("database-corrupt")),
                Provocation.of(
                        "data-not-readable",
                        DiskProvocations::forbidReading,
                        ends(1, "failed to list data directory.*permission denied|error listing data dir")
                                .means("data-unreadable")),
                Provocation.of(
                                "out-of-space",
                                DiskProvocations::exceedQuota,
                                runs("exceeded backend quota").meansElsewhere("no-space"))
                        .spoiling(),
                Provocation.of(
                        "corrupt-at-start",
                        Kind.SNAPSHOTS,
                        DiskProvocations::forgeAndCheckAtStart,
                        ends(1, "checkInitialHashKV failed|found data inconsistency with peers")
                                .means("corrupt-at-start")),
                Provocation.of(
                                "corrupt-alarm",
                                Kind.SNAPSHOTS,
                                DiskProvocations::forgeAndHaveItCompared,
                                runs("etcdserver: corrupt cluster").meansElsewhere("corrupt"))
                        .spoiling());
    }

    private static void rollBack(BreakableCluster cluster) {
        BrokenMember member = cluster.broken();
        Path before = member.copyOfData();
        member.start();
        member.awaitHealthy();
        cluster.write(SOME_HUNDRED);
        cluster.awaitCaughtUp();
        member.stop();
        member.keepData();
        member.replaceData(before);
        member.start();
    }

    private static void wipeAsExisting(BreakableCluster cluster) {
        cluster.broken().set("initial-cluster-state", "existing");
        wipe(cluster);
    }

    private static void wipe(BreakableCluster cluster) {
        cluster.broken().keepData();
        cluster.broken().deleteData();
        cluster.broken().start();
    }

    /** What is done to a file. */
    private interface Damage {
        void to(Path file) throws IOException;
    }

    private static void spoilSegment(BreakableCluster cluster, Damage damage) throws IOException {
        BrokenMember member = withFreshWrites(cluster);
        List<Path> segments = member.segments();
        damage.to(segments.get(segments.size() - 1));
        member.start();
    }

    private static void overwriteBackend(BreakableCluster cluster) throws IOException {
        BrokenMember member = withFreshWrites(cluster);
        byte[] nonsense = new byte[10 * PAGE];
        Arrays.fill(nonsense, (byte) 'x');
        Files.write(member.backend(), nonsense);
        member.start();
    }

    /** Shortens a key in the bucket of revisions. bbolt does not notice that, but etcd panics when it loads them. */
    private static void shortenRevision(BreakableCluster cluster) throws IOException {
        BrokenMember member = withFreshWrites(cluster);
        ByteBuffer file = ByteBuffer.wrap(Files.readAllBytes(member.backend())).order(ByteOrder.LITTLE_ENDIAN);
        // The elements of the last keys in all leaves, by key. An element is: flags, offset, key size, value size.
        TreeMap<String, List<Integer>> lastElements = new TreeMap<>();
        for (int page = 2 * PAGE; page < file.limit(); page += PAGE) {
            boolean leaf = file.getShort(page + 8) == 2;
            int element = page + 16 * file.getShort(page + 10);
            if (leaf && file.getInt(element + 8) == 17 && file.get(element + file.getInt(element + 4)) == 0) {
                String key =
                        new String(file.array(), element + file.getInt(element + 4), 17, StandardCharsets.ISO_8859_1);
                lastElements.computeIfAbsent(key, any -> new ArrayList<>()).add(element);
            }
        }
        for (int element : lastElements.lastEntry().getValue()) {
            int offset = file.getInt(element + 4) + 12;
            file.putInt(element + 4, offset).putInt(element + 8, 5);
            file.put(element + offset, "alarm".getBytes(StandardCharsets.US_ASCII));
        }
        Files.write(member.backend(), file.array());
        member.start();
    }

    /** The member, which is down. Its log has writes that the cluster has committed, and its data is kept. */
    private static BrokenMember withFreshWrites(BreakableCluster cluster) {
        BrokenMember member = cluster.broken();
        member.start();
        member.awaitHealthy();
        cluster.write(SOME_HUNDRED / 10);
        cluster.awaitCaughtUp();
        member.stop();
        member.keepData();
        return member;
    }

    /** The rest of the log begins after the entries that are needed. */
    private static void loseFirstSegment(BreakableCluster cluster) throws IOException {
        BrokenMember member = withFreshWrites(cluster);
        Path only = member.segments().get(0);
        Files.move(only, only.resolveSibling("0000000000000001-00000000000fffff.wal"));
        member.start();
    }

    private static void loseBackend(BreakableCluster cluster) throws IOException {
        BrokenMember member = withSnapshot(cluster);
        Files.delete(member.backend());
        member.start();
    }

    /** The member, which is down. It has a snapshot that was taken after many writes, and its data is kept. */
    private static BrokenMember withSnapshot(BreakableCluster cluster) {
        BrokenMember member = cluster.broken();
        member.start();
        member.awaitHealthy();
        cluster.write(MORE_THAN_A_SNAPSHOT);
        cluster.write("/forged", VALUE);
        Await.until("the member has it", SOON, () -> contains(member.backend(), VALUE));
        Await.until("a snapshot is saved", SOON, () -> member.printed().contains("saved snapshot"));
        member.stop();
        member.keepData();
        return member;
    }

    private static void forbidReading(BreakableCluster cluster) throws IOException {
        BrokenMember member = cluster.broken();
        Set<PosixFilePermission> before = Files.getPosixFilePermissions(member.data());
        member.putInTheWay(() -> Files.setPosixFilePermissions(member.data(), before));
        Files.setPosixFilePermissions(member.data(), PosixFilePermissions.fromString("---------"));
        member.takeRightToReadAll();
        member.start();
    }

    private static void exceedQuota(BreakableCluster cluster) {
        cluster.broken().set("quota-backend-bytes", Integer.toString(PAGE));
        cluster.broken().start();
        cluster.broken().awaitHealthy();
        cluster.write("/too-much", VALUE);
    }

    private static void forgeAndCheckAtStart(BreakableCluster cluster) throws IOException {
        cluster.broken().set("experimental-initial-corrupt-check", "true");
        forge(cluster);
    }

    private static void forgeAndHaveItCompared(BreakableCluster cluster) throws IOException {
        forge(cluster);
        Await.until(
                "the leader has compared",
                SOON,
                () -> cluster.etcdctl().run("alarm", "list"),
                alarms -> alarms.contains("CORRUPT"));
        // Only a rejected write makes every version mention this in the log of this member.
        assertThrows(AssertionError.class, () -> cluster.write("/refused", ""));
    }

    private static void forge(BreakableCluster cluster) throws IOException {
        BrokenMember member = withSnapshot(cluster);
        byte[] backend = Files.readAllBytes(member.backend());
        String text = new String(backend, StandardCharsets.ISO_8859_1);
        Files.write(member.backend(), text.replace(VALUE, FORGED).getBytes(StandardCharsets.ISO_8859_1));
        member.start();
    }

    private static boolean contains(Path file, String text) throws IOException {
        return new String(Files.readAllBytes(file), StandardCharsets.ISO_8859_1).contains(text);
    }

    private static long lastOf(Path file, String text) throws IOException {
        return new String(Files.readAllBytes(file), StandardCharsets.ISO_8859_1).lastIndexOf(text);
    }

    private static void flipBit(Path file, long at) throws IOException {
        try (FileChannel channel = FileChannel.open(file, StandardOpenOption.READ, StandardOpenOption.WRITE)) {
            ByteBuffer one = ByteBuffer.allocate(1);
            channel.read(one, at);
            channel.write(ByteBuffer.wrap(new byte[] {(byte) (one.get(0) ^ 1)}), at);
        }
    }
}
