package io.etcdagent.daemon.inspect;

import static org.junit.jupiter.api.Assertions.assertArrayEquals;
import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertTrue;

import com.google.protobuf.ByteString;
import io.etcdagent.daemon.etcd.client.KeyEntry;
import io.etcdagent.daemon.etcd.client.KeyPage;
import io.etcdagent.daemon.etcd.model.ClusterId;
import io.etcdagent.daemon.etcd.model.MemberId;
import io.etcdagent.daemon.inspect.PagePlanner.PageSizes;
import java.nio.charset.StandardCharsets;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.Collections;
import java.util.List;
import java.util.NavigableSet;
import java.util.Random;
import java.util.TreeSet;
import org.junit.jupiter.api.Test;

/** Runs the planner against an in-memory store that mimics etcd's range responses. */
class PagePlannerTest {

    private static final byte[] EMPTY = {};
    private static final int BYTES_PER_KEY = 100;

    private record ScanResult(List<byte[]> keys, int pages, long keysCounted) {}

    private static ScanResult scan(NavigableSet<byte[]> store, byte[] prefix, PageSizes sizes) {
        PagePlanner planner = newPlanner(prefix, sizes);
        List<byte[]> keys = new ArrayList<>();
        int pages = 0;
        long keysCounted = 0;
        while (!planner.isDone()) {
            NavigableSet<byte[]> subrange = range(store, planner.from(), planner.subrangeEnd());
            List<byte[]> page = subrange.stream().limit(planner.limit()).toList();
            keys.addAll(page);
            pages++;
            keysCounted += subrange.size();
            assertTrue(pages < 100_000, "the scan does not terminate");
            planner.recordPage(response(page, page.size() * BYTES_PER_KEY, subrange.size()));
        }
        return new ScanResult(keys, pages, keysCounted);
    }

    private static KeyPage response(List<byte[]> keys, int bytes, long count) {
        List<KeyEntry> entries = keys.stream()
                .map(key -> new KeyEntry(ByteString.copyFrom(key), ByteString.EMPTY, 1, 1, 1, 0))
                .toList();
        return new KeyPage(new ClusterId(1), new MemberId(1), 1, entries, count, count > keys.size(), bytes);
    }

    private static PagePlanner newPlanner(byte[] prefix, PageSizes sizes) {
        byte[] from = prefix.length == 0 ? PagePlanner.ZERO : prefix;
        return new PagePlanner(from, KeyPage.prefixEnd(prefix), sizes);
    }

    private static NavigableSet<byte[]> range(NavigableSet<byte[]> store, byte[] from, byte[] end) {
        return PagePlanner.isUnbounded(end) ? store.tailSet(from, true) : store.subSet(from, true, end, false);
    }

    private static void assertScannedKeys(NavigableSet<byte[]> expected, ScanResult result) {
        assertEquals(expected.size(), result.keys().size());
        int index = 0;
        for (byte[] key : expected) {
            assertArrayEquals(key, result.keys().get(index++));
        }
    }

    private static PageSizes pages(int initialKeys, int maxKeys) {
        return new PageSizes(initialKeys, maxKeys, 1 << 20, 4 << 20);
    }

    @Test
    void scan_randomKeysAndPageSizes_returnsEachKeyOnceInOrder() {
        Random random = new Random(7);
        for (int round = 0; round < 300; round++) {
            NavigableSet<byte[]> store = randomKeys(random, 1 + random.nextInt(300));
            int maxKeys = 1 + random.nextInt(40);
            PageSizes sizes = pages(1 + random.nextInt(maxKeys), maxKeys);
            byte[] prefix = randomPrefix(random, store);
            NavigableSet<byte[]> expected = new TreeSet<>(store);
            expected.removeIf(key ->
                    key.length < prefix.length || !Arrays.equals(key, 0, prefix.length, prefix, 0, prefix.length));

            assertScannedKeys(expected, scan(store, prefix, sizes));
        }
    }

    /** Uses a small alphabet that includes 0x00 and 0xff, to produce long common prefixes and edge cases. */
    private static NavigableSet<byte[]> randomKeys(Random random, int count) {
        byte[] alphabet = {0, 1, 'a', 'b', '/', (byte) 0xfe, (byte) 0xff};
        NavigableSet<byte[]> keys = new TreeSet<>(Arrays::compareUnsigned);
        for (int i = 0; i < count; i++) {
            byte[] key = new byte[1 + random.nextInt(12)];
            for (int index = 0; index < key.length; index++) {
                key[index] = alphabet[random.nextInt(alphabet.length)];
            }
            keys.add(key);
        }
        return keys;
    }

    private static byte[] randomPrefix(Random random, NavigableSet<byte[]> store) {
        byte[] first = store.first();
        return Arrays.copyOf(first, random.nextInt(first.length + 1));
    }

    @Test
    void scan_emptyRange_takesOnePage() {
        NavigableSet<byte[]> emptyStore = new TreeSet<>(Arrays::compareUnsigned);
        ScanResult result = scan(emptyStore, EMPTY, pages(16, 64));
        assertEquals(0, result.keys().size());
        assertEquals(1, result.pages());
    }

    /**
     * etcd counts all keys up to the range end, so requesting the entire remaining range for every page would take
     * quadratic time.
     */
    @Test
    void scan_largeRange_countsKeysInLinearTime() {
        for (String keyFormat : List.of("/bench/%09d", "/registry/pods/ns-%04d/pod-%d")) {
            NavigableSet<byte[]> store = new TreeSet<>(Arrays::compareUnsigned);
            for (int i = 0; i < 20_000; i++) {
                store.add(keyFormat
                        .formatted(keyFormat.contains("ns-") ? new Object[] {i % 500, i} : new Object[] {i})
                        .getBytes(StandardCharsets.UTF_8));
            }
            ScanResult result = scan(store, EMPTY, pages(16, 1000));

            assertScannedKeys(store, result);
            assertTrue(
                    result.keysCounted() < 12L * store.size(),
                    keyFormat + " made etcd count " + result.keysCounted() + " keys");
            assertTrue(result.pages() < 300, keyFormat + " took " + result.pages() + " pages");
        }
    }

    @Test
    void limit_adaptsToValueSizes() {
        PageSizes sizes = new PageSizes(16, 2048, 1000, 4000);
        PagePlanner planner = newPlanner(EMPTY, sizes);
        byte[] key = {'k'};
        assertEquals(16, planner.limit());
        planner.recordPage(response(Collections.nCopies(16, key), 16, 1_000_000));
        assertEquals(64, planner.limit());
        planner.recordPage(response(Collections.nCopies(64, key), 64 * 100, 1_000_000));
        assertEquals(10, planner.limit());
        assertTrue(planner.shrink());
        assertEquals(1, planner.limit());
        assertFalse(planner.shrink());
    }
}
