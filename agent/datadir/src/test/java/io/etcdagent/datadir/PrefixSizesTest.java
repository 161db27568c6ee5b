package io.etcdagent.datadir;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertTrue;

import io.etcdagent.datadir.PrefixSizes.Size;
import java.nio.charset.StandardCharsets;
import java.util.List;
import org.junit.jupiter.api.Test;

class PrefixSizesTest {

    private static final long MAX_MEMORY_BYTES = 1 << 20;

    @Test
    void finish_aggregatesKeysByPrefix() {
        assertEquals(
                List.of(
                        "0 '' 5 keys, latest 5",
                        "1 '/registry/' 3 keys, latest 4",
                        "2 '/registry/pods/' 2 keys, latest 4",
                        "2 '/registry/nodes/' 1 keys, latest 2"),
                sizes("", 2, "/a", "/registry/nodes/x", "/registry/pods/a/1", "/registry/pods/a/2", "settings"));
    }

    @Test
    void finish_sortsLargestFirst() {
        PrefixSizes sizes = new PrefixSizes(new byte[0], 1, MAX_MEMORY_BYTES);
        add(sizes, "a/1", 10, 1);
        add(sizes, "b/1", 30, 2);
        add(sizes, "c/1", 20, 3);
        assertEquals(
                List.of("", "b/", "c/", "a/"),
                sizes.finish().stream().map(PrefixSizesTest::prefix).toList());
    }

    @Test
    void finish_countsDepthFromRootPrefix() {
        assertEquals(
                List.of(
                        "0 '/registry/pods/' 3 keys, latest 3",
                        "1 '/registry/pods/a/' 2 keys, latest 2",
                        "1 '/registry/pods/b/' 1 keys, latest 3"),
                sizes("/registry/pods/", 1, "/registry/pods/a/1", "/registry/pods/a/2", "/registry/pods/b/1"));
        assertEquals(
                List.of("0 '/reg' 1 keys, latest 1", "1 '/registry/' 1 keys, latest 1"),
                sizes("/reg", 1, "/registry/pods/a/1"));
    }

    @Test
    void finish_keyWithoutSeparator_isNotInPrefix() {
        assertEquals(
                List.of("0 '' 4 keys, latest 4", "1 'a/' 3 keys, latest 4", "2 'a/b/' 1 keys, latest 4"),
                sizes("", 3, "a", "a/", "a/b", "a/b/c"));
    }

    @Test
    void finish_noKeys_returnsOnlyRoot() {
        assertEquals(List.of("0 '' 0 keys, latest 0"), sizes("", 2));
    }

    @Test
    void finish_overMemoryLimit_foldsSmallestPrefixes() {
        PrefixSizes sizes = new PrefixSizes(new byte[0], 2, 100_000);
        long bytes = 0;
        for (int number = 0; number < 1_000_000; number++) {
            long size = number % 1000 == 7 ? 1_000_000 + number : 1 + number % 50;
            bytes += size;
            add(sizes, "all/" + Integer.toString(10_000_000 + number).substring(1) + "/key", size, number);
        }
        List<Size> result = sizes.finish();
        Size foldedEntry = result.get(result.size() - 1);
        List<Size> children = result.subList(2, result.size() - 1);
        assertEquals("all/0999007/", prefix(children.get(0)));
        assertTrue(children.size() > 300 && children.size() < 1000, () -> children.size() + " prefixes are listed");
        assertEquals(1_000_000, result.get(0).keys());
        assertEquals(1_000_000, children.size() + foldedEntry.foldedCount());
        assertEquals(1_000_000, children.size() + foldedEntry.keys());
        assertEquals(bytes, result.get(0).bytes());
        assertEquals(bytes, children.stream().mapToLong(Size::bytes).sum() + foldedEntry.bytes());
    }

    private static List<String> sizes(String prefix, int depth, String... keys) {
        PrefixSizes sizes = new PrefixSizes(prefix.getBytes(StandardCharsets.UTF_8), depth, MAX_MEMORY_BYTES);
        int revision = 1;
        for (String key : keys) {
            add(sizes, key, 10, revision++);
        }
        return sizes.finish().stream()
                .map(size -> size.depth() + " '" + prefix(size) + "' " + size.keys() + " keys, latest "
                        + size.latestRevision())
                .toList();
    }

    private static void add(PrefixSizes sizes, String key, long bytes, long revision) {
        sizes.add(key.getBytes(StandardCharsets.UTF_8), bytes, revision);
    }

    private static String prefix(Size size) {
        return new String(size.prefix(), StandardCharsets.UTF_8);
    }
}
