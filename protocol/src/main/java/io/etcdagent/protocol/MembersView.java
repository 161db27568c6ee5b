package io.etcdagent.protocol;

import io.avaje.jsonb.Json;
import io.etcdagent.protocol.HealthReport.MemberHealth;
import java.util.List;
import org.jspecify.annotations.Nullable;

/**
 * The response to {@code GET /v1/members}.
 *
 * @param stale whether the list is a cached copy because no member returned an up-to-date list
 * @param agents the running agents, or null if they cannot be read, as without a quorum
 */
@Json
public record MembersView(
        @Nullable String clusterId,
        List<MemberHealth> members,
        boolean stale,
        long ageMillis,
        @Nullable List<AgentView> agents) {}
