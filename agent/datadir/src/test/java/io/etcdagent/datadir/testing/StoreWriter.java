package io.etcdagent.datadir.testing;

import static io.etcdagent.datadir.testing.Protobuf.bytes;
import static io.etcdagent.datadir.testing.Protobuf.message;
import static io.etcdagent.datadir.testing.Protobuf.varint;

import io.etcdagent.datadir.testing.BoltFileWriter.Entry;
import java.nio.ByteBuffer;
import java.nio.charset.StandardCharsets;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;

/** Writes a database file in etcd's schema, with keys, leases and members. Each change gets its own revision. */
public final class StoreWriter {

    private static final String MEMBER_JSON =
            "{\"id\":8987654321,\"peerURLs\":[\"http://10.0.0.1:2380\"],\"name\":\"etcd-1\","
                    + "\"clientURLs\":[\"http://10.0.0.1:2379\"]}";

    private final List<Entry> changes = new ArrayList<>();
    private final List<Entry> leases = new ArrayList<>();
    private final List<Entry> meta = new ArrayList<>();
    private final Map<String, KeyState> states = new HashMap<>();
    private long revision = 1;
    private List<String> members = List.of("217b5e7b1");

    private record KeyState(long createRevision, long version) {}

    /** Sets the IDs of the members, in hexadecimal. */
    public StoreWriter member(String... ids) {
        members = List.of(ids);
        return this;
    }

    public StoreWriter put(String key, String value) {
        return put(key, value.getBytes(StandardCharsets.UTF_8), 0);
    }

    public StoreWriter put(String key, byte[] value, long lease) {
        revision++;
        KeyState previous = states.getOrDefault(key, new KeyState(revision, 0));
        KeyState state = new KeyState(previous.createRevision(), previous.version() + 1);
        states.put(key, state);
        byte[] message = message(
                bytes(1, key.getBytes(StandardCharsets.ISO_8859_1)),
                varint(2, state.createRevision()),
                varint(3, revision),
                varint(4, state.version()),
                bytes(5, value),
                lease == 0 ? new byte[0] : varint(6, lease));
        changes.add(Entry.of(revisionKey(revision, ""), message));
        return this;
    }

    public StoreWriter delete(String key) {
        revision++;
        states.remove(key);
        changes.add(Entry.of(revisionKey(revision, "t"), bytes(1, key.getBytes(StandardCharsets.ISO_8859_1))));
        return this;
    }

    /** Adds the empty entry that {@code snapshot restore --bump-revision} writes. */
    public StoreWriter bumpRevision(long amount) {
        revision += amount;
        changes.add(Entry.of(revisionKey(revision, ""), new byte[0]));
        return this;
    }

    public StoreWriter lease(long id, long ttl) {
        leases.add(Entry.of(ByteBuffer.allocate(8).putLong(id).array(), message(varint(1, id), varint(2, ttl))));
        return this;
    }

    /** Marks a revision as compacted without removing any entries. */
    public StoreWriter markCompacted(long compactRevision) {
        for (String name : List.of("scheduledCompactRev", "finishedCompactRev")) {
            meta.add(Entry.of(name.getBytes(StandardCharsets.UTF_8), revisionKey(compactRevision, "")));
        }
        return this;
    }

    /** Marks a compaction as begun. */
    public StoreWriter scheduleCompaction(long compactRevision) {
        meta.add(Entry.of("scheduledCompactRev".getBytes(StandardCharsets.UTF_8), revisionKey(compactRevision, "")));
        return this;
    }

    /** Returns the content of the file. */
    public byte[] write() {
        meta.add(Entry.of(
                "consistent_index".getBytes(StandardCharsets.UTF_8),
                ByteBuffer.allocate(8).putLong(revision + 3).array()));
        return new BoltFileWriter(4096, 50)
                .bucket("key", changes)
                .bucket("lease", leases)
                .bucket(
                        "members",
                        members.stream().map(id -> new Entry(id, MEMBER_JSON)).toList())
                .bucket("meta", meta)
                .inlineBucket("members_removed", List.of(new Entry("abcdef", "removed")))
                .inlineBucket("cluster", List.of(new Entry("clusterVersion", "3.5.0")))
                .write();
    }

    /** Encodes a revision as a key of the key bucket. The suffix is "t" for a tombstone, and otherwise empty. */
    public static byte[] revisionKey(long revision, String suffix) {
        return ByteBuffer.allocate(17 + suffix.length())
                .putLong(revision)
                .put((byte) '_')
                .putLong(0)
                .put(suffix.getBytes(StandardCharsets.ISO_8859_1))
                .array();
    }
}
