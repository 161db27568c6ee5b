package io.etcdagent.daemon.health.diagnosis;

import io.etcdagent.daemon.cluster.assessment.Assessment;
import io.etcdagent.daemon.cluster.assessment.UniqueWrites;
import io.etcdagent.daemon.cluster.view.ClusterView;
import io.etcdagent.daemon.cluster.view.ConfiguredMember;
import io.etcdagent.daemon.cluster.view.Finding;
import io.etcdagent.daemon.cluster.view.HealthCheck;
import io.etcdagent.daemon.cluster.view.Rank;
import io.etcdagent.daemon.cluster.view.Rank.Harm;
import io.etcdagent.daemon.cluster.view.Symptom;
import io.etcdagent.daemon.etcd.model.Member;
import io.etcdagent.daemon.etcd.model.MemberId;
import io.etcdagent.daemon.health.advice.GatePreview;
import io.etcdagent.daemon.health.advice.Plan;
import io.etcdagent.daemon.health.advice.RepairPlanner;
import io.etcdagent.daemon.health.diagnosis.Evidence.Condition;
import io.etcdagent.daemon.health.diagnosis.Evidence.ConditionResult;
import io.etcdagent.daemon.health.diagnosis.Failure.Kind;
import io.etcdagent.daemon.health.diagnosis.Failure.Severity;
import io.etcdagent.daemon.host.systemd.OsError;
import io.etcdagent.daemon.host.systemd.UnitState;
import io.etcdagent.daemon.operation.preflight.HostPreflight;
import io.etcdagent.daemon.operation.preflight.PreflightFinding;
import io.etcdagent.daemon.operation.preflight.PreflightReport;
import io.etcdagent.protocol.DiagnosisId;
import io.etcdagent.protocol.DiagnosisId.Basis;
import io.etcdagent.protocol.DiagnosisReport;
import io.etcdagent.protocol.DiagnosisReport.RecoveryAdvice;
import io.etcdagent.protocol.Reason;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.EnumMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.stream.Stream;

/**
 * Matches the evidence against the {@link FailureCatalog}, and orders the matches by their {@link Rank}. It
 * then asks {@link Assessor} for the assessment and {@link RepairPlanner} for the plan. Performs no I/O.
 */
final class FailureMatcher {

    /**
     * A failure that matches the evidence.
     *
     * @param line the truncated log line that indicates the failure
     * @param results the results of the proof if {@code proven}, otherwise those of the preconditions
     * @param local whether it could keep the local member from serving, rather than another one or all of them
     */
    record Match(
            Failure failure,
            Optional<String> line,
            List<ConditionResult> results,
            boolean proven,
            Rank rank,
            boolean local) {
        /** Creates the match of a catalog entry or the preflight. A log line alone is no proof. */
        Match(Failure failure, Optional<String> line, List<ConditionResult> results, boolean proven) {
            this(
                    failure,
                    line,
                    results,
                    proven,
                    Rank.of(failure.id(), failure.severity() == Severity.DEGRADED ? Harm.IMPAIRMENT : Harm.OUTAGE)
                            .atBest(proven ? Basis.PROVEN : Basis.STATED),
                    !failure.id().isOfCluster());
        }

        private Match withHarm(Harm harm) {
            return new Match(failure, line, results, proven, new Rank(harm, rank.basis()), local);
        }

        /**
         * Returns whether this match rules out a start. A log line alone is not always enough, because the line may
         * refer to the data of another member.
         */
        boolean forbidsStart() {
            return failure.kind() == Kind.DATA && (proven || failure.recovery() == RecoveryAdvice.RECOMMENDED);
        }

        /** Returns whether the disk or the cluster confirms the failure. */
        boolean isConfirmed() {
            return results.stream().allMatch(ConditionResult::isMet);
        }

        String describe(Evidence evidence) {
            return evidence.expand(failure.description().apply(evidence));
        }

        /**
         * Returns the error of the operating system if this match rests on how etcd ended, and not on its data.
         */
        Optional<OsError> osError(Evidence evidence) {
            if (failure.id() == DiagnosisId.UNIT_SETUP_FAILED || failure.id() == DiagnosisId.KILLED) {
                return evidence.unitError();
            }
            if (failure.id() == DiagnosisId.STOPPED) {
                return evidence.missedStart();
            }
            boolean quotesExit =
                    line.isPresent() && failure.severity() == Severity.FATAL && failure.kind() != Kind.DATA;
            return quotesExit ? ExitEvidence.osError(evidence) : Optional.empty();
        }

        boolean canExplainExit() {
            return switch (failure.kind()) {
                case DATA, EXIT -> true;
                case CAUSE -> failure.severity() == Severity.FATAL;
                case UNIT_STATE, SYMPTOM, FINDING, FALLBACK -> false;
            };
        }
    }

    /** Within a rank, what ends etcd comes first, and a line that it has merely logged, perhaps long ago, last. */
    private static final Comparator<Match> ORDER = Comparator.comparing(Match::rank)
            .thenComparing(match -> match.failure().severity() != Severity.FATAL)
            .thenComparing(match -> match.failure().severity() != Severity.FATAL && !match.proven());

    private FailureMatcher() {}

    static Assessment assess(Evidence evidence) {
        return Assessor.assess(evidence, match(evidence), /* examined= */ true);
    }

    static Recommendation recommend(Evidence evidence, boolean examined) {
        List<Match> matches = match(evidence);
        Assessment assessment = Assessor.assess(evidence, matches, examined);
        Plan plan = plan(assessment, evidence);
        return new Recommendation(
                new HealthCheck(evidence.observation(), evidence.findings()),
                assessment,
                plan,
                toReport(matches, assessment, plan, evidence));
    }

    private static Plan plan(Assessment assessment, Evidence evidence) {
        ClusterView cluster = evidence.cluster();
        Optional<ConfiguredMember> configured = evidence.localConfig()
                .map(config -> ConfiguredMember.of(config, cluster.localId()).withFallbackId(cluster.members()));
        return RepairPlanner.plan(
                assessment,
                new GatePreview(
                        assessment, evidence.observation(), evidence.context().preflight(), configured));
    }

    /** Returns the matching failures, cause first. */
    private static List<Match> match(Evidence evidence) {
        Map<DiagnosisId, String> loggedLines = findFailureLogLines(evidence);
        Optional<String> exitLine = ExitEvidence.exitLine(evidence).map(EtcdLog::quote);
        List<Match> matches = new ArrayList<>();

        for (Failure failure : FailureCatalog.entriesFor(evidence)) {
            if (evaluate(failure.exclusions(), evidence).stream().anyMatch(ConditionResult::isMet)) {
                continue;
            }
            Optional<String> line = Optional.ofNullable(loggedLines.get(failure.id()));
            List<ConditionResult> proof = evaluate(failure.proof(), evidence);
            if (!proof.isEmpty() && proof.stream().allMatch(ConditionResult::isMet)) {
                boolean quotesExit = failure.kind() == Kind.EXIT || failure.kind() == Kind.FALLBACK;
                Optional<String> currentLine = evidence.change().isPresent() ? Optional.empty() : line;
                if (failure.id() == DiagnosisId.UNIT_SETUP_FAILED) {
                    currentLine = evidence.log().quoteStartFailure();
                }
                matches.add(new Match(failure, quotesExit ? exitLine : currentLine, proof, true));
            } else if (line.isPresent() && hasGone(failure, evidence)) {
                if (exitLine.isPresent()) {
                    String now =
                            evidence.present().stillHolds(failure.recheck()).message();
                    matches.add(new Match(FailureCatalog.gone(failure, now), line, List.of(), false));
                }
            } else if (line.isPresent()) {
                List<ConditionResult> preconditions = evaluate(failure.preconditions(), evidence);
                if (isConfirmed(failure, preconditions) || !isContradicted(failure, preconditions, evidence)) {
                    matches.add(new Match(failure, line, preconditions, false));
                }
            }
        }
        if (evidence.clonedHost().isMet()) {
            // Whatever else the log and the files show concerns the original, or follows from the copy.
            matches.removeIf(match -> match.failure().id() != DiagnosisId.CLONED_HOST
                    && match.failure().id() != DiagnosisId.NO_QUORUM);
            return matches;
        }
        List<Match> relevantMatches = matches.stream()
                .filter(match -> !isRedundant(match, matches, evidence))
                .map(match -> isSecondary(match, matches, evidence) ? match.withHarm(Harm.IMPAIRMENT) : match)
                .toList();
        return withFindings(withPreflight(relevantMatches, evidence), evidence).stream()
                .sorted(ORDER)
                .toList();
    }

    /**
     * Returns whether a failure cannot be why the member does not serve. A warning of etcd does not stop its unit. A
     * member that has lost its data tries to bootstrap, and its objections to the initial settings end with its
     * replacement.
     */
    private static boolean isSecondary(Match candidate, List<Match> matches, Evidence evidence) {
        if (candidate.failure().id() == DiagnosisId.NO_QUORUM) {
            return evidence.findings().quorumLossCause().isPresent();
        }
        if (candidate.failure().retry()) {
            // Its fix precedes every other step.
            return false;
        }
        if (!candidate.proven()
                && candidate.failure().severity() != Severity.FATAL
                && matches.stream()
                        .anyMatch(other -> other.failure().kind() == Kind.UNIT_STATE
                                && other.rank().harm() == Harm.OUTAGE)) {
            return true;
        }
        return candidate.local()
                && matches.subList(0, matches.indexOf(candidate)).stream()
                        .anyMatch(earlier -> earlier.failure().id() == DiagnosisId.WIPED);
    }

    /**
     * Returns whether the host no longer has the fault that etcd has logged. The agent may not see the host as etcd does, so
     * it does not trust that against a change that could explain the fault, or while new attempts keep failing.
     */
    private static boolean hasGone(Failure failure, Evidence evidence) {
        Optional<OsError> error = ExitEvidence.osError(evidence);
        // A free disk says nothing of a user's quota, and a readable file nothing of its content or of etcd's sandbox.
        boolean sameFault = switch (failure.recheck()) {
            case SPACE -> error.equals(Optional.of(OsError.NO_SPACE));
            case TLS_FILES -> error.equals(Optional.of(OsError.NOT_FOUND));
            case PORTS, ADDRESSES, NAMES, LOCKS, BY_PRECONDITIONS, IMPOSSIBLE -> true;
        };
        return sameFault
                && evidence.present().stillHolds(failure.recheck()).isUnmet()
                && evidence.observation().unitMatches(UnitState::isDown)
                && evidence.context().intent() != Assessment.Intent.KEEP_RUNNING
                && evidence.findings()
                        .localChange()
                        .filter(change -> change.couldExplain(failure.id()))
                        .isEmpty();
    }

    private static boolean isContradicted(Failure failure, List<ConditionResult> preconditions, Evidence evidence) {
        boolean needsErrorExit = failure.severity() == Severity.FATAL
                && !(failure.id() == DiagnosisId.REMOVED && ExitEvidence.mayBeRemoved(evidence));
        return evidence.change().isPresent()
                || preconditions.stream().anyMatch(ConditionResult::isUnmet)
                || (needsErrorExit && ExitEvidence.rulesOutErrorExit(evidence));
    }

    /** Adds what was measured. A fault of the host or the network explains why a running member does not keep up. */
    private static List<Match> withFindings(List<Match> failures, Evidence evidence) {
        ClusterView cluster = evidence.cluster();
        boolean running = evidence.observation().isEtcdRunning();
        Optional<Finding> fault = evidence.findings().localFault().filter(finding -> running);
        List<Match> matches = new ArrayList<>(failures);
        matches.removeIf(match -> fault.isPresent() && match.failure().kind() == Kind.SYMPTOM);
        for (Finding finding : evidence.findings().all()) {
            Rank rank = finding.rank(cluster);
            boolean ownEvidence = finding.symptom().isEvidence() && !finding.isReported();
            // It would speak of deleted files, while the preflight has the cause.
            boolean unmounted = finding.symptom() == Symptom.FILES_REPLACED
                    && !finding.isReported()
                    && evidence.context().preflight().has(PreflightFinding.Kind.VOLUME_NOT_MOUNTED);
            if (finding.symptom() != Symptom.DOWN
                    && !unmounted
                    && (!finding.is(Symptom.Category.WARNING) || rank.harm() != Harm.NONE || ownEvidence)) {
                matches.add(new Match(
                        FailureCatalog.of(finding, cluster),
                        finding.clues().logLine(),
                        finding.clues().details().stream()
                                .map(ConditionResult::met)
                                .toList(),
                        true,
                        rank,
                        fault.equals(Optional.of(finding))));
            }
        }
        return matches;
    }

    /** Adds the findings about etcd's next start, unless a failure already explains them. */
    private static List<Match> withPreflight(List<Match> failures, Evidence evidence) {
        PreflightReport preflight = FirstStartEvidence.relevantPreflight(evidence);
        boolean healthy = evidence.notServing().isUnmet();
        boolean dataDiagnosed = failures.stream().anyMatch(Match::forbidsStart);
        boolean exitQuoted = !healthy
                && failures.stream()
                        .anyMatch(match -> match.canExplainExit()
                                && match.line().isPresent()
                                && match.failure().id() != DiagnosisId.CAUSE_GONE
                                // That line is not etcd's, and the preflight may know more.
                                && match.failure().id() != DiagnosisId.UNIT_SETUP_FAILED);
        List<Match> matches = new ArrayList<>(failures);
        if (!healthy
                && (preflight.has(PreflightFinding.Kind.START_BLOCKED)
                        || preflight.has(PreflightFinding.Kind.STOPPED_FOR_REBUILD)
                        || preflight.has(PreflightFinding.Kind.VOLUME_NOT_MOUNTED))) {
            // etcd's exit and its missing data are only consequences of that finding.
            matches.removeIf(match -> match.failure().id() != DiagnosisId.NO_QUORUM);
        }
        for (PreflightFinding finding : preflight.findings()) {
            boolean relevant = switch (finding.kind()) {
                case NO_DATA, NO_DATABASE -> !dataDiagnosed && !exitQuoted;
                case WRONG_DATA, CLUSTER_REPLACED -> !dataDiagnosed;
                case CLUSTER_ROLLED_BACK, MEMBER_ROLLED_BACK -> false;
                // An ignored setting may explain a failure, but is not worth reporting for a healthy member.
                case IGNORED_SETTINGS -> !healthy;
                default -> finding.blocksStart() || (finding.predictsFailure() && !exitQuoted);
            };
            if (relevant) {
                Match match = new Match(
                        FailureCatalog.of(explain(finding, evidence), healthy), Optional.empty(), List.of(), true);
                // Only for a member that is down does the next start matter now.
                matches.add(
                        finding.blocksStart() ? 0 : matches.size(),
                        match.failure().retry() && evidence.isUnitInactive() ? match.withHarm(Harm.OUTAGE) : match);
            }
        }
        return matches;
    }

    /** Replaces a finding of wrong data if the cluster was rebuilt. Old data is then no sign of a wrong disk. */
    private static PreflightFinding explain(PreflightFinding finding, Evidence evidence) {
        return HostPreflight.checkNotRebuilt(evidence.cluster()).stream()
                .filter(replaced -> finding.kind() == PreflightFinding.Kind.WRONG_DATA)
                .findFirst()
                .orElse(finding);
    }

    private static DiagnosisReport toReport(List<Match> matches, Assessment assessment, Plan plan, Evidence evidence) {
        String memberStatus = evidence.notServing().message();
        String summary = evidence.isUnitInactive() ? memberStatus : evidence.describeUnit() + " " + memberStatus;
        return new DiagnosisReport(
                evidence.localId().map(MemberId::hex).orElse(""),
                memberName(evidence),
                evidence.node().host(),
                evidence.notServing().isUnmet(),
                summary,
                matches.stream()
                        .map(match -> toReason(match, assessment, evidence))
                        .toList(),
                evidence.log().tail(),
                Stream.concat(
                                evidence.skippedChecks().stream(),
                                evidence.context().preflight().unreadableSettings().stream()
                                        .map(finding -> finding.message() + " " + finding.remedy()))
                        .toList(),
                evidence.observation().observedAt().toString(),
                plan.action(),
                plan.spell(evidence.node().spelling()));
    }

    /**
     * Returns whether the disk or the cluster confirms a logged data problem. A confirmed problem is reported
     * regardless of how etcd exited and of what has changed since. See {@link Failure#preconditions}.
     */
    private static boolean isConfirmed(Failure failure, List<ConditionResult> preconditions) {
        return failure.recovery() == RecoveryAdvice.RECOMMENDED
                && preconditions.stream().allMatch(ConditionResult::isMet);
    }

    private static boolean isRedundant(Match candidate, List<Match> matches, Evidence evidence) {
        return switch (candidate.failure().kind()) {
            // An unproven data problem does not hide a maintenance stop, because the operator may have replaced the
            // data since the line was logged.
            case UNIT_STATE ->
                matches.stream()
                        .anyMatch(match -> match.forbidsStart()
                                && (match.proven() || candidate.failure().severity() != Severity.FATAL));
            // A data problem cannot explain an exit before etcd opened the data.
            case FALLBACK -> {
                boolean beforeDataOpened = evidence.invocationLog().stage() == InvocationLog.Stage.CONFIGURING;
                yield matches.stream()
                        .filter(Match::canExplainExit)
                        .anyMatch(match -> !beforeDataOpened || match.line().isPresent() || !match.forbidsStart());
            }
            case SYMPTOM -> matches.indexOf(candidate) > 0;
            case CAUSE, DATA, FINDING, EXIT -> false;
        };
    }

    private static String memberName(Evidence evidence) {
        return evidence.localMember()
                .map(Member::name)
                .filter(name -> !name.isEmpty())
                .or(() -> evidence.localConfig()
                        .map(member -> member.settings().name().value()))
                .orElse("");
    }

    /** Returns the latest matching log line for each failure. */
    private static Map<DiagnosisId, String> findFailureLogLines(Evidence evidence) {
        Map<DiagnosisId, String> loggedLines = new EnumMap<>(DiagnosisId.class);
        findLogMatches(evidence.log().relevantInvocation())
                .forEach(match -> loggedLines.put(
                        FirstStartEvidence.interpret(match.failure().id(), match.quote(), evidence), match.quote()));
        return loggedLines;
    }

    static Stream<FailureCatalog.LogMatch> findLogMatches(InvocationLog invocation) {
        return Stream.concat(
                        invocation.linesSinceMembershipChange().stream()
                                .map(line -> FailureCatalog.findLogMatch(line, false)),
                        invocation.exitReport().stream().map(line -> FailureCatalog.findLogMatch(line, true)))
                .flatMap(Optional::stream);
    }

    private static List<ConditionResult> evaluate(List<Condition> conditions, Evidence evidence) {
        return conditions.stream()
                .map(condition -> condition.evaluate(evidence))
                .toList();
    }

    private static Reason toReason(Match match, Assessment assessment, Evidence evidence) {
        Failure failure = match.failure();
        List<String> reasons = new ArrayList<>();
        if (failure.explanation() != null) {
            reasons.add(evidence.expand(failure.explanation()));
        }
        match.results()
                .forEach(result -> reasons.add(result.isMet() ? result.message() : "Unconfirmed: " + result.message()));
        if (!match.proven()
                && failure.recheck() != Recheck.BY_PRECONDITIONS
                && !evidence.present().stillHolds(failure.recheck()).isUnmet()) {
            reasons.add(evidence.present().stillHolds(failure.recheck()).message());
        }
        RecoveryAdvice recovery = failure.recovery();
        boolean losesWrites = assessment.uniqueWrites().level() != UniqueWrites.Level.NONE;
        if (recovery == RecoveryAdvice.RECOMMENDED) {
            DiskEvidence.describeWal(evidence).ifPresent(reasons::add);
            recovery = assessment.needsNewData() && !losesWrites ? recovery : RecoveryAdvice.OPERATOR_DECISION;
        }
        return Reason.of(failure.id(), match.describe(evidence))
                .withLocal(match.local())
                .withNamedHosts(
                        failure.description().apply(evidence).contains("{member}")
                                ? List.of(evidence.localLabel())
                                : null)
                .withLogLine(match.line().orElse(null))
                .withDetails(reasons)
                .withCaution(evidence.expand(failure.warning()))
                .withRecovery(recovery);
    }
}
