package io.etcdagent.daemon.cluster;

import io.etcdagent.daemon.cluster.coordination.Keys;
import io.etcdagent.daemon.cluster.view.NodeIdentity;
import io.etcdagent.daemon.etcd.client.EtcdConnections;
import io.etcdagent.daemon.etcd.net.EtcdHttp;
import io.etcdagent.daemon.etcd.net.Network;
import io.etcdagent.daemon.etcd.settings.SettingsSource;
import io.etcdagent.daemon.etcd.tls.ClientTls;
import io.etcdagent.daemon.host.files.DataDirectory;
import io.etcdagent.daemon.host.systemd.BootIdSource;
import io.etcdagent.daemon.host.systemd.EtcdUnit;
import io.etcdagent.daemon.host.systemd.ProcessLauncher;
import io.etcdagent.daemon.host.time.Time;
import java.nio.file.Path;
import java.time.Duration;
import java.util.Optional;
import java.util.concurrent.ExecutorService;

/**
 * What every feature needs of this host. The simulation replaces all of it.
 *
 * @param probeExecutor runs the parallel requests of a health check
 * @param keys the agents' keys in etcd
 */
public record HostContext(
        NodeIdentity identity,
        EtcdUnit unit,
        SettingsSource settings,
        BootIdSource bootIdSource,
        EtcdConnections connections,
        ClientTls tls,
        Network network,
        ProcessLauncher launcher,
        ExecutorService probeExecutor,
        Path stateDirectory,
        Keys keys,
        Duration healthInterval,
        Time time) {

    public String name() {
        return identity.host();
    }

    /** Returns etcd's data directory, unless its location is uncertain, which could make the agent move the wrong files. */
    public Optional<DataDirectory> dataDirectory() {
        return settings.current()
                .filter(member -> member.settings().dataDirectory().certain())
                .map(member ->
                        new DataDirectory(member.settings().dataDirectory().value(), member.walDirectory()));
    }

    /** Returns etcd's database file according to its settings, which may be the wrong one. */
    public Optional<Path> databaseFile() {
        return settings.current().map(member -> member.settings().databaseFile());
    }

    public EtcdHttp newHttpClient() {
        return network.newHttpClient(tls, time::nanos);
    }
}
