package io.etcdagent.daemon.cluster;

import static org.junit.jupiter.api.Assertions.assertEquals;

import io.etcdagent.daemon.cluster.ClusterView.ForeignCluster;
import io.etcdagent.daemon.etcd.ClusterId;
import io.etcdagent.daemon.testing.BreakableMembers;
import io.etcdagent.daemon.testing.Stranger;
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

/** On real members of two clusters: the recorded cluster is kept, whichever member answers. */
@ExtendWith(BreakableMembers.class)
class ForeignClusterIT {

    private static final Duration SOON = Duration.ofSeconds(30);

    @TempDir
    Path state;

    @TempDir
    Path elsewhere;

    @Test
    void anEtcdThatCameUpWithOtherDataIsAStrangerUntilTheMemberIsBack(LocalCluster cluster) throws Exception {
        try (TestObserver observer = TestObserver.beside(cluster.createMember(0), state)) {
            ClusterView before = observer.observeWhole(SOON);
            String remembered = members();
            EtcdProcess local = cluster.createMember(0);
            local.stop();
            try (Stranger stranger = Stranger.inPlaceOf(local, elsewhere)) {
                ClusterView seen = Await.until(
                        "the others have a leader and the stranger answers",
                        SOON,
                        observer::observe,
                        looked -> !looked.listStale() && looked.foreign().isPresent());

                assertEquals(Optional.of(expected(before, stranger)), seen.foreign());
                assertEquals(before.local(), seen.local());
                assertEquals(before.members(), seen.members());
                assertEquals(
                        List.of("etcd1 (" + before.local().orElseThrow().hex() + ") is unreachable: member "
                                + stranger.member().hex() + " of another cluster ("
                                + stranger.cluster().hex() + ") responds at the local endpoint."),
                        TestObserver.report(seen).cluster().reasons());
                assertEquals(remembered, members());
            }
            local.start();
            cluster.awaitHealthy(SOON);
            ClusterView back = Await.until(
                    "the cluster is healthy",
                    SOON,
                    observer::observe,
                    looked -> TestObserver.report(looked).cluster().verdict() == Verdict.HEALTHY);
            assertEquals(Optional.empty(), back.foreign());
        }
    }

    private ForeignCluster expected(ClusterView before, Stranger stranger) {
        ClusterId own = before.members().orElseThrow().clusterId();
        return new ForeignCluster(own, stranger.member(), stranger.cluster(), state.resolve("members.json"));
    }

    private String members() throws Exception {
        return Files.readString(state.resolve("members.json"));
    }
}
