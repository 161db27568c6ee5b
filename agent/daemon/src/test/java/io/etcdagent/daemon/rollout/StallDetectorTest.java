package io.etcdagent.daemon.rollout;

import static io.etcdagent.daemon.rollout.RolloutFixture.M1;
import static io.etcdagent.daemon.rollout.RolloutFixture.M2;
import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertTrue;

import io.etcdagent.daemon.etcd.model.MemberId;
import io.etcdagent.daemon.testing.FakeTime;
import io.etcdagent.protocol.AgentView;
import io.etcdagent.protocol.Notice;
import io.etcdagent.protocol.RolloutState;
import io.etcdagent.protocol.RolloutView.RolloutMemberState;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import org.junit.jupiter.api.Test;

final class StallDetectorTest {

    private static final Duration POLL_INTERVAL = Duration.ofSeconds(5);

    private final List<AgentView> agents = new ArrayList<>();
    private long nanos;
    private final StallDetector detector = new StallDetector(new FakeTime(() -> nanos));
    private Rollout rollout = RolloutFixture.rollout("r1").withRevision(7);

    private void registerAgent(MemberId member) {
        agents.add(new AgentView(member.hex(), "m", "host-" + member.hex(), "0.9", "now", Map.of(), null));
    }

    /** Polls for the given duration and returns whether the detector paused the rollout. */
    private boolean pausesWithin(Duration duration) {
        for (Duration elapsed = Duration.ZERO; elapsed.compareTo(duration) < 0; elapsed = elapsed.plus(POLL_INTERVAL)) {
            if (!poll().equals(rollout)) {
                return true;
            }
            nanos += POLL_INTERVAL.toNanos();
        }
        return !poll().equals(rollout);
    }

    private Rollout poll() {
        return detector.pauseIfStalled(
                rollout, rollout.nextMember(Optional.empty()).orElseThrow(), agents);
    }

    @Test
    void agentMissing_pausesAfterThreeMinutes() {
        registerAgent(M2);
        assertFalse(pausesWithin(Duration.ofSeconds(175)));
        assertTrue(pausesWithin(POLL_INTERVAL));

        assertEquals(RolloutState.PAUSED, poll().view().state());
        assertEquals(
                Notice.of("Rolling restart was paused automatically: m1 has no running agent."),
                poll().view().notice());
    }

    @Test
    void agentDoesNotStartStep_pausesAndNamesHost() {
        registerAgent(M1);

        assertTrue(pausesWithin(Duration.ofMinutes(3)));
        assertEquals(
                Notice.of("Rolling restart was paused automatically: m1 did not start its step within 3 min.")
                        .withDetail("Its agent (version 0.9) is running on host-11."),
                poll().view().notice());
    }

    @Test
    void stepInProgress_pausesOnlyAfterAgentDisappears() {
        rollout = RolloutFixture.withMemberState(rollout, M1, RolloutMemberState.RUNNING, 1);
        registerAgent(M1);
        assertFalse(pausesWithin(Duration.ofHours(1)));

        agents.clear();
        assertFalse(pausesWithin(Duration.ofSeconds(170)), "the agent may just be restarting");
        assertTrue(pausesWithin(Duration.ofSeconds(10)));
    }

    /** If etcd is crash-looping, the agent reports a different reason on every poll. */
    @Test
    void statusUpdateWithoutProgress_doesNotRestartTimeout() {
        registerAgent(M1);
        assertFalse(pausesWithin(Duration.ofSeconds(170)));

        rollout = rollout.withRevision(8);

        assertTrue(pausesWithin(Duration.ofSeconds(10)));
    }

    @Test
    void reset_restartsTimeout() {
        assertFalse(pausesWithin(Duration.ofSeconds(170)));

        detector.reset();

        assertFalse(pausesWithin(Duration.ofSeconds(170)));
        assertTrue(pausesWithin(Duration.ofSeconds(10)));
    }
}
