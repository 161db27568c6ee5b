package io.etcdagent.ctl.multihost;

import io.etcdagent.ctl.core.AgentHost;
import io.etcdagent.ctl.core.EtcdAgentCtl;
import io.etcdagent.ctl.core.RemoteSteps;
import io.etcdagent.protocol.Action.Show;
import io.etcdagent.protocol.HealthReport;
import io.etcdagent.protocol.HealthReport.CheckState;
import io.etcdagent.protocol.HealthReport.CheckView;
import io.etcdagent.protocol.HealthReport.ClusterHealth;
import io.etcdagent.protocol.HealthReport.NodeHealth;
import io.etcdagent.protocol.LastIncident;
import io.etcdagent.protocol.NextStep;
import io.etcdagent.protocol.NextStep.ActionView;
import io.etcdagent.protocol.NextStep.Condition;
import io.etcdagent.protocol.Place;
import io.etcdagent.protocol.Reason;
import io.etcdagent.protocol.Reason.Impact;
import io.etcdagent.protocol.ReasonKind;
import io.etcdagent.protocol.Verdict;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.HashMap;
import java.util.HashSet;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Set;
import java.util.stream.Collectors;
import java.util.stream.Stream;

/** Combines the health reports of several hosts. Without a quorum, only each host knows its own cause. */
public final class HealthSummary {

    private static final List<ReasonKind> ABOUT_HOST =
            List.of(ReasonKind.DIAGNOSIS, ReasonKind.UNIT, ReasonKind.CHECK, ReasonKind.AGENT);

    private final Map<AgentHost, HealthReport> reports;

    /** The host that sees most of the cluster. */
    private final Map.Entry<AgentHost, HealthReport> witness;

    private HealthSummary(Map<AgentHost, HealthReport> reports) {
        this.reports = reports;
        this.witness = reports.entrySet().stream()
                .min(Map.Entry.comparingByValue(Comparator.comparing((HealthReport report) ->
                                !report.cluster().verdict().isWorking())
                        .thenComparing(report -> report.members().isEmpty())
                        .thenComparing(report -> !ownReasons(report).isEmpty())
                        .thenComparing(report -> report.node().verdict())))
                .orElseThrow();
    }

    /**
     * Returns one report for a screen, whose steps are ready for the caller's machine.
     *
     * @param reports at least one
     * @param problems what the caller has found wrong with the hosts, as sentences
     */
    public static HealthReport merge(Map<AgentHost, HealthReport> reports, List<String> problems, EtcdAgentCtl ctl) {
        HealthSummary summary = new HealthSummary(reports);
        HealthReport base = summary.witness.getValue();
        boolean allHealthy =
                problems.isEmpty() && reports.values().stream().allMatch(report -> report.verdict() == Verdict.HEALTHY);
        Verdict verdict =
                allHealthy ? Verdict.HEALTHY : base.cluster().verdict().worst(Verdict.DEGRADED);
        NodeHealth node = base.node();
        return new HealthReport(
                verdict,
                new ClusterHealth(
                        base.cluster().id(),
                        verdict,
                        base.cluster().reasons(),
                        base.cluster().failureTolerance()),
                base.members(),
                // No member is marked as this host.
                new NodeHealth(
                        null,
                        "",
                        node.host(),
                        verdict,
                        List.of(),
                        node.unit(),
                        node.checkedAt(),
                        node.ageMillis(),
                        false,
                        node.agentVersion()),
                Stream.concat(
                                summary.mergeReasons().stream(),
                                problems.stream().map(problem -> Reason.problem(ReasonKind.AGENT, problem)))
                        .toList(),
                base.findings(),
                reports.values().stream()
                        .map(HealthReport::operation)
                        .filter(Objects::nonNull)
                        .findFirst()
                        .orElse(null),
                base.disruption(),
                base.rollout(),
                base.coordinationWarning(),
                summary.mergeChecks(ctl),
                summary.joinPlans(ctl),
                LastIncident.select(reports.values().stream()
                                .flatMap(report -> Stream.ofNullable(report.lastIncident()))
                                .toList())
                        .orElse(null));
    }

    /** Returns the problems that only that host can know, or knows best. */
    private static List<Reason> ownReasons(HealthReport report) {
        List<String> ownId = Stream.ofNullable(report.node().memberId()).toList();
        return report.reasons().stream()
                .filter(reason -> reason.impact() == Impact.PROBLEM)
                .filter(reason -> ABOUT_HOST.stream().anyMatch(reason::is)
                        || (reason.is(ReasonKind.FINDING)
                                && !ownId.isEmpty()
                                && reason.memberIds().equals(ownId)))
                .toList();
    }

    /** Merges the reasons of all hosts. What a host says of itself replaces what the witness reports about it. */
    private List<Reason> mergeReasons() {
        HealthReport base = witness.getValue();
        List<Reason> general = new ArrayList<>(base.reasons());
        List<String> asked = reports.values().stream()
                .flatMap(report -> Stream.ofNullable(report.node().memberId()))
                .toList();
        general.removeIf(reason -> reason.is(ReasonKind.CHECK)
                && reason.impact() == Impact.WARNING
                && asked.containsAll(reason.memberIds()));
        List<Reason> own = new ArrayList<>();
        reports.forEach((host, report) -> {
            List<Reason> reasons = ownReasons(report);
            if (!reasons.isEmpty()) {
                general.removeIf(reason -> reasons.contains(reason)
                        || (reason.impact() == Impact.PROBLEM
                                && (reason.is(ReasonKind.FINDING) || reason.is(ReasonKind.MEMBER))
                                && reason.memberIds()
                                        .equals(Stream.ofNullable(report.node().memberId())
                                                .toList())));
            }
            // A host that is cut off has no fault of its own to report.
            Stream<Reason> shown = reasons.isEmpty()
                            && report.cluster().verdict() != base.cluster().verdict()
                    ? report.reasons().stream()
                            .filter(reason -> reason.impact() == Impact.PROBLEM)
                            .limit(1)
                    : reasons.stream();
            shown.forEach(reason -> own.add(new Reason(
                    reason.kind(),
                    reason.impact(),
                    reason.memberIds(),
                    "On " + host.name() + ": " + reason.message(),
                    reason.logLine())));
        });
        general.addAll(
                (int) general.stream()
                        .takeWhile(reason -> reason.memberIds().isEmpty() && reason.impact() == Impact.PROBLEM)
                        .count(),
                own);
        return general;
    }

    /**
     * Returns the warnings of the hosts without a problem. One that several have is shown once, with the steps for
     * the first.
     */
    private List<CheckView> mergeChecks(EtcdAgentCtl ctl) {
        Map<String, CheckView> firstByText = new HashMap<>();
        Map<CheckView, List<AgentHost>> hostsByCheck = new LinkedHashMap<>();
        reports.forEach((host, report) -> report.checks().stream()
                .filter(check -> check.state() == CheckState.WARNING
                        && (ownReasons(report).isEmpty() || isPreflightWithoutDiagnosis(check, report)))
                .map(check -> firstByText.computeIfAbsent(check.id() + " " + check.message(), ignored -> check))
                .forEach(check -> hostsByCheck
                        .computeIfAbsent(check, ignored -> new ArrayList<>())
                        .add(host)));
        List<CheckView> checks = new ArrayList<>();
        hostsByCheck.forEach((check, hosts) -> checks.add(check.with(
                hosts.stream().map(AgentHost::name).collect(Collectors.joining(", ", "On ", ": ")) + check.message(),
                ctl.steps(hosts.get(0)).apply(check.next()))));
        return checks;
    }

    /**
     * Returns the agents' plans one after the other, with a rebuild last. The client adds no step and replaces none.
     * It leaves out a question that a host has just answered, and what another agent has already said.
     */
    private List<NextStep> joinPlans(EtcdAgentCtl ctl) {
        List<NextStep> steps = new ArrayList<>();
        Set<Task> shown = new HashSet<>();
        for (AgentHost host : hostsWithPlan(ctl)) {
            RemoteSteps remote = ctl.steps(host);
            for (NextStep step : plan(host)) {
                Task task = new Task(remote.findHosts(step.where()), RemoteSteps.actions(step));
                boolean known = !task.hosts().isEmpty() && !task.actions().isEmpty();
                boolean answered = step.is(Show.CAUSE) && reports.keySet().containsAll(task.hosts());
                // A condition may be about the host that has planned the step, such as that it was restored.
                boolean general = step.where().kind() == Place.Kind.WHOLE_CLUSTER
                        || (!step.where().isHere() && step.condition() == null);
                boolean repeated = !shown.add(task) && general;
                boolean hearsay = step.isManual() && general && !host.equals(witness.getKey());
                if (!hearsay && !(known && (answered || repeated))) {
                    // An agent's steps speak of "this host" and "that change".
                    steps.addAll(remote.apply(List.of(step.withPrefix("From " + host.name() + ": "))));
                }
            }
        }
        steps.sort(Comparator.comparing(step -> step.condition() == Condition.QUORUM_LOST));
        return steps;
    }

    /** Returns whether the check is the only place that says what the host's steps correct. */
    private static boolean isPreflightWithoutDiagnosis(CheckView check, HealthReport report) {
        return check.id().equals(CheckView.PREFLIGHT)
                && ownReasons(report).stream().noneMatch(reason -> reason.is(ReasonKind.DIAGNOSIS));
    }

    /** What a step does, and on which of the listed hosts. */
    private record Task(List<AgentHost> hosts, List<ActionView> actions) {}

    /**
     * Returns the hosts with a cause of their own or to which the witness refers, and then the witness.
     */
    private List<AgentHost> hostsWithPlan(EtcdAgentCtl ctl) {
        AgentHost last = witness.getKey();
        List<AgentHost> referred = plan(last).stream()
                .filter(step -> step.is(Show.CAUSE))
                .flatMap(step -> ctl.steps(last).findHosts(step.where()).stream())
                .toList();
        return reports.entrySet().stream()
                .filter(entry -> entry.getKey().equals(last)
                        || referred.contains(entry.getKey())
                        || !ownReasons(entry.getValue()).isEmpty())
                .map(Map.Entry::getKey)
                .sorted(Comparator.comparing(last::equals))
                .toList();
    }

    private List<NextStep> plan(AgentHost host) {
        return Objects.requireNonNull(reports.get(host)).next();
    }
}
