package io.etcdagent.daemon.cluster;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertTrue;

import io.etcdagent.daemon.etcd.MemberId;
import io.etcdagent.daemon.testing.BreakableMembers;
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
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.extension.ExtendWith;
import org.junit.jupiter.api.io.TempDir;

/** On real members, with the observer next to the first one. */
@ExtendWith(BreakableMembers.class)
class ClusterProbeIT {

    private static final Duration SOON = Duration.ofSeconds(30);
    private static final Set<String> ALL = Set.of("etcd1", "etcd2", "etcd3");

    @TempDir
    Path state;

    @Test
    void aHealthyClusterIsSeenWholeAtTheFirstLook(LocalCluster cluster) throws Exception {
        ClusterView seen = healthyAtFirst(() -> TestObserver.beside(cluster.createMember(0), anew()));

        assertHealthy(cluster, seen);
        assertEquals(Duration.ZERO, seen.listAge());
        try (TestObserver observer = TestObserver.beside(cluster.createMember(0), anew())) {
            observer.observeWhole(SOON);
            assertEquals(Duration.ZERO, observer.observeWhole(SOON).listAge(), "at the next look, too");
        }
    }

    /**
     * What an agent sees at its first check. If an election or a stalled member disturbs that check, another agent
     * tries.
     */
    private static ClusterView healthyAtFirst(Callable<TestObserver> agent) {
        return Await.until(
                "the cluster is healthy",
                SOON,
                () -> {
                    try (TestObserver observer = agent.call()) {
                        return observer.observe();
                    }
                },
                seen -> TestObserver.report(seen).cluster().verdict() == Verdict.HEALTHY);
    }

    private Path anew() throws IOException {
        return Files.createTempDirectory(state, "agent");
    }

    @Test
    void aRoutineLookAsksAMemberOnceWhileAllIsWellAndStillSeesThatOneIsGone(LocalCluster cluster) throws Exception {
        EtcdProcess asked = cluster.followers().get(0);
        EtcdProcess victim = cluster.followers().get(1);
        try (TestObserver observer = TestObserver.beside(cluster.leader(), state)) {
            observer.observeWhole(SOON);
            Await.until("a look with one call", SOON, () -> callsOfARoutineLook(observer, asked), calls -> calls == 1);

            victim.kill();

            Await.until(
                    "it is missed",
                    SOON,
                    () -> verdict(TestObserver.report(observer.probe().routine()), victim),
                    MemberVerdict.UNREACHABLE::equals);
        }
    }

    private static double callsOfARoutineLook(TestObserver observer, EtcdProcess member) throws Exception {
        double before = member.metric("grpc_server_handled_total", "");
        observer.probe().routine();
        return member.metric("grpc_server_handled_total", "") - before;
    }

    /** There are two things wrong while an election is held, or while another member stalls. */
    private static ClusterView withOneReason(Callable<ClusterView> look) {
        return Await.until(
                "one thing is wrong",
                SOON,
                look,
                seen -> TestObserver.report(seen).cluster().reasons().size() == 1);
    }

    @Test
    void withoutQuorumAllMembersAreStillListedWithinTheBudgetAndMarkedStale(LocalCluster cluster) throws Exception {
        try (TestObserver observer = TestObserver.beside(cluster.createMember(0), state)) {
            observer.observeWhole(SOON);
            cluster.createMember(1).kill();
            cluster.createMember(2).kill();

            // A leader that has lost its followers may consider them connected for another moment.
            ClusterView seen = Await.until(
                    "no voter reads",
                    SOON,
                    () -> observeWithinBudget(observer),
                    looked -> TestObserver.report(looked).cluster().verdict() == Verdict.UNAVAILABLE);

            HealthReport report = TestObserver.report(seen);
            assertEquals(ALL, names(seen));
            assertTrue(seen.listStale());
            assertFalse(report.node().stale());
            assertEquals(MemberVerdict.UNHEALTHY, verdict(report, cluster.createMember(0)));
            assertEquals(MemberVerdict.UNREACHABLE, verdict(report, cluster.createMember(1)));
            assertEquals(MemberVerdict.UNREACHABLE, verdict(report, cluster.createMember(2)));
            assertTrue(seen.alarmsFailure().isPresent());
        }
    }

    @Test
    void aHungMemberIsToldWithinTheBudgetAndHidesNobodyNotEvenFromItsOwnAgent(LocalCluster cluster) throws Exception {
        EtcdProcess hung = cluster.followers().get(0);
        try (TestObserver own = TestObserver.beside(hung, anew());
                TestObserver other = TestObserver.beside(cluster.leader(), anew())) {
            MemberId id = own.observeWhole(SOON).local().orElseThrow();
            other.observeWhole(SOON);
            hung.pause();

            for (TestObserver observer : List.of(own, other)) {
                ClusterView seen = withOneReason(() -> observeWithinBudget(observer));

                assertFalse(seen.listStale());
                assertEquals(ALL, names(seen));
                HealthReport report = TestObserver.report(seen);
                assertEquals(Verdict.DEGRADED, report.cluster().verdict());
                assertEquals(MemberVerdict.UNREACHABLE, verdict(report, hung));
                assertEquals(
                        2,
                        report.members().stream()
                                .filter(member -> member.verdict() == MemberVerdict.HEALTHY)
                                .count());
            }
            assertEquals(Optional.of(id), own.observe().local());
        }
    }

    @Test
    void anAgentThatStartsBesideADeadMemberKnowsWhomToAskIfItEverSawThatMember(LocalCluster cluster) throws Exception {
        EtcdProcess local = cluster.followers().get(0);
        MemberId id;
        try (TestObserver before = TestObserver.beside(local, state)) {
            id = before.observeWhole(SOON).local().orElseThrow();
        }
        local.kill();
        cluster.awaitHealthy(SOON);

        try (TestObserver after = TestObserver.beside(local, state)) {
            ClusterView seen = withOneReason(after::observe);

            assertEquals(Optional.of(id), seen.local());
            assertEquals(ALL, names(seen));
            assertFalse(seen.listStale());
            assertEquals(Verdict.DEGRADED, TestObserver.report(seen).cluster().verdict());
        }

        try (TestObserver never = TestObserver.beside(local, anew())) {
            ClusterView seen = never.observe();
            assertEquals(Optional.empty(), seen.members());
            assertEquals(Optional.empty(), seen.local());
        }
    }

    private static void assertHealthy(LocalCluster cluster, ClusterView seen) {
        HealthReport report = TestObserver.report(seen);
        assertEquals(List.of(), report.cluster().reasons());
        assertEquals(Verdict.HEALTHY, report.cluster().verdict());
        assertEquals(ALL, names(seen));
        assertFalse(seen.listStale());
        assertEquals(Optional.of(new MemberId(cluster.createMember(0).id())), seen.local());
        assertEquals(Optional.empty(), seen.alarmsFailure());
        assertEquals(1, report.members().stream().filter(MemberHealth::leader).count());
    }

    private static ClusterView observeWithinBudget(TestObserver observer) throws InterruptedException {
        long begin = System.nanoTime();
        ClusterView seen = observer.observe();
        Duration took = Duration.ofNanos(System.nanoTime() - begin);
        // On top of the time limit: what a loaded machine needs to run all threads.
        assertTrue(took.compareTo(ClusterProbe.WHOLE.plusSeconds(20)) < 0, "took " + took);
        return seen;
    }

    private static Set<String> names(ClusterView seen) {
        return seen.observations().stream()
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
