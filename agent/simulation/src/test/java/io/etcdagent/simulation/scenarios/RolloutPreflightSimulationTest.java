package io.etcdagent.simulation.scenarios;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import io.etcdagent.daemon.api.http.ApiException;
import io.etcdagent.daemon.api.http.Caller;
import io.etcdagent.daemon.api.http.ProblemType;
import io.etcdagent.daemon.api.http.Role;
import io.etcdagent.daemon.operation.gates.Gate;
import io.etcdagent.protocol.GateId;
import io.etcdagent.protocol.GateView;
import io.etcdagent.protocol.NextStep;
import io.etcdagent.protocol.OperationKind;
import io.etcdagent.protocol.OperationRequest;
import io.etcdagent.protocol.OperationState;
import io.etcdagent.protocol.RolloutChangeRequest;
import io.etcdagent.protocol.RolloutKind;
import io.etcdagent.protocol.RolloutRequest;
import io.etcdagent.protocol.RolloutState;
import io.etcdagent.protocol.RolloutView;
import io.etcdagent.simulation.host.SimulatedAgent;
import io.etcdagent.simulation.host.SimulatedHost;
import io.etcdagent.simulation.kernel.Scheduler;
import java.net.URI;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Optional;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.function.Executable;

/** Breaks the next start of one member, and checks that a dry run on another host says what the rollout then does. */
@Tag("ci")
class RolloutPreflightSimulationTest {

    private static final Caller OPERATOR = new Caller("op", Role.OPERATE);
    private static final RolloutRequest RESTART =
            RolloutRequest.of(RolloutKind.RESTART).withSettleSeconds(0.0);
    private static final List<String> OVERRIDE = List.of(GateId.PREFLIGHT.wireName());

    private static final class Cluster {
        final RepairFixture fixture;
        final SimulatedHost origin;
        final SimulatedHost broken;
        final SimulatedHost third;

        Cluster(Scheduler scheduler) {
            fixture = new RepairFixture(scheduler, 3);
            origin = fixture.hosts.get(0);
            broken = fixture.hosts.get(1);
            third = fixture.hosts.get(2);
        }

        RolloutView submit(SimulatedHost host, RolloutRequest request) throws Exception {
            return host.call(api -> api.rollouts().startRollout(request, Optional.empty(), OPERATOR))
                    .orElseThrow();
        }

        List<GateView> predict(SimulatedHost host, RolloutRequest request) throws Exception {
            return Gate.failed(submit(host, request.withDryRun(true)).gates());
        }

        List<String> predict(RolloutRequest request) throws Exception {
            return predict(origin, request).stream().map(GateView::evidence).toList();
        }

        void resume() throws Exception {
            origin.call(api ->
                    api.rollouts().changeRollout(RolloutState.RUNNING, new RolloutChangeRequest(null, null), OPERATOR));
        }

        RolloutState awaitEnd() throws Exception {
            fixture.settle();
            fixture.await(
                    "the rollout is idle",
                    () -> fixture.hosts.stream().allMatch(host -> !host.isRolloutRunning() && host.isIdle()));
            return origin.call(api -> api.rollouts().rollout()).orElseThrow().state();
        }

        void assertSucceeds(SimulatedHost host, RolloutRequest request) throws Exception {
            assertEquals(List.of(), predict(host, request));
            submit(host, request);
            assertEquals(RolloutState.SUCCEEDED, awaitEnd());
        }

        void assertRefused(Executable request) throws Exception {
            int starts = countStarts();
            assertEquals(
                    ProblemType.REFUSED_BY_GATE.uri(),
                    assertThrows(ApiException.class, request).problem().type());
            fixture.settle();
            assertEquals(starts, countStarts());
        }

        int countStarts() {
            return fixture.hosts.stream()
                    .mapToInt(host -> fixture.node(host).startCount())
                    .sum();
        }
    }

    private static void changePeerUrl(SimulatedHost host) {
        host.changeSettings(settings -> settings.withPeerUrl(URI.create("http://" + host.name() + ":2381")));
    }

    @Test
    void restart_quotaIsLoweredBelowDatabase_isRefusedUntilItIsCorrected() {
        Scheduler.runMany(1, scheduler -> {
            Cluster cluster = new Cluster(scheduler);
            RepairFixture fixture = cluster.fixture;
            assertTrue(fixture.clients.writeLiveData(40 << 20).isPresent());
            fixture.settle();

            cluster.broken.changeSettings(settings -> settings.withQuota(16 << 20));

            assertEquals(
                    List.of("Would pause at host2: the database would exceed the new quota (quota-backend-bytes)."),
                    cluster.predict(RESTART));
            cluster.assertRefused(() -> cluster.submit(cluster.origin, RESTART));
            assertTrue(fixture.submit(cluster.broken, OperationRequest.of(OperationKind.RESTART))
                    .isPresent());
            fixture.awaitIdle(cluster.broken);
            assertEquals(
                    OperationState.REFUSED,
                    fixture.lastOperation(cluster.broken).state());

            // Still lower than before, but with room.
            cluster.broken.changeSettings(settings -> settings.withQuota(80 << 20));
            cluster.assertSucceeds(cluster.origin, RESTART);
        });
    }

    @Test
    @Tag("sample")
    void rollout_otherHostWouldNotStart_isRefusedUntilItIsRepaired() {
        Scheduler.runMany(1, scheduler -> {
            Cluster cluster = new Cluster(scheduler);
            assertEquals(List.of(), cluster.predict(RESTART));

            cluster.broken.setForceNewCluster();

            GateView gate = cluster.predict(cluster.origin, RESTART).get(0);
            assertEquals(
                    "Would pause at host2: etcd's next start would be unsafe (force-new-cluster).", gate.evidence());
            assertEquals(
                    List.of("To see why, run on host2: etcd-agentctl restart --dry-run"),
                    gate.next().stream().map(NextStep::text).toList());
            cluster.assertRefused(() -> cluster.submit(cluster.origin, RESTART));
            cluster.assertRefused(() -> cluster.submit(cluster.origin, RESTART.withOverrides(OVERRIDE)));

            cluster.broken.repairSettings();

            cluster.assertSucceeds(cluster.origin, RESTART);
        });
    }

    @Test
    void dryRun_anyRolloutThatRestarts_namesEachHostOnce() {
        Scheduler.runMany(2, scheduler -> {
            Cluster cluster = new Cluster(scheduler);
            changePeerUrl(cluster.broken);

            for (RolloutRequest request : List.of(RESTART, RESTART.withIfRequired(true))) {
                assertEquals(
                        List.of("Would pause at host2: etcd's peer URL would change (initial-advertise-peer-urls)."),
                        cluster.predict(request));
                assertEquals(List.of(), cluster.predict(request.withOverrides(OVERRIDE)));
            }
            assertFalse(cluster.fixture.etcd.committedKeys(SimulatedAgent.KEYS.preflightAnswers()).stream()
                    .anyMatch(entry -> entry.value().contains("2381")));
            List<GateView> onItsOwnHost = cluster.predict(cluster.broken, RESTART);
            assertEquals(1, onItsOwnHost.size());
            assertTrue(onItsOwnHost.get(0).evidence().contains("2381"));
        });
    }

    @Test
    void rollout_thatDoesNotRestartTheBrokenMember_succeedsFromAnyHost() {
        Scheduler.runMany(2, scheduler -> {
            Cluster cluster = new Cluster(scheduler);
            changePeerUrl(cluster.broken);

            for (SimulatedHost host : List.of(cluster.origin, cluster.broken)) {
                cluster.assertSucceeds(host, RESTART.withMembers(List.of(cluster.third.name())));
                cluster.assertSucceeds(host, RolloutRequest.of(RolloutKind.DEFRAGMENT));
            }
        });
    }

    @Test
    void resume_remainingMemberWouldNotStart_isRefusedUntilItIsRepaired() {
        Scheduler.runMany(2, scheduler -> {
            Cluster cluster = new Cluster(scheduler);
            cluster.submit(cluster.origin, RESTART.withMembers(List.of(cluster.broken.name())));
            cluster.broken.setForceNewCluster();
            assertEquals(RolloutState.PAUSED, cluster.awaitEnd());

            cluster.assertRefused(cluster::resume);

            cluster.broken.repairSettings();
            cluster.resume();
            assertEquals(RolloutState.SUCCEEDED, cluster.awaitEnd());
        });
    }

    @Test
    void dryRun_agentIsFrozen_doesNotUseItsEarlierAnswer() {
        Scheduler.runMany(2, scheduler -> {
            Cluster cluster = new Cluster(scheduler);
            assertEquals(List.of(), cluster.predict(RESTART));

            cluster.broken.freeze(Duration.ofSeconds(40));

            assertEquals(
                    List.of("Would pause at host2: the agent did not report its preflight within 20 s."),
                    cluster.predict(RESTART));
        });
    }

    @Test
    void dryRun_onAllHostsAtOnce_passesOnEach() {
        Scheduler.runMany(3, scheduler -> {
            Cluster cluster = new Cluster(scheduler);
            List<RolloutView> plans = new ArrayList<>();

            for (SimulatedHost host : cluster.fixture.hosts) {
                host.send(
                        "dry run",
                        agent -> plans.add(agent.rollouts().submit(RESTART.withDryRun(true), "op", Optional.empty())));
            }

            cluster.fixture.await("all have a result", () -> plans.size() == 3);
            plans.forEach(plan -> assertEquals(List.of(), Gate.failed(plan.gates())));
        });
    }
}
