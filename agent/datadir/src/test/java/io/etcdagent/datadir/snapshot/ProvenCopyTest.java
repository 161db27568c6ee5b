package io.etcdagent.datadir.snapshot;

import static org.junit.jupiter.api.Assertions.assertEquals;

import io.etcdagent.datadir.snapshot.Members.Member;
import io.etcdagent.datadir.snapshot.Proof.Verdict;
import io.etcdagent.datadir.testing.StoreWriter;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayDeque;
import java.util.Deque;
import java.util.HashMap;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.OptionalLong;
import java.util.Set;
import java.util.stream.Stream;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.MethodSource;

/** m1 is the local member. {@code ProvenCopyIT} in the daemon has real snapshots. */
class ProvenCopyTest {

    private static final Member M1 = new Member("1", "m1");
    private static final Member M2 = new Member("2", "m2");
    private static final Member M3 = new Member("3", "m3");

    @TempDir
    Path directory;

    /** The snapshots that each member sends in turn. The last one is repeated. */
    private final Map<Member, Deque<byte[]>> snapshots = new HashMap<>();

    private final Set<Member> cutOff = new HashSet<>();

    private long bytes = 1;

    private static StoreWriter data() {
        return new StoreWriter()
                .put("a", "1")
                .put("b", "1")
                .put("a", "2")
                .delete("b")
                .put("c", "1");
    }

    private void sends(Member member, StoreWriter... stores) {
        snapshots.put(
                member,
                new ArrayDeque<>(Stream.of(stores).map(StoreWriter::write).toList()));
    }

    private record Done(OptionalLong confirmedRevision, long bytes) implements Members.Transfer {
        @Override
        public void await() {}

        @Override
        public void close() {}
    }

    private Members.Transfer download(Member member, Path file) throws IOException {
        Deque<byte[]> queue = snapshots.get(member);
        if (queue == null) {
            throw new IOException("connection refused");
        }
        Files.write(file, queue.size() > 1 ? queue.remove() : queue.element());
        return new Done(cutOff.contains(member) ? OptionalLong.empty() : OptionalLong.of(6), bytes);
    }

    private Proof take(List<Member> serving, int voters, boolean named) throws IOException {
        return ProvenCopy.take(
                this::download,
                new ProvenCopy.Choice(serving, voters, M1, named),
                directory.resolve("copy"),
                directory.resolve("witness"));
    }

    private Proof take() throws IOException {
        return take(List.of(M1, M2, M3), 3, false);
    }

    @Test
    void take_witnessIsAheadAndHasCompactedMore_isVerified() throws IOException {
        sends(M1, data());
        sends(M2, data().put("a", "3").scheduleCompaction(5));

        assertEquals(new Proof(Verdict.VERIFIED, M1, 6, List.of(), Optional.empty()), take());
    }

    static Stream<StoreWriter> wrongData() {
        return Stream.of(
                new StoreWriter()
                        .put("a", "1")
                        .put("b", "1")
                        .put("a", "X")
                        .delete("b")
                        .put("c", "1"),
                new StoreWriter()
                        .put("a", "X")
                        .put("b", "1")
                        .put("a", "2")
                        .delete("b")
                        .put("c", "1"),
                new StoreWriter()
                        .put("a", "1")
                        .put("b", "1")
                        .put("a", "2")
                        .delete("X")
                        .put("c", "1"),
                new StoreWriter()
                        .put("a", "1")
                        .put("b", "1")
                        .put("a", "2")
                        .delete("b")
                        .put("X", "1"));
    }

    @ParameterizedTest
    @MethodSource("wrongData")
    void take_sourceDiffersFromAll_isCorrupt(StoreWriter wrong) throws IOException {
        sends(M1, wrong);
        sends(M2, data());
        sends(M3, data());

        Proof proof = take();

        assertEquals(Verdict.CORRUPT, proof.verdict());
        assertEquals(Verdict.UNPROVEN, take(List.of(M1, M2), 3, false).verdict(), "either of two may be wrong");
        assertEquals(
                List.of("The data of m1 differs from that of m2.", "The data of m1 differs from that of m3."),
                proof.remarks());
    }

    @ParameterizedTest
    @MethodSource("wrongData")
    void take_firstWitnessDiffers_isVerifiedByTheNextAndSaysSo(StoreWriter wrong) throws IOException {
        sends(M1, data());
        sends(M2, wrong);
        sends(M3, data());

        assertEquals(
                new Proof(
                        Verdict.VERIFIED,
                        M1,
                        6,
                        List.of(
                                "The data of m1 differs from that of m2.",
                                "It was compared with m3 instead, which has the same data."),
                        Optional.empty()),
                take());
    }

    @Test
    void take_compactionBetweenTheSnapshots_takesBothAgain() throws IOException {
        sends(M1, data(), data().put("d", "1"));
        sends(M2, data().put("d", "1").scheduleCompaction(7));

        assertEquals(new Proof(Verdict.VERIFIED, M1, 7, List.of(), Optional.empty()), take());
    }

    @Test
    void take_localMemberWasJustCutOff_copiesAnother() throws IOException {
        cutOff.add(M1);
        sends(M1, new StoreWriter().put("a", "1"));
        sends(M2, data());
        sends(M3, data());

        Proof proof = take();

        assertEquals(Verdict.VERIFIED, proof.verdict());
        assertEquals(M2, proof.source());
        assertEquals("m1 has not reached revision 6 of m2.", proof.remarks().get(0));
    }

    @Test
    void take_namedMemberIsStale_isUnprovenAlthoughItsKeysMatch() throws IOException {
        cutOff.add(M1);
        sends(M1, new StoreWriter().put("a", "1"));
        sends(M2, data());

        Proof proof = take(List.of(M2, M3), 3, true);

        assertEquals(Verdict.UNPROVEN, proof.verdict());
        assertEquals(List.of("m1 is at revision 2, but the cluster is at 6."), proof.remarks());
    }

    @Test
    void take_noRoomForWitness_saysSoOnce() throws IOException {
        sends(M1, data());
        sends(M2, data());
        bytes = Files.getFileStore(directory).getUsableSpace();

        Proof proof = take();

        assertEquals(Verdict.NO_ROOM, proof.verdict());
        assertEquals(1, proof.remarks().size());
    }

    @Test
    void take_noWitnessResponds_isUnproven() throws IOException {
        sends(M1, data());

        assertEquals(Verdict.UNPROVEN, take().verdict());
    }

    @Test
    void take_onlyVoterOrNoQuorum_succeedsAndSaysWhatIsMissing() throws IOException {
        sends(M1, data());
        Proof alone = take(List.of(M1), 1, false);
        cutOff.add(M1);
        Proof withoutQuorum = take();

        assertEquals(Verdict.VERIFIED, alone.verdict());
        assertEquals(List.of("The cluster has no other voter to compare it with."), alone.remarks());
        assertEquals(Verdict.NO_QUORUM, withoutQuorum.verdict());
        assertEquals(
                List.of("No quorum of sound members confirms it, so it may lack writes."), withoutQuorum.remarks());
    }
}
