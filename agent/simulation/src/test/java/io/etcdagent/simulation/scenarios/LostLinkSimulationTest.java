package io.etcdagent.simulation.scenarios;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertNotEquals;

import io.etcdagent.protocol.GuardRequest.Job;
import io.etcdagent.protocol.HealthReport;
import io.etcdagent.protocol.NextStep;
import io.etcdagent.protocol.OperationKind;
import io.etcdagent.protocol.OperationRequest;
import io.etcdagent.protocol.OperationState;
import io.etcdagent.protocol.Verdict;
import io.etcdagent.simulation.host.SimulatedGuard;
import io.etcdagent.simulation.host.SimulatedGuard.State;
import io.etcdagent.simulation.host.SimulatedHost;
import io.etcdagent.simulation.kernel.Scheduler;
import java.time.Duration;
import java.util.List;
import java.util.Objects;
import java.util.Optional;
import java.util.stream.Stream;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;

/** Cuts one link between two members, and asks for its name or stops the leader. */
class LostLinkSimulationTest {

    private static final class Cluster {

        private final RepairFixture fixture;
        private final SimulatedHost leader;
        private final List<String> followers;

        private Cluster(Scheduler scheduler, int size) {
            fixture = new RepairFixture(scheduler, size);
            String name = fixture.etcd.leader().orElseThrow();
            leader = fixture.hosts.stream()
                    .filter(host -> host.name().equals(name))
                    .findFirst()
                    .orElseThrow();
            followers = fixture.hosts.stream()
                    .map(SimulatedHost::name)
                    .filter(host -> !host.equals(name))
                    .toList();
        }

        private void separate(int first, int second) {
            fixture.etcd.partition(followers.get(first), followers.get(second));
            fixture.settle();
        }

        private HealthReport health() throws Exception {
            return leader.call(api -> api.health().freshHealth()).orElseThrow();
        }

        private Verdict routineVerdict() throws Exception {
            return leader.call(api -> api.health().health()).orElseThrow().verdict();
        }

        private int failureTolerance() throws Exception {
            return Objects.requireNonNull(health().cluster().failureTolerance()).members();
        }

        private OperationState run(OperationKind kind) throws Exception {
            fixture.submit(leader, OperationRequest.of(kind));
            fixture.awaitIdle(leader);
            return fixture.lastOperation(leader).state();
        }

        private State guardRestart() {
            return SimulatedGuard.submit(fixture.scheduler, leader, Job.RESTART).awaitEnd();
        }

        private boolean hasSameLeader() {
            return fixture.etcd.leader().equals(Optional.of(leader.name()));
        }
    }

    @ParameterizedTest
    @CsvSource({"3, true", "3, false", "5, true", "5, false"})
    void health_oneLinkIsLost_namesItOnEveryHost(int size, boolean atLeader) {
        Scheduler.runMany(2, scheduler -> {
            Cluster cluster = new Cluster(scheduler, size);
            List<String> ends = Stream.of(
                            cluster.followers.get(0), atLeader ? cluster.leader.name() : cluster.followers.get(1))
                    .sorted()
                    .toList();
            cluster.fixture.etcd.partition(ends.get(0), ends.get(1));
            scheduler.sleep(Duration.ofMinutes(20), "let the silent member count as absent");

            for (SimulatedHost host : cluster.fixture.hosts) {
                HealthReport report =
                        host.call(api -> api.health().freshHealth()).orElseThrow();
                String steps = NextStep.join(report.next());
                assertEquals(
                        String.join(" and ", ends) + " cannot reach each other.",
                        report.reasons().get(0).message(),
                        report::toString);
                assertFalse(Stream.of("recover", "remove", "--replace").anyMatch(steps::contains), steps);
                assertEquals(ends.contains(host.name()), steps.startsWith("Repair the network"), steps);
            }
        });
    }

    @Test
    void health_hostIsIsolatedAndReturns_blamesNoLink() {
        Scheduler.runMany(4, scheduler -> {
            Cluster cluster = new Cluster(scheduler, 3);
            SimulatedHost lost = cluster.fixture.pick(cluster.fixture.hosts);
            cluster.fixture.etcd.isolate(lost.name());

            assertNoLinkIsBlamed(cluster, Duration.ofSeconds(1));
            cluster.fixture.etcd.healPartitions();
            assertNoLinkIsBlamed(cluster, Duration.ofMillis(100));
        });
    }

    @Test
    void leader_linkIsReportedAsLost_keepsLeadership() {
        Scheduler.runMany(1, scheduler -> {
            Cluster cluster = new Cluster(scheduler, 3);
            cluster.separate(0, 1);
            scheduler.addInvariant("the leader stays", cluster::hasSameLeader);

            assertEquals(Verdict.DEGRADED, cluster.health().verdict());
            assertEquals(0, cluster.failureTolerance());
            for (OperationKind kind :
                    List.of(OperationKind.RESTART, OperationKind.STOP, OperationKind.DEFRAGMENT, OperationKind.LEAVE)) {
                assertEquals(OperationState.REFUSED, cluster.run(kind), kind.name());
            }
            assertEquals(State.CANCELED, cluster.guardRestart());
        });
    }

    @Test
    void leader_linkIsNotReportedAsLost_takesLeadershipBack() {
        Scheduler.runMany(2, scheduler -> {
            Cluster cluster = new Cluster(scheduler, 3);
            cluster.fixture.etcd.network().hidePeerMetrics();
            cluster.separate(0, 1);
            Optional<String> leader = Optional.of(cluster.leader.name());

            assertEquals(OperationState.REFUSED, cluster.run(OperationKind.RESTART));
            assertEquals(leader, cluster.fixture.etcd.leader());
            cluster.fixture.settle();
            assertEquals(State.CANCELED, cluster.guardRestart());
            assertEquals(leader, cluster.fixture.etcd.leader());
        });
    }

    @Test
    void leader_twoOfFourFollowersSeparated_handsOverToAnother() {
        Scheduler.runMany(2, scheduler -> {
            Cluster cluster = new Cluster(scheduler, 5);
            cluster.separate(2, 3);

            assertEquals(OperationState.SUCCEEDED, cluster.run(OperationKind.RESTART));
            assertFalse(cluster.followers
                    .subList(2, 4)
                    .contains(cluster.fixture.etcd.leader().orElseThrow()));
        });
    }

    @Test
    void outdatedReport_neverStopsGuard_andIsRefutedByProbes() {
        Scheduler.runMany(1, scheduler -> {
            Cluster cluster = new Cluster(scheduler, 3);
            cluster.fixture.etcd.network().outdatePeerStatus(cluster.followers.get(0));
            cluster.fixture.settle();
            assertEquals(0, cluster.failureTolerance());

            scheduler.sleep(Duration.ofSeconds(70), "let etcd probe its peers");
            assertEquals(Verdict.HEALTHY, cluster.health().verdict());
            assertEquals(1, cluster.failureTolerance());

            cluster.fixture.etcd.network().outdatePeerStatus(cluster.followers.get(1));
            cluster.fixture.settle();
            assertNotEquals(Verdict.HEALTHY, cluster.health().verdict());
            assertEquals(State.PROCEEDED, cluster.guardRestart());
        });
    }

    @Test
    void outdatedReport_afterFailedProbes_endsWithoutOnDemandCheck() {
        Scheduler.runMany(1, scheduler -> {
            Cluster cluster = new Cluster(scheduler, 3);
            cluster.fixture.etcd.network().outdatePeerStatus(cluster.followers.get(0));
            scheduler.sleep(Duration.ofMinutes(3), "let the probes refute the report");

            for (int shift = 0; shift < 60; shift += 15) {
                scheduler.sleep(Duration.ofSeconds(shift), "shift the fault against the scrapes");
                cluster.fixture.etcd.network().failProbes();
                scheduler.sleep(Duration.ofSeconds(45), "let the agent see the failed probes");
                assertEquals(Verdict.DEGRADED, cluster.routineVerdict());
                scheduler.sleep(Duration.ofSeconds(60), "let the probes refute the report again");
                assertEquals(Verdict.HEALTHY, cluster.routineVerdict());
            }
        });
    }

    private static void assertNoLinkIsBlamed(Cluster cluster, Duration interval) throws Exception {
        for (int check = 0; check < 20; check++) {
            cluster.fixture.scheduler.sleep(interval, "let the members notice");
            for (SimulatedHost host : cluster.fixture.hosts) {
                String report = host.call(api -> api.health().freshHealth())
                        .orElseThrow()
                        .toString();
                assertFalse(report.contains("cannot reach each other"), report);
            }
        }
    }
}
