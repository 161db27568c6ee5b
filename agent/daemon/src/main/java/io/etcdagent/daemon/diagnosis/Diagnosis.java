package io.etcdagent.daemon.diagnosis;

import io.etcdagent.daemon.diagnosis.Evidence.Condition;
import io.etcdagent.daemon.diagnosis.Evidence.Outcome;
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
     * @param outcomes its proof if it is proven; otherwise what it needs besides the line
     */
    private record Found(Failure failure, Optional<String> line, List<Outcome> outcomes, boolean proven) {

        /** A line alone may be about the data of another member. */
        boolean forbidsStart() {
            return failure.kind() == Kind.DATA && (proven || failure.recovery() == RecoveryAdvice.RECOMMENDED);
        }

        boolean mayExplainExit() {
            return switch (failure.kind()) {
                case DATA, EXIT -> true;
                case CAUSE -> failure.severity() == Severity.FATAL;
                case UNIT_STATE, FALLBACK -> false;
            };
        }
    }

    private Diagnosis() {}

    static DiagnosisReport of(Evidence evidence) {
        Map<DiagnosisId, String> logged = logged(evidence.log().relevantRun());
        Optional<String> exitLine = ExitEvidence.line(evidence).map(line -> EtcdLog.cut(line, 0, 0));
        List<Found> found = new ArrayList<>();
        List<RuledOutView> ruledOut = new ArrayList<>();
        for (Failure failure : FailureCatalogue.ALL) {
            if (outcomes(failure.exclusions(), evidence).stream().anyMatch(Outcome::holds)) {
                continue;
            }
            Optional<String> line = Optional.ofNullable(logged.get(failure.id()));
            List<Outcome> proof = outcomes(failure.proof(), evidence);
            if (!proof.isEmpty() && proof.stream().allMatch(Outcome::holds)) {
                boolean quotesExit = failure.kind() == Kind.EXIT || failure.kind() == Kind.FALLBACK;
                found.add(new Found(
                        failure,
                        quotesExit
                                ? exitLine
                                : line.filter(any -> evidence.change().isEmpty()),
                        proof,
                        true));
            } else if (line.isPresent()) {
                List<Outcome> needs = outcomes(failure.needs(), evidence);
                Optional<String> objection = evidence.change()
                        .map(FileChange::describe)
                        .or(() -> needs.stream()
                                .filter(Outcome::fails)
                                .map(Outcome::words)
                                .findFirst());
                if (objection.isPresent()) {
                    ruledOut.add(new RuledOutView(failure.id().wireName(), line.get(), objection.get()));
                } else {
                    found.add(new Found(failure, line, needs, false));
                }
            }
        }
        List<Found> relevant = found.stream()
                .filter(each -> !isRedundant(each, found, evidence))
                .sorted(Comparator.comparing(each -> each.failure().severity()))
                .toList();
        boolean mayStart = relevant.stream().noneMatch(Found::forbidsStart);
        String member = evidence.notServing().words();
        return new DiagnosisReport(
                evidence.localId().map(MemberId::hex).orElse(""),
                name(evidence),
                evidence.node().host(),
                evidence.notServing().fails(),
                evidence.unitWords().equals(member) ? member : evidence.unitWords() + " " + member,
                relevant.stream().map(each -> finding(each, mayStart, evidence)).toList(),
                List.copyOf(ruledOut),
                evidence.log().last(),
                List.copyOf(evidence.unseen()),
                evidence.check().observedAt().toString());
    }

    private static boolean isRedundant(Found candidate, List<Found> all, Evidence evidence) {
        return switch (candidate.failure().kind()) {
            // An operator who stopped the member may have replaced its data since etcd logged anything about it.
            case UNIT_STATE ->
                all.stream()
                        .anyMatch(other -> other.forbidsStart()
                                && (other.proven() || candidate.failure().severity() != Severity.FATAL));
            // What is wrong with the data cannot explain an exit before etcd opened it.
            case FALLBACK -> {
                boolean early = evidence.run().stage() == EtcdRun.Stage.CONFIGURING;
                yield all.stream()
                        .filter(Found::mayExplainExit)
                        .anyMatch(other -> !early || other.line().isPresent() || !other.forbidsStart());
            }
            case CAUSE, DATA, EXIT -> false;
        };
    }

    private static String name(Evidence evidence) {
        return evidence.localMember()
                .map(Member::name)
                .filter(name -> !name.isEmpty())
                .or(() -> evidence.configured()
                        .map(found -> found.settings().name().value()))
                .orElse("");
    }

    /** The newest line that mentions a failure, by the failure's id. */
    private static Map<DiagnosisId, String> logged(EtcdRun run) {
        Map<DiagnosisId, String> logged = new EnumMap<>(DiagnosisId.class);
        for (String line : run.sinceMembershipChange()) {
            FailureCatalogue.mentionedIn(line)
                    .ifPresent(found -> logged.put(found.failure().id(), EtcdLog.cut(line, found.from(), found.to())));
        }
        return logged;
    }

    private static List<Outcome> outcomes(List<Condition> conditions, Evidence evidence) {
        return conditions.stream().map(condition -> condition.outcome(evidence)).toList();
    }

    /** @param mayStart whether nothing shows that the member's data is unusable */
    private static FindingView finding(Found found, boolean mayStart, Evidence evidence) {
        Failure failure = found.failure();
        List<String> reasons = new ArrayList<>();
        if (!failure.why().isEmpty()) {
            reasons.add(evidence.named(failure.why()));
        }
        found.outcomes()
                .forEach(outcome -> reasons.add(outcome.holds() ? outcome.words() : "Not known: " + outcome.words()));
        List<String> next = new ArrayList<>();
        failure.next().forEach(advice -> next.addAll(advice.steps(evidence)));
        String avoid = failure.avoid();
        if (failure.thenStart() && mayStart) {
            next.add(NextSteps.start(evidence));
        } else if (failure.thenStart()) {
            avoid = "Fix this before you replace the member, or the new one fails too. Do not start etcd.";
        }
        RecoveryAdvice recovery = failure.recovery();
        if (recovery == RecoveryAdvice.RECOMMENDED) {
            DiskEvidence.walWords(evidence).ifPresent(reasons::add);
            boolean ahead = DiskEvidence.isAheadOfCluster(evidence);
            next.addAll(ahead ? NextSteps.keepOrReplace(evidence) : NextSteps.replace(evidence));
            // No agent replaces a member unless everything that the diagnosis needs was seen to hold.
            recovery = !ahead && found.outcomes().stream().allMatch(Outcome::holds)
                    ? recovery
                    : RecoveryAdvice.OPERATOR_DECISION;
        }
        return new FindingView(
                failure.id().wireName(),
                evidence.named(failure.meaning()),
                found.line().orElse(null),
                List.copyOf(reasons),
                next.stream().map(evidence::named).toList(),
                evidence.named(avoid),
                recovery);
    }
}
