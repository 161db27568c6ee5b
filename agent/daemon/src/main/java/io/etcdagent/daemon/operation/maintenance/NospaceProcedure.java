package io.etcdagent.daemon.operation.maintenance;

import io.etcdagent.daemon.coordination.Keys;
import io.etcdagent.daemon.etcd.EtcdFailover;
import io.etcdagent.daemon.operation.Dependencies;
import io.etcdagent.daemon.operation.LocalNode;
import io.etcdagent.daemon.operation.Operation;
import io.etcdagent.daemon.operation.OperationGates;
import io.etcdagent.daemon.operation.OperationRun;
import io.etcdagent.daemon.operation.Procedure;
import io.etcdagent.protocol.GateId;
import io.etcdagent.protocol.OperationKind;
import java.util.Optional;
import java.util.Set;
import java.util.function.Supplier;

/** Plugs {@link NospaceOperation} into the engine. */
public final class NospaceProcedure implements Procedure {

    private final Supplier<Optional<LocalNode>> node;
    private final EtcdFailover etcd;
    private final StorageLimits storage;
    private final String probeKey;

    public NospaceProcedure(Dependencies deps, EtcdFailover etcd, StorageLimits storage, Keys keys) {
        this.node = deps.node();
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
        return node.get();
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
        return new NospaceOperation(run, etcd, storage, probeKey);
    }
}
