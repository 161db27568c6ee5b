package io.etcdagent.datadir.backend;

import com.google.protobuf.ByteString;
import com.google.protobuf.CodedInputStream;
import com.google.protobuf.UnsafeByteOperations;
import io.avaje.jsonb.Json;
import io.etcdagent.datadir.CorruptionCollector;
import io.etcdagent.datadir.CorruptionException;
import io.etcdagent.datadir.ProtoMessage;
import io.etcdagent.datadir.StoredMember;
import io.etcdagent.datadir.wal.LockTable;
import java.io.IOException;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.Comparator;
import java.util.HashMap;
import java.util.HexFormat;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.OptionalLong;
import java.util.function.Consumer;
import org.jspecify.annotations.Nullable;

/**
 * Reads a backend file, {@code member/snap/db}, as etcd does (etcd, server/storage/schema and mvcc). etcd may have the
 * file open: {@link #read} returns the state after one commit, or fails. Damaged parts are reported, and the rest is
 * returned. All keys are held in memory, as in etcd itself.
 */
public final class MvccStore {

    /** How often a read is tried if etcd commits meanwhile, which it does ten times a second at most. */
    private static final int MAX_ATTEMPTS = 3;

    private static final int REVISION_BYTES = 17;

    private final BoltFile file;
    private final CorruptionCollector corruptions = new CorruptionCollector();

    private MvccStore(BoltFile file) {
        this.file = file;
    }

    /**
     * Reads something from the file. It may be called several times, and must not read anything after it has returned.
     */
    @FunctionalInterface
    public interface Query<T> {
        T apply(MvccStore store) throws IOException, CorruptionException;
    }

    /**
     * What was read.
     *
     * @param corruptions the damaged parts, which are missing in the value
     */
    public record QueryResult<T>(T value, CorruptionCollector corruptions) {}

    /**
     * Reads from a file in its state after one commit.
     *
     * @throws IOException if the file does not exist or may not be read, or if etcd commits faster than it can be read
     * @throws CorruptionException if the damage makes the data unreachable
     */
    public static <T> QueryResult<T> read(Path path, Query<T> query) throws IOException, CorruptionException {
        for (int attempt = 0; attempt < MAX_ATTEMPTS; attempt++) {
            try (BoltFile file = BoltFile.open(path)) {
                try {
                    MvccStore store = new MvccStore(file);
                    T value = query.apply(store);
                    if (file.isUnchanged()) {
                        return new QueryResult<>(value, store.corruptions);
                    }
                } catch (IOException | CorruptionException e) {
                    if (file.isUnchanged()) {
                        throw e;
                    }
                }
            }
        }
        throw new IOException("etcd writes to " + path + " faster than it can be read; take a snapshot and read that:"
                + " etcd-agentctl snapshot FILE");
    }

    /**
     * The state of the member and of its backend file, as {@code db meta -o json} prints it.
     *
     * @param inUse whether a running etcd has the file open
     * @param usedBytes the size up to the last page that was ever used
     * @param consistentIndex the index of the last raft entry that was applied to the file; unsigned
     * @param term the raft term of that entry; etcd writes it from 3.5 on
     * @param compacted the history before this revision is deleted, or being deleted; 0 if there was no compaction
     * @param compactionFinished false while a compaction is still deleting
     * @param storageVersion etcd writes it from 3.6 on
     * @param clusterVersion the version on which the members agreed
     * @param leaseBytes the size of the pages that hold the leases
     */
    @Json
    public record Info(
            String file,
            boolean inUse,
            long fileBytes,
            int pageSize,
            long usedBytes,
            OptionalLong consistentIndex,
            OptionalLong term,
            long revision,
            long compacted,
            boolean compactionFinished,
            Optional<String> clusterVersion,
            Optional<String> storageVersion,
            boolean authentication,
            long users,
            long roles,
            long leases,
            long leaseBytes,
            List<String> alarms) {}

    /** The version on which the members agreed; empty until they have. */
    public Optional<String> clusterVersion() throws IOException, CorruptionException {
        return text(values("cluster").get("clusterVersion"));
    }

    public Info info() throws IOException, CorruptionException {
        BoltFile.Meta meta = file.meta();
        Map<String, ByteString> values = values("meta");

        List<String> alarms = new ArrayList<>();
        walk("alarm", (key, value) -> alarms.add(parseAlarm(key)));
        long[] leases = {0};
        long leaseBytes = file.walk("lease", (key, value) -> leases[0]++, corruptions);
        Compaction compaction = compaction();
        return new Info(
                file.path().toString(),
                LockTable.system().isLocked(file.path()),
                file.length(),
                meta.pageSize(),
                meta.highWater() * meta.pageSize(),
                number(values.get("consistent_index")),
                number(values.get("term")),
                latestRevision(compaction),
                compaction.revision(),
                compaction.finished(),
                clusterVersion(),
                text(values.get("storageVersion")),
                ByteString.copyFrom(new byte[] {1}).equals(values("auth").get("authEnabled")),
                values("authUsers").size(),
                values("authRoles").size(),
                leases[0],
                leaseBytes,
                alarms);
    }

    /**
     * A key after its last change.
     *
     * @param lease the id of its lease; 0 if it has none
     * @param deleted whether the last change deleted it; lease, version and the size of the value are then 0
     * @param olderBytes the size of keys and values in its older revisions, which only a compaction frees
     */
    @SuppressWarnings("ArrayRecordComponent") // never compared, and the array is not shared
    public record Key(
            byte[] name,
            long createRevision,
            long modRevision,
            long version,
            long lease,
            int valueSize,
            boolean deleted,
            long olderBytes) {}

    /** The keys in their order, including deleted ones that are still in the file. */
    public record Keys(long revision, List<Key> keys) {}

    /**
     * The keys at a revision.
     *
     * @param requestedRevision empty for the newest
     * @throws IOException if the revision is compacted, or not in the file yet
     */
    public Keys keys(OptionalLong requestedRevision, byte[] prefix) throws IOException, CorruptionException {
        long revision = revision(requestedRevision);
        ByteString keyPrefix = ByteString.copyFrom(prefix);
        Map<ByteString, Key> latest = new HashMap<>();
        forEachChange(revision, change -> {
            if (change.key().startsWith(keyPrefix)) {
                Key previous = latest.get(change.key());
                // A change shares the memory of its page. Copying the name frees the page.
                byte[] name = previous == null ? change.key().toByteArray() : previous.name();
                long olderBytes = previous == null ? 0 : previous.olderBytes() + name.length + previous.valueSize();
                latest.put(
                        UnsafeByteOperations.unsafeWrap(name),
                        new Key(
                                name,
                                change.createRevision(),
                                change.revision(),
                                change.version(),
                                change.lease(),
                                change.value().size(),
                                change.deleted(),
                                olderBytes));
            }
        });
        List<Key> keys = new ArrayList<>(latest.values());
        latest.clear();
        keys.sort(Comparator.comparing(Key::name, Arrays::compareUnsigned));
        return new Keys(revision, keys);
    }

    /**
     * A change of a key (mvccpb.KeyValue).
     *
     * @param revision the main revision: that of the transaction
     * @param deleted whether it deleted the key; everything after the key is then empty or 0
     * @param modRevision the same revision, as the entry itself contains it
     * @param version how often the key was changed since it was created, from 1
     */
    public record Change(
            long revision,
            boolean deleted,
            ByteString key,
            ByteString value,
            long createRevision,
            long modRevision,
            long version,
            long lease) {

        /** Whether the numbers fit together. That finds damage that protobuf does not notice. */
        private boolean isConsistent() {
            return deleted
                    || (modRevision == revision
                            && createRevision > 0
                            && createRevision <= modRevision
                            && version > 0
                            && (version == 1) == (createRevision == modRevision));
        }
    }

    /** The changes of a key in their order. */
    public record History(long revision, List<Change> changes) {}

    /**
     * The changes of a key that are still in the file.
     *
     * @param requestedRevision the last revision; empty for the newest
     * @param allChanges false for the last change only
     * @throws IOException if the revision is compacted, or not in the file yet
     */
    public History history(OptionalLong requestedRevision, byte[] name, boolean allChanges)
            throws IOException, CorruptionException {
        long revision = revision(requestedRevision);
        ByteString key = ByteString.copyFrom(name);
        List<Change> history = new ArrayList<>();
        forEachChange(revision, change -> {
            if (change.key().equals(key)) {
                if (!allChanges) {
                    history.clear();
                }
                history.add(change);
            }
        });
        return new History(revision, history);
    }

    /**
     * A lease as it was granted. The time that remains is not in the file: the leader keeps it in memory.
     *
     * @param ttl in seconds, as granted
     */
    public record Lease(long id, long ttl, List<byte[]> keys) {}

    /** The leases in the order of their ids, each with its keys at the newest revision. */
    public record Leases(long revision, List<Lease> leases) {}

    public Leases leases() throws IOException, CorruptionException {
        Map<Long, Lease> leases = new LinkedHashMap<>();
        walk("lease", (key, value) -> {
            Lease lease = lease(key, value);
            leases.put(lease.id(), lease);
        });
        Keys keys = keys(OptionalLong.empty(), new byte[0]);
        for (Key key : keys.keys()) {
            Lease lease = leases.get(key.lease());
            if (lease != null) {
                lease.keys().add(key.name());
            } else if (key.lease() != 0) {
                corruptions.accept(file.corrupt(
                                0,
                                "a key, changed last at revision " + key.modRevision() + ", belongs to lease "
                                        + HexFormat.of().toHexDigits(key.lease()) + ", which is not there")
                        .corruption());
            }
        }
        return new Leases(keys.revision(), List.copyOf(leases.values()));
    }

    /**
     * The members of the cluster, as this file lists them.
     *
     * @param removed the ids of removed members, as etcd prints them
     */
    @Json
    public record Members(List<StoredMember> members, List<String> removed) {}

    public Members members() throws IOException, CorruptionException {
        List<StoredMember> members = new ArrayList<>();
        List<String> removed = new ArrayList<>();
        walk("members", (key, value) -> members.add(StoredMember.read(key.toStringUtf8(), value)));
        walk("members_removed", (key, value) -> removed.add(key.toStringUtf8()));
        return new Members(members, removed);
    }

    /** Checks every page and every entry. */
    public BoltCheck.CheckResult check() throws IOException {
        return check(() -> {});
    }

    /** Like {@link #check()}, and calls {@code beforeEntry} for each entry, which may throw to end the check. */
    public BoltCheck.CheckResult check(Runnable beforeEntry) throws IOException {
        return BoltCheck.of(file, (bucket, key, value) -> {
            beforeEntry.run();
            switch (bucket) {
                case "key" -> {
                    if (isRevisionBump(key, value)) {
                        return;
                    }
                    Change change = parseChange(key, value);
                    if (!change.isConsistent()) {
                        throw new IOException("revision " + change.revision() + " says that it is revision "
                                + change.modRevision() + ", version " + change.version() + " of a key created at "
                                + change.createRevision());
                    }
                }
                case "lease" -> lease(key, value);
                case "members" -> StoredMember.read(key.toStringUtf8(), value);
                case "alarm" -> parseAlarm(key);
                default -> {}
            }
        });
    }

    /** Visits the changes in the file up to a revision, in order. */
    private void forEachChange(long revision, Consumer<Change> visitor) throws IOException, CorruptionException {
        walk("key", (key, value) -> {
            if (isRevisionBump(key, value)) {
                return;
            }
            Change change = parseChange(key, value);
            if (change.revision() <= revision) {
                visitor.accept(change);
            }
        });
    }

    /**
     * Whether this is the entry without a key that {@code snapshot restore --bump-revision} writes. That option
     * requires {@code --mark-compacted}, so an empty entry after the last compaction has another cause.
     */
    private boolean isRevisionBump(ByteString key, ByteString value) throws IOException {
        try {
            return value.isEmpty()
                    && key.size() == REVISION_BYTES
                    && mainRevision(key) <= compaction().revision();
        } catch (CorruptionException e) {
            throw new IOException("an entry is empty, and the compacted revision cannot be read", e);
        }
    }

    /** The wanted revision, or the newest one. Fails if the file does not contain it. */
    private long revision(OptionalLong requestedRevision) throws IOException, CorruptionException {
        Compaction compaction = compaction();
        long latest = latestRevision(compaction);
        long revision = requestedRevision.orElse(latest);
        if (revision < compaction.revision()) {
            throw new IOException(
                    "revision " + revision + " has been compacted; the oldest one left is " + compaction.revision());
        }
        if (revision > latest) {
            throw new IOException("revision " + revision + " is not in this file; the newest is " + latest);
        }
        return revision;
    }

    /** The newest compaction. etcd refuses older revisions as soon as it begins. */
    private record Compaction(long revision, boolean finished) {}

    private Compaction compaction() throws IOException, CorruptionException {
        long[] revisions = {0, 0};
        walk("meta", (key, value) -> {
            switch (key.toStringUtf8()) {
                case "scheduledCompactRev" -> revisions[0] = mainRevision(value);
                case "finishedCompactRev" -> revisions[1] = mainRevision(value);
                default -> {}
            }
        });
        return new Compaction(Math.max(revisions[0], revisions[1]), revisions[0] <= revisions[1]);
    }

    /** The revision of the last entry; if damage makes that unreachable, of the last entry that can be read. */
    private long latestRevision(Compaction compaction) throws IOException, CorruptionException {
        // A new store has revision 1, at which nothing was changed.
        long[] latest = {Math.max(1, compaction.revision())};
        try {
            Optional<ByteString> last = file.lastKey("key");
            if (last.isEmpty() || isRevision(last.get())) {
                return Math.max(latest[0], last.map(MvccStore::bigEndian).orElse(0L));
            }
        } catch (CorruptionException e) {
            // The walk reports the damage.
        }
        walk("key", (key, value) -> latest[0] = Math.max(latest[0], mainRevision(key)));
        return latest[0];
    }

    private void walk(String bucket, BoltFile.EntryVisitor visitor) throws IOException, CorruptionException {
        file.walk(bucket, visitor, corruptions);
    }

    /** All entries of a small bucket. */
    private Map<String, ByteString> values(String bucket) throws IOException, CorruptionException {
        Map<String, ByteString> values = new HashMap<>();
        walk(bucket, (key, value) -> values.put(key.toStringUtf8(), value));
        return values;
    }

    /**
     * Whether this has the form of a key in the bucket {@code key}: two numbers with an underscore between them, and a
     * t at the end for a deletion.
     */
    private static boolean isRevision(ByteString key) {
        boolean isTombstone = key.size() == REVISION_BYTES + 1 && key.byteAt(REVISION_BYTES) == 't';
        return (key.size() == REVISION_BYTES || isTombstone) && key.byteAt(8) == '_' && key.byteAt(0) >= 0;
    }

    private static long mainRevision(ByteString key) throws IOException {
        if (!isRevision(key)) {
            throw new IOException("this should be a revision, which has 17 bytes with a _ between its two numbers,"
                    + " or 18 bytes for a deletion");
        }
        return bigEndian(key);
    }

    private static long bigEndian(ByteString bytes) {
        return bytes.asReadOnlyByteBuffer().getLong();
    }

    /** Reads mvccpb.KeyValue, stored under its revision. */
    private static Change parseChange(ByteString entryKey, ByteString entryValue) throws IOException {
        long revision = mainRevision(entryKey);
        ByteString key = ByteString.EMPTY;
        ByteString value = ByteString.EMPTY;
        long createRevision = 0;
        long modRevision = 0;
        long version = 0;
        long lease = 0;
        CodedInputStream fields = entryValue.newCodedInput();
        fields.enableAliasing(true);
        for (int tag = fields.readTag(); tag != 0; tag = fields.readTag()) {
            switch (tag) {
                case (1 << 3) | 2 -> key = fields.readBytes();
                case 2 << 3 -> createRevision = fields.readInt64();
                case 3 << 3 -> modRevision = fields.readInt64();
                case 4 << 3 -> version = fields.readInt64();
                case (5 << 3) | 2 -> value = fields.readBytes();
                case 6 << 3 -> lease = fields.readInt64();
                default -> fields.skipField(tag);
            }
        }
        if (key.isEmpty()) {
            throw new IOException("revision " + revision + " has no key");
        }
        return new Change(
                revision, entryKey.size() > REVISION_BYTES, key, value, createRevision, modRevision, version, lease);
    }

    /** Reads leasepb.Lease. */
    private static Lease lease(ByteString key, ByteString value) throws IOException {
        ProtoMessage lease = new ProtoMessage(value);
        long id = lease.number(1);
        if (key.size() != Long.BYTES || id != bigEndian(key)) {
            throw new IOException("the entry of another lease contains lease "
                    + HexFormat.of().toHexDigits(id));
        }
        return new Lease(id, lease.number(2), new ArrayList<>());
    }

    /** Describes an etcdserverpb.AlarmMember in words. */
    private static String parseAlarm(ByteString key) throws IOException {
        ProtoMessage alarm = new ProtoMessage(key);
        long type = alarm.number(2);
        String name = type == 1 ? "NOSPACE" : type == 2 ? "CORRUPT" : "alarm " + type;
        return name + " of member " + Long.toHexString(alarm.number(1));
    }

    private static OptionalLong number(@Nullable ByteString value) {
        return value == null || value.size() != Long.BYTES ? OptionalLong.empty() : OptionalLong.of(bigEndian(value));
    }

    private static Optional<String> text(@Nullable ByteString value) {
        return Optional.ofNullable(value).map(ByteString::toStringUtf8);
    }
}
