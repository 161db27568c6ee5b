package io.etcdagent.daemon.operation.preflight;

import io.etcdagent.daemon.cluster.view.ClusterView;
import io.etcdagent.daemon.etcd.model.Alarm;
import io.etcdagent.daemon.etcd.model.MemberStatus;
import io.etcdagent.daemon.etcd.model.Quota;
import io.etcdagent.daemon.operation.preflight.PreflightFinding.Kind;
import io.etcdagent.protocol.FileSize;
import java.util.ArrayList;
import java.util.List;
import java.util.Optional;

/**
 * Checks that the database fits the quota of etcd's next start. etcd starts with any quota, but one member that exceeds
 * its own raises NOSPACE for the whole cluster. Performs no I/O. Not thread-safe.
 */
final class QuotaCheck {

    private static final String SETTING = "quota-backend-bytes";

    // What etcd last ran with, because the caller's command changes the settings while etcd is stopped. The size of
    // the file is only an upper bound, because bbolt allocates up to 16 MiB ahead.
    private Quota lastQuota = Quota.UNKNOWN;
    private long lastBytes;

    /**
     * Runs the check.
     *
     * @param running the quota of the running etcd, or empty if there is none or its settings are not visible
     * @param fileBytes the size of the database file, which an operator may have shrunk since etcd ran, or 0 if unknown
     */
    List<PreflightFinding> check(Quota next, Optional<Quota> running, long fileBytes, ClusterView cluster) {
        lastQuota = running.orElse(lastQuota);
        lastBytes = cluster.localStatus().map(MemberStatus::dbSize).orElse(Math.min(lastBytes, fileBytes));
        boolean full = cluster.alarms().stream().anyMatch(Alarm::isNoSpace);
        List<PreflightFinding> findings = new ArrayList<>();
        // A start that makes nothing worse must get through: it may be one of several that raise the quota.
        boolean worse = lastQuota.isKnown() ? next.isBelow(lastQuota) : !full;
        if (worse && next.refusesWritesAt(lastBytes)) {
            findings.add(tooSmall(Kind.QUOTA_BELOW_DATABASE, "its database", lastBytes, next));
        }
        // A new member gets a copy of another's file, with its free pages. The reserve for the agents' own writes
        // is not required here, because it is what the joins after a restore use up.
        if (!full && !cluster.isLocalMemberServing() && next.percentOf(cluster.maxDbSize()) >= 100) {
            findings.add(tooSmall(Kind.QUOTA_BELOW_CLUSTER, "the cluster's database", cluster.maxDbSize(), next));
        }
        return findings;
    }

    private static PreflightFinding tooSmall(Kind kind, String database, long bytes, Quota next) {
        return new PreflightFinding(
                        kind,
                        "etcd would start with a quota of " + next.describe() + ", but " + database + " has "
                                + FileSize.format(bytes) + ", so all members would refuse writes.",
                        "Set " + SETTING + " (ETCD_QUOTA_BACKEND_BYTES) as on the other members, or to at least "
                                + 2 * bytes)
                .concerning(List.of(SETTING));
    }
}
