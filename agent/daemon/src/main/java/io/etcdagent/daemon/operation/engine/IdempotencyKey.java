package io.etcdagent.daemon.operation.engine;

import io.avaje.jsonb.Json;
import io.etcdagent.daemon.operation.gates.RequestRefusedException;
import io.etcdagent.protocol.Notice;
import io.etcdagent.protocol.Problem.ConflictView;

/**
 * Identifies the retries of a request.
 *
 * @param value the key chosen by the client, which is the same for every attempt
 * @param requestDigest a digest of the whole request, to detect the reuse of a key for a different request
 */
@Json
public record IdempotencyKey(String value, String requestDigest) {

    /**
     * Returns whether this request is a retry of a previous one.
     *
     * @param resourceType what the previous request created: "operation" or "rollout"
     * @param resource the operation or rollout that the previous request created
     * @throws RequestRefusedException if the previous request had the same key but different content
     */
    public boolean isRetryOf(IdempotencyKey previous, String resourceType, ConflictView resource)
            throws RequestRefusedException {
        if (value.equals(previous.value) && !requestDigest.equals(previous.requestDigest)) {
            Notice notice = Notice.of("Idempotency key '" + value + "' was already used for a different request ("
                            + resourceType + " " + resource.id() + ").")
                    .withDetail("Use a new key for each new request.");
            throw new RequestRefusedException(RequestRefusedException.Reason.KEY_REUSED, notice, resource);
        }
        return equals(previous);
    }
}
