package io.etcdagent.daemon.config;

import io.etcdagent.daemon.cluster.view.ClusterView;
import io.etcdagent.daemon.etcd.settings.SettingsSource;
import io.etcdagent.daemon.etcd.tls.TlsFiles;
import io.etcdagent.daemon.host.systemd.EtcdUnit;
import io.etcdagent.daemon.host.systemd.UnitException;
import io.etcdagent.daemon.host.systemd.UnitState;
import io.etcdagent.protocol.OperationKind;
import java.net.URI;
import java.time.Duration;
import java.util.List;
import java.util.Optional;
import java.util.concurrent.CountDownLatch;
import java.util.function.BooleanSupplier;
import java.util.function.Supplier;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Follows etcd's settings, and decides when that takes an exit, after which systemd restarts the agent. The host name and
 * the components that replace the member's data are set up only at startup. The agent never restarts during an operation.
 * Thread-safe.
 */
public final class SelfRestart {

    /** Delays the exit so that the client that triggered the restart receives its response. */
    private static final Duration EXIT_DELAY = Duration.ofMillis(500);

    private static final Logger log = LoggerFactory.getLogger(SelfRestart.class);

    private final ConfigTracker config;
    private final SettingsSource settings;
    private final EtcdUnit unit;
    private final Supplier<ClusterView> latestView;
    private final BooleanSupplier hostRenamed;
    private final BooleanSupplier canRestart;
    private final CountDownLatch requested = new CountDownLatch(1);
    private volatile @Nullable String reason;

    /**
     * Creates an instance.
     *
     * @param canRestart whether the agent runs under systemd and has no running operation
     */
    public SelfRestart(
            ConfigTracker config,
            SettingsSource settings,
            EtcdUnit unit,
            Supplier<ClusterView> latestView,
            BooleanSupplier hostRenamed,
            BooleanSupplier canRestart) {
        this.config = config;
        this.settings = settings;
        this.unit = unit;
        this.latestView = latestView;
        this.hostRenamed = hostRenamed;
        this.canRestart = canRestart;
    }

    /** Rereads etcd's settings if they may have changed. Must be called with the unit's state at each health check. */
    public void onUnitState(UnitState state, boolean onDemand) {
        updateConfig(state, onDemand);
        // Files that no etcd runs with are untried, so they replace only those with which the agent is shut out.
        if (state.mainPid() != 0 || latestView.get().isMajorityFailingTls()) {
            adoptTls();
        }
        if (hostRenamed.getAsBoolean()) {
            request("The host has a new name.");
        }
    }

    private void updateConfig(UnitState state, boolean onDemand) {
        config.update(state.mainPid(), latestView.get().localStatus().isPresent(), onDemand);
    }

    private void adoptTls() {
        List<URI> clientUrls = latestView.get().allMembers().stream()
                .flatMap(member -> member.clientUrls().stream())
                .toList();
        config.adoptTls(clientUrls, this::readNextTls);
    }

    private Optional<TlsFiles> readNextTls() {
        try {
            return settings.readNextStart().readClientFiles();
        } catch (UnitException e) {
            log.debug("Cannot read the next start of {}: {}", unit.name(), e.getMessage());
            return Optional.empty();
        }
    }

    /**
     * Requests a restart if the operation would otherwise use outdated settings.
     *
     * @return the reason, as a sentence, if the agent is about to restart
     */
    public Optional<String> checkBefore(OperationKind kind) {
        try {
            updateConfig(unit.state(), true);
        } catch (UnitException e) {
            // The operation's gates report this error.
            log.debug("Cannot read the state of {}: {}", unit.name(), e.getMessage());
        }
        boolean movesData = kind.changesLocalMember() || kind.isPartOfRebuild();
        if (movesData && config.hasMemberChanged()) {
            request("etcd's settings changed after the agent started.");
        }
        adoptTls();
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
