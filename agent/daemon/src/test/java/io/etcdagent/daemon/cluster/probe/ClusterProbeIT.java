package io.etcdagent.daemon.cluster.probe;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertTimeoutPreemptively;
import static org.junit.jupiter.api.Assertions.assertTrue;

import io.etcdagent.daemon.cluster.monitor.TestObserver;
import io.etcdagent.daemon.cluster.view.ClusterView;
import io.etcdagent.daemon.etcd.model.MemberId;
import io.etcdagent.daemon.testing.DisruptibleClusterExtension;
import io.etcdagent.protocol.HealthReport;
import io.etcdagent.protocol.HealthReport.MemberHealth;
import io.etcdagent.protocol.HealthReport.MemberVerdict;
import io.etcdagent.protocol.Verdict;
import io.etcdagent.testkit.Await;
import io.etcdagent.testkit.EtcdProcess;
import io.etcdagent.testkit.LocalCluster;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.List;
import java.util.Optional;
import java.util.Set;
import java.util.concurrent.Callable;
import java.util.stream.Collectors;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.extension.ExtendWith;
import org.junit.jupiter.api.io.TempDir;

@ExtendWith(DisruptibleClusterExtension.class)
@Tag("ci")
class ClusterProbeIT {

    private static final Duration TIMEOUT = Duration.ofSeconds(30);
    private static final Set<String> ALL_MEMBERS = Set.of("etcd1", "etcd2", "etcd3");

    @TempDir
    Path stateDirectory;

    @Test
    void observe_healthyCluster_reportsAllMembersOnFirstProbe(LocalCluster cluster) throws Exception {
        ClusterView view = awaitHealthyFirstProbe(() -> TestObserver.forMember(cluster.member(0), newStateDirectory()));

        assertHealthy(cluster, view);
        assertEquals(Duration.ZERO, view.listAge());
        try (TestObserver observer = TestObserver.forMember(cluster.member(0), newStateDirectory())) {
            observer.awaitConfirmedView(TIMEOUT);
            assertEquals(Duration.ZERO, observer.awaitConfirmedView(TIMEOUT).listAge(), "second probe");
        }
    }

    /** Returns the first view of a new observer. Retries with another observer if an election or a stall interferes. */
    private static ClusterView awaitHealthyFirstProbe(Callable<TestObserver> observerFactory) {
        return Await.until(
                "the cluster is healthy",
                TIMEOUT,
                () -> {
                    try (TestObserver observer = observerFactory.call()) {
                        return observer.observe();
                    }
                },
                view -> TestObserver.report(view).cluster().verdict() == Verdict.HEALTHY);
    }

    private Path newStateDirectory() throws IOException {
        return Files.createTempDirectory(stateDirectory, "agent");
    }

    @Test
    void observeRoutine_healthy_makesOneCallAndDetectsFailure(LocalCluster cluster) throws Exception {
        EtcdProcess follower = cluster.followers().get(0);
        EtcdProcess victim = cluster.followers().get(1);
        try (TestObserver observer = TestObserver.forMember(cluster.leader(), stateDirectory)) {
            observer.awaitConfirmedView(TIMEOUT);
            Await.until(
                    "a routine probe makes one call",
                    TIMEOUT,
                    () -> countRoutineCalls(observer, follower),
                    calls -> calls == 1);

            victim.kill();

            Await.until(
                    "the member is reported as unreachable",
                    TIMEOUT,
                    () -> verdict(TestObserver.report(observeRoutine(observer)), victim),
                    MemberVerdict.UNREACHABLE::equals);
        }
    }

    private static ClusterView observeRoutine(TestObserver observer) throws InterruptedException {
        Optional<ClusterView> view = observer.probe().observeRoutine();
        return view.isPresent() ? view.get() : observer.probe().observe(Optional.empty(), /* forDecision= */ false);
    }

    private static double countRoutineCalls(TestObserver observer, EtcdProcess member) throws Exception {
        double before = member.metric("grpc_server_handled_total", "");
        observeRoutine(observer);
        return member.metric("grpc_server_handled_total", "") - before;
    }

    /** Retries until there is exactly one reason, since an election or a stalled member can briefly add another. */
    private static ClusterView awaitSingleReason(Callable<ClusterView> probe) {
        return Await.until(
                "exactly one reason is reported",
                TIMEOUT,
                probe,
                view -> TestObserver.report(view).cluster().reasons().size() == 1);
    }

    @Test
    void observe_noQuorum_returnsStaleList(LocalCluster cluster) throws Exception {
        try (TestObserver observer = TestObserver.forMember(cluster.member(0), stateDirectory)) {
            observer.awaitConfirmedView(TIMEOUT);
            cluster.member(1).kill();
            cluster.member(2).kill();

            // A leader may take a moment to notice that it has lost its followers.
            ClusterView view = Await.until(
                    "the cluster is unavailable",
                    TIMEOUT,
                    () -> observeWithoutHanging(observer),
                    candidate -> TestObserver.report(candidate).cluster().verdict() == Verdict.UNAVAILABLE);

            HealthReport report = TestObserver.report(view);
            assertEquals(ALL_MEMBERS, names(view));
            assertTrue(view.isListUnconfirmed());
            assertFalse(report.node().stale());
            assertEquals(MemberVerdict.UNHEALTHY, verdict(report, cluster.member(0)));
            assertEquals(MemberVerdict.UNREACHABLE, verdict(report, cluster.member(1)));
            assertEquals(MemberVerdict.UNREACHABLE, verdict(report, cluster.member(2)));
            assertTrue(view.alarmsFailure().isPresent());
        }
    }

    @Test
    void observe_hungMember_reportsOtherMembers(LocalCluster cluster) throws Exception {
        EtcdProcess hung = cluster.followers().get(0);
        try (TestObserver localObserver = TestObserver.forMember(hung, newStateDirectory());
                TestObserver remoteObserver = TestObserver.forMember(cluster.leader(), newStateDirectory())) {
            MemberId id = localObserver.awaitConfirmedView(TIMEOUT).localId().orElseThrow();
            remoteObserver.awaitConfirmedView(TIMEOUT);
            hung.pause();

            for (TestObserver observer : List.of(localObserver, remoteObserver)) {
                ClusterView view = awaitSingleReason(() -> observeWithoutHanging(observer));

                assertFalse(view.isListUnconfirmed());
                assertEquals(ALL_MEMBERS, names(view));
                HealthReport report = TestObserver.report(view);
                assertEquals(Verdict.DEGRADED, report.cluster().verdict());
                assertEquals(MemberVerdict.UNREACHABLE, verdict(report, hung));
                assertEquals(
                        2,
                        report.members().stream()
                                .filter(member -> member.verdict() == MemberVerdict.HEALTHY)
                                .count());
            }
            assertEquals(Optional.of(id), localObserver.observe().localId());
        }
    }

    @Test
    void observe_localMemberDeadAtStartup_usesCachedMemberList(LocalCluster cluster) throws Exception {
        EtcdProcess local = cluster.followers().get(0);
        MemberId id;
        try (TestObserver firstAgent = TestObserver.forMember(local, stateDirectory)) {
            id = firstAgent.awaitConfirmedView(TIMEOUT).localId().orElseThrow();
        }
        local.kill();
        cluster.awaitHealthy(TIMEOUT);

        try (TestObserver restartedAgent = TestObserver.forMember(local, stateDirectory)) {
            ClusterView view = awaitSingleReason(restartedAgent::observe);

            assertEquals(Optional.of(id), view.localId());
            assertEquals(ALL_MEMBERS, names(view));
            assertFalse(view.isListUnconfirmed());
            assertEquals(Verdict.DEGRADED, TestObserver.report(view).cluster().verdict());
        }

        try (TestObserver newAgent = TestObserver.forMember(local, newStateDirectory())) {
            ClusterView view = newAgent.observe();
            assertEquals(Optional.empty(), view.members());
            assertEquals(Optional.empty(), view.localId());
        }
    }

    private static void assertHealthy(LocalCluster cluster, ClusterView view) {
        HealthReport report = TestObserver.report(view);
        assertEquals(List.of(), report.cluster().reasons());
        assertEquals(Verdict.HEALTHY, report.cluster().verdict());
        assertEquals(ALL_MEMBERS, names(view));
        assertFalse(view.isListUnconfirmed());
        assertEquals(Optional.of(new MemberId(cluster.member(0).id())), view.localId());
        assertEquals(Optional.empty(), view.alarmsFailure());
        assertEquals(1, report.members().stream().filter(MemberHealth::leader).count());
    }

    private static ClusterView observeWithoutHanging(TestObserver observer) {
        return assertTimeoutPreemptively(ClusterProbe.PROBE_TIMEOUT.plusSeconds(20), observer::observe);
    }

    private static Set<String> names(ClusterView view) {
        return view.observations().stream()
                .map(observation -> observation.member().name())
                .collect(Collectors.toSet());
    }

    private static MemberVerdict verdict(HealthReport report, EtcdProcess member) {
        return report.members().stream()
                .filter(health -> health.name().equals(member.name()))
                .findFirst()
                .orElseThrow()
                .verdict();
    }
}
