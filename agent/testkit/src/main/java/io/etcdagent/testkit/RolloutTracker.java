package io.etcdagent.testkit;

import io.etcdagent.protocol.RolloutRequest;
import io.etcdagent.protocol.RolloutRequestBuilder;
import io.etcdagent.protocol.RolloutState;
import io.etcdagent.protocol.RolloutView;
import io.etcdagent.protocol.RolloutView.RolloutMemberView;
import io.etcdagent.protocol.client.AgentException;
import java.time.Duration;
import java.util.List;
import java.util.function.Predicate;
import java.util.stream.Stream;

/** Tracks a rollout through any reachable agent. */
public final class RolloutTracker {

    private static final Duration TIMEOUT = Duration.ofMinutes(2);

    private final TestAgents agents;
    private final String id;

    public RolloutTracker(TestAgents agents, String id) {
        this.agents = agents;
        this.id = id;
    }

    public static RolloutTracker start(TestAgents agents, TestAgent initiator, RolloutRequest request)
            throws AgentException {
        return new RolloutTracker(agents, initiator.startRollout(request).id());
    }

    /** Starts a rolling restart of the given members, with a short settle time. */
    public static RolloutTracker restart(TestAgents agents, TestAgent initiator, TestAgent... members)
            throws AgentException {
        List<String> names = Stream.of(members).map(TestAgent::name).toList();
        return start(
                agents,
                initiator,
                RolloutRequestBuilder.builder()
                        .build()
                        .withReason("a test")
                        .withSettleSeconds(0.2)
                        .withMembers(names));
    }

    /** Returns the agents in the order in which a rollout would currently restart them. */
    public static List<TestAgent> plannedOrder(TestAgents agents) throws AgentException {
        RolloutRequest dryRun = RolloutRequestBuilder.builder().build().withDryRun(true);
        return agents.get(0).startRollout(dryRun).members().stream()
                .map(member -> findAgent(agents, member.name()))
                .toList();
    }

    private static TestAgent findAgent(TestAgents agents, String name) {
        return agents.all().stream()
                .filter(agent -> agent.name().equals(name))
                .findFirst()
                .orElseThrow();
    }

    public String id() {
        return id;
    }

    /** Returns the current state of the rollout from the first agent that responds. */
    public RolloutView fetch() throws AgentException {
        for (TestAgent agent : agents.all()) {
            try {
                return requireSameId(agent.client().rollout());
            } catch (AgentException ignored) {
                // Try the next agent. If all fail, the final call below throws the first agent's error.
            }
        }
        return requireSameId(agents.get(0).client().rollout());
    }

    private RolloutView requireSameId(RolloutView view) {
        if (!view.id().equals(id)) {
            throw new AssertionError("rollout " + id + " is not the current one: " + view);
        }
        return view;
    }

    /** Waits until the rollout reaches a state. Fails immediately if it is paused or finished in another state. */
    public RolloutView await(RolloutState state) {
        return await("rollout " + id + " is " + state.wireName(), view -> {
            boolean finished = view.endedAt() != null;
            if (view.state() != state && (finished || view.state() == RolloutState.PAUSED)) {
                throw new AssertionError("rollout " + id + " is unexpectedly " + view.state() + ": " + view);
            }
            return view.state() == state;
        });
    }

    public RolloutView await(String description, Predicate<RolloutView> condition) {
        return Await.until(description, TIMEOUT, this::fetch, condition);
    }

    /** Waits until the rollout's entry for an agent's member satisfies a condition. */
    public RolloutMemberView await(String description, TestAgent agent, Predicate<RolloutMemberView> condition) {
        return memberView(agent, await(description, view -> condition.test(memberView(agent, view))));
    }

    /** Returns the rollout's entry for an agent's member. */
    public static RolloutMemberView memberView(TestAgent agent, RolloutView view) {
        return view.members().stream()
                .filter(member -> member.name().equals(agent.name()))
                .findFirst()
                .orElseThrow();
    }
}
