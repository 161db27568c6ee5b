package io.etcdagent.protocol;

import io.avaje.jsonb.Json;
import io.etcdagent.protocol.LockView.DisruptionView;
import java.util.List;
import org.jspecify.annotations.Nullable;

/**
 * The answer to {@code GET /v1/health}.
 *
 * @param verdict the worse of the verdicts on the cluster and on this node
 * @param disruption the member that is down on purpose, or may be, as last read from etcd; absent if there is none
 * @param rollout the rollout that is running or paused, as last read from etcd
 * @param checks the detailed checks, without those that are turned off
 */
@Json
public record HealthReport(
        Verdict verdict,
        ClusterHealth cluster,
        List<MemberHealth> members,
        NodeHealth node,
        @Nullable DisruptionView disruption,
        @Nullable RolloutView rollout,
        List<CheckView> checks) {

    /** Derives the overall verdict. */
    public HealthReport(
            ClusterHealth cluster,
            List<MemberHealth> members,
            NodeHealth node,
            @Nullable DisruptionView disruption,
            @Nullable RolloutView rollout,
            List<CheckView> checks) {
        this(cluster.verdict().worst(node.verdict()), cluster, members, node, disruption, rollout, checks);
    }

    /**
     * Whether the worst finding is this node's first reason, rather than the cluster's. A stale report proves nothing
     * about the cluster.
     */
    public static boolean isNodeWorse(ClusterHealth cluster, NodeHealth node) {
        return node.stale() || cluster.verdict().worst(node.verdict()) != cluster.verdict();
    }

    /** A report without detailed checks. */
    public HealthReport(
            ClusterHealth cluster,
            List<MemberHealth> members,
            NodeHealth node,
            @Nullable DisruptionView disruption,
            @Nullable RolloutView rollout) {
        this(cluster, members, node, disruption, rollout, List.of());
    }

    /**
     * The cluster as this node's agent saw it last.
     *
     * @param id the cluster's id; absent until a member has reported it
     * @param reasons why the verdict is not healthy, the worst first; empty if it is healthy
     */
    @Json
    public record ClusterHealth(@Nullable String id, Verdict verdict, List<String> reasons) {}

    /**
     * A member, as it answered when it was asked directly.
     *
     * @param endpoint the client URL that was asked; absent if it has none
     * @param raftIndex the newest entry in its log; 0 if it did not answer
     * @param raftAppliedIndex the newest entry applied to its data; 0 if it did not answer
     * @param dbSize the size of its backend file in bytes
     * @param dbSizeInUse how many of these bytes contain data
     * @param version etcd's version; empty if it did not answer
     * @param error what went wrong; absent if it is healthy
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
            @Nullable String error) {}

    /** How one member answered when it was asked directly. */
    public enum MemberVerdict implements WireEnum {
        /** A linearizable read through this very member succeeded. */
        HEALTHY,

        /** It answered, but something is wrong; see its error. */
        UNHEALTHY,

        /** Nothing answered on any of its client URLs. */
        UNREACHABLE,

        /** It was added to the cluster and has not joined yet. */
        UNSTARTED,

        /**
         * Its disk was rolled back, now or before its last start. Writes that it acknowledged may be missing, and it
         * may have voted twice. The verdict stays, however well the member answers, until another member has replaced
         * it.
         */
        ROLLED_BACK
    }

    /**
     * This node and its agent.
     *
     * @param memberId the local member's id; absent until it has answered once
     * @param checkedAt when the report was made
     * @param ageMillis the age of the report when the answer was given, by a monotonic clock
     * @param stale whether the agent's last check is too old, so that the verdicts cannot be trusted
     * @param externalChange the newest change of etcd's unit that this agent did not make; absent if none is known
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
            String agentVersion,
            @Nullable ExternalChange externalChange) {}

    /**
     * The unit that runs etcd on this node.
     *
     * @param kind {@code systemd} or {@code child-process}
     * @param activeState systemd's ActiveState: active, activating, inactive, failed, ...
     * @param invocationId identifies this run of etcd; each start has another one
     * @param since when it reached its state, ISO 8601; absent if that is not known
     * @param mainPid 0 if no process is running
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
     * A start or an end of etcd on this node that its agent did not cause.
     *
     * @param kind what happened
     * @param detectedAt when the agent saw it, ISO 8601
     * @param message one line for an operator
     */
    @Json
    public record ExternalChange(ExternalChangeKind kind, String detectedAt, String message) {}

    /** How etcd was changed without its agent. */
    public enum ExternalChangeKind implements WireEnum {
        /** The machine was booted, and etcd with it. */
        REBOOTED,
        /** Another run of etcd has replaced the one that was known. */
        RESTARTED,
        /** The run of etcd that was known is over, and no other one has begun. */
        STOPPED
    }

    /**
     * A detailed check, of something that operators of etcd usually watch. It does not affect gates. A critical one degrades the node.
     *
     * @param id stable, for programs
     * @param message what was found, in a sentence
     * @param value the worst value that was found, in the unit; absent if there is nothing to count
     * @param threshold where the warning begins, in the unit; absent if anything found is a warning
     * @param unit {@code percent}, {@code seconds} or {@code count}
     * @param rationale why the threshold is where it is by default
     * @param remedy what to do next; absent if there is nothing to do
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
            @Nullable String remedy) {}

    /** The result of a detailed check. */
    public enum CheckState implements WireEnum {
        /** Within its threshold. */
        OK,

        /** Beyond its threshold. An operator should look at it, but nothing fails yet. */
        WARNING,

        /** So far beyond it that etcd fails, or soon will. */
        CRITICAL,

        /** The check was not possible, and says why. */
        UNKNOWN
    }
}
