package io.etcdagent.simulation.scenarios;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertTrue;

import io.etcdagent.daemon.etcd.model.EtcdVersion;
import io.etcdagent.protocol.OperationKind;
import io.etcdagent.protocol.OperationRequest;
import io.etcdagent.protocol.OperationState;
import io.etcdagent.protocol.OperationView;
import io.etcdagent.protocol.RolloutRequest;
import io.etcdagent.protocol.RolloutRequestBuilder;
import io.etcdagent.protocol.RolloutState;
import io.etcdagent.simulation.filesystem.Content;
import io.etcdagent.simulation.host.SimulatedDisk;
import io.etcdagent.simulation.host.SimulatedHost;
import io.etcdagent.simulation.kernel.Scheduler;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Optional;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;

/** Changes the settings or the binary of some members, and restarts only those that require it. */
@Tag("ci")
class PendingRestartSimulationTest {

    private static final OperationRequest RESTART =
            OperationRequest.of(OperationKind.RESTART).withIfRequired(true);

    private static final EtcdVersion PATCH_RELEASE = new EtcdVersion(3, 5, 21);

    private static void change(RepairFixture fixture, SimulatedHost host) {
        boolean upgrade = fixture.random.nextBoolean();
        host.changeSettings(settings -> upgrade ? settings.withVersion(PATCH_RELEASE) : settings.withQuota(4L << 30));
    }

    /** Returns the value of the metric, if it is present. */
    private static List<String> metric(SimulatedHost host) throws Exception {
        return host.call(api -> api.metrics().get())
                .orElseThrow()
                .lines()
                .filter(line -> line.startsWith("etcd_agent_restart_pending "))
                .map(line -> line.substring(line.indexOf(' ') + 1))
                .toList();
    }

    private static OperationView restart(RepairFixture fixture, SimulatedHost host) throws Exception {
        assertTrue(fixture.submit(host, RESTART).isPresent());
        fixture.awaitIdle(host);
        return fixture.lastOperation(host);
    }

    private static void rollOut(RepairFixture fixture, Runnable fault) throws Exception {
        SimulatedHost host = fixture.pick(fixture.hosts);
        RolloutRequest request = RolloutRequestBuilder.builder().build().withIfRequired(true);
        host.send("start rollout", agent -> agent.rollouts().submit(request, "op", Optional.empty()));
        fixture.awaitIdle(host);
        fault.run();
        fixture.await(
                "the rollout has succeeded",
                () -> fixture.hosts.stream()
                        .allMatch(member -> member.agent()
                                .flatMap(agent -> agent.rollouts().latest())
                                .filter(rollout -> rollout.state() == RolloutState.SUCCEEDED)
                                .isPresent()));
        fixture.settle();
    }

    private static List<Integer> startCounts(RepairFixture fixture) {
        return fixture.hosts.stream()
                .map(host -> fixture.node(host).startCount())
                .toList();
    }

    @Test
    void rollout_agentCrashes_restartsEachChangedMemberOnce() {
        Scheduler.runMany(3, scheduler -> {
            RepairFixture fixture = new RepairFixture(scheduler, 3, 5);
            scheduler.addInvariant(
                    "at most one member is down",
                    () -> fixture.hosts.stream()
                                    .filter(host -> host.unit().isDownAfterStop())
                                    .count()
                            <= 1);
            scheduler.sleep(Duration.ofMinutes(1), "await the baseline");
            List<Integer> expected = new ArrayList<>();
            for (SimulatedHost host : fixture.hosts) {
                boolean changed = fixture.random.nextBoolean();
                expected.add(fixture.node(host).startCount() + (changed ? 1 : 0));
                host.disk().write(SimulatedDisk.UNIT_FILE, Content.EMPTY);
                if (changed) {
                    change(fixture, host);
                }
            }

            rollOut(fixture, () -> {
                fixture.runBriefly();
                fixture.pick(fixture.hosts).crash(Duration.ofSeconds(1));
            });
            assertEquals(expected, startCounts(fixture));

            rollOut(fixture, () -> {});
            assertEquals(expected, startCounts(fixture));
        });
    }

    @Test
    void health_followsChangeAndExternalRestart() {
        Scheduler.runMany(2, scheduler -> {
            RepairFixture fixture = new RepairFixture(scheduler, 3);
            SimulatedHost host = fixture.pick(fixture.hosts);
            change(fixture, host);
            scheduler.sleep(Duration.ofMinutes(6), "await the periodic check");
            assertEquals(List.of("1"), metric(host));

            host.unit().kill(Duration.ofSeconds(1));
            scheduler.sleep(Duration.ofMinutes(1), "await the next health check");
            assertEquals(List.of("0"), metric(host));

            // The baseline of the new invocation has been saved without a request.
            host.disk().write(SimulatedDisk.UNIT_FILE, Content.EMPTY);
            host.restartAgent();
            fixture.settle();
            assertTrue(restart(fixture, host).skipped());
        });
    }

    @Test
    @Tag("sample")
    void restart_degradedCluster_isRefusedOnlyIfRequired() {
        Scheduler.runMany(1, scheduler -> {
            RepairFixture fixture = new RepairFixture(scheduler, 3);
            SimulatedHost host = fixture.hosts.get(0);
            SimulatedHost stopped = fixture.hosts.get(1);
            stopped.unit().stopManually();
            fixture.settle();
            List<Integer> expected = startCounts(fixture);

            assertTrue(restart(fixture, host).skipped());
            change(fixture, host);
            assertEquals(OperationState.REFUSED, restart(fixture, host).state());
            assertEquals(OperationState.FAILED, restart(fixture, stopped).state());
            assertEquals(expected, startCounts(fixture));
        });
    }
}
