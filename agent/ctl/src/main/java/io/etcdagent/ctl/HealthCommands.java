package io.etcdagent.ctl;

import static io.etcdagent.ctl.terminal.Text.formatDuration;
import static io.etcdagent.ctl.terminal.Text.formatMember;
import static io.etcdagent.ctl.terminal.Text.prefixed;

import io.etcdagent.ctl.terminal.Color;
import io.etcdagent.ctl.terminal.Table;
import io.etcdagent.protocol.AgentView;
import io.etcdagent.protocol.FailureTolerance;
import io.etcdagent.protocol.FileSize;
import io.etcdagent.protocol.HealthReport;
import io.etcdagent.protocol.HealthReport.CheckState;
import io.etcdagent.protocol.HealthReport.CheckView;
import io.etcdagent.protocol.HealthReport.ClusterHealth;
import io.etcdagent.protocol.HealthReport.MemberFinding;
import io.etcdagent.protocol.HealthReport.MemberHealth;
import io.etcdagent.protocol.HealthReport.MemberVerdict;
import io.etcdagent.protocol.HealthReport.NodeHealth;
import io.etcdagent.protocol.HealthReport.UnitView;
import io.etcdagent.protocol.LockView.DisruptionView;
import io.etcdagent.protocol.MembersView;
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
import java.util.regex.Matcher;
import java.util.regex.Pattern;
import org.jspecify.annotations.Nullable;
import picocli.CommandLine.Command;
import picocli.CommandLine.Option;

/** The commands that show the state of the cluster, its members and this node. */
final class HealthCommands {

    private static final double SECONDS_PER_DAY = 86_400;
    private static final int MAX_HEADLINE_LENGTH = 100;
    private static final Pattern DETAILS = Pattern.compile("(?<!Result:)(?<=[.:]) | (?=[(]reported by )");
    private static final Pattern SENTENCE_BREAK = Pattern.compile("(?<=\\.) (?=[A-Z])");

    private HealthCommands() {}

    @Command(
            name = "health",
            description = {
                "Show the health of the cluster and this node",
                "Works without quorum. The first line reports the most severe problem. A running operation, pending"
                        + " work and an active rollout are also shown. The exit status is 0 if healthy, 5"
                        + " if degraded, and 4 without quorum. Warnings do not affect it. -o classic uses the output"
                        + " format of 'etcdctl cluster-health'. To change the warning thresholds, see"
                        + " ETCD_AGENT_WARN_* in etcd-agent(8)."
            },
            footer = {"  etcd-agentctl health", "  etcd-agentctl health --detail"})
    static final class HealthCommand implements Subcommand {

        @Option(names = "--detail", description = "Show every check with its threshold, not just warnings")
        private boolean detail;

        @Override
        public ExitCode run(EtcdAgentCtl ctl) throws AgentException, CommandException {
            HealthReport report = ctl.agent().freshHealth();
            if (ctl.format == EtcdAgentCtl.OutputFormat.CLASSIC) {
                ctl.terminal().print(formatClassic(report));
            } else {
                ctl.print(report, this::format);
            }
            return ExitCode.of(overallVerdict(report));
        }

        private List<String> format(HealthReport report) {
            List<String> lines = formatVerdicts(report.cluster(), report.node(), report.disruption());
            List<MemberFinding> warnings = unreportedWarnings(report);
            warnings.forEach(warning -> lines.add(Color.YELLOW.apply("Warning: ") + warning.message()));
            lines.addAll(formatActivity(report));
            lines.replaceAll(line -> omitIds(line, report.members()));
            splitHeadline(lines);
            lines.add("");
            // The cluster's reasons already include the errors of the members.
            lines.addAll(formatMembers(report.members(), null));
            FailureTolerance tolerance = report.cluster().failureTolerance();
            if (tolerance != null) {
                lines.add(tolerance.describe());
            }
            if (detail) {
                lines.add(formatUnit(report.node().unit()));
                lines.add("Agent version " + report.node().agentVersion()
                        + prefixed(", cluster ", report.cluster().id()));
            }
            lines.addAll(detail ? formatAllChecks(report.checks()) : formatWarnings(unreportedChecks(report)));
            lines.addAll(NoticeLayout.formatNextSteps(
                    report.next().isEmpty() && !warnings.isEmpty()
                            ? warnings.get(0).next()
                            : report.next()));
            return lines;
        }
    }

    @Command(
            name = "members",
            description = {
                "List the members, their health and their agents",
                "AGENT is the version of the member's agent, or - if it is not running. The column needs a quorum.",
                "A member is reported as rolled-back if its data has reverted to an earlier state, for example after a disk"
                        + " image was restored. It may have lost acknowledged writes. Until it is replaced, no other"
                        + " member can be restarted. To replace it, run 'diagnose' and then 'recover'"
                        + " on its host. If it is running and you want to keep its data, use 'accept-rollback'."
            },
            footer = {"  etcd-agentctl members", "  etcd-agentctl members -o json | jq -r '.members[].id'"})
    static final class MembersCommand implements Subcommand {

        @Override
        public ExitCode run(EtcdAgentCtl ctl) throws AgentException, CommandException {
            return ctl.print(ctl.agent().members(), MembersCommand::format);
        }

        private static List<String> format(MembersView view) {
            List<String> lines = new ArrayList<>(formatMembers(view.members(), view.agents()));
            for (MemberHealth member : view.members()) {
                String error = member.error();
                if (error != null) {
                    lines.add(color(member.verdict()).apply(error));
                }
            }
            if (view.stale()) {
                lines.add(Color.YELLOW.apply("Warning: ") + "This list is "
                        + formatDuration(Duration.ofMillis(view.ageMillis()))
                        + " old, because no member returned an up-to-date list.");
            }
            return lines;
        }
    }

    /**
     * Returns the overall verdict. It is {@code UNAVAILABLE} only if the cluster is unavailable, because scripts
     * interpret that as loss of quorum.
     */
    private static Verdict overallVerdict(HealthReport report) {
        return report.verdict() == Verdict.HEALTHY
                ? Verdict.HEALTHY
                : report.cluster().verdict().worst(Verdict.DEGRADED);
    }

    /**
     * Formats the cluster and node verdicts, the more severe one first. A reason that applies to both is printed once.
     */
    private static List<String> formatVerdicts(
            ClusterHealth clusterHealth, NodeHealth node, @Nullable DisruptionView disruption) {
        ClusterHealth cluster = omitMaintenanceReason(clusterHealth, disruption);
        Set<String> printedReasons = new HashSet<>();
        List<String> lines = new ArrayList<>();
        if (HealthReport.isNodeWorse(cluster, node)) {
            lines.addAll(formatNode(node, printedReasons));
            lines.addAll(formatCluster(cluster, printedReasons));
        } else {
            lines.addAll(formatCluster(cluster, printedReasons));
            lines.addAll(formatNode(node, printedReasons));
        }
        return lines;
    }

    /**
     * Omits the reason that describes a stop or a reboot lock, because the disruption is printed separately. The reason
     * is kept if there are no others.
     */
    private static ClusterHealth omitMaintenanceReason(ClusterHealth cluster, @Nullable DisruptionView disruption) {
        if (disruption == null || !disruption.kind().needsExplicitStart()) {
            return cluster;
        }
        List<String> reasons = cluster.reasons().stream()
                .filter(reason -> !reason.contains(disruption.operation()))
                .toList();
        return reasons.isEmpty()
                ? cluster
                : new ClusterHealth(cluster.id(), cluster.verdict(), reasons, cluster.failureTolerance());
    }

    private static List<String> formatCluster(ClusterHealth cluster, Set<String> printedReasons) {
        return formatVerdict("Cluster", cluster.verdict(), cluster.reasons(), printedReasons);
    }

    private static List<String> formatNode(NodeHealth node, Set<String> printedReasons) {
        String id = node.memberId();
        String subject =
                "Member " + formatMember(node.memberName(), id == null ? "unknown ID" : id) + " on " + node.host();
        return formatVerdict(subject, node.verdict(), node.reasons(), printedReasons);
    }

    /** Returns the warnings that are neither a reason for a verdict nor a check of this node. */
    private static List<MemberFinding> unreportedWarnings(HealthReport report) {
        return report.findings().stream()
                .filter(finding ->
                        finding.warning() && !report.cluster().reasons().contains(finding.message()))
                .filter(finding -> finding.reportedBy() != null
                        || report.checks().stream()
                                .noneMatch(check -> check.id().equals(finding.id())))
                .toList();
    }

    /** The table has the IDs. They stay only where a name is ambiguous. */
    private static String omitIds(String line, List<MemberHealth> members) {
        String result = line;
        for (MemberHealth member : members) {
            if (!member.name().isEmpty()
                    && members.stream()
                                    .filter(other -> other.name().equals(member.name()))
                                    .count()
                            == 1) {
                result = result.replace(formatMember(member.name(), member.id()), member.name());
            }
        }
        return result;
    }

    /** Moves the source or the details of the cause to the next line if the first one is too long. */
    private static void splitHeadline(List<String> lines) {
        String headline = lines.get(0);
        Matcher details = DETAILS.matcher(headline);
        // The color of the verdict takes two characters.
        if (headline.length() > MAX_HEADLINE_LENGTH + 2 && details.find(headline.indexOf(": ") + 2)) {
            lines.set(0, headline.substring(0, details.start()));
            lines.add(1, "    " + headline.substring(details.end()));
        }
    }

    private static List<String> formatVerdict(
            String subject, Verdict verdict, List<String> reasons, Set<String> printedReasons) {
        Color color = switch (verdict) {
            case HEALTHY -> Color.GREEN;
            case DEGRADED -> Color.YELLOW;
            case UNKNOWN, UNAVAILABLE -> Color.RED;
        };
        List<String> lines = new ArrayList<>();
        lines.add(subject + " is " + color.apply(verdict.wireName()));
        for (String reason : reasons) {
            if (printedReasons.isEmpty()) {
                // Append the most severe finding to the first line.
                lines.set(0, lines.get(0) + ": " + reason);
            } else if (!printedReasons.contains(reason)) {
                lines.add("  " + reason);
            }
            printedReasons.add(reason);
        }
        return lines;
    }

    private static String formatUnit(UnitView unit) {
        String result = unit.result();
        return "Unit " + formatActiveState(unit)
                + (unit.subState().isEmpty() || unit.subState().equals(unit.activeState())
                        ? ""
                        : " (" + unit.subState() + ')')
                + (result.isEmpty() || result.equals("success") ? "" : " (Result: " + result + ')')
                + prefixed(" since ", unit.since())
                + formatPid(unit);
    }

    private static String formatActiveState(UnitView unit) {
        return unit.name() + (unit.activeState().equals("failed") ? " has " : " is ") + unit.activeState();
    }

    private static String formatPid(UnitView unit) {
        return unit.mainPid() == 0 ? "" : ", pid " + unit.mainPid();
    }

    /** Formats the running operation, the disruption record, the active rollout and the pending work, if any. */
    private static List<String> formatActivity(HealthReport report) {
        List<String> lines = new ArrayList<>();
        OperationView operation = report.operation();
        if (operation != null) {
            lines.add(OperationRunner.formatTitle(operation) + ": "
                    + operation.state().wireName());
            lines.add("  Phase " + operation.phase().wireName() + prefixed(": ", operation.message()));
        }
        DisruptionView disruption = report.disruption();
        if (disruption != null) {
            lines.addAll(LockCommands.formatDisruption(disruption));
        }
        RolloutView rollout = report.rollout();
        if (rollout != null) {
            lines.addAll(RolloutFormatter.formatSummary(rollout));
        }
        String warning = report.coordinationWarning();
        // The warning about a stop or a reboot only repeats its disruption record.
        if (warning != null
                && !(disruption != null
                        && disruption.kind().needsExplicitStart()
                        && warning.contains(disruption.operation()))) {
            String prefix = Color.YELLOW.apply("Warning: ");
            for (String sentence : SENTENCE_BREAK.split(warning, -1)) {
                lines.add(prefix + sentence);
                prefix = "  ";
            }
        }
        return lines;
    }

    /** Formats the table of the members, with a column for their agents unless {@code agents} is null. */
    private static List<String> formatMembers(List<MemberHealth> members, @Nullable List<AgentView> agents) {
        if (members.isEmpty()) {
            return List.of("No member list is available.");
        }
        Table table = new Table(
                "ID",
                "NAME",
                "VERDICT",
                "ROLE",
                "VERSION",
                "RAFT INDEX",
                "APPLIED",
                "DB SIZE",
                "IN USE",
                "ENDPOINT",
                agents == null ? "" : "AGENT");
        for (MemberHealth member : members) {
            String endpoint = member.endpoint();
            table.addRow(
                    member.id(),
                    orDash(member.name()),
                    color(member.verdict()).apply(member.verdict().wireName()),
                    member.leader() ? "leader" : member.learner() ? "learner" : "voter",
                    orDash(member.version()),
                    member.raftIndex() == 0 ? "-" : Long.toUnsignedString(member.raftIndex()),
                    member.raftAppliedIndex() == 0 ? "-" : Long.toUnsignedString(member.raftAppliedIndex()),
                    member.dbSize() == 0 ? "-" : FileSize.format(member.dbSize()),
                    member.dbSizeInUse() == 0 ? "-" : FileSize.format(member.dbSizeInUse()),
                    endpoint == null ? "-" : endpoint,
                    agents == null ? "" : findAgentVersion(member, agents));
        }
        return table.lines();
    }

    private static String findAgentVersion(MemberHealth member, List<AgentView> agents) {
        return agents.stream()
                .filter(agent -> agent.memberId().equals(member.id()))
                .map(AgentView::agentVersion)
                .findFirst()
                .orElse("-");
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

    /** Returns the checks whose message has not been printed as a reason for the node's verdict. */
    private static List<CheckView> unreportedChecks(HealthReport report) {
        return report.checks().stream()
                .filter(check ->
                        report.node().reasons().stream().noneMatch(reason -> reason.startsWith(check.message())))
                .toList();
    }

    /** Formats the checks in a warning or critical state. A check without a result is not a warning. */
    private static List<String> formatWarnings(List<CheckView> checks) {
        return formatChecks(
                checks.stream()
                        .filter(check -> check.state() == CheckState.WARNING || check.state() == CheckState.CRITICAL)
                        .toList(),
                false);
    }

    private static List<String> formatAllChecks(List<CheckView> checks) {
        return checks.isEmpty() ? List.of("", "No checks are enabled.") : formatChecks(checks, true);
    }

    private static List<String> formatChecks(List<CheckView> checks, boolean showThresholds) {
        if (checks.isEmpty()) {
            return List.of();
        }
        Table table = new Table();
        for (CheckView check : checks) {
            table.addRow(
                    color(check.state()).apply(check.state().wireName()),
                    Color.BOLD.apply(check.id()),
                    check.message());
            String remedy = check.remedy();
            if (remedy != null) {
                table.addRow("", "", remedy);
            }
            if (showThresholds) {
                Double threshold = check.threshold();
                String prefix = threshold == null ? "" : "Threshold: " + formatValue(threshold, check.unit()) + ". ";
                table.addRow("", "", Color.FAINT.apply(prefix + check.rationale()));
            }
        }
        List<String> lines = new ArrayList<>(List.of(""));
        lines.addAll(NoticeLayout.indent(table.lines()));
        return lines;
    }

    private static Color color(CheckState state) {
        return switch (state) {
            case OK -> Color.GREEN;
            case WARNING -> Color.YELLOW;
            case CRITICAL -> Color.RED;
            case UNKNOWN -> Color.FAINT;
        };
    }

    private static String formatValue(double value, String unit) {
        return switch (unit) {
            case "percent" -> formatNumber(value) + "%";
            case "seconds" -> formatSeconds(value);
            default -> formatNumber(value);
        };
    }

    private static String formatSeconds(double value) {
        if (value < 1) {
            return formatNumber(value * 1000) + " ms";
        }
        return value < SECONDS_PER_DAY
                ? formatDuration(Duration.ofMillis(Math.round(value * 1000)))
                : formatNumber(value / SECONDS_PER_DAY) + " d";
    }

    private static String formatNumber(double value) {
        return String.format(Locale.ROOT, value == Math.rint(value) ? "%.0f" : "%.1f", value);
    }

    /**
     * Reproduces the output of {@code etcdctl cluster-health} (etcd 3.3, v2 API) for existing scripts. There is one
     * difference: {@code unavailable} in the last line means that quorum is lost, not that every member is unhealthy.
     */
    private static List<String> formatClassic(HealthReport report) {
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
                            + (error == null ? "no response" : stripMemberAndUrl(error, member, endpoint)));
                    lines.add(subject + " is unreachable: [" + endpoint + "] are all unreachable");
                }
            }
        }
        lines.add("cluster is " + overallVerdict(report).wireName());
        return lines;
    }

    /** Reduces an error to its cause, because the classic format already names the member and the URL. */
    private static String stripMemberAndUrl(String error, MemberHealth member, String endpoint) {
        return error.replace(formatMember(member.name(), member.id()) + " is unreachable: ", "")
                .replace(" (" + endpoint + ')', "");
    }
}
