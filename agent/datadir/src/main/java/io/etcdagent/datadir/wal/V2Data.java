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
import java.util.Optional;
import java.util.function.Predicate;
import java.util.regex.Pattern;

/**
 * The v2 API data that a member would load at its next start. etcd 3.6 refuses to start if it finds v2 keys or v2
 * requests (see {@code IsMetaStoreOnly} and {@code v2ToV3Request} in etcd).
 *
 * @param hasKeys whether the latest snapshot has v2 keys, users or roles
 * @param hasRequests whether the WAL has v2 requests after that snapshot. Quorum reads are also written to the WAL,
 *     including every {@code /health} request in etcd 3.4
 */
public record V2Data(boolean hasKeys, boolean hasRequests) {

    private static final JsonStream JSON = JsonStream.builder().build();

    /** The paths at which etcd itself stores member attributes and the cluster version. */
    private static final Pattern INTERNAL_PATH = Pattern.compile("/0/(?:members/[0-9a-f]{1,16}/attributes|version)");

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
        long[] lastRequestIndex = {0};
        WalSummary summary = WalSummary.of(files, locks, limit, record -> {
            if (record instanceof WalRecord.Entry entry && isClientRequest(entry)) {
                lastRequestIndex[0] = Math.max(lastRequestIndex[0], entry.index());
            }
        });
        if (!summary.startable()) {
            throw new IOException("the WAL in " + files.wal() + " is corrupt or changed while it was read");
        }
        Optional<Path> snapshot = summary.startSnapshot().map(files.snap()::resolve);
        return new V2Data(
                snapshot.isPresent() && readHasKeys(snapshot.get()), lastRequestIndex[0] > summary.startIndex());
    }

    /**
     * Checks whether the entry is a v2 client request. A v2 request has its method in field 2 and its path in field 3.
     * The request is either the entire entry, or field 2 of an InternalRaftRequest, which then has no field 3.
     */
    private static boolean isClientRequest(WalRecord.Entry entry) {
        if (entry.confChange() || entry.data().isEmpty()) {
            return false;
        }
        try {
            ProtoMessage message = new ProtoMessage(entry.data().get());
            if (!message.fields().contains(2)) {
                return false;
            }
            ProtoMessage request = message.fields().contains(3) ? message : message.message(2);
            return !request.text(2).equals("PUT")
                    || !INTERNAL_PATH.matcher(request.text(3)).matches();
        } catch (IOException e) {
            // etcd treats an entry that it cannot parse as a v2 request.
            return true;
        }
    }

    /**
     * Checks whether the v2 store has keys, users or roles. Streams the store because it can be larger than the heap.
     */
    private static boolean readHasKeys(Path snapshot) throws IOException {
        try (InputStream bytes = new BufferedInputStream(Channels.newInputStream(MemberFiles.open(snapshot)))) {
            for (int i = 0; i < SNAPSHOT_HEADER_VARINTS; i++) {
                CodedInputStream.readRawVarint32(bytes.read(), bytes);
            }
            try (JsonReader reader = JSON.reader(bytes)) {
                reader.beginObject();
                if (!reader.hasNextField() || !reader.nextField().equals("Root")) {
                    throw new IOException(snapshot + " does not contain a v2 store");
                }
                return anyChild(reader, name -> switch (name) {
                    case MEMBERSHIP_DIRECTORY -> skip(reader);
                    // Ignore empty user and role directories, because they cannot be deleted.
                    case AUTH_DIRECTORY -> anyChild(reader, directory -> anyChild(reader, entry -> true));
                    default -> anyChild(reader, key -> true);
                });
            }
        } catch (JsonException | IndexOutOfBoundsException | IllegalArgumentException e) {
            throw new IOException("the v2 store in " + snapshot + " is malformed", e);
        }
    }

    /**
     * Reads a node until one of its children matches. Like etcd, ignores hidden children.
     *
     * @param matches receives the name of a child, and must consume the child unless it matches
     */
    private static boolean anyChild(JsonReader reader, Predicate<String> matches) {
        reader.beginObject();
        while (reader.hasNextField()) {
            if (!reader.nextField().equals("Children")) {
                reader.skipValue();
            } else if (!reader.isNullValue()) {
                reader.beginObject();
                while (reader.hasNextField()) {
                    String name = reader.nextField();
                    if (name.startsWith("_") ? skip(reader) : matches.test(name)) {
                        return true;
                    }
                }
                reader.endObject();
            }
        }
        reader.endObject();
        return false;
    }

    private static boolean skip(JsonReader reader) {
        reader.skipValue();
        return false;
    }
}
