package io.etcdagent.daemon.health;

import static io.etcdagent.daemon.cluster.monitor.ClusterAccess.CALL_TIMEOUT;

import io.etcdagent.daemon.cluster.ClusterServices;
import io.etcdagent.daemon.cluster.HostContext;
import io.etcdagent.daemon.cluster.coordination.DisruptionRecord.StoredDisruption;
import io.etcdagent.daemon.cluster.coordination.InvalidValueScanner;
import io.etcdagent.daemon.cluster.coordination.SharedState.CachedDisruption;
import io.etcdagent.daemon.cluster.monitor.ClusterAccess;
import io.etcdagent.daemon.cluster.probe.OtherClusterDetector;
import io.etcdagent.daemon.cluster.view.ClusterView;
import io.etcdagent.daemon.cluster.view.Findings;
import io.etcdagent.daemon.cluster.view.HealthCheck;
import io.etcdagent.daemon.cluster.view.Quorum;
import io.etcdagent.daemon.cluster.view.Rank.Harm;
import io.etcdagent.daemon.cluster.view.Symptom;
import io.etcdagent.daemon.etcd.settings.LocalMember;
import io.etcdagent.daemon.health.advice.FindingSteps;
import io.etcdagent.daemon.health.diagnosis.DiagnosisMonitor;
import io.etcdagent.daemon.health.diagnosis.Recommendation;
import io.etcdagent.daemon.health.report.Concern;
import io.etcdagent.daemon.health.report.Concerns;
import io.etcdagent.daemon.health.report.IncidentHistory;
import io.etcdagent.daemon.health.report.PlannedWork;
import io.etcdagent.daemon.health.report.Verdicts;
import io.etcdagent.daemon.health.report.Warnings;
import io.etcdagent.daemon.host.spelling.Spelling;
import io.etcdagent.daemon.operation.PendingWork;
import io.etcdagent.daemon.operation.engine.Operations;
import io.etcdagent.daemon.rollout.Rollouts;
import io.etcdagent.protocol.Action.ControlAgent;
import io.etcdagent.protocol.Action.Show;
import io.etcdagent.protocol.DiagnosisId;
import io.etcdagent.protocol.HealthReport;
import io.etcdagent.protocol.HealthReport.CheckView;
import io.etcdagent.protocol.NextStep;
import io.etcdagent.protocol.Notice;
import io.etcdagent.protocol.Reason;
import io.etcdagent.protocol.RolloutView;
import io.etcdagent.protocol.Verdict;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Optional;
import java.util.function.Consumer;
import java.util.function.Supplier;
import java.util.stream.Stream;

/**
 * Builds the health report for one health check: its verdicts and plan, the checks of this host, and what the agents
 * are doing. Never blocks.
 *
 * @param staleAfter how long a cached "no disruption record" result remains valid while reads fail
 */
public record HealthReports(
        ClusterAccess cluster,
        DiagnosisMonitor diagnoses,
        LocalChecks localChecks,
        Differences differences,
        WarningExchange warnings,
        AgentProblems agentProblems,
        OtherClusterDetector otherClusters,
        Operations operations,
        Rollouts rollouts,
        IncidentHistory incidents,
        Verdicts verdicts,
        Spelling spelling,
        Duration staleAfter) {

    /** Creates the reports. {@code listenerError} returns the TLS listener's error, if any. */
    public static HealthReports create(
            HostContext host,
            ClusterServices cluster,
            HealthMonitors monitors,
            LocalChecks checks,
            Operations operations,
            Rollouts rollouts,
            InvalidValueScanner invalidValues,
            Supplier<Optional<String>> listenerError) {
        Duration maxObservationAge = host.healthInterval().multipliedBy(3);
        return new HealthReports(
                cluster.access(),
                monitors.diagnoses(),
                checks,
                new Differences(monitors.registry(), cluster.access().sharedState(), host.keys()),
                monitors.warnings(),
                new AgentProblems(cluster.identity(), host.tls(), listenerError, invalidValues, cluster.rollbacks()),
                cluster.otherClusters(),
                operations,
                rollouts,
                monitors.incidents(),
                new Verdicts(host.identity(), maxObservationAge),
                host.identity().spelling(),
                maxObservationAge.plus(CALL_TIMEOUT));
    }

    /** Reports a health check with the last diagnosis that still holds, if any. */
    public HealthReport of(HealthCheck health) {
        return of(health, findCurrentDiagnosis(health), concerns -> {});
    }

    /** Like {@link #of(HealthCheck)}, but with the last diagnosis even without a quorum. That plan may be outdated, so it has none. */
    public HealthReport forMetrics(HealthCheck health) {
        return of(health, diagnoses.findLatest(health, operations.intent()), concerns -> {})
                .withNext(List.of());
    }

    public Optional<Recommendation> findCurrentDiagnosis(HealthCheck health) {
        return diagnoses.findCurrent(health, operations.intent());
    }

    /**
     * Reports a health check.
     *
     * @param listener gets the list of what is wrong, so that nobody has to build it again
     */
    public HealthReport of(HealthCheck health, Optional<Recommendation> diagnosed, Consumer<Concerns> listener) {
        List<CheckView> checks = checks(health.findings());
        Concerns concerns =
                concerns(health, diagnosed, checks).withSteps(concern -> remedy(concern, health.findings()));
        listener.accept(concerns);
        HealthReport report = verdicts.report(
                        health,
                        cluster.health().age(health.observation()),
                        concerns,
                        diagnosed.map(found -> found.report().reasons()).orElse(List.of()))
                .withOperation(operations.current().orElse(null))
                .withDisruption(record().map(StoredDisruption::toView).orElse(null))
                .withRollout(rollouts.active().orElse(null))
                // The list has another cluster as a problem.
                .withChecks(Stream.concat(checks.stream(), otherClusters.check().stream())
                        .toList())
                .withLastIncident(incidents.last().orElse(null));
        List<NextStep> plan = report.verdict() == Verdict.HEALTHY && diagnosed.isEmpty()
                ? List.of()
                : recommend(health, diagnosed).nextSteps();
        return report.withNext(
                Stream.concat(nextSteps(report, plan).stream(), stepsOf(operations.pendingWork()).stream())
                        .toList());
    }

    /** Returns what is wrong, without the steps that are costly to spell. */
    public Concerns concerns(HealthCheck health, Optional<Recommendation> diagnosed) {
        return concerns(health, diagnosed, checks(health.findings()));
    }

    private Concerns concerns(HealthCheck health, Optional<Recommendation> diagnosed, List<CheckView> checks) {
        ClusterView view = health.cluster();
        // A running operation knows why its member is down.
        List<Concern> diagnosis = diagnosed
                .filter(found -> operations.current().isEmpty())
                .map(Concerns::describe)
                .orElse(List.of());
        List<Concern> others = new ArrayList<>();
        // A diagnosis says what keeps the agent out, and includes what the preflight has found.
        boolean shutOut = !diagnosis.isEmpty() && view.quorum() == Quorum.UNKNOWN;
        boolean blocked =
                !localChecks.preflight().latestReport().predictedFailures().isEmpty();
        for (Notice problem : agentProblems.find(view, spelling)) {
            others.add(Concern.of(DiagnosisId.AGENT_SETUP, Harm.IMPAIRMENT, problem.summary())
                    .local()
                    .withSteps(problem.next())
                    .consequenceIf(shutOut));
        }
        checks.stream()
                .flatMap(check -> Warnings.of(check, view).stream())
                .forEach(check -> others.add(check.consequenceIf(blocked
                        && switch (check.id()) {
                            case PREFLIGHT -> !diagnosis.isEmpty();
                            // Its step is the restart that would fail.
                            case RESTART_PENDING -> true;
                            default -> false;
                        })));
        describePendingWork(view).ifPresent(others::add);
        others.addAll(warnings.describe(differences.agents(), view));
        Optional<RolloutView> rollout = rollouts.active();
        rollout.flatMap(PlannedWork::describePause).ifPresent(others::add);
        others.addAll(PlannedWork.describeUnfinished(rollouts.unfinished()));
        boolean suspectsChange = health.findings().has(Symptom.CHANGED)
                && recommend(health, diagnosed).plan().suspectsChange();
        Optional<Concern> maintenance =
                PlannedWork.describe(cluster.sharedState().disruption(), rollout, health.findings(), staleAfter);
        Optional<Concern> missingVolume =
                Concerns.describeMissingVolume(localChecks.preflight().latestReport(), view, spelling);
        return Concerns.of(
                health,
                verdicts.node(),
                new Concerns.Inputs(maintenance, others, diagnosis, missingVolume, suspectsChange));
    }

    private List<CheckView> checks(Findings findings) {
        ClusterView view = findings.view();
        List<CheckView> checks = new ArrayList<>(localChecks.latest(view));
        // An operation that replaces a member leaves two voters for a while, and during a rollout, the hosts differ.
        if (cluster.sharedState().disruption().state() instanceof CachedDisruption.State.Absent
                && operations.current().isEmpty()) {
            ClusterChecks.voters(findings, agentProblems.identity().settings(), spelling)
                    .ifPresent(checks::add);
        }
        ClusterChecks.defectiveVersion(view).ifPresent(checks::add);
        ClusterChecks.backupSchedule(differences.agents(), view).ifPresent(checks::add);
        if (rollouts.active().isEmpty()) {
            Differences.compare(differences.agents(), view).ifPresent(checks::add);
        }
        return checks;
    }

    private Optional<StoredDisruption> record() {
        return cluster.sharedState().disruption().state().record();
    }

    /**
     * Warns of pending work or a rollout error. Omits what the problems already say: why the member is unknown, and that
     * nothing can be read without a quorum. The warning about a stop, a reboot or a failed start only repeats its
     * disruption record.
     */
    private Optional<Concern> describePendingWork(ClusterView view) {
        PendingWork pending = operations.pendingWork();
        Optional<String> message = pending instanceof PendingWork.None || pending instanceof PendingWork.MemberUnknown
                ? rollouts.lastError().filter(error -> view.quorum() == Quorum.SERVING)
                : Optional.of(pending.notice().withoutSteps().text());
        boolean repeated = record().map(stored -> stored.disruption().plannedState())
                .filter(planned -> switch (pending.intent()) {
                    case KEEP_RUNNING -> !planned.isChange();
                    case KEEP_STOPPED, AWAIT_OWNER -> planned.awaitsStart();
                    case NONE, OPERATING -> false;
                })
                .isPresent();
        return message.map(text ->
                Concern.of(DiagnosisId.PENDING_WORK, Harm.NONE, text).local().consequenceIf(repeated));
    }

    /** Returns the steps of a concern that the planner does not attend to. */
    private List<NextStep> remedy(Concern concern, Findings findings) {
        Optional<LocalMember> settings = agentProblems.identity().settings();
        if (concern.id() == DiagnosisId.MIXED_VERSIONS) {
            return spelling.spell(FindingSteps.alignVersions(findings.view(), spelling.supervisor(), settings));
        }
        return concern.finding()
                .filter(finding -> concern.rank().harm() == Harm.NONE)
                .map(finding -> spelling.spell(FindingSteps.of(finding, findings, spelling.supervisor(), settings)))
                .orElse(concern.reason().next());
    }

    /**
     * Returns the steps of the pending work that the plan does not cover, as alternatives. The planner decides how a
     * maintenance ends. The notice also answers refused requests, where it may refer to this very report.
     */
    static List<NextStep> stepsOf(PendingWork pending) {
        if (pending instanceof PendingWork.None || pending.intent().keepsStopped()) {
            return List.of();
        }
        return pending.notice().next().stream()
                .filter(step -> !step.where().isHere() || !(step.is(Show.CAUSE) || step.is(Show.PROGRESS)))
                .map(NextStep::optional)
                .toList();
    }

    private Recommendation recommend(HealthCheck health, Optional<Recommendation> diagnosed) {
        return diagnosed.orElseGet(() -> diagnoses.recommend(health, operations.intent(), Optional.empty()));
    }

    /** Selects the plan for etcd, or else the steps of the first problem that has any. */
    private static List<NextStep> nextSteps(HealthReport report, List<NextStep> plan) {
        if (report.node().stale()) {
            return List.of(
                    NextStep.here("To read the agent's log", ControlAgent.LOG_TAIL),
                    NextStep.here("To restart the agent", ControlAgent.RESTART));
        }
        List<Reason> problems = report.reasons().stream()
                .filter(reason -> reason.is(Reason.Impact.PROBLEM))
                .toList();
        List<NextStep> remedy = problems.stream()
                .map(Reason::next)
                .filter(steps -> !steps.isEmpty())
                .findFirst()
                .orElse(List.of());
        // The planner knows nothing of a rollout, or of an etcd outside its unit.
        boolean suffices = !remedy.isEmpty()
                && problems.stream()
                        .allMatch(reason -> reason.is(DiagnosisId.MAINTENANCE) || reason.is(DiagnosisId.UNIT_STATE));
        return plan.isEmpty() || suffices ? remedy : plan;
    }
}
