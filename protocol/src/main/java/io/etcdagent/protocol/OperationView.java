package io.etcdagent.protocol;

import io.avaje.jsonb.Json;
import java.util.List;
import org.jspecify.annotations.Nullable;

/**
 * One operation on this node.
 *
 * @param phase the phase that it is in, or in which it ended
 * @param message one line for an operator
 * @param requestedBy who requested it, as the agent saw them
 * @param gates the gates that refused it, that it waits for, or that were overridden; otherwise empty
 * @param dbSize for a defragmentation that succeeded
 * @param notice the structured form of the message, once the operation has ended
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
        @Nullable Notice notice) {

    /** The size of a member's backend file before and after it was defragmented, in bytes. */
    @Json
    public record DbSizeChange(long bytesBefore, long bytesAfter) {}
}
