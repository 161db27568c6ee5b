package io.etcdagent.daemon.operation;

import io.etcdagent.daemon.cluster.coordination.RestartLock;
import io.etcdagent.protocol.GateId;
import io.etcdagent.protocol.OperationRequest;
import java.util.List;
import java.util.Objects;
import java.util.Set;
import org.jspecify.annotations.Nullable;

/**
 * The point at which gates are evaluated.
 *
 * @param run the operation, or null if none has been submitted
 * @param claim the operation's hold on the restart lock, or null in a dry run
 * @param recordWritten whether the operation has written its disruption record, which must then still exist
 */
public record GateStage(
        OperationRequest request,
        @Nullable OperationRun run,
        RestartLock.@Nullable Claim claim,
        boolean recordWritten) {

    public static GateStage withoutLock(OperationRun run) {
        return new GateStage(run.request(), run, null, false);
    }

    public boolean holdsLock() {
        return claim != null;
    }

    /** Returns the soft gates that the request overrides. */
    public Set<GateId> overrides() {
        return GateId.findAll(Objects.requireNonNullElse(request.overrides(), List.of()));
    }
}
