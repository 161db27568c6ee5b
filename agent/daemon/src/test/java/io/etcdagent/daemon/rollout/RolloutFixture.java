package io.etcdagent.daemon.rollout;

import io.etcdagent.daemon.etcd.model.MemberId;
import io.etcdagent.protocol.Notice;
import io.etcdagent.protocol.RolloutKind;
import io.etcdagent.protocol.RolloutView;
import io.etcdagent.protocol.RolloutView.RolloutMemberState;
import io.etcdagent.protocol.RolloutView.RolloutMemberView;
import java.util.List;

/** Builds a running rollout with the members m3, m1 and m2, which are deliberately listed out of order. */
final class RolloutFixture {

    static final String NOW = "2026-11-23T14:00:00Z";

    /** IDs are unsigned, so M3, which has the top bit set, sorts last. */
    static final MemberId M1 = new MemberId(0x11L);

    static final MemberId M2 = new MemberId(0x22L);
    static final MemberId M3 = new MemberId(0x8000_0000_0000_0033L);

    /** A cluster member that is not part of the rollout. */
    static final MemberId EXCLUDED = new MemberId(0x66L);

    private RolloutFixture() {}

    static Rollout rollout(String id) {
        RolloutView view = RolloutView.builder(id, RolloutKind.RESTART, "uid 0", "2026-11-23T12:00:00Z")
                .notice(Notice.of("Rolling restart is running."))
                .reason("upgrade")
                .settleMillis(2000)
                .members(List.of(member(M3, "m3"), member(M1, "m1"), member(M2, "m2")))
                .build();
        return new Rollout("cdf8", view, List.of(EXCLUDED.hex()), null, null, null);
    }

    private static RolloutMemberView member(MemberId id, String name) {
        return RolloutMemberView.pending(id.hex(), name, "");
    }

    /** Returns a copy with the member in the given state. The member's step starts at the given second. */
    static Rollout withMemberState(Rollout rollout, MemberId id, RolloutMemberState state, int second) {
        RolloutMemberView member = rollout.member(id).orElseThrow();
        String startedAt = "2026-11-23T12:00:0" + second + "Z";
        RolloutMemberView started =
                Rollout.withState(member, RolloutMemberState.RUNNING, Notice.of("Starting."), startedAt);
        return rollout.withMember(
                Rollout.withState(started, state, Notice.of("Status of " + member.name() + "."), NOW));
    }
}
