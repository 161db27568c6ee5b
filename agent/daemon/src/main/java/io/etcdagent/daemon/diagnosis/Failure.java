package io.etcdagent.daemon.diagnosis;

import io.etcdagent.daemon.diagnosis.Evidence.Condition;
import io.etcdagent.protocol.DiagnosisId;
import io.etcdagent.protocol.DiagnosisReport.RecoveryAdvice;
import java.util.ArrayList;
import java.util.List;
import java.util.regex.Pattern;
import java.util.stream.Stream;

/**
 * One way in which etcd fails, and how to recognise it. The failure is found if all of its proof holds. It is also
 * found if a line of etcd's log mentions it and none of its needs is seen to fail. The sentences may contain
 * placeholders for this node's names, see {@link Evidence#expand}.
 *
 * @param id the same in every version of the agent, in kebab-case
 * @param logPatterns patterns for what etcd logs, any of which is enough; none if the failure shows elsewhere
 * @param preconditions what must hold in addition to such a line, which may be old
 * @param proof what proves the failure without a line; none if only the log shows it
 * @param description what is wrong
 * @param explanation why the evidence means that; may be empty
 * @param exclusions conditions under which a more specific failure is reported instead, any of which is enough
 * @param advice what to do next, with the command to run. If replacing the member repairs the failure, what to do before
 *     that
 * @param thenStart whether etcd has to be started afterwards. That is only advised if its data is usable
 * @param warning what not to do
 * @param recovery whether replacing the member repairs the failure, if all that it needs is seen to hold
 */
record Failure(
        DiagnosisId id,
        Severity severity,
        Kind kind,
        List<Pattern> logPatterns,
        List<Condition> preconditions,
        List<Condition> proof,
        List<Condition> exclusions,
        String description,
        String explanation,
        List<Advice> advice,
        boolean thenStart,
        String warning,
        RecoveryAdvice recovery) {

    Failure {
        logPatterns = List.copyOf(logPatterns);
        advice = List.copyOf(advice);
    }

    /** How much a failure explains. If several are found, the most severe one is taken as the cause. */
    enum Severity {
        /** etcd cannot run, or must not. */
        FATAL,
        /** etcd could run but does not, or it runs but cannot take part. */
        BLOCKING,
        /** etcd works, but something is rejected or about to fail. */
        IMPAIRING,
        /** etcd works, but something is worth a look. */
        HINT
    }

    /** How a failure relates to the others that are found with it. */
    enum Kind {
        CAUSE,
        /** The member's data is missing or unusable, so etcd must not be started. */
        DATA,
        /** Only says how the unit came to be down, which is beside the point if the data is unusable. */
        UNIT_STATE,
        /** Explains the line with which etcd exited, without a pattern for that line. */
        EXIT,
        /** Like {@link #EXIT}, but only reported if no other failure explains the exit. */
        FALLBACK
    }

    /** Steps that depend on the evidence. */
    @FunctionalInterface
    interface Advice {
        List<String> steps(Evidence evidence);
    }

    /** Builds a failure for the catalogue. {@link #warning} is the last step. */
    static final class Builder {
        private final DiagnosisId id;
        private final Severity severity;
        private final List<Pattern> logPatterns = new ArrayList<>();
        private final List<Advice> nextStep = new ArrayList<>();
        private Kind kind = Kind.CAUSE;
        private List<Condition> exclusions = List.of();
        private boolean thenStart;
        private List<Condition> preconditions = List.of(Evidence::notServing);
        private List<Condition> proof = List.of();
        private String description = "";
        private String explanation = "";

        Builder(DiagnosisId id, Severity severity) {
            this.id = id;
            this.severity = severity;
        }

        /** Regular expressions, each for a part of one line. */
        Builder logPatterns(String... lines) {
            Stream.of(lines).map(Pattern::compile).forEach(logPatterns::add);
            return this;
        }

        /** Replaces the default need, which is that the member is not healthy. */
        Builder preconditions(Condition... conditions) {
            preconditions = List.of(conditions);
            return this;
        }

        Builder provenBy(Condition... conditions) {
            proof = List.of(conditions);
            return this;
        }

        /** The failure exists exactly if these conditions hold. A line of the log is only a trace of it. */
        Builder definedBy(Condition... conditions) {
            return preconditions(conditions).provenBy(conditions);
        }

        Builder describe(String text) {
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

        Builder unless(Condition... conditions) {
            exclusions = List.of(conditions);
            return this;
        }

        Builder nextStep(String step) {
            return nextStep(evidence -> List.of(step));
        }

        Builder nextStep(Advice advice) {
            nextStep.add(advice);
            return this;
        }

        Builder thenStart() {
            thenStart = true;
            return this;
        }

        Failure warning(String text, RecoveryAdvice recovery) {
            return new Failure(
                    id,
                    severity,
                    recovery == RecoveryAdvice.RECOMMENDED ? Kind.DATA : kind,
                    logPatterns,
                    preconditions,
                    proof,
                    exclusions,
                    description,
                    explanation,
                    nextStep,
                    thenStart,
                    text,
                    recovery);
        }
    }
}
