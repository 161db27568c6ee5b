package io.etcdagent.simulation.etcd;

import static io.etcdagent.datadir.testing.Protobuf.message;
import static io.etcdagent.datadir.testing.Protobuf.varint;

import io.etcdagent.daemon.etcd.model.KeyValue;
import io.etcdagent.daemon.etcd.model.Member;
import io.etcdagent.daemon.etcd.model.MemberId;
import io.etcdagent.datadir.testing.BoltFileWriter;
import io.etcdagent.datadir.testing.BoltFileWriter.Entry;
import io.etcdagent.datadir.testing.Protobuf;
import io.etcdagent.datadir.testing.StoreWriter;
import io.etcdagent.datadir.testing.WalWriter;
import io.etcdagent.simulation.filesystem.Content;
import io.etcdagent.simulation.host.SimulatedAgent;
import java.net.URI;
import java.nio.ByteBuffer;
import java.nio.charset.StandardCharsets;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.BitSet;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.TreeMap;
import java.util.stream.Collectors;
import org.jspecify.annotations.Nullable;

/**
 * Renders {@link EtcdData} in etcd's file formats, so that the agent reads it with its real parsers. A file is rendered
 * only when it is read. Only a snapshot has the older revisions of keys, and a hash in place of each value.
 */
public final class EtcdFiles {

    /** Holds only the member and cluster IDs, so that frequent preflight reads do not have to render the entries. */
    public static final String FIRST_SEGMENT = "0000000000000000-0000000000000000.wal";

    public static final String LAST_SEGMENT = "0000000000000001-0000000000000001.wal";

    private static final long SEGMENT_BYTES = 64_000_000;
    private static final int PAGE_BYTES = 1024;
    private static final int ELEMENTS_PER_PAGE = 100;

    public enum Kind {
        WAL_HEADER,
        WAL_ENTRIES,
        DATABASE
    }

    /** The content of one of etcd's files. */
    public static final class EtcdFile implements Content {
        private final Kind kind;
        private final EtcdData data;
        private byte @Nullable [] bytes;

        public EtcdFile(Kind kind, EtcdData data) {
            this.kind = kind;
            this.data = data;
        }

        public Kind kind() {
            return kind;
        }

        /** Returns the data of the member as of the last write to this file. */
        public EtcdData data() {
            return data;
        }

        @Override
        public byte[] bytes() {
            if (bytes == null) {
                bytes = switch (kind) {
                    case WAL_HEADER -> newWal(data).toByteArray();
                    case WAL_ENTRIES -> renderEntries(data);
                    case DATABASE -> renderDatabase(data.database(), 0, keyEntries(data.database()));
                };
            }
            return bytes;
        }

        /** Applies the entries that the agent has appended to a WAL. */
        @Override
        public Content afterWrite(byte[] written) {
            return kind == Kind.WAL_ENTRIES && written.length > bytes().length
                    ? new EtcdFile(kind, AppendedEntries.apply(data, written, bytes().length))
                    : Content.of(written);
        }

        @Override
        public long size() {
            return kind == Kind.DATABASE ? data.dbSize() : SEGMENT_BYTES;
        }
    }

    private EtcdFiles() {}

    private static WalWriter newWal(EtcdData data) {
        return new WalWriter(
                Path.of(""), data.memberId().value(), data.clusterId().value());
    }

    private static byte[] renderEntries(EtcdData data) {
        BitSet writes = new BitSet();
        LogEntry entry = data.log();
        for (int index = (int) data.lastIndex(); index > 0; index--) {
            entry = entry.at(index);
            writes.set(index, entry.isWrite());
        }
        WalWriter wal = newWal(data).cutWithoutSaving(1);
        for (int index = 1; index <= data.lastIndex(); index++) {
            if (writes.get(index)) {
                wal.put(index, data.lastTerm(), "key");
            } else {
                wal.entry(index, data.lastTerm(), new byte[0]);
            }
        }
        return wal.state(data.term(), 0, data.lastIndex()).toByteArray();
    }

    /** Returns the database file that etcd creates before it contacts its peers. */
    public static byte[] renderEmptyDatabase() {
        return new BoltFileWriter(PAGE_BYTES, ELEMENTS_PER_PAGE)
                .inlineBucket("key", List.of())
                .inlineBucket("meta", List.of())
                .write();
    }

    /**
     * Returns the database file of a snapshot.
     *
     * @param serialNumber stored in the file to distinguish files that differ only in the omitted data
     */
    static byte[] renderSnapshot(EtcdData data, long serialNumber) {
        List<Entry> history = new ArrayList<>();
        SimulatedKeyStore compacted = data.state().keys().at(data.compactRevision());
        data.state().keys().forEachChange((store, key, index) -> {
            Optional<KeyValue> written = store.get(key);
            if (store.revision() > compacted.revision()
                    || (written.isPresent() && written.equals(compacted.get(key)))) {
                byte[] entryKey = StoreWriter.revisionKey(store.revision(), written.isPresent() ? "" : "t");
                ByteBuffer.wrap(entryKey).putLong(Long.BYTES + 1, index);
                history.add(Entry.of(entryKey, written.map(EtcdFiles::renderKey).orElse(Protobuf.bytes(1, utf8(key)))));
            }
        });
        return renderDatabase(data, serialNumber, history);
    }

    private static byte[] renderKey(KeyValue key) {
        return message(
                Protobuf.bytes(1, utf8(key.key())),
                varint(2, key.createRevision()),
                varint(3, key.modRevision()),
                varint(4, key.createRevision() == key.modRevision() ? 1 : 2),
                Protobuf.bytes(5, bigEndian(key.value().hashCode())),
                varint(6, key.lease()));
    }

    private static byte[] renderDatabase(EtcdData data, long serialNumber, List<Entry> keys) {
        List<Entry> meta = new ArrayList<>();
        meta.add(Entry.of(utf8("consistent_index"), bigEndian(data.appliedIndex())));
        meta.add(Entry.of(utf8("serial_number"), bigEndian(serialNumber)));
        if (data.compactRevision() > 0) {
            for (String name : List.of("scheduledCompactRev", "finishedCompactRev")) {
                meta.add(Entry.of(utf8(name), StoreWriter.revisionKey(data.compactRevision(), "")));
            }
        }
        List<Entry> cluster = data.clusterVersion().stream()
                .map(version -> new Entry("clusterVersion", version.major() + "." + version.minor() + ".0"))
                .toList();
        return new BoltFileWriter(PAGE_BYTES, ELEMENTS_PER_PAGE)
                .bucket("key", keys)
                .bucket(
                        "lease",
                        data.state().leases().entrySet().stream()
                                .map(lease -> Entry.of(
                                        bigEndian(lease.getKey()),
                                        message(
                                                varint(1, lease.getKey()),
                                                varint(2, lease.getValue().toSeconds()))))
                                .toList())
                .inlineBucket("meta", meta)
                .inlineBucket(
                        "members_removed",
                        data.membership().removed().stream()
                                .map(MemberId::hex)
                                .sorted()
                                .map(id -> new Entry(id, "removed"))
                                .toList())
                .inlineBucket(
                        "members",
                        data.members().members().stream()
                                .map(EtcdFiles::memberEntry)
                                .toList())
                .inlineBucket("cluster", cluster)
                .write();
    }

    private static List<Entry> keyEntries(EtcdData data) {
        // One key per revision is enough to tell whether clients have written to the cluster.
        Map<Long, Entry> entries = new TreeMap<>();
        for (KeyValue key : data.keys("")) {
            long revision = key.modRevision();
            byte[] value = message(
                    Protobuf.bytes(1, utf8(key.key())),
                    varint(2, revision),
                    varint(3, revision),
                    varint(4, 1),
                    key.lease() == 0
                            ? new byte[0]
                            : message(Protobuf.bytes(5, utf8(key.value())), varint(6, key.lease())));
            entries.put(revision, Entry.of(StoreWriter.revisionKey(revision, ""), value));
        }
        if (data.revision() > Math.max(1, data.compactRevision())) {
            // If no key has the latest revision, that revision was a deletion.
            entries.putIfAbsent(
                    data.revision(),
                    Entry.of(
                            StoreWriter.revisionKey(data.revision(), "t"),
                            Protobuf.bytes(1, utf8(SimulatedAgent.KEYS.prefix() + "/deleted"))));
        }
        return List.copyOf(entries.values());
    }

    private static Entry memberEntry(Member member) {
        return new Entry(
                member.id().hex(),
                "{\"name\":\"" + member.name() + "\",\"peerURLs\":" + toJson(member.peerUrls()) + ",\"clientURLs\":"
                        + toJson(member.clientUrls()) + ",\"isLearner\":" + member.learner() + "}");
    }

    private static String toJson(List<URI> urls) {
        return urls.stream().map(url -> "\"" + url + "\"").collect(Collectors.joining(",", "[", "]"));
    }

    private static byte[] utf8(String text) {
        return text.getBytes(StandardCharsets.UTF_8);
    }

    private static byte[] bigEndian(long value) {
        return ByteBuffer.allocate(Long.BYTES).putLong(value).array();
    }
}
