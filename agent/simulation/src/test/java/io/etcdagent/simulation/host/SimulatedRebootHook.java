package io.etcdagent.simulation.host;

import io.etcdagent.daemon.host.systemd.Hooks;
import io.etcdagent.daemon.host.systemd.Hooks.HookResult;
import io.etcdagent.daemon.host.systemd.Hooks.RunningHook;
import io.etcdagent.protocol.OperationRequest;
import io.etcdagent.simulation.kernel.Scheduler;
import java.time.Duration;
import java.util.List;
import java.util.Optional;
import java.util.function.BooleanSupplier;

/** The hook that reboots a simulated host after a short delay. */
final class SimulatedRebootHook implements Hooks, Hooks.RunningHook {

    private final Scheduler scheduler;
    private final BooleanSupplier etcdLeftStopped;
    private final Runnable reboot;
    private int boot = 1;

    /** The boot in which the hook was started, or 0 if it has been stopped. */
    private int startedInBoot;

    SimulatedRebootHook(Scheduler scheduler, BooleanSupplier etcdLeftStopped, Runnable reboot) {
        this.scheduler = scheduler;
        this.etcdLeftStopped = etcdLeftStopped;
        this.reboot = reboot;
    }

    String bootId() {
        return "boot " + boot;
    }

    void nextBoot() {
        boot++;
    }

    @Override
    public Optional<String> blocker(String name) {
        return Optional.empty();
    }

    @Override
    public RunningHook start(String name) {
        scheduler.yieldToOthers("request reboot");
        int requestedInBoot = boot;
        startedInBoot = requestedInBoot;
        scheduler.newProcess("systemd").start("reboot", () -> {
            scheduler.sleep(scheduler.randomDuration(Duration.ofMillis(100), Duration.ofSeconds(10)), "reboot delay");
            if (boot == requestedInBoot) {
                if (!etcdLeftStopped.getAsBoolean()) {
                    // The disruption record may already have been removed.
                    throw new IllegalStateException("etcd was started while a reboot was pending");
                }
                reboot.run();
            }
        });
        return this;
    }

    @Override
    public Optional<RunningHook> findRunning(String name) {
        return startedInBoot == 0 ? Optional.empty() : Optional.of(this);
    }

    @Override
    public String name() {
        return OperationRequest.REBOOT;
    }

    @Override
    public List<String> readNewLines() {
        return List.of();
    }

    /** Reports success until the reboot, after which systemd has no record of the hook. */
    @Override
    public Optional<HookResult> result() {
        return Optional.of(new HookResult(startedInBoot == boot, "simulated result"));
    }

    @Override
    public void stop(Duration timeout) {
        startedInBoot = 0;
    }
}
