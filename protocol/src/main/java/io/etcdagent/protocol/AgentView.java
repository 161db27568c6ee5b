package io.etcdagent.protocol;

import io.avaje.jsonb.Json;
import org.jspecify.annotations.Nullable;

/**
 * A live agent, as registered in etcd.
 *
 * @param clusterKeyId the fingerprint of the agent's cluster key, or null if it has no usable key
 */
@Json
public record AgentView(
        String memberId,
        String memberName,
        String host,
        String agentVersion,
        String since,
        @Nullable String clusterKeyId) {}
