package io.etcdagent.daemon.diagnosis;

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
import java.util.ArrayList;
import java.util.Comparator;
import java.util.EnumMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;

/** Compares the evidence with the catalogue of failures. Makes no requests. */
final class Diagnosis {

    /**
     * A failure that applies.
     *
     * @param line the line of etcd's log that shows it, shortened
     * @param results its proof if it is proven; otherwise what it needs besides the line
     */
    private record Match(Failure failure, Optional<String> line, List<ConditionResult> results, boolean proven) {

        /** A line alone may be about the data of another member. */
        boolean forbidsStart() {
            return failure.kind() == Kind.DATA && (proven || failure.recovery() == RecoveryAdvice.RECOMMENDED);
        }

        boolean canExplainExit() {
            return switch (failure.kind()) {
                case DATA, EXIT -> true;
                case CAUSE -> failure.severity() == Severity.FATAL;
                case UNIT_STATE, FALLBACK -> false;
            };
        }
    }

    private Diagnosis() {}

    static DiagnosisReport of(Evidence evidence) {
        Map<DiagnosisId, String> loggedLines = findLoggedFailures(evidence.log().relevantInvocation());
        Optional<String> exitLine = ExitEvidence.exitLine(evidence).map(line -> EtcdLog.truncate(line, 0, 0));
        List<Match> matches = new ArrayList<>();
        List<RuledOutView> ruledOut = new ArrayList<>();
        for (Failure failure : FailureCatalog.ALL) {
            if (evaluate(failure.exclusions(), evidence).stream().anyMatch(ConditionResult::met)) {
                continue;
            }
            Optional<String> line = Optional.ofNullable(loggedLines.get(failure.id()));
            List<ConditionResult> proof = evaluate(failure.proof(), evidence);
            if (!proof.isEmpty() && proof.stream().allMatch(ConditionResult::met)) {
                boolean quotesExit = failure.kind() == Kind.EXIT || failure.kind() == Kind.FALLBACK;
                matches.add(new Match(
                        failure,
                        quotesExit
                                ? exitLine
                                : line.filter(ignored -> evidence.change().isEmpty()),
                        proof,
                        true));
            } else if (line.isPresent()) {
                List<ConditionResult> preconditions = evaluate(failure.preconditions(), evidence);
                Optional<String> contradiction = evidence.change()
                        .map(FileChange::describe)
                        .or(() -> preconditions.stream()
                                .filter(ConditionResult::unmet)
                                .map(ConditionResult::message)
                                .findFirst());
                if (contradiction.isPresent()) {
                    ruledOut.add(new RuledOutView(failure.id().wireName(), line.get(), contradiction.get()));
                } else {
                    matches.add(new Match(failure, line, preconditions, false));
                }
            }
        }
        List<Match> relevant = matches.stream()
                .filter(match -> !isRedundant(match, matches, evidence))
                .sorted(Comparator.comparing(match -> match.failure().severity()))
                .toList();
        boolean canStart = relevant.stream().noneMatch(Match::forbidsStart);
        String memberStatus = evidence.notServing().message();
        return new DiagnosisReport(
                evidence.localId().map(MemberId::hex).orElse(""),
                memberName(evidence),
                evidence.node().host(),
                evidence.notServing().unmet(),
                evidence.describeUnit().equals(memberStatus)
                        ? memberStatus
                        : evidence.describeUnit() + " " + memberStatus,
                relevant.stream()
                        .map(match -> toView(match, canStart, evidence))
                        .toList(),
                List.copyOf(ruledOut),
                evidence.log().tail(),
                List.copyOf(evidence.skippedChecks()),
                evidence.observation().observedAt().toString());
    }

    private static boolean isRedundant(Match candidate, List<Match> matches, Evidence evidence) {
        return switch (candidate.failure().kind()) {
            // An operator who stopped the member may have replaced its data since etcd logged anything about it.
            case UNIT_STATE ->
                matches.stream()
                        .anyMatch(match -> match.forbidsStart()
                                && (match.proven() || candidate.failure().severity() != Severity.FATAL));
            // What is wrong with the data cannot explain an exit before etcd opened it.
            case FALLBACK -> {
                boolean beforeDataOpened = evidence.invocationLog().stage() == InvocationLog.Stage.CONFIGURING;
                yield matches.stream()
                        .filter(Match::canExplainExit)
                        .anyMatch(match -> !beforeDataOpened || match.line().isPresent() || !match.forbidsStart());
            }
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

    /** The newest line that mentions a failure, by the failure's id. */
    private static Map<DiagnosisId, String> findLoggedFailures(InvocationLog run) {
        Map<DiagnosisId, String> loggedLines = new EnumMap<>(DiagnosisId.class);
        for (String line : run.linesSinceMembershipChange()) {
            FailureCatalog.findMention(line)
                    .ifPresent(mention -> loggedLines.put(
                            mention.failure().id(), EtcdLog.truncate(line, mention.from(), mention.to())));
        }
        return loggedLines;
    }

    private static List<ConditionResult> evaluate(List<Condition> conditions, Evidence evidence) {
        return conditions.stream()
                .map(condition -> condition.evaluate(evidence))
                .toList();
    }

    /** @param canStart whether nothing shows that the member's data is unusable */
    private static FindingView toView(Match match, boolean canStart, Evidence evidence) {
        Failure failure = match.failure();
        List<String> reasons = new ArrayList<>();
        if (!failure.explanation().isEmpty()) {
            reasons.add(evidence.expand(failure.explanation()));
        }
        match.results()
                .forEach(outcome -> reasons.add(outcome.met() ? outcome.message() : "Not known: " + outcome.message()));
        List<String> next = new ArrayList<>();
        failure.advice().forEach(advice -> next.addAll(advice.steps(evidence)));
        String avoid = failure.warning();
        if (failure.thenStart() && canStart) {
            next.add(NextSteps.start(evidence));
        } else if (failure.thenStart()) {
            avoid = "Fix this before you replace the member, or the new one fails too. Do not start etcd.";
        }
        RecoveryAdvice recovery = failure.recovery();
        if (recovery == RecoveryAdvice.RECOMMENDED) {
            DiskEvidence.describeWal(evidence).ifPresent(reasons::add);
            boolean aheadOfCluster = DiskEvidence.isAheadOfCluster(evidence);
            next.addAll(aheadOfCluster ? NextSteps.keepOrReplace(evidence) : NextSteps.replace(evidence));
            // No agent replaces a member unless everything that the diagnosis needs was seen to hold.
            recovery = !aheadOfCluster && match.results().stream().allMatch(ConditionResult::met)
                    ? recovery
                    : RecoveryAdvice.OPERATOR_DECISION;
        }
        return new FindingView(
                failure.id().wireName(),
                evidence.expand(failure.description()),
                match.line().orElse(null),
                List.copyOf(reasons),
                next.stream().map(evidence::expand).toList(),
                evidence.expand(avoid),
                recovery);
    }
}
