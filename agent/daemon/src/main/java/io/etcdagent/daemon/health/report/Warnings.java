package io.etcdagent.daemon.health.report;

import io.etcdagent.daemon.cluster.view.ClusterView;
import io.etcdagent.daemon.cluster.view.Rank;
import io.etcdagent.daemon.etcd.model.Member;
import io.etcdagent.protocol.DiagnosisId;
import io.etcdagent.protocol.HealthReport.CheckState;
import io.etcdagent.protocol.HealthReport.CheckView;
import io.etcdagent.protocol.NextStep;
import io.etcdagent.protocol.Reason;
import io.etcdagent.protocol.WireEnum;
import java.util.List;
import java.util.Objects;
import java.util.Optional;

/** Turns the results of checks into concerns, and orders the warnings. */
public final class Warnings {

    /** The most urgent first. Any other warning follows these, except that about a missing schedule, which is last. */
    private static final List<DiagnosisId> URGENT = List.of(
            DiagnosisId.PENDING_WORK,
            DiagnosisId.ROLLOUT_PAUSED,
            DiagnosisId.ROLLOUT_UNFINISHED,
            DiagnosisId.PREFLIGHT,
            DiagnosisId.DATA_LOCATION,
            DiagnosisId.QUOTA_USAGE,
            DiagnosisId.DISK_FREE,
            DiagnosisId.CERTIFICATE_EXPIRY,
            DiagnosisId.OPEN_FILES,
            DiagnosisId.MEMORY_LIMIT,
            DiagnosisId.JSON_GATEWAY,
            DiagnosisId.V2_API_OFF,
            DiagnosisId.REJECTED_CONNECTIONS,
            DiagnosisId.FAILING_REQUESTS,
            DiagnosisId.REMOVED,
            DiagnosisId.VOTERS,
            DiagnosisId.AGENT_DOWN,
            DiagnosisId.AGENT_LOGIN,
            DiagnosisId.BACKUP_ERRORS,
            DiagnosisId.BACKUP_AGE,
            DiagnosisId.START_AT_BOOT,
            DiagnosisId.RESTART_PENDING,
            DiagnosisId.DEFECTIVE_VERSION);

    private Warnings() {}

    static int urgency(DiagnosisId id) {
        int others = id == DiagnosisId.BACKUP_SCHEDULE ? URGENT.size() + 1 : URGENT.size();
        return URGENT.contains(id) ? URGENT.indexOf(id) : others;
    }

    /** Returns the words for a warning about one host, which the others cannot measure. Empty for one about the cluster. */
    private static Optional<String> summarize(DiagnosisId id) {
        return Optional.ofNullable(
                switch (id) {
                    case PREFLIGHT -> "etcd's next start may fail";
                    case CERTIFICATE_EXPIRY -> "A certificate expires soon";
                    case START_AT_BOOT -> "etcd will not start at boot";
                    case DISK_FREE -> "Little disk space is left";
                    case QUOTA_USAGE -> "The database nears its quota";
                    case OPEN_FILES -> "etcd is low on file descriptors";
                    case BACKUP_ERRORS -> "A backup or its hook has a problem";
                    case BACKUP_AGE -> "A scheduled backup is overdue";
                    case V2_DATA -> "Backups omit the data of the v2 API";
                    case V2_API_OFF -> "etcd has v2 keys, but its v2 API is off";
                    case DATA_LOCATION -> "etcd's data is in an unsuitable place";
                    case AGENT_LOGIN -> "The agent's login lacks the root role";
                    case JSON_GATEWAY -> "etcd's JSON gateway does not work";
                    case RESTART_PENDING -> "A change awaits a restart of etcd";
                    case GUARD -> "The guard has refused a restart";
                    case COMPACTION -> "A compaction is overdue";
                    case AGENT_DOWN -> "The agent is not running";
                    default -> null;
                });
    }

    /** Returns whether the other hosts learn of this only if the agent publishes it. */
    public static boolean isAboutHost(DiagnosisId id) {
        return summarize(id).isPresent();
    }

    /** Returns the warning about another member, whose agent publishes only the ID. Empty if the ID is not one about a host. */
    public static Optional<Concern> of(DiagnosisId id, Member member, NextStep step) {
        return summarize(id).map(summary -> {
            Concern concern = Concern.of(
                            id, Rank.Harm.NONE, summary + " on " + NextStep.sanitizeName(member.hostName()) + ".")
                    .about(List.of(member.id()))
                    .withSteps(List.of(step.on(member.hostName())));
            return concern.with(concern.reason().withSummary(summary));
        });
    }

    /** Returns a problem for a critical check, and a warning for one that warns. The check must be one of this agent. */
    public static Optional<Concern> of(CheckView check, ClusterView view) {
        if (check.state() != CheckState.CRITICAL && check.state() != CheckState.WARNING) {
            return Optional.empty();
        }
        DiagnosisId id = WireEnum.find(DiagnosisId.values(), check.id()).orElseThrow();
        Rank.Harm harm = check.state() == CheckState.CRITICAL ? Rank.Harm.IMPAIRMENT : Rank.Harm.NONE;
        Concern concern = Concern.of(id, harm, check.message()).withSteps(check.next());
        if (!isAboutHost(id)) {
            return Optional.of(concern);
        }
        Reason reason = concern.about(view.localId().stream().toList()).local().reason();
        double value = Objects.requireNonNullElse(check.value(), 0.0);
        Reason brief = reason.withSummary(summarize(id).orElseThrow());
        return Optional.of(concern.with(
                switch (id) {
                    case DISK_FREE, OPEN_FILES -> brief.withMeasurement(Math.round(value) + "%");
                    // Below the threshold, the growth is the cause, which only the message tells.
                    case QUOTA_USAGE ->
                        check.state() == CheckState.WARNING
                                        && value <= Objects.requireNonNullElse(check.threshold(), 0.0)
                                ? reason
                                : brief.withMeasurement(Math.round(value) + "%");
                    case START_AT_BOOT, BACKUP_AGE, V2_DATA, COMPACTION -> brief;
                    // The message names the file or the setting.
                    default -> reason;
                }));
    }
}
