package io.etcdagent.daemon.health.diagnosis;

import io.etcdagent.daemon.cluster.assessment.Assessment.Data;
import io.etcdagent.daemon.health.diagnosis.Evidence.Condition;
import io.etcdagent.daemon.host.systemd.LogLine;
import io.etcdagent.protocol.Action;
import io.etcdagent.protocol.DiagnosisId;
import io.etcdagent.protocol.DiagnosisReport.RecoveryAdvice;
import io.etcdagent.protocol.Step;
import java.util.ArrayList;
import java.util.List;
import java.util.Optional;
import java.util.function.Function;
import java.util.regex.Pattern;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;

/**
 * A known etcd failure and how to recognize it. The failure is diagnosed if all conditions in {@code proof} are met, or
 * if a log line matches and no precondition is unmet. Texts other than steps may contain the placeholders of {@link
 * Evidence#expand}.
 *
 * @param logPatterns alternative patterns for the {@linkplain LogLine#message message} of a log line; empty if the
 *     failure is not logged
 * @param preconditions the conditions that confirm a matching line, which may be old or forged. If a recovery is
 *     recommended, they must include evidence from the disk or the cluster
 * @param recheck how a matching line is checked against the present
 * @param proof the conditions that prove the failure without a log line; empty if a log line is required
 * @param exclusions if any of these conditions is met, a more specific failure is reported instead
 * @param description a one-sentence summary of the failure
 * @param explanation background that links the evidence to the description
 * @param advice the manual fix for a fault of the host. It names no repair command, because the planner selects those
 * @param retry whether only another attempt can show that the fix has worked
 * @param warning the actions that the operator must avoid
 * @param recovery whether replacing the member fixes the failure, provided that all conditions are met
 * @param data what the failure shows about the member's data, once it is confirmed
 */
record Failure(
        DiagnosisId id,
        Severity severity,
        Kind kind,
        List<Pattern> logPatterns,
        List<Condition> preconditions,
        Recheck recheck,
        List<Condition> proof,
        List<Condition> exclusions,
        Function<Evidence, String> description,
        @Nullable String explanation,
        List<Advice> advice,
        boolean retry,
        String warning,
        RecoveryAdvice recovery,
        Optional<Data> data) {

    /** The impact of a failure, most severe first.  */
    enum Severity {
        /** etcd cannot or must not run. */
        FATAL,
        /** etcd is down although it could run, or it runs but cannot participate in the cluster. */
        BLOCKING,
        /** etcd works, but some requests are rejected or a failure is imminent. */
        DEGRADED
    }

    /** Determines whether other findings make a failure redundant. */
    enum Kind {
        CAUSE,
        /** The member's data is missing or unusable, so etcd must not be started. */
        DATA,
        /** Describes only how the unit stopped, which is irrelevant if the data is unusable. */
        UNIT_STATE,
        /** Has many possible causes, and is reported only if no earlier entry of the catalog matches. */
        SYMPTOM,
        /** A measurement of the running members, for which the planner has the steps. */
        FINDING,
        /** Explains etcd's exit line without a log pattern. */
        EXIT,
        /** Like {@link #EXIT}, but reported only if no other failure explains the exit. */
        FALLBACK
    }

    /** Produces next steps that depend on the evidence. */
    @FunctionalInterface
    interface Advice {
        List<Step> steps(Evidence evidence);
    }

    /** Builds a catalog entry. */
    static final class Builder {
        private final DiagnosisId id;
        private final Severity severity;
        private final List<Pattern> logPatterns = new ArrayList<>();
        private final List<Advice> advice = new ArrayList<>();
        private Kind kind = Kind.CAUSE;
        private List<Condition> exclusions = List.of();
        private boolean retry;
        private @Nullable Recheck recheck;
        private Optional<Data> data = Optional.empty();
        private List<Condition> preconditions = List.of(Evidence::notServing);
        private List<Condition> proof = List.of();
        private Function<Evidence, String> description = evidence -> "";
        private @Nullable String explanation;

        Builder(DiagnosisId id, Severity severity) {
            this.id = id;
            this.severity = severity;
        }

        /** Adds regular expressions that each match part of a log line. */
        Builder logPatterns(String... regexes) {
            Stream.of(regexes).map(Pattern::compile).forEach(logPatterns::add);
            return this;
        }

        /** Replaces the default precondition, {@link Evidence#notServing}. */
        Builder preconditions(Condition... conditions) {
            preconditions = List.of(conditions);
            recheck = Recheck.BY_PRECONDITIONS;
            return this;
        }

        Builder recheck(Recheck method) {
            recheck = method;
            return this;
        }

        Builder provenBy(Condition... conditions) {
            proof = List.of(conditions);
            return this;
        }

        /** Uses the conditions as both the proof and the preconditions. */
        Builder definedBy(Condition... conditions) {
            return preconditions(conditions).provenBy(conditions);
        }

        Builder describe(String text) {
            return describe(evidence -> text);
        }

        /** Sets a description that says which of several cases the evidence shows. */
        Builder describe(Function<Evidence, String> text) {
            description = text;
            return this;
        }

        Builder explain(String text) {
            explanation = text;
            return this;
        }

        Builder kind(Kind value) {
            kind = value;
            return this;
        }

        Builder shows(Data state) {
            data = Optional.of(state);
            return this;
        }

        Builder unless(Condition... conditions) {
            exclusions = List.of(conditions);
            return this;
        }

        Builder manualStep(String action) {
            return nextStep(Step.manual(action));
        }

        Builder nextStep(String purpose, Action... actions) {
            return nextStep(Step.here(purpose, actions));
        }

        /** Adds a step for this host whose command depends on the evidence. */
        Builder nextStep(String purpose, Function<Evidence, Action> action) {
            return nextStep(evidence -> List.of(Step.here(purpose, action.apply(evidence))));
        }

        Builder nextStep(Step step) {
            return nextStep(evidence -> List.of(step));
        }

        Builder nextStep(Advice steps) {
            advice.add(steps);
            return this;
        }

        Builder thenRetry() {
            retry = true;
            return this;
        }

        /** Builds an entry for a failure that replacing the member would not fix. */
        Failure build(String warning) {
            return build(warning, RecoveryAdvice.NOT_RECOMMENDED);
        }

        Failure build(String warning, RecoveryAdvice recovery) {
            if (recheck == null && !logPatterns.isEmpty()) {
                throw new IllegalStateException(id + " does not say how its log line is checked against the present");
            }
            return new Failure(
                    id,
                    severity,
                    recovery == RecoveryAdvice.RECOMMENDED ? Kind.DATA : kind,
                    List.copyOf(logPatterns),
                    preconditions,
                    recheck == null ? Recheck.BY_PRECONDITIONS : recheck,
                    proof,
                    exclusions,
                    description,
                    explanation,
                    List.copyOf(advice),
                    retry,
                    warning,
                    recovery,
                    data);
        }
    }
}
