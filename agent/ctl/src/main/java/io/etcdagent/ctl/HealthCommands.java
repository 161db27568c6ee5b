package io.etcdagent.ctl;

import static io.etcdagent.ctl.terminal.Text.duration;
import static io.etcdagent.ctl.terminal.Text.member;
import static io.etcdagent.ctl.terminal.Text.prefixed;

import io.etcdagent.ctl.terminal.Color;
import io.etcdagent.ctl.terminal.Table;
import io.etcdagent.protocol.AgentsView;
import io.etcdagent.protocol.AgentsView.AgentView;
import io.etcdagent.protocol.FileSize;
import io.etcdagent.protocol.HealthReport;
import io.etcdagent.protocol.HealthReport.CheckState;
import io.etcdagent.protocol.HealthReport.CheckView;
import io.etcdagent.protocol.HealthReport.ClusterHealth;
import io.etcdagent.protocol.HealthReport.ExternalChange;
import io.etcdagent.protocol.HealthReport.MemberHealth;
import io.etcdagent.protocol.HealthReport.MemberVerdict;
import io.etcdagent.protocol.HealthReport.NodeHealth;
import io.etcdagent.protocol.HealthReport.UnitView;
import io.etcdagent.protocol.LockView.DisruptionView;
import io.etcdagent.protocol.MembersView;
import io.etcdagent.protocol.NodeView;
import io.etcdagent.protocol.OperationView;
import io.etcdagent.protocol.RolloutView;
import io.etcdagent.protocol.Verdict;
import io.etcdagent.protocol.client.AgentException;
import java.time.Duration;
import java.util.ArrayList;
import java.util.HashSet;
import java.util.List;
import java.util.Locale;
import java.util.Set;
import org.jspecify.annotations.Nullable;
import picocli.CommandLine.Command;
import picocli.CommandLine.Option;

/** The commands that show the state of the cluster, its members and this node. */
final class HealthCommands {

    private static final double SECONDS_PER_DAY = 86_400;

    private HealthCommands() {}

    @Command(
            name = "health",
            description = {
                "Show the health of the cluster and this node",
                "Works without quorum. The first line names the worst finding. The exit status is 0 if all is healthy, 5 if not, and 4 without quorum; a"
                        + " warning does not change it. -o classic prints the format of etcdctl cluster-health. To"
                        + " change the thresholds for warnings, see ETCD_AGENT_WARN_* in etcd-agent(8)."
            },
            footer = {"  etcd-agentctl health", "  etcd-agentctl health --detail"})
    static final class HealthCommand implements Subcommand {

        @Option(names = "--detail", description = "Show every check with its threshold, not only warnings")
        private boolean detail;

        @Override
        public ExitCode run(EtcdAgentCtl ctl) throws AgentException, CommandException {
            HealthReport report = ctl.agent().freshHealth();
            if (ctl.format == EtcdAgentCtl.OutputFormat.CLASSIC) {
                ctl.terminal().print(classic(report));
            } else {
                ctl.print(report, this::lines);
            }
            return ExitCode.of(serviceVerdict(report));
        }

        private List<String> lines(HealthReport report) {
            List<String> lines = verdicts(report.cluster(), report.node());
            lines.addAll(maintenance(report.disruption(), report.rollout()));
            lines.add("");
            lines.addAll(members(report.members()));
            lines.addAll(detail ? allChecks(report.checks()) : warnings(unreportedChecks(report)));
            return lines;
        }
    }

    @Command(
            name = "members",
            description = {
                "List the members and whether each one responds",
                "A member is rolled-back if its data is older than before, for example after an old disk image was"
                        + " restored. It may have lost confirmed writes. No other member is restarted until you replace"
                        + " it: run diagnose and then recover on its host. If the restore was intended, see accept-rollback."
            },
            footer = {"  etcd-agentctl members", "  etcd-agentctl members -o json | jq -r '.members[].id'"})
    static final class MembersCommand implements Subcommand {

        @Override
        public ExitCode run(EtcdAgentCtl ctl) throws AgentException, CommandException {
            return ctl.print(ctl.agent().members(), MembersCommand::lines);
        }

        private static List<String> lines(MembersView view) {
            List<String> lines = new ArrayList<>(members(view.members()));
            if (view.stale()) {
                lines.add(Color.YELLOW.apply("this list is " + duration(Duration.ofMillis(view.ageMillis()))
                        + " old: no member returned a newer one"));
            }
            return lines;
        }
    }

    @Command(
            name = "status",
            description = {
                "Show this node's state and any operation running on it",
                "Also shows changes to etcd that the agent did not make."
            },
            footer = {"  etcd-agentctl status", "  etcd-agentctl status -o json | jq .operation"})
    static final class StatusCommand implements Subcommand {

        @Override
        public ExitCode run(EtcdAgentCtl ctl) throws AgentException, CommandException {
            return ctl.print(ctl.agent().node(), StatusCommand::lines);
        }

        private static List<String> lines(NodeView view) {
            List<String> lines = verdicts(view.cluster(), view.node());
            lines.add("agent " + view.node().agentVersion());
            OperationView operation = view.operation();
            if (operation != null) {
                lines.add("operation " + operation.id() + " (" + OperationCommands.describe(operation) + ") is "
                        + operation.state().wireName() + ", phase "
                        + operation.phase().wireName() + prefixed(": ", operation.message()));
            }
            lines.addAll(maintenance(view.disruption(), view.rollout()));
            String coordination = view.coordinationWarning();
            if (coordination != null && !coordination.isEmpty()) {
                lines.add(Color.YELLOW.apply("warning: ") + coordination);
            }
            return lines;
        }
    }

    @Command(
            name = "agents",
            description = "List the agents running in this cluster",
            footer = {"  etcd-agentctl agents", "  etcd-agentctl agents -o json"})
    static final class AgentsCommand implements Subcommand {

        @Override
        public ExitCode run(EtcdAgentCtl ctl) throws AgentException, CommandException {
            return ctl.print(ctl.agent().agents(), AgentsCommand::lines);
        }

        private static List<String> lines(AgentsView view) {
            if (view.agents().isEmpty()) {
                return List.of("no agents are registered");
            }
            Table table = new Table("MEMBER", "NAME", "HOST", "AGENT", "SINCE");
            for (AgentView agent : view.agents()) {
                table.row(agent.memberId(), agent.memberName(), agent.host(), agent.agentVersion(), agent.since());
            }
            return table.lines();
        }
    }

    /** The overall verdict, except that only the cluster can be unavailable: scripts take that to mean no quorum. */
    private static Verdict serviceVerdict(HealthReport report) {
        return report.verdict() == Verdict.HEALTHY
                ? Verdict.HEALTHY
                : report.cluster().verdict().worst(Verdict.DEGRADED);
    }

    /** The verdicts on the cluster and on this node, the worse one first. A reason that both have is printed once. */
    private static List<String> verdicts(ClusterHealth cluster, NodeHealth node) {
        Set<String> printed = new HashSet<>();
        List<String> lines = new ArrayList<>();
        if (HealthReport.isNodeWorse(cluster, node)) {
            lines.addAll(node(node, printed));
            lines.addAll(cluster(cluster, printed));
        } else {
            lines.addAll(cluster(cluster, printed));
            lines.addAll(node(node, printed));
        }
        return lines;
    }

    private static List<String> cluster(ClusterHealth cluster, Set<String> printed) {
        return verdict("cluster" + prefixed(" ", cluster.id()), cluster.verdict(), cluster.reasons(), printed);
    }

    private static List<String> node(NodeHealth node, Set<String> printed) {
        String id = node.memberId();
        String subject = "member " + member(node.memberName(), id == null ? "unknown ID" : id) + " on " + node.host();
        List<String> lines = verdict(subject, node.verdict(), node.reasons(), printed);
        lines.add(unit(node.unit()));
        ExternalChange externalChange = node.externalChange();
        if (externalChange != null) {
            lines.add(Color.YELLOW.apply("note:") + ' ' + externalChange.message() + " (seen "
                    + externalChange.detectedAt() + ')');
        }
        if (node.verdict() != Verdict.HEALTHY && !node.stale()) {
            lines.add("next, on " + node.host() + ": etcd-agentctl diagnose");
        }
        return lines;
    }

    private static List<String> verdict(String subject, Verdict verdict, List<String> reasons, Set<String> printed) {
        Color color = switch (verdict) {
            case HEALTHY -> Color.GREEN;
            case DEGRADED -> Color.YELLOW;
            case UNAVAILABLE -> Color.RED;
        };
        List<String> lines = new ArrayList<>();
        lines.add(subject + " is " + color.apply(verdict.wireName()));
        for (String reason : reasons) {
            if (printed.isEmpty()) {
                // The worst finding belongs in the first line.
                lines.set(0, lines.get(0) + ": " + reason);
            } else if (!printed.contains(reason)) {
                lines.add("  " + reason);
            }
            printed.add(reason);
        }
        return lines;
    }

    private static String unit(UnitView unit) {
        return "unit " + unit.name() + " is " + unit.activeState()
                + (unit.subState().isEmpty() ? "" : " (" + unit.subState() + ')')
                + prefixed(" since ", unit.since())
                + (unit.mainPid() == 0 ? "" : ", pid " + unit.mainPid())
                + (unit.result().equals("success") ? "" : prefixed(", result ", unit.result()));
    }

    /** The member that is down on purpose, and the current rollout; empty if there is neither. */
    private static List<String> maintenance(@Nullable DisruptionView disruption, @Nullable RolloutView rollout) {
        List<String> lines = new ArrayList<>();
        if (disruption != null) {
            lines.addAll(LockCommands.disruption(disruption));
        }
        if (rollout != null) {
            lines.addAll(RolloutText.summary(rollout));
        }
        return lines;
    }

    /** A table of the members, followed by their errors. */
    private static List<String> members(List<MemberHealth> members) {
        if (members.isEmpty()) {
            return List.of("no members are known");
        }
        Table table = new Table(
                "ID", "NAME", "VERDICT", "ROLE", "VERSION", "RAFT INDEX", "APPLIED", "DB SIZE", "IN USE", "ENDPOINT");
        for (MemberHealth member : members) {
            String endpoint = member.endpoint();
            table.row(
                    member.id(),
                    orDash(member.name()),
                    color(member.verdict()).apply(member.verdict().wireName()),
                    member.leader() ? "leader" : member.learner() ? "learner" : "voter",
                    orDash(member.version()),
                    member.raftIndex() == 0 ? "-" : Long.toUnsignedString(member.raftIndex()),
                    member.raftAppliedIndex() == 0 ? "-" : Long.toUnsignedString(member.raftAppliedIndex()),
                    member.dbSize() == 0 ? "-" : FileSize.format(member.dbSize()),
                    member.dbSizeInUse() == 0 ? "-" : FileSize.format(member.dbSizeInUse()),
                    endpoint == null ? "-" : endpoint);
        }
        List<String> lines = new ArrayList<>(table.lines());
        for (MemberHealth member : members) {
            String error = member.error();
            if (error != null) {
                lines.add(color(member.verdict()).apply(member(member.name(), member.id())) + ": " + error);
            }
        }
        return lines;
    }

    private static String orDash(String text) {
        return text.isEmpty() ? "-" : text;
    }

    private static Color color(MemberVerdict verdict) {
        return switch (verdict) {
            case HEALTHY -> Color.GREEN;
            case UNSTARTED -> Color.YELLOW;
            case UNHEALTHY, UNREACHABLE, ROLLED_BACK -> Color.RED;
        };
    }

    /** The checks, without those whose finding is one of the reasons. */
    private static List<CheckView> unreportedChecks(HealthReport report) {
        return report.checks().stream()
                .filter(check -> !report.node().reasons().contains(check.message()))
                .toList();
    }

    /** The checks that warn, and what to do; empty if there are none. A check without a result is not a warning. */
    private static List<String> warnings(List<CheckView> checks) {
        List<String> lines = new ArrayList<>();
        for (CheckView check : checks) {
            if (check.state() == CheckState.WARNING || check.state() == CheckState.CRITICAL) {
                if (lines.isEmpty()) {
                    lines.add("");
                    lines.add("warnings (for all checks: etcd-agentctl health --detail):");
                }
                lines.addAll(check(check));
            }
        }
        return lines;
    }

    /** Every check with its threshold and the reason for that. */
    private static List<String> allChecks(List<CheckView> checks) {
        List<String> lines = new ArrayList<>(List.of("", "checks:"));
        if (checks.isEmpty()) {
            lines.add("  none: all are turned off, or the agent is too old");
        }
        for (CheckView check : checks) {
            lines.addAll(check(check));
            Double threshold = check.threshold();
            String from = threshold == null ? "" : "threshold " + formatValue(threshold, check.unit()) + ": ";
            lines.add("      " + Color.FAINT.apply(from + check.rationale()));
        }
        return lines;
    }

    private static List<String> check(CheckView check) {
        Color color = switch (check.state()) {
            case OK -> Color.GREEN;
            case WARNING -> Color.YELLOW;
            case CRITICAL -> Color.RED;
            case UNKNOWN -> Color.FAINT;
        };
        String found = "  "
                + color.apply(String.format(Locale.ROOT, "%-8s", check.state().wireName())) + ' '
                + Color.BOLD.apply(check.id()) + ": " + check.message();
        String remedy = check.remedy();
        return remedy == null ? List.of(found) : List.of(found, "      next: " + remedy);
    }

    private static String formatValue(double value, String unit) {
        return switch (unit) {
            case "percent" -> formatNumber(value) + " %";
            case "seconds" -> formatSeconds(value);
            default -> formatNumber(value);
        };
    }

    private static String formatSeconds(double value) {
        if (value < 1) {
            return formatNumber(value * 1000) + " ms";
        }
        return value < SECONDS_PER_DAY
                ? duration(Duration.ofMillis(Math.round(value * 1000)))
                : formatNumber(value / SECONDS_PER_DAY) + " d";
    }

    private static String formatNumber(double value) {
        return String.format(Locale.ROOT, value == Math.rint(value) ? "%.0f" : "%.1f", value);
    }

    /**
     * The lines of {@code etcdctl cluster-health} of etcd's version 2 API, for scripts that read them (etcd 3.3,
     * {@code etcdctl/ctlv2/command/cluster_health.go}). Unlike in the original, the last line depends on the quorum:
     * {@code unavailable} means that there is none, not that no member at all is healthy.
     */
    private static List<String> classic(HealthReport report) {
        if (report.members().isEmpty()) {
            return List.of("cluster may be unhealthy: failed to list members");
        }
        List<String> lines = new ArrayList<>();
        for (MemberHealth member : report.members()) {
            String subject = "member " + member.id();
            String endpoint = member.endpoint();
            if (endpoint == null) {
                lines.add(subject + " is unreachable: no available published client urls");
                continue;
            }
            switch (member.verdict()) {
                case HEALTHY -> lines.add(subject + " is healthy: got healthy result from " + endpoint);
                case UNHEALTHY, ROLLED_BACK ->
                    lines.add(subject + " is unhealthy: got unhealthy result from " + endpoint);
                case UNREACHABLE, UNSTARTED -> {
                    String error = member.error();
                    lines.add("failed to check the health of " + subject + " on " + endpoint + ": "
                            + (error == null ? "no answer" : error));
                    lines.add(subject + " is unreachable: [" + endpoint + "] are all unreachable");
                }
            }
        }
        lines.add("cluster is " + serviceVerdict(report).wireName());
        return lines;
    }
}
