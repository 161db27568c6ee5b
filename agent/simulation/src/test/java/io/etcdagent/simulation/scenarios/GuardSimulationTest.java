package io.etcdagent.simulation.scenarios;

import static org.junit.jupiter.api.Assertions.assertDoesNotThrow;
import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertTrue;

import io.etcdagent.daemon.etcd.model.Alarm;
import io.etcdagent.daemon.etcd.model.MemberId;
import io.etcdagent.daemon.operation.state.OperationCheckpoint;
import io.etcdagent.daemon.restart.guard.Guard;
import io.etcdagent.protocol.GateId;
import io.etcdagent.protocol.GuardRequest;
import io.etcdagent.protocol.GuardRequest.Job;
import io.etcdagent.protocol.GuardResponse;
import io.etcdagent.protocol.GuardResponse.Decision;
import io.etcdagent.protocol.HealthReport;
import io.etcdagent.protocol.HealthReport.CheckState;
import io.etcdagent.protocol.OperationKind;
import io.etcdagent.protocol.OperationState;
import io.etcdagent.protocol.OperationView;
import io.etcdagent.protocol.Phase;
import io.etcdagent.simulation.etcd.ClientAccess;
import io.etcdagent.simulation.etcd.EtcdNode;
import io.etcdagent.simulation.etcd.SimulatedEtcd;
import io.etcdagent.simulation.host.SimulatedAgent;
import io.etcdagent.simulation.host.SimulatedGuard;
import io.etcdagent.simulation.host.SimulatedGuard.State;
import io.etcdagent.simulation.host.SimulatedHost;
import io.etcdagent.simulation.kernel.Scheduler;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Random;
import java.util.concurrent.CopyOnWriteArrayList;
import java.util.function.Consumer;
import java.util.stream.IntStream;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.EnumSource;
import org.junit.jupiter.params.provider.ValueSource;

/** Simulates systemd jobs that restart and reboot the members through the guard. */
@Tag("ci")
class GuardSimulationTest {

    private static final Duration SETTLE_TIME = Duration.ofSeconds(20);
    private static final Duration MAX_EXEMPT_DELAY = Duration.ofSeconds(1);
    private static final Duration MAX_DECISION_DELAY = Duration.ofSeconds(10);
    private static final Duration CONVERGENCE_TIMEOUT = Duration.ofMinutes(15);

    private static final class Cluster {

        private final Scheduler scheduler;
        private final SimulatedEtcd etcd;
        private final SimulatedClients clients;
        private final List<SimulatedHost> hosts;
        private final SimulatedHost host;
        private final SimulatedHost peer;

        private Cluster(Scheduler scheduler, int size) {
            this.scheduler = scheduler;
            etcd = new SimulatedEtcd(scheduler);
            hosts = SimulatedHost.createCluster(
                    scheduler,
                    etcd,
                    IntStream.rangeClosed(1, size)
                            .mapToObj(number -> "host" + number)
                            .toList());
            host = hosts.get(0);
            peer = hosts.get(1);
            clients = new SimulatedClients(scheduler, etcd);
            clients.start(Duration.ofSeconds(3));
            settle();
        }

        /** Returns a cluster in which only guarded jobs and operations take members down, one at a time. */
        private static Cluster withInvariants(Scheduler scheduler, int size) {
            Cluster cluster = new Cluster(scheduler, size);
            scheduler.addInvariant(
                    "at most one member is down",
                    () -> cluster.hosts.stream().filter(cluster::isDown).count() <= 1);
            scheduler.addInvariant(
                    "a member that is down has the disruption record",
                    () -> cluster.hosts.stream().filter(cluster::isDown).allMatch(cluster::hasRecord));
            return cluster;
        }

        private void settle() {
            scheduler.sleep(SETTLE_TIME, "settle");
        }

        private boolean isDown(SimulatedHost target) {
            return target.unit().isStopping() || etcd.node(target.name()).phase() != EtcdNode.Phase.READY;
        }

        private boolean hasRecord(SimulatedHost target) {
            return etcd.committedKeys(SimulatedAgent.KEYS.disruption()).stream()
                    .anyMatch(key -> key.value().contains("\"host\":\"" + target.name() + "\""));
        }

        private SimulatedGuard submit(SimulatedHost target, Job job) {
            return SimulatedGuard.submit(scheduler, target, job);
        }

        private List<SimulatedGuard> submitOnAll(Job job) {
            return hosts.stream().map(target -> submit(target, job)).toList();
        }

        private HealthReport health(SimulatedHost target) throws Exception {
            return target.call(api -> api.health().freshHealth()).orElseThrow();
        }

        private CheckState guardCheck(SimulatedHost target) throws Exception {
            return health(target).checks().stream()
                    .filter(check -> check.id().equals(Guard.CHECK_ID))
                    .findFirst()
                    .orElseThrow()
                    .state();
        }

        private List<OperationView> operationsIn(OperationState state) throws Exception {
            List<OperationView> operations = new ArrayList<>();
            for (SimulatedHost target : hosts) {
                operations.addAll(
                        target.call(api -> api.operations().operations()).orElseThrow());
            }
            return operations.stream()
                    .filter(operation -> operation.state() == state)
                    .toList();
        }

        private void assertExempt(SimulatedHost target) {
            long deadline = scheduler.deadlineAfter(MAX_EXEMPT_DELAY);
            assertEquals(Decision.PROCEED, SimulatedGuard.ask(target, new GuardRequest(Job.RESTART, false)));
            assertTrue(scheduler.nanos() < deadline, "the job was delayed");
        }

        private void assertDecidesPromptly(State expected, SimulatedHost target) {
            long deadline = scheduler.deadlineAfter(MAX_DECISION_DELAY);
            assertEquals(expected, submit(target, Job.RESTART).awaitEnd());
            assertTrue(scheduler.nanos() < deadline, "the decision was delayed");
        }

        private void limitDownMembers(int max) {
            scheduler.addInvariant(
                    "at most " + max + " members are down",
                    () -> hosts.stream().filter(this::isDown).count() <= max);
        }

        private void assertConverges() {
            long deadline = scheduler.deadlineAfter(CONVERGENCE_TIMEOUT);
            while (hosts.stream().anyMatch(target -> isDown(target) || hasRecord(target) || !target.isIdle())) {
                assertTrue(scheduler.nanos() < deadline, "the cluster did not converge");
                scheduler.sleep(Duration.ofSeconds(2), "await convergence");
            }
            assertEquals(
                    List.of(), clients.missingFrom(etcd.servingClusters().get(0).data()));
        }
    }

    private static void assertAllEndIn(State expected, List<SimulatedGuard> jobs) {
        jobs.forEach(job -> assertEquals(expected, job.awaitEnd()));
    }

    @ParameterizedTest
    @EnumSource(names = {"RESTART", "REBOOT"})
    @Tag("long")
    void job_onAllHosts_proceedsOneAtATime(Job job) {
        Scheduler.runMany(10, scheduler -> {
            Cluster cluster =
                    Cluster.withInvariants(scheduler, scheduler.random().nextBoolean() ? 3 : 5);

            assertAllEndIn(State.PROCEEDED, cluster.submitOnAll(job));

            cluster.assertConverges();
        });
    }

    /** Each job finds the lock free, but only one gets the disruption record. An operation may compete for it too. */
    @ParameterizedTest
    @EnumSource(names = {"RESTART", "REBOOT"})
    @Tag("long")
    void job_losesRaceForRecord_isNoFailure(Job job) {
        // The history omits a job's lost attempts, and a reboot resets the counters, so they are read just before it.
        List<String> counters = new CopyOnWriteArrayList<>();
        Scheduler.runMany(10, scheduler -> {
            Cluster cluster =
                    Cluster.withInvariants(scheduler, scheduler.random().nextBoolean() ? 3 : 5);
            List<SimulatedGuard> jobs = new ArrayList<>();
            for (SimulatedHost target : cluster.hosts) {
                scheduler.sleep(scheduler.randomDuration(Duration.ZERO, Duration.ofMillis(10)), "await the next job");
                if (target.equals(cluster.peer) && scheduler.random().nextBoolean()) {
                    target.submit(OperationKind.RESTART);
                } else {
                    jobs.add(SimulatedGuard.submit(scheduler, target, job, state -> counters.addAll(counters(target))));
                }
            }

            assertAllEndIn(State.PROCEEDED, jobs);

            cluster.assertConverges();
            assertEquals(List.of(), cluster.operationsIn(OperationState.FAILED));
        });
        assertEquals(
                List.of(),
                counters.stream()
                        .filter(line -> line.contains("outcome=\"failed\""))
                        .toList());
        assertTrue(
                counters.stream().anyMatch(line -> line.contains(GateId.NO_OTHER_DISRUPTION.wireName())),
                "no job lost the race");
    }

    /** Returns the counters of operations and of refusals that are not zero, as lines of the metrics. */
    private static List<String> counters(SimulatedHost host) {
        return assertDoesNotThrow(() -> host.call(api -> api.metrics().get()))
                .orElseThrow()
                .lines()
                .filter(line -> line.matches("etcd_agent_(operations|gate_refusals)_total\\S* [1-9].*"))
                .toList();
    }

    /** Kills agents and guards after a random number of steps, while jobs and an operation compete for the lock. */
    static void randomKillsScenario(Scheduler scheduler) {
        Random random = scheduler.random();
        Cluster cluster = Cluster.withInvariants(scheduler, 3);
        if (random.nextInt(3) == 0) {
            cluster.peer.submit(OperationKind.RESTART);
        }
        List<SimulatedHost> targets = List.of(cluster.host, cluster.hosts.get(2));
        List<SimulatedGuard> jobs = new ArrayList<>();
        for (SimulatedHost target : targets) {
            SimulatedGuard job = cluster.submit(target, Job.RESTART);
            job.delayStop(scheduler.randomLogDuration(Duration.ofSeconds(30)));
            jobs.add(job);
        }
        for (int faults = 1 + random.nextInt(4); faults > 0; faults--) {
            scheduler.sleepSteps(random.nextInt(600));
            int index = random.nextInt(jobs.size());
            SimulatedHost target = targets.get(index);
            switch (random.nextInt(5)) {
                case 0 -> jobs.get(index).kill();
                case 1 -> target.checkpoints().failNextWrites(1 + random.nextInt(2));
                case 2 -> target.restartAgent();
                default -> target.crash(scheduler.randomLogDuration(Duration.ofMinutes(1)));
            }
        }
        jobs.forEach(SimulatedGuard::awaitEnd);
        targets.forEach(target -> target.checkpoints().failNextWrites(0));
        cluster.assertConverges();
    }

    @Test
    @Tag("long")
    void restart_agentsAndGuardsKilledAtRandomSteps_preservesInvariants() {
        Scheduler.runMany(200, GuardSimulationTest::randomKillsScenario);
    }

    @Test
    void restart_stoppedPeerRunsAgain_waitsForEndOfMaintenance() {
        Scheduler.runMany(3, scheduler -> {
            Cluster cluster = new Cluster(scheduler, 3);
            Outage.MAINTENANCE.inject(cluster);
            cluster.peer.unit().startManually();
            scheduler.sleep(Duration.ofSeconds(20), "let the peer serve");
            SimulatedGuard job = cluster.submit(cluster.host, Job.RESTART);
            scheduler.sleep(Duration.ofMinutes(1), "let the job wait");
            assertEquals(State.WAITING, job.state());

            cluster.peer.submit(OperationKind.START);

            assertAllEndIn(State.PROCEEDED, List.of(job));
            cluster.settle();
        });
    }

    @Test
    void restart_twoAttemptsCannotWriteCheckpoint_stillTakesLock() {
        Scheduler.runMany(4, scheduler -> {
            Cluster cluster = Cluster.withInvariants(scheduler, 3);
            List<String> failed = new ArrayList<>();
            cluster.host.checkpoints().beforeWrite(checkpoint -> {
                if (failed.size() < 2 && !failed.contains(checkpoint.operationId())) {
                    failed.add(checkpoint.operationId());
                    // The second write is that of the result, so a cleanup remains.
                    cluster.host.checkpoints().failNextWrites(2);
                }
            });

            assertAllEndIn(State.PROCEEDED, List.of(cluster.submit(cluster.host, Job.RESTART)));
            cluster.assertConverges();
            assertEquals(2, failed.size());
        });
    }

    /** The phase {@code CLEANUP} is the checkpoint after the verification. */
    @ParameterizedTest
    @EnumSource(names = {"QUEUE", "RECORD", "STOPPED", "CLEANUP"})
    @Tag("long")
    void restart_agentOrGuardKilledInPhase_preservesInvariants(Phase phase) {
        for (boolean killGuard : List.of(false, true)) {
            for (boolean afterWrite : List.of(false, true)) {
                Scheduler.runMany(2, scheduler -> killInPhase(scheduler, phase, killGuard, afterWrite));
            }
        }
    }

    private static void killInPhase(Scheduler scheduler, Phase phase, boolean killGuard, boolean afterWrite) {
        Cluster cluster = Cluster.withInvariants(scheduler, 3);
        List<SimulatedGuard> jobs = new ArrayList<>();
        List<Phase> kills = new ArrayList<>();
        Consumer<OperationCheckpoint> kill = checkpoint -> {
            if (checkpoint.phase() == phase && kills.isEmpty()) {
                kills.add(phase);
                if (killGuard) {
                    jobs.get(0).kill();
                } else {
                    cluster.host.crash(Duration.ofSeconds(2));
                }
            }
        };
        if (afterWrite) {
            cluster.host.checkpoints().afterWrite(kill);
        } else {
            cluster.host.checkpoints().beforeWrite(kill);
        }
        cluster.hosts.forEach(target -> jobs.add(cluster.submit(target, Job.RESTART)));

        assertEquals(
                killGuard && phase != Phase.CLEANUP ? State.CANCELED : State.PROCEEDED,
                jobs.get(0).awaitEnd());
        assertAllEndIn(State.PROCEEDED, jobs.subList(1, jobs.size()));
        cluster.assertConverges();
        cluster.settle();
        assertEquals(List.of(phase), kills);
    }

    /** The second job is queued at about the time the agent verifies the first restart. */
    private static void repeatedRestartScenario(Scheduler scheduler) {
        Cluster cluster = Cluster.withInvariants(scheduler, 3);
        assertEquals(State.PROCEEDED, cluster.submit(cluster.host, Job.RESTART).awaitEnd());
        SimulatedGuard peerJob = cluster.submit(cluster.peer, Job.RESTART);
        scheduler.waitUntil(() -> !cluster.isDown(cluster.host), CONVERGENCE_TIMEOUT, "await the start");
        scheduler.sleep(scheduler.randomDuration(Duration.ZERO, Duration.ofSeconds(4)), "let the agent verify");
        SimulatedGuard secondJob = cluster.submit(cluster.host, Job.RESTART);
        secondJob.delayStop(scheduler.randomDuration(Duration.ZERO, Duration.ofSeconds(10)));

        assertAllEndIn(State.PROCEEDED, List.of(secondJob, peerJob));
        cluster.assertConverges();
    }

    @Test
    @Tag("long")
    void restart_repeatedImmediately_preservesInvariants() {
        Scheduler.runMany(10, GuardSimulationTest::repeatedRestartScenario);
    }

    /** The ways in which a member is down without coming back by itself. */
    enum Outage {
        STOPPED,
        POWERED_OFF,
        PARTITIONED,
        MAINTENANCE,
        MAINTENANCE_POWERED_OFF,
        STOPPED_AFTER_RESTART,
        LOST_IN_REBOOT;

        private void inject(Cluster cluster) {
            SimulatedHost peer = cluster.peer;
            switch (this) {
                case STOPPED -> peer.unit().stopManually();
                case POWERED_OFF -> peer.powerOff();
                case PARTITIONED -> cluster.etcd.isolate(peer.name());
                case MAINTENANCE -> peer.submit(OperationKind.STOP);
                case MAINTENANCE_POWERED_OFF -> {
                    MAINTENANCE.inject(cluster);
                    peer.powerOff();
                }
                case STOPPED_AFTER_RESTART -> {
                    cluster.submit(peer, Job.RESTART).awaitEnd();
                    peer.unit().stopManually();
                }
                case LOST_IN_REBOOT -> {
                    peer.submit(OperationKind.REBOOT_LOCK);
                    cluster.settle();
                    peer.powerOff();
                    cluster.scheduler.sleep(Duration.ofMinutes(15), "await the host");
                }
            }
            cluster.settle();
        }
    }

    @ParameterizedTest
    @EnumSource
    @Tag("sample")
    void restart_oneOfThreeIsDown_isCanceledPromptly(Outage outage) {
        Scheduler.runMany(1, scheduler -> {
            Cluster cluster = new Cluster(scheduler, 3);
            outage.inject(cluster);

            cluster.assertDecidesPromptly(State.CANCELED, cluster.host);

            assertEquals(CheckState.WARNING, cluster.guardCheck(cluster.host));
        });
    }

    @ParameterizedTest
    @EnumSource
    @Tag("long")
    void restart_oneOfFiveIsDown_proceedsOneAtATime(Outage outage) {
        Scheduler.runMany(3, scheduler -> {
            Cluster cluster = new Cluster(scheduler, 5);
            outage.inject(cluster);
            cluster.limitDownMembers(outage == Outage.PARTITIONED ? 1 : 2);
            if (!cluster.hasRecord(cluster.peer)) {
                cluster.assertDecidesPromptly(State.PROCEEDED, cluster.host);
                cluster.settle();
            }

            assertAllEndIn(
                    State.PROCEEDED,
                    cluster.hosts.stream()
                            .filter(target -> !target.equals(cluster.peer))
                            .map(target -> cluster.submit(target, Job.RESTART))
                            .toList());
            cluster.settle();
        });
    }

    @ParameterizedTest
    @ValueSource(strings = {"NOSPACE", "CORRUPT", "TLS_REJECTED", "WRONG_PASSWORD", "CHECKPOINT"})
    @Tag("long")
    void job_onAllHostsWithoutLock_isStaggered(String cause) {
        Scheduler.runMany(8, scheduler -> {
            Cluster cluster = new Cluster(scheduler, scheduler.random().nextBoolean() ? 3 : 5);
            switch (cause) {
                case "NOSPACE", "CORRUPT" -> cluster.etcd.raise(new Alarm(MemberId.NONE, cause));
                case "CHECKPOINT" ->
                    cluster.hosts.forEach(target -> target.checkpoints().failNextWrites(10_000));
                default ->
                    cluster.hosts.forEach(target -> cluster.etcd.setAccess(target.name(), ClientAccess.valueOf(cause)));
            }
            cluster.settle();
            cluster.limitDownMembers(1);

            Job job = scheduler.random().nextBoolean() ? Job.RESTART : Job.REBOOT;
            List<SimulatedGuard> jobs = new ArrayList<>();
            for (SimulatedHost target : cluster.hosts) {
                jobs.add(cluster.submit(target, job));
                scheduler.sleep(scheduler.randomLogDuration(Duration.ofSeconds(5)), "reach the next host");
            }

            assertAllEndIn(State.PROCEEDED, jobs);
            cluster.settle();
        });
    }

    @Test
    void restart_nospaceAndPeerIsDown_proceedsAndNamesAlarm() {
        Scheduler.runMany(1, scheduler -> {
            Cluster cluster = new Cluster(scheduler, 3);
            cluster.etcd.raise(new Alarm(MemberId.NONE, "NOSPACE"));
            Outage.STOPPED.inject(cluster);

            GuardResponse response = cluster.host
                    .call(api -> api.guard().decide(new GuardRequest(Job.RESTART, false), "root"))
                    .orElseThrow();

            assertEquals(Decision.PROCEED, response.decision());
            assertTrue(
                    response.notice().text().contains("NOSPACE"),
                    response.notice().text());
        });
    }

    /** Any client can raise such an alarm, and etcd keeps accepting writes. */
    @Test
    void restart_alarmOfUnknownType_takesAndReleasesLock() {
        Scheduler.runMany(1, scheduler -> {
            Cluster cluster = Cluster.withInvariants(scheduler, 3);
            cluster.etcd.raise(new Alarm(MemberId.NONE, "7"));

            assertAllEndIn(State.PROCEEDED, cluster.submitOnAll(Job.RESTART));
            cluster.assertConverges();
        });
    }

    /** The peer still serves, but may stop at any moment. */
    @Test
    void restart_timeoutWhilePeerHoldsRebootLock_isCanceled() {
        Scheduler.runMany(1, scheduler -> {
            Cluster cluster = new Cluster(scheduler, 3);
            cluster.peer.submit(OperationKind.REBOOT_LOCK);
            cluster.settle();

            assertEquals(Decision.REFUSE, SimulatedGuard.ask(cluster.host, new GuardRequest(Job.RESTART, true)));
        });
    }

    @Test
    void restart_preflightFailsOnAllHosts_isCanceledWithoutWaiting() {
        Scheduler.runMany(2, scheduler -> {
            Cluster cluster = Cluster.withInvariants(scheduler, 3);
            cluster.hosts.forEach(SimulatedHost::setForceNewCluster);
            long deadline = scheduler.deadlineAfter(SETTLE_TIME);

            assertAllEndIn(State.CANCELED, cluster.submitOnAll(Job.RESTART));

            assertTrue(scheduler.nanos() < deadline);
            assertEquals(CheckState.WARNING, cluster.guardCheck(cluster.host));
            // A reboot cannot be canceled, so holding it back would only take all hosts down together later.
            assertEquals(Decision.PROCEED, SimulatedGuard.ask(cluster.host, new GuardRequest(Job.REBOOT, false)));
            // The warning has ended. A simulated host does not report its guard as enabled.
            assertEquals(CheckState.UNKNOWN, cluster.guardCheck(cluster.host));
        });
    }

    @Test
    void restart_memberHoldsRecordAndPeerIsDown_waits() {
        Scheduler.runMany(2, scheduler -> {
            Cluster cluster = new Cluster(scheduler, 3);
            cluster.host.submit(OperationKind.REBOOT_LOCK);
            cluster.settle();
            cluster.peer.unit().stopManually();
            cluster.settle();

            SimulatedGuard job = cluster.submit(cluster.host, Job.REBOOT);
            cluster.settle();
            assertEquals(State.WAITING, job.state());

            cluster.peer.unit().startManually();
            assertEquals(State.PROCEEDED, job.awaitEnd());
            cluster.assertConverges();
        });
    }

    /** The latest health check still shows the member as down. */
    @Test
    void restart_memberHasJustRecovered_isNotExempt() {
        Scheduler.runMany(5, scheduler -> {
            Cluster cluster = new Cluster(scheduler, 5);
            cluster.peer.submit(OperationKind.REBOOT_LOCK);
            cluster.settle();
            cluster.host.unit().stopManually();
            cluster.settle();
            cluster.host.unit().startManually();
            scheduler.waitUntil(() -> !cluster.isDown(cluster.host), CONVERGENCE_TIMEOUT, "await the start");

            assertEquals(Decision.WAIT, SimulatedGuard.ask(cluster.host, new GuardRequest(Job.RESTART, false)));
        });
    }

    /** The local member is partitioned while its job waits for another member to release the reboot lock. */
    @Test
    void restart_memberStopsServingWhileJobWaits_isExemptOnlyIfOutagePersists() {
        Scheduler.runMany(2, scheduler -> {
            Cluster cluster = new Cluster(scheduler, 3);
            cluster.peer.submit(OperationKind.REBOOT_LOCK);
            cluster.settle();
            GuardRequest request = new GuardRequest(Job.RESTART, false);
            assertEquals(Decision.WAIT, SimulatedGuard.ask(cluster.host, request));

            cluster.etcd.isolate(cluster.host.name());
            cluster.health(cluster.host);
            scheduler.schedule(Duration.ofSeconds(1), cluster.etcd::healPartitions);
            assertEquals(Decision.WAIT, SimulatedGuard.ask(cluster.host, request));

            cluster.etcd.isolate(cluster.host.name());
            cluster.settle();
            cluster.health(cluster.host);
            cluster.assertExempt(cluster.host);
        });
    }

    @Test
    void restart_noQuorumOrIsolatedOrTwoMembers_isExempt() {
        Scheduler.runMany(2, scheduler -> {
            Cluster cluster = new Cluster(scheduler, 3);
            cluster.etcd.isolate(cluster.host.name());
            cluster.settle();
            cluster.assertExempt(cluster.host);

            cluster.hosts.get(2).unit().stopManually();
            cluster.settle();
            cluster.assertExempt(cluster.peer);
        });
        Scheduler.runMany(2, scheduler -> {
            Cluster cluster = new Cluster(scheduler, 2);
            cluster.assertExempt(cluster.host);
            assertFalse(cluster.hasRecord(cluster.host));
        });
    }
}
