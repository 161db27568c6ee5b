package io.etcdagent.protocol;

import io.avaje.jsonb.Json;

/**
 * The body of {@code POST /v1/rollback/accept}, which declares that the cluster was restored on purpose.
 *
 * @param reason for the audit log
 * @param force whether the sender vouches for what the agent cannot determine: that unreachable members of the previous
 *     cluster are down, and that members whose hashes cannot be compared have the same data
 */
@Json
public record AcceptRollbackRequest(String reason, boolean force) {}
