package io.etcdagent.daemon.observation.cluster;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertTrue;

import io.etcdagent.daemon.etcd.client.EtcdConnection;
import io.etcdagent.daemon.etcd.client.EtcdException;
import io.etcdagent.daemon.etcd.client.Member;
import io.etcdagent.daemon.etcd.client.MemberId;
import io.etcdagent.daemon.etcd.client.Transaction;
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
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;

/** Makes a real member skip entries, as etcd 3.5.0 to 3.5.2 could after a crash (etcd-io/etcd#13766). */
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
                    result -> !result.findings().isEmpty());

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
