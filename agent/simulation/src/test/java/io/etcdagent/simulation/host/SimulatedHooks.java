package io.etcdagent.simulation.host;

import io.etcdagent.daemon.etcd.model.EtcdVersion;
import io.etcdagent.daemon.host.systemd.Hooks;
import io.etcdagent.daemon.host.systemd.Hooks.HookResult;
import io.etcdagent.daemon.host.systemd.Hooks.RunningHook;
import io.etcdagent.simulation.kernel.Scheduler;
import java.time.Duration;
import java.util.List;
import java.util.Optional;
import java.util.function.Consumer;

/** The hooks of a simulated host. The install hook installs etcd, and any other name runs the reboot hook. */
public final class SimulatedHooks implements Hooks {

    public static final String INSTALL = "install";

    private static final Duration MAX_INSTALL_TIME = Duration.ofMinutes(1);

    /** The behavior of the install hook. */
    public enum Behavior {
        INSTALLS_TARGET,
        INSTALLS_NOTHING,
        INSTALLS_OTHER_PATCH,
        /** Installs a version that the preflight check refuses to start. */
        INSTALLS_INCOMPATIBLE,
        FAILS_AFTER_INSTALLING,
        MISSING
    }

    private final Scheduler scheduler;
    private final SimulatedRebootHook rebootHook;
    private final Consumer<EtcdVersion> installer;

    private Behavior behavior = Behavior.INSTALLS_TARGET;
    private Optional<String> targetVersion = Optional.empty();
    private Optional<Installation> installation = Optional.empty();
    private int installationCount;
    private Duration extraInstallTime = Duration.ZERO;

    SimulatedHooks(Scheduler scheduler, SimulatedRebootHook rebootHook, Consumer<EtcdVersion> installer) {
        this.scheduler = scheduler;
        this.rebootHook = rebootHook;
        this.installer = installer;
    }

    public void setBehavior(Behavior newBehavior) {
        behavior = newBehavior;
    }

    public void prolongInstallations(Duration extra) {
        extraInstallTime = extra;
    }

    /** Returns how many times the install hook was started. */
    public int installationCount() {
        return installationCount;
    }

    @Override
    public Optional<String> blocker(String name) {
        return behavior == Behavior.MISSING ? Optional.of("Hook not found: " + name) : Optional.empty();
    }

    @Override
    public void setTargetVersion(Optional<String> version) {
        targetVersion = version;
    }

    @Override
    public RunningHook start(String name) {
        if (!name.equals(INSTALL)) {
            return rebootHook.start(name);
        }
        installationCount++;
        EtcdVersion target = targetVersion.flatMap(EtcdVersion::parse).orElseThrow();
        Installation started = new Installation();
        installation = Optional.of(started);
        scheduler.schedule(
                scheduler.randomLogDuration(MAX_INSTALL_TIME).plus(extraInstallTime), () -> started.finish(target));
        return started;
    }

    @Override
    public Optional<RunningHook> findRunning(String name) {
        return name.equals(INSTALL)
                ? installation.filter(Installation::isAlive).map(RunningHook.class::cast)
                : rebootHook.findRunning(name);
    }

    private final class Installation implements RunningHook {

        private final String bootId = rebootHook.bootId();
        private Optional<HookResult> result = Optional.empty();
        private boolean stopped;

        private boolean isAlive() {
            return !stopped && bootId.equals(rebootHook.bootId());
        }

        private void finish(EtcdVersion target) {
            if (!isAlive()) {
                return;
            }
            switch (behavior) {
                case INSTALLS_TARGET, FAILS_AFTER_INSTALLING -> installer.accept(target);
                case INSTALLS_OTHER_PATCH ->
                    installer.accept(new EtcdVersion(target.major(), target.minor(), target.patch() + 1));
                case INSTALLS_INCOMPATIBLE -> installer.accept(new EtcdVersion(target.major(), target.minor() + 2, 0));
                case INSTALLS_NOTHING, MISSING -> {}
            }
            result = Optional.of(new HookResult(behavior != Behavior.FAILS_AFTER_INSTALLING, "simulated result"));
        }

        @Override
        public String name() {
            return INSTALL;
        }

        @Override
        public List<String> readNewLines() {
            return List.of();
        }

        @Override
        public Optional<HookResult> result() {
            return result;
        }

        @Override
        public void stop(Duration timeout) {
            stopped = true;
        }
    }
}
