package io.etcdagent.datadir.wal;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertTrue;

import io.etcdagent.datadir.MemberFiles;
import io.etcdagent.datadir.testing.WalWriter;
import io.etcdagent.testkit.Commands;
import java.io.IOException;
import java.io.RandomAccessFile;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.Arrays;
import java.util.List;
import java.util.Random;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.io.TempDir;

/** Fuzzes a WAL. All records before a corruption must be readable, and every corruption must have a description. */
@Tag("long")
@Timeout(600)
final class CorruptWalTest {

    private static final int PADDING_BYTES = 2048;

    /** Twice the heap of {@link SummarizeMain}. */
    private static final int LARGE_RECORD_BYTES = 32 << 20;

    /** The offset of the type within a record, after the length frame and the field tag. */
    private static final int TYPE_OFFSET = 9;

    @TempDir
    Path directory;

    private Path file;
    private byte[] validBytes = new byte[0];
    private List<Integer> boundaries = List.of();

    @BeforeEach
    void createWal() throws IOException {
        WalWriter wal = new WalWriter(directory.resolve("wal"));
        wal.confChange(1, 1, 0, WalWriter.MEMBER, "{\"id\":1,\"peerURLs\":[\"http://a:2380\"],\"name\":\"a\"}");
        for (int i = 2; i <= 12; i++) {
            wal.put(i, 1, "key" + i).state(1, WalWriter.MEMBER, i);
        }
        wal.snapshot(10, 1).put(13, 2, "last");
        boundaries = wal.save(PADDING_BYTES);
        file = wal.file();
        validBytes = Files.readAllBytes(file);
    }

    private static WalSummary summary(MemberFiles files) throws IOException {
        WalSummary summary = WalSummary.of(files, LockTable.system(), () -> {});
        WalWriter.readEntries(files.wal());
        for (WalCorruption corruption : summary.corruptions()) {
            assertTrue(corruption.offset() >= 0);
            assertFalse(corruption.problem().isBlank());
        }
        return summary;
    }

    private WalSummary summarize(byte[] bytes) throws IOException {
        Files.write(file, bytes);
        return summary(new MemberFiles(directory.resolve("wal"), directory.resolve("snap")));
    }

    private int recordStart(int offset) {
        return boundaries.stream()
                .filter(boundary -> boundary <= offset)
                .max(Integer::compare)
                .orElseThrow();
    }

    @Test
    void summary_flippedByte_isDetectedAtItsRecord() throws IOException {
        int end = boundaries.get(boundaries.size() - 1);
        for (int offset = 0; offset < end; offset++) {
            byte[] bytes = validBytes.clone();
            bytes[offset] ^= (byte) (1 << offset % 8);
            int record = recordStart(offset);
            WalSummary summary = summarize(bytes);
            if (!isPadding(record, offset) && !isUnusedLengthByte(record, offset)) {
                assertFalse(summary.corruptions().isEmpty(), "undetected bit flip in byte " + offset);
                // Two kinds of bit flip are detected only at a later record: in the initial CRC, which is first used by
                // the next record, and in the record type, which the CRC does not cover.
                if (record > 0 && offset != record + TYPE_OFFSET) {
                    assertEquals(record, summary.end().offset(), "byte " + offset);
                }
            }
        }
    }

    /** Returns whether the byte is alignment padding, which is not checked. */
    private boolean isPadding(int record, int offset) {
        int next = boundaries.get(boundaries.indexOf(record) + 1);
        return offset >= next - (validBytes[record + 7] & 7);
    }

    /** Returns whether this is the top byte of the length frame, of which etcd uses only bits 0-2 and 7. */
    private static boolean isUnusedLengthByte(int record, int offset) {
        return offset == record + 7;
    }

    @Test
    void summary_truncatedWal_endsAtLastCompleteRecord() throws IOException {
        int end = boundaries.get(boundaries.size() - 1);
        for (int length = 0; length <= end; length++) {
            int last = recordStart(length);
            WalSummary summary = summarize(Arrays.copyOf(validBytes, length));
            assertEquals(last, summary.end().offset(), "truncated at " + length);
            // etcd truncates only if the last record is incomplete.
            boolean torn = summary.corruptions().stream()
                    .anyMatch(corruption -> corruption.etcdAction() == WalCorruption.EtcdAction.TRUNCATE);
            assertEquals(last != length, torn, "truncated at " + length);
        }
    }

    @Test
    void summary_randomCorruption_neverThrows() throws IOException {
        int detectedCount = 0;
        int mutations = 5000;
        for (int seed = 0; seed < mutations; seed++) {
            detectedCount += summarize(mutate(new Random(seed))).corruptions().isEmpty() ? 0 : 1;
        }
        assertTrue(detectedCount > mutations / 2, detectedCount + " of " + mutations + " mutations were detected");
    }

    private byte[] mutate(Random random) {
        byte[] bytes = validBytes.clone();
        for (int remaining = random.nextInt(8); remaining >= 0; remaining--) {
            int offset = random.nextInt(bytes.length);
            int to = Math.min(bytes.length, offset + random.nextInt(600));
            switch (random.nextInt(5)) {
                case 0 -> bytes[offset] = (byte) random.nextInt();
                case 1 -> Arrays.fill(bytes, offset, to, (byte) 0);
                case 2 -> Arrays.fill(bytes, offset, to, (byte) 0xff);
                case 3 -> bytes = Arrays.copyOf(bytes, Math.max(1, offset));
                default ->
                    System.arraycopy(
                            bytes, random.nextInt(bytes.length - (to - offset) + 1), bytes, offset, to - offset);
            }
        }
        return bytes;
    }

    @Test
    void summary_largeRecordOrBogusLength_usesLittleMemory() throws Exception {
        Path largeRecordWal = directory.resolve("large");
        new WalWriter(largeRecordWal)
                .put(1, 1, "before")
                .put(2, 1, "large", LARGE_RECORD_BYTES)
                .put(3, 1, "after")
                .save(0);
        Path bogusLengthWal = directory.resolve("too-long");
        new WalWriter(bogusLengthWal).put(1, 1, "before").save(8);
        try (RandomAccessFile sparse =
                new RandomAccessFile(bogusLengthWal.resolve(file.getFileName()).toFile(), "rw")) {
            long offset = sparse.length() - 8;
            sparse.setLength(2L * LARGE_RECORD_BYTES);
            sparse.seek(offset);
            sparse.writeLong(Long.reverseBytes(LARGE_RECORD_BYTES));
        }
        assertEquals(
                "0 3\n1 1\n",
                Commands.runJava("16m", SummarizeMain.class, largeRecordWal.toString(), bogusLengthWal.toString()));
    }

    /** Summarizes WALs in a separate JVM with a small heap. */
    static final class SummarizeMain {

        private SummarizeMain() {}

        public static void main(String[] directories) throws Exception {
            for (String directory : directories) {
                WalSummary summary = summary(new MemberFiles(Path.of(directory), Path.of(directory, "snap")));
                System.out.println(summary.corruptions().size() + " "
                        + summary.entries().map(WalSummary.Entries::lastIndex).orElse(0L));
            }
        }
    }
}
