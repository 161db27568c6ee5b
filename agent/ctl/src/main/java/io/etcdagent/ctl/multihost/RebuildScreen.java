package io.etcdagent.ctl.multihost;

import io.etcdagent.ctl.core.AgentHost;
import io.etcdagent.ctl.core.CommandException;
import io.etcdagent.ctl.core.EtcdAgentCtl;
import io.etcdagent.ctl.core.ExitCode;
import io.etcdagent.ctl.core.Failure;
import io.etcdagent.ctl.core.Interruption;
import io.etcdagent.ctl.core.NoticeLayout;
import io.etcdagent.ctl.restore.Candidate;
import io.etcdagent.ctl.restore.ClusterRebuild;
import io.etcdagent.ctl.restore.Host;
import io.etcdagent.ctl.restore.HostException;
import io.etcdagent.ctl.restore.Obstacle;
import io.etcdagent.ctl.restore.Operator;
import io.etcdagent.ctl.restore.RebuildPlan;
import io.etcdagent.ctl.restore.RebuildResult;
import io.etcdagent.ctl.terminal.Table;
import io.etcdagent.ctl.terminal.Terminal;
import io.etcdagent.protocol.BackupName;
import io.etcdagent.protocol.GateId;
import io.etcdagent.protocol.GateView;
import io.etcdagent.protocol.GateView.RetryOption;
import io.etcdagent.protocol.HealthReport.MemberHealth;
import io.etcdagent.protocol.NextStep;
import io.etcdagent.protocol.Notice;
import io.etcdagent.protocol.OperationRequest;
import io.etcdagent.protocol.RestorePreview;
import io.etcdagent.protocol.ShellWords;
import io.etcdagent.protocol.SourceDetails.SourceCondition;
import io.etcdagent.protocol.text.Color;
import java.io.IOException;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Objects;
import java.util.Optional;
import java.util.UUID;
import java.util.stream.Collectors;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;

/**
 * Runs a {@link ClusterRebuild} in the terminal: shows its plan and its progress, asks for consent, and words its
 * result.
 */
public final class RebuildScreen implements Operator {

    private static final String UNCHANGED = " Nothing was changed.";

    private final EtcdAgentCtl ctl;
    private final Terminal terminal;
    private final OperationRequest request;
    private final List<AgentHost> hosts;

    /** What messages call the procedure: "restore" or "rebuild". */
    private final String noun;

    /** Null until the first change, before which a signal simply ends the process. */
    private @Nullable Interruption interruption;

    public RebuildScreen(EtcdAgentCtl ctl, OperationRequest request) throws CommandException {
        this.ctl = ctl;
        this.terminal = ctl.terminal();
        this.request = request;
        this.hosts = ctl.hosts();
        this.noun = request.backup() == null ? "rebuild" : "restore";
    }

    /** Logs in to all hosts at once, and returns the procedure for them. Throws if none responds. */
    public ClusterRebuild connect() throws CommandException, InterruptedException {
        Survey survey = Survey.of(hosts);
        if (survey.reports().isEmpty()) {
            survey.requireAll(ctl);
        }
        List<Host> remoteHosts = hosts.stream()
                .<Host>map(host -> new RemoteHost(ctl, host, survey))
                .toList();
        return new ClusterRebuild(
                remoteHosts, this, request.withRequestId(UUID.randomUUID().toString()));
    }

    public ExitCode run() throws CommandException, IOException, InterruptedException {
        try {
            return report(connect().run());
        } catch (HostException e) {
            return report(ExitCode.REFUSED, refusal(), List.of(e.obstacle()));
        }
    }

    @Override
    public void showProgress(String message) {
        terminal.printError(message);
    }

    @Override
    public boolean confirmLoss(List<String> members) throws IOException {
        return terminal.interactive() && ctl.confirmLoss(members);
    }

    @Override
    public void deferSignals() {
        if (interruption == null) {
            interruption = ctl.delayExit();
        }
        interruption.setListener(() -> terminal.printError("Interrupted. Waiting for this step to end."));
    }

    @Override
    public boolean hasCanceled() {
        return interruption != null && interruption.isRequested();
    }

    @Override
    public void onPointOfNoReturn() {
        Notice notice = Notice.of("The " + noun + " is not finished, and it was too late to cancel it.")
                .withNext(List.of(stepToContinue(), stepToGoBack()));
        Objects.requireNonNull(interruption).setListener(() -> {
            NoticeLayout.format(notice, Color.RED).forEach(terminal::printError);
            ctl.close();
        });
    }

    @Override
    public void sleep(Duration duration) throws InterruptedException {
        Thread.sleep(duration.toMillis());
    }

    // ---- the plan ----

    @Override
    public void showPlan(RebuildPlan plan, Optional<RestorePreview> preview) {
        Table table = new Table("HOST", "MEMBER", "DATA", "LATEST BACKUP", "PLAN");
        for (Candidate candidate : plan.candidates()) {
            table.addRow(
                    candidate.host().name(),
                    candidate.name(),
                    describeData(candidate),
                    describeRevision(candidate.details().latestBackupRevision()),
                    describeAction(candidate, plan));
        }
        plan.absent().forEach(failure -> table.addRow(failure.host().name(), "-", "unknown", "unknown", "not reached"));
        terminal.print(table.lines());
        preview.map(PreviewScreen::format).ifPresent(terminal::print);
        if (plan.obstacles().isEmpty()) {
            terminal.print(describeLoss(plan));
        }
    }

    private String describeData(Candidate candidate) {
        long revision = candidate.details().memberRevision();
        SourceCondition condition = candidate.details().condition();
        if (request.backup() == null
                && (condition == SourceCondition.CORRUPT || condition == SourceCondition.UNREADABLE)) {
            return condition.wireName() + (revision > 1 ? ", revision " + revision : "");
        }
        long unapplied = candidate.hasQuorum() ? 0 : candidate.data().unappliedWrites();
        return describeRevision(revision) + (unapplied == 0 ? "" : ", and " + unapplied + " writes only in its WAL");
    }

    private static String describeRevision(long revision) {
        return revision > 1 ? "revision " + revision : "none";
    }

    private String describeAction(Candidate candidate, RebuildPlan plan) {
        List<String> blockers = plan.obstacles().stream()
                .filter(obstacle -> obstacle.host().equals(candidate.host()))
                .flatMap(obstacle -> GateView.rootCauses(obstacle.gates()).stream())
                .map(GateView::name)
                .toList();
        if (!blockers.isEmpty()) {
            return "blocked: " + String.join(", ", blockers);
        }
        if (plan.source().isEmpty()) {
            return "-";
        }
        if (plan.others().contains(candidate)) {
            return (plan.rebuilt() ? "join" : "stop, then join") + (candidate.isLearner() ? " as a learner" : "");
        }
        return plan.rebuilt()
                ? "is in the new cluster"
                : noun + " here" + (candidate.isLearner() ? ", as a voter" : "");
    }

    private List<String> describeLoss(RebuildPlan plan) {
        Candidate source = plan.source().orElseThrow();
        List<String> lines = new ArrayList<>();
        plan.absent().forEach(failure -> lines.add(failure.notice().summary() + " It is left out."));
        if (plan.rebuilt()) {
            lines.add("The new cluster " + source.clusterId().orElseThrow() + " exists, so only joins remain.");
            if (plan.others().stream()
                    .anyMatch(other -> other.hasQuorum() && !other.clusterId().equals(source.clusterId()))) {
                lines.add(Color.YELLOW.apply(
                        "The old cluster is serving too. All its writes since the backup will be lost."));
            }
        } else {
            source.gates(GateId.DATA_SOURCE).forEach(gate -> lines.add(gate.evidence()));
            source.dryRun().gates().stream()
                    .filter(GateView::overridden)
                    .forEach(gate -> lines.add(Color.YELLOW.apply(gate.evidence())));
            plan.findNewerBackup()
                    .ifPresent(newer ->
                            lines.add(Color.YELLOW.apply(newer.host().name() + " has a newer backup, at revision "
                                    + newer.details().latestBackupRevision() + ": "
                                    + newer.details().latestBackup())));
            if (plan.isServing()) {
                lines.add(Color.YELLOW.apply(
                        "The cluster is working. It is stopped only once the backup is restored and tested."));
            }
            lines.add(BackupName.describeLoss(request, source.data().revision(), ctl.now()) + "."
                    + (plan.presentRevision() > 1
                            ? " The members' data has reached revision " + plan.presentRevision()
                                    + ", and is kept aside on each host."
                            : ""));
            // Such as the start that saves the writes in the WAL.
            source.host()
                    .adapt(NoticeLayout.remedySteps(source.gates(GateId.LOSS_ACCEPTED)))
                    .forEach(step -> lines.add(step.text()));
        }
        lines.add("Members whose data is given up: " + String.join(", ", plan.loss()));
        return lines;
    }

    // ---- the result ----

    private ExitCode report(RebuildResult result) {
        RebuildPlan plan = result.plan();
        List<Obstacle> obstacles = result.obstacles();
        return switch (result.status()) {
            case REFUSED -> report(ExitCode.REFUSED, describeRefusal(plan, obstacles), obstacles);
            case NOT_ACCEPTED -> reportNotAccepted(plan);
            case WOULD_PROCEED ->
                report(ExitCode.OK, Notice.of("Dry run: the " + noun + " can proceed." + UNCHANGED), obstacles);
            case UNDONE -> report(ExitCode.FAILED, describeUndo(result), obstacles);
            case INTERRUPTED ->
                report(
                        ExitCode.FAILED,
                        Notice.of("The " + noun + " is not finished, and members may be stopped.")
                                .withNext(List.of(stepToContinue(), stepToGoBack()))
                                .withNext(result.remainingSteps()),
                        obstacles);
            case JOINS_REMAIN ->
                report(
                        ExitCode.FAILED,
                        Notice.of("The " + noun
                                        + " is not finished: the new cluster exists, but not all hosts have joined it.")
                                .withNext(stepToContinue())
                                .withNext(remainingSteps(result)),
                        obstacles);
            case COMPLETE ->
                report(obstacles.isEmpty() ? ExitCode.OK : ExitCode.FAILED, describeCluster(result), obstacles);
        };
    }

    private ExitCode report(ExitCode exitCode, Notice notice, List<Obstacle> obstacles) {
        List<String> lines =
                new ArrayList<>(List.of((exitCode == ExitCode.OK ? Color.GREEN : Color.RED).apply(notice.summary())));
        List<NextStep> steps = new ArrayList<>();
        for (Obstacle obstacle : obstacles) {
            Notice cause = obstacle.notice();
            lines.addAll(NoticeLayout.indent(List.of(cause.summary())));
            lines.addAll(NoticeLayout.indent(NoticeLayout.indent(cause.details())));
            lines.addAll(NoticeLayout.indent(NoticeLayout.formatFailedGates(obstacle.gates())));
            steps.addAll(obstacle.host().adapt(NoticeLayout.remedySteps(obstacle.gates())));
            steps.addAll(obstacle.host().adapt(cause.next()));
        }
        lines.addAll(NoticeLayout.indent(notice.details()));
        steps.addAll(notice.next());
        lines.addAll(NoticeLayout.formatNextSteps(steps));
        terminal.print(lines);
        List<String> causes = obstacles.stream()
                .map(obstacle -> obstacle.notice().brief(/* withCause= */ true))
                .toList();
        Notice outcome = new Notice(notice.summary(), causes, steps).withDetails(notice.details());
        if (exitCode == ExitCode.OK) {
            ctl.json().setSummary(outcome);
        } else {
            ctl.json().setFailure(new Failure(exitCode, outcome, gatesOf(obstacles), null));
        }
        return exitCode;
    }

    private static List<GateView> gatesOf(List<Obstacle> obstacles) {
        return obstacles.stream().flatMap(obstacle -> obstacle.gates().stream()).toList();
    }

    private Notice refusal() {
        return Notice.of("The " + noun + (hasCanceled() ? " was canceled." : " is refused.") + UNCHANGED);
    }

    private Notice describeRefusal(RebuildPlan plan, List<Obstacle> obstacles) {
        Notice notice = ctl.withRetryStep(refusal(), gatesOf(obstacles));
        List<String> stopped = plan.candidates().stream()
                .filter(Candidate::isStoppedForRebuild)
                .map(Candidate::name)
                .toList();
        if (!stopped.isEmpty()) {
            return notice.withDetail("Still stopped by an earlier run: " + String.join(", ", stopped) + ".")
                    .withNext(stepToGoBack());
        }
        if (!plan.absent().isEmpty()
                || plan.candidates().stream()
                        .anyMatch(candidate -> candidate.data().revision() > 1)) {
            return notice;
        }
        return notice.withNext(NextStep.forCaller("To find a backup to restore", command("backup list")));
    }

    private ExitCode reportNotAccepted(RebuildPlan plan) {
        if (request.acceptLoss() == null && !request.dryRun() && terminal.interactive()) {
            return ctl.reportNotConfirmed();
        }
        GateView gate = GateView.fail(GateId.LOSS_ACCEPTED, "")
                .withRetryWith(RetryOption.ACCEPT_LOSS)
                .withLoss(plan.loss());
        Notice notice = Notice.of((request.dryRun() ? "Dry run: the " : "The ") + noun
                + " can proceed only if you accept the loss." + UNCHANGED);
        Notice refusal = ctl.withRetryStep(notice, List.of(gate));
        report(ExitCode.REFUSED, refusal, List.of());
        // The plan has shown the members, but is not a part of the JSON.
        ctl.json().setFailure(new Failure(ExitCode.REFUSED, refusal, List.of(gate), null));
        return ExitCode.REFUSED;
    }

    private Notice describeUndo(RebuildResult result) {
        Notice notice = Notice.of("The " + noun + (hasCanceled() ? " was canceled." : " has failed."))
                .withDetail("The members that it stopped were started again, with their old data.")
                .withNext(result.remainingSteps());
        if (gatesOf(result.obstacles()).stream().anyMatch(gate -> gate.is(GateId.INTACT_DATA))) {
            // The data of a running member is checked only by the commit.
            Candidate source = result.plan().source().orElseThrow();
            String unit = ShellWords.quote(source.health().node().unit().name());
            notice = notice.withNext(NextStep.forCaller(
                            "To have another source chosen",
                            "systemctl stop " + unit + " --job-mode=ignore-requirements")
                    .on(source.host().name()));
        }
        return notice.withNext(stepToContinue().withPurpose("To try again"));
    }

    private Notice describeCluster(RebuildResult result) {
        RebuildPlan plan = result.plan();
        Candidate source = plan.source().orElseThrow();
        String clusterId = result.clusterId().orElseThrow();
        Stream<String> earlier =
                plan.rebuilt() ? source.health().members().stream().map(MemberHealth::name) : Stream.of(source.name());
        String members = Stream.concat(earlier, plan.others().stream().map(Candidate::name))
                .filter(name -> !name.isEmpty())
                .distinct()
                .sorted()
                .collect(Collectors.joining(", "));
        boolean unchanged = plan.rebuilt() && plan.others().isEmpty();
        return Notice.of("The rebuilt cluster " + clusterId + " has the members " + members + "."
                        + (unchanged ? UNCHANGED : ""))
                .withDetail("Any old data is in member.removed-* in each host's data directory.")
                .withNext(remainingSteps(result));
    }

    /** Returns what the operator must still do once the new cluster exists. */
    private List<NextStep> remainingSteps(RebuildResult result) {
        RebuildPlan plan = result.plan();
        List<NextStep> steps = new ArrayList<>(result.remainingSteps());
        List<String> reached = plan.candidates().stream()
                .map(candidate -> NextStep.sanitizeName(candidate.name()))
                .toList();
        List<String> lost = plan.rebuilt()
                ? plan.absent().stream().map(failure -> failure.host().name()).toList()
                : plan.loss().stream().filter(name -> !reached.contains(name)).toList();
        if (!lost.isEmpty()) {
            steps.add(NextStep.manual("Keep the old etcd from starting on " + String.join(", ", lost)
                    + ". To join such a host, repeat this command with it in --host"));
        }
        Stream<Candidate> sources = plan.rebuilt() ? plan.candidates().stream() : plan.source().stream();
        if (sources.noneMatch(candidate -> candidate.details().bumpsRevision())) {
            steps.add(NextStep.restartWatchClients());
        }
        return steps;
    }

    private NextStep stepToContinue() {
        return NextStep.forCaller(
                "To continue", ctl.commandLine().withoutConsent().toString());
    }

    private NextStep stepToGoBack() {
        return NextStep.forCaller("To go back instead, unless the new cluster exists", command("start"))
                .optional();
    }

    private String command(String arguments) {
        return ctl.steps(hosts.get(0)).command(hosts, arguments);
    }
}
