package io.etcdagent.protocol;

import io.avaje.jsonb.Json;
import io.soabase.recordbuilder.core.RecordBuilder;
import java.util.List;
import org.jspecify.annotations.Nullable;

/**
 * An operation on this node.
 *
 * @param phase the current or final phase. An operation that {@linkplain OperationKind#endsWithBoot ends with a boot}
 *     gets a second result after that boot, in the phase {@code cleanup}. So does a guarded restart
 * @param message a one-line status
 * @param requestedBy the caller, as identified by the agent
 * @param gates the gates that failed or were overridden
 * @param dbSize the result of a successful defragmentation
 * @param notice the structured form of the message, once the operation has finished
 * @param targetCluster for a join, the hexadecimal ID of the cluster at the requested endpoint
 * @param skipped whether the operation succeeded without changes because none were needed
 * @param source for the dry run or the preparation of a rebuild, the data that it would use
 * @param requestId see {@link OperationRequest#requestId}. For the step of a rollout, the rollout's ID
 * @param subject the program, the version, the backup or the other member that the request names
 * @param failure see {@link OperationRequest#failure}
 * @param repetition set if earlier attempts have ended in the same way without a change, and this one stands for them
 * @param stoppedServices set if the operation has done its work on the member, but has failed because these services,
 *     which depend on etcd, no longer run
 * @param losses set if the operation has failed in the comparison of before and after: the kinds of what was lost
 */
@Json
@RecordBuilder
@RecordBuilder.Options(defaultNotNull = true, addStaticBuilder = false, enableGetters = false, enableWither = false)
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
        @Nullable String requestId,
        @Nullable String subject,
        @Nullable String failure,
        @Nullable Repetition repetition,
        @Nullable List<String> stoppedServices,
        @Nullable List<String> losses) {

    /**
     * A series of attempts.
     *
     * @param count the number of attempts, including the latest
     * @param since the start of the first one
     */
    @Json
    public record Repetition(int count, String since) {}

    public OperationViewBuilder toBuilder() {
        return OperationViewBuilder.builder(this);
    }

    /** Returns the ID of the request, which is that of the operation unless the caller has given one. */
    public String requestKey() {
        return requestId == null ? id : requestId;
    }

    /** Returns the series that this operation ends, which may consist of it alone. */
    public Repetition attempts() {
        return repetition == null ? new Repetition(1, startedAt) : repetition;
    }

    /** Returns whether the operation has done its work on the member, even if a service beside it has stopped. */
    public boolean hasDoneItsWork() {
        return state == OperationState.SUCCEEDED || stoppedServices != null;
    }

    /** Returns whether the operation has failed in the comparison of before and after. */
    public boolean hasLoss() {
        return losses != null || stoppedServices != null;
    }

    /** Returns whether this is a stop or a guarded job that has no second result. A start may have ended it instead. */
    public boolean awaitsStart() {
        return kind.needsExplicitStart() && state == OperationState.SUCCEEDED && !skipped && phase != Phase.CLEANUP;
    }

    /** Like {@link #awaitsStart}, for an operation that ends with a boot. */
    public boolean awaitsBoot() {
        return kind.endsWithBoot() && awaitsStart();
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
