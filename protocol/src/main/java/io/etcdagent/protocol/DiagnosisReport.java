package io.etcdagent.protocol;

import io.avaje.jsonb.Json;
import io.soabase.recordbuilder.core.RecordBuilder;
import java.util.List;

/**
 * The response to {@code GET /v1/diagnosis}, which explains why the local member is down or unhealthy.
 *
 * @param memberId the member ID, or empty until the member has responded once
 * @param healthy whether the member is healthy
 * @param summary the state of the unit and the member
 * @param reasons those of the {@link HealthReport}, with their evidence
 * @param logTail the last lines of etcd's log, oldest first
 * @param skippedChecks the checks that could not be performed, each with its reason
 * @param action what to do next
 * @param next the step that performs the action, and its conditional alternatives
 */
@RecordBuilder
@RecordBuilder.Options(defaultNotNull = true, addStaticBuilder = false, enableGetters = false)
@Json
public record DiagnosisReport(
        String memberId,
        String memberName,
        String host,
        boolean healthy,
        String summary,
        List<Reason> reasons,

        List<String> logTail,
        List<String> skippedChecks,
        String checkedAt,
        RepairAction action,
        List<NextStep> next)
        implements DiagnosisReportBuilder.With {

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
