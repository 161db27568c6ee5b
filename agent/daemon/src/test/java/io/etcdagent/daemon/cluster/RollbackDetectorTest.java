package io.etcdagent.daemon.cluster;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertTrue;

import io.etcdagent.daemon.cluster.ClusterView.DataLoss;
import io.etcdagent.daemon.cluster.ClusterView.MemberObservation;
import io.etcdagent.daemon.cluster.RollbackDetector.RaftStart;
import io.etcdagent.daemon.etcd.ClusterId;
import io.etcdagent.daemon.etcd.EtcdFailover;
import io.etcdagent.daemon.etcd.MemberId;
import io.etcdagent.daemon.etcd.MemberList;
import io.etcdagent.daemon.testing.Seen;
import io.etcdagent.daemon.testing.TestConnections;
import io.etcdagent.daemon.testing.TestTime;
import io.etcdagent.daemon.testing.TestUnit;
import io.etcdagent.daemon.unit.UnitState;
import io.etcdagent.daemon.unit.UnitState.ActiveState;
import io.etcdagent.testkit.LogCapture;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.time.Instant;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Optional;
import java.util.Set;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;
import org.junit.jupiter.params.provider.ValueSource;

/** Members in term 7, seen by an agent next to the first one. etcd's keys cannot be reached. */
class RollbackDetectorTest {

    private static final Instant THEN = Instant.parse("2026-11-27T03:00:00Z");
    private static final MemberId OWN = Seen.id(1);

    @TempDir
    Path directory;

    private final TestConnections connections = TestConnections.plain();
    private final Map<String, String> logs = new HashMap<>();
    private int checks;
    private int logsRead;

    @AfterEach
    void disconnect() {
        connections.close();
    }

    @ParameterizedTest
    @CsvSource({"7, 100, false", "8, 101, false", "7, 99, true", "6, 100, true", "0, 0, true"})
    void whoStartsWithLessThanItHadHasGoneBack(long lastTerm, long lastIndex, boolean wentBack) {
        RollbackDetector detector = open();
        follow(detector, "A", 100);
        begins("B", lastTerm, lastIndex);

        look(detector, "B", Seen.silent(1));

        DataLoss found = detector.losses();
        assertEquals(wentBack ? Set.of(OWN) : Set.of(), found.members().keySet());
        if (wentBack) {
            String words = Objects.requireNonNull(found.members().get(OWN));
            assertTrue(words.contains("had reached term 7, index 100 (2026-11-27T03:00:0"), words);
            assertTrue(words.contains("ended at term " + lastTerm + ", index " + lastIndex + " when"), words);
            assertTrue(RollbackDetector.remedy("m1").contains("etcd-agentctl recover"));
        }
        assertEquals(found, open().losses(), "after a restart of the agent, before it looks");
    }

    /** An agent that starts next to a running etcd must not take its later writes for what it had before. */
    @Test
    void whatARunWroteIsNotComparedWithItsBeginning() {
        begins("A", 7, 10);
        follow(open(), "A", 100);

        RollbackDetector next = open();
        follow(next, "A", 100);

        assertEquals(DataLoss.NONE, next.losses());
    }

    /** The run could have ended between the check of the unit and the answer of the member. */
    @Test
    void whatIsSeenCountsForARunOnlyIfThatGoesOn() {
        RollbackDetector detector = open();
        begins("A", 7, 10);
        begins("B", 7, 10);
        look(detector, "A", Seen.voter(1, 100));
        look(detector, "B", Seen.silent(1));

        assertEquals(DataLoss.NONE, detector.losses());
        assertEquals(Map.of(), detector.marks());
    }

    /** The entries may be in memory only. */
    @Test
    void whatNoReadConfirmsLeavesNoMark() {
        RollbackDetector detector = open();
        begins("A", 7, 10);
        for (int i = 0; i < 3; i++) {
            look(detector, "A", Seen.cutOff(1, 100), Seen.voter(2, 100));
        }

        assertEquals(Map.of(), detector.marks());
    }

    @Test
    void theEvidenceStaysUntilTheMemberIsCertainlyOffTheList() {
        RollbackDetector detector = open();
        follow(detector, "A", 100);
        begins("B", 7, 50);
        follow(detector, "B", 200);
        assertEquals(Set.of(OWN), detector.losses().members().keySet(), "it has caught up");

        ClusterView without = Seen.by(2, Seen.voter(2, 300), Seen.voter(3, 300));
        look(detector, "B", with(without, without.members().orElseThrow().clusterId(), Duration.ofSeconds(1)));
        assertEquals(Set.of(OWN), detector.losses().members().keySet(), "no quorum stands behind that list");

        look(detector, "B", without);
        assertEquals(DataLoss.NONE, detector.losses());
    }

    @Test
    void aReplacedMemberBeginsAnew() {
        RollbackDetector detector = open();
        follow(detector, "A", 100);
        logs.put("B", line(Seen.id(2), 7, 50));
        look(detector, "B", Seen.by(2, Seen.voter(2, 200)));
        look(detector, "B", Seen.by(2, Seen.voter(2, 200)));

        assertEquals(DataLoss.NONE, detector.losses());
        assertEquals(Set.of(Seen.id(2)), detector.marks().keySet());
    }

    /** As after a backup was restored: what was seen of the old cluster means nothing in the new one. */
    @Test
    void anotherClusterBeginsAnewAndTheFileIsMovedAside() throws IOException {
        RollbackDetector detector = open();
        follow(detector, "A", 100);
        begins("B", 7, 50);
        ClusterView before = Seen.by(1, Seen.voter(1, 100));
        look(detector, "B", with(before, new ClusterId(7), Duration.ZERO));

        assertEquals(DataLoss.NONE, detector.losses());
        assertEquals(Map.of(), detector.marks());
        String aside = "high-water.json.cluster-"
                + before.members().orElseThrow().clusterId().hex() + "-1";
        assertTrue(Files.readString(directory.resolve(aside)).contains("\"index\":100"));
    }

    /** An agent that is killed, or whose disk hangs when it ends, has already written down everything that it saw. */
    @Test
    void howFarAMemberCameIsOnTheDiskAfterEachLook() {
        RollbackDetector detector = open();
        follow(detector, "A", 100);
        follow(detector, "A", 200);

        assertEquals(detector.marks(), open().marks());
        assertEquals(200, Objects.requireNonNull(open().marks().get(OWN)).index());
    }

    /** Each reading runs another program, and a member may be down for weeks. */
    @Test
    void whatWasLoggedInARunThatIsOverIsNotReadForEver() {
        RollbackDetector detector = open();

        for (int i = 0; i < 5; i++) {
            look(detector, ActiveState.FAILED, "A", Seen.by(1, Seen.silent(1)));
        }

        assertEquals(2, logsRead);
    }

    /** The agent tries to write it again at each check. */
    @Test
    void thatTheFileCannotBeWrittenIsToldOnce() throws IOException {
        Files.createDirectory(directory.resolve("high-water.json.new"));
        RollbackDetector detector = open();
        try (LogCapture log = LogCapture.of(StateFile.class.getName())) {
            follow(detector, "A", 100);
            follow(detector, "B", 200);

            assertEquals(1, log.lines().size(), log.lines()::toString);
        }
    }

    /** Programs that read the file before etcd starts have no agent to ask. */
    @Test
    void theFileSaysWhatItsDescriptionSays() throws IOException {
        follow(open(), "A", 100);

        String json = Files.readString(file());

        assertTrue(
                json.contains("\"version\":1,\"clusterId\":\"cdf8181182ce1a\",\"memberId\":\"8000000000000001\""),
                json);
        assertTrue(json.contains("\"own\":{\"term\":7,\"index\":100,\"at\":\"2026-11-27T03:00:0"), json);
    }

    /** As printed by etcd 3.5.16 and 3.6, 3.4.23 with zap, 3.4.23 and 3.3.25 by default, and these under systemd. */
    @ParameterizedTest
    @ValueSource(
            strings = {
                "{\"level\":\"info\",\"ts\":\"2026-11-27T00:57:13.601629Z\",\"logger\":\"raft\",\"caller\":\"etcdserver/zap_raft.go:77\",\"msg\":\"newRaft a0a21c7a94e0fbd9 [peers: [4dc2c1574eeb8792,a0a21c7a94e0fbd9,bfb38348b1f5c11d], term: 12, commit: 21748, applied: 21302, lastindex: 21751, lastterm: 11]\"}",
                "{\"level\":\"info\",\"ts\":\"2026-11-27T00:57:13.601Z\",\"caller\":\"raft/raft.go:389\",\"msg\":\"newRaft a0a21c7a94e0fbd9 [peers: [], term: 12, commit: 21748, applied: 0, lastindex: 21751, lastterm: 11]\"}",
                "2026-11-27 00:57:13.601629 I | raft: newRaft a0a21c7a94e0fbd9 [peers: [], term: 12, commit: 0, applied: 0, lastindex: 21751, lastterm: 11]",
                "newRaft a0a21c7a94e0fbd9 [peers: [], term: 12, commit: 0, applied: 0, lastindex: 21751, lastterm: 11]"
            })
    void theNewestStartIsReadInEveryFormOfEtcds(String line) {
        assertEquals(
                Optional.of(new RaftStart(MemberId.parse("a0a21c7a94e0fbd9"), 11, 21751)),
                RaftStart.in(List.of("first", line(OWN, 5, 5), line, "more")));
    }

    @Test
    void whatOnlyLooksLikeAStartSaysNothing() {
        assertEquals(
                Optional.empty(),
                RaftStart.in(List.of(
                        "newRaft a0a21c7a94e0fbd9 [peers: [], term: 12, commit: 0",
                        line(OWN, 4, 4).replace("lastindex: 4", "lastindex: 99999999999999999999"))));
    }

    /** The member has certainly reached this index in that run. */
    private void follow(RollbackDetector detector, String run, long index) {
        logs.putIfAbsent(run, line(OWN, 0, 0));
        look(detector, run, Seen.voter(1, index));
        look(detector, run, Seen.voter(1, index));
    }

    private void begins(String run, long lastTerm, long lastIndex) {
        logs.put(run, line(OWN, lastTerm, lastIndex));
    }

    private void look(RollbackDetector detector, String run, MemberObservation... seen) {
        look(detector, run, Seen.by(1, seen));
    }

    private void look(RollbackDetector detector, String run, ClusterView cluster) {
        look(detector, ActiveState.ACTIVE, run, cluster);
    }

    private void look(RollbackDetector detector, ActiveState active, String run, ClusterView cluster) {
        UnitState state = new UnitState(active, "", Optional.of(run), Optional.empty(), 42, "success", 0, 0);
        Instant at = THEN.plusMillis(checks++);
        detector.look(
                new HealthObservation(cluster, Optional.of(state), Optional.empty(), at),
                new EtcdFailover(List::of, Duration.ofSeconds(1), System::nanoTime));
    }

    private static ClusterView with(ClusterView seen, ClusterId cluster, Duration listAge) {
        return new ClusterView(
                seen.members().map(list -> new MemberList(cluster, list.members())),
                listAge,
                seen.local(),
                seen.observations(),
                seen.alarms(),
                seen.alarmsFailure(),
                seen.atNanos());
    }

    private RollbackDetector open() {
        return new RollbackDetector(
                directory,
                new TestUnit(
                        () -> {
                            throw new AssertionError("the check tells the state");
                        },
                        run -> {
                            logsRead++;
                            return List.of(logs.getOrDefault(run, ""));
                        }),
                answering -> false,
                connections,
                "/test/high-water/",
                "host1",
                new TestTime(System::nanoTime, () -> THEN));
    }

    private Path file() {
        return directory.resolve("high-water.json");
    }

    private static String line(MemberId member, long lastTerm, long lastIndex) {
        return "raft: newRaft " + member.hex() + " [peers: [], term: 9, commit: 1, applied: 0, lastindex: " + lastIndex
                + ", lastterm: " + lastTerm + "]";
    }
}
