package io.etcdagent.protocol;

import io.avaje.jsonb.Json;
import java.util.List;
import org.jspecify.annotations.Nullable;

/**
 * The answer to {@code GET /v1/diagnosis}: why the member of this node is down or sick.
 *
 * @param memberId empty until the member has answered once
 * @param healthy whether the member is healthy; if not, and there are no findings, the cause is not known
 * @param summary the state of unit and member
 * @param findings what is wrong, the cause first
 * @param ruledOut failures that etcd's log mentions, but that do not apply, or no longer
 * @param logTail the newest lines of etcd's log, the oldest first
 * @param skippedChecks what could not be checked, each with the reason
 * @param checkedAt ISO 8601
 */
@Json
public record DiagnosisReport(
        String memberId,
        String memberName,
        String host,
        boolean healthy,
        String summary,
        List<FindingView> findings,
        List<RuledOutView> ruledOut,
        List<String> logTail,
        List<String> skippedChecks,
        String checkedAt) {

    /**
     * Something that is wrong with the member, its cluster or its host.
     *
     * @param id names the failure, and is the same in every version of the agent
     * @param diagnosis what is wrong
     * @param evidence the line of etcd's log that shows it, shortened; absent if it was found elsewhere
     * @param reasons why that is believed
     * @param nextSteps what to do next
     * @param avoid what not to do
     * @param recovery whether replacing the member helps
     */
    @Json
    public record FindingView(
            String id,
            String diagnosis,
            @Nullable String evidence,
            List<String> reasons,
            List<String> nextSteps,
            String avoid,
            RecoveryAdvice recovery) {

        public boolean is(DiagnosisId candidate) {
            return id.equals(candidate.wireName());
        }
    }

    /** Whether {@code recover}, which replaces the member, helps with a finding. */
    public enum RecoveryAdvice implements WireEnum {
        /** It fixes this. */
        RECOMMENDED,

        /** It does not help, because the cause is elsewhere. */
        NOT_RECOMMENDED,

        /** An operator has to decide, because the agent does not know enough. */
        OPERATOR_DECISION
    }

    /**
     * A failure that etcd's log mentions, but that does not apply, or no longer.
     *
     * @param line the line of the log, shortened
     * @param reason why it does not apply
     */
    @Json
    public record RuledOutView(String id, String line, String reason) {}
}
