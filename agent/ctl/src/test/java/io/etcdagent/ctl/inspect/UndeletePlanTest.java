package io.etcdagent.ctl.inspect;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertTrue;

import com.google.protobuf.ByteString;
import io.etcdagent.ctl.inspect.DeletedKeys.Change;
import java.util.List;
import java.util.OptionalLong;
import org.junit.jupiter.api.Test;

class UndeletePlanTest {

    private static Change change(String key, long revision, boolean deleted) {
        return new Change(ByteString.copyFromUtf8(key), revision, deleted, 2, false, () -> new byte[1000]);
    }

    private static void addDeletion(DeletedKeys keys, String key, long revision) {
        keys.add(change(key, revision, true));
        keys.add(change(key, 2, false));
    }

    @Test
    void of_oneLargeDeletionAmongManySmall_keepsItsOwnRow() {
        DeletedKeys keys = DeletedKeys.inHistory(OptionalLong.empty(), Long.MAX_VALUE);
        for (int number = 100; number < 400; number++) {
            addDeletion(keys, "/job/" + number, number < 250 ? number : number + 1);
            addDeletion(keys, "/shop/" + number, 250);
        }

        assertEquals(
                List.of("100 to 249 150 /job/100", "250 300 /shop/100", "251 to 400 150 /job/250"),
                UndeletePlan.of(keys, name -> false).formatTable().stream()
                        .skip(1)
                        .map(row -> row.strip().replaceAll(" +", " "))
                        .toList());
    }

    /** etcd keeps a deletion at the compacted revision, and removes the value before it. */
    @Test
    void compacted_deletionWithoutValue_isCounted() {
        DeletedKeys keys = DeletedKeys.inHistory(OptionalLong.empty(), Long.MAX_VALUE);
        addDeletion(keys, "/a", 9);
        keys.add(change("/b", 8, true));

        assertEquals(1, keys.found().size());
        assertEquals(1, keys.compacted());
    }

    @Test
    void add_beyondTheMemoryLimit_givesUp() {
        DeletedKeys keys = DeletedKeys.inHistory(OptionalLong.empty(), 10_000);
        for (int number = 0; number < 100; number++) {
            addDeletion(keys, "/" + number, 9);
        }

        assertTrue(keys.isOverLimit());
        assertEquals(9, keys.found().size());
    }
}
