package io.etcdagent.datadir.wal;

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
import java.util.regex.Pattern;
import java.util.zip.CRC32C;
import java.util.zip.CheckedInputStream;

/**
 * A summary of a member's log, as {@code wal summary -o json} prints it: the member, its first and last entry, what is
 * committed, the damage, and whether etcd can start from it. Ids are in hexadecimal as etcd prints them; terms and
 * indices are unsigned.
 *
 * @param memberId the member to which the log belongs; empty if that could not be read
 * @param hardState the newest; empty if there is none
 * @param end the end of the last record that belongs to the log
 * @param startSnapshot from which etcd starts: the newest snapshot that is undamaged, in the log, and known to be
 *     committed; empty if etcd starts with the first entry
 * @param lastIndexAtStart the last entry that etcd has when it starts
 * @param startable whether log and snapshots allow etcd to start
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
        long lastIndexAtStart,
        boolean startable) {

    /** The last entries of the log, with none missing between them. */
    @Json
    public record Entries(long firstIndex, long firstTerm, long lastIndex, long lastTerm) {

        /** Adds an entry. It replaces all entries from its index on (Raft, section 5.3). */
        private Entries append(long index, long term) {
            return isLess(index, firstIndex) || isLess(lastIndex + 1, index)
                    ? new Entries(index, term, index, term)
                    : new Entries(firstIndex, index == firstIndex ? term : firstTerm, index, term);
        }
    }

    /**
     * What raft must save before the member answers: the term, its vote in that term, and the last index known to be
     * committed.
     */
    @Json
    public record HardState(long term, String vote, long commit) {}

    /** Called after each record, so that the reading ends in time. */
    @FunctionalInterface
    public interface TimeLimit {
        /** Throws if the time is over. */
        void check() throws IOException;
    }

    private static final Pattern SNAPSHOT_NAME = Pattern.compile("[0-9a-f]{16}-[0-9a-f]{16}\\.snap");

    /** The member to which the log belongs, with its ids as numbers. */
    public Optional<WalRecord.Metadata> identity() {
        return memberId.flatMap(member -> clusterId.map(cluster ->
                new WalRecord.Metadata(Long.parseUnsignedLong(member, 16), Long.parseUnsignedLong(cluster, 16))));
    }

    /** The term of the last entry that etcd has when it starts. */
    public long lastTermAtStart() {
        return entries.filter(range -> range.lastIndex() == lastIndexAtStart)
                .map(Entries::lastTerm)
                .or(() -> startSnapshot.map(name -> parseNameField(name, 0)))
                .orElse(0L);
    }

    /**
     * Reads a log once, from its beginning to its end.
     *
     * @throws IOException if part of the log or of the snapshots cannot be read: what seems to be missing may be there
     */
    public static WalSummary of(MemberFiles files, LockTable locks, TimeLimit limit) throws IOException {
        Builder builder = new Builder(files);
        try (WalReader reader = WalReader.open(files.wal(), locks)) {
            Optional<WalRecord> record = reader.next();
            while (record.isPresent()) {
                builder.add(record.get());
                limit.check();
                record = reader.next();
            }
            return builder.build(reader);
        }
    }

    /** The two numbers that make up the name of a segment or a snapshot. */
    private static long parseNameField(String name, int fieldIndex) {
        return Long.parseUnsignedLong(name.substring(17 * fieldIndex, 17 * fieldIndex + 16), 16);
    }

    private static boolean isLess(long a, long b) {
        return Long.compareUnsigned(a, b) < 0;
    }

    private static String unsigned(long number) {
        return Long.toUnsignedString(number);
    }

    /** Collects the summary while the log is read. */
    private static final class Builder {

        private final MemberFiles files;

        /** The names of the snapshot files, the newest first. */
        private final List<String> snapshots = new ArrayList<>();

        private final Set<String> snapshotsInLog = new HashSet<>();
        private final List<WalCorruption> corruptions = new ArrayList<>();
        private Optional<WalRecord.Metadata> identity = Optional.empty();
        private Optional<WalRecord.HardState> hardState = Optional.empty();
        private Optional<Entries> entries = Optional.empty();

        /** Lists the snapshots. That must come before reading the log, which then has a record of each. */
        Builder(MemberFiles files) throws IOException {
            this.files = files;
            if (!Files.notExists(files.snap())) {
                snapshots.addAll(MemberFiles.listNames(files.snap(), SNAPSHOT_NAME));
                Collections.reverse(snapshots);
            }
        }

        void add(WalRecord record) {
            if (record instanceof WalRecord.Metadata metadata) {
                identity = Optional.of(metadata);
            } else if (record instanceof WalRecord.HardState state) {
                hardState = Optional.of(state);
            } else if (record instanceof WalRecord.Snapshot snapshot) {
                snapshotsInLog.add(String.format("%016x-%016x.snap", snapshot.term(), snapshot.index()));
            } else if (record instanceof WalRecord.Entry entry) {
                long index = entry.index();
                long term = entry.term();
                entries = Optional.of(entries.map(range -> range.append(index, term))
                        .orElseGet(() -> new Entries(index, term, index, term)));
            }
        }

        WalSummary build(WalReader reader) throws IOException {
            reader.corruption().ifPresent(corruptions::add);
            long commit = hardState.map(WalRecord.HardState::commit).orElse(0L);
            Optional<String> start = startSnapshot(commit);
            long snapshotIndex = start.map(name -> parseNameField(name, 1)).orElse(0L);
            long last = entries.map(Entries::lastIndex)
                    .filter(index -> !isLess(index, snapshotIndex))
                    .orElse(snapshotIndex);
            if (identity.isEmpty() && reader.corruption().isEmpty()) {
                addFatal(Kind.METADATA, reader.position(), "the log ends without any record that says whose it is");
            }
            checkStart(reader.firstSegment(), start, snapshotIndex);
            if (isLess(last, commit)) {
                addFatal(
                        Kind.COMMIT_BEYOND_END,
                        reader.position(),
                        "the log knows entry " + unsigned(commit) + " to be committed, and ends with "
                                + unsigned(last));
            }
            return new WalSummary(
                    files.wal().toString(),
                    reader.isLive(),
                    identity.map(metadata -> Long.toHexString(metadata.memberId())),
                    identity.map(metadata -> Long.toHexString(metadata.clusterId())),
                    entries,
                    hardState.map(state -> new HardState(state.term(), Long.toHexString(state.vote()), state.commit())),
                    reader.position(),
                    corruptions,
                    start,
                    last,
                    corruptions.stream().noneMatch(corruption -> corruption.etcdAction() == EtcdAction.REFUSE));
        }

        /**
         * Finds the snapshot from which etcd starts: the newest that is in the log, known to be committed, and
         * undamaged.
         */
        private Optional<String> startSnapshot(long commit) throws IOException {
            for (String name : snapshots) {
                if (snapshotsInLog.contains(name) && !isLess(commit, parseNameField(name, 1))) {
                    Path file = files.snap().resolve(name);
                    if (hasValidChecksum(file)) {
                        return Optional.of(name);
                    }
                    corruptions.add(new WalCorruption(
                            Kind.SNAPSHOT, file.toString(), 0, "its checksum does not match", EtcdAction.SKIP));
                }
            }
            return Optional.empty();
        }

        /** Whether a snapshot matches its checksum. It is a snappb.Snapshot: a checksum, and then the data. */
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
         * Checks that the log has every entry after the snapshot. etcd first looks for the segment by its name, and
         * then needs the entries.
         */
        private void checkStart(String segment, Optional<String> start, long snapshotIndex) {
            long segmentIndex = parseNameField(segment, 1);
            long first = entries.map(Entries::firstIndex).orElse(segmentIndex);
            if (isLess(snapshotIndex, segmentIndex) || isLess(snapshotIndex + 1, first)) {
                addFatal(
                        Kind.MISSING_START,
                        new WalPosition(segment, 0),
                        "the log begins with entry " + unsigned(isLess(segmentIndex, first) ? first : segmentIndex)
                                + ", and "
                                + (start.isPresent()
                                        ? "the newest snapshot to start from ends with entry " + unsigned(snapshotIndex)
                                        : "no snapshot covers the entries before it"));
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
