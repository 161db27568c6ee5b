package io.etcdagent.daemon.rollout;

import static io.etcdagent.daemon.rollout.Example.M1;
import static io.etcdagent.daemon.rollout.Example.M2;
import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertTrue;

import io.etcdagent.daemon.etcd.MemberId;
import io.etcdagent.daemon.testing.TestTime;
import io.etcdagent.protocol.AgentsView.AgentView;
import io.etcdagent.protocol.Phase;
import io.etcdagent.protocol.RolloutState;
import io.etcdagent.protocol.RolloutView.RolloutMemberState;
import io.etcdagent.protocol.RolloutView.RolloutMemberView;
import java.time.Duration;
import java.time.Instant;
import java.util.ArrayList;
import java.util.List;
import java.util.Optional;
import org.junit.jupiter.api.Test;

/** Tests when a rollout is paused because nobody takes its next step. The test controls the clock. */
final class RolloutWorkerTest {

    private static final Duration A_LOOK = Duration.ofSeconds(5);
    private static final Duration REBOOT_TIME = Duration.ofMinutes(10);

    private final List<AgentView> alive = new ArrayList<>();
    private long nanos;
    private Instant wall = Instant.parse("2026-11-23T14:00:00Z");
    private final RolloutWorker.Stall stall =
            new RolloutWorker.Stall(REBOOT_TIME, new TestTime(() -> nanos, () -> wall));
    private Rollout rollout = Example.rollout("r1", 0).at(7);

    private void agentOf(MemberId member) {
        alive.add(new AgentView(member.hex(), "m", "host-" + member.hex(), "0.9", "now"));
    }

    /** Looks every few seconds for this long, and returns whether the rollout must be paused by then. */
    private boolean pausedAfter(Duration time) {
        for (Duration passed = Duration.ZERO; passed.compareTo(time) < 0; passed = passed.plus(A_LOOK)) {
            if (!look().equals(rollout)) {
                return true;
            }
            nanos += A_LOOK.toNanos();
        }
        return !look().equals(rollout);
    }

    private Rollout look() {
        return stall.pauseIfStalled(rollout, rollout.next(Optional.empty()).orElseThrow(), alive);
    }

    @Test
    void aMemberWhoseAgentIsGonePausesItAfterThreeMinutes() {
        agentOf(M2);
        assertFalse(pausedAfter(Duration.ofSeconds(175)));
        assertTrue(pausedAfter(A_LOOK));

        assertEquals(RolloutState.PAUSED, look().view().state());
        assertEquals(
                "paused, no further member is stopped: it is the turn of m1 (11), but its agent is not running; start"
                        + " it there: systemctl start etcd-agent",
                look().view().message());
    }

    @Test
    void anAgentThatIsThereAndDoesNotBeginPausesItTooAndIsNamed() {
        agentOf(M1);

        assertTrue(pausedAfter(Duration.ofMinutes(3)));
        assertEquals(
                "paused, no further member is stopped: it is the turn of m1 (11), but its agent on host-11 (version"
                        + " 0.9) has not begun for 3 min; see there: journalctl -u etcd-agent",
                look().view().message());
    }

    @Test
    void anAgentAtWorkMayTakeAsLongAsItTakesAndIsMissedOnceItIsGone() {
        rollout = Example.at(rollout, M1, RolloutMemberState.RUNNING, 1);
        agentOf(M1);
        assertFalse(pausedAfter(Duration.ofHours(1)));

        alive.clear();
        assertFalse(pausedAfter(Duration.ofSeconds(170)), "it may only be restarted");
        assertTrue(pausedAfter(Duration.ofSeconds(10)));
    }

    @Test
    void aHostThatIsRebootedMayBeAwayForLongerAndIsThenToBeLookedAt() {
        rollout = Example.rollout("r1", 0, "reboot")
                .with(new RolloutMemberView(
                        M1.hex(),
                        "m1",
                        RolloutMemberState.RUNNING,
                        Phase.HOOK,
                        "",
                        null,
                        null,
                        List.of(),
                        List.of(),
                        null));
        agentOf(M1);
        look();
        alive.clear();

        assertFalse(pausedAfter(REBOOT_TIME.minus(A_LOOK)));
        assertTrue(pausedAfter(A_LOOK.multipliedBy(2)));
        assertTrue(
                look().view().message().contains("has been away for 600 s"),
                look().view().message());
    }

    @Test
    void outsideOfTheMaintenanceWindowNobodyIsWaitedFor() {
        rollout = Example.within("Sat 02:00-05:00 UTC", rollout);
        assertFalse(pausedAfter(Duration.ofHours(1)));

        wall = Instant.parse("2026-11-28T02:00:00Z");

        assertFalse(pausedAfter(Duration.ofSeconds(175)));
        assertTrue(pausedAfter(A_LOOK));
    }

    /** If etcd keeps exiting, the agent reports a new reason each time. */
    @Test
    void anAgentThatOnlyTellsAnewWhyItCannotBeginGetsNoMoreTime() {
        agentOf(M1);
        assertFalse(pausedAfter(Duration.ofSeconds(170)));

        rollout = rollout.at(8);

        assertTrue(pausedAfter(Duration.ofSeconds(10)));
    }

    @Test
    void aResumeGivesTheAgentAllItsTimeAgain() {
        assertFalse(pausedAfter(Duration.ofSeconds(170)));

        stall.forget();

        assertFalse(pausedAfter(Duration.ofSeconds(170)));
        assertTrue(pausedAfter(Duration.ofSeconds(10)));
    }
}
