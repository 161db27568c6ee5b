package io.etcdagent.protocol;

import io.avaje.jsonb.Json;
import org.jspecify.annotations.Nullable;

/**
 * What an agent has done with the keys of an {@link UndeleteRequest}.
 *
 * @param outcome succeeded; refused, if nothing was tried; or failed
 * @param created how many keys etcd has confirmed as created
 * @param existing how many existed by their turn, and were left as they are
 * @param cause a sentence that says why it has not succeeded
 * @param lacksSpace whether that cause is etcd's quota
 * @param agentPrefix the prefix of the agents' own keys, which are refused
 */
@Json
public record UndeleteResult(
        RequestOutcome outcome,
        long created,
        long existing,
        @Nullable String cause,
        boolean lacksSpace,
        String agentPrefix) {

    public String describeCounts() {
        return "Created " + created + (created == 1 ? " key." : " keys.")
                + (existing == 0 ? "" : " Left " + existing + " unchanged that existed by then.");
    }
}
