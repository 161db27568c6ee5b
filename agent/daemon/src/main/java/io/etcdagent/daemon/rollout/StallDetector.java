package io.etcdagent.daemon.rollout;

import io.etcdagent.daemon.host.time.Deadline;
import io.etcdagent.daemon.host.time.Time;
import io.etcdagent.protocol.AgentView;
import io.etcdagent.protocol.Durations;
import io.etcdagent.protocol.Notice;
import io.etcdagent.protocol.RolloutView.RolloutMemberState;
import io.etcdagent.protocol.RolloutView.RolloutMemberView;
import java.time.Duration;
import java.util.List;
import java.util.Optional;
import org.jspecify.annotations.Nullable;

/**
 * Pauses a rollout if the agent of the next member is down or does not start its step. No other agent can run that
 * step, so the rollout would otherwise wait forever. Not thread-safe.
 */
final class StallDetector {

    /** How long a rollout may stall. Longer than a restarted or failed agent needs to start and verify its member. */
    private static final Duration STALL_TIMEOUT = Duration.ofMinutes(3);

    private record StepState(String rolloutId, String memberId, RolloutMemberState state) {}

    private final Time time;
    private Deadline deadline;
    private @Nullable StepState lastState;

    StallDetector(Time time) {
        this.time = time;
        this.deadline = time.after(STALL_TIMEOUT);
    }

    /** Resets the stall timeout. */
    void reset() {
        lastState = null;
    }

    /**
     * Pauses the rollout if the timeout has expired, and otherwise returns it unchanged. Any progress restarts the
     * timeout. A different reason for waiting does not count as progress.
     */
    Rollout pauseIfStalled(Rollout rollout, RolloutMemberView member, List<AgentView> agents) {
        Optional<AgentView> agent = agents.stream()
                .filter(candidate -> candidate.memberId().equals(member.id()))
                .findFirst();
        boolean inProgress = agent.isPresent() && member.state() == RolloutMemberState.RUNNING;
        StepState state = new StepState(rollout.id(), member.id(), member.state());
        if (inProgress || !state.equals(lastState)) {
            lastState = state;
            deadline = time.after(STALL_TIMEOUT);
        }
        if (!deadline.isExpired()) {
            return rollout;
        }
        Notice cause = agent.isPresent()
                ? describeIdleAgent(member, agent.get())
                : Notice.of(Rollout.label(member) + " has no running agent.");
        return rollout.pauseAutomatically(cause, time.timestamp());
    }

    private static Notice describeIdleAgent(RolloutMemberView member, AgentView agent) {
        Notice notice = Notice.of(Rollout.label(member) + " did not start its step within "
                        + Durations.format(STALL_TIMEOUT) + ".")
                .withDetail("Its agent (version " + agent.agentVersion() + ") is running on " + agent.host() + ".");
        return member.message().isEmpty() ? notice : Rollout.withMemberDetails(notice, List.of(member));
    }
}
