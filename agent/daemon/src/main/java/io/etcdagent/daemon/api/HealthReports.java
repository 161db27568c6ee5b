package io.etcdagent.daemon.api;

import io.etcdagent.daemon.decision.advice.FindingSteps;
import io.etcdagent.daemon.decision.assessment.Assessment;
import io.etcdagent.daemon.decision.diagnosis.DiagnosisMonitor;
import io.etcdagent.daemon.decision.diagnosis.Recommendation;
import io.etcdagent.daemon.etcd.coordination.DisruptionRecord.Disruption;
import io.etcdagent.daemon.etcd.coordination.DisruptionRecord.StoredDisruption;
import io.etcdagent.daemon.etcd.coordination.SharedState.CachedDisruption;
import io.etcdagent.daemon.etcd.model.Member;
import io.etcdagent.daemon.etcd.model.MemberId;
import io.etcdagent.daemon.observation.cluster.ClusterView;
import io.etcdagent.daemon.observation.cluster.HealthObservation;
import io.etcdagent.daemon.observation.cluster.Liveness;
import io.etcdagent.daemon.observation.cluster.Quorum;
import io.etcdagent.daemon.observation.cluster.Symptom;
import io.etcdagent.daemon.observation.monitor.ClusterAccess;
import io.etcdagent.daemon.observation.monitor.IncidentHistory;
import io.etcdagent.daemon.observation.monitor.Verdicts.AdditionalReasons;
import io.etcdagent.daemon.observation.monitor.Verdicts.Diagnosis;
import io.etcdagent.daemon.observation.probe.OtherClusterDetector;
import io.etcdagent.daemon.operation.PendingWork;
import io.etcdagent.daemon.operation.engine.Operations;
import io.etcdagent.daemon.operation.rollout.Rollouts;
import io.etcdagent.daemon.spelling.Spelling;
import io.etcdagent.protocol.Action.ControlAgent;
import io.etcdagent.protocol.Action.Show;
import io.etcdagent.protocol.AgentView;
import io.etcdagent.protocol.Durations;
import io.etcdagent.protocol.HealthReport;
import io.etcdagent.protocol.HealthReport.CheckState;
import io.etcdagent.protocol.HealthReport.CheckView;
import io.etcdagent.protocol.HealthReport.MemberFinding;
import io.etcdagent.protocol.NextStep;
import io.etcdagent.protocol.Notice;
import io.etcdagent.protocol.OperationKind;
import io.etcdagent.protocol.Reason;
import io.etcdagent.protocol.ReasonKind;
import io.etcdagent.protocol.RolloutKind;
import io.etcdagent.protocol.RolloutState;
import io.etcdagent.protocol.RolloutView;
import io.etcdagent.protocol.Verdict;
import java.time.Duration;
import java.time.temporal.ChronoUnit;
import java.util.ArrayList;
import java.util.List;
import java.util.Optional;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;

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
        AgentProblems agentProblems,
        OtherClusterDetector otherClusters,
        Operations operations,
        Rollouts rollouts,
        IncidentHistory incidents,
        Spelling spelling,
        Duration staleAfter) {

    /** Reports a health check with the last diagnosis that still holds, if any. */
    public HealthReport of(HealthObservation observation) {
        return of(observation, diagnoses.findCurrent(observation, operations.intent()));
    }

    HealthReport of(HealthObservation observation, Optional<Recommendation> diagnosed) {
        ClusterView view = observation.cluster();
        List<CheckView> checks = localChecks.latest();
        CachedDisruption cached = cluster.sharedState().disruption();
        Optional<StoredDisruption> record = cached.state() instanceof CachedDisruption.State.Present present
                ? Optional.of(present.stored())
                : Optional.empty();
        List<Notice> problems = agentProblems.find(view, spelling);
        RolloutView rollout = rollouts.active().orElse(null);

        List<Reason> nodeReasons = new ArrayList<>();
        Optional<Diagnosis> diagnosis = diagnosed.flatMap(HealthReports::toDiagnosis);
        // The diagnosis then says what keeps the agent out.
        boolean shutOut = diagnosis.isPresent() && view.quorum() == Quorum.UNKNOWN;
        problems.forEach(problem -> nodeReasons.add(
                Reason.problem(ReasonKind.AGENT, problem.summary()).consequenceIf(shutOut)));
        List<CheckView> critical = checks.stream()
                .filter(check -> check.state() == CheckState.CRITICAL)
                .toList();
        // A diagnosis includes what the preflight has found.
        critical.forEach(check -> nodeReasons.add(Reason.problem(ReasonKind.CHECK, check.message())
                .consequenceIf(diagnosis.isPresent() && check.id().equals(CheckView.PREFLIGHT))));
        HealthReport report = cluster.health()
                .report(
                        observation,
                        new AdditionalReasons(
                                disruptionReason(cached, view, staleAfter)
                                        .map(message -> Reason.problem(ReasonKind.MAINTENANCE, message)
                                                .about(record.stream()
                                                        .map(stored -> stored.disruption()
                                                                .memberId())
                                                        .toList())),
                                nodeReasons,
                                diagnosis,
                                suspectsChange(observation, diagnosed),
                                rollout != null
                                        && rollout.kind() == RolloutKind.UPGRADE
                                        && rollout.state() == RolloutState.RUNNING));

        PendingWork pending = operations.pendingWork();
        Optional<String> warning = coordinationWarning(pending, report);
        List<Reason> reasons = new ArrayList<>(report.reasons());
        // The warning about a stop or a reboot only repeats its disruption record.
        boolean repeated = pending instanceof PendingWork.Maintenance
                && record.filter(stored -> stored.disruption().kind().needsExplicitStart())
                        .isPresent();
        warning.ifPresent(
                message -> reasons.add(Reason.warning(ReasonKind.AGENT, message).consequenceIf(repeated)));
        List<AgentView> agents = differences.agents();
        reasons.addAll(PublishedWarnings.describe(agents, view, checks));
        // An operation that replaces a member leaves two voters for a while.
        boolean idle = cached.state() instanceof CachedDisruption.State.Absent
                && operations.current().isEmpty();
        List<MemberFinding> findings = findings(view);
        List<NextStep> remedies = new ArrayList<>();
        problems.forEach(problem -> remedies.addAll(problem.next()));

        if (rollout == null) {
            remedies.addAll(spelling.spell(
                    FindingSteps.alignVersions(view, agentProblems.identity().settings())));
        }
        List<NextStep> steps =
                new ArrayList<>(nextSteps(report, plan(observation, report, diagnosed), remedies, findings, rollout));
        if (steps.isEmpty()) {
            critical.stream().flatMap(check -> check.next().stream()).forEach(step -> steps.add(step.optional()));
        }
        steps.addAll(stepsOf(pending));
        return new HealthReport(
                report.verdict(),
                report.cluster(),
                report.members(),
                report.node(),
                reasons,
                findings,
                operations.current().orElse(null),
                record.map(LockApi::toView).orElse(null),
                rollout,
                warning.orElse(null),
                // The verdicts already account for another cluster. During a rollout, the hosts are expected to differ.
                Stream.of(
                                checks.stream(),
                                otherClusters.check().stream(),
                                ClusterChecks.voters(
                                        view, agentProblems.identity().settings(), spelling)
                                        .filter(check -> idle)
                                        .stream(),
                                ClusterChecks.backupSchedule(agents, view).stream(),
                                Differences.compare(agents, view).filter(check -> rollout == null).stream())
                        .flatMap(stream -> stream)
                        .toList(),
                steps,
                incidents.last().orElse(null));
    }

    private static Optional<Diagnosis> toDiagnosis(Recommendation diagnosed) {
        Assessment assessment = diagnosed.assessment();
        return diagnosed
                .localCause()
                .map(cause -> new Diagnosis(
                        cause,
                        Reason.problem(ReasonKind.DIAGNOSIS, assessment.cause())
                                .about(assessment.member().stream()
                                        .map(member -> member.id().hex())
                                        .toList())
                                .withLogLine(assessment.logLine().orElse(null))));
    }

    private List<MemberFinding> findings(ClusterView view) {
        return view.findings().stream()
                .map(finding -> new MemberFinding(
                        finding.id().wireName(),
                        finding.suspects(view).stream().map(MemberId::hex).toList(),
                        finding.describeWithSource(view),
                        finding.isWarning(view),
                        finding.isReported() ? finding.member().hex() : null,
                        finding.source().age().orElse(Duration.ZERO).toMillis(),
                        spelling.spell(FindingSteps.of(
                                finding,
                                view,
                                spelling.supervisor(),
                                agentProblems.identity().settings()))))
                .toList();
    }

    /**
     * Returns a warning about pending work or a rollout error. Omits what the verdicts already say: why the member is
     * unknown, and that nothing can be read without a quorum.
     */
    private Optional<String> coordinationWarning(PendingWork pending, HealthReport report) {
        Optional<String> warning = pending instanceof PendingWork.None || pending instanceof PendingWork.MemberUnknown
                ? Optional.empty()
                : Optional.of(
                        new Notice(pending.notice().summary(), pending.notice().details(), List.of()).text());
        return report.cluster().verdict().isWorking() ? warning.or(rollouts::lastError) : warning;
    }

    /**
     * Returns the steps of the pending work that the plan does not cover, as alternatives. The planner decides how a
     * maintenance ends. The notice also answers refused requests, where it may refer to this very report.
     */
    static List<NextStep> stepsOf(PendingWork pending) {
        if (pending instanceof PendingWork.None || pending instanceof PendingWork.Maintenance) {
            return List.of();
        }
        return pending.notice().next().stream()
                .filter(step -> !step.where().isHere() || !(step.is(Show.CAUSE) || step.is(Show.PROGRESS)))
                .map(NextStep::optional)
                .toList();
    }

    private List<NextStep> plan(
            HealthObservation observation, HealthReport report, Optional<Recommendation> diagnosed) {
        return diagnosed.isEmpty() && report.verdict() == Verdict.HEALTHY
                ? List.of()
                : recommend(observation, diagnosed).nextSteps();
    }

    private boolean suspectsChange(HealthObservation observation, Optional<Recommendation> diagnosed) {
        return observation.cluster().findings().stream().anyMatch(finding -> finding.symptom() == Symptom.CHANGED)
                && recommend(observation, diagnosed).plan().suspectsChange();
    }

    private Recommendation recommend(HealthObservation observation, Optional<Recommendation> diagnosed) {
        return diagnosed.orElseGet(() -> diagnoses.recommend(observation, operations.intent(), Optional.empty()));
    }

    /** Selects the next steps. Unless the report is stale, the plan for etcd takes precedence over all others. */
    private static List<NextStep> nextSteps(
            HealthReport report,
            List<NextStep> plan,
            List<NextStep> remedies,
            List<MemberFinding> findings,
            @Nullable RolloutView rollout) {
        if (report.node().stale()) {
            return List.of(
                    NextStep.here("To read the agent's log", ControlAgent.LOG_TAIL),
                    NextStep.here("To restart the agent", ControlAgent.RESTART));
        }
        if (!plan.isEmpty()) {
            return plan;
        }

        if (!remedies.isEmpty()) {
            return remedies;
        }
        if (rollout != null) {
            return List.of(NextStep.here("To see the rollout", Show.ROLLOUT));
        }
        return findings.stream()
                .filter(finding ->
                        report.verdict() == Verdict.HEALTHY && !finding.next().isEmpty())
                .findFirst()
                .map(MemberFinding::next)
                .orElse(List.of());
    }

    /**
     * Returns the reason if the cluster is degraded because of a disruption record. A record blocks all other restarts,
     * so the cluster is reported as degraded even if every member is healthy.
     */
    static Optional<String> disruptionReason(CachedDisruption cached, ClusterView view, Duration staleAfter) {
        CachedDisruption.State state = cached.state();
        String age = Durations.format(cached.age().truncatedTo(ChronoUnit.SECONDS));
        Notice notice;
        if (state instanceof CachedDisruption.State.Present present) {
            Disruption disruption = present.stored().disruption();
            notice = disruption.isCompletedStop() ? describeStop(disruption, view) : describe(disruption);
        } else if (state instanceof CachedDisruption.State.Unsupported unsupported) {
            notice = Notice.of("A member may be down for maintenance.").withDetail(unsupported.reason());
        } else if (cached.failure().isEmpty() || cached.age().compareTo(staleAfter) <= 0) {
            // Tolerate a brief read failure. The read is retried immediately, and member health is reported separately.
            return Optional.empty();
        } else {
            notice = Notice.of("Cannot determine whether a member is down for maintenance.");
        }
        if (cached.failure().isPresent()) {
            notice = notice.withDetail(cached.failure().get());
            if (!(state instanceof CachedDisruption.State.NeverRead)) {
                notice = notice.withDetail(
                        state instanceof CachedDisruption.State.Absent
                                ? "There was no disruption record " + age + " ago."
                                : "The disruption record was last read " + age + " ago.");
            }
        }
        return Optional.of(notice.text());
    }

    /** Says what has become of a member that was stopped. The record says only what was intended. */
    private static Notice describeStop(Disruption stop, ClusterView view) {
        Optional<Member> member = view.find(MemberId.parse(stop.memberId()));
        String state = " is stopped for maintenance";
        if (member.filter(found -> view.liveness(found) == Liveness.ALIVE).isPresent()) {
            state = " runs again, but is still marked for maintenance";
        } else if (member.stream()
                .flatMap(found -> view.findingsAbout(found).stream())
                .anyMatch(finding -> finding.is(Symptom.Category.FAULT))) {
            state = " is still marked for maintenance";
        }
        return Notice.of(stop.memberName() + state + " (since " + stop.since()
                + (stop.reason().isEmpty() ? "" : ", reason: " + stop.reason()) + ").");
    }

    private static Notice describe(Disruption disruption) {
        Notice notice = Notice.of(disruption.describe() + ".")
                .withDetail("Other restarts are blocked until the member is healthy again.");
        return disruption.isKeepingMemberDown() ? notice : notice.withDetail(describeActivity(disruption.kind()));
    }

    private static String describeActivity(OperationKind kind) {
        return switch (kind) {
            case RESTART -> "A restart is in progress.";
            case STOP, STOP_FOR_COMMAND, START, GUARD -> "A stop or start is in progress.";
            case REBOOT_LOCK, STOP_FOR_REBOOT -> "A reboot was requested.";
            case RECOVER, REBUILD, RESTORE, CHECK_JOIN, PREPARE_REBUILD, STOP_FOR_REBUILD, RELEASE ->
                "The member is being replaced.";
            case CLEAR_ALARM -> "The NOSPACE alarm is being cleared.";
            case DEFRAGMENT -> "A defragmentation is in progress or being verified.";
            case JOIN -> "The member is joining the cluster.";
            case LEAVE -> "The member is leaving the cluster.";
            case REMOVE -> "Another member is being removed.";
        };
    }
}
