package io.etcdagent.datadir.wal;

import com.google.protobuf.CodedInputStream;
import io.avaje.json.JsonException;
import io.avaje.json.JsonReader;
import io.avaje.json.stream.JsonStream;
import io.etcdagent.datadir.MemberFiles;
import io.etcdagent.datadir.ProtoMessage;
import java.io.BufferedInputStream;
import java.io.IOException;
import java.io.InputStream;
import java.nio.channels.Channels;
import java.nio.file.Path;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.SortedSet;
import java.util.TreeSet;
import java.util.function.Consumer;
import java.util.regex.Matcher;
import java.util.regex.Pattern;

/**
 * The v2 API data that a member would load at its next start. etcd 3.6 refuses to start if it finds v2 keys or v2
 * requests (see {@code IsMetaStoreOnly} and {@code v2ToV3Request} in etcd).
 *
 * @param keys the sorted top-level keys and directories that the latest snapshot leaves, with the WAL after it. Users and
 *     roles count as one, with the name {@link #AUTH_DATA}. Not all are listed if there are more than a thousand
 * @param hasRequests whether the WAL has v2 requests after that snapshot. Quorum reads are also written to the WAL,
 *     including every {@code /health} request in etcd 3.4
 */
public record V2Data(List<String> keys, boolean hasRequests) {

    private static final String AUTH_DATA = "users and roles";

    private static final JsonStream JSON = JsonStream.builder().build();

    /** The paths at which etcd itself stores member attributes and the cluster version. */
    private static final Pattern INTERNAL_PATH = Pattern.compile("/0/(?:members/[0-9a-f]{1,16}/attributes|version)");

    /** Matches a client's path, as its top-level name and the rest. A name that begins with "_" is hidden. */
    private static final Pattern KEY_PATH = Pattern.compile("/1/([^/_][^/]*)(/.+)?");

    /** How many top-level names are followed through the WAL, which bounds the memory. */
    private static final int MAX_NAMES = 1000;

    private static final String MEMBERSHIP_DIRECTORY = "0";
    private static final String AUTH_DIRECTORY = "2";

    /**
     * The number of varints before the JSON. A snappb.Snapshot contains a CRC and a raftpb.Snapshot, whose first field
     * is the JSON. Each of these three fields starts with two varints.
     */
    private static final int SNAPSHOT_HEADER_VARINTS = 6;

    /**
     * Reads the WAL and the latest snapshot. etcd may be running.
     *
     * @throws IOException if a file is unreadable or corrupt, or the time limit is exceeded
     */
    public static V2Data read(MemberFiles files, LockTable locks, WalSummary.TimeLimit limit) throws IOException {
        Requests requests = new Requests();
        WalSummary summary = WalSummary.of(files, locks, limit, requests::add);
        if (!summary.startable()) {
            throw new IOException("the WAL in " + files.wal() + " is corrupt or changed while it was read");
        }
        requests.changes.values().removeIf(change -> change.index() <= summary.startIndex());
        Optional<Path> snapshot = summary.startSnapshot().map(files.snap()::resolve);
        SortedSet<String> keys = new TreeSet<>();
        requests.changes.forEach((name, change) -> {
            if (change.remains()) {
                keys.add("/" + name);
            }
        });
        if (snapshot.isPresent()) {
            readKeys(snapshot.get(), requests.changes.keySet(), keys);
        }
        return new V2Data(List.copyOf(keys), requests.lastIndex > summary.startIndex());
    }

    public boolean hasKeys() {
        return !keys.isEmpty();
    }

    /** The last request for a top-level key or directory, and whether that exists afterward and does not expire. */
    private record Change(long index, boolean remains) {}

    /** Collects the v2 requests of clients. The WAL does not have their results, so each is taken to have succeeded. */
    private static final class Requests {
        private final Map<String, Change> changes = new HashMap<>();
        private long lastIndex;

        /** A v2 request is either the entire entry, or field 2 of an InternalRaftRequest, which then has no field 3. */
        void add(WalRecord record) {
            if (!(record instanceof WalRecord.Entry entry)
                    || entry.confChange()
                    || entry.data().isEmpty()) {
                return;
            }
            try {
                ProtoMessage message = new ProtoMessage(entry.data().get());
                if (message.fields().contains(2)) {
                    add(entry.index(), message.fields().contains(3) ? message : message.message(2));
                }
            } catch (IOException e) {
                // etcd treats an entry that it cannot parse as a v2 request.
                lastIndex = Math.max(lastIndex, entry.index());
            }
        }

        /** A request has its method in field 2, its path in field 3, and any time of expiry in field 9. */
        private void add(long index, ProtoMessage request) {
            String method = request.text(2);
            if (!method.equals("PUT") || !INTERNAL_PATH.matcher(request.text(3)).matches()) {
                lastIndex = Math.max(lastIndex, index);
            }
            Matcher path = KEY_PATH.matcher(request.text(3));
            if (!path.matches() || (changes.size() >= MAX_NAMES && !changes.containsKey(path.group(1)))) {
                return;
            }
            // A directory outlasts its keys, whether they expire or are deleted.
            boolean isTopLevel = path.group(2) == null;
            if (method.equals("PUT") || method.equals("POST")) {
                changes.put(path.group(1), new Change(index, !isTopLevel || request.varint(9) == 0));
            } else if (method.equals("DELETE") && isTopLevel) {
                changes.put(path.group(1), new Change(index, false));
            }
        }
    }

    /** Adds the names that the WAL has not changed since. Streams the store, because it can be larger than the heap. */
    private static void readKeys(Path snapshot, Set<String> changed, Set<String> keys) throws IOException {
        try (InputStream bytes = new BufferedInputStream(Channels.newInputStream(MemberFiles.open(snapshot)))) {
            for (int i = 0; i < SNAPSHOT_HEADER_VARINTS; i++) {
                CodedInputStream.readRawVarint32(bytes.read(), bytes);
            }
            try (JsonReader reader = JSON.reader(bytes)) {
                reader.beginObject();
                if (!reader.hasNextField() || !reader.nextField().equals("Root")) {
                    throw new IOException(snapshot + " does not contain a v2 store");
                }
                forEachChild(reader, name -> {
                    switch (name) {
                        case MEMBERSHIP_DIRECTORY -> reader.skipValue();
                        // Ignore empty user and role directories, because they cannot be deleted.
                        case AUTH_DIRECTORY ->
                            forEachChild(
                                    reader,
                                    directory -> forEachChild(reader, entry -> {
                                        keys.add(AUTH_DATA);
                                        reader.skipValue();
                                    }));
                        default ->
                            forEachChild(reader, key -> {
                                if (!changed.contains(key) && keys.size() < MAX_NAMES) {
                                    keys.add("/" + key);
                                }
                                reader.skipValue();
                            });
                    }
                });
            }
        } catch (JsonException | IndexOutOfBoundsException | IllegalArgumentException e) {
            throw new IOException("the v2 store in " + snapshot + " is malformed", e);
        }
    }

    /**
     * Reads a node. Like etcd, ignores hidden children.
     *
     * @param visitor receives the name of a child, and must consume the child
     */
    private static void forEachChild(JsonReader reader, Consumer<String> visitor) {
        reader.beginObject();
        while (reader.hasNextField()) {
            if (!reader.nextField().equals("Children")) {
                reader.skipValue();
            } else if (!reader.isNullValue()) {
                reader.beginObject();
                while (reader.hasNextField()) {
                    String name = reader.nextField();
                    if (name.startsWith("_")) {
                        reader.skipValue();
                    } else {
                        visitor.accept(name);
                    }
                }
                reader.endObject();
            }
        }
        reader.endObject();
    }
}
