package io.etcdagent.daemon.operation;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertTrue;

import io.etcdagent.daemon.etcd.client.EtcdConnection;
import io.etcdagent.daemon.etcd.client.EtcdConnections;
import io.etcdagent.daemon.host.systemd.UnitState.ActiveState;
import io.etcdagent.daemon.host.time.SystemTime;
import io.etcdagent.daemon.operation.engine.EngineFixture;
import io.etcdagent.daemon.operation.engine.EngineFixture.InMemoryOperationStore;
import io.etcdagent.daemon.operation.engine.TestEngine;
import io.etcdagent.daemon.operation.preflight.PreflightFinding;
import io.etcdagent.daemon.testing.ClusterFixture;
import io.etcdagent.daemon.testing.FakeUnit;
import io.etcdagent.daemon.testing.Observations;
import io.etcdagent.protocol.NextStep;
import io.etcdagent.protocol.OperationKind;
import io.etcdagent.protocol.OperationState;
import io.etcdagent.protocol.Phase;
import java.net.URI;
import java.time.Duration;
import java.util.List;
import org.junit.jupiter.api.Test;

class ResumableOperationTest {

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
    void undoAndRestart_afterStop_startsEtcdAndReportsNoChange() {
        OperationResult result = undoRefusedRebuild();

        assertEquals(OperationState.REFUSED, result.state());
        assertEquals(1, startCount);
        assertTrue(result.notice().summary().endsWith(OperationKind.REBUILD.noChangeMessage()), result.message());
    }

    @Test
    void undoAndRestart_unsafeStart_reportsThatEtcdStaysDown() {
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
        Operation rebuild = engine.newOperation(EngineFixture.checkpoint(OperationKind.REBUILD, Phase.STOP, null));
        return ((ResumableOperation) rebuild).undoAndRestart(OperationAbortedException.refused(List.of()));
    }

    private static final class UnusedConnections implements EtcdConnections {

        @Override
        public EtcdConnection get(URI endpoint) {
            throw new UnsupportedOperationException();
        }

        @Override
        public void close() {}
    }
}
