package io.etcdagent.testkit;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertTrue;

import io.etcdagent.testkit.Workload.LostWrite;
import java.nio.charset.StandardCharsets;
import java.time.Duration;
import java.util.List;
import java.util.Optional;
import org.junit.jupiter.api.AfterAll;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.TestInstance;

@TestInstance(TestInstance.Lifecycle.PER_CLASS)
@Tag("ci")
final class WorkloadIT {

    private static final Duration TIMEOUT = Duration.ofSeconds(60);

    private LocalCluster cluster;

    @BeforeAll
    void startMembers() {
        cluster = LocalCluster.plain(3);
    }

    @AfterAll
    void stopMembers() {
        cluster.close();
    }

    @Test
    void maxStall_includesQuorumLoss() {
        try (Workload workload = Workload.start(cluster.endpoints(), 2)) {
            workload.awaitMoreWrites(5, TIMEOUT);
            cluster.member(0).kill();
            cluster.member(1).kill();
            long quorumLostNanos = System.nanoTime();
            Await.until("the quorum is lost", TIMEOUT, () -> !cluster.member(2).isHealthy());
            Duration outage = Duration.ofNanos(System.nanoTime() - quorumLostNanos);
            cluster.member(0).start();
            cluster.member(1).start();
            workload.awaitMoreWrites(5, TIMEOUT);
            // Allow for a response that was in flight when the second member was killed.
            assertTrue(workload.maxStall().compareTo(outage.dividedBy(2)) > 0, workload.maxStall()::toString);
        }
    }

    @Test
    void stopAndFindLostWrites_reportsDeletedAndChangedKeysPerMember() {
        Etcdctl etcdctl = new Etcdctl(cluster.member(0).clientUrl());
        List<String> existingKeys = etcdctl.keys("/written/");
        try (Workload workload = Workload.start(cluster.endpoints(), 1);
                KeyWriter writer = new KeyWriter(cluster.member(0).clientUrl())) {
            workload.awaitMoreWrites(5, TIMEOUT);
            assertEquals(List.of(), workload.stopAndFindLostWrites());
            List<String> newKeys = etcdctl.keys("/written/").stream()
                    .filter(key -> !existingKeys.contains(key))
                    .toList();
            // Use the last keys: the first writes may not have been acknowledged while members were restarting.
            String deletedKey = newKeys.get(newKeys.size() - 2);
            String changedKey = newKeys.get(newKeys.size() - 1);
            writer.delete(deletedKey.getBytes(StandardCharsets.UTF_8));
            writer.put(changedKey, "another value").flush();
            assertEquals(
                    cluster.endpoints().stream()
                            .flatMap(endpoint -> List.of(
                                    new LostWrite(endpoint, deletedKey, expectedValue(deletedKey), Optional.empty()),
                                    new LostWrite(
                                            endpoint,
                                            changedKey,
                                            expectedValue(changedKey),
                                            Optional.of("another value")))
                                    .stream())
                            .toList(),
                    workload.stopAndFindLostWrites());
        }
    }

    private static String expectedValue(String key) {
        return "value " + Integer.parseInt(key.substring(key.lastIndexOf('/') + 1));
    }
}
