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
public record UnlockRequest(String operation, String reason, boolean force) {}
