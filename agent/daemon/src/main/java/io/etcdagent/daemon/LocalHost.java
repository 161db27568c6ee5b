package io.etcdagent.daemon;

import io.etcdagent.daemon.cluster.NodeIdentity;
import io.etcdagent.daemon.cluster.UnitHistory;
import io.etcdagent.daemon.etcd.EtcdConnections;
import io.etcdagent.daemon.preflight.Preflight;
import io.etcdagent.daemon.rollout.ClusterKey;
import io.etcdagent.daemon.time.Time;
import io.etcdagent.daemon.unit.EtcdUnit;
import io.etcdagent.daemon.unit.Hooks;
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
        UnitHistory.BootIdSource bootIdSource,
        EtcdConnections connections,
        ExecutorService probeExecutor,
        Time time) {}
