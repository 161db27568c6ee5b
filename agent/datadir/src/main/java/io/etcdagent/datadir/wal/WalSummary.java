package io.etcdagent.datadir.wal;

import static java.lang.Long.toUnsignedString;

import com.google.protobuf.CodedInputStream;
import com.google.protobuf.InvalidProtocolBufferException;
import io.avaje.jsonb.Json;
import io.etcdagent.datadir.MemberFiles;
import io.etcdagent.datadir.wal.WalCorruption.EtcdAction;
import io.etcdagent.datadir.wal.WalCorruption.Kind;
import io.etcdagent.datadir.wal.WalReader.WalPosition;
import java.io.BufferedInputStream;
import java.io.IOException;
import java.io.InputStream;
import java.io.OutputStream;
import java.nio.channels.Channels;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.Collections;
import java.util.HashSet;
import java.util.List;
import java.util.Optional;
import java.util.Set;
import java.util.function.Consumer;
import java.util.regex.Pattern;
import java.util.zip.CRC32C;
import java.util.zip.CheckedInputStream;
import org.jspecify.annotations.Nullable;

/**
 * The output of {@code wal summary -o json}: the identity, index range and corruptions of a WAL, and whether etcd can
 * start from it. IDs are hexadecimal; terms and indexes are unsigned.
 *
 * @param memberId the owner of the WAL; empty if the metadata is unreadable
 * @param hardState the latest hard state, if any
 * @param end the end of the last valid record
 * @param startSnapshot the snapshot that etcd would start from, which is the latest one that is valid, committed and
 *     recorded in the WAL. Empty if etcd would replay from the first entry
 * @param lastReplayedIndex the last index that etcd would have after starting
 * @param startable whether the WAL and snapshots allow etcd to start
 */
@Json
public record WalSummary(
        String directory,
        boolean running,
        Optional<String> memberId,
        Optional<String> clusterId,
        Optional<Entries> entries,
        Optional<HardState> hardState,
        WalPosition end,
        List<WalCorruption> corruptions,
        Optional<String> startSnapshot,
        long lastReplayedIndex,
        boolean startable) {

    /** The last contiguous range of entries. */
    @Json
    public record Entries(long firstIndex, long firstTerm, long lastIndex, long lastTerm) {

        /** Appends an entry, which replaces all entries at or after its index (Raft paper, section 5.3). */
        private Entries append(long index, long term) {
            return isLessUnsigned(index, firstIndex) || isLessUnsigned(lastIndex + 1, index)
                    ? new Entries(index, term, index, term)
                    : new Entries(firstIndex, index == firstIndex ? term : firstTerm, index, term);
        }
    }

    /** Raft's persistent state: the current term, the vote in that term, and the commit index. */
    @Json
    public record HardState(long term, String vote, long commit) {}

    /** A time limit for reading the WAL, which is checked after each record. */
    @FunctionalInterface
    public interface TimeLimit {
        /** Throws if the time limit is exceeded. */
        void check() throws IOException;
    }

    private static final Pattern SNAPSHOT_NAME = Pattern.compile("[0-9a-f]{16}-[0-9a-f]{16}\\.snap");

    /** Returns the member and cluster IDs as numbers. */
    public Optional<WalRecord.Metadata> identity() {
        return memberId.flatMap(member -> clusterId.map(cluster ->
                new WalRecord.Metadata(Long.parseUnsignedLong(member, 16), Long.parseUnsignedLong(cluster, 16))));
    }

    /** Returns the index of {@link #startSnapshot}, or 0 if there is none. */
    long startIndex() {
        return startSnapshot.map(name -> parseNameField(name, 1)).orElse(0L);
    }

    /** Returns the term of the entry at {@link #lastReplayedIndex}. */
    public long lastReplayedTerm() {
        return entries.filter(range -> range.lastIndex() == lastReplayedIndex)
                .map(Entries::lastTerm)
                .or(() -> startSnapshot.map(name -> parseNameField(name, 0)))
                .orElse(0L);
    }

    /**
     * Summarizes a WAL in a single pass.
     *
     * @throws IOException if a segment or snapshot is unreadable, because the summary would be misleading
     */
    public static WalSummary of(MemberFiles files, LockTable locks, TimeLimit limit) throws IOException {
        return of(files, locks, limit, record -> {});
    }

    /**
     * Like {@link #of(MemberFiles, LockTable, TimeLimit)}, but goes on after the segments of an earlier call. The caller must
     * know that those have not changed.
     */
    public static WalSummary resume(MemberFiles files, LockTable locks, TimeLimit limit, Progress progress)
            throws IOException {
        return summarize(files, locks, limit, record -> {}, progress);
    }

    /** What has been learned from the segments that etcd has completed. Empty at first. Not thread-safe. */
    public static final class Progress {
        private WalReader.Boundary boundary = new WalReader.Boundary(List.of(), 0, null);
        private Set<String> snapshotsInLog = Set.of();
        private WalRecord.@Nullable HardState hardState;
        private @Nullable Entries entries;

        /** Returns how many segments, from the first, a further read would skip. */
        public int segmentCount() {
            return boundary.segments().size();
        }
    }

    /** Summarizes a WAL and passes each record to {@code visitor}. */
    static WalSummary of(MemberFiles files, LockTable locks, TimeLimit limit, Consumer<WalRecord> visitor)
            throws IOException {
        return summarize(files, locks, limit, visitor, new Progress());
    }

    private static WalSummary summarize(
            MemberFiles files, LockTable locks, TimeLimit limit, Consumer<WalRecord> visitor, Progress progress)
            throws IOException {
        Builder builder = new Builder(files);
        try (WalReader reader = WalReader.open(files.wal(), locks)) {
            if (reader.skipTo(progress.boundary)) {
                builder.restore(progress);
            }
            builder.save(reader.boundary(), progress);
            Optional<WalRecord> record = reader.next();
            while (record.isPresent()) {
                if (reader.boundary().segments().size() > progress.segmentCount()) {
                    builder.save(reader.boundary(), progress);
                }
                builder.add(record.get());
                visitor.accept(record.get());
                limit.check();
                record = reader.next();
            }
            return builder.build(reader);
        }
    }

    /** Returns field 0 or 1 of a segment or snapshot name, which consists of two hexadecimal numbers. */
    private static long parseNameField(String name, int fieldIndex) {
        return Long.parseUnsignedLong(name.substring(17 * fieldIndex, 17 * fieldIndex + 16), 16);
    }

    private static boolean isLessUnsigned(long a, long b) {
        return Long.compareUnsigned(a, b) < 0;
    }

    private static final class Builder {

        private final MemberFiles files;

        /** The names of the snapshot files, latest first. */
        private final List<String> snapshots = new ArrayList<>();

        private final Set<String> snapshotsInLog = new HashSet<>();
        private final List<WalCorruption> corruptions = new ArrayList<>();
        private WalRecord.@Nullable Metadata identity;
        private WalRecord.@Nullable HardState hardState;
        private @Nullable Entries entries;

        /** Lists the snapshots before the WAL is read, so that the WAL has a record for each of them. */
        Builder(MemberFiles files) throws IOException {
            this.files = files;
            if (!Files.notExists(files.snap())) {
                snapshots.addAll(MemberFiles.listNames(files.snap(), SNAPSHOT_NAME));
                Collections.reverse(snapshots);
            }
        }

        void save(WalReader.Boundary boundary, Progress progress) {
            progress.boundary = boundary;
            progress.snapshotsInLog = Set.copyOf(snapshotsInLog);
            progress.hardState = hardState;
            progress.entries = entries;
        }

        void restore(Progress progress) {
            identity = progress.boundary.metadata();
            snapshotsInLog.addAll(progress.snapshotsInLog);
            hardState = progress.hardState;
            entries = progress.entries;
        }

        void add(WalRecord record) {
            if (record instanceof WalRecord.Metadata metadata) {
                identity = metadata;
            } else if (record instanceof WalRecord.HardState state) {
                hardState = state;
            } else if (record instanceof WalRecord.Snapshot snapshot) {
                snapshotsInLog.add(String.format("%016x-%016x.snap", snapshot.term(), snapshot.index()));
            } else if (record instanceof WalRecord.Entry entry) {
                long index = entry.index();
                long term = entry.term();
                entries = entries == null ? new Entries(index, term, index, term) : entries.append(index, term);
            }
        }

        WalSummary build(WalReader reader) throws IOException {
            reader.corruption().ifPresent(corruptions::add);
            long commit = hardState == null ? 0 : hardState.commit();
            Optional<String> start = startSnapshot(commit);
            long snapshotIndex = start.map(name -> parseNameField(name, 1)).orElse(0L);
            long lastIndex = entries == null || isLessUnsigned(entries.lastIndex(), snapshotIndex)
                    ? snapshotIndex
                    : entries.lastIndex();
            if (identity == null && reader.corruption().isEmpty()) {
                addFatal(Kind.METADATA, reader.position(), "the WAL has no metadata record (member and cluster ID)");
            }
            checkStart(reader.firstSegment(), start, snapshotIndex);
            if (isLessUnsigned(lastIndex, commit)) {
                addFatal(
                        Kind.COMMIT_BEYOND_END,
                        reader.position(),
                        "the commit index is " + toUnsignedString(commit) + ", but the WAL ends at index "
                                + toUnsignedString(lastIndex));
            }
            return new WalSummary(
                    files.wal().toString(),
                    reader.isLive(),
                    Optional.ofNullable(identity).map(metadata -> Long.toHexString(metadata.memberId())),
                    Optional.ofNullable(identity).map(metadata -> Long.toHexString(metadata.clusterId())),
                    Optional.ofNullable(entries),
                    Optional.ofNullable(hardState)
                            .map(state -> new HardState(state.term(), Long.toHexString(state.vote()), state.commit())),
                    reader.position(),
                    corruptions,
                    start,
                    lastIndex,
                    corruptions.stream().noneMatch(corruption -> corruption.etcdAction() == EtcdAction.REFUSE));
        }

        /** Returns the latest snapshot that is recorded in the WAL, committed and valid. */
        private Optional<String> startSnapshot(long commit) throws IOException {
            for (String name : snapshots) {
                if (snapshotsInLog.contains(name) && !isLessUnsigned(commit, parseNameField(name, 1))) {
                    Path file = files.snap().resolve(name);
                    if (hasValidChecksum(file)) {
                        return Optional.of(name);
                    }
                    corruptions.add(new WalCorruption(
                            Kind.SNAPSHOT, file.toString(), 0, "snapshot checksum mismatch", EtcdAction.SKIP));
                }
            }
            return Optional.empty();
        }

        /** Verifies a snappb.Snapshot, which consists of a CRC followed by the data. */
        private static boolean hasValidChecksum(Path snapshot) throws IOException {
            try (InputStream bytes = new BufferedInputStream(Channels.newInputStream(MemberFiles.open(snapshot)))) {
                boolean hasCrcTag = bytes.read() == 1 << 3;
                int storedCrc = CodedInputStream.readRawVarint32(bytes.read(), bytes);
                boolean hasDataTag = bytes.read() == ((2 << 3) | 2);
                int length = CodedInputStream.readRawVarint32(bytes.read(), bytes);
                CheckedInputStream data = new CheckedInputStream(bytes, new CRC32C());
                return data.transferTo(OutputStream.nullOutputStream()) == length
                        && hasCrcTag
                        && hasDataTag
                        && storedCrc != 0
                        && storedCrc == (int) data.getChecksum().getValue();
            } catch (InvalidProtocolBufferException e) {
                return false;
            }
        }

        /**
         * Verifies that the WAL has every entry after the snapshot. etcd selects the first segment by its name, so both
         * the name and the entries must cover the snapshot index.
         */
        private void checkStart(String segment, Optional<String> start, long snapshotIndex) {
            long segmentIndex = parseNameField(segment, 1);
            long firstIndex = entries == null ? segmentIndex : entries.firstIndex();
            if (isLessUnsigned(snapshotIndex, segmentIndex) || isLessUnsigned(snapshotIndex + 1, firstIndex)) {
                addFatal(
                        Kind.MISSING_START,
                        new WalPosition(segment, 0),
                        "the WAL starts at index "
                                + toUnsignedString(isLessUnsigned(segmentIndex, firstIndex) ? firstIndex : segmentIndex)
                                + ", but "
                                + (start.isPresent()
                                        ? "the latest usable snapshot is at index " + toUnsignedString(snapshotIndex)
                                        : "no snapshot covers the earlier entries"));
            }
        }

        private void addFatal(Kind kind, WalPosition position, String problem) {
            corruptions.add(new WalCorruption(
                    kind,
                    files.wal().resolve(position.segment()).toString(),
                    position.offset(),
                    problem,
                    EtcdAction.REFUSE));
        }
    }
}
