package io.etcdagent.daemon.simulation;

import io.etcdagent.daemon.cluster.MemberCache;
import io.etcdagent.daemon.operation.RequestRefusedException;
import io.etcdagent.daemon.preflight.PreflightFinding;
import io.etcdagent.protocol.OperationKind;
import io.etcdagent.protocol.OperationRequest;
import io.etcdagent.protocol.OperationView;
import io.etcdagent.protocol.RolloutRequest;
import io.etcdagent.protocol.RolloutState;
import java.net.URI;
import java.time.Duration;
import java.util.List;
import java.util.Optional;

/** A host with its etcd unit, its disk and its agent. The host survives restarts of the agent. */
final class SimulatedHost {

    /** The {@code WatchdogSec=} setting of etcd-agent.service. */
    private static final Duration WATCHDOG_TIMEOUT = Duration.ofSeconds(60);

    private final Scheduler scheduler;
    private final SimulatedEtcd etcd;
    private final String name;
    private final SimulatedUnit unit;
    private final SimulatedRebootHook rebootHook;
    private final SimulatedDisk disk;
    private final MemberCache memberCache;

    /** The endpoint that the agent is configured with. */
    private URI endpoint;

    private SimulatedTime process;
    private Optional<SimulatedAgent> agent = Optional.empty();

    private int pendingRequests;

    private boolean losesDiskOnReboot;

    /** Whether a stop of this member has ever been requested. */
    private boolean stopRequested;

    /**
     * Whether a blocking preflight finding was ever injected. If so, the member may stay down until an operator
     * fixes the cause.
     */
    private boolean hadHarmfulStart;

    SimulatedHost(Scheduler scheduler, SimulatedEtcd etcd, String name) {
        this.scheduler = scheduler;
        this.etcd = etcd;
        this.name = name;
        this.unit = new SimulatedUnit(scheduler, etcd, name);
        this.rebootHook = new SimulatedRebootHook(scheduler, unit::isStopped, this::reboot);
        this.disk = new SimulatedDisk(scheduler);
        this.memberCache = SimulatedAgent.memberCache(scheduler);
        this.endpoint = etcd.endpoint(name);
        this.process = scheduler.newProcess(name);
        startAgent(process, Duration.ZERO);
    }

    String name() {
        return name;
    }

    SimulatedUnit unit() {
        return unit;
    }

    SimulatedDisk disk() {
        return disk;
    }

    /** Returns the agent, or empty while it is not running. */
    Optional<SimulatedAgent> agent() {
        return agent;
    }

    boolean isAgentResponsive() {
        return agent.isPresent() && process.frozenUntil() <= scheduler.nanos();
    }

    String bootId() {
        return rebootHook.bootId();
    }

    boolean wasStopRequested() {
        return stopRequested;
    }

    boolean hadHarmfulStart() {
        return hadHarmfulStart;
    }

    /** Configures the agent with the endpoint of another host. This takes effect when the agent restarts. */
    void useEndpointOf(SimulatedHost other) {
        endpoint = other.endpoint;
    }

    void loseCheckpointOnReboot() {
        losesDiskOnReboot = true;
    }

    /** Adds force-new-cluster to the settings of the next start. */
    void setForceNewCluster() {
        hadHarmfulStart = true;
        unit.setPreflight(PreflightFinding.Kind.FORCE_NEW_CLUSTER);
    }

    /** Reverts all harmful settings. */
    void repairSettings() {
        unit.setPreflight();
    }

    private void startAgent(SimulatedTime agentProcess, Duration delay) {
        agentProcess.start("main", () -> {
            scheduler.sleep(delay, "start delay");
            SimulatedAgent newAgent = new SimulatedAgent(
                    agentProcess, name, endpoint, etcd, unit, rebootHook, rebootHook::bootId, disk, memberCache);
            newAgent.start();
            agent = Optional.of(newAgent);
        });
    }

    void crash(Duration restartDelay) {
        SimulatedTime oldProcess = process;
        agent = Optional.empty();
        pendingRequests = 0;
        // Replace the process before yielding, so that concurrent crashes cannot leave two agents on a host.
        SimulatedTime newProcess = scheduler.newProcess(name);
        process = newProcess;
        oldProcess.crash();
        startAgent(newProcess, restartDelay);
    }

    void reboot() {
        Duration downtime = Duration.ofSeconds(5).plus(scheduler.randomLogDuration(Duration.ofMinutes(4)));
        rebootHook.nextBoot();
        if (losesDiskOnReboot) {
            disk.wipe();
        }
        unit.reboot(downtime);
        crash(downtime.plus(scheduler.randomLogDuration(Duration.ofSeconds(20))));
    }

    boolean isInFirstBoot() {
        return rebootHook.bootId().equals("boot 1");
    }

    void restartAgent() {
        agent.ifPresent(SimulatedAgent::close);
        crash(Duration.ofSeconds(1));
    }

    /** Freezes the agent. systemd kills it if the freeze exceeds the watchdog timeout. */
    void freeze(Duration duration) {
        SimulatedTime frozenProcess = process;
        if (duration.compareTo(WATCHDOG_TIMEOUT) > 0) {
            scheduler.newProcess("systemd").start("watchdog", () -> {
                scheduler.sleep(WATCHDOG_TIMEOUT, "watchdog timeout for " + name);
                if (process == frozenProcess) {
                    crash(Duration.ofSeconds(5));
                }
            });
        }
        frozenProcess.freeze(duration);
    }

    boolean isStoppedForMaintenance() {
        return stopRequested
                && disk.storedCheckpoint()
                        .filter(checkpoint -> checkpoint.kind() != OperationKind.RESTART)
                        .isPresent();
    }

    /** Returns whether etcd will be started even if its agent dies, or is allowed to stay down. */
    boolean isStartGuaranteed() {
        return !unit.isStopped()
                || unit.isRescueTimerArmed()
                || unit.isBooting()
                || isStoppedForMaintenance()
                || hadHarmfulStart;
    }

    // Operator requests. As in the real agent, each runs on its own thread.

    interface Request {
        void execute(SimulatedAgent agent) throws RequestRefusedException;
    }

    void send(String description, Request request) {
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

    void submit(OperationKind kind) {
        submit(kind, Optional.empty());
    }

    void submit(OperationKind kind, Optional<String> hook) {
        Duration gateTimeout = scheduler.randomLogDuration(Duration.ofMinutes(1));
        int settleSeconds = scheduler.random().nextInt(3);
        stopRequested |= kind == OperationKind.STOP;
        OperationRequest request = OperationRequest.of(kind)
                .withSettleSeconds((double) settleSeconds)
                .withHook(hook.orElse(null));
        send(
                "submit " + kind.wireName(),
                target -> target.operations().submit(request, "op", gateTimeout, Optional.empty()));
    }

    boolean isIdle() {
        return pendingRequests == 0
                && agent.filter(current -> current.operations().current().isEmpty())
                        .isPresent();
    }

    void cancel() {
        send("cancel", target -> {
            Optional<OperationView> operation = target.operations().current();
            if (operation.isPresent()) {
                target.operations().cancel(operation.get().id());
            }
        });
    }

    void startRollout(List<SimulatedHost> members, Optional<String> hook) {
        startRollout(members, hook, scheduler.random().nextInt(3));
    }

    void startRollout(List<SimulatedHost> members, Optional<String> hook, double settleSeconds) {
        RolloutRequest request = RolloutRequest.defaults()
                .withHook(hook.orElse(null))
                .withSettleSeconds(settleSeconds)
                .withMembers(members.stream().map(host -> host.name).toList())
                .withFailureBudget(scheduler.random().nextInt(2));
        send("start rollout", target -> target.rollouts().submit(request, "op", Optional.empty()));
    }

    void changeRollout(int choice) {
        RolloutState targetState = switch (choice) {
            case 0 -> RolloutState.PAUSED;
            case 1 -> RolloutState.ABORTED;
            default -> RolloutState.RUNNING;
        };
        send(
                "change rollout state",
                target -> target.rollouts().change(Optional.empty(), Optional.empty(), targetState, "op", ""));
    }
}
