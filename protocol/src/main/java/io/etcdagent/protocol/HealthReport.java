package io.etcdagent.protocol;

import io.avaje.jsonb.Json;
import io.etcdagent.protocol.LockView.DisruptionView;
import io.soabase.recordbuilder.core.RecordBuilder;
import java.util.List;
import org.jspecify.annotations.Nullable;

/**
 * The response to {@code GET /v1/health}.
 *
 * @param verdict the worse of the cluster verdict and the node verdict
 * @param reasons the reasons of both verdicts and the warnings, each once and most severe first
 * @param operation the operation running on this node, if any
 * @param disruption the disruption record as last read from etcd, if any
 * @param rollout the running or paused rollout as last read from etcd, if any
 * @param checks the detailed checks, excluding disabled ones
 * @param next the steps that resolve the reported problems, most useful first
 * @param lastIncident the last incident that has ended within a day, if any
 */
@Json
@RecordBuilder
@RecordBuilder.Options(defaultNotNull = true, addStaticBuilder = false, enableGetters = false)
public record HealthReport(
        Verdict verdict,
        ClusterHealth cluster,
        List<MemberHealth> members,
        NodeHealth node,
        List<Reason> reasons,

        @Nullable OperationView operation,
        @Nullable DisruptionView disruption,
        @Nullable RolloutView rollout,

        List<CheckView> checks,
        List<NextStep> next,
        @Nullable LastIncident lastIncident)
        implements HealthReportBuilder.With {

    /** Returns whether etcd has keys in its v2 store, whether or not it serves them. */
    public boolean warnsOfV2Keys() {
        return reasons.stream().anyMatch(reason -> reason.is(DiagnosisId.V2_DATA) || reason.is(DiagnosisId.V2_API_OFF));
    }

    /** Creates a report without reasons, checks or next steps, whose verdict is the worse of the cluster's and the node's. */
    public HealthReport(
            ClusterHealth cluster,
            List<MemberHealth> members,
            NodeHealth node,
            @Nullable DisruptionView disruption,
            @Nullable RolloutView rollout) {
        this(
                cluster.verdict().worst(node.verdict()),
                cluster,
                members,
                node,
                List.of(),
                null,
                disruption,
                rollout,
                List.of(),
                List.of(),
                null);
    }

    /**
     * The health of the cluster as last observed by this agent.
     *
     * @param id the cluster ID, or null until a member has reported it
     * @param reasons the reasons why the cluster is not healthy, most severe first
     * @param failureTolerance null without a quorum
     */
    @Json
    public record ClusterHealth(
            @Nullable String id,
            Verdict verdict,
            List<String> reasons,
            @Nullable FailureTolerance failureTolerance) {
        /** Returns whether this very cluster serves, rather than one that has replaced it. */
        public boolean hasQuorum() {
            return failureTolerance != null;
        }
    }

    /**
     * The result of probing a member directly.
     *
     * @param endpoint the probed client URL, or null if the member has none
     * @param raftIndex the index of the latest Raft entry, or 0 if the member did not respond
     * @param raftAppliedIndex the index of the latest applied entry, or 0 if the member did not respond
     * @param dbSize the size of the database file in bytes
     * @param dbSizeInUse the number of bytes in use in the database file
     * @param version the etcd version, or empty if the member did not respond
     * @param error the error, or null if the member is healthy
     * @param failure why the request for its status has failed, without the member's name; null if it has not
     */
    @Json
    public record MemberHealth(
            String id,
            String name,
            @Nullable String endpoint,
            MemberVerdict verdict,
            boolean leader,
            boolean learner,
            long raftIndex,
            long raftAppliedIndex,
            long dbSize,
            long dbSizeInUse,
            String version,
            @Nullable String error,
            @Nullable String failure) {}

    /** The health of a single member. */
    public enum MemberVerdict implements WireEnum {
        /** A linearizable read through this member succeeded. */
        HEALTHY,

        /** The member responded but is not healthy. See {@link MemberHealth#error()}. */
        UNHEALTHY,

        /** None of the member's client URLs responded. */
        UNREACHABLE,
        /** A member of another cluster answers at its address. */
        OTHER_CLUSTER,

        /** The member was added to the cluster but has not joined yet. */
        UNSTARTED,

        /**
         * The member's disk was restored to an earlier state, so it may have lost acknowledged writes or voted twice.
         * Once an agent has seen etcd start behind its mark, this verdict persists until the member is replaced.
         */
        ROLLED_BACK
    }

    /**
     * The health of this node and its agent.
     *
     * @param memberId the local member ID, or null until the member has responded once
     * @param ageMillis the age of the report when the response was sent, measured with a monotonic clock
     * @param stale whether the latest check is too old for the verdicts to be trusted
     */
    @Json
    public record NodeHealth(
            @Nullable String memberId,
            String memberName,
            String host,
            Verdict verdict,
            List<String> reasons,
            UnitView unit,
            String checkedAt,
            long ageMillis,
            boolean stale,
            String agentVersion) {}

    /**
     * The unit that runs etcd on this node.
     *
     * @param kind {@code systemd}, {@code none}, or {@code child-process} in tests
     * @param activeState the systemd ActiveState, such as active, activating, inactive or failed
     * @param invocationId the systemd invocation ID, which changes on every start
     * @param since the time of the last state change, if available
     * @param mainPid the main process ID, or 0 if no process is running
     */
    @Json
    public record UnitView(
            String name,
            String kind,
            String activeState,
            String subState,
            @Nullable String invocationId,
            @Nullable String since,
            long mainPid,
            String result) {}

    /**
     * The result of a detailed health check. Checks do not affect gates, but a critical check degrades the node.
     *
     * @param id the wire name of a {@link DiagnosisId}
     * @param value the worst measured value, or null if the check has no numeric value
     * @param threshold the warning threshold, or null if any occurrence is a warning
     * @param unit the unit of value and threshold: {@code percent}, {@code seconds} or {@code count}
     * @param rationale the rationale for the default threshold
     * @param next what to do about the result
     */
    @Json
    public record CheckView(
            String id,
            CheckState state,
            String message,
            @Nullable Double value,
            @Nullable Double threshold,
            String unit,
            String rationale,
            List<NextStep> next) {

        /** Creates a warning that has no measured value. */
        public static CheckView warning(DiagnosisId id, String message, String rationale, NextStep... next) {
            return new CheckView(
                    id.wireName(), CheckState.WARNING, message, null, null, "count", rationale, List.of(next));
        }

        public CheckView with(String newMessage, List<NextStep> steps) {
            return new CheckView(id, state, newMessage, value, threshold, unit, rationale, steps);
        }
    }

    /** The severity of a check result. */
    public enum CheckState implements WireEnum {
        /** The value is within the threshold. */
        OK,

        /** The value is beyond the threshold but is not causing failures yet. */
        WARNING,

        /** etcd is failing or is about to fail. */
        CRITICAL,

        /** The check could not be performed. The message gives the reason. */
        UNKNOWN
    }
}
