package io.etcdagent.protocol;

import io.avaje.jsonb.Json;

/**
 * The body of {@code POST /v1/lock/unlock}, which removes the disruption record of an abandoned operation.
 *
 * @param operation the operation ID in the record, which proves that the caller has read it
 * @param reason the reason for the audit log
 * @param force whether the caller confirms that no operation is still running on the recorded member's node
 */
@Json
public record UnlockRequest(String operation, String reason, boolean force) {

    /** Returns the step that asks the agent on the given host to remove the record of its operation. */
    public static NextStep step(String operation, String host) {
        return new NextStep(
                        "If the member is healthy but the record remains",
                        command(operation) + " --reason 'stale record'")
                .on(host);
    }

    /** Returns the step that removes the record without the agent on the given host. */
    public static NextStep forceStep(String operation, String host) {
        return new NextStep(
                        "If " + NextStep.sanitizeName(host)
                                + " or its agent is permanently lost, or its disk was replaced during the operation",
                        command(operation) + " --force --reason 'host lost'")
                .onlyIf(NextStep.Condition.HOST_LOST);
    }

    /** The ID is quoted, because it comes from etcd. */
    private static String command(String operation) {
        return "etcd-agentctl unlock " + ShellWords.quote(operation);
    }
}
