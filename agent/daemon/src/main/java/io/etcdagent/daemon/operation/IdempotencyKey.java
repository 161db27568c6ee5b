package io.etcdagent.daemon.operation;

import io.avaje.jsonb.Json;
import io.etcdagent.protocol.Problem.ConflictView;

/**
 * Identifies repeated requests.
 *
 * @param value chosen by the client, the same for each attempt
 * @param requestDigest a digest of the whole request, so that the key cannot be used for another one
 */
@Json
public record IdempotencyKey(String value, String requestDigest) {

    /**
     * Whether this is another attempt at an earlier request.
     *
     * @param what the earlier one became: "operation" or "rollout"
     * @throws RequestRefusedException if the earlier request had this key, and asked for something else
     */
    public boolean isRetryOf(IdempotencyKey earlier, String what, ConflictView known) throws RequestRefusedException {
        if (value.equals(earlier.value) && !requestDigest.equals(earlier.requestDigest)) {
            throw new RequestRefusedException(
                    RequestRefusedException.Reason.KEY_REUSED,
                    "the key " + value + " belongs to " + what + " " + known.id()
                            + ", which is a different request; use a new key for a new request; nothing was done",
                    known);
        }
        return equals(earlier);
    }
}
