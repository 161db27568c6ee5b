package io.etcdagent.datadir.backend;

import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertTrue;

import io.etcdagent.datadir.CorruptionException;
import io.etcdagent.datadir.testing.Etcd;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.Arrays;
import java.util.List;
import java.util.OptionalLong;
import java.util.Random;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/** However a backend file is damaged, reading it ends soon, and each error says what is wrong. */
@Tag("long")
class DamagedBackendIT {

    private static final int PAGE = 4096;
    private static final Duration SOON = Duration.ofSeconds(5);

    @TempDir
    static Path directory;

    private static byte[] sound = new byte[0];

    @BeforeAll
    static void write() throws Exception {
        try (Etcd etcd = new Etcd()) {
            RandomWrites writes = new RandomWrites(etcd, 11);
            etcd.compact(writes.put(200));
            writes.put(300);
            etcd.defragment();
            writes.put(100);
            etcd.member().stop();
            // The unused end is cut off: etcd lets its file grow far beyond what it uses.
            try (BoltFile file = BoltFile.open(etcd.file())) {
                sound = Arrays.copyOf(
                        Files.readAllBytes(etcd.file()), (int) file.meta().highWater() * PAGE);
            }
        }
        assertTrue(isSound(sound));
    }

    /**
     * Reads everything in a file, and returns whether it is undamaged. Fails on any exception but a
     * {@link CorruptionException} that says what is wrong.
     */
    private static boolean isSound(byte[] bytes) throws IOException {
        Path file = Files.write(directory.resolve("db"), bytes);
        long begun = System.nanoTime();
        boolean sound = true;
        for (KeyStore.Reading<?> reading : List.<KeyStore.Reading<?>>of(
                KeyStore::check,
                KeyStore::info,
                KeyStore::members,
                KeyStore::leases,
                store -> store.history(OptionalLong.empty(), new byte[] {'a'}, true))) {
            try {
                Object read = KeyStore.read(file, reading).value();
                sound &= !(read instanceof BoltCheck.Result result) || result.sound();
            } catch (CorruptionException e) {
                assertFalse(e.corruption().problem().isBlank());
                sound = false;
            }
        }
        assertTrue(System.nanoTime() - begun < SOON.toNanos(), "it took too long");
        return sound;
    }

    @Test
    void flippedBytesAnywhereCauseOnlyNamedErrors() throws IOException {
        int found = 0;
        int region = 64;
        for (int at = 0; at + region <= sound.length; at += region) {
            byte[] bytes = sound.clone();
            for (int place = at; place < at + region; place++) {
                bytes[place] = (byte) ~bytes[place];
            }
            found += isSound(bytes) ? 0 : 1;
        }
        // Damage in a value or in an unused page cannot be noticed.
        assertTrue(found > sound.length / region / 20, found + " were found");
    }

    @Test
    void everyTruncatedFileIsNoticed() throws IOException {
        for (int length = sound.length - PAGE; length >= 0; length -= PAGE) {
            assertFalse(isSound(Arrays.copyOf(sound, length)), "cut at " + length);
        }
    }

    @Test
    void randomDamageCausesOnlyNamedErrors() throws IOException {
        Random random = new Random(4711);
        int found = 0;
        for (int run = 0; run < 5000; run++) {
            byte[] bytes = sound.clone();
            for (int times = random.nextInt(4); times >= 0; times--) {
                damage(bytes, random);
            }
            found += isSound(bytes) ? 0 : 1;
        }
        assertTrue(found > 500, found + " were found");
    }

    private static void damage(byte[] bytes, Random random) {
        int page = random.nextInt(bytes.length / PAGE) * PAGE;
        int other = random.nextInt(bytes.length / PAGE) * PAGE;
        switch (random.nextInt(5)) {
            case 0 -> bytes[random.nextInt(bytes.length)] = (byte) random.nextInt();
            case 1 -> bytes[page + 8 + random.nextInt(8)] = (byte) (random.nextBoolean() ? 0xff : random.nextInt());
            // One of the numbers that say where the elements are.
            case 2 -> {
                byte[] number = new byte[4];
                random.nextBytes(number);
                System.arraycopy(number, 0, bytes, page + 16 + 4 * random.nextInt(64), number.length);
            }
            case 3 -> System.arraycopy(bytes, other, bytes, page, PAGE);
            default -> Arrays.fill(bytes, page, page + PAGE, (byte) 0);
        }
    }
}
