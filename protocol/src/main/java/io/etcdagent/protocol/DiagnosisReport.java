package io.etcdagent.protocol;

import io.avaje.jsonb.Json;
import java.util.List;
import org.jspecify.annotations.Nullable;

/**
 * The response to {@code GET /v1/diagnosis}, which explains why the local member is down or unhealthy.
 *
 * @param memberId the member ID, or empty until the member has responded once
 * @param healthy whether the member is healthy. If it is unhealthy and there are no findings, the cause is unknown
 * @param summary the state of the unit and the member
 * @param findings the problems found, root cause first
 * @param logTail the last lines of etcd's log, oldest first
 * @param skippedChecks the checks that could not be performed, each with its reason
 * @param action what to do next
 * @param next the step that performs the action, and its conditional alternatives
 */
@Json
public record DiagnosisReport(
        String memberId,
        String memberName,
        String host,
        boolean healthy,
        String summary,
        List<FindingView> findings,

        List<String> logTail,
        List<String> skippedChecks,
        String checkedAt,
        RepairAction action,
        List<NextStep> next) {

    /** Returns a copy in which the parts that quote etcd's log are replaced. */
    public DiagnosisReport withLogLines(List<FindingView> findings, List<String> logTail) {
        return new DiagnosisReport(
                memberId,
                memberName,
                host,
                healthy,
                summary,
                findings,
                logTail,
                skippedChecks,
                checkedAt,
                action,
                next);
    }

    /**
     * A problem with the member, the cluster or the host.
     *
     * @param id the wire name of a {@link DiagnosisId}, which is stable across versions
     * @param evidence a quotation from the log of etcd's unit, or null if the finding is not based on the log
     * @param reasons the observations that support the diagnosis
     * @param nextSteps the next steps of the report if this is its first finding, and otherwise empty
     * @param avoid the actions to avoid
     */
    @Json
    public record FindingView(
            String id,
            String diagnosis,
            @Nullable String evidence,
            List<String> reasons,
            List<NextStep> nextSteps,
            String avoid,
            RecoveryAdvice recovery) {

        public boolean is(DiagnosisId candidate) {
            return id.equals(candidate.wireName());
        }
    }

    /** Whether to resolve a finding with {@code recover}, which replaces the member. */
    public enum RecoveryAdvice implements WireEnum {
        /** Replacing the member fixes the problem. */
        RECOMMENDED,

        /** The cause is elsewhere, so replacing the member does not help. */
        NOT_RECOMMENDED,

        /** The agent has too little information to decide. */
        OPERATOR_DECISION
    }
}
