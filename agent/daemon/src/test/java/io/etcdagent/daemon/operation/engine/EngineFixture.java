package io.etcdagent.daemon.operation.engine;

import io.etcdagent.daemon.cluster.assessment.LocalNode;
import io.etcdagent.daemon.cluster.coordination.DisruptionRecord.Disruption;
import io.etcdagent.daemon.cluster.coordination.Keys;
import io.etcdagent.daemon.cluster.coordination.StoredFormat;
import io.etcdagent.daemon.cluster.coordination.VersionedJson;
import io.etcdagent.daemon.etcd.client.EtcdConnection;
import io.etcdagent.daemon.etcd.client.EtcdConnections;
import io.etcdagent.daemon.etcd.client.EtcdException;
import io.etcdagent.daemon.etcd.client.EtcdFailover;
import io.etcdagent.daemon.etcd.client.Transaction;
import io.etcdagent.daemon.etcd.model.MemberList;
import io.etcdagent.daemon.host.systemd.EtcdUnit;
import io.etcdagent.daemon.host.time.Time;
import io.etcdagent.daemon.operation.member.ClusterObserver;
import io.etcdagent.daemon.operation.state.OperationCheckpoint;
import io.etcdagent.daemon.operation.state.OperationStore;
import io.etcdagent.daemon.operation.state.OperationStoreException;
import io.etcdagent.daemon.testing.ClusterFixture;
import io.etcdagent.protocol.OperationKind;
import io.etcdagent.protocol.OperationRequest;
import io.etcdagent.protocol.Phase;
import java.io.IOException;
import java.lang.reflect.InvocationHandler;
import java.lang.reflect.InvocationTargetException;
import java.lang.reflect.Proxy;
import java.net.URI;
import java.time.Duration;
import java.util.List;
import java.util.Objects;
import java.util.Optional;
import org.jspecify.annotations.Nullable;

/**
 * Creates {@link TestEngine}s whose restart lock and disruption record are stored at the given endpoint, and provides
 * sample checkpoints and records.
 */
public record EngineFixture(EtcdConnections connections, URI endpoint, Duration callTimeout) {

    public static final LocalNode NODE = new LocalNode(ClusterFixture.CLUSTER_ID, ClusterFixture.id(1), "m1", "host1");

    static final Keys KEYS = new Keys("/engine-test");
    static final String BOOT_ID = "current-boot";
    static final String REQUESTER = "tester";

    private static final String STARTED_AT = "2026-11-23T03:00:00Z";

    /** Returns a fixture whose endpoint refuses connections. */
    public static EngineFixture unreachable(EtcdConnections connections, Duration callTimeout) {
        return new EngineFixture(connections, URI.create("http://127.0.0.1:1"), callTimeout);
    }

    /** Returns a request with a settle time of zero. */
    public static OperationRequest request(OperationKind kind) {
        return OperationRequest.of(kind).withReason("test").withSettleSeconds(0.0);
    }

    /** Returns the checkpoint of a newly accepted operation. */
    public static OperationCheckpoint newCheckpoint(String operationId, OperationRequest request) {
        return OperationCheckpoint.of(operationId, request, REQUESTER, NODE, BOOT_ID, STARTED_AT);
    }

    /** Returns the checkpoint of an agent that crashed in the given phase of operation op-1. */
    public static OperationCheckpoint checkpoint(OperationKind kind, Phase phase, @Nullable String invocationId) {
        return checkpoint(kind, phase, invocationId, BOOT_ID);
    }

    public static OperationCheckpoint checkpoint(
            OperationKind kind, Phase phase, @Nullable String invocationId, String bootId) {
        return OperationCheckpoint.of("op-1", request(kind), REQUESTER, NODE, bootId, STARTED_AT)
                .withPhase(phase)
                .withPreviousInvocationId(invocationId);
    }

    public TestEngine newEngine(EtcdUnit unit, ClusterObserver observer, OperationStore store, Time time) {
        return new TestEngine(this, unit, observer, store, time);
    }

    /** Returns a client that lists the sample members, because the record of an unlisted member is void. */
    EtcdFailover etcd() {
        MemberList members = new MemberList(NODE.cluster(), List.of(ClusterFixture.member(1, "m1", false)));
        InvocationHandler handler = (proxy, method, arguments) -> {
            try {
                return method.getName().equals("members")
                        ? members
                        : method.invoke(connections.get(endpoint), arguments);
            } catch (InvocationTargetException e) {
                throw Objects.requireNonNull(e.getCause());
            }
        };
        EtcdConnection connection = (EtcdConnection)
                Proxy.newProxyInstance(getClass().getClassLoader(), new Class<?>[] {EtcdConnection.class}, handler);
        return new EtcdFailover(() -> List.of(connection), callTimeout, System::nanoTime);
    }

    /** Writes the disruption record of an agent that crashed in the given phase of operation op-1. */
    static Disruption disruption(OperationKind kind, Phase phase) {
        return new Disruption(
                "op-1",
                kind,
                NODE.cluster().hex(),
                NODE.member().hex(),
                NODE.memberName(),
                NODE.host(),
                phase,
                "test",
                REQUESTER,
                STARTED_AT,
                null);
    }

    void writeRecord(OperationKind kind, Phase phase) throws EtcdException {
        writeRecord(VersionedJson.write(StoredFormat.DISRUPTION, disruption(kind, phase)));
    }

    void writeRecord(String json) throws EtcdException {
        etcd().commit(Transaction.begin().put(KEYS.disruption(), json), callTimeout);
    }

    void removeRecord() throws EtcdException {
        etcd().commit(Transaction.begin().delete(KEYS.disruption()), callTimeout);
    }

    boolean hasRecord() throws EtcdException {
        return etcd().get(KEYS.disruption(), callTimeout).isPresent();
    }

    /** A store that can be shared by several engines, to simulate an agent restart. */
    public static final class InMemoryOperationStore implements OperationStore {

        public volatile Optional<OperationCheckpoint> checkpoint = Optional.empty();
        volatile boolean full;

        public static InMemoryOperationStore with(OperationCheckpoint checkpoint) {
            InMemoryOperationStore store = new InMemoryOperationStore();
            store.checkpoint = Optional.of(checkpoint);
            return store;
        }

        @Override
        public Optional<OperationCheckpoint> read() {
            return checkpoint;
        }

        @Override
        public void write(OperationCheckpoint newCheckpoint) throws OperationStoreException {
            if (full) {
                throw new OperationStoreException("No space left on device", new IOException("injected failure"));
            }
            checkpoint = Optional.of(newCheckpoint);
        }
    }
}
