package io.etcdagent.protocol;

import io.avaje.jsonb.Json;
import java.util.List;

/** The response to {@code GET /v1/agents}. */
@Json
public record AgentsView(List<AgentView> agents) {

    /** A live agent, as registered in etcd. */
    @Json
    public record AgentView(String memberId, String memberName, String host, String agentVersion, String since) {}
}
