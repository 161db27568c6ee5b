package io.etcdagent.ctl.health;

import io.etcdagent.ctl.core.AgentHost;
import io.etcdagent.ctl.core.ClusterCommand;
import io.etcdagent.ctl.core.CommandException;
import io.etcdagent.ctl.core.EtcdAgentCtl;
import io.etcdagent.ctl.core.ExitCode;
import io.etcdagent.ctl.core.HostCommand;
import io.etcdagent.ctl.core.RemoteSteps;
import io.etcdagent.ctl.core.Subcommand;
import io.etcdagent.ctl.core.Ways;
import io.etcdagent.ctl.multihost.HealthSummary;
import io.etcdagent.ctl.multihost.Survey;
import io.etcdagent.ctl.terminal.Table;
import io.etcdagent.protocol.Action.Show;
import io.etcdagent.protocol.AgentView;
import io.etcdagent.protocol.Durations;
import io.etcdagent.protocol.FileSize;
import io.etcdagent.protocol.HealthReport;
import io.etcdagent.protocol.HealthReport.MemberHealth;
import io.etcdagent.protocol.HealthReport.MemberVerdict;
import io.etcdagent.protocol.MembersView;
import io.etcdagent.protocol.NextStep;
import io.etcdagent.protocol.Place;
import io.etcdagent.protocol.Verdict;
import io.etcdagent.protocol.client.AgentException;
import io.etcdagent.protocol.client.AgentUnreachableException;
import io.etcdagent.protocol.text.Color;
import io.etcdagent.protocol.text.Paragraph;
import java.net.URI;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Set;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;
import picocli.CommandLine.Command;
import picocli.CommandLine.Option;

/** The commands that show the state of the cluster, its members and this node. */
public final class HealthCommands {

    private HealthCommands() {}

    @Command(
            name = "health",
            description = {
                "Show the cluster's health, any cause, and the next step",
                "The one command for an incident. It works without a quorum, and diagnoses the local member if that is unhealthy."
                        + " The first line reports the most severe problem. A running operation, pending work and an active rollout are"
                        + " also shown. The exit status is 0 if healthy, 5 if degraded, and 4 without quorum. Warnings do not affect it."
                        + " Lines are broken at 80 columns, or at $COLUMNS. -o classic uses the output format of 'etcdctl cluster-health'."
                        + " With a list in --host, asks every agent, and so shows each member's cause without a quorum."
                        + " To change the warning thresholds, see ETCD_AGENT_WARN_* in etcd-agent(8)."
            },
            footer = {"  etcd-agentctl health", "  etcd-agentctl health --detail"})
    public static final class HealthCommand implements Subcommand {
        private static final String DETAIL = "health --detail";

        @Option(
                names = "--detail",
                description = "Show every problem, step and check, and the Raft positions and endpoints")
        private boolean detail;

        @Override
        public ExitCode run(EtcdAgentCtl ctl) throws AgentException, CommandException, InterruptedException {
            if (ctl.hosts().size() > 1) {
                return askAll(ctl);
            }
            HealthReport report = ctl.host().checkHealth();
            HealthReport shown = ctl.steps().apply(detail ? report : Ways.select(report));
            ctl.setResult(ctl.host(), report);
            print(ctl, shown, ctl.hosts(), hasOtherWays(report) ? "diagnose" : null);
            return ExitCode.of(overallVerdict(report));
        }

        private static boolean hasOtherWays(HealthReport report) {
            return Ways.select(report.next()).size() < report.next().size();
        }

        /** Prints a report. {@code otherWays} is the subcommand that shows the rest of its plan, if any was left out. */
        private void print(EtcdAgentCtl ctl, HealthReport report, List<AgentHost> hosts, @Nullable String otherWays) {
            if (ctl.isJson()) {
                return;
            }
            if (ctl.format == EtcdAgentCtl.OutputFormat.CLASSIC) {
                ctl.terminal().printData(formatClassic(report));
                return;
            }
            RemoteSteps steps = ctl.steps(hosts.get(0));
            HealthScreen screen = new HealthScreen(report, steps.command(hosts, "history"), ctl.columns());
            List<String> footer = new ArrayList<>(hosts.size() == 1 ? suggestAskingAll(report) : List.of());
            if (otherWays != null) {
                footer.add("Other ways: " + Paragraph.keepTogether(steps.command(hosts, otherWays)));
            }
            ctl.terminal()
                    .print(
                            detail
                                    ? screen.formatDetail()
                                    : screen.formatSummary(steps.command(hosts, DETAIL), footer, hosts.size() > 1));
        }

        /** Without a quorum, each host knows only its own cause. A list saves going from one to the next. */
        private static List<String> suggestAskingAll(HealthReport report) {
            if (report.cluster().hasQuorum()
                    || report.next().stream()
                            .noneMatch(step ->
                                    step.is(Show.CAUSE) && step.where().hosts().size() > 1)) {
                return List.of();
            }
            Place all = Place.hostList(sortByName(report.members()).stream()
                    .map(member -> member.endpoint() == null
                            ? member.name()
                            : URI.create(member.endpoint()).getHost())
                    .filter(host -> host != null && !host.isEmpty())
                    .toList());
            return all.hosts().size() < 2
                            || Set.copyOf(all.hosts()).size() < all.hosts().size()
                    ? List.of()
                    : List.of("All hosts at once:", "    " + Paragraph.keepTogether(Show.CAUSE.line(all)));
        }

        /** Prints the health as all listed agents see it. A silent agent or a second cluster degrades the result. */
        private ExitCode askAll(EtcdAgentCtl ctl) throws AgentException, CommandException, InterruptedException {
            Survey survey = Survey.of(ctl.hosts());
            Map<AgentHost, HealthReport> reports = survey.reports();
            reports.forEach(ctl::setResult);
            List<String> problems = new ArrayList<>(Survey.reportSilent(ctl, survey.failures()));
            if (survey.hostsByCluster().size() > 1) {
                problems.add(survey.describeClusters());
            }
            HealthReport summary = HealthSummary.merge(reports, problems, ctl);
            ctl.json().setVerdict(overallVerdict(summary));
            if (ctl.isJson() || (detail && ctl.format != EtcdAgentCtl.OutputFormat.CLASSIC)) {
                reports.forEach((host, report) -> printOneOfMany(ctl, host, report));
                problems.forEach(ctl.terminal()::printError);
            } else {
                List<NextStep> steps = new ArrayList<>(summary.next());
                survey.failures().forEach((host, failure) -> {
                    if (failure instanceof AgentUnreachableException e
                            && e.reason().isOnAgentHost()) {
                        steps.addAll(ctl.steps(host).apply(e.notice().next()));
                    }
                });
                boolean shortened = reports.values().stream().anyMatch(HealthCommand::hasOtherWays);
                print(ctl, summary.withNext(steps), ctl.hosts(), shortened ? DETAIL : null);
            }
            return ExitCode.of(overallVerdict(summary));
        }

        private void printOneOfMany(EtcdAgentCtl ctl, AgentHost host, HealthReport report) {
            if (!ctl.isJson()) {
                ctl.terminal().print(HostCommand.heading(host));
                print(ctl, ctl.steps(host).apply(report), List.of(host), null);
            }
        }
    }

    @Command(
            name = "members",
            description = {
                "List the members, their health and their agents",
                "AGENT is the version of the member's agent, which is left out if it is not running. That table needs a quorum.",
                "A member is reported as rolled-back if its data has reverted to an earlier state, for example after a disk"
                        + " image was restored. It may have lost acknowledged writes. Until it is replaced, no other"
                        + " member can be restarted. To replace it, run 'health' and then 'recover'"
                        + " on its host. If it is running and you want to keep its data, use 'accept-rollback'."
            },
            footer = {"  etcd-agentctl members", "  etcd-agentctl members -o json | jq -r '.members[].id'"})
    public static final class MembersCommand implements ClusterCommand {

        @Override
        public ExitCode run(EtcdAgentCtl ctl) throws AgentException, CommandException {
            return ctl.print(ctl.agent().members(), MembersCommand::format);
        }

        /** Formats the agents' settings as a table. */
        private static List<String> formatAgentSettings(MembersView view) {
            List<AgentView> agents = Objects.requireNonNullElse(view.agents(), List.<AgentView>of()).stream()
                    .sorted(Comparator.comparing(AgentView::memberName))
                    .toList();
            Table table = new Table("NAME", "AGENT", "GUARD", "BACKUP INTERVAL");
            agents.forEach(agent -> table.addRow(
                    agent.memberName(),
                    agent.agentVersion(),
                    agent.setting(AgentView.GUARD).orElse("-"),
                    agent.setting(AgentView.BACKUP_INTERVAL).orElse("-")));
            return agents.isEmpty()
                    ? List.of()
                    : Stream.concat(Stream.of(""), table.lines().stream()).toList();
        }

        private static List<String> format(MembersView view) {
            List<String> lines = new ArrayList<>(formatMembers(view.members()));
            lines.addAll(formatAgentSettings(view));
            for (MemberHealth member : view.members()) {
                String error = member.error();
                if (error != null) {
                    lines.add(color(member.verdict()).apply(error));
                }
            }
            if (view.stale()) {
                lines.add(Color.YELLOW.apply("Warning: ") + "This list is "
                        + Durations.formatCompact(Duration.ofMillis(view.ageMillis()))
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

    static List<MemberHealth> sortByName(List<MemberHealth> members) {
        return members.stream().sorted(Comparator.comparing(MemberHealth::name)).toList();
    }

    static String formatVerdict(MemberHealth member) {
        return color(member.verdict()).apply(member.verdict().wireName());
    }

    static String formatRole(MemberHealth member) {
        return member.leader() ? "leader" : member.learner() ? "learner" : "voter";
    }

    static String formatSize(long bytes) {
        return bytes == 0 ? "-" : FileSize.format(bytes);
    }

    /** Formats the members in two tables, so that each fits 80 columns. */
    static List<String> formatMembers(List<MemberHealth> members) {
        if (members.isEmpty()) {
            return List.of("No member list is available.");
        }
        Table states = new Table("ID", "NAME", "VERDICT", "ROLE", "VERSION", "DB SIZE", "IN USE");
        Table positions = new Table("NAME", "RAFT INDEX", "APPLIED", "ENDPOINT");
        for (MemberHealth member : sortByName(members)) {
            states.addRow(
                    member.id(),
                    orDash(member.name()),
                    formatVerdict(member),
                    formatRole(member),
                    orDash(member.version()),
                    formatSize(member.dbSize()),
                    formatSize(member.dbSizeInUse()));
            positions.addRow(
                    member.name().isEmpty() ? member.id() : member.name(),
                    member.raftIndex() == 0 ? "-" : Long.toUnsignedString(member.raftIndex()),
                    member.raftAppliedIndex() == 0 ? "-" : Long.toUnsignedString(member.raftAppliedIndex()),
                    Objects.requireNonNullElse(member.endpoint(), "-"));
        }
        return Stream.of(states.lines(), List.of(""), positions.lines())
                .flatMap(List::stream)
                .toList();
    }

    static String orDash(String text) {
        return text.isEmpty() ? "-" : text;
    }

    private static Color color(MemberVerdict verdict) {
        return switch (verdict) {
            case HEALTHY -> Color.GREEN;
            case UNSTARTED, OTHER_CLUSTER -> Color.YELLOW;
            case UNHEALTHY, UNREACHABLE, ROLLED_BACK -> Color.RED;
        };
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
                case UNHEALTHY, ROLLED_BACK, OTHER_CLUSTER ->
                    lines.add(subject + " is unhealthy: got unhealthy result from " + endpoint);
                case UNREACHABLE, UNSTARTED -> {
                    lines.add("failed to check the health of " + subject + " on " + endpoint + ": "
                            + Objects.requireNonNullElse(member.failure(), "no response"));
                    lines.add(subject + " is unreachable: [" + endpoint + "] are all unreachable");
                }
            }
        }
        lines.add("cluster is " + overallVerdict(report).wireName());
        return lines;
    }
}
