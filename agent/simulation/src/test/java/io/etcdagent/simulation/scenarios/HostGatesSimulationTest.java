package io.etcdagent.simulation.scenarios;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertTrue;

import io.etcdagent.protocol.GateId;
import io.etcdagent.protocol.OperationKind;
import io.etcdagent.protocol.OperationRequest;
import io.etcdagent.protocol.OperationState;
import io.etcdagent.protocol.OperationView;
import io.etcdagent.simulation.host.SimulatedHost;
import io.etcdagent.simulation.kernel.Scheduler;
import java.util.List;
import java.util.Set;
import org.junit.jupiter.api.Test;

/** Tests that no kind of operation stops etcd without the gates of {@code GateCheck.checkHost}. */
class HostGatesSimulationTest {

    /** A release stops only an etcd that has no data and cannot start, to keep it from forming an empty cluster. */
    private static final Set<OperationKind> EXCEPTIONS = Set.of(OperationKind.RELEASE);

    @Test
    void everyKindThatStopsEtcd_isRefusedByBoundUnit() {
        Scheduler.runMany(1, scheduler -> {
            RepairFixture fixture = new RepairFixture(scheduler, 3);
            SimulatedHost host = fixture.hosts.get(0);
            host.unit().setBoundUnits(List.of("app.service"));
            host.unit().beforeStop(() -> scheduler.fail("etcd was stopped", null));

            for (OperationKind kind : OperationKind.values()) {
                if ((kind.stopsEtcd() || kind.createsNewMember()) && !EXCEPTIONS.contains(kind)) {
                    if (kind == OperationKind.JOIN) {
                        // A host that serves has nothing to join.
                        host.unit().stopManually();
                        fixture.settle();
                    }
                    assertTrue(fixture.submit(host, requestOf(kind)).isPresent(), kind::toString);
                    fixture.awaitIdle(host);

                    OperationView result = fixture.lastOperation(host);
                    assertEquals(OperationState.REFUSED, result.state(), result::toString);
                    assertTrue(
                            result.gates().stream().anyMatch(gate -> gate.is(GateId.NO_BOUND_UNITS) && !gate.passed()),
                            result::toString);
                }
            }
        });
    }

    private static OperationRequest requestOf(OperationKind kind) {
        OperationRequest request = OperationRequest.of(kind);
        return switch (kind) {
            case STOP_FOR_UPGRADE -> request.withTargetVersion("3.5.99");
            case RESTORE -> request.withBackup("missing.db");
            case STOP_FOR_REBUILD -> request.withAcceptLoss(List.of("host1"));
            case JOIN -> request.withEndpoint("http://host2:2379");
            default -> request;
        };
    }
}
