package io.etcdagent.daemon.operation.maintenance;

import io.etcdagent.daemon.decision.assessment.LocalNode;
import io.etcdagent.daemon.etcd.client.EtcdConnections;
import io.etcdagent.daemon.etcd.client.EtcdFailover;
import io.etcdagent.daemon.etcd.coordination.Keys;
import io.etcdagent.daemon.etcd.coordination.RestartLock;
import io.etcdagent.daemon.operation.ClusterObserver;
import io.etcdagent.daemon.operation.GateCheck;
import io.etcdagent.daemon.operation.LocalEtcd;
import io.etcdagent.daemon.operation.Operation;
import io.etcdagent.daemon.operation.OperationGates;
import io.etcdagent.daemon.operation.OperationRun;
import io.etcdagent.daemon.operation.Procedure;
import io.etcdagent.protocol.GateId;
import io.etcdagent.protocol.OperationKind;
import java.time.Duration;
import java.util.Optional;
import java.util.Set;

/** The {@link Procedure} that creates a {@link ClearAlarmOperation} for each request. */
public final class NospaceProcedure implements Procedure {

    private final LocalEtcd localEtcd;
    private final ClusterObserver observer;
    private final EtcdConnections connections;
    private final RestartLock lock;
    private final GateCheck stopGates;
    private final Duration verifyTimeout;
    private final EtcdFailover etcd;
    private final StorageLimits storage;
    private final String probeKey;

    public NospaceProcedure(
            LocalEtcd localEtcd,
            ClusterObserver observer,
            EtcdConnections connections,
            RestartLock lock,
            GateCheck stopGates,
            Duration verifyTimeout,
            EtcdFailover etcd,
            StorageLimits storage,
            Keys keys) {
        this.localEtcd = localEtcd;
        this.observer = observer;
        this.connections = connections;
        this.lock = lock;
        this.stopGates = stopGates;
        this.verifyTimeout = verifyTimeout;
        this.etcd = etcd;
        this.storage = storage;
        this.probeKey = keys.spaceCheck();
    }

    @Override
    public OperationKind kind() {
        return OperationKind.CLEAR_ALARM;
    }

    @Override
    public Optional<LocalNode> localNode() {
        return localEtcd.node();
    }

    @Override
    public Set<GateId> overridableGates() {
        return Set.of();
    }

    @Override
    public Optional<OperationGates> admissionGates() {
        return Optional.empty();
    }

    @Override
    public Operation create(OperationRun run) {
        return new ClearAlarmOperation(
                run, localEtcd, observer, connections, lock, stopGates, verifyTimeout, etcd, storage, probeKey);
    }
}
