package io.etcdagent.ctl;

import static java.nio.charset.StandardCharsets.UTF_8;

import io.etcdagent.datadir.testing.StoreWriter;
import io.etcdagent.datadir.testing.WalWriter;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.nio.ByteOrder;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.Arrays;
import java.util.List;
import java.util.stream.Stream;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/** Transcripts of {@code db} and {@code wal}, which read files and need no agent. */
final class FileCommandsGoldenTest {

    /** A Kubernetes Service in the protobuf encoding that Kubernetes uses in etcd. */
    static final String KUBERNETES_SERVICE = "k8s\0\n\r\n\2v1\22\7Service\22\24\n\22\n\3web\22\0\32\11namespace";

    private static final int PAGE_SIZE = 4096;
    private static final int META_ROOT_OFFSET = 32;

    @TempDir
    private Path directory;

    @Test
    void db_matchesGoldenFile() throws IOException {
        writeDatabaseFiles();
        verify(
                "db",
                Stream.of(
                                "prefixes",
                                "prefixes /registry/pods/ --depth 1",
                                "prefixes /none/",
                                "prefixes -o json",
                                "prefixes --depth=-1",
                                "prefixes --rev 3",
                                "keys --rev 8 --detail",
                                "keys 'k\\xff'",
                                "keys /none/",
                                "keys /none/ -o json",
                                "keys /registry/nodes/ -o json",
                                "keys --rev 99",
                                "get /registry/pods/default/a",
                                "get /registry/pods/default/a --history",
                                "get /registry/pods/default/a --rev 3 --raw",
                                "get /registry/services/web",
                                "get /registry/services/web --full",
                                "get /registry/services/",
                                "get /registry/services/ --prefix",
                                "get '' --prefix --rev 3",
                                "get /deleted/ --prefix",
                                "get /deleted/ --prefix --history",
                                "get /deleted/key",
                                "get /deleted/key --history",
                                "get /deleted/key --history -o json",
                                "get /registry/health -o json",
                                "leases",
                                "leases --file DIR/leases",
                                "db meta --file DIR/leases",
                                "prefixes --file DIR/sqlite",
                                "db check --file DIR/sqlite",
                                "db members",
                                "db members -o json",
                                "db meta",
                                "db meta -o json",
                                "db hash",
                                "db hash --rev 2 -o json",
                                "db hash --file DIR/sqlite",
                                "db check",
                                "db check -o json",
                                "get",
                                "get '\\q'",
                                "db meta x",
                                "db check --rev 1",
                                "keys --history",
                                "keys -o classic",
                                "keys key-10 --file DIR/corrupt",
                                "keys key-10 -o json --file DIR/corrupt",
                                "get key-60 --file DIR/corrupt",
                                "db check --file DIR/corrupt",
                                "db check -o json --file DIR/corrupt",
                                "db check --file DIR/snapshot",
                                "db check --file DIR/modified-snapshot",
                                "db check --file DIR/empty",
                                "db check --file DIR/compressed",
                                "keys --file DIR/compacted --rev 2",
                                "keys --file DIR/compacted --rev 3",
                                "keys --file DIR/no-root",
                                "keys --file DIR/text",
                                "leases --file DIR/text",
                                "db members --file DIR/empty",
                                "keys --file DIR/none",
                                "keys --file DIR",
                                "db --file DIR/db hash",
                                "keys /registry/nodes/ --keys-only",
                                "keys --consistency=s",
                                "keys --file")
                        .map(line -> line.contains("--file") ? line : line + " --file DIR/db"));
    }

    @Test
    void wal_matchesGoldenFile() throws IOException {
        writeWals();
        verify(
                "wal",
                Stream.of(
                        "wal summary --dir DIR/data",
                        "wal summary --dir DIR/data/member/wal",
                        "wal summary --dir DIR --wal-dir DIR/data/member/wal",
                        "wal summary --dir DIR/data -o json",
                        "wal summary --dir DIR/bit-flip",
                        "wal summary --dir DIR/torn",
                        "wal summary --dir DIR/incomplete",
                        "wal summary",
                        "wal summary --dir DIR/none",
                        "wal summary --dir DIR",
                        "wal summary --dir DIR/data --limit 1",
                        "wal sumary --dir DIR/data"));
    }

    private void verify(String name, Stream<String> commandLines) throws IOException {
        Transcript transcript = new Transcript(name);
        commandLines.forEach(line -> transcript.add(
                CtlRun.start(directory.resolve("agent.sock"), line.replace("DIR", directory.toString()))));
        transcript.verify(text -> text.replace(directory.toString(), "DIR"));
    }

    private void writeDatabaseFiles() throws IOException {
        byte[] store = new StoreWriter()
                .lease(0x1234, 60)
                .lease(0x99, 3600)
                .put("/registry/pods/default/b", "v".repeat(7))
                .put("/registry/pods/default/a", "old")
                .put("/registry/pods/default/a", "v".repeat(600))
                .put("/registry/nodes/host", "x\u001b[31m".getBytes(UTF_8), 0x1234)
                .put("/deleted/key", "x")
                .delete("/deleted/key")
                .put("/registry/health", "1")
                .put("/registry/services/web", KUBERNETES_SERVICE)
                .put("k\u00ff\n", "1")
                .write();
        Files.write(directory.resolve("db"), store);
        Files.write(
                directory.resolve("compacted"),
                new StoreWriter()
                        .put("a", "1")
                        .put("a", "2")
                        .put("b", "3")
                        .markCompacted(3)
                        .write());
        StoreWriter manyKeys = new StoreWriter();
        for (int i = 0; i < 200; i++) {
            manyKeys.put("key-" + i, "value");
        }
        // Page 3 is the second leaf page and holds 50 keys.
        Files.write(directory.resolve("corrupt"), corruptPageType(manyKeys.write(), 3));
        // Both meta pages point to this root page.
        byte[] singleKey = new StoreWriter().put("a", "1").write();
        int root =
                (int) ByteBuffer.wrap(singleKey).order(ByteOrder.LITTLE_ENDIAN).getLong(META_ROOT_OFFSET);
        Files.write(directory.resolve("no-root"), corruptPageType(singleKey, root));
        Files.writeString(directory.resolve("text"), "not a database");
        Files.writeString(directory.resolve("sqlite"), "SQLite format 3\0 ...");
        StoreWriter leases = new StoreWriter().put("/leased", new byte[1], 300);
        for (int id = 1; id <= 300; id++) {
            leases.lease(id, 60);
        }
        Files.write(directory.resolve("leases"), leases.write());
        Files.writeString(directory.resolve("empty"), "");
        Files.writeString(directory.resolve("compressed"), "PK\u0003\u0004 ...");
        byte[] snapshot = SnapshotTest.appendChecksum(Files.readAllBytes(directory.resolve("db")));
        Files.write(directory.resolve("snapshot"), snapshot);
        snapshot[snapshot.length - 1] ^= 1;
        Files.write(directory.resolve("modified-snapshot"), snapshot);
    }

    private static byte[] corruptPageType(byte[] store, int page) {
        store[page * PAGE_SIZE + 8] = 99;
        return store;
    }

    private void writeWals() throws IOException {
        newWal(directory.resolve("data")).save(1024);

        WalWriter bitFlipWal =
                newWal(directory.resolve("bit-flip")).put(4, 2, "flipped").put(5, 2, "unread");
        List<Integer> recordEnds = bitFlipWal.save(1024);
        byte[] bytes = Files.readAllBytes(bitFlipWal.file());
        bytes[recordEnds.get(recordEnds.size() - 3) + 30] ^= 1;
        Files.write(bitFlipWal.file(), bytes);

        WalWriter tornWal = newWal(directory.resolve("torn"));
        int end = tornWal.save(0).stream().mapToInt(Integer::intValue).max().orElseThrow();
        Files.write(tornWal.file(), Arrays.copyOf(Files.readAllBytes(tornWal.file()), end - 12));

        WalWriter incompleteWal = newWal(directory.resolve("incomplete"));
        incompleteWal.save(1024);
        Files.move(incompleteWal.file(), incompleteWal.file().resolveSibling("0000000000000001-0000000000000004.wal"));
    }

    private static WalWriter newWal(Path dataDirectory) {
        WalWriter wal = new WalWriter(dataDirectory.resolve("member/wal"));
        wal.confChange(1, 1, 0, WalWriter.MEMBER, "{\"id\":1,\"peerURLs\":[\"http://a:2380\"],\"name\":\"a\"}");
        return wal.put(2, 1, "plain").put(3, 2, "bin\u0001ary\\").state(2, WalWriter.MEMBER, 3);
    }
}
