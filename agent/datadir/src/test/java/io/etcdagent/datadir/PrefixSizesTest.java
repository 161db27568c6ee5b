package io.etcdagent.datadir;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertTrue;

import io.etcdagent.datadir.PrefixSizes.Size;
import java.nio.charset.StandardCharsets;
import java.util.List;
import java.util.OptionalInt;
import org.junit.jupiter.api.Test;

class PrefixSizesTest {

    private static final long SMALL_MEMORY_BYTES = 100_000;

    @Test
    void split_withoutDepth_descendsToWhereTheBytesAre() {
        PrefixSizes sizes = new PrefixSizes(new byte[0], OptionalInt.empty());
        for (int i = 0; i < 3000; i++) {
            sizes.addKey(bytes("dev/meta/segments/s/" + i % 30 + "/" + i), 1000, false);
        }
        sizes.addKey(bytes("dev/meta/collection/4273"), 400_000, false);
        sizes.addOldRevision(bytes("dev/meta/collection/4273"), 50_000_000, false);
        sizes.addKey(bytes("/app/a"), 10, false);

        assertEquals(
                List.of(
                        "'dev/meta/collection/4273' 1 keys, 400000 + 50000000",
                        "'dev/meta/segments/s/' 3000 keys, 3000000 + 0",
                        "rest of '' 1 keys, 10 + 0"),
                describe(sizes));
    }

    @Test
    void split_manyLargePrefixes_keepsTheLargestAndTheirRest() {
        PrefixSizes sizes = new PrefixSizes(new byte[0], OptionalInt.empty());
        for (int i = 1; i <= 30; i++) {
            sizes.addKey(bytes("/registry/" + i + "/a"), 100L * i * i, false);
            sizes.addKey(bytes("/registry/" + i + "/b"), 100L * i * i, false);
        }

        List<String> parts = describe(sizes);

        assertEquals(PrefixSizes.MAX_PARTS, parts.size());
        assertEquals(
                List.of("rest of '/registry/' 42 keys, 662200 + 0", "'/registry/30/' 2 keys, 180000 + 0"),
                parts.subList(0, 2));
    }

    @Test
    void split_manyAlike_showsSomeOfThem() {
        assertEquals(
                "rest of '/config/' 32 keys, 6400000 + 0",
                splitAlike("/config/team", 25).get(0));
        assertEquals(PrefixSizes.MAX_PARTS, splitAlike("team", 25).size());
        assertEquals(
                List.of(
                        "rest of '' 994 keys, 198800000 + 0",
                        "'team100/' 2 keys, 400000 + 0",
                        "'team101/' 2 keys, 400000 + 0",
                        "'team102/' 2 keys, 400000 + 0"),
                splitAlike("team", 500));
    }

    private static List<String> splitAlike(String start, int count) {
        PrefixSizes sizes = new PrefixSizes(new byte[0], OptionalInt.empty());
        for (int i = 0; i < 2 * count; i++) {
            sizes.addKey(bytes(start + (100 + i / 2) + "/" + i), 200_000, false);
        }
        return describe(sizes);
    }

    /** The busy keys are smaller than any other, and so the first that a limit on sizes alone would drop. */
    @Test
    void split_busyKeysBesideMuchData_getTheirParts() {
        PrefixSizes sizes = new PrefixSizes(new byte[0], OptionalInt.empty(), SMALL_MEMORY_BYTES);
        Runnable addAll = () -> {
            for (int number = 0; number < 40_000; number++) {
                sizes.addKey(bytes("/data/" + number), 100_000, false);
                if (number % 100 == 0) {
                    sizes.addOldRevision(bytes("/data/leader"), 50, true);
                    sizes.addOldRevision(bytes("/jobs/" + number), 50, true);
                    sizes.addOldRevision(bytes("/jobs/" + number), 40, true);
                }
            }
        };
        addAll.run();
        sizes.restart();
        addAll.run();

        assertEquals(
                List.of("/data/ 0", "/jobs/ 800", "/data/leader 400"),
                sizes.split().stream()
                        .map(size -> size.prefix().toStringUtf8() + " " + size.writes())
                        .toList());
    }

    @Test
    void split_fewWrites_makeNoPart() {
        PrefixSizes sizes = new PrefixSizes(new byte[0], OptionalInt.empty());
        sizes.addKey(bytes("/data"), 100_000, false);
        sizes.addKey(bytes("/flag"), 10, true);

        assertEquals(List.of("'/data' 1 keys, 100000 + 0", "rest of '' 1 keys, 10 + 0"), describe(sizes));
    }

    @Test
    void split_prefixWithAThirdOfTheTotal_staysWhole() {
        PrefixSizes sizes = new PrefixSizes(new byte[0], OptionalInt.empty());
        for (int i = 0; i < 9; i++) {
            sizes.addKey(bytes("/registry/" + List.of("events", "pods", "roles").get(i % 3) + "/" + i), 100, false);
        }

        assertEquals(
                List.of(
                        "'/registry/events/' 3 keys, 300 + 0",
                        "'/registry/pods/' 3 keys, 300 + 0",
                        "'/registry/roles/' 3 keys, 300 + 0"),
                describe(sizes));
    }

    @Test
    void split_withDepth_countsEachKeyOnce() {
        assertEquals(
                List.of(
                        "rest of '' 2 keys, 20 + 0",
                        "'/registry/pods/' 2 keys, 20 + 0",
                        "'/registry/nodes/' 1 keys, 10 + 0"),
                split("", 2, "/a", "/registry/nodes/x", "/registry/pods/a/1", "/registry/pods/a/2", "settings"));
        assertEquals(
                List.of("rest of 'a/' 2 keys, 20 + 0", "rest of '' 1 keys, 10 + 0", "'a/b/' 1 keys, 10 + 0"),
                split("", 3, "a", "a/", "a/b", "a/b/c"));
    }

    @Test
    void split_countsDepthFromRootPrefix() {
        assertEquals(
                List.of("'/pods/a/' 2 keys, 20 + 0", "'/pods/b/' 1 keys, 10 + 0"),
                split("/pods/", 1, "/pods/a/1", "/pods/a/2/x", "/pods/b/1", "/nodes/a/1", "/p"));
        assertEquals(List.of("'/registry/' 1 keys, 10 + 0"), split("/reg", 1, "/registry/pods/a/1"));
        assertEquals(List.of("'/reg' 1 keys, 10 + 0"), split("/reg", 0, "/registry/pods/a/1"));
    }

    @Test
    void split_noKeys_isEmpty() {
        assertEquals(List.of(), split("", 2));
    }

    @Test
    void split_sortedKeysOverMemoryLimit_isExactForTheLargest() {
        PrefixSizes sizes = new PrefixSizes(new byte[0], OptionalInt.of(2), SMALL_MEMORY_BYTES);
        long bytes = 0;
        for (int number = 0; number < 100_000; number++) {
            long size = number % 1000 == 7 ? 1_000_000 + number : 1 + number % 50;
            bytes += 2 * size;
            sizes.addKey(bytes("all/" + (1_000_000 + number) + "/a"), size, false);
            sizes.addKey(bytes("all/" + (1_000_000 + number) + "/b"), size, false);
        }

        List<Size> parts = sizes.split();

        assertEquals("'all/1099007/' 2 keys, 2198014 + 0", describe(sizes).get(1));
        assertTrue(parts.size() > 100 && parts.size() < 400, () -> parts.size() + " parts");
        assertTrue(parts.stream().allMatch(part -> part.remainder() || part.keys() == 2));
        assertEquals(200_000, parts.stream().mapToLong(Size::keys).sum());
        assertEquals(bytes, parts.stream().mapToLong(Size::liveBytes).sum());
    }

    /** The key is dropped while it is rare, and each of its revisions is smaller than any other key. */
    @Test
    void restart_largeKeyWasDropped_makesItExact() {
        PrefixSizes sizes = new PrefixSizes(new byte[0], OptionalInt.empty(), SMALL_MEMORY_BYTES);
        Runnable addAll = () -> {
            sizes.addKey(bytes("/a/leader"), 100, false);
            for (int number = 0; number < 20_000; number++) {
                sizes.addKey(bytes("/a/" + number), 4000, false);
                if (number >= 10_000) {
                    sizes.addOldRevision(bytes("/a/leader"), 1000, false);
                }
            }
        };
        addAll.run();
        assertFalse(sizes.isExact());

        sizes.restart();
        addAll.run();

        assertTrue(sizes.isExact());
        assertEquals(
                List.of("rest of '/a/' 20000 keys, 80000000 + 0", "'/a/leader' 1 keys, 100 + 10000000"),
                describe(sizes));
    }

    private static List<String> split(String prefix, int depth, String... keys) {
        PrefixSizes sizes = new PrefixSizes(bytes(prefix), OptionalInt.of(depth));
        for (String key : keys) {
            sizes.addKey(bytes(key), 10, false);
        }
        return describe(sizes);
    }

    private static List<String> describe(PrefixSizes sizes) {
        return sizes.split().stream()
                .map(size ->
                        (size.remainder() ? "rest of '" : "'") + size.prefix().toStringUtf8() + "' " + size.keys()
                                + " keys, " + size.liveBytes() + " + " + size.oldRevisionBytes())
                .toList();
    }

    private static byte[] bytes(String text) {
        return text.getBytes(StandardCharsets.UTF_8);
    }
}
