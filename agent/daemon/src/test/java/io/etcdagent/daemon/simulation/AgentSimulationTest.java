package io.etcdagent.daemon.simulation;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertTrue;

import io.etcdagent.daemon.cluster.MemberCache;
import io.etcdagent.daemon.coordination.CoordinationException;
import io.etcdagent.daemon.coordination.VersionedJson;
import io.etcdagent.daemon.etcd.Alarm;
import io.etcdagent.daemon.etcd.KeyValue;
import io.etcdagent.daemon.etcd.MemberId;
import io.etcdagent.daemon.operation.RequestRefusedException;
import io.etcdagent.daemon.preflight.PreflightFinding;
import io.etcdagent.daemon.rollout.Rollout;
import io.etcdagent.daemon.simulation.SimulatedEtcd.Phase;
import io.etcdagent.protocol.OperationKind;
import io.etcdagent.protocol.OperationRequest;
import io.etcdagent.protocol.OperationView;
import io.etcdagent.protocol.RolloutRequest;
import io.etcdagent.protocol.RolloutState;
import io.etcdagent.protocol.RolloutView;
import io.etcdagent.protocol.RolloutView.RolloutMemberState;
import java.net.URI;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Optional;
import java.util.Random;
import java.util.function.BooleanSupplier;
import java.util.function.Predicate;
import org.junit.jupiter.api.Test;

/**
 * Three agents restart, stop and start their members, one by one or in a rollout. A seed decides what they do, and
 * breaks agents, members, links and answers. After each step, the rules S1 to S3 (see {@link Cluster}) are checked, based
 * on what the simulated units and members do and not on what agents report. Once nothing breaks any more, everything
 * must become healthy.
 */
class AgentSimulationTest {

    private static final List<String> HOSTS = List.of("host1", "host2", "host3");

    private static final int MAX_EVENTS = 14;

    /** How old an agent's knowledge may be when it asks for a stop. */
    private static final Duration MAX_CHECK_AGE = Duration.ofSeconds(10);

    /** systemd kills an agent that gives no sign of life for this long (WatchdogSec= of etcd-agent.service). */
    private static final Duration WATCHDOG_TIMEOUT = Duration.ofSeconds(60);

    /** Longer than anything that agents wait for: a rescue timer, a member to verify, a stalled rollout. */
    private static final Duration CONVERGENCE_TIMEOUT = Duration.ofMinutes(30);

    /** One host. Its fields outlive its agents. */
    private static final class Host {
        private final Scheduler scheduler;
        private final SimulatedEtcd etcd;
        private final String name;
        private final SimulatedUnit unit;
        private final SimulatedRebootHook rebootHook;
        private final SimulatedDisk disk;
        private final MemberCache memberCache;

        /** Where the agent looks for its member. */
        private URI endpoint;

        private SimulatedTime process;
        private Optional<SimulatedAgent> agent = Optional.empty();

        /** How many requests the present agent still has to answer. */
        private int pendingRequests;

        /** Whether the host has a new disk after each boot. */
        private boolean losesDiskOnReboot;

        /** Whether the operator has ever wanted this member to stay down. */
        private boolean stopRequested;

        /** Whether its next start was made harmful; it may then stay down until the operator starts it. */
        private boolean hadHarmfulStart;

        private Host(Scheduler scheduler, SimulatedEtcd etcd, String name) {
            this.scheduler = scheduler;
            this.etcd = etcd;
            this.name = name;
            this.unit = new SimulatedUnit(scheduler, etcd, name);
            this.rebootHook = new SimulatedRebootHook(scheduler, unit::isStopped, this::assertRebootRollout);
            this.disk = new SimulatedDisk(scheduler);
            this.memberCache = SimulatedAgent.memberCache(scheduler);
            this.endpoint = etcd.endpoint(name);
            this.process = scheduler.newProcess(name);
            startAgent(process, Duration.ZERO);
        }

        private void startAgent(SimulatedTime agentProcess, Duration delay) {
            agentProcess.start("main", () -> {
                scheduler.sleep(delay, "is not there yet");
                SimulatedAgent newAgent = new SimulatedAgent(
                        agentProcess, name, endpoint, etcd, unit, rebootHook, rebootHook::bootId, disk, memberCache);
                newAgent.start();
                agent = Optional.of(newAgent);
            });
        }

        private void crash(Duration restartDelay) {
            SimulatedTime oldProcess = process;
            agent = Optional.empty();
            pendingRequests = 0;
            // Before other threads run: a host never has two agents, even if two threads crash it at the same time.
            SimulatedTime newProcess = scheduler.newProcess(name);
            process = newProcess;
            oldProcess.crash();
            startAgent(newProcess, restartDelay);
        }

        private void assertRebootRollout() {
            Duration downtime = Duration.ofSeconds(5).plus(scheduler.randomLogDuration(Duration.ofMinutes(4)));
            rebootHook.nextBoot();
            if (losesDiskOnReboot) {
                disk.wipe();
            }
            unit.reboot(downtime);
            crash(downtime.plus(scheduler.randomLogDuration(Duration.ofSeconds(20))));
        }

        private boolean isInFirstBoot() {
            return rebootHook.bootId().equals("boot 1");
        }

        private void restartAgent() {
            agent.ifPresent(SimulatedAgent::close);
            crash(Duration.ofSeconds(1));
        }

        /** Freezes the agent. If that takes too long, systemd kills it. */
        private void freeze(Duration duration) {
            SimulatedTime frozenProcess = process;
            if (duration.compareTo(WATCHDOG_TIMEOUT) > 0) {
                scheduler.newProcess("systemd").start("watchdog", () -> {
                    scheduler.sleep(WATCHDOG_TIMEOUT, "waits for a sign of life of " + name);
                    if (process == frozenProcess) {
                        crash(Duration.ofSeconds(5));
                    }
                });
            }
            frozenProcess.freeze(duration);
        }

        private boolean isStoppedForMaintenance() {
            return stopRequested
                    && disk.storedCheckpoint()
                            .filter(checkpoint -> checkpoint.kind() != OperationKind.RESTART)
                            .isPresent();
        }

        /** Whether etcd will start again, whatever happens to its agent. */
        private boolean isStartGuaranteed() {
            return !unit.isStopped()
                    || unit.isRescueTimerArmed()
                    || unit.isBooting()
                    || isStoppedForMaintenance()
                    || hadHarmfulStart;
        }

        // What operators request. Each request has its own thread of the agent, as in reality.

        private interface Request {
            void execute(SimulatedAgent agent) throws RequestRefusedException;
        }

        private void send(String description, Request request) {
            agent.ifPresent(target -> {
                pendingRequests++;
                target.time().start("request", () -> handle(description, request, target));
            });
        }

        private void handle(String description, Request request, SimulatedAgent target) {
            try {
                request.execute(target);
                scheduler.record(description + ": accepted");
            } catch (RequestRefusedException e) {
                scheduler.record(description + ": " + e.getMessage());
            }
            pendingRequests--;
        }

        private void submit(OperationKind kind) {
            submit(kind, Optional.empty());
        }

        private void submit(OperationKind kind, Optional<String> hook) {
            Duration gateTimeout = scheduler.randomLogDuration(Duration.ofMinutes(1));
            int settleSeconds = scheduler.random().nextInt(3);
            stopRequested |= kind == OperationKind.STOP;
            OperationRequest request = OperationRequest.of(kind)
                    .withSettleSeconds((double) settleSeconds)
                    .withHook(hook.orElse(null));
            send(
                    "asks for a " + kind.wireName(),
                    target -> target.operations().submit(request, "op", gateTimeout, Optional.empty()));
        }

        private boolean isIdle() {
            return pendingRequests == 0
                    && agent.filter(current -> current.operations().current().isEmpty())
                            .isPresent();
        }

        private void cancel() {
            send("cancels", target -> {
                Optional<OperationView> running = target.operations().current();
                if (running.isPresent()) {
                    target.operations().cancel(running.get().id());
                }
            });
        }

        private void declareRollout(List<Host> members, Optional<String> hook) {
            declareRollout(members, hook, scheduler.random().nextInt(3));
        }

        private void declareRollout(List<Host> members, Optional<String> hook, double settleSeconds) {
            RolloutRequest request = RolloutRequest.defaults()
                    .withHook(hook.orElse(null))
                    .withSettleSeconds(settleSeconds)
                    .withMembers(members.stream().map(host -> host.name).toList())
                    .withFailureBudget(scheduler.random().nextInt(2));
            send("declares a rollout", target -> target.rollouts().submit(request, "op", Optional.empty()));
        }

        private void changeRollout(int choice) {
            RolloutState targetState = switch (choice) {
                case 0 -> RolloutState.PAUSED;
                case 1 -> RolloutState.ABORTED;
                default -> RolloutState.RUNNING;
            };
            send(
                    "changes the rollout",
                    target -> target.rollouts().change(Optional.empty(), Optional.empty(), targetState, "op", ""));
        }
    }

    /** The cluster, its hosts, and what must hold there. */
    private static final class Cluster {
        private final Scheduler scheduler;
        private final Random random;
        private final SimulatedEtcd etcd;
        private final List<Host> hosts = new ArrayList<>();

        /** Whether agents still freeze at the worst moments. */
        private boolean injectFreezes = true;

        /** What is wrong with a stop that an agent has asked for; empty if nothing is. */
        private String stopViolation = "";

        private Cluster(Scheduler scheduler) {
            this.scheduler = scheduler;
            this.random = scheduler.random();
            this.etcd = new SimulatedEtcd(scheduler, HOSTS);
            scheduler.addInvariant("S1: one member at a time is down on purpose", this::isAtMostOneStopped);
            scheduler.addInvariant(
                    "S2: a member is stopped only if the others can spare it", () -> stopViolation.isEmpty());
            scheduler.addInvariant("S3: no member is left down", this::isEveryStartGuaranteed);
            scheduler.addInvariant(
                    "S6: no agent makes a harmful start",
                    () -> hosts.stream().noneMatch(host -> host.unit.wasStartedHarmfully()));
            for (String name : HOSTS) {
                Host host = new Host(scheduler, etcd, name);
                // The worst moments, for longer than the agent may rely on what it has seen, and for longer than its
                // lease.
                host.unit.beforeLastCheck(() -> maybeFreeze(host, MAX_CHECK_AGE, Duration.ofSeconds(25)));
                host.unit.beforeStop(() -> {
                    checkStop(host);
                    maybeFreeze(host, Duration.ofSeconds(20), Duration.ofSeconds(80));
                });
                // Any write to a disk can take long.
                host.disk.beforeWrite(checkpoint -> {
                    if (checkpoint.kind() == OperationKind.RESTART
                            && checkpoint.between() == null
                            && host.unit.isAwaitingStartRequest()
                            && !host.hadHarmfulStart) {
                        throw new IllegalStateException("the agent writes, and its member waits to be started");
                    }
                });
                hosts.add(host);
            }
        }

        private void maybeFreeze(Host host, Duration min, Duration max) {
            if (injectFreezes && random.nextInt(5) == 0) {
                host.freeze(scheduler.randomDuration(min, max));
            }
        }

        private boolean isAtMostOneStopped() {
            int stoppedCount = 0;
            for (Host host : hosts) {
                stoppedCount += host.unit.isDownAfterStop() ? 1 : 0;
            }
            return stoppedCount <= 1;
        }

        private boolean isEveryStartGuaranteed() {
            for (Host host : hosts) {
                if (!host.isStartGuaranteed()) {
                    return false;
                }
            }
            return true;
        }

        /**
         * Checks a stop that an agent asks for right after its last check of the cluster. Nobody can know what happens
         * after that check. But every other member must have served a read in it, and it must have been recent, under
         * the agent's own record, and after everything that had to be written down.
         */
        private void checkStop(Host host) {
            Optional<KeyValue> record = findRecord(host);
            if (record.isEmpty()) {
                stopViolation = host.name + " is stopped without a record";
                return;
            }
            if (!host.disk.isInStopPhase()) {
                stopViolation = host.name + " is stopped, and its journal does not say so";
            }
            long earliestValidRead = Math.max(host.disk.writtenAt(), scheduler.nanos() - MAX_CHECK_AGE.toNanos());
            for (Host peer : hosts) {
                boolean servedRead = etcd.lastRead(host.name, peer.name)
                        .filter(read -> read.revision() >= record.get().createRevision())
                        .filter(read -> read.receivedAtNanos() >= earliestValidRead)
                        .isPresent();
                if (peer != host && !servedRead) {
                    stopViolation = host.name + " is stopped, and " + peer.name + " was not seen well just before";
                }
            }
            scheduler.record(stopViolation);
        }

        private Optional<KeyValue> findRecord(Host host) {
            return etcd.stored(SimulatedAgent.KEYS.disruption()).stream()
                    .filter(key -> isWrittenBy(host, key))
                    .findFirst();
        }

        private boolean hasRecord(Host host) {
            return findRecord(host).isPresent();
        }

        private boolean isQueued(Host host) {
            return etcd.stored(SimulatedAgent.KEYS.restartLockQueue()).stream().anyMatch(key -> isWrittenBy(host, key));
        }

        /** Whether an operation on this host wrote the key, which is the record or a place in the queue. */
        private static boolean isWrittenBy(Host host, KeyValue key) {
            return key.value().contains("\"host\":\"" + host.name + "\"");
        }

        private Host randomHost() {
            return hosts.get(random.nextInt(hosts.size()));
        }

        private List<Host> randomHosts() {
            Host chosen = randomHost();
            return hosts.stream()
                    .filter(host -> host == chosen || random.nextInt(3) == 0)
                    .toList();
        }

        private Optional<String> randomHook() {
            return random.nextInt(6) == 0 ? Optional.of(OperationRequest.REBOOT) : Optional.empty();
        }

        private void runForRandomTime() {
            if (random.nextBoolean()) {
                scheduler.sleepSteps(random.nextInt(200));
            } else {
                scheduler.sleep(scheduler.randomLogDuration(Duration.ofSeconds(20)), "lets them work");
            }
        }

        /** Requests something that keeps the agents busy for a while. */
        private void submitRandomOperation() {
            switch (random.nextInt(7)) {
                case 0 -> randomHost().submit(OperationKind.STOP);
                case 1 -> randomHost().declareRollout(randomHosts(), randomHook());
                default -> randomHosts().forEach(host -> host.submit(OperationKind.RESTART, randomHook()));
            }
        }

        private void submitRandomRequest() {
            boolean hasRollout =
                    !etcd.stored(SimulatedAgent.KEYS.currentRollout()).isEmpty();
            if (hasRollout && random.nextBoolean()) {
                randomHost().changeRollout(random.nextInt(4));
                return;
            }
            switch (random.nextInt(4)) {
                case 0 -> hosts.forEach(host -> host.submit(OperationKind.START));
                case 1 -> randomHost().cancel();
                default -> submitRandomOperation();
            }
        }

        private void injectRandomFault() {
            Host host = randomHost();
            switch (random.nextInt(16)) {
                case 0, 1, 2 -> host.crash(scheduler.randomLogDuration(Duration.ofMinutes(8)));
                case 3, 4 -> host.freeze(scheduler.randomDuration(Duration.ZERO, Duration.ofSeconds(80)));
                case 5 -> etcd.partition(host.name, randomHost().name);
                case 6 -> etcd.isolate(host.name);
                case 7 -> etcd.healPartitions();
                case 8, 9 -> host.unit.kill(scheduler.randomLogDuration(Duration.ofMinutes(1)));
                case 10 -> etcd.changeLeader();
                case 11 ->
                    etcd.leases().stream().skip(random.nextInt(4)).findFirst().ifPresent(etcd::expire);
                case 12 -> etcd.setLossRate(random.nextInt(3) * 0.1);
                case 13 -> host.disk.failNextWrites(1 + random.nextInt(4));
                case 14 -> host.assertRebootRollout();
                default -> {
                    if (random.nextBoolean()) {
                        host.unit.failNextCalls(1 + random.nextInt(3));
                    } else {
                        host.restartAgent();
                    }
                }
            }
        }

        private void clearFaults() {
            scheduler.record("from now on nothing breaks");
            injectFreezes = false;
            etcd.setLossRate(0);
            etcd.healPartitions();
            hosts.forEach(host -> {
                host.unit.failNextCalls(0);
                host.disk.failNextWrites(0);
            });
        }

        /**
         * Starts the members that were stopped on purpose, even if somebody else has started them already. This
         * includes a member whose agent has lost its journal with its host, so that only the record shows the stop.
         */
        private void startStoppedMembers() {
            hosts.stream()
                    .filter(host -> host.isStoppedForMaintenance()
                            || (host.stopRequested
                                    && host.disk.storedCheckpoint().isEmpty()))
                    .filter(host -> host.unit.isStopped() || hasRecord(host))
                    .forEach(host -> host.submit(OperationKind.START));
        }

        /** What is not as it should be; empty if all is well. */
        private String outstandingWork() {
            List<String> items = new ArrayList<>();
            for (Host host : hosts) {
                if (host.agent.isEmpty() || host.process.frozenUntil() > scheduler.nanos()) {
                    items.add("the agent on " + host.name + " does not run");
                } else if (!host.isIdle()) {
                    items.add("the agent on " + host.name + " is at work");
                }
                if (etcd.node(host.name).phase() != Phase.READY) {
                    items.add(host.name + " is " + etcd.node(host.name).phase());
                }
                if (host.unit.isRescueTimerArmed()) {
                    items.add("the rescue timer of " + host.name + " is armed");
                }
            }
            etcd.stored(SimulatedAgent.KEYS.disruption()).forEach(key -> items.add("record " + key.value()));
            etcd.stored(SimulatedAgent.KEYS.restartLockQueue()).forEach(key -> items.add("lock " + key.value()));
            for (KeyValue key : etcd.stored(SimulatedAgent.KEYS.rollouts())) {
                if (!key.key().equals(SimulatedAgent.KEYS.currentRollout())) {
                    RolloutView rollout = parseRollout(key);
                    boolean settled = rollout.state() != RolloutState.RUNNING
                            && !rollout.message().isEmpty();
                    if (!settled) {
                        items.add("rollout " + rollout.state() + ": " + rollout.message());
                    }
                }
            }
            return String.join("; ", items);
        }

        /** @param onEachPoll what to do about it while waiting */
        private void awaitConvergence(Runnable onEachPoll) {
            long deadline = scheduler.deadlineAfter(CONVERGENCE_TIMEOUT);
            while (!outstandingWork().isEmpty()) {
                if (scheduler.nanos() > deadline) {
                    throw new IllegalStateException("not all is well in the end: " + outstandingWork());
                }
                onEachPoll.run();
                scheduler.sleep(Duration.ofSeconds(2), "waits until all is well");
            }
        }

        /**
         * In a calm cluster, a restart removes its record before it leaves the queue, even if it is cancelled.
         * Otherwise the next in the queue could be refused because of a restart that is over.
         */
        private void restartAll() {
            scheduler.addInvariant(
                    "no restart leaves its record to the next in the queue",
                    () -> hosts.stream().filter(this::hasRecord).allMatch(this::isQueued));
            hosts.forEach(host -> host.submit(OperationKind.RESTART));
            scheduler.waitUntil(
                    () -> hosts.stream().anyMatch(this::hasRecord), Duration.ofMinutes(1), "lets one begin");
            scheduler.sleepSteps(random.nextInt(80));
            hosts.stream().filter(this::hasRecord).forEach(Host::cancel);
            while (!hosts.stream().allMatch(Host::isIdle)) {
                scheduler.sleep(Duration.ofSeconds(1), "waits for the restarts");
            }
        }

        private boolean canReboot(Host host) {
            return findRecord(host)
                    .filter(key -> key.value().contains("\"phase\":\"hook\""))
                    .isPresent();
        }

        private void rebootOrRequestLock(Host host) {
            if (!canReboot(host)) {
                host.submit(OperationKind.REBOOT_LOCK);
                return;
            }
            for (String name : HOSTS) {
                assertEquals(Phase.READY, etcd.node(name).phase(), name + " when " + host.name + " is rebooted");
            }
            host.assertRebootRollout();
        }

        private boolean isRolloutRunning() {
            return etcd.stored(SimulatedAgent.KEYS.rollouts()).stream()
                    .filter(key -> !key.key().equals(SimulatedAgent.KEYS.currentRollout()))
                    .anyMatch(key -> parseRollout(key).state() == RolloutState.RUNNING);
        }

        /** The host whose agent has just recorded that it is its member's turn. */
        private Optional<Host> findHostAtStartOfTurn() {
            return etcd.stored(SimulatedAgent.KEYS.rollouts()).stream()
                    .filter(key -> key.value().contains("\"Starting.\""))
                    .flatMap(key -> parseRollout(key).members().stream())
                    .filter(member -> member.state() == RolloutMemberState.RUNNING)
                    .flatMap(member -> hosts.stream().filter(host -> host.name.equals(member.name())))
                    .findFirst();
        }

        private static RolloutView parseRollout(KeyValue key) {
            try {
                return VersionedJson.read(key.value(), Rollout.class, key.key()).view();
            } catch (CoordinationException e) {
                throw new IllegalStateException(e);
            }
        }
    }

    /**
     * An operator requests something. While the agents are working on it, there are more requests, and things break:
     * usually a few, so that many schedules can be tried, and sometimes many.
     */
    static void randomFaultsScenario(Scheduler scheduler) {
        Random random = scheduler.random();
        Cluster cluster = new Cluster(scheduler);
        scheduler.sleep(Duration.ofSeconds(2), "lets agents start");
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
    void randomFaults_preserveInvariantsAndConverge() {
        Scheduler.runMany(2_000, AgentSimulationTest::randomFaultsScenario);
    }

    /**
     * One restart. While its member is about to go down, or is down, something happens that random faults rarely hit.
     */
    static void rareFaultsScenario(Scheduler scheduler) {
        Cluster cluster = new Cluster(scheduler);
        cluster.injectFreezes = false;
        scheduler.sleep(Duration.ofSeconds(2), "lets agents start");
        Host host = cluster.randomHost();
        SimulatedUnit unit = host.unit;
        int fault = cluster.random.nextInt(4);
        if (fault == 0) {
            unit.delayStops(Duration.ofSeconds(20));
        }
        host.submit(OperationKind.RESTART);
        await(scheduler, () -> fault == 0 ? unit.isStopping() : unit.isStopped(), "stopped");
        switch (fault) {
            // The next agent finds etcd running, and a stop that is still to come.
            case 0 -> host.crash(Duration.ofSeconds(1));
            // Only the rescue timer can help.
            case 1 -> unit.denyStarts();
            // The same, but the next agent has only the record.
            case 2 -> {
                unit.denyStarts();
                host.disk.wipe();
                host.crash(Duration.ofSeconds(1));
            }
            // The alarm stays active until all members are healthy.
            default -> cluster.etcd.raise(new Alarm(MemberId.NONE, "NOSPACE"));
        }
        await(
                scheduler,
                () -> cluster.etcd.node(host.name).phase() == Phase.READY
                        && (fault == 1 || fault == 2 || !cluster.hasRecord(host)),
                "back");
        scheduler.sleep(Duration.ofSeconds(30), "sees whether it stays");
    }

    /**
     * A member's next start becomes harmful, before its restart or while it is being stopped, and its agent may die. The
     * member stays up, or stays down with its record, until the operator has repaired the cause and runs the advised start.
     */
    static void harmfulStartScenario(Scheduler scheduler) {
        Cluster cluster = new Cluster(scheduler);
        cluster.injectFreezes = false;
        scheduler.sleep(Duration.ofSeconds(5), "lets agents start");
        Host host = cluster.randomHost();
        boolean beforeRestart = cluster.random.nextInt(4) == 0;
        Runnable makeStartHarmful = () -> {
            host.hadHarmfulStart = true;
            host.unit.setPreflight(PreflightFinding.Kind.FORCE_NEW_CLUSTER);
        };
        if (beforeRestart) {
            makeStartHarmful.run();
        }
        host.submit(OperationKind.RESTART);
        if (!beforeRestart) {
            await(scheduler, host.unit::isStopping, "stopping");
            makeStartHarmful.run();
            await(scheduler, host.unit::isStopped, "stopped");
        }
        for (int crashes = cluster.random.nextInt(3); crashes > 0; crashes--) {
            scheduler.sleepSteps(cluster.random.nextInt(20));
            host.disk.failNextWrites(cluster.random.nextInt(2));
            host.crash(scheduler.randomLogDuration(Duration.ofMinutes(6)));
        }
        cluster.hosts.stream()
                .filter(peer -> peer != host && !beforeRestart)
                .forEach(peer -> peer.submit(OperationKind.RESTART));
        scheduler.sleep(Duration.ofMinutes(8), "waits for longer than the rescue timer");

        assertEquals(!beforeRestart, host.unit.isStopped(), "whether the member is down");
        assertEquals(!beforeRestart, cluster.hasRecord(host), "whether it has a record");
        assertFalse(host.unit.isRescueTimerArmed());

        host.unit.setPreflight();
        host.disk.failNextWrites(0);
        host.submit(OperationKind.START);
        cluster.awaitConvergence(() -> {});
    }

    @Test
    void harmfulStart_isRefusedUntilRepaired() {
        Scheduler.runMany(40, AgentSimulationTest::harmfulStartScenario);
    }

    private static void await(Scheduler scheduler, BooleanSupplier condition, String description) {
        // A minute longer than the rescue timer takes.
        if (!scheduler.waitUntil(condition, Duration.ofMinutes(6), "waits until the member is", description)) {
            throw new IllegalStateException("the member is not " + description + " after six minutes");
        }
    }

    @Test
    void restart_rareFaults_memberComesBack() {
        Scheduler.runMany(20, AgentSimulationTest::rareFaultsScenario);
    }

    /**
     * Its agent dies before it has stopped anything, and systemd tells the next one nothing. So no agent can continue.
     */
    @Test
    void rollout_agentCannotResumeTurn_pauses() {
        Scheduler.runMany(5, scheduler -> {
            Cluster cluster = new Cluster(scheduler);
            cluster.injectFreezes = false;
            while (cluster.findHostAtStartOfTurn().isEmpty()) {
                scheduler.sleep(Duration.ofSeconds(5), "lets agents start");
                cluster.hosts.get(0).declareRollout(cluster.hosts, Optional.empty());
                scheduler.waitUntil(
                        () -> cluster.findHostAtStartOfTurn().isPresent(),
                        Duration.ofSeconds(20),
                        "waits until one begins");
            }
            Host first = cluster.findHostAtStartOfTurn().orElseThrow();
            first.unit.failNextCalls(Integer.MAX_VALUE);
            first.crash(Duration.ofSeconds(1));
            long deadline = scheduler.deadlineAfter(Duration.ofMinutes(20));
            while (cluster.isRolloutRunning()) {
                if (scheduler.nanos() > deadline) {
                    throw new IllegalStateException("the rollout waits for " + first.name + " without a word");
                }
                scheduler.sleep(Duration.ofSeconds(10), "waits until it is paused");
            }
        });
    }

    /** It must stay healthy for six minutes, and has five to become healthy. Its agent dies meanwhile. */
    @Test
    void rollout_longSettleTimeAndAgentCrash_succeeds() {
        Scheduler.runMany(5, scheduler -> {
            Cluster cluster = new Cluster(scheduler);
            cluster.injectFreezes = false;
            Host host = cluster.randomHost();
            while (!cluster.isRolloutRunning()) {
                scheduler.sleep(Duration.ofSeconds(5), "lets agents start");
                host.declareRollout(List.of(host), Optional.empty(), 360);
                scheduler.waitUntil(cluster::isRolloutRunning, Duration.ofSeconds(20), "waits until it is declared");
            }
            scheduler.waitUntil(
                    () -> cluster.findRecord(host)
                            .filter(key -> key.value().contains("\"phase\":\"verify\""))
                            .isPresent(),
                    Duration.ofMinutes(2),
                    "waits until etcd was started");
            scheduler.sleep(scheduler.randomLogDuration(Duration.ofMinutes(5)), "lets it settle");
            host.crash(Duration.ofSeconds(1));
            cluster.awaitConvergence(() -> {});

            assertEquals(
                    List.of(RolloutMemberState.SUCCEEDED),
                    cluster.etcd.stored(SimulatedAgent.KEYS.rollouts()).stream()
                            .filter(key -> !key.key().equals(SimulatedAgent.KEYS.currentRollout()))
                            .flatMap(key -> Cluster.parseRollout(key).members().stream())
                            .map(RolloutView.RolloutMemberView::state)
                            .toList());
        });
    }

    /** One after the other, and each once, although every agent ends with its host. */
    @Test
    void rollout_rebootHook_rebootsEachHostOnce() {
        assertRebootRollout(false, boots -> boots.equals(List.of("boot 2", "boot 2", "boot 2")));
    }

    /** Otherwise it would be rebooted forever. */
    @Test
    void rollout_checkpointLostInReboot_doesNotRebootAgain() {
        assertRebootRollout(true, boots -> boots.contains("boot 2") && !boots.contains("boot 3"));
    }

    private static void assertRebootRollout(boolean loseDisks, Predicate<List<String>> expectation) {
        Scheduler.runMany(5, scheduler -> {
            Cluster cluster = new Cluster(scheduler);
            cluster.injectFreezes = false;
            cluster.hosts.forEach(host -> host.losesDiskOnReboot = loseDisks);
            while (!cluster.isRolloutRunning()) {
                scheduler.sleep(Duration.ofSeconds(5), "lets agents start");
                cluster.hosts.get(0).declareRollout(cluster.hosts, Optional.of(OperationRequest.REBOOT));
                scheduler.waitUntil(cluster::isRolloutRunning, Duration.ofSeconds(20), "waits until it is declared");
            }
            cluster.awaitConvergence(() -> {});
            List<String> boots =
                    cluster.hosts.stream().map(host -> host.rebootHook.bootId()).toList();
            assertTrue(expectation.test(boots), boots.toString());
        });
    }

    /** At the same moment, as after automatic upgrades in one night. */
    @Test
    void rebootLock_concurrentRequests_areSerialized() {
        Scheduler.runMany(5, scheduler -> {
            Cluster cluster = new Cluster(scheduler);
            cluster.injectFreezes = false;
            while (cluster.hosts.stream().anyMatch(Host::isInFirstBoot)) {
                cluster.hosts.stream().filter(Host::isInFirstBoot).forEach(cluster::rebootOrRequestLock);
                scheduler.sleep(Duration.ofSeconds(5), "waits for the next reboot");
            }
            cluster.awaitConvergence(() -> {});
        });
    }

    /** The settings of its agent may have been copied from that host. */
    @Test
    void wrongEndpoint_doesNotRemovePeerRecord() {
        Scheduler.runMany(5, scheduler -> {
            Cluster cluster = new Cluster(scheduler);
            cluster.injectFreezes = false;
            Host lockHolder = cluster.hosts.get(0);
            Host misconfigured = cluster.hosts.get(1);
            misconfigured.endpoint = lockHolder.endpoint;
            misconfigured.crash(Duration.ofSeconds(1));
            scheduler.sleep(Duration.ofSeconds(5), "lets agents start");
            lockHolder.submit(OperationKind.REBOOT_LOCK);
            assertTrue(scheduler.waitUntil(
                    () -> cluster.canReboot(lockHolder),
                    Duration.ofMinutes(2),
                    "waits until the host may be rebooted"));

            scheduler.sleep(Duration.ofMinutes(1), "lets the other agent look");

            assertTrue(cluster.canReboot(lockHolder));
        });
    }

    /** Otherwise a failure could not be reproduced. Messages differ, because operations have random ids. */
    @Test
    void sameSeed_producesSameTrace() {
        assertEquals(traceWithoutMessages(1), traceWithoutMessages(1));
    }

    private static List<String> traceWithoutMessages(long seed) {
        return Scheduler.trace(seed, AgentSimulationTest::randomFaultsScenario).stream()
                .map(line -> line.substring(0, 34))
                .toList();
    }
}
