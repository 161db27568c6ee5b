package io.etcdagent.daemon.cluster.rollback;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertTrue;

import io.etcdagent.daemon.cluster.view.ClusterView.DataLoss;
import io.etcdagent.daemon.cluster.view.HighWaterMarks.Mark;
import io.etcdagent.daemon.etcd.model.MemberId;
import io.etcdagent.daemon.testing.SharedClusterExtension;
import io.etcdagent.daemon.testing.TestConnections;
import io.etcdagent.testkit.Await;
import io.etcdagent.testkit.Etcdctl;
import io.etcdagent.testkit.KeyWriter;
import io.etcdagent.testkit.LocalCluster;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Set;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.extension.ExtendWith;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;

/**
 * Tests that a forged record in etcd has no effect after it is deleted, and that data loss detected by an agent is
 * still reported after the records are deleted.
 */
@Tag("long")
@ExtendWith(SharedClusterExtension.class)
class ForgedMarksIT {

    private static final Duration TIMEOUT = Duration.ofSeconds(60);
    private static final String PREFIX = RollbackDetectorFixture.KEY_PREFIX;
    private static final String LOW_MARK = "{\"term\":1,\"index\":1,\"observedAt\":\"\"}";
    private static final String HIGH_MARK = "{\"term\":1,\"index\":9000000000,\"observedAt\":\"\"}";

    @TempDir
    Path directory;

    private final TestConnections connections = TestConnections.plain();
    private final List<RollbackDetectorFixture> nodes = new ArrayList<>();
    private LocalCluster cluster;
    private Etcdctl etcdctl;
    private String clusterId;

    @BeforeEach
    void createNodes(LocalCluster sharedCluster) throws Exception {
        cluster = sharedCluster;
        etcdctl = new Etcdctl(cluster.endpoints().get(0));
        nodes.add(createNode(0));
        nodes.add(createNode(1));
        for (RollbackDetectorFixture node : nodes) {
            Await.until("the mark is recorded", TIMEOUT, () -> {
                node.evaluate();
                return !node.localMark().equals(Mark.NONE);
            });
        }
        clusterId = nodes.get(0).persistedState().clusterId();
    }

    @AfterEach
    void disconnect() {
        deleteRecords();
        nodes.forEach(RollbackDetectorFixture::close);
        connections.close();
    }

    /** The third member has no agent. */
    @ParameterizedTest
    @ValueSource(ints = {0, 2})
    void evaluate_forgedLostWrites_isClearedWhenKeyIsDeleted(int member) throws Exception {
        put(id(member), lostWrites(id(member)));
        assertAllReportLostWrites();
        restartNode(1);

        etcdctl.run("del", PREFIX + id(member));

        assertNoLoss();
    }

    @Test
    void evaluate_forgedRollback_isClearedWhenKeyIsDeleted() throws Exception {
        put(id(0), record(id(0), LOW_MARK, "\"rollbacks\":[" + loss(id(0)) + "]"));
        assertAllReportRollback();

        etcdctl.run("del", PREFIX + id(0));

        assertNoLoss();
    }

    @Test
    void evaluate_forgedMark_isClearedWhenKeyIsDeleted() throws Exception {
        put(id(0), record(id(0), HIGH_MARK, "\"rollbacks\":[]"));
        assertAllReportRollback();

        etcdctl.run("del", PREFIX + id(0));

        assertNoLoss();
        assertTrue(nodes.get(0).localMark().index() < 9_000_000_000L);
    }

    @Test
    void evaluate_lossWithoutMissingEntries_isIgnored() throws Exception {
        put(id(2), lostWrites(id(2)).replace(HIGH_MARK, LOW_MARK));

        assertNoLoss();
    }

    @Test
    void evaluate_realLossAndKeysDeleted_isPublishedAgain() throws Exception {
        detectRealLoss();
        assertAllReportLostWrites();

        deleteRecords();

        assertAllReportLostWrites();
    }

    @Test
    void evaluate_realAndForgedLoss_keepsRealLossWhenKeyIsDeleted() throws Exception {
        put(id(2), lostWrites(id(2)));
        assertAllReportLostWrites();
        detectRealLoss();

        etcdctl.run("del", PREFIX + id(2));

        assertAllReportLostWrites();
    }

    @Test
    void evaluate_lossReportedByRemovedMember_staysReported() throws Exception {
        put("a1", lostWrites("a1"));

        assertAllReportLostWrites();
    }

    @Test
    void evaluate_floodedPrefix_stillExchangesRecords() throws Exception {
        try (KeyWriter writer = new KeyWriter(cluster.endpoints().get(0))) {
            writer.fill(PREFIX, 500, 10_000);
        }
        detectRealLoss();

        assertAllReportLostWrites();
    }

    @Test
    void evaluate_acceptanceWithMaximumGeneration_doesNotBlockLaterAcceptances() throws Exception {
        put("accepted", acceptance(Long.MAX_VALUE));
        assertNoLoss();
        restartNode(1);
        detectRealLoss();
        assertAllReportLostWrites();

        put("accepted", acceptance(1_000));

        assertNoLoss();
    }

    /** Sets the first agent's persisted cluster mark to an index that the cluster has not reached. */
    private void detectRealLoss() throws Exception {
        Path file = directory.resolve("agent0/high-water.json");
        Files.writeString(
                file, Files.readString(file).replaceFirst("\"clusterMark\":\\{[^}]*}", "\"clusterMark\":" + HIGH_MARK));
        restartNode(0);
        nodes.get(0).evaluate();
    }

    private void assertAllReportLostWrites() throws InterruptedException {
        for (DataLoss loss : evaluateAll()) {
            assertTrue(loss.cluster().isPresent());
        }
    }

    private void assertAllReportRollback() throws InterruptedException {
        for (DataLoss loss : evaluateAll()) {
            assertEquals(Set.of(MemberId.parse(id(0))), loss.members().keySet());
        }
    }

    private void assertNoLoss() throws InterruptedException {
        assertEquals(List.of(DataLoss.NONE, DataLoss.NONE), evaluateAll());
    }

    /** Evaluates twice, so that each agent reads what the other has published. */
    private List<DataLoss> evaluateAll() throws InterruptedException {
        nodes.get(0).evaluate();
        nodes.get(1).evaluate();
        return List.of(nodes.get(0).evaluate(), nodes.get(1).evaluate());
    }

    private RollbackDetectorFixture createNode(int index) throws Exception {
        return new RollbackDetectorFixture(
                cluster.member(index),
                cluster.endpoints(),
                connections,
                Files.createDirectories(directory.resolve("agent" + index)));
    }

    private void restartNode(int index) throws Exception {
        nodes.get(index).close();
        nodes.set(index, createNode(index));
    }

    private String id(int member) {
        return new MemberId(cluster.member(member).id()).hex();
    }

    private void put(String name, String value) {
        etcdctl.run("put", PREFIX + name, value);
    }

    private void deleteRecords() {
        etcdctl.run("del", "--prefix", PREFIX);
    }

    private String lostWrites(String memberId) {
        return record(memberId, LOW_MARK, "\"rollbacks\":[],\"lostWrites\":" + loss(memberId));
    }

    private String record(String memberId, String localMark, String findings) {
        return """
                {"version":1,"clusterId":"%s","memberId":"%s","localMark":%s,"clusterMark":%s,%s}""".formatted(clusterId, memberId, localMark, LOW_MARK, findings);
    }

    private static String loss(String memberId) {
        return """
                {"memberId":"%s","memberName":"m","expected":%s,"actual":%s,"detectedOn":"h"}""".formatted(memberId, HIGH_MARK, LOW_MARK);
    }

    private String acceptance(long generation) {
        return """
                {"version":1,"generation":%d,"clusterId":"%s","previousClusterId":"%s","members":[],\
                "acceptedBy":"uid=0","reason":"test"}""".formatted(generation, clusterId, clusterId);
    }
}
