package io.etcdagent.daemon.api;

import static org.junit.jupiter.api.Assertions.assertEquals;

import io.etcdagent.daemon.api.http.Response;
import io.etcdagent.protocol.RolloutState;
import io.etcdagent.protocol.RolloutView;
import io.etcdagent.protocol.RolloutView.RolloutMemberState;
import java.util.ArrayList;
import java.util.List;
import org.junit.jupiter.api.Test;

final class RolloutSubscriptionTest {

    private final List<String> events = new ArrayList<>();

    private final Response.Subscriber<RolloutView> subscriber = new Response.Subscriber<>() {
        @Override
        public void onNext(RolloutView rollout) {
            events.add(rollout.id() + " " + rollout.state().wireName());
        }

        @Override
        public void onComplete() {
            events.add("end");
        }
    };

    private List<String> follow(RolloutView... views) {
        RolloutsApi.RolloutSubscription subscription = new RolloutsApi.RolloutSubscription("r2", subscriber);
        for (RolloutView view : views) {
            subscription.send(view);
        }
        return events;
    }

    private static RolloutView rollout(long revision, String id, RolloutState state, RolloutMemberState memberState) {
        return Samples.rollout(id, state, revision, memberState);
    }

    @Test
    void send_rolloutFinished_completesStream() {
        assertEquals(
                List.of("r2 running", "r2 succeeded", "end"),
                follow(
                        rollout(5, "r2", RolloutState.RUNNING, RolloutMemberState.RUNNING),
                        rollout(6, "r2", RolloutState.SUCCEEDED, RolloutMemberState.SUCCEEDED),
                        rollout(7, "r2", RolloutState.SUCCEEDED, RolloutMemberState.SUCCEEDED)));
    }

    @Test
    void send_olderRevision_isSkipped() {
        assertEquals(
                List.of("r2 running", "r2 running"),
                follow(
                        rollout(5, "r2", RolloutState.RUNNING, RolloutMemberState.PENDING),
                        rollout(3, "r1", RolloutState.SUCCEEDED, RolloutMemberState.SUCCEEDED),
                        rollout(4, "r2", RolloutState.PAUSED, RolloutMemberState.PENDING),
                        rollout(6, "r2", RolloutState.RUNNING, RolloutMemberState.RUNNING)));
    }

    @Test
    void send_paused_completesAfterRunningMemberFinishes() {
        assertEquals(
                List.of("r2 paused", "r2 paused", "end"),
                follow(
                        rollout(5, "r2", RolloutState.PAUSED, RolloutMemberState.RUNNING),
                        rollout(6, "r2", RolloutState.PAUSED, RolloutMemberState.SUCCEEDED)));
    }

    @Test
    void send_newerRollout_completesStream() {
        assertEquals(
                List.of("r2 running", "r3 running", "end"),
                follow(
                        rollout(5, "r2", RolloutState.RUNNING, RolloutMemberState.PENDING),
                        rollout(6, "r3", RolloutState.RUNNING, RolloutMemberState.PENDING),
                        rollout(7, "r3", RolloutState.SUCCEEDED, RolloutMemberState.SUCCEEDED)));
    }
}
