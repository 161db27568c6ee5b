package io.etcdagent.protocol;

import io.avaje.jsonb.Json;
import io.soabase.recordbuilder.core.RecordBuilder;
import java.util.List;
import org.jspecify.annotations.Nullable;

/**
 * The body of {@code POST /v1/rollouts}. See {@link OperationRequest} for the fields common to both requests.
 *
 * @param kind the operation to run on each member. Defaults to a restart
 * @param members the member names or hexadecimal IDs. Defaults to all voters and, except for a defragmentation, the
 *     learners that have a running agent
 * @param dryRun whether to plan the rollout and check the gates without starting it
 * @param overrides the soft gates to override on every member. Only {@code preflight} is allowed
 * @param subject for a kind that needs a client: the name of the program, without arguments, or the version of an upgrade
 * @param clientHost for such a kind, the machine on which the client runs, so that colleagues can find it
 */
@Json
@RecordBuilder
@RecordBuilder.Options(defaultNotNull = true, addStaticBuilder = false, enableGetters = false)
public record RolloutRequest(
        @Nullable RolloutKind kind,
        @Nullable String reason,

        boolean ifRequired,
        @Nullable Double settleSeconds,
        @Nullable List<String> members,

        boolean dryRun,

        @Nullable List<String> overrides,
        @Nullable String subject,
        @Nullable String clientHost)
        implements RolloutRequestBuilder.With {

    /** Returns a request for all members with default options. */
    public static RolloutRequest of(RolloutKind kind) {
        return RolloutRequestBuilder.builder().kind(kind).build();
    }
}
