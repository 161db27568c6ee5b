package io.etcdagent.simulation.scenarios;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import io.etcdagent.ctl.core.ExitCode;
import io.etcdagent.ctl.restart.RestartTask;
import io.etcdagent.daemon.api.http.ApiException;
import io.etcdagent.daemon.api.http.Caller;
import io.etcdagent.daemon.api.http.Role;
import io.etcdagent.daemon.etcd.model.EtcdVersion;
import io.etcdagent.protocol.GateId;
import io.etcdagent.protocol.OperationKind;
import io.etcdagent.protocol.OperationRequest;
import io.etcdagent.protocol.OperationState;
import io.etcdagent.protocol.OperationView;
import io.etcdagent.protocol.RolloutChangeRequest;
import io.etcdagent.protocol.RolloutKind;
import io.etcdagent.protocol.RolloutRequest;
import io.etcdagent.protocol.RolloutState;
import io.etcdagent.protocol.RolloutView;
import io.etcdagent.simulation.host.SimulatedHost;
import io.etcdagent.simulation.kernel.Scheduler;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Optional;
import java.util.function.Consumer;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;

/** Changes every host so that etcd starts but works less, and checks that each kind of run ends at its first member. */
class ComparisonSimulationTest {
    private static final Caller OPERATOR = new Caller("op", Role.OPERATE);
    private static final long MIB = 1 << 20;
    private static final EtcdVersion NEXT_MINOR = new EtcdVersion(3, 6, 5);
    private static final RolloutRequest ROLLING_RESTART = RolloutRequest.of(RolloutKind.RESTART)
            .withOverrides(List.of(GateId.PREFLIGHT.wireName()))
            .withReason("simulated");

    private static final class Cluster {
        final RepairFixture fixture;
        final SimulatedHost origin;
        final List<Integer> initialStarts;

        Cluster(Scheduler scheduler) {
            fixture = new RepairFixture(scheduler, 3);
            origin = fixture.pick(fixture.hosts);
            assertTrue(fixture.clients.writeLiveData(20 * MIB).isPresent());
            fixture.settle();
            initialStarts = fixture.hosts.stream().map(this::starts).toList();
        }

        private int starts(SimulatedHost host) {
            return fixture.node(host).startCount();
        }

        List<SimulatedHost> restarted() {
            return fixture.hosts.stream()
                    .filter(host -> starts(host) > initialStarts.get(fixture.hosts.indexOf(host)))
                    .toList();
        }

        void startRollout() throws ApiException {
            origin.call(api -> api.rollouts().startRollout(ROLLING_RESTART, Optional.empty(), OPERATOR));
        }

        void resume() throws ApiException {
            origin.call(api ->
                    api.rollouts().changeRollout(RolloutState.RUNNING, new RolloutChangeRequest(null, null), OPERATOR));
        }

        RolloutView awaitRollout() throws ApiException {
            fixture.scheduler.sleep(Duration.ofMinutes(10), "let the rollout run");
            RolloutView rollout = origin.call(api -> api.rollouts().rollout()).orElseThrow();
            assertTrue(rollout.isIdle(), rollout::toString);
            return rollout;
        }

        SimulatedRestartClient runCommand(boolean reboot, Consumer<SimulatedHost> command) {
            RestartTask task = new RestartTask(
                    OperationRequest.of(OperationKind.RESTART).withRequestId("request"), List.of("patch"), reboot);
            SimulatedRestartClient client = new SimulatedRestartClient(
                    fixture.scheduler, fixture.hosts, task, new SimulatedRestartClient.Work() {
                        @Override
                        public boolean runCommand(SimulatedHost host) {
                            command.accept(host);
                            return true;
                        }

                        @Override
                        public boolean requestReboot(SimulatedHost host) {
                            fixture.scheduler.newProcess("logind").start("shutdown", () -> {
                                fixture.scheduler.sleep(Duration.ofSeconds(1), "shut down");
                                host.reboot();
                            });
                            return true;
                        }
                    });
            client.start();
            fixture.await("the client has ended", client::hasEnded);
            return client;
        }
    }

    private static void shrinkQuota(SimulatedHost host) {
        host.changeSettings(settings -> settings.withQuota(MIB));
    }

    private static void assertFailedAtFirstHost(SimulatedRestartClient client, String cause) {
        assertEquals(Optional.of(ExitCode.FAILED), client.result(), client.screen::toString);
        assertEquals(List.of(), client.done());
        assertTrue(String.join("\n", client.screen).contains(cause), client.screen::toString);
    }

    @Test
    void rollout_quotaIsTooSmall_pausesAlthoughNothingCanBeStored() {
        Scheduler.runSample(2, scheduler -> {
            Cluster cluster = new Cluster(scheduler);
            cluster.fixture.hosts.forEach(ComparisonSimulationTest::shrinkQuota);
            cluster.startRollout();

            RolloutView rollout = cluster.awaitRollout();
            assertEquals(RolloutState.PAUSED, rollout.state());
            assertTrue(rollout.message().contains("NOSPACE"), rollout.message());
            assertEquals(1, cluster.restarted().size());
            OperationView step =
                    cluster.fixture.lastOperation(cluster.restarted().get(0));
            assertEquals(List.of("writes", "alarm"), step.losses());
            assertThrows(ApiException.class, cluster::resume);
            assertTrue(step.message().contains("ETCD_QUOTA_BACKEND_BYTES"), step.message());
        });
    }

    /** The agent may crash at any point of its turn, also between the end of its checkpoint and the comparison. */
    @Test
    @Tag("ci")
    void rollout_nextMinorVersionAndAgentCrashes_endsAtFirstMember() {
        Scheduler.runMany(Scheduler.longRuns(30), scheduler -> {
            Cluster cluster = new Cluster(scheduler);
            cluster.fixture.hosts.forEach(host -> host.installVersion(NEXT_MINOR));
            cluster.startRollout();
            scheduler.waitUntil(() -> !cluster.restarted().isEmpty(), Duration.ofMinutes(2), "await a start");
            SimulatedHost first = cluster.restarted().get(0);
            scheduler.sleep(scheduler.randomDuration(Duration.ZERO, Duration.ofSeconds(4)), "let the step run");
            first.crash(Duration.ofSeconds(1));

            assertEquals(RolloutState.PAUSED, cluster.awaitRollout().state());
            assertEquals(List.of(first), cluster.restarted());
        });
    }

    @Test
    void rollout_resumedAfterTheWayBack_succeeds() {
        Scheduler.runSample(1, scheduler -> {
            Cluster cluster = new Cluster(scheduler);
            EtcdVersion former = cluster.origin.unit().settings().version();
            cluster.fixture.hosts.forEach(host -> host.installVersion(NEXT_MINOR));
            cluster.startRollout();
            assertEquals(RolloutState.PAUSED, cluster.awaitRollout().state());

            cluster.fixture.hosts.forEach(host -> host.installVersion(former));
            cluster.resume();
            assertEquals(RolloutState.SUCCEEDED, cluster.awaitRollout().state());
            cluster.fixture.hosts.forEach(host ->
                    assertEquals(former, cluster.fixture.node(host).settings().version()));
        });
    }

    @ParameterizedTest
    @ValueSource(booleans = {false, true})
    void command_bringsNextMinorVersion_endsAtFirstHost(boolean reboot) {
        Scheduler.runSample(1, scheduler -> {
            Cluster cluster = new Cluster(scheduler);
            SimulatedRestartClient client = cluster.runCommand(reboot, host -> host.installVersion(NEXT_MINOR));
            assertFailedAtFirstHost(client, "to 3.6.5, without the checks");
            assertEquals(1, cluster.restarted().size());
        });
    }

    @ParameterizedTest
    @ValueSource(booleans = {false, true})
    void command_shrinksQuota_leavesMemberStoppedAndClusterWritable(boolean reboot) {
        Scheduler.runSample(1, scheduler -> {
            Cluster cluster = new Cluster(scheduler);
            List<SimulatedHost> changed = new ArrayList<>();
            SimulatedRestartClient client = cluster.runCommand(reboot, host -> {
                changed.add(host);
                shrinkQuota(host);
            });
            assertFailedAtFirstHost(client, "is still down");
            scheduler.sleep(Duration.ofMinutes(10), "outlast the rescue timer");
            assertEquals(List.of(), cluster.restarted());
            assertTrue(cluster.fixture.clients.writeLiveData(1).isPresent());

            SimulatedHost host = changed.get(0);
            host.changeSettings(settings -> settings.withQuota(1000 * MIB));
            cluster.fixture.submit(host, OperationRequest.of(OperationKind.START));
            cluster.fixture.awaitIdle(host);
            assertEquals(
                    OperationState.SUCCEEDED,
                    cluster.fixture.lastOperation(host).state());
        });
    }
}
