package io.etcdagent.datadir.backend;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertTrue;

import io.etcdagent.datadir.PrefixSizes;
import io.etcdagent.datadir.backend.UsageCounter.Entry;
import io.etcdagent.datadir.backend.UsageCounter.Totals;
import java.nio.charset.StandardCharsets;
import java.util.ArrayDeque;
import java.util.Deque;
import java.util.HashMap;
import java.util.Map;
import java.util.OptionalInt;
import java.util.Random;
import org.junit.jupiter.api.Test;

class UsageCounterTest {

    private static final int MAX_SLOTS = 128;

    private final Deque<Entry> newestFirst = new ArrayDeque<>();
    private final Map<String, Entry> current = new HashMap<>();
    private int passes;

    private void put(String key, int valueBytes) {
        Entry previous = current.get(key);
        current.put(key, add(key, previous == null ? 1 : previous.version() + 1, valueBytes));
    }

    private void delete(String key) {
        if (current.remove(key) != null) {
            add(key, 0, 0);
        }
    }

    private Entry add(String key, long version, int valueBytes) {
        byte[] name = key.getBytes(StandardCharsets.UTF_8);
        newestFirst.push(new Entry(newestFirst.size() + 2, name, version == 0, version, valueBytes, valueBytes + 50));
        return newestFirst.element();
    }

    private void assertCounted(long compactedRevision) throws Exception {
        CurrentEntries.Entries<Entry> entries = visitor -> {
            passes++;
            newestFirst.forEach(visitor);
        };
        PrefixSizes sizes = new PrefixSizes(new byte[0], OptionalInt.of(0));

        Totals totals = new UsageCounter(
                        entries, new MvccStore.Compaction(compactedRevision, compactedRevision), bytes -> {}, MAX_SLOTS)
                .count(sizes);

        long live = current.values().stream()
                .mapToLong(entry -> entry.key().length + entry.valueBytes())
                .sum();
        long old = newestFirst.stream().mapToLong(Entry::storedBytes).sum()
                - current.values().stream().mapToLong(Entry::storedBytes).sum();
        long writes = newestFirst.element().revision() - Math.max(1, compactedRevision);
        assertEquals(new Totals(live, old, writes), totals);
        assertEquals(writes, sizes.split().get(0).writes());
        assertEquals(current.size(), sizes.split().get(0).keys());
    }

    @Test
    void count_moreChangedKeysThanFit_countsEachEntryOnce() throws Exception {
        Random random = new Random(1);
        for (int i = 0; i < 10_000; i++) {
            String key = "/key/" + random.nextInt(2000);
            if (random.nextInt(4) == 0) {
                delete(key);
            } else {
                put(key, random.nextInt(1000));
            }
        }

        assertCounted(0);

        assertTrue(passes >= 16, () -> passes + " passes");
    }

    @Test
    void count_keysUnchangedSinceCreationOrCompaction_needsOnePass() throws Exception {
        for (int i = 0; i < 1000; i++) {
            current.put("/compacted/" + i, add("/compacted/" + i, 7, 10));
        }
        long compactedRevision = newestFirst.element().revision();
        for (int i = 0; i < 1000; i++) {
            put("/new/" + i, 10);
        }
        put("/compacted/1", 20);
        delete("/compacted/2");

        assertCounted(compactedRevision);

        assertEquals(1, passes);
    }
}
