package io.etcdagent.datadir.wal;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import io.etcdagent.datadir.MemberFiles;
import io.etcdagent.datadir.testing.WalFiles;
import io.etcdagent.datadir.wal.WalSummary.Entries;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.NoSuchFileException;
import java.nio.file.Path;
import java.util.Arrays;
import java.util.List;
import java.util.Optional;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;

/** Summaries of logs that are damaged or unusual, and hard to get from a real etcd. */
final class WalSummaryTest {

    private static final int SOME_ZEROS = 4096;
    private static final String FIRST = "0000000000000000-0000000000000000.wal";

    @TempDir
    Path directory;

    @TempDir
    Path snapshots;

    private WalFiles wal = new WalFiles(Path.of(""));

    @BeforeEach
    void begin() {
        wal = new WalFiles(directory);
    }

    private WalSummary summary() throws IOException {
        return WalSummary.of(new MemberFiles(directory, snapshots), LockTable.ofKernel(), () -> {});
    }

    private static List<String> damage(WalSummary summary) {
        return summary.damage().stream()
                .map(damage -> damage.kind() + " " + damage.etcd())
                .toList();
    }

    private List<Long> entryIndexes() throws IOException {
        return WalFiles.readEntries(directory).stream()
                .map(WalFiles.EntryInfo::index)
                .toList();
    }

    @Test
    void anEntryReplacesThoseWithTheSameOrALaterIndex() throws IOException {
        wal.put(1, 1, "a").put(2, 1, "b").put(3, 1, "c").put(4, 1, "d");
        wal.put(3, 2, "C").state(2, 7, 3).put(4, 2, "D").put(5, 2, "e").put(4, 3, "x");
        wal.save(SOME_ZEROS);

        assertEquals(Optional.of(new Entries(1, 1, 4, 3)), summary().entries());
    }

    @Test
    void aLogOfSeveralSegmentsIsReadAsOne() throws IOException {
        for (int i = 1; i <= 30; i++) {
            wal.put(i, 1, "k" + i);
            if (i % 10 == 0 && i < 30) {
                wal.cut(i + 1);
            }
        }
        wal.state(1, WalFiles.MEMBER, 30).save(SOME_ZEROS);

        WalSummary summary = summary();
        assertEquals(List.of(), damage(summary));
        assertEquals(Optional.of(new Entries(1, 1, 30, 1)), summary.entries());
        assertTrue(summary.possible());
        assertEquals(Optional.of(new WalRecord.Metadata(WalFiles.MEMBER, WalFiles.CLUSTER)), summary.identity());
    }

    /** The line of /proc/locks for a segment that a running etcd has locked. */
    private static String heldByEtcd(Path segment) throws IOException {
        long device = (Long) Files.getAttribute(segment, "unix:dev");
        return "1: OFDLCK ADVISORY  WRITE -1 %02x:%02x:%s 0 EOF\n"
                .formatted(device >> 8 & 0xfff, device & 0xff, Files.getAttribute(segment, "unix:ino"));
    }

    /** That is so for a moment when etcd begins a new segment. */
    @Test
    void whereOnlyTheSegmentBeforeTheLastIsLockedAnEtcdRunsToo(@TempDir Path elsewhere) throws IOException {
        wal.put(1, 1, "a").save(0);
        String held = heldByEtcd(wal.file());
        wal.cut(2).put(2, 1, "b").save(SOME_ZEROS);

        assertTrue(ofRunningEtcd(elsewhere, held).running());
        assertFalse(summary().running());
    }

    private WalSummary ofRunningEtcd(Path elsewhere, String held) throws IOException {
        LockTable locks = new LockTable(Files.writeString(elsewhere.resolve("locks"), held));
        return WalSummary.of(new MemberFiles(directory, snapshots), locks, () -> {});
    }

    /** While etcd writes a record, some of its pages can be in the file and others not. */
    @Test
    void aRecordThatARunningEtcdIsWritingIsNoDamage(@TempDir Path elsewhere) throws IOException {
        wal.put(1, 1, "a").raw(2, entryOf(2, 9000));
        List<Integer> borders = wal.save(SOME_ZEROS);
        byte[] bytes = Files.readAllBytes(wal.file());
        Arrays.fill(bytes, 4096, bytes.length, (byte) 0);
        Files.write(wal.file(), bytes);

        WalSummary running = ofRunningEtcd(elsewhere, heldByEtcd(wal.file()));
        assertEquals(List.of(), damage(running));
        assertEquals(
                borders.get(borders.size() - 2).longValue(), running.endsAt().offset());
        assertEquals(List.of("CHECKSUM CUTS_OFF"), damage(summary()));
    }

    @Test
    void aSegmentThatIsMissingBetweenTwoIsNamed() throws IOException {
        wal.put(1, 1, "a").cutAndLose(2);
        wal.put(2, 1, "b").save(SOME_ZEROS);

        WalSummary summary = summary();
        assertEquals(List.of("SEGMENT_MISSING REFUSES"), damage(summary));
        assertFalse(summary.possible());
        assertEquals(1, summary.entries().orElseThrow().lastIndex());
        assertEquals(List.of(1L), entryIndexes());
    }

    @Test
    void aSegmentThatDoesNotGoOnWhereTheOneBeforeEndsIsNamed() throws IOException {
        wal.put(1, 1, "a").put(2, 1, "b");
        List<Integer> borders = wal.save(0);
        Path first = wal.file();
        wal.cut(3).put(3, 1, "c").save(SOME_ZEROS);
        Files.write(first, Arrays.copyOf(Files.readAllBytes(first), borders.get(borders.size() - 2)));

        WalSummary summary = summary();
        assertEquals(List.of("CHAIN REFUSES"), damage(summary));
        assertEquals(1, summary.entries().orElseThrow().lastIndex());
    }

    @Test
    void noEntryMayBeMissingUnlessASnapshotStandsForIt() throws IOException {
        wal.put(1, 1, "a").snapshot(4, 1).put(5, 1, "b").state(1, 0, 5).save(SOME_ZEROS);
        assertEquals(List.of("NO_START REFUSES"), damage(summary()));

        Files.write(snapshots.resolve(snapshot(4)), WalFiles.snapshotFile(4, 1));
        assertEquals(List.of(), damage(summary()));
        assertEquals(Optional.of(new Entries(5, 1, 5, 1)), summary().entries());
    }

    @Test
    void missingCommittedEntriesAreNamed() throws IOException {
        wal.put(1, 1, "a").state(1, 0, 9).save(SOME_ZEROS);
        assertEquals(List.of("COMMIT_BEYOND_END REFUSES"), damage(summary()));
    }

    /** The checksums then continue from the last one in the lost segment. */
    @Test
    void aLogThatDoesNotBeginAtItsBeginningNeedsASnapshot() throws IOException {
        wal.put(1, 1, "a").cut(2).put(2, 1, "b").snapshot(2, 1).state(1, 0, 2).save(SOME_ZEROS);
        Files.delete(directory.resolve(FIRST));
        assertEquals(List.of("NO_START REFUSES"), damage(summary()));
        Files.write(snapshots.resolve(snapshot(2)), new byte[9]);
        assertEquals(List.of("SNAPSHOT PASSES_OVER", "NO_START REFUSES"), damage(summary()));
        Files.write(snapshots.resolve(snapshot(2)), WalFiles.snapshotFile(2, 1));
        assertEquals(List.of(), damage(summary()));
    }

    private static String snapshot(int index) {
        return String.format("%016x-%016x.snap", 1, index);
    }

    @Test
    void etcdStartsFromTheNewestSnapshotThatIsWholeInTheLogAndCommitted() throws IOException {
        wal.put(1, 1, "a").put(2, 1, "b").put(3, 1, "c").put(4, 1, "d").put(5, 1, "e");
        wal.snapshot(1, 1)
                .snapshot(2, 1)
                .snapshot(3, 1)
                .snapshot(5, 1)
                .state(1, 0, 4)
                .save(SOME_ZEROS);
        for (int index = 1; index <= 5; index++) {
            Files.write(snapshots.resolve(snapshot(index)), WalFiles.snapshotFile(index, 1));
        }
        byte[] flipped = WalFiles.snapshotFile(3, 1);
        flipped[10_000] ^= 1;
        Files.write(snapshots.resolve(snapshot(3)), flipped);

        WalSummary summary = summary();
        assertEquals(Optional.of(snapshot(2)), summary.startSnapshot());
        assertEquals(List.of("SNAPSHOT PASSES_OVER"), damage(summary));
        assertTrue(summary.possible());
    }

    /** What seems to be missing may be in the part that was not read. */
    @Test
    void anUnreadableFileIsAnErrorAndNotDamage() throws IOException {
        wal.put(1, 1, "a").snapshot(1, 1).state(1, 0, 1).cut(2).put(2, 1, "b").save(SOME_ZEROS);
        Path snapshot = Files.createDirectory(snapshots.resolve(snapshot(1)));
        assertThrows(IOException.class, this::summary);
        Files.delete(snapshot);
        assertEquals(List.of(), damage(summary()));

        Files.delete(wal.file());
        Files.createSymbolicLink(wal.file(), directory.resolve("not-mounted"));
        assertThrows(IOException.class, this::summary);
    }

    @Test
    void recordsOfTwoMembersInOneLogAreNamed() throws IOException {
        wal.put(1, 1, "a").raw(1, new byte[] {8, 1, 16, 2}).put(2, 1, "b").save(SOME_ZEROS);
        assertEquals(List.of("METADATA REFUSES"), damage(summary()));
        assertEquals(List.of(1L), entryIndexes());
    }

    @Test
    void anUnknownRecordIsNamed() throws IOException {
        wal.put(1, 1, "a").raw(9, new byte[] {8, 1}).put(2, 1, "b").save(SOME_ZEROS);
        assertEquals(List.of("MALFORMED REFUSES"), damage(summary()));
    }

    @ParameterizedTest
    @ValueSource(booleans = {false, true})
    void requestsOfTheV2ApiAreRead(boolean wrapped) throws IOException {
        wal.v2Attributes(1, 1, 0xa, "{\"name\":\"one\"}", wrapped).save(SOME_ZEROS);
        assertEquals(List.of(1L), entryIndexes());
        assertEquals(0, WalWrites.read(directory, LockTable.ofKernel()).count(0, 1));
    }

    @Test
    void aRecordOfWhichASectorIsZeroIsATornEndOnlyInTheLastSegment() throws IOException {
        wal.put(1, 1, "a").entry(2, 1, new byte[0]).raw(2, entryOf(3, 2000));
        List<Integer> borders = wal.save(SOME_ZEROS);
        byte[] file = Files.readAllBytes(wal.file());
        int record = borders.get(borders.size() - 2);
        Arrays.fill(file, (record / 512 + 2) * 512, (record / 512 + 3) * 512, (byte) 0);
        Files.write(wal.file(), file);

        WalSummary torn = summary();
        assertEquals(List.of("CHECKSUM CUTS_OFF"), damage(torn));
        assertEquals(record, torn.endsAt().offset());
        assertTrue(torn.possible());

        Files.write(wal.file(), Arrays.copyOf(file, borders.get(borders.size() - 1)));
        Path next = directory.resolve("0000000000000001-0000000000000004.wal");
        Files.write(next, Files.readAllBytes(wal.file()));
        WalSummary damaged = summary();
        assertEquals(List.of("CHECKSUM REFUSES"), damage(damaged));
        assertFalse(damaged.possible());
    }

    /** An entry of ones, so that no sector of it is zero. */
    private static byte[] entryOf(int index, int length) {
        byte[] data = new byte[length + 9];
        Arrays.fill(data, (byte) 1);
        data[0] = 16;
        data[1] = 1;
        data[2] = 24;
        data[3] = (byte) index;
        data[4] = 42;
        data[5] = (byte) ((length & 0x7f) | 0x80);
        data[6] = (byte) (length >> 7);
        return Arrays.copyOf(data, length + 7);
    }

    @Test
    void whatComesAfterTheEndIsNamed() throws IOException {
        wal.put(1, 1, "a");
        wal.save(SOME_ZEROS);
        byte[] file = Files.readAllBytes(wal.file());
        file[file.length - 10] = 5;
        Files.write(wal.file(), file);
        WalSummary summary = summary();
        assertEquals(List.of("AFTER_END CUTS_OFF"), damage(summary));
        assertEquals(file.length - 10, summary.damage().get(0).offset());
    }

    @Test
    void aMissingLogIsAnError() {
        assertThrows(NoSuchFileException.class, () -> MemberFiles.of(directory.resolve("none"), Optional.empty()));
        assertThrows(NoSuchFileException.class, () -> MemberFiles.of(directory, Optional.empty()));
    }
}
