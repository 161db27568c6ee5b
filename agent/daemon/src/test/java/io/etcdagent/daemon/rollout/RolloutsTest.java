package io.etcdagent.daemon.rollout;

import static org.junit.jupiter.api.Assertions.assertEquals;

import io.etcdagent.protocol.RolloutView;
import io.etcdagent.protocol.RolloutView.RolloutMemberState;
import java.util.ArrayList;
import java.util.List;
import java.util.Optional;
import org.junit.jupiter.api.Test;

/** Tests {@link Rollouts.Subscribers}. */
final class RolloutsTest {

    private static final RolloutView INITIAL = RolloutFixture.rollout("r1").view();
    private static final RolloutView STARTED = RolloutFixture.withMemberState(
                    RolloutFixture.rollout("r1"), RolloutFixture.M1, RolloutMemberState.RUNNING, 1)
            .view();

    private final Rollouts.Subscribers subscribers = new Rollouts.Subscribers();
    private final List<RolloutView> received = new ArrayList<>();

    @Test
    void add_replaysLatestStateAndSkipsDuplicates() {
        subscribers.publish(INITIAL);
        subscribers.publish(STARTED);
        subscribers.add(received::add);
        subscribers.publish(STARTED);
        subscribers.publish(INITIAL);

        assertEquals(List.of(STARTED, INITIAL), received);
        assertEquals(Optional.of(INITIAL), subscribers.latest());
    }

    /** The state is cleared when an operator deletes the agents' keys from etcd. */
    @Test
    void clear_discardsLatestState() {
        subscribers.publish(STARTED);

        subscribers.clear();

        assertEquals(Optional.empty(), subscribers.latest());
        subscribers.add(received::add);
        assertEquals(List.of(), received);
    }

    @Test
    void unsubscribe_duringPublish_stopsOnlyThatSubscriber() {
        List<Runnable> unsubscribe = new ArrayList<>();
        unsubscribe.add(subscribers.add(view -> {
            received.add(view);
            unsubscribe.get(0).run();
        }));
        List<RolloutView> receivedBySecond = new ArrayList<>();
        subscribers.add(receivedBySecond::add);

        subscribers.publish(INITIAL);
        subscribers.publish(STARTED);

        assertEquals(List.of(INITIAL), received);
        assertEquals(List.of(INITIAL, STARTED), receivedBySecond);
    }
}
