package io.etcdagent.daemon.operation.replace;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertTrue;

import io.etcdagent.daemon.decision.nextstart.PreflightFinding;
import io.etcdagent.daemon.etcd.client.EtcdConnection;
import io.etcdagent.daemon.etcd.client.EtcdConnections;
import io.etcdagent.daemon.etcd.coordination.DisruptionRecord.StoredDisruption;
import io.etcdagent.daemon.host.systemd.ProcessLauncher;
import io.etcdagent.daemon.host.systemd.UnitState.ActiveState;
import io.etcdagent.daemon.host.time.SystemTime;
import io.etcdagent.daemon.operation.EngineFixture;
import io.etcdagent.daemon.operation.EngineFixture.InMemoryOperationStore;
import io.etcdagent.daemon.operation.Operation;
import io.etcdagent.daemon.operation.OperationAbortedException;
import io.etcdagent.daemon.operation.OperationCheckpoint;
import io.etcdagent.daemon.operation.OperationGates;
import io.etcdagent.daemon.operation.OperationResult;
import io.etcdagent.daemon.operation.OperationRun;
import io.etcdagent.daemon.operation.PendingWork;
import io.etcdagent.daemon.operation.TestEngine;
import io.etcdagent.daemon.testing.ClusterFixture;
import io.etcdagent.daemon.testing.FakeUnit;
import io.etcdagent.daemon.testing.Observations;
import io.etcdagent.protocol.GateId;
import io.etcdagent.protocol.NextStep;
import io.etcdagent.protocol.OperationKind;
import io.etcdagent.protocol.OperationState;
import io.etcdagent.protocol.Phase;
import java.net.URI;
import java.nio.file.Path;
import java.time.Duration;
import java.util.List;
import java.util.Optional;
import java.util.Set;
import org.junit.jupiter.api.Test;

class ReplacementProcedureTest {

    private int startCount;
    private final FakeUnit unit = new FakeUnit(() -> FakeUnit.state(ActiveState.INACTIVE, "1")) {
        @Override
        public void start() {
            startCount++;
        }
    };
    private final TestEngine engine = new EngineFixture(
                    new UnusedConnections(), Observations.endpoint(2), Duration.ofSeconds(1))
            .newEngine(unit, () -> ClusterFixture.of(3).observation(), new InMemoryOperationStore(), new SystemTime());

    @Test
    void undo_afterStop_startsEtcdAndReportsNoChange() {
        OperationResult result = undoRefusedRebuild();

        assertEquals(OperationState.REFUSED, result.state());
        assertEquals(1, startCount);
        assertTrue(result.notice().summary().endsWith(OperationKind.REBUILD.noChangeMessage()), result.message());
    }

    @Test
    void undo_unsafeStart_reportsThatEtcdStaysDown() {
        unit.setPreflight(PreflightFinding.Kind.NO_DATA);

        OperationResult result = undoRefusedRebuild();

        assertEquals(OperationState.FAILED, result.state());
        assertEquals(0, startCount);
        assertFalse(result.message().contains(OperationKind.REBUILD.noChangeMessage()), result.message());
        assertEquals(
                List.of("etcd-agentctl start"),
                result.notice().next().stream().map(NextStep::command).toList());
    }

    private OperationResult undoRefusedRebuild() {
        OperationRun run = engine.newRun(EngineFixture.checkpoint(OperationKind.REBUILD, Phase.STOP, null, null));
        return new StubProcedure(engine).undo(run, OperationAbortedException.refused(List.of()));
    }

    private static final class UnusedConnections implements EtcdConnections {

        @Override
        public EtcdConnection get(URI endpoint) {
            throw new UnsupportedOperationException();
        }

        @Override
        public void close() {}
    }

    private static final class StubProcedure extends ReplacementProcedure {

        StubProcedure(TestEngine engine) {
            super(
                    engine.localEtcd(),
                    engine.coordination(),
                    engine.lifecycle(),
                    new RestoredData(Optional.empty(), Path.of("/nonexistent"), List.of(), new ProcessLauncher()),
                    Optional::empty);
        }

        @Override
        public OperationKind kind() {
            return OperationKind.REBUILD;
        }

        @Override
        Optional<StoredDisruption> readOwnedRecord(String operationId) {
            return Optional.empty();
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
            throw new UnsupportedOperationException();
        }

        @Override
        public Optional<PendingWork> resumeBlocker(OperationCheckpoint checkpoint) {
            return Optional.empty();
        }
    }
}
