package io.etcdagent.daemon.rollout;

import io.etcdagent.daemon.etcd.MemberId;
import io.etcdagent.protocol.RolloutKind;
import io.etcdagent.protocol.RolloutState;
import io.etcdagent.protocol.RolloutView;
import io.etcdagent.protocol.RolloutView.RolloutMemberState;
import io.etcdagent.protocol.RolloutView.RolloutMemberView;
import java.util.List;
import org.jspecify.annotations.Nullable;

/** A running rollout over m3, m1 and m2, deliberately unordered. A test can put its members into any state. */
final class RolloutFixture {

    static final String NOW = "2026-11-23T14:00:00Z";

    /** IDs are unsigned, so those with the top bit set come last. */
    static final MemberId M1 = new MemberId(0x11L);

    static final MemberId M2 = new MemberId(0x22L);
    static final MemberId M3 = new MemberId(0x8000_0000_0000_0033L);

    /** A member of the cluster that the rollout does not include. */
    static final MemberId EXCLUDED = new MemberId(0x66L);

    private RolloutFixture() {}

    static Rollout rollout(String id, int failureBudget) {
        return rollout(id, failureBudget, null);
    }

    static Rollout rollout(String id, int failureBudget, @Nullable String between) {
        RolloutView view = new RolloutView(
                id,
                RolloutKind.RESTART,
                RolloutState.RUNNING,
                "restarting members one by one",
                "why",
                "uid 0",
                "2026-11-23T12:00:00Z",
                null,
                between,
                2000,
                failureBudget,
                null,
                null,
                null,
                List.of(),
                List.of(),
                List.of(member(M3, "m3"), member(M1, "m1"), member(M2, "m2")),
                0);
        return new Rollout("cdf8", view, List.of(EXCLUDED.hex()), null, null, null);
    }

    static Rollout withWindow(String window, Rollout rollout) {
        return new Rollout(
                rollout.clusterId(),
                rollout.view(),
                rollout.excludedIds(),
                rollout.invocationId(),
                rollout.idempotencyKey(),
                window);
    }

    private static RolloutMemberView member(MemberId id, String name) {
        return new RolloutMemberView(
                id.hex(), name, RolloutMemberState.PENDING, null, "", null, null, List.of(), List.of(), null);
    }

    /** Returns the rollout with a member in this state, whose turn began at this second. */
    static Rollout withMemberState(Rollout rollout, MemberId id, RolloutMemberState state, int second) {
        RolloutMemberView member = rollout.member(id).orElseThrow();
        String startedAt = "2026-11-23T12:00:0" + second + "Z";
        RolloutMemberView started = Rollout.become(member, RolloutMemberState.RUNNING, "begun", List.of(), startedAt);
        return rollout.with(Rollout.become(started, state, "words of " + member.name(), List.of(), NOW));
    }
}
