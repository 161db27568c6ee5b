package io.etcdagent.ctl;

import io.etcdagent.ctl.RebuildPlan.Candidate;
import io.etcdagent.ctl.terminal.Color;
import io.etcdagent.ctl.terminal.Paragraph;
import io.etcdagent.ctl.terminal.Table;
import io.etcdagent.ctl.terminal.Terminal;
import io.etcdagent.protocol.GateId;
import io.etcdagent.protocol.GateView;
import io.etcdagent.protocol.GateView.RetryOption;
import io.etcdagent.protocol.HealthReport;
import io.etcdagent.protocol.HealthReport.MemberHealth;
import io.etcdagent.protocol.NextStep;
import io.etcdagent.protocol.Notice;
import io.etcdagent.protocol.OperationKind;
import io.etcdagent.protocol.OperationRequest;
import io.etcdagent.protocol.OperationState;
import io.etcdagent.protocol.OperationView;
import io.etcdagent.protocol.OperationView.SourceView;
import io.etcdagent.protocol.ShellWords;
import io.etcdagent.protocol.client.AgentException;
import io.etcdagent.protocol.client.AgentUnreachableException;
import java.io.IOException;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.stream.Stream;

/**
 * {@code rebuild} with a list of hosts: stops the others, rebuilds on the best source, and joins the others to it. Each
 * step is an operation of one agent, with its own gates. {@link RebuildPlan} decides which of them remain.
 */
final class ClusterRebuild {

    /** An agent is busy for a moment after another host's step, and restarts itself after a change of etcd's settings. */
    private static final Duration SUBMIT_TIMEOUT = Duration.ofMinutes(1);

    private static final String REFUSED = "Rebuild refused. Nothing was changed.";

    private final EtcdAgentCtl ctl;
    private final Terminal terminal;
    private final OperationRunner runner;
    private final OperationRequest rebuild;
    private final Optional<String> givenUp;

    /**
     * Creates the procedure.
     *
     * @param rebuild the options, as those of a rebuild on one host
     * @param givenUp see {@link RebuildPlan.Request}
     */
    ClusterRebuild(EtcdAgentCtl ctl, OperationRequest rebuild, Optional<String> givenUp) {
        this.ctl = ctl;
        this.terminal = ctl.terminal();
        this.runner = new OperationRunner(ctl);
        this.rebuild = rebuild;
        this.givenUp = givenUp;
    }

    ExitCode run() throws AgentException, CommandException, IOException, InterruptedException {
        Survey survey = surveyIdleHosts();
        List<Candidate> candidates = new ArrayList<>();
        for (AgentHost host : survey.reports().keySet()) {
            terminal.printError(
                    "Checking " + (rebuild.backup() == null ? "the data" : "the backup") + " on " + host.name() + ".");
            candidates.add(examine(host, rebuild.withAcceptLoss(null)));
        }
        List<String> unreachable =
                survey.failures().keySet().stream().map(AgentHost::name).toList();
        RebuildPlan plan = plan(candidates, unreachable);
        if (plan.rebuilt() && plan.others().isEmpty()) {
            report(
                    describeResult(plan, unreachable, " Nothing was changed.").withNext(stepToRepeat(plan)),
                    Color.GREEN);
            return ExitCode.OK;
        }
        print(describe(plan, candidates, survey));
        if (!plan.rebuilt()) {
            // Such as the start that saves the writes in the WAL.
            print(NoticeLayout.formatNextSteps(ctl.steps(plan.source().host())
                    .apply(NoticeLayout.remedySteps(plan.source().failed(GateId.LOSS_ACCEPTED)))));
        }
        List<String> consent = rebuild.acceptLoss();
        if (consent == null && !rebuild.dryRun() && terminal.interactive()) {
            if (!ctl.confirmLoss(plan.loss())) {
                return ctl.reportNotConfirmed();
            }
            consent = plan.loss();
        }
        if (consent == null || !consent.containsAll(plan.loss())) {
            GateView gate = new GateView(
                    GateId.LOSS_ACCEPTED.wireName(),
                    true,
                    false,
                    "",
                    null,
                    List.of(),
                    false,
                    RetryOption.ACCEPT_LOSS,
                    null,
                    plan.loss());
            Notice notice = Notice.of((rebuild.dryRun() ? "Dry run: the" : "The")
                    + " rebuild can proceed only if you accept the loss. Nothing was changed.");
            throw CommandException.refused(ctl.withRetryStep(notice, List.of(gate)), List.of());
        }
        if (rebuild.dryRun()) {
            report(Notice.of("Dry run: the rebuild can proceed. Nothing was changed."), Color.GREEN);
            return ExitCode.OK;
        }
        return execute(plan, rebuild.withAcceptLoss(consent), unreachable);
    }

    /** A step of an interrupted run goes on in its agent, and the plan depends on its outcome. */
    private Survey surveyIdleHosts() throws AgentException, CommandException, InterruptedException {
        while (true) {
            Survey survey = Survey.of(ctl.hosts());
            for (Map.Entry<AgentHost, AgentException> failure :
                    survey.failures().entrySet()) {
                // A host that rejects the caller, or whose agent is stopped, is not lost.
                if (survey.reports().isEmpty()
                        || !(failure.getValue() instanceof AgentUnreachableException e)
                        || !e.reason().mayMeanHostIsDown()) {
                    ctl.select(failure.getKey());
                    throw failure.getValue();
                }
            }
            boolean idle = true;
            for (Map.Entry<AgentHost, HealthReport> entry : survey.reports().entrySet()) {
                OperationView running = entry.getValue().operation();
                if (running != null) {
                    idle = false;
                    ctl.select(entry.getKey());
                    runner.printResult(withoutSteps(runner.follow(running)));
                }
            }
            if (idle) {
                return survey;
            }
        }
    }

    /** The health is read last, because the dry run waits for an agent that is still finishing a step. */
    private Candidate examine(AgentHost host, OperationRequest request)
            throws AgentException, CommandException, InterruptedException {
        ctl.select(host);
        OperationView dryRun = runner.awaitQuietly(runner.submitPatiently(request.withDryRun(true), SUBMIT_TIMEOUT));
        SourceView data = dryRun.source();
        if (data == null) {
            throw CommandException.refused(
                    Notice.of("The agent on " + host.name()
                                    + " did not describe its data. It must be version 0.3.0 or later.")
                            .withDetail(dryRun.message()),
                    List.of());
        }
        return new Candidate(host, host.checkHealth(), dryRun, data);
    }

    private RebuildPlan plan(List<Candidate> candidates, List<String> unreachable) throws CommandException {
        try {
            return RebuildPlan.of(candidates, new RebuildPlan.Request(rebuild.backup() != null, givenUp, unreachable));
        } catch (RebuildPlan.RefusedException e) {
            RemoteSteps steps = ctl.steps(e.candidate.host());
            Notice notice = steps.apply(Notice.of(REFUSED)
                    .withDetail(String.valueOf(e.getMessage()))
                    .withNext(e.next));
            throw CommandException.refused(ctl.withRetryStep(notice, e.gates), steps.applyToGates(e.gates));
        }
    }

    private List<String> describe(RebuildPlan plan, List<Candidate> candidates, Survey survey) {
        boolean backup = rebuild.backup() != null;
        Table table = new Table("HOST", "MEMBER", backup ? "BACKUP" : "DATA", "PLAN");
        for (Candidate candidate : candidates) {
            String action = "is in the new cluster";
            if (plan.others().contains(candidate)) {
                action = plan.rebuilt() ? "join" : "stop, then join";
            } else if (!plan.rebuilt()) {
                action = "rebuild here";
            }
            long unapplied = plan.rebuilt() ? 0 : candidate.data().unappliedWrites();
            String data = "revision " + candidate.data().revision()
                    + (unapplied == 0 ? "" : ", and " + unapplied + " writes only in its WAL");
            table.addRow(
                    candidate.host().name(),
                    candidate.name(),
                    candidate.hasUsableData(backup) ? data : "none that is usable",
                    action);
        }
        survey.failures().keySet().forEach(host -> table.addRow(host.name(), "-", "unknown", "lost, and left out"));
        List<String> lines = new ArrayList<>();
        survey.failures().values().forEach(failure -> lines.add(failure.getMessage() + "."));
        Candidate source = plan.source();
        if (plan.rebuilt()) {
            lines.add("The rebuild has already created cluster "
                    + source.clusterId().orElseThrow() + ", so only joins remain.");
        } else {
            source.dryRun().gates().stream()
                    .filter(gate -> gate.is(GateId.DATA_SOURCE))
                    .forEach(gate -> lines.add(gate.evidence()));
            if (candidates.stream()
                    .anyMatch(
                            candidate -> candidate.health().cluster().verdict().isWorking())) {
                lines.add(Color.YELLOW.apply(
                        "The cluster is working. It will be down until the verified backup is restored."));
            }
            lines.add("Any writes after revision " + source.data().revision()
                    + " will be lost. The old data is kept on each host.");
        }
        lines.add("Members whose data is given up: " + String.join(", ", plan.loss()));
        return Stream.concat(
                        table.lines().stream(),
                        lines.stream().flatMap(line -> Paragraph.wrap(line, "    ", ctl.columns()).stream()))
                .toList();
    }

    private ExitCode execute(RebuildPlan plan, OperationRequest request, List<String> unreachable)
            throws AgentException, CommandException, InterruptedException {
        Notice unfinished = Notice.of("The rebuild of the cluster is not finished.")
                .withNext("To continue", ctl.commandLine().withoutConsent().toString());
        Runnable reminder = () -> NoticeLayout.format(unfinished, Color.RED).forEach(terminal::printError);
        InterruptHook hook = new InterruptHook(reminder);
        boolean finished = false;
        try {
            RebuildPlan joins =
                    plan.rebuilt() ? plan : createCluster(plan, request).orElse(null);
            finished = joins != null && joinOthers(joins, request);
            if (joins != null && finished) {
                report(describeResult(joins, unreachable, ""), Color.GREEN);
            }
            return finished ? ExitCode.OK : ExitCode.FAILED;
        } finally {
            hook.remove();
            if (!finished) {
                reminder.run();
            }
        }
    }

    /** The others are stopped first, or two that have lost their data could bootstrap a cluster of their own. */
    private Optional<RebuildPlan> createCluster(RebuildPlan plan, OperationRequest request)
            throws AgentException, CommandException, InterruptedException {
        OperationRequest stop = OperationRequest.of(OperationKind.STOP)
                .withReason(request.reason())
                .withAcceptLoss(request.acceptLoss())
                .withBackup(request.backup());
        List<NextStep> wayBack = new ArrayList<>();
        for (Candidate other : plan.others()) {
            if (runStep(other.host(), stop).state() != OperationState.SUCCEEDED) {
                print(NoticeLayout.formatNextSteps(wayBack));
                return Optional.empty();
            }
            wayBack.addAll(ctl.steps()
                    .apply(List.of(new NextStep("To go on with the old data instead", "etcd-agentctl start"))));
        }
        AgentHost source = plan.source().host();
        OperationView result = runStep(source, request);
        if (result.state() == OperationState.SUCCEEDED) {
            // The source has a new cluster ID, and may have learned its own URLs only now.
            return Optional.of(new RebuildPlan(
                    examine(source, OperationRequest.of(OperationKind.REBUILD)), true, plan.others(), plan.loss()));
        }
        if (result.gates().stream().anyMatch(gate -> gate.is(GateId.INTACT_DATA) && !gate.passed())) {
            // The data of a running member is checked only by the rebuild.
            wayBack.add(
                    0,
                    new NextStep(
                                    "To have another source chosen when you continue",
                                    "systemctl stop "
                                            + ShellWords.quote(plan.source()
                                                    .health()
                                                    .node()
                                                    .unit()
                                                    .name()))
                            .on(source.name()));
        }
        if (result.state() == OperationState.REFUSED) {
            print(NoticeLayout.formatNextSteps(wayBack));
        }
        return Optional.empty();
    }

    private boolean joinOthers(RebuildPlan plan, OperationRequest request)
            throws AgentException, CommandException, InterruptedException {
        String endpoint = plan.source().data().clientUrls().stream()
                .findFirst()
                .orElseThrow(() -> new CommandException(
                        ExitCode.FAILED, Notice.of(plan.source().name() + " has no client URL.")));
        // The join is refused if the endpoint has come to belong to another cluster.
        OperationRequest join = OperationRunner.derive(request, OperationKind.JOIN)
                .withEndpoint(endpoint)
                .withCluster(plan.source().clusterId().orElseThrow())
                .withAcceptLoss(request.acceptLoss());
        for (Candidate other : plan.others()) {
            if (runStep(other.host(), join).state() != OperationState.SUCCEEDED) {
                return false;
            }
        }
        return true;
    }

    private OperationView runStep(AgentHost host, OperationRequest request)
            throws AgentException, CommandException, InterruptedException {
        ctl.select(host);
        OperationView result = runner.follow(runner.submitPatiently(request, SUBMIT_TIMEOUT));
        runner.printResult(request.kind() == OperationKind.JOIN ? result : withoutSteps(result));
        return result;
    }

    /** What follows a successful step is done here. */
    private static OperationView withoutSteps(OperationView result) {
        Notice notice = result.notice();
        return notice == null || result.state() != OperationState.SUCCEEDED
                ? result
                : result.withNotice(new Notice(notice.summary(), notice.details(), List.of()));
    }

    private static Notice describeResult(RebuildPlan plan, List<String> unreachable, String suffix) {
        List<String> members = Stream.concat(
                        plan.source().health().members().stream().map(MemberHealth::name),
                        plan.others().stream().map(Candidate::name))
                .filter(name -> !name.isEmpty())
                .distinct()
                .sorted()
                .toList();
        Notice notice =
                Notice.of("The rebuilt cluster " + plan.source().clusterId().orElseThrow() + " has the members "
                        + String.join(", ", members) + "." + suffix);
        return unreachable.isEmpty()
                ? notice
                : notice.withDetail("Not reached: " + String.join(", ", unreachable)
                        + ". Once such a host is back, run rebuild again, without --backup, to join it.");
    }

    /** It names the cluster, so that this command too can be repeated safely. */
    private List<NextStep> stepToRepeat(RebuildPlan plan) {
        return rebuild.backup() == null
                ? List.of()
                : List.of(new NextStep(
                                "It was restored from this backup. To restore that once more, and lose the writes since",
                                ctl.commandLine()
                                        .withoutConsent()
                                        .setOption(
                                                "--cluster",
                                                plan.source().clusterId().orElseThrow())
                                        .toString())
                        .optional());
    }

    private void report(Notice notice, Color color) {
        print(NoticeLayout.format(notice, color));
    }

    /** With JSON, standard output has only the events of the operations. */
    private void print(List<String> lines) {
        lines.forEach(ctl.isJson() ? terminal::printError : terminal::print);
    }
}
