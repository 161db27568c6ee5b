package io.etcdagent.daemon.diagnosis;

import io.etcdagent.daemon.cluster.RollbackDetector.Claim;
import io.etcdagent.daemon.diagnosis.Evidence.Condition;
import io.etcdagent.daemon.diagnosis.Evidence.ConditionResult;
import io.etcdagent.daemon.diagnosis.Failure.Kind;
import io.etcdagent.daemon.diagnosis.Failure.Severity;
import io.etcdagent.daemon.etcd.Member;
import io.etcdagent.daemon.etcd.MemberId;
import io.etcdagent.protocol.DiagnosisId;
import io.etcdagent.protocol.DiagnosisReport;
import io.etcdagent.protocol.DiagnosisReport.FindingView;
import io.etcdagent.protocol.DiagnosisReport.RecoveryAdvice;
import io.etcdagent.protocol.DiagnosisReport.RuledOutView;
import io.etcdagent.protocol.NextStep;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.EnumMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.stream.Stream;

/** Matches the evidence against the {@link FailureCatalog}. Performs no I/O. */
final class Diagnosis {

    /**
     * A failure that matches the evidence.
     *
     * @param line the truncated log line that indicates the failure
     * @param results the results of the proof if {@code proven}, otherwise those of the preconditions
     */
    private record Match(Failure failure, Optional<String> line, List<ConditionResult> results, boolean proven) {

        /**
         * Returns whether this match rules out a start. A log line alone is not always enough, because the line may
         * refer to the data of another member.
         */
        boolean forbidsStart() {
            return failure.kind() == Kind.DATA && (proven || failure.recovery() == RecoveryAdvice.RECOMMENDED);
        }

        boolean canExplainExit() {
            return switch (failure.kind()) {
                case DATA, EXIT -> true;
                case CAUSE -> failure.severity() == Severity.FATAL;
                case UNIT_STATE, SYMPTOM, FALLBACK -> false;
            };
        }
    }

    private Diagnosis() {}

    static DiagnosisReport of(Evidence evidence) {
        Map<DiagnosisId, String> loggedLines =
                findFailureLogLines(evidence.log().relevantInvocation());
        Optional<String> exitLine = ExitEvidence.exitLine(evidence).map(line -> EtcdLog.truncate(line.text(), 0, 0));
        List<Match> matches = new ArrayList<>();
        List<RuledOutView> ruledOut = new ArrayList<>();
        for (Failure failure : FailureCatalog.ALL) {
            if (evaluate(failure.exclusions(), evidence).stream().anyMatch(ConditionResult::isMet)) {
                continue;
            }
            Optional<String> line = Optional.ofNullable(loggedLines.get(failure.id()));
            List<ConditionResult> proof = evaluate(failure.proof(), evidence);
            if (!proof.isEmpty() && proof.stream().allMatch(ConditionResult::isMet)) {
                boolean quotesExit = failure.kind() == Kind.EXIT || failure.kind() == Kind.FALLBACK;
                Optional<String> currentLine = evidence.change().isPresent() ? Optional.empty() : line;
                matches.add(new Match(failure, quotesExit ? exitLine : currentLine, proof, true));
            } else if (line.isPresent()) {
                List<ConditionResult> preconditions = evaluate(failure.preconditions(), evidence);
                Optional<String> contradiction = evidence.change()
                        .map(FileChange::describe)
                        .or(() -> preconditions.stream()
                                .filter(ConditionResult::isUnmet)
                                .map(ConditionResult::message)
                                .findFirst())
                        .or(() -> failure.severity() == Severity.FATAL && !isConfirmed(failure, preconditions)
                                ? ExitEvidence.contradiction(evidence)
                                : Optional.empty());
                if (contradiction.isPresent()) {
                    ruledOut.add(new RuledOutView(failure.id().wireName(), line.get(), contradiction.get()));
                } else {
                    matches.add(new Match(failure, line, preconditions, false));
                }
            }
        }
        List<Match> relevantMatches = matches.stream()
                .filter(match -> !isRedundant(match, matches, evidence))
                .sorted(Comparator.comparing(match -> match.failure().severity()))
                .toList();
        boolean canStart = relevantMatches.stream().noneMatch(Match::forbidsStart);
        String memberStatus = evidence.notServing().message();
        String summary = evidence.isUnitInactive() ? memberStatus : evidence.describeUnit() + " " + memberStatus;
        return new DiagnosisReport(
                evidence.localId().map(MemberId::hex).orElse(""),
                memberName(evidence),
                evidence.node().host(),
                evidence.notServing().isUnmet(),
                summary,
                relevantMatches.stream()
                        .map(match -> toView(match, canStart, evidence))
                        .toList(),
                List.copyOf(ruledOut),
                evidence.log().tail(),
                List.copyOf(evidence.skippedChecks()),
                evidence.observation().observedAt().toString());
    }

    /**
     * Returns whether the disk or the cluster confirms a logged data problem. A confirmed problem is reported
     * regardless of how etcd exited. See {@link Failure#preconditions}.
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
            case CAUSE, DATA, EXIT -> false;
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
    private static Map<DiagnosisId, String> findFailureLogLines(InvocationLog invocation) {
        Map<DiagnosisId, String> loggedLines = new EnumMap<>(DiagnosisId.class);
        Stream.concat(
                        invocation.linesSinceMembershipChange().stream()
                                .map(line -> FailureCatalog.findLogMatch(line, false)),
                        invocation.exitReport().stream().map(line -> FailureCatalog.findLogMatch(line, true)))
                .flatMap(Optional::stream)
                .forEach(match -> loggedLines.put(match.failure().id(), match.quote()));
        return loggedLines;
    }

    private static List<ConditionResult> evaluate(List<Condition> conditions, Evidence evidence) {
        return conditions.stream()
                .map(condition -> condition.evaluate(evidence))
                .toList();
    }

    /**
     * Renders a match for the report.
     *
     * @param canStart whether a start may be suggested; false if the member's data is unusable
     */
    private static FindingView toView(Match match, boolean canStart, Evidence evidence) {
        Failure failure = match.failure();
        List<String> reasons = new ArrayList<>();
        if (failure.explanation() != null) {
            reasons.add(evidence.expand(failure.explanation()));
        }
        match.results()
                .forEach(result -> reasons.add(result.isMet() ? result.message() : "Unconfirmed: " + result.message()));
        List<NextStep> steps = new ArrayList<>();
        failure.advice().forEach(advice -> steps.addAll(advice.steps(evidence)));
        String warning = failure.warning();
        if (failure.suggestStart() && canStart) {
            steps.addAll(NextSteps.start(evidence));
        } else if (failure.suggestStart()) {
            warning = "Do not start etcd. Fix this before you replace the member, or the new member will fail too.";
        }
        RecoveryAdvice recovery = failure.recovery();
        Optional<Claim> implausibleClaim = failure.id() == DiagnosisId.ROLLED_BACK && match.proven()
                ? DiskEvidence.implausibleRollbackClaim(evidence)
                : Optional.empty();
        if (implausibleClaim.isPresent()) {
            reasons.add("The cluster has not reached that position, so the key was forged or restored from a backup.");
            steps.addAll(NextSteps.deleteClaim(implausibleClaim.get().key()));
            recovery = RecoveryAdvice.OPERATOR_DECISION;
        }
        if (recovery == RecoveryAdvice.RECOMMENDED) {
            DiskEvidence.describeWal(evidence).ifPresent(reasons::add);
            Optional<String> writeLossRisk = DiskEvidence.findRiskOfWriteLoss(evidence);
            boolean confirmed = match.results().stream().allMatch(ConditionResult::isMet);
            boolean removed = failure.id() == DiagnosisId.REMOVED && confirmed;
            recovery = RecoveryAdvice.OPERATOR_DECISION;
            if (writeLossRisk.isPresent()) {
                reasons.add(writeLossRisk.get());
                steps.addAll(NextSteps.keepOrReplace(evidence));
            } else if (removed && DiskEvidence.hasMissedRemovalAndChanges(evidence)) {
                reasons.add(
                        "This member was down when it was removed. Its data has writes that the cluster lacks only if other members lost data in the meantime.");
                steps.addAll(NextSteps.rejoinRemovedHost(evidence));
            } else if (removed && DiskEvidence.mayHaveMissedRemoval(evidence)) {
                reasons.add("The WAL was not read, so this member may have writes that the cluster lacks.");
                steps.add(NextSteps.readWal());
                steps.addAll(NextSteps.rejoinRemovedHost(evidence));
            } else if (confirmed) {
                steps.addAll(NextSteps.replace(evidence));
                recovery = RecoveryAdvice.RECOMMENDED;
            } else {
                steps.addAll(NextSteps.confirmManually());
            }
        }
        return new FindingView(
                failure.id().wireName(),
                evidence.expand(failure.description()),
                match.line().orElse(null),
                List.copyOf(reasons),
                steps.stream().map(evidence::expand).toList(),
                evidence.expand(warning),
                recovery);
    }
}
