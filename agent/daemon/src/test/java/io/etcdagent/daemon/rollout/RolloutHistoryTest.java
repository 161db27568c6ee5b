package io.etcdagent.daemon.rollout;

import static org.junit.jupiter.api.Assertions.assertEquals;

import io.etcdagent.protocol.RolloutKind;
import io.etcdagent.protocol.RolloutState;
import io.etcdagent.protocol.RolloutView;
import io.etcdagent.protocol.RolloutView.RolloutMemberState;
import io.etcdagent.protocol.RolloutView.RolloutMemberView;
import java.nio.file.Path;
import java.time.Instant;
import java.util.List;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

final class RolloutHistoryTest {

    private static final String TIME = "2030-01-01T00:00:00Z";

    @TempDir
    Path directory;

    private static RolloutView rollout(String id, String time, RolloutState state, RolloutMemberState member) {
        return RolloutView.builder(id, RolloutKind.RESTART, "root", time)
                .state(state)
                .endedAt(state == RolloutState.SUCCEEDED ? time : null)
                .members(List.of(new RolloutMemberView("1", "m1", member, null, "", time, time, List.of(), null, null)))
                .build();
    }

    /** Records each rollout in a new agent process, and returns what the next one knows. */
    private List<String> record(RolloutView... rollouts) {
        Path file = directory.resolve("rollouts.json");
        for (RolloutView rollout : rollouts) {
            new RolloutHistory(file).record(List.of(rollout));
        }
        return new RolloutHistory(file)
                .entries().stream()
                        .map(entry -> entry.id() + " " + entry.outcome().wireName())
                        .toList();
    }

    @Test
    void record_restoreBringsBackEarlierRollout_keepsItsResultAndEndsTheLostOne() {
        assertEquals(
                List.of("2 unfinished", "1 succeeded"),
                record(
                        rollout("1", TIME, RolloutState.SUCCEEDED, RolloutMemberState.SUCCEEDED),
                        rollout("2", TIME, RolloutState.PAUSED, RolloutMemberState.FAILED),
                        rollout("1", TIME, RolloutState.RUNNING, RolloutMemberState.RUNNING)));
    }

    @Test
    void record_allSkippedOrForgedTime_isLeftOut() {
        assertEquals(
                List.of(),
                record(
                        rollout("1", TIME, RolloutState.RUNNING, RolloutMemberState.RUNNING),
                                rollout("1", TIME, RolloutState.SUCCEEDED, RolloutMemberState.SKIPPED),
                        rollout("2", "yesterday", RolloutState.RUNNING, RolloutMemberState.RUNNING),
                                rollout(
                                        "3",
                                        Instant.MAX.toString(),
                                        RolloutState.RUNNING,
                                        RolloutMemberState.RUNNING)));
    }
}
