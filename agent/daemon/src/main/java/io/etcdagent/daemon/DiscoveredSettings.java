package io.etcdagent.daemon;

import io.etcdagent.daemon.config.ConfigTracker;
import io.etcdagent.daemon.etcd.model.Quota;
import io.etcdagent.daemon.etcd.settings.LocalMember;
import io.etcdagent.daemon.etcd.settings.NextStart;
import io.etcdagent.daemon.etcd.settings.SettingsSource;
import io.etcdagent.daemon.host.systemd.UnitException;
import java.net.URI;
import java.util.Optional;

/** etcd's settings as the agent discovers them on its platform. */
record DiscoveredSettings(ConfigTracker tracker, Platform platform) implements SettingsSource {

    @Override
    public Optional<LocalMember> current() {
        return tracker.current().member();
    }

    @Override
    public Optional<LocalMember> discover() {
        return platform.discover(tracker.initial().deployment()).member().or(tracker.initial()::member);
    }

    @Override
    public URI endpoint() {
        return tracker.current().endpoint();
    }

    @Override
    public NextStart readNextStart() throws UnitException {
        return platform.readNextStart(tracker.initial().deployment());
    }

    @Override
    public Quota discoverQuota() {
        return platform.discover(tracker.initial().deployment())
                .member()
                .map(LocalMember::quota)
                .orElse(Quota.UNKNOWN);
    }
}
