package io.etcdagent.simulation.scenarios;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertTrue;

import io.etcdagent.protocol.Action.Operate;
import io.etcdagent.protocol.OperationKind;
import io.etcdagent.protocol.OperationRequest;
import io.etcdagent.protocol.OperationState;
import io.etcdagent.protocol.OperationView;
import io.etcdagent.protocol.Phase;
import io.etcdagent.simulation.host.SimulatedHost;
import io.etcdagent.simulation.host.SimulatedUnit.RestartPolicy;
import io.etcdagent.simulation.kernel.Scheduler;
import java.time.Duration;
import java.util.Objects;
import java.util.concurrent.atomic.AtomicBoolean;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.EnumSource;

/** An operator's stop outranks the agent's attempts to start a member, whatever happens to the agent afterward. */
class OperatorStopSimulationTest {

    private static final Duration LONGER_THAN_RESCUE_TIMER = Duration.ofMinutes(12);

    @ParameterizedTest
    @EnumSource(RestartPolicy.class)
    void stop_afterFailedRestart_keepsEtcdDown(RestartPolicy policy) {
        Scheduler.runSample(4, scheduler -> {
            RepairFixture fixture = new RepairFixture(scheduler, 3);
            SimulatedHost host = fixture.hosts.get(0);
            host.unit().setRestartPolicy(policy);
            AtomicBoolean broken = failRestart(fixture, host);
            assertTrue(Objects.requireNonNull(fixture.lastOperation(host).notice()).next().stream()
                    .anyMatch(step -> step.is(Operate.STOP)));
            boolean isolated = fixture.random.nextBoolean();
            if (isolated) {
                fixture.etcd.isolate(host.name());
            }
            scheduler.sleep(scheduler.randomLogDuration(Duration.ofMinutes(2)), "the operator reads the result");

            long deadline = scheduler.deadlineAfter(Duration.ofSeconds(3));
            assertTrue(fixture.submit(host, OperationRequest.of(OperationKind.STOP))
                    .isPresent());
            // The fixture's own wait looks too seldom to measure this.
            while (host.agent().orElseThrow().operations().current().isPresent()) {
                assertTrue(isolated || scheduler.nanos() < deadline, "the stop has waited for further attempts");
                scheduler.sleep(Duration.ofMillis(100), "the stop runs");
            }
            assertEquals(OperationState.SUCCEEDED, fixture.lastOperation(host).state());

            broken.set(false);
            fixture.etcd.healPartitions();
            assertStaysDownUntilStart(fixture, host);
        });
    }

    @Test
    void systemctlStop_rightAfterFailedRestart_isNotUndone() {
        Scheduler.runSample(4, scheduler -> {
            RepairFixture fixture = new RepairFixture(scheduler, 3);
            SimulatedHost host = fixture.hosts.get(0);
            host.unit().setRestartPolicy(RestartPolicy.ALWAYS);
            AtomicBoolean broken = failRestart(fixture, host);

            host.unit().stopManually();

            broken.set(false);
            assertStaysDownUntilStart(fixture, host);
        });
    }

    @Test
    void systemctlStop_whileStartIsVerified_isNotUndone() {
        Scheduler.runSample(6, scheduler -> {
            RepairFixture fixture = new RepairFixture(scheduler, 3);
            SimulatedHost host = fixture.hosts.get(0);
            // Without its peers, etcd runs and never becomes healthy.
            host.unit().onAgentStart(() -> fixture.etcd.isolate(host.name()));
            fixture.submit(host, OperationRequest.of(OperationKind.RESTART));
            assertTrue(fixture.awaitPhase(host, Phase.VERIFY));
            scheduler.sleep(
                    scheduler.randomDuration(Duration.ofSeconds(10), Duration.ofMinutes(10)), "the agent waits");

            host.unit().stopManually();

            host.unit().onAgentStart(() -> {});
            scheduler.sleep(Duration.ofMinutes(1), "the agent notices");
            fixture.etcd.healPartitions();
            assertStaysDownUntilStart(fixture, host);
        });
    }

    @Test
    void stop_unhealthyMemberRuns_passesTheGates() {
        Scheduler.runSample(2, scheduler -> {
            RepairFixture fixture = new RepairFixture(scheduler, 3);
            SimulatedHost host = fixture.hosts.get(0);
            host.unit().onAgentStart(() -> fixture.etcd.isolate(host.name()));
            complete(fixture, host, OperationKind.RESTART);

            assertEquals(
                    OperationState.REFUSED,
                    complete(fixture, host, OperationKind.STOP).state());
            assertFalse(host.unit().isStopped());
        });
    }

    /** Returns the switch that makes etcd exit after each start. */
    private static AtomicBoolean failRestart(RepairFixture fixture, SimulatedHost host) throws Exception {
        AtomicBoolean broken = new AtomicBoolean(true);
        int starts = fixture.node(host).startCount();
        fixture.scheduler.newProcess("fault").start("crash", () -> {
            while (broken.get()) {
                if (fixture.node(host).startCount() > starts) {
                    host.unit().kill(Duration.ofSeconds(5));
                }
                fixture.scheduler.sleep(Duration.ofMillis(20), "etcd keeps exiting");
            }
        });
        assertEquals(
                OperationState.FAILED,
                complete(fixture, host, OperationKind.RESTART).state());
        return broken;
    }

    private static void assertStaysDownUntilStart(RepairFixture fixture, SimulatedHost host) throws Exception {
        int starts = fixture.node(host).startCount();
        fixture.scheduler.sleep(Duration.ofMinutes(1), "the agent goes on");
        host.crash(LONGER_THAN_RESCUE_TIMER);
        fixture.scheduler.sleep(LONGER_THAN_RESCUE_TIMER.multipliedBy(2), "the operator works on the files");

        assertEquals(starts, fixture.node(host).startCount());
        assertFalse(fixture.node(host).hasQuorum());
        assertEquals(
                OperationState.REFUSED,
                complete(fixture, fixture.hosts.get(1), OperationKind.RESTART).state());
        assertEquals(
                OperationState.SUCCEEDED,
                complete(fixture, host, OperationKind.START).state());
        new MaintenanceInvariants(fixture).awaitEnd(stopped -> {});
    }

    private static OperationView complete(RepairFixture fixture, SimulatedHost host, OperationKind kind)
            throws Exception {
        assertTrue(fixture.submit(host, OperationRequest.of(kind)).isPresent(), "the agent accepts the request");
        fixture.await(
                "the operation has ended",
                () -> host.agent().orElseThrow().operations().current().isEmpty());
        return fixture.lastOperation(host);
    }
}
