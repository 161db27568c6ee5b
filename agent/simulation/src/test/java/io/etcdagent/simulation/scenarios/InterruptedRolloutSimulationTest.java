package io.etcdagent.simulation.scenarios;

import static org.junit.jupiter.api.Assertions.assertEquals;

import io.etcdagent.daemon.operation.state.OperationCheckpoint;
import io.etcdagent.protocol.OperationState;
import io.etcdagent.protocol.Phase;
import io.etcdagent.protocol.RolloutState;
import io.etcdagent.protocol.RolloutView;
import io.etcdagent.simulation.host.SimulatedAgent;
import io.etcdagent.simulation.host.SimulatedHost;
import io.etcdagent.simulation.kernel.Scheduler;
import io.etcdagent.simulation.operator.Shell;
import java.time.Duration;
import java.util.List;
import java.util.concurrent.atomic.AtomicBoolean;
import java.util.function.Predicate;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.EnumSource;

/** Kills the agent right after a checkpoint of its step in a rolling restart. */
@Tag("ci")
class InterruptedRolloutSimulationTest {

    @ParameterizedTest
    @EnumSource(names = {"QUEUE", "RECORD", "RESCUE_TIMER", "STOP", "START", "VERIFY", "CLEANUP"})
    void rollout_agentKilledInPhase_restartsMemberOnce(Phase phase) {
        assertRestartedOnce(checkpoint -> checkpoint.phase() == phase);
    }

    @Test
    @Tag("sample")
    void rollout_agentKilledBeforeItReportsSuccess_restartsMemberOnce() {
        assertRestartedOnce(checkpoint -> checkpoint.state() == OperationState.SUCCEEDED);
    }

    @Test
    void rollout_agentKilledBeforeItReportsFailedVerification_pauses() {
        Scheduler.runMany(2, scheduler -> {
            RepairFixture fixture = new RepairFixture(scheduler, 5);
            SimulatedHost host = fixture.hosts.get(0);
            AtomicBoolean killed = killAfter(host, checkpoint -> checkpoint.state() == OperationState.FAILED);
            host.startRollout(List.of(host), 30);
            fixture.await(
                    "the verification has begun",
                    () -> host.checkpoints()
                            .storedCheckpoint()
                            .filter(checkpoint -> checkpoint.phase() == Phase.VERIFY)
                            .isPresent());
            scheduler.sleep(Duration.ofSeconds(10), "let the members reconnect");
            String otherId =
                    fixture.hosts.get(4).data().orElseThrow().memberId().hex();
            new Shell(scheduler, fixture.etcd, (origin, command) -> outcome -> {})
                    .run(fixture.hosts.get(1), "etcdctl member remove " + otherId);
            fixture.await("the agent is killed", killed::get);

            assertEquals(RolloutState.PAUSED, awaitEnd(fixture));
        });
    }

    private static void assertRestartedOnce(Predicate<OperationCheckpoint> lastCheckpoint) {
        Scheduler.runMany(2, scheduler -> {
            RepairFixture fixture = new RepairFixture(scheduler, 3);
            SimulatedHost host = fixture.hosts.get(0);
            int starts = fixture.node(host).startCount();
            AtomicBoolean killed = killAfter(host, lastCheckpoint);
            host.startRollout(List.of(host));
            fixture.await("the agent is killed", killed::get);

            assertEquals(RolloutState.SUCCEEDED, awaitEnd(fixture));
            assertEquals(starts + 1, fixture.node(host).startCount());
        });
    }

    private static AtomicBoolean killAfter(SimulatedHost host, Predicate<OperationCheckpoint> condition) {
        AtomicBoolean killed = new AtomicBoolean();
        host.checkpoints().afterWrite(checkpoint -> {
            if (condition.test(checkpoint) && killed.compareAndSet(false, true)) {
                host.crash(Duration.ofSeconds(1));
            }
        });
        return killed;
    }

    private static RolloutState awaitEnd(RepairFixture fixture) {
        fixture.await("the rollout has ended", () -> rollout(fixture).state() != RolloutState.RUNNING);
        return rollout(fixture).state();
    }

    private static RolloutView rollout(RepairFixture fixture) {
        return fixture.etcd.committedKeys(SimulatedAgent.KEYS.rollouts()).stream()
                .filter(key -> !key.key().equals(SimulatedAgent.KEYS.currentRollout()))
                .map(AgentSimulationTest::parseRollout)
                .findFirst()
                .orElseThrow();
    }
}
