package io.etcdagent.daemon.cluster.rollback;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertNotEquals;
import static org.junit.jupiter.api.Assertions.assertTrue;

import io.etcdagent.daemon.cluster.view.ClusterView;
import io.etcdagent.daemon.cluster.view.ClusterView.DataLoss;
import io.etcdagent.daemon.cluster.view.ClusterView.MemberObservation;
import io.etcdagent.daemon.cluster.view.HealthObservation;
import io.etcdagent.daemon.cluster.view.StateFile;
import io.etcdagent.daemon.etcd.client.EtcdFailover;
import io.etcdagent.daemon.etcd.model.ClusterId;
import io.etcdagent.daemon.etcd.model.MemberId;
import io.etcdagent.daemon.etcd.model.MemberList;
import io.etcdagent.daemon.host.systemd.ServiceResult;
import io.etcdagent.daemon.host.systemd.UnitState;
import io.etcdagent.daemon.host.systemd.UnitState.ActiveState;
import io.etcdagent.daemon.testing.ClusterFixture;
import io.etcdagent.daemon.testing.FakeTime;
import io.etcdagent.daemon.testing.FakeUnit;
import io.etcdagent.daemon.testing.Observations;
import io.etcdagent.daemon.testing.TestConnections;
import io.etcdagent.testkit.LogCapture;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.time.Instant;
import java.util.Collections;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Optional;
import java.util.Set;
import java.util.stream.IntStream;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;
import org.junit.jupiter.params.provider.ValueSource;

/** Tests the first member's detector with synthetic observations in term 7. No etcd endpoint is available. */
class RollbackDetectorTest {

    private static final Instant START_TIME = Instant.parse("2026-11-27T03:00:00Z");
    private static final MemberId LOCAL_ID = Observations.id(1);

    @TempDir
    Path directory;

    private final TestConnections connections = TestConnections.plain();
    private final Map<String, String> logs = new HashMap<>();
    private int checkCount;
    private int logReadCount;

    /** What systemd reports when it is asked again. By default, the invocation of the check has ended. */
    private Optional<String> invocationAfterCheck = Optional.empty();

    @AfterEach
    void disconnect() {
        connections.close();
    }

    @ParameterizedTest
    @CsvSource({"7, 100, false", "8, 101, false", "7, 99, true", "6, 100, true", "0, 0, true"})
    void evaluate_walShorterThanMark_detectsRollback(long lastTerm, long lastIndex, boolean rolledBack) {
        RollbackDetector detector = open();
        advanceTo(detector, "A", 100);
        logStartup("B", lastTerm, lastIndex);

        evaluate(detector, "B", Observations.unreachable(1));

        DataLoss losses = detector.losses();
        assertEquals(rolledBack ? Set.of(LOCAL_ID) : Set.of(), losses.members().keySet());
        if (rolledBack) {
            String message = Objects.requireNonNull(losses.members().get(LOCAL_ID));
            assertTrue(message.contains("had reached term 7, index 100 (2026-11-27T03:00:0"), message);
            String actual =
                    lastIndex == 0 ? "its data was missing" : "ended at term " + lastTerm + ", index " + lastIndex;
            assertTrue(message.contains(actual + " when"), message);
        }
        assertEquals(losses, open().losses(), "after an agent restart");
    }

    @Test
    void lossesIn_otherCluster_isNone() {
        RollbackDetector detector = open();
        advanceTo(detector, "A", 100);
        logStartup("B", 7, 10);
        evaluate(detector, "B", Observations.unreachable(1));

        ClusterId rebuiltId = new ClusterId(1);
        assertEquals(
                Set.of(LOCAL_ID),
                detector.lossesIn(ClusterFixture.CLUSTER_ID).members().keySet());
        assertEquals(DataLoss.NONE, detector.lossesIn(rebuiltId));

        MemberObservation survivor = Observations.voter(2, 10);
        ClusterView rebuilt = ClusterView.builder()
                .members(Optional.of(new MemberList(rebuiltId, List.of(survivor.member()))))
                .observations(List.of(survivor.withStatus(ClusterFixture.of(2)
                        .committed(10)
                        .inCluster(2, rebuiltId)
                        .cluster()
                        .status(survivor.member().id())
                        .orElseThrow())))
                .build();
        assertEquals(1, rebuilt.servingVoters().size());
        assertEquals(DataLoss.NONE, detector.recheck(rebuilt).dataLoss());
    }

    /** An agent that starts while etcd is running must not compare later writes with the startup state. */
    @Test
    void evaluate_agentRestartedInSameInvocation_detectsNoRollback() {
        logStartup("A", 7, 10);
        advanceTo(open(), "A", 100);

        RollbackDetector restarted = open();
        advanceTo(restarted, "A", 100);

        assertEquals(DataLoss.NONE, restarted.losses());
    }

    /** The invocation may have ended between the unit query and the member's response. */
    @Test
    void evaluate_invocationChanged_discardsObservation() {
        RollbackDetector detector = open();
        logStartup("A", 7, 10);
        logStartup("B", 7, 10);
        evaluate(detector, "A", Observations.voter(1, 100));
        evaluate(detector, "B", Observations.unreachable(1));

        assertEquals(DataLoss.NONE, detector.losses());
        assertEquals(Map.of(), detector.marks().observed());
    }

    /** Data that is lost in a member's first seconds must not pass for a first start. */
    @Test
    void evaluate_firstObservationConfirmedBySystemd_setsMarkAtOnce() {
        logStartup("A", 0, 0);
        invocationAfterCheck = Optional.of("A");
        evaluate(open(), "A", Observations.voter(1, 100));

        RollbackDetector rebooted = open();
        logStartup("B", 0, 0);
        evaluate(rebooted, "B", Observations.unreachable(1));

        assertNotEquals(DataLoss.NONE, rebooted.losses());
    }

    /** The entries may not have been synced yet. */
    @Test
    void evaluate_linearizableReadFails_recordsNoMark() {
        RollbackDetector detector = open();
        logStartup("A", 7, 10);
        for (int i = 0; i < 3; i++) {
            evaluate(detector, "A", Observations.partitioned(1, 100), Observations.voter(2, 100));
        }

        assertEquals(Map.of(), detector.marks().observed());
    }

    @Test
    void evaluate_rollback_persistsUntilRemovalIsConfirmed() {
        RollbackDetector detector = open();
        advanceTo(detector, "A", 100);
        logStartup("B", 7, 50);
        advanceTo(detector, "B", 200);
        assertEquals(Set.of(LOCAL_ID), detector.losses().members().keySet(), "after catching up");

        ClusterView withoutMember = Observations.clusterView(2, Observations.voter(2, 300), Observations.voter(3, 300));
        evaluate(
                detector,
                "B",
                withClusterAndAge(
                        withoutMember, withoutMember.members().orElseThrow().clusterId(), Duration.ofSeconds(1)));
        assertEquals(Set.of(LOCAL_ID), detector.losses().members().keySet(), "with an unconfirmed member list");

        evaluate(detector, "B", withoutMember);
        assertEquals(DataLoss.NONE, detector.losses());
    }

    @Test
    void evaluate_replacedMember_resetsMark() {
        RollbackDetector detector = open();
        advanceTo(detector, "A", 100);
        logs.put("B", startupLine(Observations.id(2), 7, 50));
        evaluate(detector, "B", Observations.clusterView(2, Observations.voter(2, 200)));
        evaluate(detector, "B", Observations.clusterView(2, Observations.voter(2, 200)));

        assertEquals(DataLoss.NONE, detector.losses());
        assertEquals(Set.of(Observations.id(2)), detector.marks().observed().keySet());
    }

    /** After a backup is restored, the marks of the old cluster are irrelevant. */
    @Test
    void evaluate_differentCluster_resetsStateAndMovesFileAside() throws IOException {
        RollbackDetector detector = open();
        advanceTo(detector, "A", 100);
        logStartup("B", 7, 50);
        ClusterView before = Observations.clusterView(1, Observations.voter(1, 100));
        evaluate(detector, "B", withClusterAndAge(before, new ClusterId(7), Duration.ZERO));

        assertEquals(DataLoss.NONE, detector.losses());
        assertEquals(Map.of(), detector.marks().observed());
        String movedFile = "high-water.json.cluster-"
                + before.members().orElseThrow().clusterId().hex() + "-1";
        assertTrue(Files.readString(directory.resolve(movedFile)).contains("\"index\":100"));
    }

    /** The members confirm different lists, because the third has been forked off and leads itself. */
    @ParameterizedTest
    @CsvSource({"false, 100", "true, 0"})
    void evaluate_forkedMember_doesNotRaiseClusterMark(boolean othersFail, long expected) {
        ClusterFixture cluster = ClusterFixture.withLeader(3, 1).committed(100).listAge(Duration.ofSeconds(1));
        if (othersFail) {
            cluster.readFails(1).readFails(2);
        }
        MemberObservation fork = ClusterFixture.withLeader(3, 3)
                .committed(900)
                .cluster()
                .observation(Observations.id(3))
                .orElseThrow();
        ClusterView view = cluster.cluster();
        RollbackDetector detector = open();

        evaluate(
                detector,
                "A",
                view.with(copy -> copy.observations(
                        List.of(view.observations().get(0), view.observations().get(1), fork))));

        assertEquals(expected, detector.state().clusterMark().index());
    }

    @ParameterizedTest
    @ValueSource(ints = {1, 2, 3})
    void evaluate_confirmedListWithOneServingMember_raisesClusterMark(int size) {
        ClusterFixture cluster = ClusterFixture.withLeader(size, 1).committed(100);
        IntStream.rangeClosed(2, size).forEach(cluster::unreachable);
        RollbackDetector detector = open();

        evaluate(detector, "A", cluster.cluster());

        assertEquals(100, detector.state().clusterMark().index());
    }

    /** The mark must survive if the agent is killed or its disk hangs at shutdown. */
    @Test
    void evaluate_persistsMarkAfterEachCheck() {
        RollbackDetector detector = open();
        advanceTo(detector, "A", 100);
        advanceTo(detector, "A", 200);

        assertEquals(detector.marks().observed(), open().marks().observed());
        assertEquals(
                200,
                Objects.requireNonNull(open().marks().observed().get(LOCAL_ID)).index());
    }

    /** Each read forks journalctl, and a member may be down for weeks. */
    @Test
    void evaluate_finishedInvocation_stopsReadingLog() {
        RollbackDetector detector = open();

        for (int i = 0; i < 5; i++) {
            evaluate(detector, ActiveState.FAILED, "A", Observations.clusterView(1, Observations.unreachable(1)));
        }

        assertEquals(2, logReadCount);
    }

    /** The write is retried on every check. */
    @Test
    void evaluate_unwritableFile_logsOnce() throws IOException {
        Files.createDirectory(directory.resolve("high-water.json.new"));
        RollbackDetector detector = open();
        try (LogCapture log = LogCapture.of(StateFile.class.getName())) {
            advanceTo(detector, "A", 100);
            advanceTo(detector, "B", 200);

            assertEquals(1, log.lines().size(), log.lines()::toString);
        }
    }

    /** External tools read this file before etcd starts. */
    @Test
    void stateFile_matchesDocumentedFormat() throws IOException {
        advanceTo(open(), "A", 100);

        String json = Files.readString(file());

        assertTrue(
                json.contains("\"version\":1,\"clusterId\":\"cdf8181182ce1a\",\"memberId\":\"8000000000000001\""),
                json);
        assertTrue(json.contains("\"localMark\":{\"term\":7,\"index\":100,\"observedAt\":\"2026-11-27T03:00:0"), json);
    }

    /**
     * The log lines come from etcd 3.5.16 and 3.6, 3.4.23 (zap), 3.3.25 (default logger), the default logger under
     * systemd, 3.4.23 (default logger) and 3.7 (console format), in that order.
     */
    @ParameterizedTest
    @ValueSource(
            strings = {
                "{\"level\":\"info\",\"ts\":\"2026-11-27T00:57:13.601629Z\",\"logger\":\"raft\",\"caller\":\"etcdserver/zap_raft.go:77\",\"msg\":\"newRaft a0a21c7a94e0fbd9 [peers: [4dc2c1574eeb8792,a0a21c7a94e0fbd9,bfb38348b1f5c11d], term: 12, commit: 21748, applied: 21302, lastindex: 21751, lastterm: 11]\"}",
                "{\"level\":\"info\",\"ts\":\"2026-11-27T00:57:13.601Z\",\"caller\":\"raft/raft.go:389\",\"msg\":\"newRaft a0a21c7a94e0fbd9 [peers: [], term: 12, commit: 21748, applied: 0, lastindex: 21751, lastterm: 11]\"}",
                "2026-11-27 00:57:13.601629 I | raft: newRaft a0a21c7a94e0fbd9 [peers: [], term: 12, commit: 0, applied: 0, lastindex: 21751, lastterm: 11]",
                "newRaft a0a21c7a94e0fbd9 [peers: [], term: 12, commit: 0, applied: 0, lastindex: 21751, lastterm: 11]",
                "raft2026/11/27 00:57:13 INFO: newRaft a0a21c7a94e0fbd9 [peers: [], term: 12, commit: 0, applied: 0, lastindex: 21751, lastterm: 11]",
                "2026-11-27T00:57:13.601629Z\tinfo\traft\tv3@v3.7.0/raft.go:495\tnewRaft a0a21c7a94e0fbd9 [peers: [], term: 12, commit: 0, applied: 0, lastindex: 21751, lastterm: 11]"
            })
    void find_parsesAllEtcdLogFormats(String startupLine) {
        assertEquals(
                Optional.of(new RaftStart(MemberId.parse("a0a21c7a94e0fbd9"), 11, 21751)),
                RaftStart.find(List.of("first", startupLine, "more")));
    }

    @Test
    void find_malformedLines_returnsEmpty() {
        assertEquals(
                Optional.empty(),
                RaftStart.find(List.of(
                        "newRaft a0a21c7a94e0fbd9 [peers: [], term: 12, commit: 0",
                        startupLine(LOCAL_ID, 4, 4).replace("lastindex: 4", "lastindex: 99999999999999999999"))));
    }

    @ParameterizedTest
    @ValueSource(
            strings = {
                "{\"level\":\"warn\",\"msg\":\"apply request took too long\",\"request\":\"key:\\\"%s\\\"\"}",
                "{\"level\":\"info\",\"msg\":\"added a user\",\"user-name\":\"%s\"}",
                "{\"level\":\"warn\",\"msg\":\"failed to apply request\",\"error\":\"%s\"}",
                "2026-11-27T00:57:13.601Z\twarn\ttxn/util.go:93\tapply request took too long\t{\"request\": \"%s\"}",
                "2026-11-27 00:57:13.601629 W | etcdserver: request \"key:%s\" took too long",
                "added a new user: %s",
                "%s\"}"
            })
    void find_lineInRequestContent_isIgnored(String format) {
        assertEquals(Optional.empty(), RaftStart.find(List.of(format.replace("%s", startupLine(LOCAL_ID, 1, 1)))));
    }

    /** The text logger does not escape newlines, so a client can forge a whole line. */
    @Test
    void find_wholeLineForged_isIgnored() {
        List<String> lines = List.of(startupLine(LOCAL_ID, 5, 5), startupLine(LOCAL_ID, 1, 1));
        assertEquals(Optional.of(new RaftStart(LOCAL_ID, 5, 5)), RaftStart.find(lines));

        List<String> flooded = Collections.nCopies(2000, startupLine(LOCAL_ID, 1, 1));
        assertEquals(Optional.empty(), RaftStart.find(flooded));
    }

    /** Advances the local mark to the given index, which takes two observations. */
    private void advanceTo(RollbackDetector detector, String invocationId, long index) {
        logs.putIfAbsent(invocationId, startupLine(LOCAL_ID, 0, 0));
        evaluate(detector, invocationId, Observations.voter(1, index));
        evaluate(detector, invocationId, Observations.voter(1, index));
    }

    private void logStartup(String invocationId, long lastTerm, long lastIndex) {
        logs.put(invocationId, startupLine(LOCAL_ID, lastTerm, lastIndex));
    }

    private void evaluate(RollbackDetector detector, String invocationId, MemberObservation... observations) {
        evaluate(detector, invocationId, Observations.clusterView(1, observations));
    }

    private void evaluate(RollbackDetector detector, String invocationId, ClusterView cluster) {
        evaluate(detector, ActiveState.ACTIVE, invocationId, cluster);
    }

    private void evaluate(RollbackDetector detector, ActiveState active, String invocationId, ClusterView cluster) {
        UnitState unitState =
                new UnitState(active, "", Optional.of(invocationId), Optional.empty(), 42, ServiceResult.SUCCESS, 0, 0);
        Instant observedAt = START_TIME.plusMillis(checkCount++);
        detector.evaluate(
                new HealthObservation(cluster, Optional.of(unitState), Optional.empty(), observedAt),
                new EtcdFailover(List::of, Duration.ofSeconds(1), System::nanoTime));
    }

    private static ClusterView withClusterAndAge(ClusterView view, ClusterId cluster, Duration listAge) {
        return view.with(copy -> copy.members(view.members().map(list -> new MemberList(cluster, list.members())))
                .listAge(listAge));
    }

    private RollbackDetector open() {
        return new RollbackDetector(
                directory,
                new FakeUnit(() -> ClusterFixture.unit(ActiveState.ACTIVE, invocationAfterCheck), invocationId -> {
                    logReadCount++;
                    return List.of(logs.getOrDefault(invocationId, ""));
                }),
                Optional::empty,
                connections,
                "/test/high-water/",
                "host1",
                new FakeTime(System::nanoTime, () -> START_TIME));
    }

    private Path file() {
        return directory.resolve("high-water.json");
    }

    private static String startupLine(MemberId member, long lastTerm, long lastIndex) {
        return "newRaft " + member.hex() + " [peers: [], term: 9, commit: 1, applied: 0, lastindex: " + lastIndex
                + ", lastterm: " + lastTerm + "]";
    }
}
