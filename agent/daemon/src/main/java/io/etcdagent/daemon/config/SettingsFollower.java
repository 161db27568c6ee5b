package io.etcdagent.daemon.config;

import io.etcdagent.daemon.cluster.view.ClusterView;
import io.etcdagent.daemon.etcd.settings.SettingsSource;
import io.etcdagent.daemon.etcd.tls.TlsFiles;
import io.etcdagent.daemon.host.systemd.EtcdUnit;
import io.etcdagent.daemon.host.systemd.UnitException;
import io.etcdagent.daemon.host.systemd.UnitState;
import java.net.URI;
import java.util.List;
import java.util.Optional;
import java.util.function.Supplier;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/** Keeps the agent's endpoint and TLS files in step with etcd's settings. Thread-safe. */
public final class SettingsFollower {

    private static final Logger log = LoggerFactory.getLogger(SettingsFollower.class);

    private final ConfigTracker config;
    private final SettingsSource settings;
    private final EtcdUnit unit;
    private final Supplier<ClusterView> latestView;

    public SettingsFollower(
            ConfigTracker config, SettingsSource settings, EtcdUnit unit, Supplier<ClusterView> latestView) {
        this.config = config;
        this.settings = settings;
        this.unit = unit;
        this.latestView = latestView;
    }

    /** Rereads etcd's settings if they may have changed. */
    void onUnitState(UnitState state, boolean onDemand) {
        updateConfig(state, onDemand);
        // Files that no etcd runs with are untried, so they replace only those with which the agent is shut out.
        if (state.mainPid() != 0 || latestView.get().isMajorityFailingTls()) {
            adoptTls();
        }
    }

    /** Rereads etcd's settings for an operation, which may start etcd with them. */
    void refresh() {
        try {
            updateConfig(unit.state(), true);
        } catch (UnitException e) {
            // The operation's gates report this error.
            log.debug("Cannot read the state of {}: {}", unit.name(), e.getMessage());
        }
        adoptTls();
    }

    boolean hasMemberChanged() {
        return config.hasMemberChanged();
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
}
