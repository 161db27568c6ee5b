package io.etcdagent.ctl.restart;

import io.etcdagent.ctl.core.CommandException;
import io.etcdagent.protocol.GateId;
import io.etcdagent.protocol.GateView;
import io.etcdagent.protocol.HealthReport.NodeHealth;
import io.etcdagent.protocol.LockView;
import io.etcdagent.protocol.LockView.DisruptionView;
import io.etcdagent.protocol.Notice;
import io.etcdagent.protocol.OperationRequest;
import io.etcdagent.protocol.OperationState;
import io.etcdagent.protocol.OperationView;
import java.time.Duration;
import java.util.List;
import java.util.Optional;

/**
 * Waits until the cluster can spare a member. The waiting is done here, because a request that was queued in the agent
 * would stop etcd even after this process has died.
 */
final class Turn {

    private static final Duration POLL_INTERVAL = Duration.ofSeconds(1);

    /** How long to wait for gates, which may fail briefly after the previous restart. A rollout waits as long. */
    private static final Duration GATE_TIMEOUT = Duration.ofSeconds(60);

    private final Console console;

    /** The time until which failing gates are waited for. */
    private Duration patienceEnd;

    Turn(Console console) {
        this.console = console;
        this.patienceEnd = console.elapsed();
    }

    /** Notes that a member has just been down. */
    void extendPatience() {
        patienceEnd = console.elapsed().plus(GATE_TIMEOUT);
    }

    /**
     * Runs the requests in order once it is the member's turn, and starts over if one is refused because another caller was faster.
     *
     * @return the result of the last request that was run, or empty after a signal
     */
    Optional<OperationView> take(Agent agent, List<OperationRequest> requests)
            throws CommandException, InterruptedException {
        boolean retried = false;
        while (true) {
            awaitPredecessors(agent);
            Optional<OperationView> result = runAll(agent, requests);
            if (result.isEmpty() || result.get().state() != OperationState.REFUSED) {
                return result;
            }
            if (!retried && isContended(result.get())) {
                retried = true;
                extendPatience();
            }
            if (console.elapsed().compareTo(patienceEnd) >= 0) {
                return result;
            }
            console.sleep(POLL_INTERVAL);
        }
    }

    private Optional<OperationView> runAll(Agent agent, List<OperationRequest> requests)
            throws CommandException, InterruptedException {
        OperationView result = null;
        for (OperationRequest request : requests) {
            if (console.isInterrupted()) {
                return Optional.empty();
            }
            result = agent.run(request);
            if (request.dryRun() && result.state() == OperationState.REFUSED) {
                // The operator has not asked for a dry run.
                Notice notice = Notice.of(request.kind().displayName() + " refused. "
                        + agent.node().memberName() + " was not stopped.");
                return Optional.of(
                        result.toBuilder().notice(notice).message(notice.text()).build());
            }
            if (result.state() != OperationState.SUCCEEDED || result.skipped()) {
                break;
            }
        }
        return Optional.ofNullable(result);
    }

    /**
     * Returns whether other maintenance caused the refusal. Only root causes count, because these gates also fail
     * without a quorum.
     */
    private static boolean isContended(OperationView refusal) {
        return GateView.rootCauses(refusal.gates()).stream()
                .anyMatch(gate ->
                        !gate.passed() && (gate.is(GateId.NO_OTHER_DISRUPTION) || gate.is(GateId.LOCK_AVAILABLE)));
    }

    private void awaitPredecessors(Agent agent) throws CommandException, InterruptedException {
        String reported = "";
        while (!console.isInterrupted()) {
            String other = agent.lock()
                    .flatMap(lock -> describePredecessor(lock, agent.node()))
                    .orElse(null);
            if (other == null) {
                return;
            }
            if (!other.equals(reported)) {
                reported = other;
                console.showProgress("Waiting for its turn: " + other);
            }
            console.sleep(POLL_INTERVAL);
            extendPatience();
        }
    }

    /**
     * Describes the maintenance or the lock holder to wait for, if any. This member's own maintenance does not count:
     * it may not end by itself, and the agent refuses because of it.
     */
    private static Optional<String> describePredecessor(LockView lock, NodeHealth node) {
        DisruptionView record = lock.disruption();
        if (record == null) {
            return Optional.ofNullable(lock.holder())
                    .map(holder -> "the restart lock is held by " + holder.description() + ".");
        }
        return record.memberId().equals(node.memberId())
                ? Optional.empty()
                : Optional.of(
                        record.memberName() + " is under maintenance, requested by " + record.requestedBy() + ".");
    }
}
