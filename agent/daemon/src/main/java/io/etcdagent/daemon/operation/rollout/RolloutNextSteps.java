package io.etcdagent.daemon.operation.rollout;

import io.etcdagent.daemon.decision.preflight.PendingRestart;
import io.etcdagent.protocol.Action.ControlAgent;
import io.etcdagent.protocol.Action.Show;
import io.etcdagent.protocol.GateView;
import io.etcdagent.protocol.NextStep;
import io.etcdagent.protocol.Notice;
import io.etcdagent.protocol.RolloutView;
import io.etcdagent.protocol.RolloutView.RolloutMemberView;
import io.etcdagent.protocol.RolloutViewBuilder;
import java.util.List;
import java.util.Objects;

/**
 * The next steps that a stored rollout may suggest. Any client of etcd may have written the rollout, and operators run
 * the suggested commands. A stored step can therefore only select a step from this allowlist and name its target hosts.
 * Any other step is replaced with {@code etcd-agentctl health}, so that the advice comes from the agent on the target
 * host.
 */
final class RolloutNextSteps {
    static final NextStep START_AGENT = NextStep.here("To start the agent", ControlAgent.START);
    static final NextStep AGENT_LOG = NextStep.here("To read the agent's log", ControlAgent.LOG);

    static final NextStep LAST_FAILURE = NextStep.here("To see how to start it", Show.LAST_FAILURE);

    private static final List<NextStep> ALLOWED = List.of(LAST_FAILURE, START_AGENT, AGENT_LOG, PendingRestart.RELOAD);

    private RolloutNextSteps() {}

    /** Returns a copy of a stored rollout that suggests only the allowed steps. */
    static RolloutView sanitize(RolloutView stored) {
        RolloutViewBuilder view = stored.toBuilder()
                .gates(sanitizeGates(stored.gates()))
                .members(stored.members().stream()
                        .map(RolloutNextSteps::sanitize)
                        .toList());
        Notice notice = stored.notice();
        return (notice == null ? view : view.notice(sanitize(notice))).build();
    }

    private static RolloutMemberView sanitize(RolloutMemberView member) {
        Notice stored = member.notice();
        Notice notice = stored == null ? null : sanitize(stored);
        return new RolloutMemberView(
                member.id(),
                member.name(),
                member.state(),
                member.phase(),
                notice == null ? member.message() : notice.text(),
                member.startedAt(),
                member.endedAt(),
                sanitizeGates(member.gates()),
                member.dbSize(),
                notice);
    }

    private static Notice sanitize(Notice notice) {
        return new Notice(notice.summary(), notice.details(), sanitizeSteps(notice.next()));
    }

    private static List<GateView> sanitizeGates(List<GateView> gates) {
        return gates.stream()
                .map(gate -> new GateView(
                        gate.name(),
                        gate.hard(),
                        gate.passed(),
                        gate.evidence(),
                        gate.remedy(),
                        sanitizeSteps(gate.next()),
                        gate.overridden(),
                        /* retryWith= */ null,
                        gate.causedBy(),
                        null))
                .toList();
    }

    private static List<NextStep> sanitizeSteps(List<NextStep> steps) {
        return steps.stream().map(RolloutNextSteps::sanitize).distinct().toList();
    }

    /** Looks a stored step up by its command, which is all that identifies it in the format of 0.4.0. */
    private static NextStep sanitize(NextStep stored) {
        return ALLOWED.stream()
                .filter(step -> Objects.equals(step.command(), stored.command()))
                .map(step -> step.onlyIf(stored.condition()))
                .findFirst()
                .orElseGet(NextStep::findCause)
                .on(stored.toStored().where());
    }
}
