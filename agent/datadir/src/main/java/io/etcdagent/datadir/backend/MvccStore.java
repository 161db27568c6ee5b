package io.etcdagent.datadir.backend;

import com.google.protobuf.ByteString;
import com.google.protobuf.CodedInputStream;
import com.google.protobuf.UnsafeByteOperations;
import io.avaje.jsonb.Json;
import io.etcdagent.datadir.CorruptionCollector;
import io.etcdagent.datadir.CorruptionException;
import io.etcdagent.datadir.PrefixSizes;
import io.etcdagent.datadir.ProtoMessage;
import io.etcdagent.datadir.StoredMember;
import io.etcdagent.datadir.wal.LockTable;
import io.etcdagent.datadir.wal.RaftRequests;
import java.io.IOException;
import java.nio.charset.StandardCharsets;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.Comparator;
import java.util.HashMap;
import java.util.HashSet;
import java.util.HexFormat;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.OptionalInt;
import java.util.OptionalLong;
import java.util.Set;
import java.util.TreeMap;
import java.util.concurrent.atomic.AtomicLong;
import java.util.function.Consumer;
import java.util.function.LongConsumer;
import java.util.function.Predicate;
import java.util.zip.CRC32C;
import org.jspecify.annotations.Nullable;

/**
 * Reads keys, leases and members from a database file, following the schema in etcd's {@code server/storage/schema} and
 * {@code server/storage/mvcc} packages. etcd may have the file open: {@link #read} either sees a single commit or
 * fails. Corrupt parts are reported and skipped. As in etcd itself, all keys are held in memory, except by
 * {@link #usage} and a filtered {@code forEachChange}.
 */
public final class MvccStore {

    // The values of etcdserverpb.AlarmType.
    private static final long ALARM_NOSPACE = 1;
    private static final long ALARM_CORRUPT = 2;

    /** How many times a read is tried if it overlaps with commits. etcd commits at most ten times per second. */
    private static final int MAX_ATTEMPTS = 3;

    private static final int REVISION_BYTES = 17;

    // The tags of the fields of mvccpb.KeyValue: the field's number, and 2 if it has a length.
    private static final int KEY_TAG = (1 << 3) | 2;
    private static final int CREATE_REVISION_TAG = 2 << 3;
    private static final int MOD_REVISION_TAG = 3 << 3;
    private static final int VERSION_TAG = 4 << 3;
    private static final int VALUE_TAG = (5 << 3) | 2;
    private static final int LEASE_TAG = 6 << 3;

    /** The most that an mvccpb.KeyValue has besides its key and value: six tags, each with a varint. */
    private static final int MAX_FRAMING_BYTES = 6 * 11;

    private final BoltFile file;
    private final CorruptionCollector corruptions = new CorruptionCollector();

    private MvccStore(BoltFile file) {
        this.file = file;
    }

    /** A query on the store. It may be retried, and must not access the store after it returns. */
    @FunctionalInterface
    public interface Query<T> {
        T apply(MvccStore store) throws IOException, CorruptionException;
    }

    /**
     * The result of a query.
     *
     * @param corruptions the corrupt parts that were skipped
     */
    public record QueryResult<T>(T value, CorruptionCollector corruptions) {

        /** Returns the value, unless a part of the file was skipped. */
        public T requireIntact() throws CorruptionException {
            if (corruptions.count() > 0) {
                throw new CorruptionException(corruptions.retained().get(0));
            }
            return value;
        }
    }

    /**
     * Runs a query against a single commit of a file.
     *
     * @throws FileChangedException if the file changes during every attempt
     * @throws IOException if the file is missing or unreadable
     * @throws CorruptionException if corruption makes the data unreachable
     */
    public static <T> QueryResult<T> read(Path path, Query<T> query) throws IOException, CorruptionException {
        for (int attempt = 0; attempt < MAX_ATTEMPTS; attempt++) {
            try (BoltFile file = BoltFile.open(path)) {
                try {
                    QueryResult<T> result = read(file, query);
                    if (file.isUnchanged()) {
                        return result;
                    }
                } catch (IOException | CorruptionException e) {
                    if (file.isUnchanged()) {
                        throw e;
                    }
                }
            }
        }
        throw new FileChangedException(path);
    }

    /** Runs a query once. It is up to the caller to verify that the commit has stayed intact. */
    public static <T> QueryResult<T> read(BoltFile file, Query<T> query) throws IOException, CorruptionException {
        MvccStore store = new MvccStore(file);
        return new QueryResult<>(query.apply(store), store.corruptions);
    }

    /** Thrown if etcd commits so often that no read of its file sees a single commit. */
    public static final class FileChangedException extends IOException {

        private static final long serialVersionUID = 1;

        private FileChangedException(Path path) {
            super(path + " changes too quickly to be read consistently.");
        }
    }

    /**
     * The output of {@code db meta -o json}.
     *
     * @param inUse whether a running etcd has the file open
     * @param usedBytes the size up to the high-water mark
     * @param consistentIndex the unsigned index of the last applied raft entry
     * @param term the term of that entry; present since etcd 3.5
     * @param compacted the revision of the latest compaction, finished or not, or 0
     * @param compactionFinished false while a compaction is in progress
     * @param storageVersion present since etcd 3.6
     * @param leaseBytes the size of the lease bucket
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

    /** Returns whether a CORRUPT alarm was active when this file was last written. */
    public boolean hasCorruptAlarm() throws IOException, CorruptionException {
        List<Long> types = new ArrayList<>();
        walk("alarm", (key, value) -> types.add(new ProtoMessage(key).varint(2)));
        return types.contains(ALARM_CORRUPT);
    }

    /** Returns the {@link RaftRequests} that disarm all alarms. */
    public List<ByteString> toDisarmRequests() throws IOException, CorruptionException {
        List<ByteString> requests = new ArrayList<>();
        walk("alarm", (key, value) -> {
            ProtoMessage alarm = new ProtoMessage(key);
            requests.add(RaftRequests.disarm(alarm.varint(1), alarm.varint(2)));
        });
        return requests;
    }

    /**
     * A user of etcd's authentication (User in etcd's api/authpb/auth.proto).
     *
     * @param passwordHash the salted hash, or an empty string for a user without a password
     */
    public record StoredUser(String name, String passwordHash, List<String> roles) {}

    /** Returns the users sorted by name, whether or not authentication is enabled. */
    public List<StoredUser> users() throws IOException, CorruptionException {
        List<StoredUser> users = new ArrayList<>();
        walk("authUsers", (key, value) -> {
            ProtoMessage user = new ProtoMessage(value);
            users.add(new StoredUser(key.toStringUtf8(), user.text(2), user.texts(3)));
        });
        return users;
    }

    /** Returns each role's authpb.Role by its name. */
    public Map<String, ByteString> roles() throws IOException, CorruptionException {
        return readBucket("authRoles");
    }

    /** Returns the cluster version, or empty if it has not been decided yet. */
    public Optional<String> clusterVersion() throws IOException, CorruptionException {
        return parseString(readBucket("cluster").get("clusterVersion"));
    }

    /** Returns the index of the last applied raft entry, or empty if the file records none. */
    public OptionalLong consistentIndex() throws IOException, CorruptionException {
        return parseLong(readBucket("meta").get("consistent_index"));
    }

    public Info info() throws IOException, CorruptionException {
        BoltFile.Meta meta = file.meta();
        Map<String, ByteString> values = readBucket("meta");

        List<String> alarms = new ArrayList<>();
        walk("alarm", (key, value) -> alarms.add(parseAlarm(key)));
        long[] leases = {0};
        long leaseBytes = file.walk("lease", (key, value) -> leases[0]++, corruptions);
        Compaction compaction = readCompaction();
        return new Info(
                file.path().toString(),
                LockTable.system().isLocked(file.path()),
                file.length(),
                meta.pageSize(),
                meta.highWaterMark() * meta.pageSize(),
                consistentIndex(),
                parseLong(values.get("term")),
                latestRevision(compaction),
                compaction.revision(),
                compaction.finishedRevision() == compaction.revision(),
                clusterVersion(),
                parseString(values.get("storageVersion")),
                ByteString.copyFrom(new byte[] {1}).equals(readBucket("auth").get("authEnabled")),
                readBucket("authUsers").size(),
                readBucket("authRoles").size(),
                leases[0],
                leaseBytes,
                alarms);
    }

    /**
     * The latest state of a key.
     *
     * @param lease the ID of the attached lease, or 0
     * @param deleted whether the key is deleted, in which case lease, version and value size are 0
     */
    @SuppressWarnings("ArrayRecordComponent") // never compared, and the array is not shared
    public record Key(
            byte[] name,
            long createRevision,
            long modRevision,
            long version,
            long lease,
            int valueSize,
            boolean deleted) {}

    /** Sorted keys, including deleted keys that have not been compacted. */
    public record Keys(long revision, List<Key> keys) {}

    /**
     * Returns the keys with a prefix at a revision.
     *
     * @param requestedRevision the revision, or empty for the latest
     * @throws IOException if the revision is compacted or in the future
     */
    public Keys keys(OptionalLong requestedRevision, byte[] prefix) throws IOException, CorruptionException {
        long revision = resolveRevision(requestedRevision);
        ByteString keyPrefix = ByteString.copyFrom(prefix);
        Map<ByteString, Key> latestByKey = new HashMap<>();
        forEachChange(revision, change -> {
            if (change.key().startsWith(keyPrefix)) {
                Key previous = latestByKey.get(change.key());
                // Copy the key, so that it does not retain its page.
                byte[] name = previous == null ? change.key().toByteArray() : previous.name();
                latestByKey.put(
                        UnsafeByteOperations.unsafeWrap(name),
                        new Key(
                                name,
                                change.createRevision(),
                                change.revision(),
                                change.version(),
                                change.lease(),
                                change.value().size(),
                                change.deleted()));
            }
        });
        List<Key> keys = new ArrayList<>(latestByKey.values());
        latestByKey.clear();
        keys.sort(Comparator.comparing(Key::name, Arrays::compareUnsigned));
        return new Keys(revision, keys);
    }

    /**
     * Returns the keys with a prefix at a revision, with their values, sorted by name.
     *
     * @param requestedRevision the revision, or empty for the latest
     * @throws IOException if the revision is compacted or in the future
     */
    public Changes values(OptionalLong requestedRevision, byte[] prefix) throws IOException, CorruptionException {
        long revision = resolveRevision(requestedRevision);
        ByteString keyPrefix = ByteString.copyFrom(prefix);
        Map<ByteString, Change> latestByKey = new TreeMap<>(ByteString.unsignedLexicographicalComparator());
        forEachChange(revision, change -> {
            if (change.key().startsWith(keyPrefix)) {
                // A put would keep the former key, and with it the former page.
                latestByKey.remove(change.key());
                if (!change.deleted()) {
                    latestByKey.put(change.key(), change);
                }
            }
        });
        return new Changes(revision, List.copyOf(latestByKey.values()));
    }

    /**
     * What takes the space of a database at a revision. Later revisions are not counted.
     *
     * @param databaseBytes the size that counts toward the quota, including free pages
     * @param liveBytes the size of all current keys and values, also outside the prefix
     * @param oldRevisionBytes the stored size of all overwritten and deleted entries, which a compaction frees
     * @param slackBytes about what a defragmentation would gain in pages that etcd counts as in use, although a
     *     compaction has left them partly empty
     * @param writes the number of puts and deletions after the compacted revision, also outside the prefix
     * @param prefixes the parts of the prefix
     */
    public record Usage(
            long revision,
            long databaseBytes,
            long liveBytes,
            long oldRevisionBytes,
            long slackBytes,
            long writes,
            long compactedRevision,
            List<PrefixSizes.Size> prefixes) {}

    /**
     * Measures what takes the space, with at most 10 MiB of memory for any number and size of keys.
     *
     * @param requestedRevision the revision, or empty for the latest
     * @param depth see {@link PrefixSizes#PrefixSizes(byte[], OptionalInt)}
     * @param progress is called for each entry with the bytes so far, which exceed the file's size if it takes several
     *     passes. It may throw an unchecked exception to abort the read
     * @throws IOException if the revision is compacted or in the future
     */
    public Usage usage(OptionalLong requestedRevision, byte[] prefix, OptionalInt depth, LongConsumer progress)
            throws IOException, CorruptionException {
        long revision = resolveRevision(requestedRevision);
        AtomicLong slackBytes = new AtomicLong();
        Compaction compaction = readCompaction();
        UsageCounter counter = new UsageCounter(
                visitor -> slackBytes.set(forEachEntryBackward(revision, visitor)), compaction, progress);
        PrefixSizes sizes = new PrefixSizes(prefix, depth);
        UsageCounter.Totals totals = counter.count(sizes);
        if (!sizes.isExact()) {
            sizes.restart();
            counter.count(sizes);
        }
        long databaseBytes = file.meta().highWaterMark() * file.meta().pageSize();
        return new Usage(
                revision,
                databaseBytes,
                totals.liveBytes(),
                totals.oldRevisionBytes(),
                slackBytes.get(),
                totals.writes(),
                compaction.revision(),
                sizes.split());
    }

    /**
     * Visits all entries up to a revision, newest first, without reading their values.
     *
     * @return see {@link Usage#slackBytes}
     */
    private long forEachEntryBackward(long revision, Consumer<UsageCounter.Entry> visitor)
            throws IOException, CorruptionException {
        PackedSize packed = new PackedSize(file.meta().pageSize());
        BoltFile.ElementVisitor reader = (page, index) -> {
            packed.add(countStoredBytes(page, index, page.key(index)));
            visitWithoutValue(page, index, revision, visitor);
        };
        long bucketBytes = file.walk("key", BoltFile.Order.DESCENDING, reader, corruptions);
        return Math.max(0, bucketBytes - packed.bytes());
    }

    /** Passes on an entry of the key bucket, unless it is after the revision. */
    private void visitWithoutValue(Page page, int index, long revision, Consumer<UsageCounter.Entry> visitor)
            throws IOException, CorruptionException {
        long bytesBeforeValue = countBytesBeforeValue(page.valueStart(index, MAX_FRAMING_BYTES));
        page.visit(index, page.valueStart(index, bytesBeforeValue), (key, start) -> {
            if (mainRevision(key) <= revision && !isRevisionBump(key, start)) {
                visitor.accept(parseEntry(key, start, countStoredBytes(page, index, key)));
            }
        });
    }

    private static long countStoredBytes(Page page, int index, ByteString key) {
        return Page.ELEMENT_BYTES + key.size() + page.valueLength(index);
    }

    /** Returns an upper bound for the offset of the value in an mvccpb.KeyValue, whose first field is the key. */
    private static long countBytesBeforeValue(ByteString start) {
        try {
            CodedInputStream fields = start.newCodedInput();
            fields.readTag();
            return Integer.toUnsignedLong(fields.readRawVarint32()) + MAX_FRAMING_BYTES;
        } catch (IOException e) {
            // The entry is empty or malformed, which its parser decides.
            return MAX_FRAMING_BYTES;
        }
    }

    /** Parses an mvccpb.KeyValue up to the length of its value. etcd writes the fields in the order of their numbers. */
    private static UsageCounter.Entry parseEntry(ByteString entryKey, ByteString start, long storedBytes)
            throws IOException {
        long revision = mainRevision(entryKey);
        ByteString key = ByteString.EMPTY;
        long version = 0;
        CodedInputStream fields = start.newCodedInput();
        int tag = fields.readTag();
        for (; tag != 0 && tag != VALUE_TAG; tag = fields.readTag()) {
            switch (tag) {
                case KEY_TAG -> key = fields.readBytes();
                case VERSION_TAG -> version = fields.readInt64();
                default -> fields.skipField(tag);
            }
        }
        long valueBytes = tag == 0 ? 0 : Integer.toUnsignedLong(fields.readRawVarint32());
        if (key.isEmpty() || valueBytes > storedBytes) {
            throw new IOException("revision " + revision + (key.isEmpty() ? " has no key" : " is truncated"));
        }
        return new UsageCounter.Entry(
                revision, key.toByteArray(), entryKey.size() > REVISION_BYTES, version, valueBytes, storedBytes);
    }

    /**
     * One revision of a key (mvccpb.KeyValue).
     *
     * @param revision the main revision, from the bucket key
     * @param deleted whether this is a tombstone, in which case all components after {@code key} are empty or 0
     * @param modRevision the revision as stored in the value; equal to {@code revision} unless corrupt
     * @param version the number of writes since the key was created, starting at 1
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

        /** Cross-checks the revisions, which detects corruption that protobuf parsing does not. */
        private boolean isConsistent() {
            return deleted
                    || (modRevision == revision
                            && createRevision > 0
                            && createRevision <= modRevision
                            && version > 0
                            && (version == 1) == (createRevision == modRevision));
        }
    }

    /** Revisions of keys, as of a revision of the store. */
    public record Changes(long revision, List<Change> changes) {}

    /**
     * Returns the uncompacted revisions of the selected keys, oldest first.
     *
     * @param requestedRevision the last revision to include, or empty for the latest
     * @param allChanges false to return only the last change
     * @throws IOException if the revision is compacted or in the future
     */
    public Changes history(OptionalLong requestedRevision, Predicate<ByteString> keys, boolean allChanges)
            throws IOException, CorruptionException {
        long revision = resolveRevision(requestedRevision);
        List<Change> history = new ArrayList<>();
        forEachChange(
                revision,
                /* newestFirst= */ false,
                (key, valueBytes) -> keys.test(key),
                change -> {
                    if (!allChanges) {
                        history.clear();
                    }
                    history.add(change);
                });
        return new Changes(revision, history);
    }

    /** Selects changes before their values are read. */
    @FunctionalInterface
    public interface ChangeFilter {
        /** Is called for every entry, and may throw an unchecked exception to abort the read. */
        boolean test(ByteString key, long valueBytes);
    }

    /** Visits the selected changes up to a revision, one at a time. It reads no other value. */
    public void forEachChange(long revision, boolean newestFirst, ChangeFilter filter, Consumer<Change> visitor)
            throws IOException, CorruptionException {
        boolean[] isSelected = {false};
        BoltFile.ElementVisitor reader = (page, index) -> {
            isSelected[0] = false;
            visitWithoutValue(
                    page,
                    index,
                    revision,
                    entry -> isSelected[0] =
                            filter.test(UnsafeByteOperations.unsafeWrap(entry.key()), entry.valueBytes()));
            if (isSelected[0]) {
                page.visit(index, (key, value) -> visitor.accept(parseChange(key, value)));
            }
        };
        file.walk("key", newestFirst ? BoltFile.Order.DESCENDING : BoltFile.Order.ASCENDING, reader, corruptions);
    }

    /**
     * A lease. The remaining TTL is not persisted; only the leader tracks it.
     *
     * @param ttl the granted TTL in seconds
     */
    public record Lease(long id, long ttl, List<byte[]> keys) {}

    /** The leases sorted by ID, with their keys at the latest revision. */
    public record Leases(long revision, List<Lease> leases) {}

    public Leases leases() throws IOException, CorruptionException {
        Map<Long, Lease> leases = new LinkedHashMap<>();
        walk("lease", (key, value) -> {
            Lease lease = parseLease(key, value);
            leases.put(lease.id(), lease);
        });
        Keys keys = keys(OptionalLong.empty(), new byte[0]);
        for (Key key : keys.keys()) {
            Lease lease = leases.get(key.lease());
            if (lease != null) {
                lease.keys().add(key.name());
            } else if (key.lease() != 0) {
                corruptions.accept(file.corruptionException(
                                0,
                                "the key modified at revision " + key.modRevision() + " refers to missing lease "
                                        + HexFormat.of().toHexDigits(key.lease()))
                        .corruption());
            }
        }
        return new Leases(keys.revision(), List.copyOf(leases.values()));
    }

    /**
     * The cluster membership recorded in the file.
     *
     * @param removed the hexadecimal IDs of removed members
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

    /**
     * The hash of the keys up to a revision.
     *
     * @param hash an unsigned 32-bit value
     * @param compacted the revision of the latest compaction, or 0. Two hashes are comparable only if their compact
     *     revisions match
     */
    @Json
    public record Hash(long hash, long revision, long compacted) {}

    /**
     * Computes the same hash as etcd's HashKV call: a CRC-32C of the bucket's name and its entries. Entries up to the
     * compact revision are included only if they are still current at the hashed revision, or if the keyspace is empty
     * at that revision.
     *
     * @param requestedRevision the last revision to include, or empty for the latest
     * @throws IOException if the revision is compacted or in the future
     */
    public Hash hash(OptionalLong requestedRevision) throws IOException, CorruptionException {
        long revision = resolveRevision(requestedRevision);
        long compacted = readCompaction().revision();
        Set<ByteString> currentEntries = findCurrentEntries(revision);
        CRC32C crc = new CRC32C();
        crc.update("key".getBytes(StandardCharsets.US_ASCII));
        walk("key", (key, value) -> {
            long main = mainRevision(key);
            // Newer etcd versions keep the tombstones at the compact revision in the file, but do not hash them.
            boolean isCompactedTombstone = main == compacted && key.size() > REVISION_BYTES;
            boolean isRetained = main > compacted || currentEntries.isEmpty() || currentEntries.contains(key);
            if (main <= revision && isRetained && !isCompactedTombstone) {
                crc.update(key.toByteArray());
                crc.update(value.toByteArray());
            }
        });
        return new Hash(crc.getValue(), revision, compacted);
    }

    /** Returns the bucket keys of the entries that are current at the given revision. */
    private Set<ByteString> findCurrentEntries(long revision) throws IOException, CorruptionException {
        Map<ByteString, ByteString> entryByName = new HashMap<>();
        walk("key", (key, value) -> {
            if (mainRevision(key) > revision) {
                return;
            }
            // etcd indexes a revision bump under the empty key. The bytes are copied, so that no page is retained.
            ByteString name = isRevisionBump(key, value)
                    ? ByteString.EMPTY
                    : ByteString.copyFrom(parseChange(key, value).key().toByteArray());
            if (key.size() > REVISION_BYTES) {
                entryByName.remove(name);
            } else {
                entryByName.put(name, ByteString.copyFrom(key.toByteArray()));
            }
        });
        return new HashSet<>(entryByName.values());
    }

    /** Reads every revision of every key, and returns their number. The callback precedes each, and may throw to abort. */
    public long countChanges(Runnable beforeEntry) throws IOException, CorruptionException {
        long[] count = {0};
        forEachChange(Long.MAX_VALUE, change -> {
            beforeEntry.run();
            count[0]++;
        });
        return count[0];
    }

    /** Checks every page and every entry. */
    public BoltCheck.CheckResult check() throws IOException {
        return check(() -> {});
    }

    /** Like {@link #check()}, but starts a thread that verifies the checksum meanwhile. */
    public BoltCheck.CheckResult checkInParallel() throws IOException {
        return BoltCheck.of(file, entryCheck(() -> {}), BoltCheck.Hashing.ON_SECOND_THREAD);
    }

    /**
     * Like {@link #check()}, but calls {@code beforeEntry} before each entry. The callback may throw to abort the
     * check.
     */
    public BoltCheck.CheckResult check(Runnable beforeEntry) throws IOException {
        return BoltCheck.of(file, entryCheck(beforeEntry), BoltCheck.Hashing.AFTERWARD);
    }

    /**
     * Like {@link #check()}, for a snapshot whose checksum was already verified while it was downloaded.
     *
     * @param keyEntries also gets each entry of the key bucket, which saves its caller a pass over the file
     */
    public BoltCheck.CheckResult checkStructure(BoltFile.EntryVisitor keyEntries) throws IOException {
        BoltCheck.EntryCheck check = entryCheck(() -> {});
        return BoltCheck.of(
                file,
                (bucket, key, value) -> {
                    check.check(bucket, key, value);
                    if (bucket.equals("key")) {
                        keyEntries.visit(key, value);
                    }
                },
                BoltCheck.Hashing.NEVER);
    }

    /** Visits the entries of the key bucket up to a revision as they are stored, without parsing them. */
    public void forEachEntry(long revision, BoltFile.EntryVisitor visitor) throws IOException, CorruptionException {
        walk("key", (key, value) -> {
            if (mainRevision(key) <= revision) {
                visitor.visit(key, value);
            }
        });
    }

    private BoltCheck.EntryCheck entryCheck(Runnable beforeEntry) {
        return (bucket, key, value) -> {
            beforeEntry.run();
            switch (bucket) {
                case "key" -> {
                    if (isRevisionBump(key, value)) {
                        return;
                    }
                    Change change = parseChange(key, value);
                    if (!change.isConsistent()) {
                        throw new IOException("revision " + change.revision() + " is inconsistent: mod revision "
                                + change.modRevision() + ", create revision " + change.createRevision() + ", version "
                                + change.version());
                    }
                }
                case "lease" -> parseLease(key, value);
                case "members" -> StoredMember.read(key.toStringUtf8(), value);
                case "alarm" -> parseAlarm(key);
                default -> {}
            }
        };
    }

    /** Receives a change, with its key and its value as the bucket stores them. */
    @FunctionalInterface
    interface StoredChangeVisitor {
        void visit(Change change, ByteString entryKey, ByteString entryValue);
    }

    /** Visits all changes up to a revision, newest first. */
    void forEachChangeBackward(long revision, StoredChangeVisitor visitor) throws IOException, CorruptionException {
        BoltFile.EntryVisitor reader = (key, value) -> {
            if (mainRevision(key) <= revision && !isRevisionBump(key, value)) {
                visitor.visit(parseChange(key, value), key, value);
            }
        };
        file.walk("key", BoltFile.Order.DESCENDING, (page, index) -> page.visit(index, reader), corruptions);
    }

    /** Visits the leases, without their keys. */
    void forEachLease(Consumer<Lease> visitor) throws IOException, CorruptionException {
        walk("lease", (key, value) -> visitor.accept(parseLease(key, value)));
    }

    /** Visits all changes up to a revision, oldest first. */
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
     * Returns whether this is the empty entry that {@code snapshot restore --bump-revision} writes. That option
     * requires {@code --mark-compacted}, so an empty entry after the last compaction is corruption.
     */
    private boolean isRevisionBump(ByteString key, ByteString value) throws IOException {
        try {
            return value.isEmpty()
                    && key.size() == REVISION_BYTES
                    && mainRevision(key) <= readCompaction().revision();
        } catch (CorruptionException e) {
            throw new IOException("found an empty entry, and cannot read the compact revision", e);
        }
    }

    /** Returns the requested or latest revision, and verifies that the file contains it. */
    public long resolveRevision(OptionalLong requestedRevision) throws IOException, CorruptionException {
        Compaction compaction = readCompaction();
        long latest = latestRevision(compaction);
        long revision = requestedRevision.orElse(latest);
        if (revision < compaction.revision()) {
            throw new IOException("Revision " + revision + " has been compacted. The oldest available revision is "
                    + compaction.revision() + ".");
        }
        if (revision > latest) {
            throw new IOException(
                    "Revision " + revision + " is not in this file. The latest revision is " + latest + ".");
        }
        return revision;
    }

    /** The latest compaction. etcd rejects reads of older revisions as soon as a compaction is scheduled. */
    record Compaction(long revision, long finishedRevision) {}

    Compaction readCompaction() throws IOException, CorruptionException {
        AtomicLong scheduledRevision = new AtomicLong();
        AtomicLong finishedRevision = new AtomicLong();
        walk("meta", (key, value) -> {
            switch (key.toStringUtf8()) {
                case "scheduledCompactRev" -> scheduledRevision.set(mainRevision(value));
                case "finishedCompactRev" -> finishedRevision.set(mainRevision(value));
                default -> {}
            }
        });
        return new Compaction(Math.max(scheduledRevision.get(), finishedRevision.get()), finishedRevision.get());
    }

    /** Returns the revision of the last entry or, if that is corrupt, of the last readable entry. */
    private long latestRevision(Compaction compaction) throws IOException, CorruptionException {
        // An empty store is at revision 1.
        long[] latest = {Math.max(1, compaction.revision())};
        try {
            Optional<ByteString> last = file.lastKey("key");
            if (last.isEmpty() || isRevision(last.get())) {
                return Math.max(
                        latest[0], last.map(MvccStore::readBigEndianLong).orElse(0L));
            }
        } catch (CorruptionException ignored) {
            // Fall back to a full scan, which reports the corruption.
        }
        walk("key", (key, value) -> latest[0] = Math.max(latest[0], mainRevision(key)));
        return latest[0];
    }

    private void walk(String bucket, BoltFile.EntryVisitor visitor) throws IOException, CorruptionException {
        file.walk(bucket, visitor, corruptions);
    }

    /** Loads a small bucket into a map. */
    private Map<String, ByteString> readBucket(String bucket) throws IOException, CorruptionException {
        Map<String, ByteString> values = new HashMap<>();
        walk(bucket, (key, value) -> values.put(key.toStringUtf8(), value));
        return values;
    }

    /**
     * Returns whether the bytes are an encoded revision: main and sub revision separated by {@code _}, followed by
     * {@code t} for a tombstone.
     */
    private static boolean isRevision(ByteString key) {
        boolean isTombstone = key.size() == REVISION_BYTES + 1 && key.byteAt(REVISION_BYTES) == 't';
        return (key.size() == REVISION_BYTES || isTombstone) && key.byteAt(8) == '_' && key.byteAt(0) >= 0;
    }

    private static long mainRevision(ByteString key) throws IOException {
        if (!isRevision(key)) {
            throw new IOException("malformed revision: expected 17 bytes (18 for a tombstone) with a '_' separator");
        }
        return readBigEndianLong(key);
    }

    private static long readBigEndianLong(ByteString bytes) {
        return bytes.asReadOnlyByteBuffer().getLong();
    }

    /** Parses an mvccpb.KeyValue. */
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
                case KEY_TAG -> key = fields.readBytes();
                case CREATE_REVISION_TAG -> createRevision = fields.readInt64();
                case MOD_REVISION_TAG -> modRevision = fields.readInt64();
                case VERSION_TAG -> version = fields.readInt64();
                case VALUE_TAG -> value = fields.readBytes();
                case LEASE_TAG -> lease = fields.readInt64();
                default -> fields.skipField(tag);
            }
        }
        if (key.isEmpty()) {
            throw new IOException("revision " + revision + " has no key");
        }
        return new Change(
                revision, entryKey.size() > REVISION_BYTES, key, value, createRevision, modRevision, version, lease);
    }

    /** Parses a leasepb.Lease. */
    private static Lease parseLease(ByteString key, ByteString value) throws IOException {
        ProtoMessage lease = new ProtoMessage(value);
        long id = lease.varint(1);
        if (key.size() != Long.BYTES || id != readBigEndianLong(key)) {
            throw new IOException("lease " + HexFormat.of().toHexDigits(id) + " is stored under the wrong key");
        }
        return new Lease(id, lease.varint(2), new ArrayList<>());
    }

    /** Formats an etcdserverpb.AlarmMember. */
    private static String parseAlarm(ByteString key) throws IOException {
        ProtoMessage alarm = new ProtoMessage(key);
        long type = alarm.varint(2);
        String name = type == ALARM_NOSPACE ? "NOSPACE" : type == ALARM_CORRUPT ? "CORRUPT" : "alarm " + type;
        return name + " on member " + Long.toHexString(alarm.varint(1));
    }

    private static OptionalLong parseLong(@Nullable ByteString value) {
        return value == null || value.size() != Long.BYTES
                ? OptionalLong.empty()
                : OptionalLong.of(readBigEndianLong(value));
    }

    private static Optional<String> parseString(@Nullable ByteString value) {
        return Optional.ofNullable(value).map(ByteString::toStringUtf8);
    }
}
