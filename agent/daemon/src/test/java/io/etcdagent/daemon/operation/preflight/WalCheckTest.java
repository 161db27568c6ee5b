package io.etcdagent.daemon.operation.preflight;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertTrue;

import io.etcdagent.daemon.cluster.view.ClusterView;
import io.etcdagent.daemon.etcd.settings.EtcdSettings;
import io.etcdagent.daemon.etcd.settings.LocalMember;
import io.etcdagent.daemon.operation.preflight.PreflightFinding.Kind;
import io.etcdagent.daemon.testing.ClusterFixture;
import io.etcdagent.daemon.testing.FakeTime;
import io.etcdagent.datadir.testing.WalWriter;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.StandardCopyOption;
import java.time.Duration;
import java.util.Arrays;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.concurrent.atomic.AtomicLong;
import java.util.function.LongSupplier;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;

class WalCheckTest {
    private static final ClusterView CLUSTER = ClusterFixture.of(3).committed(4).cluster();

    @TempDir
    private Path data;

    private Path first;
    private Path last;
    private List<Integer> offsets;

    @BeforeEach
    void writeTwoSegments() throws IOException {
        WalWriter wal = new WalWriter(
                Files.createDirectories(data.resolve("member/wal")),
                ClusterFixture.id(1).value(),
                ClusterFixture.CLUSTER_ID.value());
        first = wal.put(1, 1, "a").put(2, 1, "b").state(1, 0, 2).file();
        offsets = wal.cut(3).put(3, 1, "c").put(4, 1, "d").state(1, 0, 4).save(1024);
        last = wal.file();
    }

    private WalCheck newCheck(LongSupplier clock) {
        LocalMember member = new LocalMember(
                EtcdSettings.of(Map.of("data-dir", data.toString()), "in a test", Path.of("/")),
                Optional.empty(),
                Optional.empty(),
                Optional.empty(),
                Optional.empty(),
                Optional.empty());
        return new WalCheck(() -> Optional.of(member), new FakeTime(clock));
    }

    private void assertRefused(String cause) {
        PreflightFinding finding = newCheck(() -> 0).check(CLUSTER).orElseThrow();
        assertEquals(Kind.WAL_UNUSABLE, finding.kind());
        assertTrue(finding.message().contains(cause), finding.message());
    }

    @Test
    void check_intactWal_findsNothing() {
        assertEquals(Optional.empty(), newCheck(() -> 0).check(CLUSTER));
    }

    @Test
    void check_neededSegmentWasDeleted_refuses() throws IOException {
        Files.delete(first);

        assertRefused("no snapshot covers the earlier entries");
    }

    @Test
    void check_byteIsFlipped_refuses() throws IOException {
        byte[] bytes = Files.readAllBytes(last);
        bytes[offsets.get(offsets.size() - 3) - 9] ^= 1;
        Files.write(last, bytes);

        assertRefused(last.toString());
    }

    @Test
    void check_appliedEntriesAreZeroed_refuses() throws IOException {
        byte[] bytes = Files.readAllBytes(last);
        Arrays.fill(bytes, offsets.get(offsets.size() - 3), bytes.length, (byte) 0);
        Files.write(last, bytes);

        assertRefused("before writes that etcd has applied");
    }

    @Test
    void check_timeRunsOut_blocksNothing() {
        AtomicLong nanos = new AtomicLong();

        Optional<PreflightFinding> finding =
                newCheck(() -> nanos.addAndGet(10_000_000_000L)).check(CLUSTER);

        assertEquals(Optional.of(Kind.WAL_NOT_CHECKED), finding.map(PreflightFinding::kind));
    }

    @Test
    void findKnown_statusWasOfEarlierProcess_forgetsTheDamage() {
        WalCheck check = newCheck(() -> 0);
        assertTrue(check.check(ClusterFixture.of(3).committed(32).cluster()).isPresent());

        check.checkIfChanged(CLUSTER);

        assertEquals(Optional.empty(), check.findKnown(CLUSTER));
    }

    @Test
    void findKnown_segmentIsPutBack_forgetsTheDamage() throws IOException {
        WalCheck check = newCheck(() -> 0);
        Path aside = Files.move(first, data.resolve("aside"));
        Optional<PreflightFinding> finding = check.check(CLUSTER);
        assertTrue(finding.isPresent());
        assertEquals(finding, check.findKnown(CLUSTER));
        assertEquals(
                Optional.empty(),
                check.findKnown(ClusterFixture.of(3).unreachable(1).cluster()));

        Files.move(aside, first);
        // A file's time stamp may be too coarse to show the move.
        Files.createDirectory(data.resolve("member/snap"));
        check.checkIfChanged(CLUSTER);

        assertEquals(Optional.empty(), check.findKnown(CLUSTER));
    }

    @Test
    void check_repeated_skipsCompletedSegmentsUntilTheyAreOld() {
        // The clock is read once for each record.
        AtomicLong readings = new AtomicLong();
        AtomicLong nanos = new AtomicLong();
        WalCheck check = newCheck(() -> {
            readings.incrementAndGet();
            return nanos.get();
        });
        LongSupplier effort = () -> {
            readings.set(0);
            assertEquals(Optional.empty(), check.check(CLUSTER));
            return readings.get();
        };

        long whole = effort.getAsLong();
        assertTrue(effort.getAsLong() < whole);
        nanos.set(Duration.ofMinutes(6).toNanos());
        assertTrue(effort.getAsLong() >= whole);
    }

    @ParameterizedTest
    @ValueSource(strings = {"flip", "truncate", "delete", "flip in last"})
    void check_walIsDamagedAfterEarlierCheck_refuses(String damage) throws IOException {
        WalCheck check = newCheck(() -> 0);
        assertEquals(Optional.empty(), check.check(CLUSTER));

        Path file = damage.equals("flip in last") ? last : first;
        byte[] bytes = Files.readAllBytes(file);
        bytes[file.equals(last) ? offsets.get(offsets.size() - 3) - 9 : bytes.length / 2] ^= 1;
        if (damage.equals("delete")) {
            Files.delete(file);
        } else {
            // Another inode, because a file's time stamp may be too coarse to show a write.
            byte[] content = damage.equals("truncate") ? Arrays.copyOf(bytes, bytes.length / 2) : bytes;
            Files.move(Files.write(data.resolve("new"), content), file, StandardCopyOption.REPLACE_EXISTING);
        }

        assertEquals(Optional.of(Kind.WAL_UNUSABLE), check.check(CLUSTER).map(PreflightFinding::kind));
    }
}
