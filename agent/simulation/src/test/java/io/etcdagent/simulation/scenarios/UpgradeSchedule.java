package io.etcdagent.simulation.scenarios;

import static io.etcdagent.simulation.scenarios.SimulatedUpgrades.INCOMPATIBLE;
import static io.etcdagent.simulation.scenarios.SimulatedUpgrades.NEW;
import static io.etcdagent.simulation.scenarios.SimulatedUpgrades.OLD;
import static org.junit.jupiter.api.Assertions.assertEquals;

import io.etcdagent.ctl.core.ExitCode;
import io.etcdagent.daemon.etcd.model.EtcdVersion;
import io.etcdagent.protocol.GuardRequest.Job;
import io.etcdagent.protocol.OperationKind;
import io.etcdagent.protocol.OperationRequest;
import io.etcdagent.protocol.RolloutState;
import io.etcdagent.protocol.RolloutView;
import io.etcdagent.simulation.host.SimulatedGuard;
import io.etcdagent.simulation.host.SimulatedHost;
import io.etcdagent.simulation.kernel.Scheduler;
import io.etcdagent.simulation.kernel.Statistics;
import io.etcdagent.simulation.scenarios.SimulatedUpgrades.Behavior;
import io.etcdagent.simulation.scenarios.SimulatedUpgrades.Run;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Optional;
import java.util.Random;
import java.util.function.BooleanSupplier;

/**
 * A random schedule in which an upgrade is disturbed, repeated, and sometimes reverted. When the disturbances have ended,
 * one more run must succeed. {@link SimulatedUpgrades} checks every step.
 */
final class UpgradeSchedule {

    /** Added to the seeds, so that {@code -Dsimulation.runs} can try schedules that have never run. */
    private static final long FIRST_SEED = Long.getLong("simulation.firstSeed", 0);

    private static final EtcdVersion PATCH_RELEASE = new EtcdVersion(3, 5, 40);

    /** How long the operator lets a run wait for a maintenance that nobody is going to end. */
    private static final Duration PATIENCE = Duration.ofMinutes(3);

    private enum Disturbance {
        WORKSTATION_KILLED,
        HOST_PROCESS_KILLED,
        CONNECTION_LOST,
        CTRL_C,
        AGENT_CRASH,
        ETCD_KILLED,
        POWER_CUT,
        ELECTION,
        SYSTEMCTL_FAILURE,
        CHECKPOINT_FAILURE,
        ETCD_STARTED,
        RESTART_BY_AGENT,
        GUARDED_RESTART,
        DEFRAGMENTATION
    }

    private final Scheduler scheduler;
    private final Statistics statistics;
    private final Random random;
    private final SimulatedUpgrades cluster;
    private final RepairFixture fixture;
    private final List<SimulatedGuard> guardedJobs = new ArrayList<>();
    private final EtcdVersion target;

    /** Whether a member may be left stopped, which only a killed process or an unusable version may cause. */
    private boolean needsStart;

    private boolean installedIncompatible;

    private UpgradeSchedule(Scheduler scheduler, Statistics statistics) {
        this.scheduler = scheduler;
        this.statistics = statistics;
        random = scheduler.random();
        random.setSeed(random.nextLong() + FIRST_SEED);
        cluster = new SimulatedUpgrades(scheduler, 3, 3, 3, 3, 5);
        fixture = cluster.fixture;
        target = random.nextInt(5) == 0 ? PATCH_RELEASE : NEW;
    }

    static void run(Scheduler scheduler, Statistics statistics) throws Exception {
        new UpgradeSchedule(scheduler, statistics).run();
    }

    private void run() throws Exception {
        if (random.nextInt(3) == 0) {
            ConditionalDefragmentationSimulationTest.fragment(fixture, 300L << 20);
        }
        runDisturbed(target);
        for (int count = random.nextInt(3); count > 0; count--) {
            // An impatient operator repeats the command while the last one is still at work on a host.
            if (random.nextBoolean()) {
                runDisturbed(target);
            } else {
                repair();
                runDisturbed(random.nextInt(3) == 0 ? OLD : target);
            }
        }
        repair();
        fixture.settle();
        abortPausedRollout();
        if (random.nextInt(3) == 0 && revert()) {
            return;
        }
        cluster.new Run(target).assertExits(ExitCode.OK);
        cluster.assertRuns(target);
        statistics.record("end: upgraded");
    }

    /** A defragmentation that a fault has paused refuses the upgrade, which then advises this. */
    private void abortPausedRollout() {
        SimulatedHost host = cluster.hosts.get(0);
        Optional<RolloutView> active =
                host.agent().flatMap(agent -> agent.rollouts().active());
        if (active.filter(rollout -> rollout.state() == RolloutState.PAUSED).isPresent()) {
            host.send("abort", agent -> agent.rollouts().abortActive("op", ""));
            fixture.settle();
        }
    }

    /** Returns false if it is too late for that, in which case nothing may be stopped. */
    private boolean revert() {
        if (cluster.clusterVersion().equals(OLD.withoutPatch())) {
            cluster.new Run(OLD).assertExits(ExitCode.OK);
            cluster.assertRuns(OLD);
            statistics.record("end: reverted");
            return true;
        }
        int commands = cluster.commands.size();
        cluster.new Run(OLD).assertExits(ExitCode.REFUSED).assertShown("would be a downgrade");
        assertEquals(commands, cluster.commands.size());
        statistics.record("end: too late to revert");
        return false;
    }

    private void runDisturbed(EtcdVersion version) {
        Run run = cluster.new Run(version);
        boolean faultyCommand = random.nextBoolean();
        run.behavior = host -> faultyCommand && random.nextBoolean() ? randomBehavior() : Behavior.INSTALLS_TARGET;
        SimulatedRestartClient client = run.client;
        client.start();
        for (int count = random.nextInt(6); count > 0 && client.isWorkstationRunning(); count--) {
            awaitRandomMoment(client);
            disturb(fixture.pick(List.of(Disturbance.values())), client);
        }
        awaitOrInterrupt(() -> !client.isWorkstationRunning());
        statistics.record(
                "disturbed run: " + client.result().map(ExitCode::name).orElse("killed"));
    }

    private Behavior randomBehavior() {
        Behavior behavior = fixture.pick(List.of(Behavior.values()));
        if (behavior == Behavior.INSTALLS_INCOMPATIBLE) {
            if (installedIncompatible) {
                // If other programs started it on all hosts, it would become the cluster version.
                return Behavior.INSTALLS_TARGET;
            }
            installedIncompatible = true;
            needsStart = true;
        }
        statistics.record("command: " + behavior);
        return behavior;
    }

    /** Waits for a random time, or until shortly after the next step of the client or of a member. */
    private void awaitRandomMoment(SimulatedRestartClient client) {
        switch (random.nextInt(4)) {
            case 0 -> fixture.runBriefly();
            case 1 -> scheduler.sleep(scheduler.randomDuration(Duration.ZERO, Duration.ofSeconds(40)), "let it run");
            default -> {
                int step = client.requestCount() + 1 + random.nextInt(6);
                scheduler.waitUntil(
                        () -> client.requestCount() >= step || client.hasEnded(), PATIENCE, "await request", step);
                scheduler.sleepSteps(random.nextInt(1 + random.nextInt(300)));
            }
        }
    }

    private void disturb(Disturbance disturbance, SimulatedRestartClient client) {
        SimulatedHost host = cluster.hosts.stream()
                .filter(cluster.invariants::hasRecord)
                .filter(found -> random.nextBoolean())
                .findFirst()
                .orElseGet(() -> fixture.pick(cluster.hosts));
        scheduler.record(disturbance, "on", host.name());
        statistics.record(disturbance.toString());
        switch (disturbance) {
            case WORKSTATION_KILLED -> client.killWorkstation();
            case HOST_PROCESS_KILLED -> {
                needsStart = true;
                client.killOnHost();
            }
            case CONNECTION_LOST -> client.dropConnection();
            case CTRL_C -> client.signal();
            case AGENT_CRASH -> host.crash(scheduler.randomLogDuration(Duration.ofMinutes(2)));
            case ETCD_KILLED -> host.unit().kill(scheduler.randomLogDuration(Duration.ofMinutes(1)));
            case POWER_CUT -> host.reboot();
            case ELECTION -> fixture.etcd.changeLeader();
            case SYSTEMCTL_FAILURE -> host.unit().failNextCalls(1 + random.nextInt(3));
            case CHECKPOINT_FAILURE -> host.checkpoints().failNextWrites(1);
            case ETCD_STARTED ->
                cluster.hosts.stream()
                        .filter(SimulatedHost::isPoweredOn)
                        .forEach(other -> other.unit().startManually());
            case RESTART_BY_AGENT ->
                fixture.submit(fixture.pick(cluster.hosts), OperationRequest.of(OperationKind.RESTART));
            case GUARDED_RESTART -> restartGuarded(fixture.pick(cluster.hosts));
            case DEFRAGMENTATION ->
                host.send(
                        "defragment",
                        agent -> agent.rollouts()
                                .submit(ConditionalDefragmentationSimulationTest.REQUEST, "timer", Optional.empty()));
        }
    }

    /** Runs {@code systemctl restart etcd}, and cancels it before the guard's timeout lets it through unchecked. */
    private void restartGuarded(SimulatedHost host) {
        if (!host.isPoweredOn()) {
            return;
        }
        String boot = host.bootId();
        SimulatedGuard job = SimulatedGuard.submit(scheduler, host, Job.RESTART, state -> {
            if (state == SimulatedGuard.State.PROCEEDED
                    && (!fixture.node(host).hasQuorum() || isSpareBesideMaintenance(host))) {
                cluster.invariants.excuseRestart(host);
            }
        });
        guardedJobs.add(job);
        scheduler.newProcess("systemd").start("cancel", () -> {
            scheduler.waitUntil(() -> !host.bootId().equals(boot), PATIENCE, "the job waits");
            job.abandon();
        });
    }

    /** Returns whether a quorum serves without the host and a stopped member. By S10, the guard then blocks no restart. */
    private boolean isSpareBesideMaintenance(SimulatedHost host) {
        List<SimulatedHost> others =
                cluster.hosts.stream().filter(other -> other != host).toList();
        return cluster.invariants.hasRecordOfStop()
                && others.stream()
                                .filter(other ->
                                        fixture.node(other).hasQuorum() && !cluster.invariants.hasRecord(other))
                                .count()
                        > cluster.hosts.size() / 2;
    }

    private void awaitOrInterrupt(BooleanSupplier condition) {
        long deadline = scheduler.deadlineAfter(PATIENCE);
        fixture.await("the client has ended", () -> {
            if (needsStart && scheduler.nanos() >= deadline) {
                cluster.runs.forEach(run -> run.client.signal());
            }
            return condition.getAsBoolean();
        });
    }

    /** Lets everything end, and does what the failures ask for: to install a usable version, and to start the member. */
    private void repair() {
        awaitOrInterrupt(() -> cluster.runs.stream().allMatch(run -> run.client.hasEnded()));
        EtcdVersion usable = cluster.clusterVersion().equals(OLD.withoutPatch()) ? OLD : NEW;
        cluster.hosts.stream()
                .filter(host -> host.unit().settings().version().equals(INCOMPATIBLE))
                .forEach(host -> host.installVersion(usable));
        do {
            cluster.invariants.awaitEnd(host -> {
                if (needsStart) {
                    cluster.start(host);
                }
            });
        } while (cluster.hosts.stream().anyMatch(SimulatedHost::isRolloutRunning)
                || guardedJobs.stream().anyMatch(job -> job.state() == SimulatedGuard.State.WAITING));
        cluster.hosts.forEach(host -> host.checkpoints().failNextWrites(0));
        needsStart = false;
    }
}
