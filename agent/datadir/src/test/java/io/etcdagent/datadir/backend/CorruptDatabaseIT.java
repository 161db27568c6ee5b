package io.etcdagent.datadir.backend;

import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertTrue;

import com.google.protobuf.ByteString;
import io.etcdagent.datadir.CorruptionException;
import io.etcdagent.datadir.testing.EtcdFixture;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.Arrays;
import java.util.List;
import java.util.OptionalInt;
import java.util.OptionalLong;
import java.util.Random;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/** Fuzzes a real database file. Reading must always terminate quickly and fail only with a descriptive error. */
@Tag("long")
class CorruptDatabaseIT {

    private static final int PAGE_BYTES = 4096;
    private static final Duration MAX_READ_TIME = Duration.ofSeconds(5);

    @TempDir
    static Path directory;

    private static byte[] validBytes = new byte[0];

    @BeforeAll
    static void createDatabase() throws Exception {
        try (EtcdFixture etcd = new EtcdFixture()) {
            RandomWrites writes = new RandomWrites(etcd, 11);
            etcd.compact(writes.put(200));
            writes.put(300);
            etcd.defragment();
            writes.put(100);
            etcd.member().stop();
            // Drop the unused tail, because etcd preallocates far more than it uses.
            try (BoltFile file = BoltFile.open(etcd.databaseFile())) {
                validBytes = Arrays.copyOf(
                        Files.readAllBytes(etcd.databaseFile()),
                        (int) file.meta().highWaterMark() * PAGE_BYTES);
            }
        }
        assertTrue(isValid(validBytes));
    }

    /**
     * Runs every query on a file and returns whether it is valid. Fails on any exception other than a {@link
     * CorruptionException} with a description.
     */
    private static boolean isValid(byte[] bytes) throws IOException {
        Path file = Files.write(directory.resolve("db"), bytes);
        long startNanos = System.nanoTime();
        boolean valid = true;
        for (MvccStore.Query<?> query : List.<MvccStore.Query<?>>of(
                MvccStore::check,
                MvccStore::info,
                MvccStore::members,
                MvccStore::leases,
                store -> store.usage(OptionalLong.empty(), new byte[0], OptionalInt.empty(), count -> {}),
                store -> store.history(OptionalLong.empty(), ByteString.copyFromUtf8("a")::equals, true))) {
            try {
                Object value = MvccStore.read(file, query).value();
                valid &= !(value instanceof BoltCheck.CheckResult result) || result.valid();
            } catch (CorruptionException e) {
                assertFalse(e.corruption().problem().isBlank());
                valid = false;
            }
        }
        assertTrue(System.nanoTime() - startNanos < MAX_READ_TIME.toNanos(), "reading took too long");
        return valid;
    }

    @Test
    void read_flippedBytes_throwsOnlyCorruptionException() throws IOException {
        int detectedCount = 0;
        int regionBytes = 64;
        for (int offset = 0; offset + regionBytes <= validBytes.length; offset += regionBytes) {
            byte[] bytes = validBytes.clone();
            for (int i = offset; i < offset + regionBytes; i++) {
                bytes[i] = (byte) ~bytes[i];
            }
            detectedCount += isValid(bytes) ? 0 : 1;
        }
        // Corruption in values and unused pages is undetectable.
        assertTrue(detectedCount > validBytes.length / regionBytes / 20, "detected only " + detectedCount);
    }

    @Test
    void read_truncatedFile_isAlwaysDetected() throws IOException {
        for (int length = validBytes.length - PAGE_BYTES; length >= 0; length -= PAGE_BYTES) {
            assertFalse(isValid(Arrays.copyOf(validBytes, length)), "truncated at " + length);
        }
    }

    @Test
    void read_randomCorruption_throwsOnlyCorruptionException() throws IOException {
        Random random = new Random(4711);
        int detectedCount = 0;
        for (int run = 0; run < 5000; run++) {
            byte[] bytes = validBytes.clone();
            for (int remaining = random.nextInt(4); remaining >= 0; remaining--) {
                corrupt(bytes, random);
            }
            detectedCount += isValid(bytes) ? 0 : 1;
        }
        assertTrue(detectedCount > 500, "detected only " + detectedCount);
    }

    private static void corrupt(byte[] bytes, Random random) {
        int page = random.nextInt(bytes.length / PAGE_BYTES) * PAGE_BYTES;
        int otherPage = random.nextInt(bytes.length / PAGE_BYTES) * PAGE_BYTES;
        switch (random.nextInt(5)) {
            case 0 -> bytes[random.nextInt(bytes.length)] = (byte) random.nextInt();
            case 1 -> bytes[page + 8 + random.nextInt(8)] = (byte) (random.nextBoolean() ? 0xff : random.nextInt());
            // Overwrite an element's offset or length.
            case 2 -> {
                byte[] number = new byte[4];
                random.nextBytes(number);
                System.arraycopy(number, 0, bytes, page + 16 + 4 * random.nextInt(64), number.length);
            }
            case 3 -> System.arraycopy(bytes, otherPage, bytes, page, PAGE_BYTES);
            default -> Arrays.fill(bytes, page, page + PAGE_BYTES, (byte) 0);
        }
    }
}
