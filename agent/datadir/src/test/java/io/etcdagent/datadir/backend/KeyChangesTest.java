package io.etcdagent.datadir.backend;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertNull;
import static org.junit.jupiter.api.Assertions.assertThrows;

import com.google.protobuf.ByteString;
import io.etcdagent.datadir.CorruptionException;
import io.etcdagent.datadir.backend.KeyChanges.Kind;
import io.etcdagent.datadir.testing.StoreWriter;
import java.io.IOException;
import java.nio.charset.StandardCharsets;
import java.util.Map;
import java.util.TreeMap;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;

class KeyChangesTest {

    private static <T> T read(StoreWriter writer, MvccStore.Query<T> query) throws IOException, CorruptionException {
        return MvccStore.read(BoltFile.of("db", ByteString.copyFrom(writer.write())), query)
                .requireIntact();
    }

    private static Map<String, Kind> compare(
            StoreWriter backup, StoreWriter present, boolean keepsLocks, int keysPerPass) throws Exception {
        Map<String, Kind> changes = new TreeMap<>();
        return read(
                backup,
                restored -> read(present, current -> {
                    new KeyChanges(restored, current, keepsLocks ? ShortLeases.of(current) : ShortLeases.NONE, () -> {})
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
                compare(history(), present, false, keysPerPass));
    }

    @Test
    void forEach_presentLocksAreKept_noneOfThemDiffers() throws Exception {
        StoreWriter present = history()
                .put("lock", new byte[] {2}, 1)
                .put("same", new byte[] {2}, 1)
                .put("new-lock", new byte[] {2}, 1)
                .put("new-event", new byte[] {2}, 2);

        assertEquals(Map.of("new-event", Kind.VANISHES), compare(history(), present, true, 1000));
    }

    @Test
    void toCreations_tooManyKeys_keepsNoneInsteadOfSome() {
        StoreWriter present = history();
        for (int i = 0; i < 9; i++) {
            present.put("large-" + i, new byte[1 << 20], 1);
        }

        IOException error = assertThrows(
                IOException.class,
                () -> read(present, store -> ShortLeases.toCreations(store, ByteString.copyFromUtf8("/own/"))));

        assertEquals("the keys with a short lease take more than 8 MiB", error.getMessage());
    }
}
