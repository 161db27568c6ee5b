package io.etcdagent.datadir.backend;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import io.etcdagent.datadir.Corruption;
import io.etcdagent.datadir.CorruptionException;
import io.etcdagent.datadir.testing.BoltFileWriter;
import io.etcdagent.datadir.testing.BoltFileWriter.Entry;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.nio.ByteOrder;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.stream.LongStream;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;
import org.junit.jupiter.params.provider.ValueSource;

class BoltFileTest {

    @TempDir
    Path directory;

    @ParameterizedTest
    @ValueSource(ints = {512, 1024, 4096, 16384, 65536})
    void walk_supportsAllPageSizes(int pageSize) throws Exception {
        Path file = writeFile(writer(pageSize, 3)
                .bucket("b", entries(100, 40))
                .inlineBucket("i", entries(3, 4))
                .write());
        assertEquals(keys(100), read(file, "b"));
        assertEquals(keys(3), read(file, "i"));
        assertValid(file);
    }

    @Test
    void open_oneCorruptMetaPage_usesTheOther() throws Exception {
        byte[] validBytes = writer(4096, 10).bucket("b", entries(10, 10)).write();
        try (BoltFile boltFile = BoltFile.open(writeFile(validBytes))) {
            assertEquals(7, boltFile.meta().transactionId(), "the newer meta page wins");
        }
        for (int page = 0; page < 2; page++) {
            byte[] bytes = validBytes.clone();
            bytes[page * 4096 + 16 + 40] ^= 1;
            Path file = writeFile(bytes);
            try (BoltFile boltFile = BoltFile.open(file)) {
                assertEquals(7 - page, boltFile.meta().transactionId());
                assertEquals(4096, boltFile.meta().pageSize());
            }
            assertEquals(keys(10), read(file, "b"));
            List<String> findings = check(file);
            assertEquals(1, findings.size());
            assertTrue(
                    findings.get(0).startsWith("meta page " + page + " has a checksum mismatch"), findings::toString);
        }
    }

    @Test
    void open_bothMetaPagesCorrupt_fails() throws Exception {
        byte[] bytes = writer(4096, 10).bucket("b", entries(10, 10)).write();
        bytes[16 + 40] ^= 1;
        bytes[4096 + 16 + 40] ^= 1;
        Path file = writeFile(bytes);
        String problem = assertThrows(CorruptionException.class, () -> BoltFile.open(file))
                .corruption()
                .problem();
        assertTrue(problem.startsWith("no valid meta page"), problem);
    }

    @Test
    void walk_pageCycle_reportsCorruptionAndContinues() throws Exception {
        byte[] bytes = writer(512, 4).bucket("b", entries(16, 10)).write();
        // Pages 2 to 5 are leaves under branch page 6. Make the branch its own second child.
        ByteBuffer.wrap(bytes).order(ByteOrder.LITTLE_ENDIAN).putLong(6 * 512 + 16 + 16 + 8, 6);
        Path file = writeFile(bytes);
        List<String> problems = new ArrayList<>();
        List<String> actualKeys = read(file, "b", problems);
        assertTrue(actualKeys.containsAll(keys(16).subList(0, 4)), actualKeys::toString);
        assertTrue(actualKeys.containsAll(keys(16).subList(8, 16)), actualKeys::toString);
        assertFalse(problems.isEmpty());
        assertTrue(check(file).contains("page 6 is referenced more than once"));
    }

    @Test
    void check_keysOutOfOrder_reportsCorruption() throws Exception {
        byte[] bytes = writer(512, 4).bucket("b", entries(16, 10)).write();
        int keyOffset = indexOf(bytes, "key-005");
        bytes[keyOffset + 6] = '9';
        assertEquals(
                List.of("a key in bucket b is above its page's range", "a key in bucket b is out of order"),
                check(writeFile(bytes)));
    }

    @Test
    void walk_supportsOverflowPages() throws Exception {
        Path file = writeFile(writer(4096, 4).bucket("b", entries(4, 200_000)).write());
        assertEquals(keys(4), read(file, "b"));
        assertValid(file);
    }

    /** Covers files that operators commonly mistake for a database file. */
    @ParameterizedTest
    @CsvSource({"'', the file is empty", "PK\3\4 content, the file is compressed; decompress it with unzip first"})
    void open_otherFileFormat_namesTheFormat(String content, String problem) throws Exception {
        Path file = writeFile(content.getBytes(StandardCharsets.ISO_8859_1));
        assertEquals(
                problem,
                assertThrows(CorruptionException.class, () -> BoltFile.open(file))
                        .corruption()
                        .problem());
    }

    /** A copy of a live database can lack a bucket if its meta pages were copied before the other pages changed. */
    @Test
    void check_requiredBucketMissing_reportsTornCopy() throws Exception {
        Path file = writeFile(new BoltFileWriter(4096, 4)
                .inlineBucket("meta", List.of())
                .bucket("b", entries(4, 10))
                .write());
        assertEquals(keys(4), read(file, "b"));
        List<String> findings = check(file);
        assertEquals(1, findings.size());
        assertTrue(findings.get(0).contains("a torn copy of a live database"), findings::toString);
    }

    /** Returns a writer that already contains the buckets that etcd requires. */
    private static BoltFileWriter writer(int pageSize, int elementsPerPage) {
        return new BoltFileWriter(pageSize, elementsPerPage)
                .inlineBucket("key", List.of())
                .inlineBucket("meta", List.of());
    }

    private static int indexOf(byte[] bytes, String text) {
        return new String(bytes, StandardCharsets.ISO_8859_1).indexOf(text);
    }

    private static List<Entry> entries(int count, int length) {
        return keys(count).stream()
                .map(key -> new Entry(key, "v".repeat(length)))
                .toList();
    }

    private static List<String> keys(int count) {
        return LongStream.range(0, count)
                .mapToObj(number -> String.format("key-%03d", number))
                .toList();
    }

    private Path writeFile(byte[] bytes) throws IOException {
        return Files.write(Files.createTempFile(directory, "backend", ".db"), bytes);
    }

    private static List<String> read(Path file, String bucket) throws Exception {
        List<String> problems = new ArrayList<>();
        List<String> keys = read(file, bucket, problems);
        assertEquals(List.of(), problems);
        return keys;
    }

    private static List<String> read(Path file, String bucket, List<String> problems) throws Exception {
        List<String> keys = new ArrayList<>();
        try (BoltFile boltFile = BoltFile.open(file)) {
            boltFile.walk(
                    bucket,
                    (key, value) -> keys.add(key.toStringUtf8()),
                    corruption -> problems.add(corruption.problem()));
        }
        return keys;
    }

    private static void assertValid(Path file) throws Exception {
        assertEquals(List.of(), check(file));
    }

    private static List<String> check(Path file) throws Exception {
        try (BoltFile boltFile = BoltFile.open(file)) {
            return BoltCheck.of(boltFile, (bucket, key, value) -> {}, BoltCheck.Hashing.ON_SECOND_THREAD)
                    .corruptions()
                    .stream()
                    .map(Corruption::problem)
                    .toList();
        }
    }
}
