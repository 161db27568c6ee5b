package io.etcdagent.daemon.cluster.history;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertTrue;

import io.etcdagent.daemon.cluster.coordination.StoredFormat;
import io.etcdagent.daemon.cluster.monitor.TestObserver;
import io.etcdagent.daemon.cluster.view.ClusterView;
import io.etcdagent.daemon.cluster.view.Finding;
import io.etcdagent.daemon.cluster.view.RemainingQuorum;
import io.etcdagent.daemon.cluster.view.StateFile;
import io.etcdagent.daemon.cluster.view.Symptom;
import io.etcdagent.daemon.etcd.client.EtcdConnection;
import io.etcdagent.daemon.etcd.client.EtcdException;
import io.etcdagent.daemon.etcd.client.Transaction;
import io.etcdagent.daemon.etcd.model.Member;
import io.etcdagent.daemon.etcd.model.MemberId;
import io.etcdagent.daemon.etcd.model.MemberStatus;
import io.etcdagent.daemon.host.time.SystemTime;
import io.etcdagent.daemon.testing.TestConnections;
import io.etcdagent.testkit.Await;
import io.etcdagent.testkit.EtcdProcess;
import io.etcdagent.testkit.LocalCluster;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.List;
import java.util.Optional;
import java.util.regex.Pattern;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;
import org.junit.jupiter.params.provider.ValueSource;

/** Makes a real member skip entries, as etcd 3.5.0 to 3.5.2 could after a crash (etcd-io/etcd#13766). */
@Tag("ci")
class DivergenceDetectorIT {

    private static final Duration TIMEOUT = Duration.ofSeconds(30);
    private static final int WRITES = 20;

    @TempDir
    Path directory;

    /** If the skipped writes are the last ones, the hashes agree at every revision that all members have. */
    @ParameterizedTest
    @ValueSource(booleans = {false, true})
    void apply_memberThatSkippedWrites_isNamedAndNeverLeads(boolean writesContinue) throws Exception {
        try (LocalCluster cluster = LocalCluster.plain(3);
                TestConnections connections = TestConnections.plain();
                TestObserver observer = TestObserver.forMember(cluster.leader(), directory);
                DivergenceDetector detector = new DivergenceDetector(connections, directory, new SystemTime())) {
            EtcdProcess follower = cluster.followers().get(0);
            MemberId id = new MemberId(follower.id());
            EtcdConnection leader = connections.to(cluster.leader());
            write(leader);
            connections.to(follower).linearizableRead(TIMEOUT);
            follower.stop();
            for (int i = 0; i < WRITES; i++) {
                write(leader);
            }
            skipEntries(follower.dataDirectory().resolve("member/snap/db"), WRITES);
            follower.start();
            detector.start();

            ClusterView view = Await.until(
                    "the divergence is found",
                    TIMEOUT,
                    () -> {
                        if (writesContinue) {
                            write(leader);
                        }
                        return detector.apply(observer.observe());
                    },
                    result -> !result.ownFindings().isEmpty());

            Member member = view.find(id).orElseThrow();
            assertEquals(
                    List.of(member),
                    view.members().orElseThrow().members().stream()
                            .filter(view::isDiverged)
                            .toList());
            assertFalse(view.isHealthy(member));
            assertFalse(view.endpointsRemoteFirst(cluster.leader().clientUrl()).contains(follower.clientUrl()));
            assertTrue(
                    new DivergenceDetector(connections, directory, new SystemTime())
                            .apply(observer.observe())
                            .isDiverged(member),
                    "a restarted agent knows it at once");
            assertEquals(
                    Optional.empty(),
                    RemainingQuorum.of(view)
                            .without(voter -> !voter.equals(member))
                            .bestLeader());
        }
    }

    /** With equal counts, the followers have the same revision, but not the same data. */
    @ParameterizedTest
    @Tag("long")
    @CsvSource({"10, true, false", "10, false, false", "20, true, false", "10, true, true"})
    void apply_followersSkippedDifferentWrites_blamesNobody(int count, boolean compacted, boolean blamedBefore)
            throws Exception {
        try (LocalCluster cluster = LocalCluster.plain(3);
                TestConnections connections = TestConnections.plain();
                TestObserver observer = TestObserver.forMember(cluster.leader(), directory)) {
            EtcdProcess complete = cluster.leader();
            List<EtcdProcess> followers = cluster.followers();
            EtcdConnection leader = connections.to(complete);
            skipWrites(followers.get(0), WRITES, leader, connections);
            skipWrites(followers.get(1), count, leader, connections);
            long revision = leader.revision(TIMEOUT);
            if (compacted) {
                leader.compact(revision, TIMEOUT);
            }
            if (blamedBefore) {
                // A saved verdict that blames the complete member.
                new StateFile<>(
                                directory.resolve("divergence.json"),
                                StoredFormat.DIVERGENCE,
                                DivergenceDetector.Saved.class)
                        .write(
                                new DivergenceDetector.Saved(
                                        leader.status(TIMEOUT).clusterId().hex(),
                                        List.of(new MemberId(complete.id()).hex()),
                                        followers.stream()
                                                .map(member -> new MemberId(member.id()).hex())
                                                .toList()),
                                "");
            }

            ClusterView view = awaitFinding(Symptom.DIVERGED_WITHOUT_MAJORITY, observer, connections);

            assertEquals(1, view.ownFindings().size());
            assertTrue(view.members().orElseThrow().members().stream()
                    .noneMatch(member -> view.isDiverged(member) || view.isHealthy(member)));
            String message = view.ownFindings().get(0).describe(view);
            assertTrue(message.contains(complete.name() + " at revision " + revision), message);
            assertTrue(message.contains(followers.get(1).name() + " at revision " + (revision - count)), message);
        }
    }

    @Test
    @Tag("long")
    void apply_idleMajorityCompactedPastMember_stillBlamesIt() throws Exception {
        try (LocalCluster cluster = LocalCluster.plain(3);
                TestConnections connections = TestConnections.plain();
                TestObserver observer = TestObserver.forMember(cluster.leader(), directory)) {
            EtcdProcess follower = cluster.followers().get(0);
            EtcdConnection leader = connections.to(cluster.leader());
            skipWrites(follower, WRITES, leader, connections);
            leader.compact(leader.revision(TIMEOUT), TIMEOUT);

            ClusterView view = awaitFinding(Symptom.DIVERGED, observer, connections);

            assertEquals(
                    List.of(new MemberId(follower.id())),
                    view.ownFindings().stream().map(Finding::member).toList());
        }
    }

    @Test
    @Tag("long")
    void apply_lastMemberIsRepairedAfterOthersWereCompared_clearsFinding() throws Exception {
        try (LocalCluster cluster = LocalCluster.plain(3);
                TestConnections connections = TestConnections.plain();
                TestObserver observer = TestObserver.forMember(cluster.leader(), directory)) {
            EtcdProcess absent = cluster.followers().get(0);
            MemberId present = new MemberId(cluster.followers().get(1).id());
            MemberStatus leader = connections.to(cluster.leader()).status(TIMEOUT);
            new StateFile<>(
                            directory.resolve("divergence.json"),
                            StoredFormat.DIVERGENCE,
                            DivergenceDetector.Saved.class)
                    .write(
                            new DivergenceDetector.Saved(
                                    leader.clusterId().hex(),
                                    List.of(new MemberId(absent.id()).hex(), present.hex()),
                                    List.of(leader.memberId().hex())),
                            "");
            absent.stop();
            try (DivergenceDetector detector = new DivergenceDetector(connections, directory, new SystemTime())) {
                detector.start();
                Await.until(
                        "one member is cleared",
                        TIMEOUT,
                        () -> detector.apply(observer.observe()).ownFindings().size() == 1);

                absent.start();

                Await.until(
                        "both are cleared",
                        TIMEOUT,
                        () -> detector.apply(observer.observe()).ownFindings().isEmpty());
            }
        }
    }

    private ClusterView awaitFinding(Symptom symptom, TestObserver observer, TestConnections connections)
            throws Exception {
        try (DivergenceDetector detector = new DivergenceDetector(connections, directory, new SystemTime())) {
            detector.start();
            return Await.until(
                    "the divergence is found",
                    TIMEOUT,
                    () -> detector.apply(observer.observe()),
                    view -> view.ownFindings().stream().anyMatch(finding -> finding.symptom() == symptom));
        }
    }

    private static void skipWrites(EtcdProcess follower, int count, EtcdConnection leader, TestConnections connections)
            throws Exception {
        write(leader);
        connections.to(follower).linearizableRead(TIMEOUT);
        follower.stop();
        for (int i = 0; i < count; i++) {
            leader.commit(Transaction.begin().put("/" + follower.name() + "/" + i, "value"), TIMEOUT);
        }
        skipEntries(follower.dataDirectory().resolve("member/snap/db"), count);
        follower.start();
        Await.until("the member serves", TIMEOUT, () -> connections.to(follower).revision(TIMEOUT), found -> found > 0);
    }

    private static void write(EtcdConnection connection) throws EtcdException {
        connection.commit(Transaction.begin().put("/key", "value"), TIMEOUT);
    }

    private static void skipEntries(Path database, int count) throws IOException {
        ByteBuffer bytes = ByteBuffer.wrap(Files.readAllBytes(database));
        Pattern.compile("consistent_index")
                .matcher(new String(bytes.array(), StandardCharsets.ISO_8859_1))
                .results()
                .forEach(key -> bytes.putLong(key.end(), bytes.getLong(key.end()) + count));
        Files.write(database, bytes.array());
    }
}
