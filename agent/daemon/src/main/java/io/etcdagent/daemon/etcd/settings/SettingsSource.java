package io.etcdagent.daemon.etcd.settings;

import io.etcdagent.daemon.etcd.model.Quota;
import io.etcdagent.daemon.host.systemd.UnitException;
import java.net.URI;
import java.util.Optional;

/** The settings of the local etcd, which can change while the agent runs. */
public interface SettingsSource {

    /** Returns the settings that were last discovered, or empty if they are unavailable. Does not block. */
    Optional<LocalMember> current();

    /** Reads the settings anew from systemd, because those of the next start apply as soon as etcd is down. */
    Optional<LocalMember> discover();

    /** Returns the client URL of the local member. Does not block. */
    URI endpoint();

    /** Reads the command and the settings of the unit's next start. */
    NextStart readNextStart() throws UnitException;

    /** Returns the quota that etcd's next start would have. */
    Quota discoverQuota();
}
