package io.etcdagent.datadir.wal;

import com.google.protobuf.CodedInputStream;
import com.google.protobuf.InvalidProtocolBufferException;
import io.avaje.jsonb.Json;
import io.etcdagent.datadir.MemberFiles;
import io.etcdagent.datadir.wal.WalDamage.Etcd;
import io.etcdagent.datadir.wal.WalDamage.Kind;
import io.etcdagent.datadir.wal.WalReader.Place;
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
 * @param endsAt the end of the last record that belongs to the log
 * @param startSnapshot from which etcd starts: the newest snapshot that is undamaged, in the log, and known to be
 *     committed; empty if etcd starts with the first entry
 * @param startsUpTo the last entry that etcd has when it starts
 * @param possible whether log and snapshots allow etcd to start
 */
@Json
public record WalSummary(
        String directory,
        boolean running,
        Optional<String> memberId,
        Optional<String> clusterId,
        Optional<Entries> entries,
        Optional<HardState> hardState,
        Place endsAt,
        List<WalDamage> damage,
        Optional<String> startSnapshot,
        long startsUpTo,
        boolean possible) {

    /** The last entries of the log, with none missing between them. */
    @Json
    public record Entries(long firstIndex, long firstTerm, long lastIndex, long lastTerm) {

        /** Adds an entry. It replaces all entries from its index on (Raft, section 5.3). */
        private Entries with(long index, long term) {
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

    private static final Pattern SNAPSHOT = Pattern.compile("[0-9a-f]{16}-[0-9a-f]{16}\\.snap");

    /** The member to which the log belongs, with its ids as numbers. */
    public Optional<WalRecord.Metadata> identity() {
        return memberId.flatMap(member -> clusterId.map(cluster ->
                new WalRecord.Metadata(Long.parseUnsignedLong(member, 16), Long.parseUnsignedLong(cluster, 16))));
    }

    /** The term of the last entry that etcd has when it starts. */
    public long startsUpToTerm() {
        return entries.filter(all -> all.lastIndex() == startsUpTo)
                .map(Entries::lastTerm)
                .or(() -> startSnapshot.map(name -> number(name, 0)))
                .orElse(0L);
    }

    /**
     * Reads a log once, from its beginning to its end.
     *
     * @throws IOException if part of the log or of the snapshots cannot be read: what seems to be missing may be there
     */
    public static WalSummary of(MemberFiles where, LockTable locks, TimeLimit limit) throws IOException {
        Builder builder = new Builder(where);
        try (WalReader reader = WalReader.open(where.wal(), locks)) {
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
    private static long number(String name, int which) {
        return Long.parseUnsignedLong(name.substring(17 * which, 17 * which + 16), 16);
    }

    private static boolean isLess(long one, long other) {
        return Long.compareUnsigned(one, other) < 0;
    }

    private static String text(long number) {
        return Long.toUnsignedString(number);
    }

    /** Collects the summary while the log is read. */
    private static final class Builder {

        private final MemberFiles where;

        /** The names of the snapshot files, the newest first. */
        private final List<String> snapshots = new ArrayList<>();

        private final Set<String> snapshotsInLog = new HashSet<>();
        private final List<WalDamage> damage = new ArrayList<>();
        private Optional<WalRecord.Metadata> identity = Optional.empty();
        private Optional<WalRecord.HardState> hardState = Optional.empty();
        private Optional<Entries> entries = Optional.empty();

        /** Lists the snapshots. That must come before reading the log, which then has a record of each. */
        Builder(MemberFiles where) throws IOException {
            this.where = where;
            if (!Files.notExists(where.snap())) {
                snapshots.addAll(MemberFiles.names(where.snap(), SNAPSHOT));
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
                entries = Optional.of(entries.map(before -> before.with(index, term))
                        .orElseGet(() -> new Entries(index, term, index, term)));
            }
        }

        WalSummary build(WalReader reader) throws IOException {
            reader.damage().ifPresent(damage::add);
            long commit = hardState.map(WalRecord.HardState::commit).orElse(0L);
            Optional<String> start = startSnapshot(commit);
            long from = start.map(name -> number(name, 1)).orElse(0L);
            long last = entries.map(Entries::lastIndex)
                    .filter(index -> !isLess(index, from))
                    .orElse(from);
            if (identity.isEmpty() && reader.damage().isEmpty()) {
                found(Kind.METADATA, reader.place(), "the log ends without any record that says whose it is");
            }
            checkStart(reader.first(), start, from);
            if (isLess(last, commit)) {
                found(
                        Kind.COMMIT_BEYOND_END,
                        reader.place(),
                        "the log knows entry " + text(commit) + " to be committed, and ends with " + text(last));
            }
            return new WalSummary(
                    where.wal().toString(),
                    reader.live(),
                    identity.map(known -> Long.toHexString(known.memberId())),
                    identity.map(known -> Long.toHexString(known.clusterId())),
                    entries,
                    hardState.map(state -> new HardState(state.term(), Long.toHexString(state.vote()), state.commit())),
                    reader.place(),
                    damage,
                    start,
                    last,
                    damage.stream().noneMatch(each -> each.etcd() == Etcd.REFUSES));
        }

        /**
         * Finds the snapshot from which etcd starts: the newest that is in the log, known to be committed, and
         * undamaged.
         */
        private Optional<String> startSnapshot(long commit) throws IOException {
            for (String name : snapshots) {
                if (snapshotsInLog.contains(name) && !isLess(commit, number(name, 1))) {
                    Path file = where.snap().resolve(name);
                    if (isWhole(file)) {
                        return Optional.of(name);
                    }
                    damage.add(new WalDamage(
                            Kind.SNAPSHOT, file.toString(), 0, "its checksum does not match", Etcd.PASSES_OVER));
                }
            }
            return Optional.empty();
        }

        /** Whether a snapshot matches its checksum. It is a snappb.Snapshot: a checksum, and then the data. */
        private static boolean isWhole(Path snapshot) throws IOException {
            try (InputStream bytes = new BufferedInputStream(Channels.newInputStream(MemberFiles.open(snapshot)))) {
                boolean begins = bytes.read() == 1 << 3;
                int stored = CodedInputStream.readRawVarint32(bytes.read(), bytes);
                boolean goesOn = bytes.read() == ((2 << 3) | 2);
                int length = CodedInputStream.readRawVarint32(bytes.read(), bytes);
                CheckedInputStream data = new CheckedInputStream(bytes, new CRC32C());
                return data.transferTo(OutputStream.nullOutputStream()) == length
                        && begins
                        && goesOn
                        && stored != 0
                        && stored == (int) data.getChecksum().getValue();
            } catch (InvalidProtocolBufferException e) {
                return false;
            }
        }

        /**
         * Checks that the log has every entry after the snapshot. etcd first looks for the segment by its name, and
         * then needs the entries.
         */
        private void checkStart(String segment, Optional<String> start, long from) {
            long named = number(segment, 1);
            long first = entries.map(Entries::firstIndex).orElse(named);
            if (isLess(from, named) || isLess(from + 1, first)) {
                found(
                        Kind.NO_START,
                        new Place(segment, 0),
                        "the log begins with entry " + text(isLess(named, first) ? first : named) + ", and "
                                + (start.isPresent()
                                        ? "the newest snapshot to start from ends with entry " + text(from)
                                        : "no snapshot covers the entries before it"));
            }
        }

        private void found(Kind kind, Place place, String problem) {
            damage.add(new WalDamage(
                    kind, where.wal().resolve(place.segment()).toString(), place.offset(), problem, Etcd.REFUSES));
        }
    }
}
