package io.etcdagent.protocol;

import io.avaje.jsonb.Json;

/**
 * The body of {@code POST /v1/rollback/accept}, which confirms that the cluster was restored intentionally.
 *
 * @param reason the reason for the audit log
 * @param force whether the caller confirms what the agent cannot verify: that unreachable members of the previous
 *     cluster are down, and that members whose hashes cannot be compared have the same data
 */
@Json
public record AcceptRollbackRequest(String reason, boolean force) {}
