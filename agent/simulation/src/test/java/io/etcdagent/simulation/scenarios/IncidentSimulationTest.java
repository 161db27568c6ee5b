package io.etcdagent.simulation.scenarios;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertNotNull;
import static org.junit.jupiter.api.Assertions.assertTrue;

import io.etcdagent.protocol.GuardRequest;
import io.etcdagent.protocol.Incident;
import io.etcdagent.protocol.IncidentKind;
import io.etcdagent.protocol.OperationKind;
import io.etcdagent.protocol.OperationRequest;
import io.etcdagent.protocol.OperationState;
import io.etcdagent.simulation.host.SimulatedGuard;
import io.etcdagent.simulation.host.SimulatedHost;
import io.etcdagent.simulation.kernel.Scheduler;
import java.time.Duration;
import java.util.List;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;

/** Tests what the agents of a whole cluster record as incidents. */
class IncidentSimulationTest {

    private static List<Incident> incidents(SimulatedHost host) throws Exception {
        return host.call(api -> api.health().history().incidents()).orElseThrow();
    }

    @Test
    @Tag("ci")
    void maintenance_recordsNothing() {
        Scheduler.runMany(4, scheduler -> {
            RepairFixture fixture = new RepairFixture(scheduler, 3, 5);
            SimulatedHost first = fixture.pick(fixture.hosts);
            first.startRollout(fixture.hosts);
            fixture.settle();
            fixture.await("the rollout has ended", () -> !first.isRolloutRunning());
            SimulatedHost target = fixture.pick(fixture.hosts);
            for (OperationKind kind : List.of(OperationKind.DEFRAGMENT, OperationKind.STOP, OperationKind.START)) {
                fixture.submit(target, OperationRequest.of(kind));
                fixture.awaitIdle(target);
                assertEquals(
                        OperationState.SUCCEEDED, fixture.lastOperation(target).state());
                fixture.pick(fixture.hosts).restartAgent();
                fixture.settle();
            }
            for (GuardRequest.Job job : List.of(GuardRequest.Job.RESTART, GuardRequest.Job.REBOOT)) {
                SimulatedGuard guard = SimulatedGuard.submit(scheduler, fixture.pick(fixture.hosts), job);
                // A simulated reboot cuts the power, whereas a real one lets the agent save its history.
                guard.delayStop(Duration.ofSeconds(10));
                assertEquals(SimulatedGuard.State.PROCEEDED, guard.awaitEnd());
                scheduler.sleep(Duration.ofMinutes(6), "let the member return");
            }

            for (SimulatedHost host : fixture.hosts) {
                assertEquals(List.of(), incidents(host), host.name());
            }
        });
    }

    @Test
    void leader_losesPower_isRecordedOnEveryHost() {
        Scheduler.runMany(2, scheduler -> {
            RepairFixture fixture = new RepairFixture(scheduler, 3);
            String name = fixture.etcd.leader().orElseThrow();
            SimulatedHost leader = fixture.hosts.stream()
                    .filter(host -> host.name().equals(name))
                    .findFirst()
                    .orElseThrow();
            leader.powerOff();
            scheduler.sleep(Duration.ofMinutes(1), "outage");
            leader.powerOn();
            scheduler.sleep(Duration.ofMinutes(1), "recovery");

            for (SimulatedHost host : fixture.hosts) {
                host.restartAgent();
                fixture.settle();
                List<Incident> incidents = incidents(host);
                List<IncidentKind> kinds = incidents.stream()
                        .filter(incident -> incident.members().equals(List.of(name)) && incident.endedAt() != null)
                        .map(Incident::kind)
                        .toList();
                List<IncidentKind> expected = host.equals(leader)
                        ? List.of(IncidentKind.AGENT_DOWN)
                        : List.of(IncidentKind.MEMBER_DOWN, IncidentKind.ELECTION);
                assertTrue(kinds.containsAll(expected), host.name() + ": " + incidents);
                assertNotNull(
                        host.call(api -> api.health().health()).orElseThrow().lastIncident());
            }
        });
    }
}
