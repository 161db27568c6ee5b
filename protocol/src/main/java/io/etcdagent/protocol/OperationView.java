package io.etcdagent.protocol;

import io.avaje.jsonb.Json;
import java.util.List;
import org.jspecify.annotations.Nullable;

/**
 * An operation on this node.
 *
 * @param phase the current or final phase. An operation that {@linkplain OperationKind#endsWithBoot ends with a boot}
 *     gets a second result after that boot, in the phase {@code cleanup}
 * @param message a one-line status
 * @param requestedBy the caller, as identified by the agent
 * @param gates the gates that failed or were overridden
 * @param dbSize the result of a successful defragmentation
 * @param notice the structured form of the message, once the operation has finished
 * @param targetCluster for a join, the hexadecimal ID of the cluster at the requested endpoint
 * @param skipped whether the operation succeeded without changes because none were needed
 * @param source for the dry run or the preparation of a rebuild, the data that it would use
 * @param requestId see {@link OperationRequest#requestId}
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
        boolean skipped,
        @Nullable SourceView source,
        @Nullable String requestId) {

    /** Returns whether this is a stop that ends with a boot, and has no second result. A start may have ended it instead. */
    public boolean awaitsBoot() {
        return kind.endsWithBoot() && state == OperationState.SUCCEEDED && !skipped && phase != Phase.CLEANUP;
    }

    /**
     * What a client needs to choose the host for a rebuild, and to recognize one that has already happened.
     *
     * @param revision the revision of the member's data or of the backup, or 0 if it is unreadable
     * @param unappliedWrites the committed writes that are only in the member's WAL, which a rebuild loses
     * @param clientUrls those that the member list has for this host, loopback addresses last
     * @param rebuiltFromRevision if this host's member serves in a cluster that a rebuild has created, the revision of
     *     that rebuild's source
     */
    @Json
    public record SourceView(
            long revision,
            long unappliedWrites,
            List<String> clientUrls,
            @Nullable Long rebuiltFromRevision,
            SourceDetails details) {}

    /** The size of a member's database file before and after defragmentation. */
    @Json
    public record DbSizeChange(long bytesBefore, long bytesAfter) {}
}
