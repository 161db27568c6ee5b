package io.etcdagent.daemon.cluster.probe;

import static org.junit.jupiter.api.Assertions.assertEquals;

import io.etcdagent.daemon.cluster.monitor.TestObserver;
import io.etcdagent.daemon.cluster.view.ClusterView;
import io.etcdagent.daemon.cluster.view.ClusterView.ClusterMismatch;
import io.etcdagent.daemon.etcd.model.ClusterId;
import io.etcdagent.daemon.testing.DisruptibleClusterExtension;
import io.etcdagent.daemon.testing.UnrelatedCluster;
import io.etcdagent.protocol.Verdict;
import io.etcdagent.testkit.Await;
import io.etcdagent.testkit.EtcdProcess;
import io.etcdagent.testkit.LocalCluster;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.List;
import java.util.Optional;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.extension.ExtendWith;
import org.junit.jupiter.api.io.TempDir;

/** Verifies that the cached cluster is kept when a member of another cluster takes over the local endpoint. */
@ExtendWith(DisruptibleClusterExtension.class)
class ClusterProbeMismatchIT {

    private static final Duration TIMEOUT = Duration.ofSeconds(30);

    @TempDir
    Path stateDirectory;

    @TempDir
    Path otherDirectory;

    @Test
    void observe_etcdStartedWithOtherData_reportsMismatchUntilFixed(LocalCluster cluster) throws Exception {
        try (TestObserver observer = TestObserver.forMember(cluster.member(0), stateDirectory)) {
            ClusterView before = observer.awaitConfirmedView(TIMEOUT);
            String cachedMembers = readCacheFile();
            EtcdProcess local = cluster.member(0);
            local.stop();
            try (UnrelatedCluster unrelated = UnrelatedCluster.startAtAddressOf(local, otherDirectory)) {
                ClusterView view = Await.until(
                        "the mismatch is detected and the other members have a quorum",
                        TIMEOUT,
                        observer::observe,
                        candidate -> !candidate.isListUnconfirmed()
                                && candidate.clusterMismatch().isPresent());

                assertEquals(Optional.of(expectedMismatch(before, unrelated)), view.clusterMismatch());
                assertEquals(before.localId(), view.localId());
                assertEquals(before.members(), view.members());
                assertEquals(
                        List.of("etcd1 is unreachable: member "
                                + unrelated.memberId().hex() + " of another cluster ("
                                + unrelated.clusterId().hex() + ") responds at the local endpoint."),
                        TestObserver.report(view).cluster().reasons());
                assertEquals(cachedMembers, readCacheFile());
            }
            local.start();
            cluster.awaitHealthy(TIMEOUT);
            ClusterView recovered = Await.until(
                    "the cluster is healthy",
                    TIMEOUT,
                    observer::observe,
                    candidate -> TestObserver.report(candidate).cluster().verdict() == Verdict.HEALTHY);
            assertEquals(Optional.empty(), recovered.clusterMismatch());
        }
    }

    private ClusterMismatch expectedMismatch(ClusterView before, UnrelatedCluster unrelated) {
        ClusterId clusterId = before.members().orElseThrow().clusterId();
        return new ClusterMismatch(
                clusterId,
                unrelated.memberId(),
                unrelated.clusterId(),
                stateDirectory.resolve("members.json"),
                List.of());
    }

    private String readCacheFile() throws Exception {
        return Files.readString(stateDirectory.resolve("members.json"));
    }
}
