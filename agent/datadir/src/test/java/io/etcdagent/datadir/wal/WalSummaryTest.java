package io.etcdagent.datadir.wal;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import io.etcdagent.datadir.MemberFiles;
import io.etcdagent.datadir.testing.WalWriter;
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

/** Covers corrupt and unusual WALs that are hard to obtain from a real etcd. */
final class WalSummaryTest {

    private static final int PADDING_BYTES = 4096;
    private static final String FIRST_SEGMENT = "0000000000000000-0000000000000000.wal";

    @TempDir
    Path directory;

    @TempDir
    Path snapshots;

    private WalWriter wal;

    @BeforeEach
    void setUp() {
        wal = new WalWriter(directory);
    }

    private WalSummary summary() throws IOException {
        return WalSummary.of(new MemberFiles(directory, snapshots), LockTable.system(), () -> {});
    }

    private static List<String> corruptions(WalSummary summary) {
        return summary.corruptions().stream()
                .map(corruption -> corruption.kind() + " " + corruption.etcdAction())
                .toList();
    }

    private List<Long> entryIndexes() throws IOException {
        return WalWriter.readEntries(directory).stream()
                .map(WalWriter.EntryInfo::index)
                .toList();
    }

    @Test
    void summary_rewrittenIndex_replacesLaterEntries() throws IOException {
        wal.put(1, 1, "a").put(2, 1, "b").put(3, 1, "c").put(4, 1, "d");
        wal.put(3, 2, "C").state(2, 7, 3).put(4, 2, "D").put(5, 2, "e").put(4, 3, "x");
        wal.save(PADDING_BYTES);

        assertEquals(Optional.of(new Entries(1, 1, 4, 3)), summary().entries());
    }

    @Test
    void summary_multipleSegments_spansAllOfThem() throws IOException {
        for (int i = 1; i <= 30; i++) {
            wal.put(i, 1, "k" + i);
            if (i % 10 == 0 && i < 30) {
                wal.cut(i + 1);
            }
        }
        wal.state(1, WalWriter.MEMBER, 30).save(PADDING_BYTES);

        WalSummary summary = summary();
        assertEquals(List.of(), corruptions(summary));
        assertEquals(Optional.of(new Entries(1, 1, 30, 1)), summary.entries());
        assertTrue(summary.startable());
        assertEquals(Optional.of(new WalRecord.Metadata(WalWriter.MEMBER, WalWriter.CLUSTER)), summary.identity());
    }

    /** Returns the /proc/locks line for a segment locked by etcd. */
    private static String lockLine(Path segment) throws IOException {
        long device = (Long) Files.getAttribute(segment, "unix:dev");
        return "1: OFDLCK ADVISORY  WRITE -1 %02x:%02x:%s 0 EOF\n"
                .formatted(device >> 8 & 0xfff, device & 0xff, Files.getAttribute(segment, "unix:ino"));
    }

    /** During segment rotation, etcd briefly locks only the previous segment. */
    @Test
    void summary_onlyPreviousSegmentLocked_isRunning(@TempDir Path procDirectory) throws IOException {
        wal.put(1, 1, "a").save(0);
        String lockLine = lockLine(wal.file());
        wal.cut(2).put(2, 1, "b").save(PADDING_BYTES);

        assertTrue(summaryWithLocks(procDirectory, lockLine).running());
        assertFalse(summary().running());
    }

    private WalSummary summaryWithLocks(Path procDirectory, String lockLine) throws IOException {
        LockTable locks = new LockTable(Files.writeString(procDirectory.resolve("locks"), lockLine));
        return WalSummary.of(new MemberFiles(directory, snapshots), locks, () -> {});
    }

    /** While etcd is writing a record, only some of its pages may be visible. */
    @Test
    void summary_partialRecordOfRunningEtcd_isNotCorruption(@TempDir Path procDirectory) throws IOException {
        wal.put(1, 1, "a").raw(2, nonZeroEntry(2, 9000));
        List<Integer> boundaries = wal.save(PADDING_BYTES);
        byte[] bytes = Files.readAllBytes(wal.file());
        Arrays.fill(bytes, 4096, bytes.length, (byte) 0);
        Files.write(wal.file(), bytes);

        WalSummary liveSummary = summaryWithLocks(procDirectory, lockLine(wal.file()));
        assertEquals(List.of(), corruptions(liveSummary));
        assertEquals(
                boundaries.get(boundaries.size() - 2).longValue(),
                liveSummary.end().offset());
        assertEquals(List.of("CHECKSUM TRUNCATE"), corruptions(summary()));
    }

    @Test
    void summary_missingSegment_isReported() throws IOException {
        wal.put(1, 1, "a").cutSkippingSegment(2);
        wal.put(2, 1, "b").save(PADDING_BYTES);

        WalSummary summary = summary();
        assertEquals(List.of("SEGMENT_MISSING REFUSE"), corruptions(summary));
        assertFalse(summary.startable());
        assertEquals(1, summary.entries().orElseThrow().lastIndex());
        assertEquals(List.of(1L), entryIndexes());
    }

    @Test
    void summary_brokenCrcChain_isReported() throws IOException {
        wal.put(1, 1, "a").put(2, 1, "b");
        List<Integer> boundaries = wal.save(0);
        Path first = wal.file();
        wal.cut(3).put(3, 1, "c").save(PADDING_BYTES);
        Files.write(first, Arrays.copyOf(Files.readAllBytes(first), boundaries.get(boundaries.size() - 2)));

        WalSummary summary = summary();
        assertEquals(List.of("CHAIN REFUSE"), corruptions(summary));
        assertEquals(1, summary.entries().orElseThrow().lastIndex());
    }

    @Test
    void summary_gapInEntries_requiresSnapshot() throws IOException {
        wal.put(1, 1, "a").snapshot(4, 1).put(5, 1, "b").state(1, 0, 5).save(PADDING_BYTES);
        assertEquals(List.of("MISSING_START REFUSE"), corruptions(summary()));

        Files.write(snapshots.resolve(snapshotName(4)), WalWriter.snapshotFile(4, 1));
        assertEquals(List.of(), corruptions(summary()));
        assertEquals(Optional.of(new Entries(5, 1, 5, 1)), summary().entries());
    }

    @Test
    void summary_committedEntriesMissing_isReported() throws IOException {
        wal.put(1, 1, "a").state(1, 0, 9).save(PADDING_BYTES);
        assertEquals(List.of("COMMIT_BEYOND_END REFUSE"), corruptions(summary()));
    }

    /** The first remaining segment starts with the CRC of the purged one, which cannot be verified. */
    @Test
    void summary_firstSegmentPurged_requiresValidSnapshot() throws IOException {
        wal.put(1, 1, "a").cut(2).put(2, 1, "b").snapshot(2, 1).state(1, 0, 2).save(PADDING_BYTES);
        Files.delete(directory.resolve(FIRST_SEGMENT));
        assertEquals(List.of("MISSING_START REFUSE"), corruptions(summary()));
        Files.write(snapshots.resolve(snapshotName(2)), new byte[9]);
        assertEquals(List.of("SNAPSHOT SKIP", "MISSING_START REFUSE"), corruptions(summary()));
        Files.write(snapshots.resolve(snapshotName(2)), WalWriter.snapshotFile(2, 1));
        assertEquals(List.of(), corruptions(summary()));
    }

    private static String snapshotName(int index) {
        return String.format("%016x-%016x.snap", 1, index);
    }

    @Test
    void startSnapshot_isLatestValidLoggedAndCommitted() throws IOException {
        wal.put(1, 1, "a").put(2, 1, "b").put(3, 1, "c").put(4, 1, "d").put(5, 1, "e");
        wal.snapshot(1, 1)
                .snapshot(2, 1)
                .snapshot(3, 1)
                .snapshot(5, 1)
                .state(1, 0, 4)
                .save(PADDING_BYTES);
        for (int index = 1; index <= 5; index++) {
            Files.write(snapshots.resolve(snapshotName(index)), WalWriter.snapshotFile(index, 1));
        }
        byte[] corruptSnapshot = WalWriter.snapshotFile(3, 1);
        corruptSnapshot[10_000] ^= 1;
        Files.write(snapshots.resolve(snapshotName(3)), corruptSnapshot);

        WalSummary summary = summary();
        assertEquals(Optional.of(snapshotName(2)), summary.startSnapshot());
        assertEquals(List.of("SNAPSHOT SKIP"), corruptions(summary));
        assertTrue(summary.startable());
    }

    /** A summary would be misleading, because the unreadable file may contain the missing entries. */
    @Test
    void summary_unreadableFile_throws() throws IOException {
        wal.put(1, 1, "a").snapshot(1, 1).state(1, 0, 1).cut(2).put(2, 1, "b").save(PADDING_BYTES);
        Path snapshot = Files.createDirectory(snapshots.resolve(snapshotName(1)));
        assertThrows(IOException.class, this::summary);
        Files.delete(snapshot);
        assertEquals(List.of(), corruptions(summary()));

        Files.delete(wal.file());
        Files.createSymbolicLink(wal.file(), directory.resolve("not-mounted"));
        assertThrows(IOException.class, this::summary);
    }

    @Test
    void summary_conflictingMetadata_isReported() throws IOException {
        wal.put(1, 1, "a").raw(1, new byte[] {8, 1, 16, 2}).put(2, 1, "b").save(PADDING_BYTES);
        assertEquals(List.of("METADATA REFUSE"), corruptions(summary()));
        assertEquals(List.of(1L), entryIndexes());
    }

    @Test
    void summary_unknownRecordType_isReported() throws IOException {
        wal.put(1, 1, "a").raw(9, new byte[] {8, 1}).put(2, 1, "b").save(PADDING_BYTES);
        assertEquals(List.of("MALFORMED REFUSE"), corruptions(summary()));
    }

    @ParameterizedTest
    @ValueSource(booleans = {false, true})
    void read_v2Request_isNotAWrite(boolean wrapped) throws IOException {
        wal.v2Attributes(1, 1, 0xa, "{\"name\":\"one\"}", wrapped).save(PADDING_BYTES);
        assertEquals(List.of(1L), entryIndexes());
        assertEquals(0, WalWrites.read(directory, LockTable.system()).count(0, 1));
    }

    @Test
    void summary_zeroedSector_isTornWriteOnlyInLastSegment() throws IOException {
        wal.put(1, 1, "a").entry(2, 1, new byte[0]).raw(2, nonZeroEntry(3, 2000));
        List<Integer> boundaries = wal.save(PADDING_BYTES);
        byte[] file = Files.readAllBytes(wal.file());
        int record = boundaries.get(boundaries.size() - 2);
        Arrays.fill(file, (record / 512 + 2) * 512, (record / 512 + 3) * 512, (byte) 0);
        Files.write(wal.file(), file);

        WalSummary tornSummary = summary();
        assertEquals(List.of("CHECKSUM TRUNCATE"), corruptions(tornSummary));
        assertEquals(record, tornSummary.end().offset());
        assertTrue(tornSummary.startable());

        Files.write(wal.file(), Arrays.copyOf(file, boundaries.get(boundaries.size() - 1)));
        Path next = directory.resolve("0000000000000001-0000000000000004.wal");
        Files.write(next, Files.readAllBytes(wal.file()));
        WalSummary corruptSummary = summary();
        assertEquals(List.of("CHECKSUM REFUSE"), corruptions(corruptSummary));
        assertFalse(corruptSummary.startable());
    }

    /** Returns an entry filled with ones, so that none of its sectors is zero. */
    private static byte[] nonZeroEntry(int index, int length) {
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
    void summary_trailingData_isReported() throws IOException {
        wal.put(1, 1, "a");
        wal.save(PADDING_BYTES);
        byte[] file = Files.readAllBytes(wal.file());
        file[file.length - 10] = 5;
        Files.write(wal.file(), file);
        WalSummary summary = summary();
        assertEquals(List.of("TRAILING_DATA TRUNCATE"), corruptions(summary));
        assertEquals(file.length - 10, summary.corruptions().get(0).offset());
    }

    @Test
    void memberFiles_missingWal_throws() {
        assertThrows(NoSuchFileException.class, () -> MemberFiles.of(directory.resolve("none"), Optional.empty()));
        assertThrows(NoSuchFileException.class, () -> MemberFiles.of(directory, Optional.empty()));
    }

    @Test
    void resume_afterEachChange_equalsWholeRead() throws IOException {
        MemberFiles files = new MemberFiles(directory, snapshots);
        WalSummary.Progress progress = new WalSummary.Progress();
        for (int segment = 0; segment < 4; segment++) {
            long index = 10L * segment;
            for (long entry = index + 1; entry <= index + 10; entry++) {
                wal.put(entry, 1, "k" + entry);
            }
            wal.state(1, 0, index + 10);
            if (segment == 1) {
                wal.snapshot(15, 1);
                Files.write(snapshots.resolve("%016x-%016x.snap".formatted(1, 15)), WalWriter.snapshotFile(15, 1));
            }
            wal.cut(index + 11).save(PADDING_BYTES);
            if (segment == 3) {
                Files.delete(directory.resolve(FIRST_SEGMENT));
            }

            for (int read = 0; read < 2; read++) {
                assertEquals(summary(), WalSummary.resume(files, LockTable.system(), () -> {}, progress));
                assertEquals(Math.min(segment + 1, 3), progress.segmentCount());
            }
        }
    }
}
