package io.etcdagent.daemon.operation;

import io.etcdagent.daemon.cluster.assessment.AssessmentSource;
import io.etcdagent.daemon.cluster.coordination.Keys;
import io.etcdagent.daemon.cluster.steps.Advisor;
import io.etcdagent.daemon.etcd.client.EtcdConnections;
import io.etcdagent.daemon.etcd.client.EtcdFailover;
import io.etcdagent.daemon.operation.member.ClusterObserver;
import io.etcdagent.daemon.operation.member.LocalEtcd;

/**
 * What all operations work with.
 *
 * @param etcd the client for the agent's current cluster, which tries the other members first
 */
public record OperationServices(
        LocalEtcd localEtcd,
        ClusterObserver observer,
        AssessmentSource assessor,
        Advisor advisor,
        EtcdConnections connections,
        EtcdFailover etcd,
        Keys keys,
        Coordination coordination,
        MemberLifecycle lifecycle,
        GateCheck gates) {}
