package io.etcdagent.protocol;

import io.avaje.jsonb.Json;
import java.util.List;
import org.jspecify.annotations.Nullable;

/**
 * An error in the form of RFC 9457, served as {@code application/problem+json}.
 *
 * @param type a URI reference that names the kind of problem and never changes its meaning
 * @param detail what happened, what it means, and what to do next
 * @param gates for a refusal, the closed gates
 * @param conflict for a conflict, the operation or the rollout that is in the way; absent if it is something else
 * @param notice the structured form of the detail, if an operation or a rollout was refused
 */
@Json
public record Problem(
        String type,
        String title,
        int status,
        String detail,
        @Nullable List<GateView> gates,
        @Nullable ConflictView conflict,
        @Nullable Notice notice) {

    /** Returns a problem without a conflict or a notice. */
    public static Problem of(String type, String title, int status, String detail, @Nullable List<GateView> gates) {
        return new Problem(type, title, status, detail, gates, null, null);
    }

    /**
     * What is in the way of a request: an operation of this node, or the rollout of the cluster.
     *
     * @param kind the word of the {@link OperationKind} or the {@link RolloutKind}
     * @param state the word of the {@link OperationState} or the {@link RolloutState} when the request was refused
     * @param location the path where it can be read; with {@code /events} after it, it can be followed
     */
    @Json
    public record ConflictView(String id, String kind, String state, String location) {

        public static ConflictView of(OperationView operation) {
            return new ConflictView(
                    operation.id(),
                    operation.kind().wireName(),
                    operation.state().wireName(),
                    Routes.operation(operation.id()));
        }

        public static ConflictView of(RolloutView rollout) {
            return new ConflictView(
                    rollout.id(), rollout.kind().wireName(), rollout.state().wireName(), Routes.ROLLOUT);
        }
    }
}
