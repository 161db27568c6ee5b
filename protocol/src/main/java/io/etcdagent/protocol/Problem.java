package io.etcdagent.protocol;

import io.avaje.jsonb.Json;
import java.util.List;
import org.jspecify.annotations.Nullable;

/**
 * An RFC 9457 problem document, served as {@code application/problem+json}.
 *
 * @param type a stable URI reference that identifies the problem type
 * @param detail the error, its cause and the suggested next step
 * @param gates the failed gates, if the request was refused by gates
 * @param conflict the conflicting operation or rollout, if any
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
     * The local operation or the rollout that conflicts with a request.
     *
     * @param kind the wire name of the {@link OperationKind} or {@link RolloutKind}
     * @param state the wire name of the {@link OperationState} or {@link RolloutState} at the time of the refusal
     * @param location the path of the resource. Append {@code /events} to follow an operation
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
                    rollout.id(), rollout.kind().wireName(), rollout.state().wireName(), Routes.rollout(rollout.id()));
        }
    }
}
