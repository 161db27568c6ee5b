package io.etcdagent.simulation.scenarios;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertTrue;

import io.etcdagent.ctl.restart.RestartTask;
import io.etcdagent.daemon.cluster.coordination.CoordinationException;
import io.etcdagent.daemon.cluster.coordination.StoredFormat;
import io.etcdagent.daemon.cluster.coordination.VersionedJson;
import io.etcdagent.daemon.etcd.model.Alarm;
import io.etcdagent.daemon.etcd.model.KeyValue;
import io.etcdagent.daemon.etcd.model.MemberId;
import io.etcdagent.daemon.rollout.Rollout;
import io.etcdagent.protocol.OperationKind;
import io.etcdagent.protocol.OperationRequest;
import io.etcdagent.protocol.OperationState;
import io.etcdagent.protocol.RolloutState;
import io.etcdagent.protocol.RolloutView;
import io.etcdagent.protocol.RolloutView.RolloutMemberState;
import io.etcdagent.simulation.etcd.EtcdNode.Phase;
import io.etcdagent.simulation.etcd.SimulatedEtcd;
import io.etcdagent.simulation.host.SimulatedAgent;
import io.etcdagent.simulation.host.SimulatedHost;
import io.etcdagent.simulation.host.SimulatedUnit;
import io.etcdagent.simulation.kernel.Scheduler;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Optional;
import java.util.Random;
import java.util.concurrent.TimeUnit;
import java.util.function.BooleanSupplier;
import java.util.function.Predicate;
import org.jspecify.annotations.Nullable;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;

/**
 * Simulates three agents that restart, stop and start their members, individually or in a rollout. A seed determines
 * the requests and the faults in agents, members and the network. After every step, the safety invariants (see {@link
 * Cluster}) are checked against the simulated units and members, not against what the agents report. Once the faults
 * stop, the cluster must converge to a healthy state.
 */
@Tag("ci")
class AgentSimulationTest {

    private static final List<String> HOSTS = List.of("host1", "host2", "host3");

    private static final int MAX_EVENTS = 14;

    /** The maximum age of the health check on which an agent bases a stop. */
    private static final Duration MAX_CHECK_AGE = Duration.ofSeconds(10);

    /** Exceeds every timeout of the agents: the rescue timer, verification, and a stalled rollout. */
    private static final Duration CONVERGENCE_TIMEOUT = Duration.ofMinutes(30);

    /** The simulated cluster with its hosts and invariants. */
    private static final class Cluster {
        private final Scheduler scheduler;
        private final Random random;
        private final SimulatedEtcd etcd;
        private final List<SimulatedHost> hosts = new ArrayList<>();
        private final List<Reboot> reboots = new ArrayList<>();

        /** Whether agents are randomly frozen just before they stop etcd. */
        private boolean injectFreezes = true;

        /** Whether an operator has run {@code start}, which also ends the maintenance for a reboot. */
        private boolean startRequested;

        /** Describes a stop that an agent requested without first verifying its peers, or null if there was none. */
        private @Nullable String stopViolation;

        private Cluster(Scheduler scheduler) {
            this.scheduler = scheduler;
            this.random = scheduler.random();
            this.etcd = new SimulatedEtcd(scheduler);
            scheduler.addInvariant("at most one member is stopped at a time", this::isAtMostOneStopped);
            scheduler.addInvariant(
                    "a member is stopped only after its peers were verified", () -> stopViolation == null);
            scheduler.addInvariant("no member is left down", this::isEveryStartGuaranteed);
            scheduler.addInvariant(
                    "no agent starts etcd despite a blocking preflight finding",
                    () -> hosts.stream().noneMatch(host -> host.unit().wasStartedUnsafely()));
            for (SimulatedHost host : SimulatedHost.createCluster(scheduler, etcd, HOSTS)) {
                // Freeze at the most dangerous points, for longer than a health check or a lease is valid.
                host.unit().beforeTimerCheck(() -> maybeFreeze(host, MAX_CHECK_AGE, Duration.ofSeconds(25)));
                host.unit().beforeStop(() -> {
                    checkStop(host);
                    maybeFreeze(host, Duration.ofSeconds(20), Duration.ofSeconds(80));
                });
                // A disk write can block for a long time, so there must be none between stop and start.
                host.checkpoints().beforeWrite(checkpoint -> {
                    if (checkpoint.kind() == OperationKind.RESTART
                            && host.unit().isAwaitingStartRequest()
                            && !host.hasUnsafeSettings()) {
                        throw new IllegalStateException("checkpoint written between stop and start");
                    }
                });
                hosts.add(host);
            }
        }

        /** One run of {@code restart --reboot}. */
        private final class Reboot implements SimulatedRestartClient.Work {
            private final SimulatedRestartClient client;
            private boolean shutdownPending;

            Reboot(List<SimulatedHost> listed) {
                OperationRequest options =
                        OperationRequest.of(OperationKind.RESTART).withRequestId("request-" + reboots.size());
                client = new SimulatedRestartClient(scheduler, listed, new RestartTask(options, List.of(), true), this);
                listed.forEach(SimulatedHost::expectStop);
                reboots.add(this);
            }

            @Override
            public boolean runCommand(SimulatedHost host) {
                throw new IllegalStateException("the task has no command");
            }

            @Override
            public boolean requestReboot(SimulatedHost host) {
                String boot = host.bootId();
                shutdownPending = true;
                scheduler.newProcess("systemd").start("reboot", () -> {
                    scheduler.sleep(
                            scheduler.randomDuration(Duration.ofMillis(100), Duration.ofSeconds(10)), "reboot delay");
                    if (host.bootId().equals(boot)) {
                        assertTrue(
                                host.unit().isStopped() || startRequested,
                                "etcd was started while a reboot was pending");
                        host.reboot();
                    }
                    shutdownPending = false;
                });
                return true;
            }

            boolean hasEnded() {
                return client.hasEnded() && !shutdownPending;
            }
        }

        private void maybeFreeze(SimulatedHost host, Duration min, Duration max) {
            if (injectFreezes && random.nextInt(5) == 0) {
                host.freeze(scheduler.randomDuration(min, max));
            }
        }

        private boolean isAtMostOneStopped() {
            int stoppedCount = 0;
            for (SimulatedHost host : hosts) {
                stoppedCount += host.unit().isDownAfterStop() ? 1 : 0;
            }
            return stoppedCount <= 1;
        }

        private boolean isEveryStartGuaranteed() {
            for (SimulatedHost host : hosts) {
                if (!host.isStartGuaranteed()) {
                    return false;
                }
            }
            return true;
        }

        /**
         * Checks that an agent has verified its peers before it requests a stop. Every peer must have served a
         * linearizable read recently, after the agent created its disruption record and after its last checkpoint. What
         * happens after those reads is beyond the agent's control.
         */
        private void checkStop(SimulatedHost host) {
            Optional<KeyValue> record = findRecord(host);
            if (record.isEmpty()) {
                stopViolation = host.name() + " was stopped without a disruption record";
                return;
            }
            if (!host.checkpoints().isInStopPhase()) {
                stopViolation = host.name() + " was stopped without a checkpoint of the stop phase";
            }
            long earliestValidRead =
                    Math.max(host.checkpoints().lastWriteNanos(), scheduler.nanos() - MAX_CHECK_AGE.toNanos());
            for (SimulatedHost peer : hosts) {
                boolean servedRead = etcd.lastRead(host.name(), peer.name())
                        .filter(read -> read.revision() >= record.get().createRevision())
                        .filter(read -> read.receivedAtNanos() >= earliestValidRead)
                        .isPresent();
                if (peer != host && !servedRead) {
                    stopViolation = host.name() + " was stopped without a recent read from " + peer.name();
                }
            }
            if (stopViolation != null) {
                scheduler.record(stopViolation);
            }
        }

        private Optional<KeyValue> findRecord(SimulatedHost host) {
            return etcd.committedKeys(SimulatedAgent.KEYS.disruption()).stream()
                    .filter(key -> isWrittenBy(host, key))
                    .findFirst();
        }

        private boolean hasRecord(SimulatedHost host) {
            return findRecord(host).isPresent();
        }

        private boolean isQueued(SimulatedHost host) {
            return etcd.committedKeys(SimulatedAgent.KEYS.restartLockQueue()).stream()
                    .anyMatch(key -> isWrittenBy(host, key));
        }

        /** Returns whether an operation on the host wrote the given disruption record or lock key. */
        private static boolean isWrittenBy(SimulatedHost host, KeyValue key) {
            return key.value().contains("\"host\":\"" + host.name() + "\"");
        }

        private SimulatedHost randomHost() {
            return hosts.get(random.nextInt(hosts.size()));
        }

        private List<SimulatedHost> randomHosts() {
            SimulatedHost requiredHost = randomHost();
            return hosts.stream()
                    .filter(host -> host == requiredHost || random.nextInt(3) == 0)
                    .toList();
        }

        private void runForRandomTime() {
            if (random.nextBoolean()) {
                scheduler.sleepSteps(random.nextInt(200));
            } else {
                scheduler.sleep(scheduler.randomLogDuration(Duration.ofSeconds(20)), "let agents run");
            }
        }

        private void submitRandomOperation() {
            switch (random.nextInt(7)) {
                case 0 -> randomHost().submit(OperationKind.STOP);
                case 1 -> {
                    if (random.nextInt(6) == 0) {
                        new Reboot(randomHosts()).client.start();
                    } else {
                        randomHost().startRollout(randomHosts());
                    }
                }
                default -> randomHosts().forEach(this::restartOrReboot);
            }
        }

        private void restartOrReboot(SimulatedHost host) {
            if (random.nextInt(6) == 0) {
                new Reboot(List.of(host)).client.startLocally();
            } else {
                host.submit(OperationKind.RESTART);
            }
        }

        private void start(SimulatedHost host) {
            startRequested = true;
            host.submit(OperationKind.START);
        }

        private void submitRandomRequest() {
            boolean hasRollout =
                    !etcd.committedKeys(SimulatedAgent.KEYS.currentRollout()).isEmpty();
            if (hasRollout && random.nextBoolean()) {
                randomHost().changeRollout(random.nextInt(4));
                return;
            }
            switch (random.nextInt(4)) {
                case 0 -> hosts.forEach(this::start);
                case 1 -> randomHost().cancel();
                default -> submitRandomOperation();
            }
        }

        private void injectRandomFault() {
            SimulatedHost host = randomHost();
            switch (random.nextInt(16)) {
                case 0, 1, 2 -> host.crash(scheduler.randomLogDuration(Duration.ofMinutes(8)));
                case 3, 4 -> host.freeze(scheduler.randomDuration(Duration.ZERO, Duration.ofSeconds(80)));
                case 5 -> etcd.partition(host.name(), randomHost().name());
                case 6 -> etcd.isolate(host.name());
                case 7 -> etcd.healPartitions();
                case 8, 9 -> host.unit().kill(scheduler.randomLogDuration(Duration.ofMinutes(1)));
                case 10 -> etcd.changeLeader();
                case 11 ->
                    etcd.leases().stream().skip(random.nextInt(4)).findFirst().ifPresent(etcd::expire);
                case 12 -> etcd.setLossRate(random.nextInt(3) * 0.1);
                case 13 -> host.checkpoints().failNextWrites(1 + random.nextInt(4));
                case 14 -> host.reboot();
                default -> {
                    if (random.nextBoolean()) {
                        host.unit().failNextCalls(1 + random.nextInt(3));
                    } else {
                        host.restartAgent();
                    }
                }
            }
        }

        private void clearFaults() {
            scheduler.record("all faults cleared");
            injectFreezes = false;
            etcd.setLossRate(0);
            etcd.healPartitions();
            hosts.forEach(host -> {
                host.unit().failNextCalls(0);
                host.checkpoints().failNextWrites(0);
            });
        }

        /**
         * Starts the members that were stopped for maintenance, even if they have been started externally since. This
         * includes hosts that lost their checkpoint, where only the disruption record shows the stop.
         */
        private void startStoppedMembers() {
            hosts.stream()
                    .filter(host -> host.isStoppedForMaintenance()
                            || (host.wasStopRequested()
                                    && host.checkpoints().storedCheckpoint().isEmpty()))
                    .filter(host -> host.unit().isStopped() || hasRecord(host))
                    .filter(host -> !endsWithoutStart(host))
                    .forEach(this::start);
        }

        /** Returns whether the member was stopped for a reboot that is about to happen, or has happened. */
        private boolean endsWithoutStart(SimulatedHost host) {
            return host.checkpoints()
                    .storedCheckpoint()
                    .filter(checkpoint -> checkpoint.kind() == OperationKind.STOP_FOR_REBOOT
                            && checkpoint.state() == OperationState.RUNNING)
                    .filter(checkpoint -> !host.bootId().equals(checkpoint.bootId())
                            || reboots.stream().anyMatch(reboot -> reboot.shutdownPending))
                    .isPresent();
        }

        /** Describes everything that keeps the cluster from being healthy and idle. */
        private List<String> outstandingWork() {
            List<String> items = new ArrayList<>();
            for (SimulatedHost host : hosts) {
                if (!host.isAgentResponsive()) {
                    items.add("the agent on " + host.name() + " is not running");
                } else if (!host.isIdle()) {
                    items.add("the agent on " + host.name() + " is busy");
                }
                if (etcd.node(host.name()).phase() != Phase.READY) {
                    items.add(host.name() + " is " + etcd.node(host.name()).phase());
                }
                if (host.unit().isRescueTimerArmed()) {
                    items.add("the rescue timer of " + host.name() + " is armed");
                }
            }
            if (!reboots.stream().allMatch(Reboot::hasEnded)) {
                items.add("a reboot has not ended");
            }
            etcd.committedKeys(SimulatedAgent.KEYS.disruption()).forEach(key -> items.add("record " + key.value()));
            etcd.committedKeys(SimulatedAgent.KEYS.restartLockQueue()).forEach(key -> items.add("lock " + key.value()));
            for (KeyValue key : etcd.committedKeys(SimulatedAgent.KEYS.rollouts())) {
                if (!key.key().equals(SimulatedAgent.KEYS.currentRollout())) {
                    RolloutView rollout = parseRollout(key);
                    boolean settled = rollout.state() != RolloutState.RUNNING
                            && !rollout.message().isEmpty();
                    if (!settled) {
                        items.add("rollout " + rollout.state() + ": " + rollout.message());
                    }
                }
            }
            return items;
        }

        private void awaitConvergence(Runnable onEachPoll) {
            long deadline = scheduler.deadlineAfter(CONVERGENCE_TIMEOUT);
            while (!outstandingWork().isEmpty()) {
                if (scheduler.nanos() > deadline) {
                    throw new IllegalStateException("the cluster did not converge: " + outstandingWork());
                }
                onEachPoll.run();
                scheduler.sleep(Duration.ofSeconds(2), "await convergence");
            }
        }

        /**
         * Without faults, a restart must remove its record before it releases the lock, even if it is canceled.
         * Otherwise, the stale record could cause the next restart in the queue to be refused.
         */
        private void restartAll() {
            scheduler.addInvariant(
                    "a restart removes its record before releasing the lock",
                    () -> hosts.stream().filter(this::hasRecord).allMatch(this::isQueued));
            hosts.forEach(host -> host.submit(OperationKind.RESTART));
            scheduler.waitUntil(
                    () -> hosts.stream().anyMatch(this::hasRecord), Duration.ofMinutes(1), "await first record");
            scheduler.sleepSteps(random.nextInt(80));
            hosts.stream().filter(this::hasRecord).forEach(SimulatedHost::cancel);
            while (!hosts.stream().allMatch(SimulatedHost::isIdle)) {
                scheduler.sleep(Duration.ofSeconds(1), "await restarts");
            }
        }

        private boolean canReboot(SimulatedHost host) {
            return findRecord(host)
                    .filter(key -> key.value().contains("\"phase\":\"stopped\""))
                    .isPresent();
        }

        private void rebootOrRequestLock(SimulatedHost host) {
            if (!canReboot(host)) {
                host.submit(OperationKind.REBOOT_LOCK);
                return;
            }
            for (String name : HOSTS) {
                assertEquals(Phase.READY, etcd.node(name).phase(), name + " when " + host.name() + " is rebooted");
            }
            host.reboot();
        }

        private boolean isRolloutRunning() {
            return etcd.committedKeys(SimulatedAgent.KEYS.rollouts()).stream()
                    .filter(key -> !key.key().equals(SimulatedAgent.KEYS.currentRollout()))
                    .anyMatch(key -> parseRollout(key).state() == RolloutState.RUNNING);
        }

        /** Returns the host whose agent has just started its rollout step. */
        private Optional<SimulatedHost> findHostStartingStep() {
            return etcd.committedKeys(SimulatedAgent.KEYS.rollouts()).stream()
                    .filter(key -> key.value().contains("\"Starting.\""))
                    .flatMap(key -> parseRollout(key).members().stream())
                    .filter(member -> member.state() == RolloutMemberState.RUNNING)
                    .flatMap(member -> hosts.stream().filter(host -> host.name().equals(member.name())))
                    .findFirst();
        }
    }

    static RolloutView parseRollout(KeyValue key) {
        try {
            return VersionedJson.read(key.value(), StoredFormat.ROLLOUT, Rollout.class, key.key())
                    .view();
        } catch (CoordinationException e) {
            throw new IllegalStateException(e);
        }
    }

    /**
     * Submits a random operation, followed by a random mix of requests and faults. Most runs have few events, so that
     * many schedules can be explored.
     */
    static void randomFaultsScenario(Scheduler scheduler) {
        Random random = scheduler.random();
        Cluster cluster = new Cluster(scheduler);
        scheduler.sleep(Duration.ofSeconds(2), "await agent startup");
        cluster.submitRandomOperation();
        cluster.runForRandomTime();
        for (int remaining = random.nextInt(1 + random.nextInt(1 + MAX_EVENTS)); remaining > 0; remaining--) {
            if (random.nextInt(3) == 0) {
                cluster.submitRandomRequest();
            } else {
                cluster.injectRandomFault();
            }
            cluster.runForRandomTime();
        }
        cluster.clearFaults();
        cluster.awaitConvergence(cluster::startStoppedMembers);
        if (random.nextInt(8) == 0) {
            cluster.restartAll();
        }
    }

    @Test
    @Tag("sample")
    void firstSeeds_preserveInvariantsAndConverge() {
        Scheduler.runSample(5, AgentSimulationTest::randomFaultsScenario);
    }

    @Test
    @Timeout(value = 20, unit = TimeUnit.MINUTES)
    void randomFaults_preserveInvariantsAndConverge() {
        Scheduler.runMany(Scheduler.longRuns(300), AgentSimulationTest::randomFaultsScenario);
    }

    /** Forces a restart to abort after it has created its record. Random faults rarely hit this window. */
    static void abortedRestartScenario(Scheduler scheduler) {
        Cluster cluster = new Cluster(scheduler);
        cluster.injectFreezes = false;
        scheduler.sleep(Duration.ofSeconds(5), "await agent startup");
        int fault = cluster.random.nextInt(4);
        if (fault == 0) {
            cluster.restartAll();
            return;
        }
        SimulatedHost host = cluster.hosts.get(0);
        host.submit(OperationKind.RESTART);
        scheduler.waitUntil(() -> cluster.hasRecord(host) || host.isIdle(), Duration.ofMinutes(2), "await record");
        switch (fault) {
            case 1 -> host.checkpoints().failNextWrites(Integer.MAX_VALUE);
            case 2 -> cluster.hosts.get(1).unit().kill(Duration.ofSeconds(20));
            default -> host.unit().beforeTimerCheck(() -> host.freeze(MAX_CHECK_AGE.plusSeconds(1)));
        }
        scheduler.waitUntil(host::isIdle, Duration.ofMinutes(1), "await the end of the restart");
        cluster.clearFaults();
        cluster.awaitConvergence(() -> {});
    }

    @Test
    @Tag("long")
    void restart_faultBeforeStop_preservesInvariants() {
        Scheduler.runMany(Scheduler.longRuns(20), AgentSimulationTest::abortedRestartScenario);
    }

    /** Freezes an agent just before it stops etcd. It loses the lock, so only its record blocks other restarts. */
    static void frozenAgentScenario(Scheduler scheduler) {
        Cluster cluster = new Cluster(scheduler);
        cluster.injectFreezes = false;
        scheduler.sleep(Duration.ofSeconds(5), "await agent startup");
        SimulatedHost host = cluster.hosts.get(0);
        host.submit(OperationKind.RESTART);
        await(scheduler, host.unit()::isDownAfterStop, "about to stop");
        host.freeze(Duration.ofSeconds(55));
        cluster.hosts.get(1).submit(OperationKind.RESTART);
        cluster.awaitConvergence(() -> {});
    }

    @Test
    @Tag("sample")
    void restart_agentFrozenBeforeStop_excludesOthers() {
        Scheduler.runMany(3, AgentSimulationTest::frozenAgentScenario);
    }

    /** The agent dies while its stop request is in the helper, and another member waits for its turn. */
    static void staleStopScenario(Scheduler scheduler) {
        Cluster cluster = new Cluster(scheduler);
        cluster.injectFreezes = false;
        scheduler.sleep(Duration.ofSeconds(5), "await agent startup");
        SimulatedHost host = cluster.hosts.get(0);
        host.unit().delayHelper(scheduler.randomDuration(Duration.ofSeconds(1), Duration.ofSeconds(10)));
        host.submit(cluster.random.nextBoolean() ? OperationKind.RESTART : OperationKind.STOP);
        await(scheduler, host.unit()::isHelperBusy, "sent the stop request");
        host.crash(Duration.ofSeconds(1));
        cluster.hosts.get(1).submit(OperationKind.RESTART);
        await(scheduler, () -> !host.unit().isHelperBusy(), "queued the stop");
        scheduler.sleep(Duration.ofSeconds(60), "let the agents finish");
        assertTrue(
                cluster.etcd.node(host.name()).phase() == Phase.READY || cluster.hasRecord(host),
                "etcd is down without a record");
    }

    @Test
    void stop_requestOutlivesAgent_takesEffectBeforeCrashRecovery() {
        Scheduler.runMany(20, AgentSimulationTest::staleStopScenario);
    }

    /** Restarts one member and, during its stop, injects a fault that the random scenario rarely produces. */
    static void rareFaultsScenario(Scheduler scheduler) {
        Cluster cluster = new Cluster(scheduler);
        cluster.injectFreezes = false;
        scheduler.sleep(Duration.ofSeconds(2), "await agent startup");
        SimulatedHost host = cluster.randomHost();
        SimulatedUnit unit = host.unit();
        int fault = cluster.random.nextInt(4);
        if (fault == 0) {
            unit.delayStops(Duration.ofSeconds(20));
        }
        host.submit(OperationKind.RESTART);
        await(scheduler, () -> fault == 0 ? unit.isStopping() : unit.isStopped(), "stopped");
        switch (fault) {
            // The restarted agent finds etcd running with a stop job still queued.
            case 0 -> host.crash(Duration.ofSeconds(1));
            // Only the rescue timer can start etcd.
            case 1 -> unit.setStartsDenied(true);
            // As above, but the checkpoint is lost, so the restarted agent relies on the disruption record.
            case 2 -> {
                unit.setStartsDenied(true);
                host.checkpoints().wipe();
                host.crash(Duration.ofSeconds(1));
            }
            // The alarm is never cleared, so the restart must complete in spite of it.
            default -> cluster.etcd.raise(new Alarm(MemberId.NONE, "NOSPACE"));
        }
        await(
                scheduler,
                () -> cluster.etcd.node(host.name()).phase() == Phase.READY
                        && (fault == 1 || fault == 2 || !cluster.hasRecord(host)),
                "healthy");
        scheduler.sleep(Duration.ofSeconds(30), "check that the member stays up");
    }

    /**
     * Injects a blocking preflight finding (force-new-cluster), either before a restart or during its stop, and may
     * crash the agent. In the first case the member must stay up. In the second it must stay down and keep its
     * disruption record until the operator fixes the cause and starts it.
     */
    static void unsafeStartScenario(Scheduler scheduler) {
        Cluster cluster = new Cluster(scheduler);
        cluster.injectFreezes = false;
        scheduler.sleep(Duration.ofSeconds(5), "await agent startup");
        SimulatedHost host = cluster.randomHost();
        boolean beforeRestart = cluster.random.nextInt(4) == 0;
        if (beforeRestart) {
            host.setForceNewCluster();
        }
        host.submit(OperationKind.RESTART);
        if (!beforeRestart) {
            await(scheduler, host.unit()::isStopping, "stopping");
            host.setForceNewCluster();
            await(scheduler, host.unit()::isStopped, "stopped");
        }
        for (int crashes = cluster.random.nextInt(3); crashes > 0; crashes--) {
            scheduler.sleepSteps(cluster.random.nextInt(20));
            host.checkpoints().failNextWrites(cluster.random.nextInt(2));
            host.crash(scheduler.randomLogDuration(Duration.ofMinutes(6)));
        }
        cluster.hosts.stream()
                .filter(peer -> peer != host && !beforeRestart)
                .forEach(peer -> peer.submit(OperationKind.RESTART));
        scheduler.sleep(Duration.ofMinutes(8), "outlast the rescue timer");

        assertEquals(!beforeRestart, host.unit().isStopped(), "member is stopped");
        assertEquals(!beforeRestart, cluster.hasRecord(host), "disruption record exists");
        assertFalse(host.unit().isRescueTimerArmed());

        host.repairSettings();
        host.checkpoints().failNextWrites(0);
        host.submit(OperationKind.START);
        cluster.awaitConvergence(() -> {});
    }

    @Test
    void harmfulStart_isRefusedUntilRepaired() {
        Scheduler.runMany(Scheduler.longRuns(40), AgentSimulationTest::unsafeStartScenario);
    }

    private static void await(Scheduler scheduler, BooleanSupplier condition, String description) {
        // One minute longer than the rescue timer.
        if (!scheduler.waitUntil(condition, Duration.ofMinutes(6), "await member state", description)) {
            throw new IllegalStateException("the member is not " + description + " after six minutes");
        }
    }

    @Test
    void restart_rareFaults_memberRecovers() {
        Scheduler.runMany(Scheduler.longRuns(20), AgentSimulationTest::rareFaultsScenario);
    }

    /** The agent crashes before the stop, and every systemctl call fails after it has restarted. */
    @Test
    void rollout_agentCannotResumeStep_pauses() {
        Scheduler.runMany(5, scheduler -> {
            Cluster cluster = new Cluster(scheduler);
            cluster.injectFreezes = false;
            while (cluster.findHostStartingStep().isEmpty()) {
                scheduler.sleep(Duration.ofSeconds(5), "await agent startup");
                cluster.hosts.get(0).startRollout(cluster.hosts);
                scheduler.waitUntil(
                        () -> cluster.findHostStartingStep().isPresent(), Duration.ofSeconds(20), "await first step");
            }
            SimulatedHost first = cluster.findHostStartingStep().orElseThrow();
            first.unit().failNextCalls(Integer.MAX_VALUE);
            first.crash(Duration.ofSeconds(1));
            long deadline = scheduler.deadlineAfter(Duration.ofMinutes(20));
            while (cluster.isRolloutRunning()) {
                if (scheduler.nanos() > deadline) {
                    throw new IllegalStateException("the rollout is stuck on " + first.name() + " and was not paused");
                }
                scheduler.sleep(Duration.ofSeconds(10), "await pause");
            }
        });
    }

    /** The settle time (6 min) exceeds the verify timeout (5 min), and the agent crashes during the settle time. */
    @Test
    void rollout_longSettleTimeAndAgentCrash_succeeds() {
        Scheduler.runMany(5, scheduler -> {
            Cluster cluster = new Cluster(scheduler);
            cluster.injectFreezes = false;
            SimulatedHost host = cluster.randomHost();
            while (!cluster.isRolloutRunning()) {
                scheduler.sleep(Duration.ofSeconds(5), "await agent startup");
                host.startRollout(List.of(host), 360);
                scheduler.waitUntil(cluster::isRolloutRunning, Duration.ofSeconds(20), "await rollout");
            }
            scheduler.waitUntil(
                    () -> cluster.findRecord(host)
                            .filter(key -> key.value().contains("\"phase\":\"verify\""))
                            .isPresent(),
                    Duration.ofMinutes(2),
                    "await verify phase");
            scheduler.sleep(scheduler.randomLogDuration(Duration.ofMinutes(5)), "let the member settle");
            host.crash(Duration.ofSeconds(1));
            cluster.awaitConvergence(() -> {});

            assertEquals(
                    List.of(RolloutMemberState.SUCCEEDED),
                    cluster.etcd.committedKeys(SimulatedAgent.KEYS.rollouts()).stream()
                            .filter(key -> !key.key().equals(SimulatedAgent.KEYS.currentRollout()))
                            .flatMap(key -> parseRollout(key).members().stream())
                            .map(RolloutView.RolloutMemberView::state)
                            .toList());
        });
    }

    /** Each reboot also kills the agent, and the client on that host. */
    @Test
    void reboot_allHosts_rebootsEachOnce() {
        assertReboots(false, boots -> boots.equals(List.of("boot 2", "boot 2", "boot 2")));
    }

    /** Repeating the step would reboot the host in an endless loop. */
    @Test
    void reboot_checkpointLostInReboot_doesNotRebootAgain() {
        assertReboots(true, boots -> boots.contains("boot 2") && !boots.contains("boot 3"));
    }

    private static void assertReboots(boolean loseDisks, Predicate<List<String>> expectation) {
        Scheduler.runMany(5, scheduler -> {
            Cluster cluster = new Cluster(scheduler);
            cluster.injectFreezes = false;
            cluster.hosts.forEach(host -> {
                if (loseDisks) {
                    host.loseCheckpointOnReboot();
                }
            });
            scheduler.sleep(Duration.ofSeconds(20), "await agent startup");
            cluster.new Reboot(cluster.hosts).client.start();
            cluster.awaitConvergence(() -> {});
            List<String> boots =
                    cluster.hosts.stream().map(host -> host.bootId()).toList();
            assertTrue(expectation.test(boots), boots.toString());
        });
    }

    /** All hosts request the lock concurrently, as after unattended upgrades. */
    @Test
    void rebootLock_concurrentRequests_areSerialized() {
        Scheduler.runMany(5, scheduler -> {
            Cluster cluster = new Cluster(scheduler);
            cluster.injectFreezes = false;
            while (cluster.hosts.stream().anyMatch(SimulatedHost::isInFirstBoot)) {
                cluster.hosts.stream().filter(SimulatedHost::isInFirstBoot).forEach(cluster::rebootOrRequestLock);
                scheduler.sleep(Duration.ofSeconds(5), "await next reboot");
            }
            cluster.awaitConvergence(() -> {});
        });
    }

    /** An agent can have a peer's endpoint if its configuration was copied from that host. */
    @Test
    void wrongEndpoint_doesNotRemovePeerRecord() {
        Scheduler.runMany(5, scheduler -> {
            Cluster cluster = new Cluster(scheduler);
            cluster.injectFreezes = false;
            SimulatedHost lockHolder = cluster.hosts.get(0);
            SimulatedHost misconfigured = cluster.hosts.get(1);
            misconfigured.useEndpointOf(lockHolder);
            misconfigured.crash(Duration.ofSeconds(1));
            scheduler.sleep(Duration.ofSeconds(5), "await agent startup");
            lockHolder.submit(OperationKind.REBOOT_LOCK);
            assertTrue(scheduler.waitUntil(
                    () -> cluster.canReboot(lockHolder), Duration.ofMinutes(2), "await reboot lock"));

            scheduler.sleep(Duration.ofMinutes(1), "let the misconfigured agent run");

            assertTrue(cluster.canReboot(lockHolder));
        });
    }

    /** Determinism is required to reproduce failures. Messages are not compared, because operation IDs are random. */
    @Test
    @Tag("sample")
    void sameSeed_producesSameTrace() {
        assertEquals(traceWithoutMessages(1), traceWithoutMessages(1));
    }

    private static List<String> traceWithoutMessages(long seed) {
        return Scheduler.trace(seed, AgentSimulationTest::randomFaultsScenario).stream()
                .map(line -> line.substring(0, 34))
                .toList();
    }
}
