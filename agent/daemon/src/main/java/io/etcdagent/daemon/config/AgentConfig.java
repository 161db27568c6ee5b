package io.etcdagent.daemon.config;

import io.etcdagent.daemon.api.http.TlsListener;
import io.etcdagent.daemon.backup.Backups;
import io.etcdagent.daemon.cluster.coordination.Keys;
import io.etcdagent.daemon.etcd.grpc.Credentials;
import io.etcdagent.daemon.etcd.grpc.EtcdLogin;
import io.etcdagent.daemon.etcd.settings.Deployment;
import io.etcdagent.daemon.etcd.settings.LocalMember;
import io.etcdagent.daemon.etcd.tls.ClientTls;
import io.etcdagent.daemon.etcd.tls.TlsFiles;
import io.etcdagent.daemon.health.resources.Check;
import java.net.InetSocketAddress;
import java.net.URI;
import java.nio.file.Path;
import java.time.Duration;
import java.util.Map;
import java.util.Optional;
import java.util.logging.Level;

/**
 * The validated configuration of the agent.
 *
 * @param endpoint the client URL of the local member
 * @param tls empty for plaintext connections
 * @param login the credentials for etcd authentication; if empty, the common name of the client certificate is the user
 * @param metricsAddress the address that serves metrics without TLS, if any
 * @param thresholds the thresholds of the enabled health checks
 * @param member the discovered configuration of the local member, if any
 */
public record AgentConfig(
        Path socket,
        Path stateDirectory,
        Keys keys,
        URI endpoint,
        Optional<TlsFiles> tls,
        Optional<EtcdLogin> login,
        Deployment deployment,
        Duration healthInterval,
        Duration verifyTimeout,

        Backups.BackupConfig backups,

        Optional<InetSocketAddress> metricsAddress,
        Level logLevel,
        Optional<TlsListener.Settings> tlsListener,
        Map<Check, Double> thresholds,
        Optional<LocalMember> member) {
    /** Returns the agent's identity in etcd. */
    public Credentials credentials(ClientTls clientTls) {
        return new Credentials(login, clientTls::certificate, keys.prefix());
    }
}
