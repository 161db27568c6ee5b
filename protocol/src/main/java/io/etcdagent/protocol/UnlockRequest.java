package io.etcdagent.protocol;

import io.avaje.jsonb.Json;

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
        return new NextStep("If the member is healthy but the record remains", command(operation) + " --reason TEXT")
                .on(host);
    }

    /** Returns the step that forcibly removes the record if the agent on the given host is permanently lost. */
    public static NextStep forceStep(String operation, String host) {
        return new NextStep(
                        "If " + NextStep.sanitizeName(host)
                                + " or its agent is permanently lost, or its disk was replaced during the operation",
                        command(operation) + " --force --reason TEXT")
                .onlyIf(NextStep.Condition.HOST_LOST);
    }

    /** Returns the unlock command. The operation ID is quoted because it was read from etcd. */
    private static String command(String operation) {
        return "etcd-agentctl unlock " + ShellWords.quote(operation);
    }
}
