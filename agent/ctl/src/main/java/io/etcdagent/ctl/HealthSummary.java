package io.etcdagent.ctl;

import io.etcdagent.protocol.HealthReport;
import io.etcdagent.protocol.HealthReport.CheckState;
import io.etcdagent.protocol.HealthReport.CheckView;
import io.etcdagent.protocol.HealthReport.ClusterHealth;
import io.etcdagent.protocol.HealthReport.NodeHealth;
import io.etcdagent.protocol.NextStep;
import io.etcdagent.protocol.NextStep.Condition;
import io.etcdagent.protocol.Reason;
import io.etcdagent.protocol.Reason.Impact;
import io.etcdagent.protocol.ReasonKind;
import io.etcdagent.protocol.Verdict;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.stream.Stream;

/** Combines the health reports of several hosts. Without a quorum, only each host knows its own cause. */
final class HealthSummary {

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
    static HealthReport merge(Map<AgentHost, HealthReport> reports, List<String> problems, EtcdAgentCtl ctl) {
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
                summary.mergeChecks(),
                summary.mergeSteps(ctl));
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

    /** What a host says of itself replaces what the witness has seen or heard of it. */
    private List<Reason> mergeReasons() {
        HealthReport base = witness.getValue();
        List<Reason> general = new ArrayList<>(base.reasons());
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

    /** A host with a diagnosis has said enough. A warning that all hosts have is shown once. */
    private List<CheckView> mergeChecks() {
        Map<CheckView, List<String>> hostsByCheck = new LinkedHashMap<>();
        reports.forEach((host, report) -> report.checks().stream()
                .filter(check -> check.state() == CheckState.WARNING
                        && ownReasons(report).isEmpty())
                .forEach(check -> hostsByCheck
                        .computeIfAbsent(check, ignored -> new ArrayList<>())
                        .add(host.name())));
        List<CheckView> checks = new ArrayList<>();
        hostsByCheck.forEach((check, hosts) -> checks.add(new CheckView(
                check.id(),
                check.state(),
                "On " + String.join(", ", hosts) + ": " + check.message(),
                check.value(),
                check.threshold(),
                check.unit(),
                check.rationale(),
                check.remedy())));
        return checks;
    }

    /** The steps of the hosts with a cause come first, and a rebuild last. No step asks a host that has just answered. */
    private List<NextStep> mergeSteps(EtcdAgentCtl ctl) {
        Map<String, NextStep> steps = new LinkedHashMap<>();
        // Where the witness says to ask another host, that host's answer takes the place of the step.
        List<AgentHost> referred = witness.getValue().next().stream()
                .filter(HealthSummary::findsCause)
                .flatMap(step -> ctl.steps(witness.getKey()).findTargets(step).stream())
                .toList();
        for (Map.Entry<AgentHost, HealthReport> entry : reports.entrySet()) {
            if (!entry.equals(witness)
                    && (referred.contains(entry.getKey())
                            || !ownReasons(entry.getValue()).isEmpty())) {
                addSteps(ctl.steps(entry.getKey()), entry.getValue().next(), steps);
            }
        }
        addSteps(ctl.steps(witness.getKey()), witness.getValue().next(), steps);
        return steps.values().stream()
                .sorted(Comparator.comparing(step -> step.condition() == Condition.QUORUM_LOST))
                .toList();
    }

    private void addSteps(RemoteSteps remote, List<NextStep> plan, Map<String, NextStep> steps) {
        boolean isWitness = remote.origin().equals(witness.getKey());
        // The advice to repair the other hosts is given once, by the witness.
        boolean aboutOthers = plan.stream().anyMatch(HealthSummary::findsCause);
        for (NextStep step : plan) {
            List<AgentHost> targets = remote.findTargets(step);
            if (step.command() == null && (isWitness || !aboutOthers)) {
                steps.putIfAbsent(remote.origin().name() + step.purpose(), aboutOthers ? step : label(step, remote));
            } else if (step.command() != null && !findsCause(step)) {
                boolean aboutOrigin = !aboutOthers && step.condition() != Condition.QUORUM_LOST;
                for (NextStep local : remote.apply(List.of(step))) {
                    String key = local.command() + " " + local.target();
                    // A host's own steps are a sequence, which stays whole even if another host has suggested a part.
                    boolean repeats = aboutOrigin && step.target() == null && steps.containsKey(key);
                    steps.putIfAbsent(
                            repeats ? remote.origin().name() + key : key,
                            aboutOrigin && local.target() == null ? label(local, remote) : local);
                }
            } else if (findsCause(step) && isWitness && targets.isEmpty()) {
                steps.putIfAbsent(step.text(), step);
            }
        }
    }

    /** An agent's steps speak of "this host" and "that change". */
    private static NextStep label(NextStep step, RemoteSteps remote) {
        return step.withPurpose("For " + remote.origin().name() + ": " + step.purpose());
    }

    /** A host that says to ask it again, after a repair or a wait, has not given that answer yet. */
    private static boolean findsCause(NextStep step) {
        NextStep findCause = NextStep.findCause();
        return step.target() == null ? step.equals(findCause) : Objects.equals(step.command(), findCause.command());
    }
}
