package io.etcdagent.protocol;

import io.avaje.jsonb.Json;
import io.etcdagent.protocol.Action.Call;

/**
 * The body of {@code POST /v1/lock/unlock}, which removes the disruption record of an abandoned operation.
 *
 * @param operation the operation ID in the record, to confirm that the caller has read the record
 * @param reason the reason for the audit log
 * @param force whether the caller confirms that no operation is still running on the node named in the record
 */
@Json
public record UnlockRequest(String operation, String reason, boolean force) {

    /** Returns the step that removes the operation's disruption record through the agent on the given host. */
    public static NextStep step(String operation, String host) {
        return NextStep.at(
                Place.named(host),
                "If the member is healthy but the record remains",
                Call.of(Call.Kind.UNLOCK, operation, "--reason", "TEXT"));
    }

    /** Returns the step that forcibly removes the record if the agent on the given host is permanently lost. */
    public static Step forceStep(String operation, String host) {
        return Step.here(
                        "If " + NextStep.sanitizeName(host)
                                + " or its agent is permanently lost, or its disk was replaced during the operation",
                        Call.of(Call.Kind.UNLOCK, operation, "--force", "--reason", "TEXT"))
                .onlyIf(NextStep.Condition.HOST_LOST);
    }
}
