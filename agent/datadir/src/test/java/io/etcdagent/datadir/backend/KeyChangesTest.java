package io.etcdagent.datadir.backend;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertNull;
import static org.junit.jupiter.api.Assertions.assertTrue;

import com.google.protobuf.ByteString;
import io.etcdagent.datadir.CorruptionException;
import io.etcdagent.datadir.backend.KeyChanges.Kind;
import io.etcdagent.datadir.testing.StoreWriter;
import java.io.IOException;
import java.nio.channels.FileChannel;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.StandardOpenOption;
import java.util.List;
import java.util.Map;
import java.util.TreeMap;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;

class KeyChangesTest {

    private static <T> T read(StoreWriter writer, MvccStore.Query<T> query) throws IOException, CorruptionException {
        return MvccStore.read(BoltFile.of("db", ByteString.copyFrom(writer.write())), query)
                .requireIntact();
    }

    private static Map<String, Kind> compare(StoreWriter backup, StoreWriter present, int keysPerPass)
            throws Exception {
        Map<String, Kind> changes = new TreeMap<>();
        return read(
                backup,
                restored -> read(present, current -> {
                    new KeyChanges(restored, current, () -> {})
                            .forEach(
                                    (key, kind) ->
                                            assertNull(changes.put(new String(key, StandardCharsets.UTF_8), kind)),
                                    keysPerPass);
                    return changes;
                }));
    }

    private static StoreWriter history() {
        return new StoreWriter()
                .lease(1, 300)
                .lease(2, 301)
                .put("same", "1")
                .put("rewritten", "1")
                .put("changed", "0")
                .put("changed", "1")
                .put("deleted", "1")
                .put("gone", "1")
                .delete("gone")
                .put("lock", new byte[] {1}, 1)
                .put("event", new byte[] {1}, 2);
    }

    @ParameterizedTest
    @ValueSource(ints = {1, 3, 1000})
    void forEach_anyNumberOfPasses_visitsEachDifferenceOnce(int keysPerPass) throws Exception {
        StoreWriter present = history()
                .put("rewritten", "1")
                .put("changed", "2")
                .delete("deleted")
                .put("new", "1")
                .delete("event");

        assertEquals(
                Map.of(
                        "changed", Kind.CHANGES,
                        "deleted", Kind.COMES_BACK,
                        "event", Kind.COMES_BACK,
                        "lock", Kind.VANISHES,
                        "new", Kind.VANISHES),
                compare(history(), present, keysPerPass));
    }

    @Test
    void shorten_setsOnlyShortLeasesToOneSecond(@TempDir Path directory) throws Exception {
        Path file = Files.write(
                directory.resolve("db"),
                history().lease(3, 5).lease(4, 128).lease(Long.MAX_VALUE, 3600).write());

        try (FileChannel channel = FileChannel.open(file, StandardOpenOption.WRITE)) {
            MvccStore.read(file, ShortLeases::of).requireIntact().shorten(channel);
        }

        assertEquals(
                List.of(1L, 301L, 1L, 1L, 3600L),
                MvccStore.read(file, MvccStore::leases).requireIntact().leases().stream()
                        .map(MvccStore.Lease::ttl)
                        .toList());
        assertTrue(MvccStore.read(file, MvccStore::check).value().valid());
    }
}
