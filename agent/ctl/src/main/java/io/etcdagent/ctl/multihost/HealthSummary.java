package io.etcdagent.ctl.multihost;

import io.etcdagent.ctl.core.AgentHost;
import io.etcdagent.ctl.core.EtcdAgentCtl;
import io.etcdagent.ctl.core.RemoteSteps;
import io.etcdagent.ctl.core.Ways;
import io.etcdagent.protocol.Action.Show;
import io.etcdagent.protocol.DiagnosisId;
import io.etcdagent.protocol.HealthReport;
import io.etcdagent.protocol.HealthReport.ClusterHealth;
import io.etcdagent.protocol.HealthReport.NodeHealth;
import io.etcdagent.protocol.LastIncident;
import io.etcdagent.protocol.NextStep;
import io.etcdagent.protocol.NextStep.ActionView;
import io.etcdagent.protocol.NextStep.Condition;
import io.etcdagent.protocol.Place;
import io.etcdagent.protocol.Reason;
import io.etcdagent.protocol.Reason.Impact;
import io.etcdagent.protocol.Verdict;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.EnumMap;
import java.util.HashMap;
import java.util.HashSet;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Set;
import java.util.TreeMap;
import java.util.stream.Stream;

/** Combines the health reports of several hosts. Without a quorum, only each host knows its own cause. */
public final class HealthSummary {

    /** The reports by the name of their host, so that the order of the list changes nothing. */
    private final Map<AgentHost, HealthReport> reports;

    /** The host that sees most of the cluster. */
    private final Map.Entry<AgentHost, HealthReport> witness;

    private HealthSummary(Map<AgentHost, HealthReport> reports) {
        this.reports = new TreeMap<>(Comparator.comparing(AgentHost::name)
                .thenComparing(host -> host.address().orElse("")));
        reports.forEach((host, report) -> this.reports.put(host, Ways.select(report)));
        this.witness = this.reports.entrySet().stream()
                .min(Map.Entry.comparingByValue(Comparator.comparing(
                                (HealthReport report) -> !report.cluster().hasQuorum())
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
                                summary.listReasons(ctl),
                                problems.stream().map(problem -> Reason.of(DiagnosisId.AGENT_DOWN, problem)))
                        .toList(),
                reports.values().stream()
                        .map(HealthReport::operation)
                        .filter(Objects::nonNull)
                        .findFirst()
                        .orElse(null),
                base.disruption(),
                base.rollout(),
                List.of(),
                summary.joinPlans(ctl),
                LastIncident.select(reports.values().stream()
                                .flatMap(report -> Stream.ofNullable(report.lastIncident()))
                                .toList())
                        .orElse(null));
    }

    /** Returns the problems that only that host can know, or knows best. */
    private static List<Reason> ownReasons(HealthReport report) {
        return report.reasons().stream()
                .filter(reason -> reason.local() && reason.is(Impact.PROBLEM))
                .toList();
    }

    /** Returns what the witness sees, what each host says of itself, and any first problem that the witness lacks, by rank. */
    private Stream<Reason> listReasons(EtcdAgentCtl ctl) {
        HealthReport base = witness.getValue();
        List<Reason> reasons =
                new ArrayList<>(ctl.steps(witness.getKey()).apply(base).reasons());
        reasons.removeIf(reason -> reason.local() || isSuperseded(reason));
        Map<List<Object>, Reason> firstByStatement = new HashMap<>();
        Map<Reason, List<String>> hostsByReason = new LinkedHashMap<>();
        reports.forEach((host, report) -> {
            List<Reason> all = report.reasons().stream()
                    .map(reason -> reason.withNext(ctl.steps(host)
                            .apply(reason.next().stream()
                                    .map(step -> step.fromHost(host.name()))
                                    .toList())))
                    .toList();
            for (Reason reason : all) {
                boolean unseen = reason.equals(all.get(0))
                        && reason.is(Impact.PROBLEM)
                        && !isSuperseded(reason)
                        && base.reasons().stream()
                                .noneMatch(known -> known.id().equals(reason.id())
                                        && known.is(Impact.PROBLEM)
                                        && known.rank() <= reason.rank());
                if (reason.local() || unseen) {
                    // The screen joins the warnings that have a summary.
                    boolean joinable = reason.summary() == null && (reason.is(Impact.WARNING) || !reason.local());
                    Reason first = joinable
                            ? firstByStatement.computeIfAbsent(
                                    List.of(reason.rank(), reason.statement()), key -> reason)
                            : reason;
                    hostsByReason
                            .computeIfAbsent(first, key -> new ArrayList<>())
                            .add(host.name());
                }
            }
        });
        // Within a rank, what concerns the whole cluster comes first, and then a host's word about itself.
        List<Reason> merged = new ArrayList<>(
                reasons.stream().filter(reason -> reason.memberIds().isEmpty()).toList());
        hostsByReason.forEach((reason, hosts) -> (reason.local() ? merged : reasons).add(reason.fromHosts(hosts)));
        return Stream.concat(merged.stream(), reasons.stream())
                .distinct()
                .sorted(Comparator.comparing(Reason::impact).thenComparingInt(Reason::rank));
    }

    /** Returns whether the host that a reason is about has said something as urgent of itself, or has no such warning. */
    private boolean isSuperseded(Reason reason) {
        return reports.values().stream()
                .filter(report -> report.node().memberId() != null
                        && reason.memberIds().equals(List.of(report.node().memberId())))
                .anyMatch(report -> reason.is(Impact.PROBLEM)
                        ? !reason.is(DiagnosisId.MAINTENANCE)
                                && ownReasons(report).stream().anyMatch(own -> own.rank() <= reason.rank())
                        : reason.summary() != null
                                || report.reasons().stream()
                                        .anyMatch(own -> own.local() && own.id().equals(reason.id())));
    }

    /**
     * Returns the agents' plans one after the other, with a rebuild last. The client adds no step and replaces none.
     * It leaves out a question that a host has just answered, and what another agent has already said.
     */
    private List<NextStep> joinPlans(EtcdAgentCtl ctl) {
        Map<Order, List<NextStep>> steps = new EnumMap<>(Order.class);
        Set<Task> shown = new HashSet<>();
        Set<String> sharedWork = new HashSet<>();
        for (AgentHost host : hostsWithPlan(ctl)) {
            RemoteSteps remote = ctl.steps(host);
            Order order = Order.FIRST;
            for (NextStep step : plan(host)) {
                if (step.condition() != Condition.PREVIOUS_STEP) {
                    order = step.condition() == Condition.QUORUM_LOST ? Order.LAST_RESORT : Order.FIRST;
                }
                Task task = new Task(remote.findHosts(step.where()), RemoteSteps.actions(step));
                boolean known = !task.hosts().isEmpty() && !task.actions().isEmpty();
                boolean answered = step.is(Show.CAUSE) && reports.keySet().containsAll(task.hosts());
                // A condition may be about the host that has planned the step, such as that it was restored.
                boolean general = step.where().kind() == Place.Kind.WHOLE_CLUSTER
                        || (!step.where().isHere() && step.condition() == null);
                boolean repeated = !shown.add(task) && general;
                boolean secondHand = step.isManual() && general && !host.equals(witness.getKey());
                // A host that has its own plan needs no guess from another.
                boolean superseded = step.isManual()
                        && general
                        && !task.hosts().isEmpty()
                        && task.hosts().stream()
                                .allMatch(other -> reports.containsKey(other)
                                        && !ownReasons(reports.get(other)).isEmpty());
                boolean redundant =
                        secondHand || superseded || (known && (answered || repeated || isPlannedThere(step, task)));
                if (!redundant && (step.id() == null || sharedWork.add(step.id()))) {
                    steps.computeIfAbsent(order, key -> new ArrayList<>())
                            .addAll(remote.apply(List.of(step.fromHost(host.name()))));
                } else if (order == Order.FIRST && step.condition() != Condition.PREVIOUS_STEP) {
                    order = Order.AFTER_OTHER_HOSTS;
                }
            }
        }
        return steps.values().stream().flatMap(List::stream).toList();
    }

    /** Where a step stands in the joined plan. One that continues another keeps that one's place. */
    private enum Order {
        FIRST,
        /** It continues a step that was left out in favor of another host's own plan. */
        AFTER_OTHER_HOSTS,
        LAST_RESORT
    }

    /** Returns whether the step is an alternative for other hosts, each of which has it in its own first step. */
    private boolean isPlannedThere(NextStep step, Task task) {
        return step.condition() == Condition.OTHER
                && !step.where().isHere()
                && task.hosts().stream()
                        .allMatch(other -> reports.containsKey(other)
                                && plan(other).stream()
                                        .limit(1)
                                        .anyMatch(own -> own.where().isHere()
                                                && RemoteSteps.actions(own).containsAll(task.actions())));
    }

    /** What a step does, and on which of the listed hosts. */
    private record Task(List<AgentHost> hosts, List<ActionView> actions) {}

    /**
     * Returns the hosts with a cause of their own or to which the witness refers, the worst first, and the witness.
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
                .sorted(Comparator.comparingInt(
                                (Map.Entry<AgentHost, HealthReport> entry) -> ownReasons(entry.getValue()).stream()
                                        .mapToInt(Reason::rank)
                                        .min()
                                        .orElse(Integer.MAX_VALUE))
                        .thenComparing(witness::equals))
                .map(Map.Entry::getKey)
                .toList();
    }

    private List<NextStep> plan(AgentHost host) {
        return Objects.requireNonNull(reports.get(host)).next();
    }
}
