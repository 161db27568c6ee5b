package io.etcdagent.protocol;

import io.avaje.jsonb.Json;

/**
 * The response to {@code POST /v1/guard}.
 *
 * @param notice the decision and its reason, for the operator
 */
@Json
public record GuardResponse(Decision decision, Notice notice) {

    /** What the caller must do with the pending job. */
    public enum Decision implements WireEnum {
        /** Let the job stop etcd now. */
        PROCEED,
        /** Keep the job pending and repeat the request. */
        WAIT,
        /** Cancel the job. */
        REFUSE
    }
}
