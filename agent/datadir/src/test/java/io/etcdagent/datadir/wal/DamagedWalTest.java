package io.etcdagent.datadir.wal;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertTrue;

import io.etcdagent.datadir.MemberFiles;
import io.etcdagent.datadir.testing.WalFiles;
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

/** However a log is damaged, everything before the damage is read, and each error says what is wrong. */
@Tag("long")
@Timeout(600)
final class DamagedWalTest {

    private static final int ZEROS = 2048;

    /** Twice the heap of {@link Reading}. */
    private static final int LARGE = 32 << 20;

    /** Where a record's type is: after the length and the number of the field. */
    private static final int TYPE = 9;

    @TempDir
    Path directory;

    private Path file = Path.of("");
    private byte[] whole = new byte[0];
    private List<Integer> borders = List.of();

    @BeforeEach
    void write() throws IOException {
        WalFiles wal = new WalFiles(directory.resolve("wal"));
        wal.confChange(1, 1, 0, WalFiles.MEMBER, "{\"id\":1,\"peerURLs\":[\"http://a:2380\"],\"name\":\"a\"}");
        for (int i = 2; i <= 12; i++) {
            wal.put(i, 1, "key" + i).state(1, WalFiles.MEMBER, i);
        }
        wal.snapshot(10, 1).put(13, 2, "last");
        borders = wal.save(ZEROS);
        file = wal.file();
        whole = Files.readAllBytes(file);
    }

    private static WalSummary summary(MemberFiles where) throws IOException {
        WalSummary summary = WalSummary.of(where, LockTable.ofKernel(), () -> {});
        WalFiles.readEntries(where.wal());
        for (WalDamage damage : summary.damage()) {
            assertTrue(damage.offset() >= 0);
            assertFalse(damage.problem().isBlank());
        }
        return summary;
    }

    private WalSummary summaryOf(byte[] bytes) throws IOException {
        Files.write(file, bytes);
        return summary(new MemberFiles(directory.resolve("wal"), directory.resolve("snap")));
    }

    private int recordAt(int offset) {
        return borders.stream()
                .filter(border -> border <= offset)
                .max(Integer::compare)
                .orElseThrow();
    }

    @Test
    void eachFlippedByteIsNoticedAndEverythingBeforeItIsRead() throws IOException {
        int end = borders.get(borders.size() - 1);
        for (int at = 0; at < end; at++) {
            byte[] bytes = whole.clone();
            bytes[at] ^= (byte) (1 << at % 8);
            int record = recordAt(at);
            WalSummary summary = summaryOf(bytes);
            if (!padding(record, at) && !unusedBits(record, at)) {
                assertFalse(summary.damage().isEmpty(), "byte " + at + " was flipped, and nobody noticed");
                // Two places are noticed only later. The checksum with which a log begins is first used by the next
                // record. And the checksum of a record does not cover its type.
                if (record > 0 && at != record + TYPE) {
                    assertEquals(record, summary.endsAt().offset(), "byte " + at);
                }
            }
        }
    }

    /** Whether this byte only makes the record's length a multiple of eight. Its value does not matter. */
    private boolean padding(int record, int at) {
        int next = borders.get(borders.indexOf(record) + 1);
        return at >= next - (whole[record + 7] & 7);
    }

    /** Whether this is the last byte of a length. etcd uses only its highest bit and its lowest three. */
    private static boolean unusedBits(int record, int at) {
        return at == record + 7;
    }

    @Test
    void aTruncatedLogEndsWithItsLastWholeRecord() throws IOException {
        int end = borders.get(borders.size() - 1);
        for (int length = 0; length <= end; length++) {
            int last = recordAt(length);
            WalSummary summary = summaryOf(Arrays.copyOf(whole, length));
            assertEquals(last, summary.endsAt().offset(), "cut at " + length);
            // etcd cuts off an incomplete record at the end. If the log ends with a whole record, there is nothing to
            // cut off.
            boolean torn = summary.damage().stream().anyMatch(damage -> damage.etcd() == WalDamage.Etcd.CUTS_OFF);
            assertEquals(last != length, torn, "cut at " + length);
        }
    }

    @Test
    void randomDamageCausesOnlyNamedErrors() throws IOException {
        int noticed = 0;
        int mutations = 5000;
        for (int seed = 0; seed < mutations; seed++) {
            noticed += summaryOf(mutated(new Random(seed))).damage().isEmpty() ? 0 : 1;
        }
        assertTrue(noticed > mutations / 2, noticed + " of " + mutations + " were noticed");
    }

    private byte[] mutated(Random random) {
        byte[] bytes = whole.clone();
        for (int times = random.nextInt(8); times >= 0; times--) {
            int at = random.nextInt(bytes.length);
            int to = Math.min(bytes.length, at + random.nextInt(600));
            switch (random.nextInt(5)) {
                case 0 -> bytes[at] = (byte) random.nextInt();
                case 1 -> Arrays.fill(bytes, at, to, (byte) 0);
                case 2 -> Arrays.fill(bytes, at, to, (byte) 0xff);
                case 3 -> bytes = Arrays.copyOf(bytes, Math.max(1, at));
                default -> System.arraycopy(bytes, random.nextInt(bytes.length - (to - at) + 1), bytes, at, to - at);
            }
        }
        return bytes;
    }

    @Test
    void largeRecordsAndWrongLengthsTakeLittleMemory() throws Exception {
        Path large = directory.resolve("large");
        new WalFiles(large)
                .put(1, 1, "before")
                .put(2, 1, "large", LARGE)
                .put(3, 1, "after")
                .save(0);
        Path tooLong = directory.resolve("too-long");
        new WalFiles(tooLong).put(1, 1, "before").save(8);
        try (RandomAccessFile sparse =
                new RandomAccessFile(tooLong.resolve(file.getFileName()).toFile(), "rw")) {
            long at = sparse.length() - 8;
            sparse.setLength(2L * LARGE);
            sparse.seek(at);
            sparse.writeLong(Long.reverseBytes(LARGE));
        }
        assertEquals("0 3\n1 1\n", Commands.runJava("16m", Reading.class, large.toString(), tooLong.toString()));
    }

    /** Reads logs in a process of its own, with a small heap. */
    static final class Reading {

        private Reading() {}

        public static void main(String[] directories) throws Exception {
            for (String directory : directories) {
                WalSummary summary = summary(new MemberFiles(Path.of(directory), Path.of(directory, "snap")));
                System.out.println(summary.damage().size() + " "
                        + summary.entries().map(WalSummary.Entries::lastIndex).orElse(0L));
            }
        }
    }
}
