package io.etcdagent.datadir.wal;

import static io.etcdagent.datadir.testing.Protobuf.bytes;
import static io.etcdagent.datadir.testing.Protobuf.message;
import static io.etcdagent.datadir.testing.Protobuf.varint;
import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertThrows;

import io.etcdagent.datadir.MemberFiles;
import io.etcdagent.datadir.testing.WalWriter;
import java.io.IOException;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.TreeMap;
import java.util.stream.Collectors;
import java.util.zip.CRC32C;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;

final class V2DataTest {

    private static final Found NONE = new Found(false, false);
    private static final Found REQUESTS = new Found(false, true);

    private final MemberFiles files;
    private final WalWriter wal;

    V2DataTest(@TempDir Path directory) {
        files = new MemberFiles(directory.resolve("wal"), directory.resolve("snap"));
        wal = new WalWriter(files.wal());
    }

    private Found read(long commitIndex) throws IOException {
        wal.state(1, 0, commitIndex).save(0);
        V2Data data = V2Data.read(files, LockTable.system(), () -> {});
        return new Found(data.hasKeys(), data.hasRequests());
    }

    private record Found(boolean hasKeys, boolean hasRequests) {}

    private static byte[] utf8(String text) {
        return text.getBytes(StandardCharsets.UTF_8);
    }

    private static byte[] request(String method, String path) {
        return message(varint(1, 7), bytes(2, utf8(method)), bytes(3, utf8(path)));
    }

    /** Returns the JSON of a node with the given keys. */
    private static String node(List<String> keys) {
        Map<String, List<String>> children = new TreeMap<>();
        for (String key : keys) {
            String[] parts = key.split("/", 2);
            children.computeIfAbsent(parts[0], name -> new ArrayList<>())
                    .addAll(List.of(parts).subList(1, parts.length));
        }
        String json = children.entrySet().stream()
                .map(child -> '"' + child.getKey() + "\":" + node(child.getValue()))
                .collect(Collectors.joining(",", "{", "}"));
        // The value exceeds the parser's buffer.
        return "{\"Value\":\"" + "{\\\"x".repeat(3000) + "\",\"Children\":" + (keys.isEmpty() ? "null" : json) + "}";
    }

    private void snapshot(long index, String keys) throws IOException {
        String store = "{\"Root\":" + node(List.of(keys.split(" ", -1))) + ",\"CurrentIndex\":1}";
        byte[] content = message(bytes(1, utf8(store)), bytes(2, message(varint(2, index), varint(3, 1))));
        CRC32C crc = new CRC32C();
        crc.update(content);
        Files.createDirectories(files.snap());
        Files.write(
                files.snap().resolve(String.format("%016x-%016x.snap", 1, index)),
                message(varint(1, crc.getValue()), bytes(2, content)));
        wal.snapshot(index, 1);
    }

    @Test
    void internalRequestsAndV3Writes_areNotV2Data() throws IOException {
        wal.v2Attributes(1, 1, 0xab, "{}", false)
                .v2Attributes(2, 1, 0xab, "{}", true)
                .entry(3, 1, request("PUT", "/0/version"))
                .entry(4, 1, new byte[0])
                .confChange(5, 1, 0, 0xcd, "{}")
                .put(6, 1, "key");

        assertEquals(NONE, read(6));
    }

    @ParameterizedTest
    @CsvSource({
        "PUT, /1/key, false, true",
        "PUT, /1/key, true, true",
        "POST, /1/queue, false, true",
        "PUT, /1/_hidden/key, false, false",
        "QGET, '', false, false",
        "QGET, /1/key, false, false",
        "SYNC, '', false, false",
        "DELETE, /0/version, true, false"
    })
    void clientRequest_isFound(String method, String path, boolean wrapped, boolean leavesKey) throws IOException {
        wal.entry(1, 1, wrapped ? bytes(2, request(method, path)) : request(method, path));

        assertEquals(new Found(leavesKey, true), read(1));
    }

    @ParameterizedTest
    @CsvSource({"/1/service, false", "/1/service/leader, true", "/1/other, true"})
    void keyInWal_remainsUntilItsDirectoryIsDeleted(String deleted, boolean remains) throws IOException {
        wal.entry(1, 1, request("PUT", "/1/service/leader")).entry(2, 1, request("DELETE", deleted));

        assertEquals(new Found(remains, true), read(2));
    }

    @ParameterizedTest
    @CsvSource({"/1/lock, false", "/1/service/leader, true"})
    void expiringKey_leavesOnlyItsDirectory(String path, boolean remains) throws IOException {
        wal.entry(1, 1, message(request("PUT", path), varint(9, 1_000_000)));

        assertEquals(new Found(remains, true), read(1));
    }

    @Test
    void keysInSnapshot_remainUntilAllAreDeleted() throws IOException {
        wal.put(1, 1, "key");
        snapshot(1, "0/version 1/a/key 1/b");

        wal.entry(2, 1, request("DELETE", "/1/a"));
        assertEquals(new Found(true, true), read(2));

        wal.entry(3, 1, request("DELETE", "/1/b"));
        assertEquals(REQUESTS, read(3));
    }

    /** The snapshot shows that these requests have failed. */
    @ParameterizedTest
    @CsvSource({"DELETE, 1/a/key, true", "PUT, 1, false"})
    void requestBeforeSnapshot_isIgnored(String method, String keys, boolean expected) throws IOException {
        wal.entry(1, 1, request(method, "/1/a"));
        snapshot(1, "0/version " + keys);

        assertEquals(new Found(expected, false), read(1));
    }

    @Test
    void clientRequest_countsOnlyAfterLatestSnapshot() throws IOException {
        wal.entry(1, 1, request("QGET", ""));
        snapshot(1, "0/version 1");
        assertEquals(NONE, read(1));

        wal.entry(2, 1, request("QGET", ""));
        assertEquals(REQUESTS, read(2));
    }

    @ParameterizedTest
    @CsvSource({
        "0/members/ab 1, false",
        "0/members/ab 1/key, true",
        "0/version 1/_hidden/key, false",
        "0/version 1/_hidden 1/key, true",
        "0/version 1 2/enabled 2/roles 2/users, false",
        "0/version 1 2/enabled 2/users/root, true"
    })
    void snapshot_hasKeysOutsideMembership(String keys, boolean expected) throws IOException {
        wal.put(1, 1, "key");
        snapshot(1, keys);

        assertEquals(new Found(expected, false), read(1));
    }

    @Test
    void corruptWal_throws() {
        wal.put(1, 1, "key");

        assertThrows(IOException.class, () -> read(5));
    }
}
