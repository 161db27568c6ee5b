package io.etcdagent.simulation.scenarios;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertTrue;

import io.etcdagent.daemon.etcd.model.Alarm;
import io.etcdagent.daemon.etcd.model.MemberId;
import io.etcdagent.protocol.GuardRequest;
import io.etcdagent.protocol.GuardRequest.Job;
import io.etcdagent.protocol.GuardResponse.Decision;
import io.etcdagent.protocol.OperationKind;
import io.etcdagent.protocol.OperationRequest;
import io.etcdagent.protocol.OperationState;
import io.etcdagent.protocol.Phase;
import io.etcdagent.protocol.RepairAction;
import io.etcdagent.protocol.Verdict;
import io.etcdagent.simulation.etcd.ClusterState;
import io.etcdagent.simulation.etcd.EtcdData;
import io.etcdagent.simulation.etcd.Leader;
import io.etcdagent.simulation.etcd.NodeSettings;
import io.etcdagent.simulation.host.SimulatedDisk;
import io.etcdagent.simulation.host.SimulatedGuard;
import io.etcdagent.simulation.host.SimulatedHost;
import io.etcdagent.simulation.kernel.Scheduler;
import java.time.Duration;
import java.util.List;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;

/** Runs ordinary operations on members in states that random faults do not produce. */
@Tag("ci")
class UnusualMemberSimulationTest {

    private static OperationState run(RepairFixture fixture, SimulatedHost host, OperationRequest request)
            throws Exception {
        fixture.submit(host, request);
        fixture.awaitIdle(host);
        return fixture.lastOperation(host).state();
    }

    /** The data in use is larger than the free disk space. */
    static void largeDatabaseScenario(Scheduler scheduler) throws Exception {
        RepairFixture fixture = new RepairFixture(scheduler, settings -> settings.withQuota(-1), 3);
        SimulatedHost host = fixture.pick(fixture.hosts);
        long freeBytes = host.disk().volume(SimulatedDisk.Area.DATA).getUsableSpace();
        assertTrue(fixture.clients.writeLiveData(freeBytes + 1).isPresent());
        scheduler.addInvariant("no member runs out of disk space", fixture.node(host)::isReady);

        fixture.submit(host, OperationRequest.of(OperationKind.DEFRAGMENT));
        fixture.awaitIdle(host);
    }

    @Test
    void defragment_noRoomForCopy_keepsMemberRunning() {
        Scheduler.runMany(1, UnusualMemberSimulationTest::largeDatabaseScenario);
    }

    @Test
    void clearAlarm_moreAlarmsThanAreListed_disarmsAll() {
        Scheduler.runMany(1, scheduler -> {
            RepairFixture fixture = new RepairFixture(scheduler, 3);
            SimulatedHost host = fixture.pick(fixture.hosts);
            Leader leader = fixture.node(host).leader().orElseThrow();
            for (int id = 1; id <= 100; id++) {
                leader.commit(leader.state().withAlarm(new Alarm(new MemberId(id), ClusterState.NOSPACE)), false);
            }
            fixture.settle();
            List<String> reasons = host.call(
                            api -> api.health().freshHealth().cluster().reasons())
                    .orElseThrow();
            assertTrue(reasons.size() < 20, reasons::toString);

            assertEquals(OperationState.SUCCEEDED, run(fixture, host, OperationRequest.of(OperationKind.CLEAR_ALARM)));
            fixture.settle();
            assertEquals(List.of(), host.data().orElseThrow().alarms());
        });
    }

    /** All members are stopped and have lost their data, so any two that start would create an empty cluster. */
    static void emptyDirectoryScenario(Scheduler scheduler) throws Exception {
        RepairFixture fixture = new RepairFixture(scheduler, 1, 3);
        for (SimulatedHost host : fixture.hosts) {
            host.unit().stopManually();
            host.wipeData();
        }
        fixture.settle();
        scheduler.addInvariant(
                "no empty cluster is created",
                () -> fixture.etcd.servingClusters().isEmpty());

        fixture.hosts.forEach(host -> fixture.submit(host, OperationRequest.of(OperationKind.START)));
        fixture.settle();
    }

    @Test
    void start_emptyDirectory_createsNoCluster() {
        Scheduler.runMany(1, UnusualMemberSimulationTest::emptyDirectoryScenario);
    }

    static SimulatedHost addLearner(Scheduler scheduler, RepairFixture fixture) throws Exception {
        NodeSettings settings = NodeSettings.of("learner", List.of("host1", "host2", "host3", "learner"))
                .withVersion(fixture.hosts.get(0).unit().settings().version())
                .withExisting(true);
        fixture.etcd
                .connections("learner", scheduler.newProcess("etcdctl"))
                .get(fixture.etcd.endpoint("host1"))
                .addMember(List.of(settings.peerUrl()), true, Duration.ofSeconds(5));
        SimulatedHost host = SimulatedHost.createSpare(scheduler, fixture.etcd, settings);
        host.unit().startManually();
        fixture.settle();
        return host;
    }

    /** An operator has added a permanent learner. The learner is restarted and then loses its data. */
    static void learnerScenario(Scheduler scheduler) throws Exception {
        RepairFixture fixture = new RepairFixture(scheduler, 3);
        SimulatedHost host = addLearner(scheduler, fixture);

        assertEquals(OperationState.SUCCEEDED, run(fixture, host, OperationRequest.of(OperationKind.RESTART)));

        host.unit().stopManually();
        host.wipeData();
        fixture.settle();
        assertEquals(OperationState.SUCCEEDED, run(fixture, host, OperationRequest.of(OperationKind.RECOVER)));
        EtcdData data = host.data().orElseThrow();
        assertFalse(data.membership().isVoter(data.memberId()), "the learner was promoted");
    }

    @Test
    @Tag("sample")
    void learner_isRestartedAndRecoveredAsLearner() {
        Scheduler.runMany(1, UnusualMemberSimulationTest::learnerScenario);
    }

    @Test
    void standbyLearner_blocksAndDegradesNothing() {
        Scheduler.runMany(1, scheduler -> {
            RepairFixture fixture = new RepairFixture(scheduler, 3);
            SimulatedHost learner = addLearner(scheduler, fixture);
            SimulatedHost voter = fixture.pick(fixture.hosts);

            for (SimulatedHost host : List.of(voter, learner)) {
                assertEquals(
                        Verdict.HEALTHY,
                        host.call(api -> api.health().freshHealth())
                                .orElseThrow()
                                .verdict());
            }
            assertEquals(OperationState.SUCCEEDED, run(fixture, voter, OperationRequest.of(OperationKind.RESTART)));
            assertEquals(OperationState.SUCCEEDED, run(fixture, voter, OperationRequest.of(OperationKind.DEFRAGMENT)));
            assertEquals(OperationState.REFUSED, run(fixture, learner, OperationRequest.of(OperationKind.DEFRAGMENT)));

            voter.unit().stopManually();
            voter.wipeData();
            fixture.settle();
            assertEquals(RepairAction.RECOVER, voter.diagnosis().action());
            assertEquals(OperationState.SUCCEEDED, run(fixture, voter, OperationRequest.of(OperationKind.RECOVER)));
            EtcdData data = voter.data().orElseThrow();
            assertTrue(data.membership().isVoter(data.memberId()));
            assertFalse(data.membership().isVoter(learner.data().orElseThrow().memberId()), "the learner was promoted");
        });
    }

    /** The new member is a voter, which the agent does not remove by itself. */
    @Test
    void recover_besideLearnerAndDiskFillsUp_saysHowToAbort() {
        Scheduler.runMany(1, scheduler -> {
            RepairFixture fixture = new RepairFixture(scheduler, 3);
            addLearner(scheduler, fixture);
            SimulatedHost voter = fixture.pick(fixture.hosts);
            voter.unit().stopManually();
            voter.wipeData();
            fixture.settle();

            fixture.submit(voter, OperationRequest.of(OperationKind.RECOVER));
            assertTrue(fixture.awaitPhase(voter, Phase.ADD));
            voter.fillDisk(SimulatedDisk.Area.DATA);
            scheduler.sleep(Duration.ofMinutes(3), "let the recovery fail");
            fixture.await("the agent is between two attempts", voter::isIdle);

            String operations = voter.call(api -> api.operations().operations())
                    .orElseThrow()
                    .toString();
            assertTrue(operations.contains("To abort, remove the new member"), operations);
        });
    }

    @Test
    void guard_learnerReboots_doesNotDelayVoter() {
        Scheduler.runMany(1, scheduler -> {
            RepairFixture fixture = new RepairFixture(scheduler, 3);
            SimulatedHost learner = addLearner(scheduler, fixture);
            SimulatedHost voter = fixture.hosts.get(0);

            assertEquals(Decision.PROCEED, SimulatedGuard.ask(learner, new GuardRequest(Job.REBOOT, false)), "learner");
            assertEquals(Decision.PROCEED, SimulatedGuard.ask(voter, new GuardRequest(Job.RESTART, false)), "voter");
        });
    }
}
