package io.etcdagent.protocol;

import io.avaje.jsonb.Json;
import io.etcdagent.protocol.RolloutView.RolloutMemberState;
import java.time.Duration;
import java.util.List;
import org.jspecify.annotations.Nullable;

/**
 * The body of {@code POST /v1/rollouts/current/report}, with which the client that runs a rollout shows that it is alive.
 * A report has the whole progress or none, so one that is lost or repeated does no harm.
 *
 * @param rollout the ID of the rollout
 * @param members the state of each member. A member becomes {@code running} only while the rollout is
 * @param pendingAfterHooks see {@link RolloutView#pendingAfterHooks}. Ignored without {@code members}
 * @param end set in the last report: {@code succeeded}, {@code failed} or {@code interrupted}
 */
@Json
public record RolloutReport(
        String rollout,
        @Nullable List<MemberReport> members,
        @Nullable List<String> pendingAfterHooks,
        @Nullable RolloutState end) {

    /** How often a client reports. */
    public static final Duration INTERVAL = Duration.ofSeconds(5);

    /** After how long without a report the rollout is interrupted. */
    public static final Duration TIMEOUT = INTERVAL.multipliedBy(4);

    /** The state of the member with this ID. */
    @Json
    public record MemberReport(String id, RolloutMemberState state) {}

    /** Returns a report that only shows that the client is alive. */
    public static RolloutReport heartbeat(String rollout) {
        return new RolloutReport(rollout, null, null, null);
    }
}
