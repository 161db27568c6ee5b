package io.etcdagent.daemon.config;

import io.etcdagent.daemon.backup.Backups;
import io.etcdagent.daemon.checks.Check;
import io.etcdagent.daemon.coordination.Keys;
import io.etcdagent.daemon.discovery.LocalMember;
import io.etcdagent.daemon.etcd.EtcdLogin;
import io.etcdagent.daemon.etcd.TlsFiles;
import io.etcdagent.daemon.http.TlsListener;
import io.etcdagent.systemd.UnitName;
import java.net.InetSocketAddress;
import java.net.URI;
import java.nio.file.Path;
import java.time.Duration;
import java.util.Map;
import java.util.Optional;
import java.util.logging.Level;

/**
 * The agent's configuration after it was checked: no value is malformed.
 *
 * @param endpoint client URL of the local member
 * @param tls empty for plain connections
 * @param login the user that the agent logs in as at an etcd with authentication; if empty, its certificate names the
 *     user
 * @param backups how often backups are made, and where and how long they are kept
 * @param tlsListener the TLS listener; empty for none
 * @param metricsAddress loopback address that serves the metrics as plain text; empty for none
 * @param thresholds the thresholds of the health checks that are on
 * @param member what was found out about the local member; empty if nothing was
 */
public record AgentConfig(
        Path socket,
        Path stateDirectory,
        Keys keys,
        URI endpoint,
        Optional<TlsFiles> tls,
        Optional<EtcdLogin> login,
        UnitName unit,
        Duration healthInterval,
        Duration verifyTimeout,
        Duration hookTimeout,
        Backups.BackupConfig backups,
        Optional<InetSocketAddress> metricsAddress,
        Level logLevel,
        Optional<TlsListener.Settings> tlsListener,
        Map<Check, Double> thresholds,
        Optional<LocalMember> member) {}
