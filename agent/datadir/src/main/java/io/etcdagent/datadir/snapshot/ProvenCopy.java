package io.etcdagent.datadir.snapshot;

import io.etcdagent.datadir.CorruptionException;
import io.etcdagent.datadir.backend.BoltCheck;
import io.etcdagent.datadir.backend.EntryDigest;
import io.etcdagent.datadir.backend.KeyDigest;
import io.etcdagent.datadir.backend.MvccStore;
import io.etcdagent.datadir.files.SafeFiles;
import io.etcdagent.datadir.snapshot.Members.Member;
import io.etcdagent.datadir.snapshot.Members.Transfer;
import io.etcdagent.datadir.snapshot.Proof.Verdict;
import java.io.IOException;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.HashSet;
import java.util.List;
import java.util.Optional;
import java.util.OptionalLong;
import java.util.Set;

/**
 * Takes a snapshot, and finds out whether it is {@linkplain Verdict#VERIFIED verified}.
 *
 * <p>The copy is compared with a second snapshot, of another member: the <i>witness</i>. etcd's HashKV would save that
 * transfer, but it blocks the member's writes while it reads the whole database, and crashes a member with a damaged page.
 * The two snapshots begin within a moment, so that hardly ever a compaction falls between them.
 */
public final class ProvenCopy {

    /** How often both snapshots are taken if a compaction has fallen between them. */
    private static final int MAX_ATTEMPTS = 4;

    /**
     * Where to take a copy from.
     *
     * @param serving the voters that serve and are not known to have bad data, best first
     * @param fallback the source if none of those confirms that it is current
     * @param onlyFallback whether the operator has named that member as the source
     */
    public record Choice(List<Member> serving, int voters, Member fallback, boolean onlyFallback) {}

    private enum Relation {
        SAME,

        /** The witness has compacted the copy's revision. */
        OUTDATED,

        /** The witness has failed or differs, and was dismissed. */
        UNKNOWN
    }

    private final Members members;
    private final Choice choice;
    private final Path copy;
    private final Path witnessFile;
    private final List<String> remarks = new ArrayList<>();
    private final Set<Member> dismissed = new HashSet<>();
    private int disagreements;
    private boolean lacksRoom;
    private long copyEntries;
    private Member source;
    private OptionalLong acknowledged = OptionalLong.empty();

    private ProvenCopy(Members members, Choice choice, Path copy, Path witnessFile) {
        this.members = members;
        this.choice = choice;
        this.copy = copy;
        this.witnessFile = witnessFile;
        this.source = choice.fallback();
    }

    /**
     * Writes the copy, whatever its verdict.
     *
     * @param witnessFile a temporary file, which the caller must delete
     * @throws IOException if there is no complete copy
     */
    public static Proof take(Members members, Choice choice, Path copy, Path witnessFile) throws IOException {
        return new ProvenCopy(members, choice, copy, witnessFile).take();
    }

    private Proof take() throws IOException {
        for (int attempt = 1; ; attempt++) {
            Optional<Member> first = downloadPair();
            MvccStore.Info info;
            try {
                info = checkCopy();
            } catch (CorruptionException e) {
                return new Proof(
                        Verdict.CORRUPT,
                        source,
                        0,
                        List.of(describeDamage(source, e)),
                        Optional.of(e.corruption().problem()));
            }
            Relation relation = compareWithWitnesses(info, first);
            if (relation != Relation.OUTDATED) {
                return judge(relation, info.revision());
            }
            if (attempt == MAX_ATTEMPTS) {
                remarks.add("etcd has compacted its history before each of " + attempt + " comparisons.");
                return conclude(Verdict.UNPROVEN, info.revision());
            }
        }
    }

    private Proof judge(Relation relation, long revision) {
        if (acknowledged.isEmpty() || choice.serving().isEmpty()) {
            // Why each witness has failed is no news without a quorum.
            remarks.clear();
            remarks.add("No quorum of sound members confirms it, so it may lack writes.");
            return conclude(Verdict.NO_QUORUM, revision);
        }
        if (revision < acknowledged.getAsLong()) {
            remarks.add(
                    0,
                    source.name() + " is at revision " + revision + ", but the cluster is at "
                            + acknowledged.getAsLong() + ".");
            return conclude(Verdict.UNPROVEN, revision);
        }
        if (choice.voters() == 1 && choice.serving().contains(source)) {
            remarks.add("The cluster has no other voter to compare it with.");
            return conclude(Verdict.VERIFIED, revision);
        }
        if (lacksRoom) {
            return conclude(Verdict.NO_ROOM, revision);
        }
        if (relation != Relation.SAME && disagreements > 1) {
            return conclude(Verdict.CORRUPT, revision);
        }
        if (relation != Relation.SAME && remarks.isEmpty()) {
            remarks.add("No other member serves sound data to compare it with.");
        }
        return conclude(relation == Relation.SAME ? Verdict.VERIFIED : Verdict.UNPROVEN, revision);
    }

    private Proof conclude(Verdict verdict, long revision) {
        return new Proof(verdict, source, revision, List.copyOf(remarks), Optional.empty());
    }

    // Transfers

    /** Downloads the copy and, beside it, the next witness. Returns that witness if its snapshot is complete. */
    private Optional<Member> downloadPair() throws IOException {
        try (Transfer transfer = startSource()) {
            acknowledged = transfer.confirmedRevision();
            Optional<Member> witness = nextWitness().filter(member -> download(member, 2 * transfer.bytes()));
            transfer.await();
            return witness;
        }
    }

    /** A member that was serving at the last health check may have been cut off since, so each one is asked. */
    private Transfer startSource() throws IOException {
        for (Member member : choice.onlyFallback() ? List.<Member>of() : choice.serving()) {
            try {
                Transfer transfer = members.download(member, copy);
                if (transfer.confirmedRevision().isPresent()) {
                    source = member;
                    return transfer;
                }
                transfer.close();
            } catch (IOException e) {
                // If the cause is not this member's own, the fallback meets it too, and reports it.
            }
        }
        source = choice.fallback();
        return members.download(source, copy);
    }

    private Optional<Member> nextWitness() {
        return choice.serving().stream()
                .filter(member -> !member.equals(source) && !dismissed.contains(member))
                .findFirst();
    }

    /** Returns whether the witness has sent its snapshot. If not, it is dismissed. */
    private boolean download(Member witness, long bytesToWrite) {
        try {
            SafeFiles.deleteIfExists(witnessFile);
            DiskReserve.require(witnessFile.resolveSibling(""), bytesToWrite);
            try (Transfer transfer = members.downloadWitness(witness, witnessFile)) {
                acknowledged = acknowledged.isPresent() ? acknowledged : transfer.confirmedRevision();
                transfer.await();
                return true;
            }
        } catch (DiskReserve.NoRoomException e) {
            lacksRoom = true;
            dismissed.addAll(choice.serving());
            remarks.add("Its comparison takes a second snapshot, and there is " + e.getMessage() + ".");
            return false;
        } catch (IOException e) {
            dismiss(witness, "Cannot compare it with a snapshot of " + witness.name() + ": " + e.getMessage() + ".");
            return false;
        }
    }

    private void dismiss(Member witness, String remark) {
        dismissed.add(witness);
        remarks.add(remark);
    }

    // Comparison

    /** One witness that agrees is enough, because no two disks fail in the same way. */
    private Relation compareWithWitnesses(MvccStore.Info info, Optional<Member> downloaded) throws IOException {
        Relation relation = Relation.UNKNOWN;
        while (relation == Relation.UNKNOWN && nextWitness().isPresent()) {
            Member witness = nextWitness().get();
            if (downloaded.equals(Optional.of(witness)) || download(witness, info.fileBytes())) {
                relation = compare(info, witness);
            }
        }
        return relation;
    }

    private Relation compare(MvccStore.Info info, Member witness) throws IOException {
        try {
            MvccStore.Info other = read(witnessFile, MvccStore::info);
            long from = Math.max(info.compacted(), other.compacted());
            if (from > info.revision()) {
                return Relation.OUTDATED;
            }
            if (other.revision() < info.revision()) {
                dismiss(
                        witness,
                        witness.name() + " has not reached revision " + info.revision() + " of " + source.name() + ".");
            } else if (hasSameData(from, info.revision())) {
                if (!remarks.isEmpty()) {
                    remarks.add("It was compared with " + witness.name() + " instead, which has the same data.");
                }
                return Relation.SAME;
            } else {
                disagreements++;
                dismiss(witness, "The data of " + source.name() + " differs from that of " + witness.name() + ".");
            }
        } catch (CorruptionException e) {
            // The copy has passed its check, so this is in the witness.
            dismiss(witness, describeDamage(witness, e));
        }
        return Relation.UNKNOWN;
    }

    private boolean hasSameData(long from, long revision) throws IOException, CorruptionException {
        long witnessEntries = read(witnessFile, store -> {
            EntryDigest entries = new EntryDigest();
            store.forEachEntry(revision, entries);
            return entries.value();
        });
        MvccStore.Query<Long> keys = store -> KeyDigest.of(store, from, revision);
        return witnessEntries == copyEntries || read(witnessFile, keys).equals(read(copy, keys));
    }

    private MvccStore.Info checkCopy() throws IOException, CorruptionException {
        BoltCheck.CheckResult result = read(copy, store -> {
            EntryDigest entries = new EntryDigest();
            BoltCheck.CheckResult structure = store.checkStructure(entries);
            copyEntries = entries.value();
            return structure;
        });
        if (!result.valid()) {
            throw new CorruptionException(result.corruptions().get(0));
        }
        return read(copy, MvccStore::info);
    }

    private static <T> T read(Path file, MvccStore.Query<T> query) throws IOException, CorruptionException {
        return MvccStore.read(file, query).requireIntact();
    }

    private static String describeDamage(Member member, CorruptionException damage) {
        return "The database of " + member.name() + " is damaged: "
                + damage.corruption().problem() + ".";
    }
}
