package io.etcdagent.daemon.operation;

import io.etcdagent.daemon.cluster.HealthObservation;
import io.etcdagent.daemon.cluster.OtherClusters;
import io.etcdagent.daemon.cluster.RollbackDetector.HighWater;
import io.etcdagent.daemon.coordination.DisruptionRecord;
import io.etcdagent.daemon.coordination.DisruptionRecord.Disruption;
import io.etcdagent.daemon.coordination.Keys;
import io.etcdagent.daemon.coordination.RestartLock;
import io.etcdagent.daemon.coordination.VersionedJson;
import io.etcdagent.daemon.etcd.EtcdConnections;
import io.etcdagent.daemon.etcd.EtcdException;
import io.etcdagent.daemon.etcd.EtcdFailover;
import io.etcdagent.daemon.etcd.Transaction;
import io.etcdagent.daemon.gates.ConfiguredMember;
import io.etcdagent.daemon.operation.maintenance.DefragmentProcedure;
import io.etcdagent.daemon.operation.maintenance.NospaceProcedure;
import io.etcdagent.daemon.operation.maintenance.StorageLimits;
import io.etcdagent.daemon.operation.replace.MemberData;
import io.etcdagent.daemon.operation.replace.RebuildProcedure;
import io.etcdagent.daemon.operation.replace.RecoverProcedure;
import io.etcdagent.daemon.operation.replace.RestoredData;
import io.etcdagent.daemon.preflight.PreflightReport;
import io.etcdagent.daemon.testing.ClusterFixture;
import io.etcdagent.daemon.testing.FakeHooks;
import io.etcdagent.daemon.testing.FakeUnit;
import io.etcdagent.daemon.time.Heartbeat;
import io.etcdagent.daemon.time.Time;
import io.etcdagent.daemon.unit.EtcdUnit;
import io.etcdagent.daemon.unit.Hooks;
import io.etcdagent.protocol.DiagnosisReport;
import io.etcdagent.protocol.OperationKind;
import io.etcdagent.protocol.OperationRequest;
import io.etcdagent.protocol.Phase;
import java.io.IOException;
import java.net.URI;
import java.nio.file.Path;
import java.time.Duration;
import java.util.List;
import java.util.Optional;
import java.util.OptionalLong;
import java.util.function.Supplier;
import org.jspecify.annotations.Nullable;

/**
 * The dependencies of an operation in a test that has its own unit, looks and journal: lock and record are in a real
 * etcd, there are no steps, and nothing is known that a recovery needs.
 *
 * @param call the timeout of a call to etcd
 */
public record EngineFixture(EtcdConnections connections, URI endpoint, Duration call) {

    static final Keys KEYS = new Keys("/beside-one-member");

    /** The node of the member. */
    public static final LocalNode NODE = new LocalNode(ClusterFixture.CLUSTER_ID, ClusterFixture.id(1), "m1", "host1");

    private static final String BEGAN = "2026-11-23T03:00:00Z";

    private static final Duration LONG = Duration.ofMinutes(1);

    /** A request without a settle time. */
    static OperationRequest request(OperationKind kind) {
        return OperationRequest.of(kind).withReason("a test").withSettleSeconds(0.0);
    }

    /** The entry of an operation that has not begun. */
    static OperationCheckpoint newCheckpoint(String operation, OperationRequest request) {
        return OperationCheckpoint.of(operation, request, "nobody", NODE, Optional.of("this boot"), BEGAN);
    }

    /** The journal entry that an agent leaves if it dies in this phase of operation op-1. */
    public static OperationCheckpoint checkpoint(
            OperationKind kind, Phase phase, @Nullable String invocation, @Nullable String step) {
        return checkpoint(kind, phase, invocation, step, "this boot");
    }

    public static OperationCheckpoint checkpoint(
            OperationKind kind, Phase phase, @Nullable String invocation, @Nullable String step, String boot) {
        return OperationCheckpoint.of("op-1", request(kind).withHook(step), "nobody", NODE, Optional.of(boot), BEGAN)
                .withPhase(phase)
                .withPreviousInvocationId(Optional.ofNullable(invocation));
    }

    EtcdFailover etcd() {
        return new EtcdFailover(() -> List.of(connections.get(endpoint)), call, System::nanoTime);
    }

    /** Writes the record that an agent leaves if it dies in this phase of operation op-1. */
    void writeRecord(OperationKind kind, Phase phase) throws EtcdException {
        Disruption disruption = new Disruption(
                "op-1",
                kind,
                NODE.cluster().hex(),
                NODE.member().hex(),
                NODE.memberName(),
                NODE.host(),
                phase,
                "a test",
                "nobody",
                BEGAN);
        etcd().commit(Transaction.begin().put(KEYS.disruption(), VersionedJson.write(disruption)), call);
    }

    void removeRecord() throws EtcdException {
        etcd().commit(Transaction.begin().delete(KEYS.disruption()), call);
    }

    boolean hasRecord() throws EtcdException {
        return etcd().get(KEYS.disruption(), call).isPresent();
    }

    public Dependencies with(EtcdUnit unit, Supplier<HealthObservation> look, OperationStore journal, Time time) {
        return with(unit, new FakeHooks(), look, journal, time);
    }

    public Dependencies with(
            EtcdUnit unit, Hooks steps, Supplier<HealthObservation> look, OperationStore journal, Time time) {
        return with(unit, steps, look, journal, time, Optional.empty());
    }

    /** @param configured the member according to etcd's settings; empty if they are not known */
    public Dependencies with(
            EtcdUnit unit,
            Hooks steps,
            Supplier<HealthObservation> look,
            OperationStore journal,
            Time time,
            Optional<ConfiguredMember> configured) {
        EtcdFailover etcd = etcd();
        return new Dependencies(
                unit,
                () -> unit instanceof FakeUnit test ? test.preflight() : PreflightReport.PASSED,
                steps,
                () -> "this boot",
                look,
                new RestartLock(etcd, KEYS, time, Duration.ofSeconds(30), call),
                new DisruptionRecord(etcd, KEYS, call),
                journal,
                connections,
                endpoint,
                () -> configured,
                () -> Optional.of(NODE),
                EngineFixture::noDiagnosis,
                LONG,
                LONG,
                time);
    }

    /** Returns all procedures, on a host without a data directory. */
    static Procedures procedures(Dependencies dependencies) {
        Time time = dependencies.time();
        EtcdFailover etcd = new EtcdFailover(() -> List.of(dependencies.localMember()), LONG, System::nanoTime);
        OtherClusters otherClusters = new OtherClusters(
                dependencies.connections(),
                List.of(),
                dependencies::cluster,
                members -> {},
                dependencies.freshLook(),
                time);
        Supplier<Optional<LocalNode>> configuredNode = Optional::empty;
        MemberData memberData = new MemberData(Optional.empty(), Path.of("/nowhere"), time);
        RestoredData restoredData = new RestoredData(Optional.empty(), Path.of("/nowhere"), List.of());
        StorageLimits storage = new StorageLimits(
                OptionalLong::empty, () -> OptionalLong.of(Long.MAX_VALUE), member -> OptionalLong.empty());
        return new Procedures(
                dependencies,
                List.of(
                        new RecoverProcedure(
                                dependencies, etcd, memberData, restoredData, otherClusters, configuredNode, KEYS),
                        new RebuildProcedure(
                                dependencies,
                                restoredData,
                                otherClusters,
                                configuredNode,
                                clusterId -> HighWater.NONE,
                                KEYS),
                        new DefragmentProcedure(dependencies, storage),
                        new NospaceProcedure(dependencies, etcd, storage, KEYS)));
    }

    /** Returns a run that continues from the checkpoint. */
    public static OperationRun resume(OperationCheckpoint checkpoint, Dependencies dependencies) {
        Time time = dependencies.time();
        OperationEvents events = new OperationEvents(checkpoint, NODE.memberName(), new Heartbeat(time::nanos), time);
        return new OperationRun(checkpoint, request(checkpoint.kind()), Duration.ZERO, NODE, events, dependencies);
    }

    private static DiagnosisReport noDiagnosis(HealthObservation check) {
        throw new AssertionError("nothing is diagnosed in this test: " + check);
    }

    /** A journal on a disk that outlives the agents of a test. */
    public static final class InMemoryOperationStore implements OperationStore {

        volatile Optional<OperationCheckpoint> checkpoint = Optional.empty();
        volatile boolean full;

        public static InMemoryOperationStore with(OperationCheckpoint left) {
            InMemoryOperationStore journal = new InMemoryOperationStore();
            journal.checkpoint = Optional.of(left);
            return journal;
        }

        @Override
        public Optional<OperationCheckpoint> read() {
            return checkpoint;
        }

        @Override
        public void write(OperationCheckpoint written) throws OperationStoreException {
            if (full) {
                throw new OperationStoreException("the disk is full", new IOException("a test"));
            }
            checkpoint = Optional.of(written);
        }
    }
}
