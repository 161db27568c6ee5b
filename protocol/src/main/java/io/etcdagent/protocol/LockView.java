package io.etcdagent.protocol;

import io.avaje.jsonb.Json;
import io.etcdagent.protocol.Action.Operate;
import io.etcdagent.protocol.Action.Show;
import java.util.ArrayList;
import java.util.List;
import org.jspecify.annotations.Nullable;

/**
 * The response to {@code GET /v1/lock}.
 *
 * @param holder the lock holder, or null if the lock is free
 * @param queue the waiters, in queue order
 * @param next the steps that remove the disruption record, if there is one
 */
@Json
public record LockView(
        @Nullable HolderView holder,
        List<HolderView> queue,
        @Nullable DisruptionView disruption,
        List<NextStep> next) {

    /** Creates a view whose next steps are derived from the disruption record. */
    public LockView(@Nullable HolderView holder, List<HolderView> queue, @Nullable DisruptionView disruption) {
        this(holder, queue, disruption, disruption == null ? List.of() : disruption.removalSteps());
    }

    /** Returns the view without the step for a host that is lost. */
    public LockView withoutForcedUnlock() {
        return new LockView(
                holder,
                queue,
                disruption,
                next.stream()
                        .filter(step -> step.condition() != NextStep.Condition.HOST_LOST)
                        .toList());
    }

    /**
     * A holder of the restart lock or a waiter.
     *
     * @param key the lock key in etcd
     * @param createRevision the create revision of the key, which determines the queue order
     * @param memberId the member ID, or null if the key was not created by an agent
     * @param description a one-line description, or the raw value if the key was not created by an agent
     */
    @Json
    public record HolderView(
            String key,
            @Nullable String lease,
            long createRevision,
            @Nullable String memberId,
            @Nullable String memberName,
            @Nullable String host,
            @Nullable String operation,
            @Nullable String reason,
            @Nullable String requestedBy,
            @Nullable String since,
            String description) {}

    /**
     * The disruption record, which identifies the one member that may be down for maintenance.
     *
     * @param kind the operation kind. A {@code stop} keeps the member down until {@code start}
     * @param token the fencing token, which is the create revision of the record
     * @param ownerTask what the client that has stopped the member is running, for as long as that client lives
     */
    @Json
    public record DisruptionView(
            String operation,
            OperationKind kind,
            String memberId,
            String memberName,
            String host,
            Phase phase,
            String reason,
            String requestedBy,
            String since,
            long token,
            @Nullable String ownerTask) {

        /** Returns the step that ends a stop or a reboot lock. Other disruptions end automatically. */
        public List<NextStep> releaseSteps() {
            if (ownerTask != null) {
                return List.of(NextStep.here("Wait for that to end. To check again", Show.LOCK));
            }
            return switch (kind) {
                case STOP, GUARD ->
                    List.of(NextStep.forUnit(Place.named(host), "To end the maintenance", Operate.START));
                case REBOOT_LOCK ->
                    List.of(NextStep.forUnit(
                            Place.named(host), "Wait for the reboot. If it is not going to happen", Operate.START));
                default -> List.of();
            };
        }

        private List<NextStep> removalSteps() {
            List<NextStep> steps = new ArrayList<>(releaseSteps());
            if (steps.isEmpty()) {
                steps.add(NextStep.here("The record is removed once the member is healthy. To check", Show.CAUSE)
                        .on(host));
            }
            steps.add(UnlockRequest.step(operation, host));
            steps.add(NextStep.fixed(UnlockRequest.forceStep(operation, host)));
            return steps;
        }
    }
}
