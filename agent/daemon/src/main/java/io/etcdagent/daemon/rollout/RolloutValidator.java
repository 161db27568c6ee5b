package io.etcdagent.daemon.rollout;

import static io.etcdagent.daemon.cluster.coordination.FieldRules.require;

import io.etcdagent.daemon.cluster.coordination.FieldRules;
import io.etcdagent.daemon.cluster.coordination.FieldRules.InvalidFieldException;
import io.etcdagent.protocol.RolloutState;
import io.etcdagent.protocol.RolloutView;
import io.etcdagent.protocol.RolloutView.RolloutMemberView;
import io.etcdagent.protocol.RolloutView.RolloutPause;
import io.etcdagent.protocol.UnfinishedRun;
import java.util.HashSet;
import java.util.List;
import java.util.Objects;
import java.util.Set;
import java.util.stream.Stream;

/**
 * Validates a stored rollout as strictly as the request that starts one. Messages and log lines are only displayed, and
 * are escaped on output. {@link Rollout#withoutSteps} drops any suggested commands.
 */
final class RolloutValidator {

    /** The maximum length of the requester. Below the line limit, because each step's disruption record embeds it. */
    private static final int MAX_REQUESTER_LENGTH = FieldRules.MAX_LINE_LENGTH - 200;

    private RolloutValidator() {}

    static void validate(Rollout rollout, String name) throws InvalidFieldException {
        RolloutView view = rollout.view();
        require("id", FieldRules.isId(name) && view.id().equals(name));
        require("clusterId", FieldRules.isHexId(rollout.clusterId()));
        require("excludedIds", rollout.excludedIds().stream().allMatch(FieldRules::isHexId));
        require("invocationId", FieldRules.isLine(rollout.invocationId()));
        require("state", view.state() != RolloutState.PLANNED);
        require("reason", FieldRules.isReason(view.reason()));
        require("requestedBy", FieldRules.isLine(view.requestedBy(), MAX_REQUESTER_LENGTH));
        require("createdAt", FieldRules.isLine(view.createdAt()));
        require("endedAt", FieldRules.isLine(view.endedAt()));
        require(
                "settleMillis",
                view.settleMillis() >= 0 && view.settleMillis() <= FieldRules.MAX_SETTLE_TIME.toMillis());
        require("overrides", FieldRules.isRolloutOverrides(view.overrides()));
        RolloutPause pause = view.pause();
        require("pause", pause == null || (FieldRules.isLine(pause.pausedBy()) && FieldRules.isLine(pause.since())));
        require("subject", FieldRules.isReason(view.subject()));
        require(
                "pendingAfterHooks",
                Stream.ofNullable(view.pendingAfterHooks())
                        .flatMap(List::stream)
                        .allMatch(FieldRules::isHexId));
        List<UnfinishedRun> earlier = Objects.requireNonNullElse(view.earlier(), List.of());
        require(
                "earlier",
                earlier.size() <= UnfinishedRun.MAX_COUNT && earlier.stream().allMatch(RolloutValidator::isValid));
        Set<String> memberIds = new HashSet<>();
        for (RolloutMemberView member : view.members()) {
            require("members.id", FieldRules.isHexId(member.id()) && memberIds.add(member.id()));
            require("members.name", FieldRules.isLine(member.name()));
            require("members.startedAt", FieldRules.isLine(member.startedAt()));
            require("members.endedAt", FieldRules.isLine(member.endedAt()));
        }
    }

    private static boolean isValid(UnfinishedRun run) {
        return FieldRules.isId(run.id())
                && FieldRules.isReason(run.subject())
                && FieldRules.isReason(run.reason())
                && FieldRules.isLine(run.requestedBy())
                && Stream.of(run.left(), run.busy(), run.pendingAfterHooks())
                        .flatMap(List::stream)
                        .allMatch(FieldRules::isLine);
    }
}
