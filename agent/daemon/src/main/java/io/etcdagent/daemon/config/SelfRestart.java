package io.etcdagent.daemon.config;

import io.etcdagent.daemon.host.systemd.UnitState;
import io.etcdagent.protocol.OperationKind;
import java.time.Duration;
import java.util.Optional;
import java.util.concurrent.CountDownLatch;
import java.util.function.BooleanSupplier;
import org.jspecify.annotations.Nullable;

/**
 * Decides when a change takes an exit, after which systemd restarts the agent. The host name and the components that
 * replace the member's data are set up only at startup. The agent never restarts during an operation. Thread-safe.
 */
public final class SelfRestart {

    /** Delays the exit so that the client that triggered the restart receives its response. */
    private static final Duration EXIT_DELAY = Duration.ofMillis(500);

    private final SettingsFollower settings;
    private final BooleanSupplier hostRenamed;
    private final BooleanSupplier canRestart;
    private final CountDownLatch requested = new CountDownLatch(1);
    private volatile @Nullable String reason;

    /**
     * Creates an instance.
     *
     * @param canRestart whether the agent runs under systemd and has no running operation
     */
    public SelfRestart(SettingsFollower settings, BooleanSupplier hostRenamed, BooleanSupplier canRestart) {
        this.settings = settings;
        this.hostRenamed = hostRenamed;
        this.canRestart = canRestart;
    }

    /** Must be called with the unit's state at each health check. */
    public void onUnitState(UnitState state, boolean onDemand) {
        settings.onUnitState(state, onDemand);
        if (hostRenamed.getAsBoolean()) {
            request("The host has a new name.");
        }
    }

    /**
     * Requests a restart if the operation would otherwise use outdated settings.
     *
     * @return the reason, as a sentence, if the agent is about to restart
     */
    public Optional<String> checkBefore(OperationKind kind) {
        settings.refresh();
        boolean movesData = kind.changesLocalMember() || kind.isPartOfRebuild();
        if (movesData && settings.hasMemberChanged()) {
            request("etcd's settings changed after the agent started.");
        }
        return pendingReason();
    }

    /** Returns the reason if a restart has been requested. */
    public Optional<String> pendingReason() {
        return Optional.ofNullable(reason);
    }

    private void request(String newReason) {
        if (canRestart.getAsBoolean()) {
            reason = newReason;
            requested.countDown();
        }
    }

    /** Blocks until the agent must exit, and returns the reason. */
    public String await() throws InterruptedException {
        requested.await();
        Thread.sleep(EXIT_DELAY.toMillis());
        return String.valueOf(reason);
    }
}
