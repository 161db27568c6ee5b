package io.etcdagent.ctl.restart;

import io.etcdagent.ctl.core.CommandException;
import io.etcdagent.ctl.core.ExitCode;
import io.etcdagent.protocol.RolloutReport;
import io.etcdagent.protocol.RolloutRequest;
import io.etcdagent.protocol.RolloutView;
import java.time.Duration;
import java.util.Comparator;
import java.util.List;
import java.util.Objects;

/**
 * Keeps the agents informed of a rollout that this process runs, through whichever of them responds.
 *
 * <p>Invariant: of the record, which any client of etcd can write, only its state has an effect here. That can hold the run up or
 * end it with a failure, but cannot choose a host or a command.
 */
final class RolloutReporter {

    private static final Duration RETRY_INTERVAL = Duration.ofSeconds(2);

    /** How long a report may fail, as during the election after a member's turn. */
    private static final Duration RETRY_TIMEOUT = Duration.ofMinutes(1);

    private final Console console;
    private final String id;
    private final Runnable stopHeartbeats;

    /** The agents in the order in which they are tried. */
    private volatile List<Agent> order;

    private RolloutReporter(List<Agent> agents, Console console, String id) {
        this.console = console;
        this.id = id;
        this.order = agents;
        this.stopHeartbeats = console.repeat(RolloutReport.INTERVAL, () -> trySend(RolloutReport.heartbeat(id)));
    }

    /** Records the rollout. Fails if another one is running or paused. */
    static RolloutReporter start(RolloutRequest request, List<Agent> agents, Console console) throws CommandException {
        return new RolloutReporter(
                agents, console, agents.get(0).startRollout(request).id());
    }

    String id() {
        return id;
    }

    /** Asks this agent last, because its host may hang, as in a reboot. */
    void avoid(Agent agent) {
        order = order.stream().sorted(Comparator.comparing(agent::equals)).toList();
    }

    /** Sends a report whose answer decides whether the run goes on. */
    RolloutView send(RolloutReport report) throws CommandException, InterruptedException {
        Duration deadline = console.elapsed().plus(RETRY_TIMEOUT);
        while (true) {
            try {
                return sendOnce(report);
            } catch (CommandException e) {
                if (isReplaced(e)
                        || console.isInterrupted()
                        || console.elapsed().compareTo(deadline) >= 0) {
                    throw e;
                }
            }
            console.sleep(RETRY_INTERVAL);
        }
    }

    /** Sends the last report. Without it, the agents find the rollout interrupted. */
    void end(RolloutReport report) {
        stopHeartbeats.run();
        trySend(report);
    }

    private void trySend(RolloutReport report) {
        try {
            sendOnce(report);
        } catch (CommandException ignored) {
            // The work on the hosts does not depend on it.
        }
    }

    private RolloutView sendOnce(RolloutReport report) throws CommandException {
        CommandException failure = null;
        for (Agent agent : order) {
            try {
                return agent.report(report);
            } catch (CommandException e) {
                if (isReplaced(e)) {
                    throw e;
                }
                failure = e;
                avoid(agent);
            }
        }
        throw Objects.requireNonNull(failure);
    }

    private static boolean isReplaced(CommandException failure) {
        return failure.failure().exitCode() == ExitCode.REFUSED;
    }
}
