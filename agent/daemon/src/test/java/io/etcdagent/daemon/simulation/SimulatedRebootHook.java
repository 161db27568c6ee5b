package io.etcdagent.daemon.simulation;

import io.etcdagent.daemon.unit.Hooks;
import io.etcdagent.protocol.OperationRequest;
import java.time.Duration;
import java.util.List;
import java.util.Optional;
import java.util.function.BooleanSupplier;

/** The operator's only step on a simulated host: some time after it has begun, the host goes down. */
final class SimulatedRebootHook implements Hooks, Hooks.RunningHook {

    private final Scheduler scheduler;
    private final BooleanSupplier etcdIsStopped;
    private final Runnable reboot;
    private int boot = 1;

    /** The boot in which the step was begun; 0 once it was ended. */
    private int startedInBoot;

    SimulatedRebootHook(Scheduler scheduler, BooleanSupplier etcdIsStopped, Runnable reboot) {
        this.scheduler = scheduler;
        this.etcdIsStopped = etcdIsStopped;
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
        scheduler.yieldToOthers("orders a reboot");
        int requestedInBoot = boot;
        startedInBoot = requestedInBoot;
        scheduler.newProcess("systemd").start("reboot", () -> {
            scheduler.sleep(
                    scheduler.randomDuration(Duration.ofMillis(100), Duration.ofSeconds(10)), "is about to reboot");
            if (boot == requestedInBoot) {
                if (!etcdIsStopped.getAsBoolean()) {
                    // In that case the record may be gone too.
                    throw new IllegalStateException("etcd is up again, and goes down with its host");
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

    /** The reboot was accepted. After a boot, systemd knows nothing about earlier steps. */
    @Override
    public Optional<HookResult> result() {
        return Optional.of(new HookResult(startedInBoot == boot, "as systemd has it"));
    }

    @Override
    public void stop(Duration timeout) {
        startedInBoot = 0;
    }
}
