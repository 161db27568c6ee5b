package io.etcdagent.daemon.space;

import io.etcdagent.daemon.operation.gates.GateResult;
import io.etcdagent.protocol.GateId;
import io.etcdagent.protocol.GateView;
import io.etcdagent.protocol.GateView.RetryOption;
import java.util.Optional;
import java.util.Set;

/** Checks that a member is sending no snapshot. A defragmentation would block all requests until the transfer ends. */
final class SnapshotGate {
    private SnapshotGate() {}

    public static GateView check(Optional<Boolean> sending, Set<GateId> overrides) {
        GateResult result = GateResult.pass("The member is not sending a snapshot.");
        if (sending.isEmpty()) {
            result = GateResult.fail("Cannot read etcd's metrics, which show whether it is sending a snapshot.")
                    .withRetry(RetryOption.override(GateId.NO_SNAPSHOT));
        } else if (sending.get()) {
            result = GateResult.fail("The member is sending a snapshot.", "Retry when the transfer has ended.");
        }
        return result.toView(GateId.NO_SNAPSHOT, false, overrides);
    }
}
