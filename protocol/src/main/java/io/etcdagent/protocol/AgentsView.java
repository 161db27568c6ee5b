package io.etcdagent.protocol;

import io.avaje.jsonb.Json;
import java.util.List;
import org.jspecify.annotations.Nullable;

/** The response to {@code GET /v1/agents}. */
@Json
public record AgentsView(List<AgentView> agents) {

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
}
