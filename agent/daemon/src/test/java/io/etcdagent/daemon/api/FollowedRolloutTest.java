package io.etcdagent.daemon.api;

import static org.junit.jupiter.api.Assertions.assertEquals;

import io.etcdagent.daemon.http.Response;
import io.etcdagent.protocol.RolloutState;
import io.etcdagent.protocol.RolloutView;
import io.etcdagent.protocol.RolloutView.RolloutMemberState;
import java.util.ArrayList;
import java.util.List;
import org.junit.jupiter.api.Test;

final class FollowedRolloutTest {

    private final List<String> told = new ArrayList<>();

    private final Response.Subscriber<RolloutView> follower = new Response.Subscriber<>() {
        @Override
        public void next(RolloutView rollout) {
            told.add(rollout.id() + " " + rollout.state().wireName());
        }

        @Override
        public void end() {
            told.add("end");
        }
    };

    private List<String> follow(RolloutView... views) {
        RolloutsApi.Following followed = new RolloutsApi.Following("r2", follower);
        for (RolloutView view : views) {
            followed.send(view);
        }
        return told;
    }

    private static RolloutView at(long revision, String id, RolloutState state, RolloutMemberState member) {
        return Samples.rollout(id, state, revision, member);
    }

    @Test
    void rolloutIsFollowedUntilItEnds() {
        assertEquals(
                List.of("r2 running", "r2 succeeded", "end"),
                follow(
                        at(5, "r2", RolloutState.RUNNING, RolloutMemberState.RUNNING),
                        at(6, "r2", RolloutState.SUCCEEDED, RolloutMemberState.SUCCEEDED),
                        at(7, "r2", RolloutState.SUCCEEDED, RolloutMemberState.SUCCEEDED)));
    }

    @Test
    void olderStatesAreSkipped() {
        assertEquals(
                List.of("r2 running", "r2 running"),
                follow(
                        at(5, "r2", RolloutState.RUNNING, RolloutMemberState.PENDING),
                        at(3, "r1", RolloutState.SUCCEEDED, RolloutMemberState.SUCCEEDED),
                        at(4, "r2", RolloutState.PAUSED, RolloutMemberState.PENDING),
                        at(6, "r2", RolloutState.RUNNING, RolloutMemberState.RUNNING)));
    }

    @Test
    void pausedRolloutIsFollowedUntilItsMemberIsBack() {
        assertEquals(
                List.of("r2 paused", "r2 paused", "end"),
                follow(
                        at(5, "r2", RolloutState.PAUSED, RolloutMemberState.RUNNING),
                        at(6, "r2", RolloutState.PAUSED, RolloutMemberState.SUCCEEDED)));
    }

    @Test
    void newerRolloutEndsTheStream() {
        assertEquals(
                List.of("r2 running", "r3 running", "end"),
                follow(
                        at(5, "r2", RolloutState.RUNNING, RolloutMemberState.PENDING),
                        at(6, "r3", RolloutState.RUNNING, RolloutMemberState.PENDING),
                        at(7, "r3", RolloutState.SUCCEEDED, RolloutMemberState.SUCCEEDED)));
    }
}
