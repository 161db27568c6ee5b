package io.etcdagent.protocol;

import io.avaje.jsonb.Json;
import java.util.List;
import org.jspecify.annotations.Nullable;

/**
 * An operation on this node.
 *
 * @param phase the current or final phase
 * @param message a one-line status
 * @param requestedBy the caller, as identified by the agent
 * @param gates the gates that failed or were overridden
 * @param dbSize the result of a successful defragmentation
 * @param notice the structured form of the message, once the operation has finished
 * @param targetCluster for a join, the hexadecimal ID of the cluster at the requested endpoint
 * @param skipped whether the operation succeeded without changes because none were needed
 */
@Json
public record OperationView(
        String id,
        OperationKind kind,
        String memberId,
        String memberName,
        OperationState state,
        Phase phase,
        String message,
        String requestedBy,
        String reason,
        String startedAt,
        @Nullable String endedAt,
        List<GateView> gates,
        @Nullable DbSizeChange dbSize,
        @Nullable Notice notice,
        @Nullable String targetCluster,
        boolean skipped) {

    /** The size of a member's database file before and after defragmentation. */
    @Json
    public record DbSizeChange(long bytesBefore, long bytesAfter) {}
}
