package io.etcdagent.simulation.scenarios;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertTrue;

import io.etcdagent.daemon.api.http.Caller;
import io.etcdagent.daemon.api.http.Role;
import io.etcdagent.daemon.cluster.coordination.DisruptionRecord.Disruption;
import io.etcdagent.daemon.cluster.coordination.StoredFormat;
import io.etcdagent.daemon.cluster.coordination.VersionedJson;
import io.etcdagent.daemon.etcd.client.EtcdConnection;
import io.etcdagent.daemon.etcd.client.Transaction;
import io.etcdagent.daemon.host.systemd.UnitState.ActiveState;
import io.etcdagent.protocol.OperationKind;
import io.etcdagent.protocol.OperationRequest;
import io.etcdagent.protocol.OperationState;
import io.etcdagent.protocol.OperationView;
import io.etcdagent.protocol.Phase;
import io.etcdagent.protocol.RolloutView;
import io.etcdagent.protocol.UnlockRequest;
import io.etcdagent.simulation.host.SimulatedAgent;
import io.etcdagent.simulation.host.SimulatedHost;
import io.etcdagent.simulation.host.SimulatedUnit;
import io.etcdagent.simulation.kernel.Scheduler;
import java.time.Duration;
import java.util.List;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;
import org.junit.jupiter.params.provider.EnumSource;

/** Tests stops that do not end etcd, and stops that are not followed by a start of the same member. */
@Tag("ci")
class StopSimulationTest {
    private static final Duration TIMEOUT = Duration.ofSeconds(10);

    private static OperationView run(RepairFixture fixture, SimulatedHost host, OperationRequest request)
            throws Exception {
        assertTrue(fixture.submit(host, request).isPresent(), "the request was rejected");
        fixture.awaitIdle(host);
        return fixture.lastOperation(host);
    }

    private static void assertSucceeds(RepairFixture fixture, SimulatedHost host, OperationKind kind) throws Exception {
        OperationView result = run(fixture, host, OperationRequest.of(kind));
        assertEquals(OperationState.SUCCEEDED, result.state(), result::toString);
    }

    private static void assertPortIsBlamed(OperationView result) {
        assertEquals(OperationState.FAILED, result.state(), result::toString);
        assertTrue(result.toString().contains(":2379 did not refuse connections"), result::toString);
    }

    @ParameterizedTest
    @CsvSource({
        "RESTART, ACTIVE, ACTIVE",
        "RESTART, INACTIVE, FAILED",
        "STOP_FOR_REBOOT, ACTIVE, ACTIVE",
        "STOP_FOR_COMMAND, INACTIVE, FAILED",
        "STOP, ACTIVE, ACTIVE",
        "STOP, ACTIVE, FAILED",
        "STOP, INACTIVE, ACTIVE"
    })
    @Tag("sample")
    void stop_etcdOutlivesUnit_failsWithoutRecord(OperationKind kind, ActiveState before, ActiveState afterStart) {
        Scheduler.runMany(1, scheduler -> {
            RepairFixture fixture = new RepairFixture(scheduler, 3);
            SimulatedHost host = fixture.hosts.get(0);
            host.unit().detach(before, afterStart);

            assertPortIsBlamed(run(fixture, host, OperationRequest.of(kind)));

            assertEquals(afterStart, host.unit().activeState());
            assertFalse(host.unit().isRescueTimerArmed());
            assertSucceeds(fixture, fixture.hosts.get(1), OperationKind.RESTART);
        });
    }

    @Test
    void restart_portsCloseAfterUnit_succeeds() {
        Scheduler.runMany(1, scheduler -> {
            RepairFixture fixture = new RepairFixture(scheduler, 3);
            SimulatedUnit unit = fixture.hosts.get(0).unit();
            unit.beforeStop(() -> {
                unit.detach(ActiveState.ACTIVE, ActiveState.FAILED);
                scheduler.schedule(Duration.ofSeconds(10), () -> {
                    unit.attach();
                    unit.stopManually();
                });
            });

            assertSucceeds(fixture, fixture.hosts.get(0), OperationKind.RESTART);
        });
    }

    /** Detaches etcd, and kills the agent once after it has stopped the unit or started it again. */
    private static void crashAfterStop(RepairFixture fixture, SimulatedHost host, ActiveState state, Runnable request) {
        host.unit().detach(ActiveState.ACTIVE, ActiveState.ACTIVE);
        request.run();
        for (ActiveState expected : List.of(ActiveState.INACTIVE, state)) {
            assertTrue(fixture.scheduler.waitUntil(
                    () -> host.unit().activeState() == expected, Duration.ofMinutes(1), "await", expected));
        }
        host.crash(Duration.ofSeconds(1));
        fixture.scheduler.sleep(Duration.ofMinutes(2), "await crash recovery");
    }

    @ParameterizedTest
    @EnumSource(names = {"INACTIVE", "ACTIVE"})
    void rollout_agentKilledAfterIneffectiveStop_reportsNoRestart(ActiveState state) {
        Scheduler.runMany(1, scheduler -> {
            RepairFixture fixture = new RepairFixture(scheduler, 3);
            SimulatedHost host = fixture.hosts.get(0);

            crashAfterStop(fixture, host, state, () -> host.startRollout(List.of(host)));

            RolloutView rollout = host.call(api -> api.rollouts().rollout()).orElseThrow();
            assertFalse(rollout.toString().contains("was restarted"), rollout::toString);
            assertPortIsBlamed(fixture.lastOperation(host));
        });
    }

    @Test
    void stop_agentKilledAfterIneffectiveStop_fails() {
        Scheduler.runMany(1, scheduler -> {
            RepairFixture fixture = new RepairFixture(scheduler, 3);
            SimulatedHost host = fixture.hosts.get(0);

            crashAfterStop(fixture, host, ActiveState.INACTIVE, () -> host.submit(OperationKind.STOP));

            assertEquals(OperationState.FAILED, fixture.lastOperation(host).state());
            assertEquals(List.of(), fixture.etcd.committedKeys(SimulatedAgent.KEYS.disruption()));
        });
    }

    @Test
    void rebuild_etcdOutlivesUnit_movesNoData() {
        Scheduler.runMany(1, scheduler -> {
            RepairFixture fixture = new RepairFixture(scheduler, 3);
            SimulatedHost host = fixture.hosts.get(0);
            fixture.hosts.subList(1, 3).forEach(SimulatedHost::powerOff);
            fixture.settle();
            host.unit().detach(ActiveState.ACTIVE, ActiveState.ACTIVE);
            OperationRequest request =
                    OperationRequest.of(OperationKind.REBUILD).withAcceptLoss(List.of("host2", "host3"));

            assertPortIsBlamed(run(fixture, host, request));

            assertTrue(host.allCopies().stream().noneMatch(copy -> copy.path().contains("removed")));
        });
    }

    @ParameterizedTest
    @EnumSource(names = {"STOP", "REBOOT_LOCK"})
    void stop_memberReplacedManually_blocksNothing(OperationKind kind) {
        Scheduler.runMany(1, scheduler -> {
            RepairFixture fixture = new RepairFixture(scheduler, 3);
            SimulatedHost host = fixture.hosts.get(0);
            SimulatedHost peer = fixture.hosts.get(1);
            assertSucceeds(fixture, host, kind);
            host.unit().stopManually();
            fixture.settle();

            EtcdConnection etcd = fixture.etcd
                    .connections(peer.name(), scheduler.newProcess("etcdctl"))
                    .get(peer.agentEndpoint());
            etcd.removeMember(host.data().orElseThrow().memberId(), TIMEOUT);
            etcd.addMember(List.of(host.unit().settings().peerUrl()), false, TIMEOUT);
            host.wipeData();
            host.changeSettings(settings -> settings.withExisting(true));
            host.unit().startManually();
            scheduler.sleep(Duration.ofMinutes(1), "await the health checks");

            assertSucceeds(fixture, peer, OperationKind.RESTART);
            assertSucceeds(fixture, host, OperationKind.RESTART);
        });
    }

    @Test
    void unlock_recordOfFinishedRecoveryIsRestored_needsNoForceOnItsHost() {
        Scheduler.runMany(1, scheduler -> {
            RepairFixture fixture = new RepairFixture(scheduler, 3);
            SimulatedHost host = fixture.hosts.get(0);
            String clusterId = host.data().orElseThrow().clusterId().hex();
            Disruption restored = new Disruption(
                    "op-1",
                    OperationKind.RECOVER,
                    clusterId,
                    "dead",
                    host.name(),
                    host.name(),
                    Phase.ADD,
                    "",
                    "op",
                    "now",
                    null);
            fixture.etcd
                    .connections(host.name(), scheduler.newProcess("restore"))
                    .get(host.agentEndpoint())
                    .commit(
                            Transaction.begin()
                                    .put(
                                            SimulatedAgent.KEYS.disruption(),
                                            VersionedJson.write(StoredFormat.DISRUPTION, restored)),
                            TIMEOUT);

            host.call(api ->
                    api.locks().unlock(new UnlockRequest("op-1", "restored", false), new Caller("op", Role.OPERATE)));

            assertSucceeds(fixture, fixture.hosts.get(1), OperationKind.RESTART);
        });
    }
}
