package io.etcdagent.ctl.health;

import io.etcdagent.ctl.core.AgentHost;
import io.etcdagent.ctl.core.CommandException;
import io.etcdagent.ctl.core.EtcdAgentCtl;
import io.etcdagent.ctl.core.OperationRunner;
import io.etcdagent.ctl.multihost.Survey;
import io.etcdagent.ctl.operate.RolloutFormatter;
import io.etcdagent.protocol.Action.Call;
import io.etcdagent.protocol.HealthReport;
import io.etcdagent.protocol.HealthReport.MemberHealth;
import io.etcdagent.protocol.HistoryEntry;
import io.etcdagent.protocol.LockView.DisruptionView;
import io.etcdagent.protocol.NextStep;
import io.etcdagent.protocol.Notice;
import io.etcdagent.protocol.OperationState;
import io.etcdagent.protocol.OperationView;
import io.etcdagent.protocol.Place;
import io.etcdagent.protocol.RolloutView;
import io.etcdagent.protocol.client.AgentException;
import io.etcdagent.protocol.client.AgentProblemException;
import java.net.HttpURLConnection;
import java.time.Instant;
import java.util.Comparator;
import java.util.HashMap;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Optional;
import java.util.stream.Collectors;
import java.util.stream.Stream;

/**
 * Finds what an ID stands for, and prints it.
 *
 * @param sources the hosts that have responded; at least one
 */
record RequestLookup(EtcdAgentCtl ctl, Map<AgentHost, Timeline.Source> sources) {

    void show(String id) throws CommandException, InterruptedException {
        Optional<HistoryEntry> request = Timeline.requests(sources.values()).stream()
                .filter(entry -> entry.ids().anyMatch(known -> HistoryEntry.matches(known, id)))
                .findFirst();
        // An agent also remembers its latest dry runs, skipped restarts and repeated refusals.
        Optional<Map.Entry<AgentHost, OperationView>> operation =
                ask(host -> host.client().operation(id)).entrySet().stream().findFirst();
        if (request.isPresent() && (operation.isEmpty() || !ctl.isJson())) {
            ctl.print(
                    request.get(), entry -> Timeline.formatParts(entry, Timeline.now(sources.values()), ctl.columns()));
        }
        if (operation.isPresent()) {
            showSteps(operation.get().getKey(), operation.get().getValue(), request.isPresent() && !ctl.isJson());
        } else if (request.isEmpty()) {
            showUnlistedRollout(id);
        }
    }

    void showLastFailure() throws CommandException, InterruptedException {
        Map.Entry<AgentHost, OperationView> latest =
                ask(host -> host.client().operations().operations()).entrySet().stream()
                        .flatMap(host -> host.getValue().stream()
                                .filter(operation ->
                                        operation.state() == OperationState.FAILED || operation.failure() != null)
                                .map(operation -> Map.entry(host.getKey(), operation)))
                        .max(Comparator.comparing(
                                found -> Instant.parse(found.getValue().startedAt())))
                        .orElseThrow(() -> CommandException.failed(
                                Notice.of("None of the last operations on " + hostNames() + " has failed.")
                                        .withDetail("Each host keeps its own operations.")));
        if (latest.getValue().failure() == null) {
            showSteps(latest.getKey(), latest.getValue(), /* afterParts= */ false);
        } else {
            show(latest.getValue().requestKey());
        }
    }

    private void showSteps(AgentHost host, OperationView operation, boolean afterParts)
            throws CommandException, InterruptedException {
        ctl.terminal()
                .print(afterParts ? "" : "Requested at " + operation.startedAt() + " by " + operation.requestedBy());
        boolean latest = Objects.requireNonNull(sources.get(host)).history().requests().stream()
                .flatMap(request -> request.parts().stream())
                .noneMatch(part -> part.operationId() != null
                        && Instant.parse(part.startedAt()).isAfter(Instant.parse(operation.startedAt())));
        try {
            new OperationRunner(ctl, host).printInFull(operation, latest);
        } catch (AgentException e) {
            throw ctl.toException(host, e);
        }
    }

    /** Shows a rollout that has skipped every member or has only just begun, or else says where to look. */
    private void showUnlistedRollout(String id) throws CommandException, InterruptedException {
        Map<AgentHost, HealthReport> reports = ask(host -> host.client().health());
        List<AgentHost> serving = reports.entrySet().stream()
                .filter(report -> report.getValue().verdict().isWorking())
                .map(Map.Entry::getKey)
                .limit(1)
                .toList();
        RolloutView rollout =
                Survey.askAll(serving, host -> host.client().rollout(id), new HashMap<>()).values().stream()
                        .findFirst()
                        .orElseThrow(() -> notFound(id, reports));
        ctl.print(
                rollout,
                view -> Stream.concat(
                                RolloutFormatter.formatSummary(view).stream(),
                                Stream.of("Requested at " + view.createdAt() + " by " + view.requestedBy()))
                        .toList());
    }

    private CommandException notFound(String id, Map<AgentHost, HealthReport> reports) {
        List<String> asked = reports.values().stream()
                .map(report -> report.node().memberName())
                .toList();
        List<String> owner = reports.values().stream()
                .flatMap(report -> Stream.ofNullable(report.disruption()))
                .filter(record -> HistoryEntry.matches(record.operation(), id))
                .map(DisruptionView::memberName)
                .toList();
        List<String> others = reports.values().stream()
                .flatMap(report -> report.members().stream())
                .map(MemberHealth::name)
                .filter(name -> !name.isEmpty() && !asked.contains(name) && (owner.isEmpty() || owner.contains(name)))
                .distinct()
                .sorted()
                .toList();
        Notice notice = Notice.of(id + " is not in the history of " + hostNames() + ".");
        return CommandException.failed(
                others.isEmpty()
                        ? notice.withDetail("It may be too old, or a request that has changed nothing.")
                        : notice.withDetail("Each host keeps its own operations.")
                                .withNext(NextStep.at(
                                        Place.named(others), "To look there", Call.of(Call.Kind.SHOW_OPERATION, id))));
    }

    private String hostNames() {
        return sources.values().stream().map(source -> source.history().host()).collect(Collectors.joining(", "));
    }

    /** Returns the answers of the hosts that have what is asked for. */
    private <T> Map<AgentHost, T> ask(AgentHost.Request<T> query) throws CommandException, InterruptedException {
        Map<AgentHost, AgentException> failures = new LinkedHashMap<>();
        Map<AgentHost, T> answers = Survey.askAll(List.copyOf(sources.keySet()), query, failures);
        for (Map.Entry<AgentHost, AgentException> failure : failures.entrySet()) {
            if (!(failure.getValue() instanceof AgentProblemException problem
                    && problem.problem().status() == HttpURLConnection.HTTP_NOT_FOUND)) {
                throw ctl.toException(failure.getKey(), failure.getValue());
            }
        }
        return answers;
    }
}
