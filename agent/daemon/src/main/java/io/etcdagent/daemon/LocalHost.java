package io.etcdagent.daemon;

import io.etcdagent.daemon.decision.nextstart.Preflight;
import io.etcdagent.daemon.etcd.client.EtcdConnections;
import io.etcdagent.daemon.host.systemd.BootIdSource;
import io.etcdagent.daemon.host.systemd.EtcdUnit;
import io.etcdagent.daemon.host.systemd.Hooks;
import io.etcdagent.daemon.host.time.Time;
import io.etcdagent.daemon.observation.cluster.NodeIdentity;
import io.etcdagent.daemon.operation.rollout.ClusterKey;
import java.util.concurrent.ExecutorService;

/**
 * The interfaces through which {@link AgentCore} reaches the host and the network. The simulation replaces all of them.
 *
 * @param probeExecutor runs the parallel requests of a health check
 */
public record LocalHost(
        NodeIdentity identity,
        EtcdUnit unit,
        Hooks hooks,
        ClusterKey.Source clusterKey,
        Preflight preflight,
        BootIdSource bootIdSource,
        EtcdConnections connections,
        ExecutorService probeExecutor,
        Time time) {}
