package io.etcdagent.daemon.operation.engine;

import io.etcdagent.daemon.OperationCatalog;
import io.etcdagent.daemon.cluster.assessment.AssessmentSource;
import io.etcdagent.daemon.cluster.assessment.DataInspector;
import io.etcdagent.daemon.cluster.assessment.LocalNode;
import io.etcdagent.daemon.cluster.coordination.DisruptionRecord;
import io.etcdagent.daemon.cluster.coordination.Keys;
import io.etcdagent.daemon.cluster.coordination.RestartLock;
import io.etcdagent.daemon.cluster.probe.OtherClusterDetector;
import io.etcdagent.daemon.cluster.rollback.RollbackDetector;
import io.etcdagent.daemon.cluster.steps.EtcdctlCommand;
import io.etcdagent.daemon.cluster.view.ConfiguredMember;
import io.etcdagent.daemon.etcd.client.EtcdConnections;
import io.etcdagent.daemon.etcd.client.EtcdFailover;
import io.etcdagent.daemon.etcd.client.Transaction;
import io.etcdagent.daemon.etcd.grpc.Credentials;
import io.etcdagent.daemon.etcd.model.Quota;
import io.etcdagent.daemon.etcd.net.Network;
import io.etcdagent.daemon.health.diagnosis.EvidenceFixture;
import io.etcdagent.daemon.host.files.DataDirectory;
import io.etcdagent.daemon.host.systemd.EtcdTool;
import io.etcdagent.daemon.host.systemd.EtcdUnit;
import io.etcdagent.daemon.host.systemd.ProcessLauncher;
import io.etcdagent.daemon.host.systemd.UnitException;
import io.etcdagent.daemon.host.time.Heartbeat;
import io.etcdagent.daemon.host.time.Time;
import io.etcdagent.daemon.inspect.ReadBudget;
import io.etcdagent.daemon.operation.Coordination;
import io.etcdagent.daemon.operation.GateCheck;
import io.etcdagent.daemon.operation.MaintenanceOwners;
import io.etcdagent.daemon.operation.MemberLifecycle;
import io.etcdagent.daemon.operation.Operation;
import io.etcdagent.daemon.operation.OperationEvents;
import io.etcdagent.daemon.operation.OperationRun;
import io.etcdagent.daemon.operation.OperationServices;
import io.etcdagent.daemon.operation.RebuildParticipant;
import io.etcdagent.daemon.operation.ResumableOperation;
import io.etcdagent.daemon.operation.comparison.DependentServices;
import io.etcdagent.daemon.operation.comparison.FixedMeter;
import io.etcdagent.daemon.operation.comparison.Measurement;
import io.etcdagent.daemon.operation.comparison.ResultCheck;
import io.etcdagent.daemon.operation.member.ClusterObserver;
import io.etcdagent.daemon.operation.member.ConnectionDrain;
import io.etcdagent.daemon.operation.member.LocalEtcd;
import io.etcdagent.daemon.operation.preflight.PendingRestart;
import io.etcdagent.daemon.operation.preflight.PreflightReport;
import io.etcdagent.daemon.operation.state.OperationCheckpoint;
import io.etcdagent.daemon.operation.state.OperationStore;
import io.etcdagent.daemon.recover.MemberData;
import io.etcdagent.daemon.recover.PeerCheck;
import io.etcdagent.daemon.recover.ReplacementServices;
import io.etcdagent.daemon.restart.UpgradeCheck;
import io.etcdagent.daemon.restore.RebuildSources;
import io.etcdagent.daemon.restore.RestoreServices;
import io.etcdagent.daemon.restore.RestoredData;
import io.etcdagent.daemon.restore.Uploads;
import io.etcdagent.daemon.space.OfflineDefragmenter;
import io.etcdagent.daemon.space.StorageLimits;
import io.etcdagent.daemon.testing.ClusterFixture;
import io.etcdagent.daemon.testing.FakeStagingEtcd;
import io.etcdagent.daemon.testing.FakeUnit;
import java.nio.file.Path;
import java.time.Duration;
import java.util.List;
import java.util.Optional;
import java.util.OptionalLong;
import org.jspecify.annotations.Nullable;

/** An operation engine that uses a test's unit, observer and store. By default, there is no data directory. */
public final class TestEngine {

    private static final Duration TIMEOUT = Duration.ofMinutes(1);

    private static final EtcdTool NO_TOOL = new EtcdTool(List.of(), new ProcessLauncher());

    private static final AssessmentSource ASSESSOR =
            observation -> EvidenceFixture.of(3).assess();

    private final EtcdFailover etcd;
    private final EtcdConnections connections;
    private final ClusterObserver observer;
    private final Time time;
    private final LocalEtcd localEtcd;
    private final Coordination coordination;
    private final MemberLifecycle lifecycle;
    private @Nullable ConfiguredMember configuredMember;
    private Optional<DataDirectory> dataDirectory = Optional.empty();

    TestEngine(EngineFixture fixture, EtcdUnit unit, ClusterObserver observer, OperationStore store, Time time) {
        this.etcd = fixture.etcd();
        this.connections = fixture.connections();
        this.observer = observer;
        this.time = time;
        this.localEtcd = new LocalEtcd(
                unit,
                connections,
                fixture::endpoint,
                List::of,
                urls -> EtcdctlCommand.of(urls, Optional.empty()),
                () -> unit instanceof FakeUnit fakeUnit ? fakeUnit.preflight() : PreflightReport.PASSED,
                procedure -> List.of(),
                () -> PendingRestart.NONE,
                () -> Optional.ofNullable(configuredMember),
                () -> Optional.of(EngineFixture.NODE),
                () -> ClusterFixture.of(3).cluster(),
                Optional.empty(),
                EngineFixture.NODE.host());
        this.coordination = new Coordination(
                new RestartLock(
                        etcd,
                        EngineFixture.KEYS,
                        time,
                        Duration.ofSeconds(30),
                        fixture.callTimeout(),
                        () -> new RestartLock.Listener() {}),
                new DisruptionRecord(etcd, EngineFixture.KEYS, fixture.callTimeout()),
                store);
        this.lifecycle = new MemberLifecycle(
                localEtcd,
                observer,
                ASSESSOR,
                connections,
                view -> List.of(),
                new ConnectionDrain.Target(List::of, Transaction.begin()),
                coordination,
                TIMEOUT,
                time);
    }

    public TestEngine withConfiguredMember(ConfiguredMember member) {
        configuredMember = member;
        return this;
    }

    TestEngine withDataDirectory(Path directory) {
        dataDirectory = Optional.of(new DataDirectory(directory, Optional.empty()));
        return this;
    }

    public LocalEtcd localEtcd() {
        return localEtcd;
    }

    public ClusterObserver observer() {
        return observer;
    }

    public EtcdConnections connections() {
        return connections;
    }

    public Coordination coordination() {
        return coordination;
    }

    public MemberLifecycle lifecycle() {
        return lifecycle;
    }

    DisruptionRecord disruptionRecord() {
        return coordination.record();
    }

    public OperationServices services() {
        EtcdFailover client = new EtcdFailover(() -> List.of(localEtcd.connection()), TIMEOUT, System::nanoTime);
        GateCheck gates = new GateCheck(localEtcd, observer, ASSESSOR, coordination);
        return new OperationServices(
                localEtcd,
                observer,
                ASSESSOR,
                (intent, endedOperation) -> List.of(),
                connections,
                client,
                EngineFixture.KEYS,
                coordination,
                lifecycle,
                gates,
                new MaintenanceOwners(time));
    }

    public OperationCatalog newCatalog() {
        Keys keys = EngineFixture.KEYS;
        OtherClusterDetector otherClusters = new OtherClusterDetector(
                connections,
                List.of(),
                observer::observeCluster,
                members -> {},
                members -> observer.observeCluster(),
                time);
        MemberData memberData = new MemberData(dataDirectory);
        RebuildSources sources = new RebuildSources(Optional.empty(), Path.of("/nonexistent"), NO_TOOL);
        RestoredData restoredData = new RestoredData(sources, Path.of("/nonexistent"), NO_TOOL);
        StorageLimits storage = new StorageLimits(
                () -> Quota.UNKNOWN,
                () -> OptionalLong.of(Long.MAX_VALUE),
                member -> OptionalLong.empty(),
                endpoint -> Optional.of(false),
                new ReadBudget());
        RollbackDetector rollbacks = new RollbackDetector(
                Path.of("/nonexistent"),
                localEtcd.unit(),
                Optional::empty,
                connections,
                keys.highWaterMarks(),
                localEtcd.host(),
                time);
        ReplacementServices replacement = new ReplacementServices(
                memberData,
                FakeStagingEtcd.UNAVAILABLE,
                new RebuildParticipant(Optional.empty()),
                new Credentials(Optional.empty(), Optional::empty, keys.prefix()),
                new DataInspector(Optional::empty, connections, keys, rollbacks::highWaterMark),
                new PeerCheck(Optional::empty, new Network(), time),
                cluster -> localEtcd.runPreflight(),
                otherClusters,
                rollbacks,
                Optional::empty,
                cluster -> coordination.record());
        return new OperationCatalog(
                services(),
                new UpgradeCheck(
                        () -> {
                            throw new UnitException("There is no unit file");
                        },
                        Optional::empty,
                        time),
                () -> false,
                replacement,
                new RestoreServices(replacement, sources, restoredData, new Uploads(Path.of("/nonexistent"), time)),
                storage,
                new OfflineDefragmenter(services(), NO_TOOL));
    }

    Operations newOperations(Path historyDirectory) {
        return new Operations(
                services(),
                newCatalog()::specOf,
                () -> EngineFixture.BOOT_ID,
                new ResultCheck(
                        new FixedMeter(Measurement.UNKNOWN),
                        new DependentServices(
                                localEtcd.unit(), historyDirectory.resolve("dependents"), Duration.ZERO, time),
                        localEtcd.spelling(),
                        historyDirectory.resolve("before"),
                        time),
                new OperationHistory(historyDirectory, new NoIncidents(), time),
                kind -> event -> {},
                time);
    }

    DisruptionUnlocker newUnlocker(Operations operations) {
        return new DisruptionUnlocker(
                localEtcd, observer, coordination.record(), lifecycle.starter(), operations, time);
    }

    CrashRecovery newCrashRecovery() {
        return new CrashRecovery(
                services(),
                checkpoint -> ((ResumableOperation) newOperation(checkpoint)).cleanUp(),
                () -> EngineFixture.BOOT_ID,
                new Heartbeat(time::nanos),
                () -> false,
                time);
    }

    /** Returns the operation that continues from the checkpoint. */
    public Operation newOperation(OperationCheckpoint checkpoint) {
        return newCatalog().specOf(checkpoint.kind()).factory().apply(newRun(checkpoint));
    }

    /** Returns a run that continues from the checkpoint. */
    public OperationRun newRun(OperationCheckpoint checkpoint) {
        return newRun(checkpoint, new Heartbeat(time::nanos));
    }

    public OperationRun newRun(OperationCheckpoint checkpoint, Heartbeat heartbeat) {
        LocalNode node = EngineFixture.NODE;
        OperationEvents events = new OperationEvents(checkpoint, node.memberName(), heartbeat, time);
        return new OperationRun(
                checkpoint,
                EngineFixture.request(checkpoint.kind()),
                Duration.ZERO,
                node,
                events,
                localEtcd.unit(),
                coordination,
                time);
    }
}
