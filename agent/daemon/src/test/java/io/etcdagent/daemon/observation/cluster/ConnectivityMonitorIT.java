package io.etcdagent.daemon.observation.cluster;

import static org.junit.jupiter.api.Assertions.assertEquals;

import io.etcdagent.daemon.etcd.client.EtcdHttp;
import io.etcdagent.daemon.etcd.client.MemberId;
import io.etcdagent.daemon.etcd.coordination.SharedState.CachedDisruption;
import io.etcdagent.daemon.host.time.Deadline;
import io.etcdagent.daemon.host.time.SystemTime;
import io.etcdagent.daemon.testing.TestConnections;
import io.etcdagent.testkit.Await;
import io.etcdagent.testkit.EtcdProcess;
import io.etcdagent.testkit.LocalCluster;
import java.nio.file.Path;
import java.time.Duration;
import java.util.Optional;
import java.util.Set;
import java.util.concurrent.ExecutorService;
import java.util.concurrent.Executors;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

class ConnectivityMonitorIT {

    private static final Duration TIMEOUT = Duration.ofSeconds(90);

    /** Long enough for the monitor to take two samples. */
    private static final Duration PHASE_DURATION = Duration.ofMillis(2500);

    private final ExecutorService executor = Executors.newCachedThreadPool();
    private final TestConnections connections = TestConnections.plain();
    private final ConnectivityMonitor monitor = new ConnectivityMonitor(
            connections,
            new EtcdHttp(Optional.empty(), System::nanoTime),
            CachedDisruption.State.Absent::new,
            executor,
            new SystemTime());

    @AfterEach
    void tearDown() {
        monitor.close();
        connections.close();
        executor.shutdownNow();
    }

    @Test
    @Tag("long")
    void annotate_repeatedOutages_reportsMemberUntilItIsRestarted(@TempDir Path directory) throws Exception {
        try (LocalCluster cluster = LocalCluster.plain(3);
                TestObserver observer = TestObserver.forMember(cluster.leader(), directory)) {
            EtcdProcess follower = cluster.followers().get(0);
            monitor.annotate(observer.awaitConfirmedView(TIMEOUT));
            monitor.start();

            Set<MemberId> flapping = Await.until(
                    "a member is flapping",
                    TIMEOUT,
                    () -> {
                        follower.pause();
                        observePhase(observer);
                        follower.resume();
                        return observePhase(observer);
                    },
                    members -> !members.isEmpty());
            assertEquals(Set.of(new MemberId(follower.id())), flapping);

            follower.kill();
            observePhase(observer);
            follower.start();
            Await.until(
                    "the restart clears the finding",
                    TIMEOUT,
                    () -> observePhase(observer).isEmpty());
        }
    }

    /** Runs health checks for one phase, and returns the members that are flapping at its end. */
    private Set<MemberId> observePhase(TestObserver observer) {
        Deadline end = Deadline.after(PHASE_DURATION, System::nanoTime);
        ClusterView view = Await.until(
                "the phase has ended", TIMEOUT, () -> monitor.annotate(observer.observe()), ignored -> end.isExpired());
        return view.connectivity().flapping().keySet();
    }
}
