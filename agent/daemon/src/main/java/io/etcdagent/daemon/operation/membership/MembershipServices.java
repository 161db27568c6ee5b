package io.etcdagent.daemon.operation.membership;

import io.etcdagent.daemon.etcd.client.EtcdConnections;
import io.etcdagent.daemon.etcd.client.EtcdFailover;
import io.etcdagent.daemon.operation.ClusterObserver;
import io.etcdagent.daemon.operation.Coordination;
import io.etcdagent.daemon.operation.GateCheck;
import io.etcdagent.daemon.operation.LocalEtcd;
import io.etcdagent.daemon.operation.MemberLifecycle;
import io.etcdagent.daemon.operation.MemberRemoval;

/**
 * The dependencies of the membership operations.
 *
 * @param gateCheck reads the state of the restart lock and the disruption record
 * @param etcd the cluster client, which tries the other members first
 * @param host the name of this host
 */
public record MembershipServices(
        LocalEtcd localEtcd,
        ClusterObserver observer,
        EtcdConnections connections,
        Coordination coordination,
        MemberLifecycle lifecycle,
        GateCheck gateCheck,
        MemberRemoval removal,
        EtcdFailover etcd,
        String host) {}
