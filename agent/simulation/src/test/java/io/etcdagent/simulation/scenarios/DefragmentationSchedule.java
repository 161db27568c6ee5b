package io.etcdagent.simulation.scenarios;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertTrue;

import io.etcdagent.daemon.api.http.ApiException;
import io.etcdagent.daemon.operation.gates.RequestRefusedException;
import io.etcdagent.protocol.OperationKind;
import io.etcdagent.protocol.OperationRequest;
import io.etcdagent.protocol.OperationState;
import io.etcdagent.protocol.OperationView;
import io.etcdagent.protocol.RolloutKind;
import io.etcdagent.protocol.RolloutRequest;
import io.etcdagent.simulation.host.SimulatedDisk;
import io.etcdagent.simulation.host.SimulatedHost;
import io.etcdagent.simulation.kernel.Scheduler;
import io.etcdagent.simulation.kernel.Statistics;
import java.time.Duration;
import java.util.List;
import java.util.Optional;
import java.util.Random;
import java.util.function.Predicate;

/**
 * A random schedule in which an offline defragmentation is disturbed. When the disturbances have ended, one more must succeed.
 * {@link SimulatedDefragmentations} checks every step.
 */
final class DefragmentationSchedule {

    /** Added to the seeds, so that {@code -Dsimulation.runs} can try schedules that have never run. */
    private static final long FIRST_SEED = Long.getLong("simulation.firstSeed", 0);

    private static final Duration PATIENCE = Duration.ofSeconds(40);

    private enum Disturbance {
        AGENT_CRASH,
        AGENT_RESTART,
        TOOL_KILLED,
        POWER_CUT,
        DISK_FULL,
        ETCD_STARTED,
        ETCD_STARTED_AND_STOPPED,
        SYSTEMCTL_FAILURE,
        CHECKPOINT_FAILURE,
        ELECTION,
        RESTART_ELSEWHERE
    }

    private final Scheduler scheduler;
    private final Statistics statistics;
    private final Random random;
    private final SimulatedDefragmentations cluster;
    private final RepairFixture fixture;

    private DefragmentationSchedule(Scheduler scheduler, Statistics statistics) throws Exception {
        this.scheduler = scheduler;
        this.statistics = statistics;
        random = scheduler.random();
        random.setSeed(random.nextLong() + FIRST_SEED);
        cluster = new SimulatedDefragmentations(scheduler, (40L + random.nextInt(200)) << 20, 3, 3, 3, 3, 5);
        fixture = cluster.fixture;
    }

    static void run(Scheduler scheduler, Statistics statistics) throws Exception {
        new DefragmentationSchedule(scheduler, statistics).run();
    }

    private void run() throws Exception {
        SimulatedHost host = fixture.pick(cluster.hosts);
        if (random.nextInt(4) == 0) {
            String id = cluster.submitRollout(host, RolloutRequest.of(RolloutKind.DEFRAGMENT))
                    .orElseThrow()
                    .id();
            disturbRepeatedly(host);
            statistics.record("disturbed rollout: " + cluster.awaitRollout(host, id));
            cluster.assertEndsClean();
            return;
        }
        String id = fixture.submit(host, SimulatedDefragmentations.REQUEST).orElseThrow();
        disturbRepeatedly(host);
        fixture.settle();
        statistics.record("disturbed run: "
                + readResult(host, id)
                        .map(result -> cluster.checkResult(host, result).state().name())
                        .orElse("forgotten"));
        statistics.record(cluster.wasReplaced(host) ? "file: replaced" : "file: kept");

        assertTrue(fixture.submit(host, SimulatedDefragmentations.REQUEST).isPresent());
        OperationView result = cluster.awaitResult(host);
        assertEquals(OperationState.SUCCEEDED, result.state(), result::toString);
        cluster.assertEndsClean();
    }

    private Optional<OperationView> readResult(SimulatedHost host, String id) throws RequestRefusedException {
        try {
            return host.call(api -> api.operations().operation(id));
        } catch (ApiException e) {
            return Optional.empty();
        }
    }

    /** Returns when the cluster has recovered. */
    private void disturbRepeatedly(SimulatedHost origin) {
        for (int count = 1 + random.nextInt(4); count > 0; count--) {
            awaitRandomMoment();
            disturb(
                    fixture.pick(List.of(Disturbance.values())),
                    cluster.hosts.stream()
                            .filter(cluster.invariants::hasRecord)
                            .findFirst()
                            .orElse(origin));
        }
        cluster.assertEndsClean();
        cluster.hosts.forEach(host -> {
            host.checkpoints().failNextWrites(0);
            host.freeDisk();
        });
    }

    /** Waits for a random time, or until shortly after a step of the defragmentation. */
    private void awaitRandomMoment() {
        switch (random.nextInt(6)) {
            case 0 -> fixture.runBriefly();
            case 1 -> scheduler.sleep(scheduler.randomDuration(Duration.ZERO, Duration.ofSeconds(15)), "let it run");
            case 2 -> awaitOnAnyHost("the stop", host -> host.unit().isDownAfterStop());
            case 3 ->
                awaitOnAnyHost(
                        "the tool", host -> host.programs().defragmentTool().isRunning());
            case 4 -> awaitOnAnyHost("the inhibitor", host -> host.unit().isStartBlocked());
            default -> {
                long target = countDataChanges() + 1 + random.nextInt(16);
                scheduler.waitUntil(() -> countDataChanges() >= target, PATIENCE, "await changes to files");
            }
        }
    }

    private long countDataChanges() {
        return cluster.hosts.stream()
                .mapToLong(host -> host.disk().volume(SimulatedDisk.Area.DATA).changeCount())
                .sum();
    }

    private void awaitOnAnyHost(String description, Predicate<SimulatedHost> condition) {
        scheduler.waitUntil(() -> cluster.hosts.stream().anyMatch(condition), PATIENCE, "await", description);
        scheduler.sleepSteps(random.nextInt(1 + random.nextInt(60)));
    }

    private void disturb(Disturbance disturbance, SimulatedHost host) {
        scheduler.record(disturbance, "on", host.name());
        statistics.record(disturbance.toString());
        switch (disturbance) {
            case AGENT_CRASH -> host.crash(scheduler.randomLogDuration(Duration.ofMinutes(8)));
            case AGENT_RESTART -> host.restartAgent();
            case TOOL_KILLED -> host.programs().defragmentTool().kill();
            case POWER_CUT -> host.reboot();
            case DISK_FULL -> {
                host.fillDisk(SimulatedDisk.Area.DATA);
                scheduler.sleep(scheduler.randomLogDuration(Duration.ofMinutes(2)), "the disk is full");
                host.freeDisk();
            }
            case ETCD_STARTED -> start(host);
            case ETCD_STARTED_AND_STOPPED -> {
                start(host);
                scheduler.sleep(scheduler.randomLogDuration(Duration.ofSeconds(10)), "let etcd run");
                // After the agent's own start, a stop would be an outage that the agent need not end.
                if (host.programs().defragmentTool().isRunning() && host.unit().isRescueTimerArmed()) {
                    host.unit().stopManually();
                }
            }
            case SYSTEMCTL_FAILURE -> host.unit().failNextCalls(1 + random.nextInt(3));
            case CHECKPOINT_FAILURE -> host.checkpoints().failNextWrites(1);
            case ELECTION -> fixture.etcd.changeLeader();
            case RESTART_ELSEWHERE ->
                fixture.submit(
                        fixture.pick(cluster.hosts.stream()
                                .filter(other -> other != host)
                                .toList()),
                        OperationRequest.of(OperationKind.RESTART));
        }
    }

    private static void start(SimulatedHost host) {
        if (host.isPoweredOn()) {
            host.unit().startManually();
        }
    }
}
