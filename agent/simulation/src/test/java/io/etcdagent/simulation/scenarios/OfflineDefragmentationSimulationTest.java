package io.etcdagent.simulation.scenarios;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertTrue;

import io.etcdagent.protocol.OperationRequest;
import io.etcdagent.protocol.OperationState;
import io.etcdagent.protocol.OperationView;
import io.etcdagent.protocol.RolloutKind;
import io.etcdagent.protocol.RolloutRequest;
import io.etcdagent.protocol.RolloutState;
import io.etcdagent.simulation.host.SimulatedAgent;
import io.etcdagent.simulation.host.SimulatedHost;
import io.etcdagent.simulation.kernel.Scheduler;
import io.etcdagent.simulation.kernel.Statistics;
import java.time.Duration;
import java.util.List;
import java.util.concurrent.TimeUnit;
import java.util.regex.Pattern;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;

/** Defragments members that are stopped meanwhile. {@link SimulatedDefragmentations} checks every step. */
@Tag("ci")
class OfflineDefragmentationSimulationTest {

    private static final long MIB = 1 << 20;

    @FunctionalInterface
    private interface Case {
        void run(SimulatedDefragmentations cluster, SimulatedHost host) throws Exception;
    }

    private static void onCluster(int size, long liveBytes, Case test) {
        Scheduler.runSample(2, scheduler -> {
            SimulatedDefragmentations cluster = new SimulatedDefragmentations(scheduler, liveBytes, size);
            test.run(cluster, cluster.fixture.pick(cluster.hosts));
            cluster.assertEndsClean();
        });
    }

    private static void onThreeHosts(Case test) {
        onCluster(3, 100 * MIB, test);
    }

    private static void assertResult(OperationState state, String text, OperationView result) {
        assertEquals(state, result.state(), result::toString);
        assertTrue(result.toString().contains(text), result::toString);
    }

    private static void assertStaysOnline(
            SimulatedDefragmentations cluster, SimulatedHost host, OperationRequest request, String reason)
            throws Exception {
        int starts = cluster.fixture.node(host).startCount();
        cluster.fixture.submit(host, request);
        assertResult(OperationState.SUCCEEDED, "etcd stayed online, because " + reason, cluster.awaitResult(host));
        assertEquals(starts, cluster.fixture.node(host).startCount());
    }

    private static void assertStaysOnline(SimulatedDefragmentations cluster, SimulatedHost host, String reason)
            throws Exception {
        assertStaysOnline(cluster, host, SimulatedDefragmentations.REQUEST, reason);
    }

    /** Submits a defragmentation, and returns while the tool copies the database. */
    private static void runUntilToolCopies(SimulatedDefragmentations cluster, SimulatedHost host) {
        cluster.fixture.submit(host, SimulatedDefragmentations.REQUEST);
        assertTrue(cluster.fixture.awaitDuringOperation(host, host.programs().defragmentTool()::isRunning, "the tool"));
        cluster.fixture.scheduler.sleep(Duration.ofMillis(1100), "let the tool lock the database");
    }

    /** Another program starts etcd, which opens the old file and waits for the tool's lock. */
    static void earlyStartScenario(Scheduler scheduler) throws Exception {
        SimulatedDefragmentations cluster = new SimulatedDefragmentations(scheduler, 200 * MIB, 3);
        SimulatedHost host = cluster.fixture.pick(cluster.hosts);
        runUntilToolCopies(cluster, host);

        host.unit().startManually();

        assertTrue(
                cluster.fixture.awaitDuringOperation(host, cluster.fixture.node(host)::isAwaitingLock, "etcd waits"));
        assertResult(OperationState.SUCCEEDED, "etcd was defragmented online", cluster.awaitResult(host));
        cluster.assertEndsClean();
    }

    @Test
    @Tag("sample")
    void firstSeeds_keepInvariants() {
        Scheduler.runSample(2, scheduler -> DefragmentationSchedule.run(scheduler, new Statistics()));
    }

    @Test
    @Timeout(value = 60, unit = TimeUnit.MINUTES)
    void randomSchedule_keepsInvariants() {
        Statistics statistics = new Statistics();
        Scheduler.runMany(Scheduler.longRuns(200), scheduler -> DefragmentationSchedule.run(scheduler, statistics));
        // The last table is about the invariants of DisasterSchedule.
        statistics
                .toString()
                .lines()
                .takeWhile(line -> !line.startsWith("INVARIANT"))
                .forEach(System.out::println);
    }

    @Test
    @Tag("sample")
    void defragment_largeDatabase_stopsMemberAndShrinksFile() {
        onThreeHosts((cluster, host) -> {
            cluster.fixture.submit(host, SimulatedDefragmentations.REQUEST);

            assertResult(OperationState.SUCCEEDED, "etcd was stopped meanwhile", cluster.awaitResult(host));
            assertTrue(cluster.wasReplaced(host));
        });
    }

    @Test
    void defragment_memberIsStopped_recordSaysWhy() {
        onThreeHosts((cluster, host) -> {
            runUntilToolCopies(cluster, host);

            String record = cluster.fixture
                    .etcd
                    .committedKeys(SimulatedAgent.KEYS.disruption())
                    .get(0)
                    .value();

            assertTrue(record.contains("\"reason\":\"defragmentation\""), record);
            assertEquals(OperationState.SUCCEEDED, cluster.awaitResult(host).state());
        });
    }

    @Test
    void rollout_largeDatabase_replacesEachFile() {
        onThreeHosts((cluster, host) -> {
            String id = cluster.submitRollout(host, RolloutRequest.of(RolloutKind.DEFRAGMENT))
                    .orElseThrow()
                    .id();

            assertEquals(RolloutState.SUCCEEDED, cluster.awaitRollout(host, id));
            assertTrue(cluster.hosts.stream().allMatch(cluster::wasReplaced));
        });
    }

    @Test
    void rollout_dryRun_namesMethodOfEachMember() {
        onThreeHosts((cluster, host) -> {
            cluster.hosts.get(1).disk().delete("/usr/bin", "etcdutl");

            String plan = cluster.submitRollout(
                            host, RolloutRequest.of(RolloutKind.DEFRAGMENT).withDryRun(true))
                    .orElseThrow()
                    .toString();

            assertTrue(
                    Pattern.compile("etcd is stopped meanwhile on host[13] and host[13],")
                            .matcher(plan)
                            .find(),
                    plan);
            assertTrue(plan.contains("etcd stays online on host2, because no usable etcdutl"), plan);
            assertFalse(cluster.hosts.stream().anyMatch(cluster::hasShrunk));
        });
    }

    @Test
    void defragment_smallDatabase_staysOnline() {
        onCluster(3, MIB, (cluster, host) -> assertStaysOnline(cluster, host, "the database is small"));
    }

    @Test
    void defragment_singleVoter_staysOnline() {
        onCluster(
                1,
                100 * MIB,
                (cluster, host) -> assertStaysOnline(
                        cluster,
                        host,
                        SimulatedDefragmentations.REQUEST.withAllowOutage(true).withReason("simulated"),
                        "there are fewer than three voters"));
    }

    @Test
    void defragment_noTool_staysOnline() {
        onThreeHosts((cluster, host) -> {
            host.disk().delete("/usr/bin", "etcdutl");
            assertStaysOnline(cluster, host, "no usable etcdutl");
        });
    }

    @Test
    void defragment_databaseOfOtherUser_staysOnline() {
        onThreeHosts((cluster, host) -> {
            SimulatedDefragmentations.database(host).giveToOtherUser();
            assertStaysOnline(cluster, host, "the agent cannot replace the database file");
        });
    }

    @Test
    void defragment_changedSettings_staysOnline() {
        onThreeHosts((cluster, host) -> {
            host.changeSettings(settings -> settings.withQuota(8L << 30));
            assertStaysOnline(cluster, host, "a restart could apply pending changes");
        });
    }

    @Test
    void defragment_stopWouldTakeOtherUnitDown_staysOnline() {
        onThreeHosts((cluster, host) -> {
            host.unit().setBoundUnits(List.of("app.service"));
            assertStaysOnline(cluster, host, "a restart would be refused");
        });
    }

    @Test
    void defragment_longerThanRescueTimer_isNotInterrupted() {
        onCluster(3, 2048 * MIB, (cluster, host) -> {
            host.programs().defragmentTool().setSpeed(4 * MIB);
            runUntilToolCopies(cluster, host);

            cluster.fixture.scheduler.sleep(Duration.ofMinutes(8), "let the tool run");

            assertTrue(host.unit().isStopped() && host.unit().isRescueTimerArmed());
            assertResult(OperationState.SUCCEEDED, "etcd was stopped meanwhile", cluster.awaitResult(host));
        });
    }

    @Test
    void defragment_toolIsKilled_failsWithHealthyMember() {
        onThreeHosts((cluster, host) -> {
            runUntilToolCopies(cluster, host);

            host.programs().defragmentTool().kill();

            assertResult(OperationState.FAILED, "exit status 137", cluster.awaitResult(host));
            assertTrue(cluster.fixture.node(host).hasQuorum());
            assertFalse(cluster.wasReplaced(host));
        });
    }

    @Test
    void defragment_otherMemberFailsMeanwhile_restoresQuorum() {
        onCluster(3, 2048 * MIB, (cluster, host) -> {
            host.programs().defragmentTool().setSpeed(4 * MIB);
            runUntilToolCopies(cluster, host);
            SimulatedHost other = cluster.hosts.stream()
                    .filter(candidate -> candidate != host)
                    .findFirst()
                    .orElseThrow();

            other.powerOff();
            cluster.fixture.scheduler.sleep(Duration.ofMinutes(1), "let the agent notice");

            assertTrue(cluster.fixture.node(host).hasQuorum());
            other.powerOn();
            assertResult(OperationState.FAILED, "the quorum needed this member", cluster.awaitResult(host));
        });
    }

    @Test
    void defragment_etcdIsStartedMeanwhile_keepsFile() {
        Scheduler.runSample(2, OfflineDefragmentationSimulationTest::earlyStartScenario);
    }

    @Test
    void defragment_powerFailsWhileToolRuns_leavesNothing() {
        onThreeHosts((cluster, host) -> {
            runUntilToolCopies(cluster, host);

            host.reboot();
            cluster.assertEndsClean();

            assertEquals(OperationState.FAILED, cluster.awaitResult(host).state());
        });
    }
}
