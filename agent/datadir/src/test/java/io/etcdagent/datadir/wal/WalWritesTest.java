package io.etcdagent.datadir.wal;

import static org.junit.jupiter.api.Assertions.assertEquals;

import io.etcdagent.datadir.testing.WalWriter;
import java.io.IOException;
import java.nio.file.Path;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

class WalWritesTest {

    private static final byte[] NO_OP = new byte[0];

    @TempDir
    Path directory;

    private WalWrites read(WalWriter writer) throws IOException {
        writer.save(64);
        return WalWrites.read(directory, LockTable.system());
    }

    @Test
    void count_includesOnlyEntriesThatMayChangeData() throws IOException {
        WalWrites wal = read(new WalWriter(directory)
                .put(1, 2, "a")
                .entry(2, 2, NO_OP)
                .v2Attributes(3, 2, 7, "{}", false)
                .put(4, 2, "b")
                .put(5, 2, "c")
                .state(2, 0, 4));

        assertEquals(4, wal.commitIndex());
        assertEquals(1, wal.count(1, 4));
        assertEquals(1, wal.count(4, 5));
        assertEquals(3, wal.lastUnchangedIndex(1, 2));
        assertEquals(4, wal.lastUnchangedIndex(4, 2));
    }

    @Test
    void count_excludesReplacedEntries() throws IOException {
        WalWrites wal = read(new WalWriter(directory)
                .put(1, 2, "a")
                .put(2, 2, "b")
                .put(3, 2, "c")
                .entry(2, 3, NO_OP));

        assertEquals(2, wal.lastIndex());
        assertEquals(0, wal.count(1, 2));
    }

    @Test
    void lastUnchangedIndex_ignoresUncommittedEntriesOfOlderTerm() throws IOException {
        WalWrites wal =
                read(new WalWriter(directory).put(1, 2, "a").state(2, 0, 1).entry(2, 2, NO_OP));

        assertEquals(2, wal.lastUnchangedIndex(1, 2));
        assertEquals(1, wal.lastUnchangedIndex(1, 3));
    }

    @Test
    void count_treatsMissingEntriesAsWrites() throws IOException {
        WalWrites wal = read(new WalWriter(directory).entry(10, 2, NO_OP).state(2, 0, 10));

        assertEquals(4, wal.count(5, 10));
        assertEquals(2, wal.count(9, 12));
        assertEquals(5, wal.lastUnchangedIndex(5, 2));
    }
}
