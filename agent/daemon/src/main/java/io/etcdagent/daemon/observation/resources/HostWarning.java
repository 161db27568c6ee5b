package io.etcdagent.daemon.observation.resources;

import io.etcdagent.daemon.observation.cluster.Symptom;
import io.etcdagent.protocol.WireEnum;

/**
 * The health checks whose warnings an agent publishes, because the other hosts cannot measure them. The wire name is
 * the ID of the check, and nothing else is published.
 */
public enum HostWarning implements WireEnum {
    PREFLIGHT("etcd's next start may fail"),
    CERTIFICATE_EXPIRY("a certificate expires soon"),
    START_AT_BOOT("etcd will not start at boot"),
    DISK_FREE("etcd's disk is almost full"),
    QUOTA_USAGE("the database is nearing its quota"),
    OPEN_FILES("etcd is low on file descriptors"),
    BACKUP_ERRORS("a backup or its hook has a problem"),
    BACKUP_AGE("a scheduled backup is overdue"),
    V2_DATA("etcd has v2 data, which backups omit"),
    JSON_GATEWAY("etcd's JSON gateway does not work"),
    RESTART_PENDING("a change awaits a restart of etcd"),
    GUARD("the guard has refused a restart"),
    COMPACTION("a compaction is overdue"),
    FSYNC_LATENCY("WAL syncs are slow"),
    COMMIT_LATENCY("database commits are slow");

    private final String summary;

    HostWarning(String summary) {
        this.summary = summary;
    }

    /** Returns the clause that the other hosts show. */
    public String summary() {
        return summary;
    }

    /** Returns whether it is the same fact on every host that reports it. */
    public boolean isClusterWide() {
        return this == BACKUP_AGE || this == V2_DATA || this == COMPACTION;
    }

    /** Returns whether a finding with this symptom says the same. A critical check has a symptom of its name. */
    public boolean isCoveredBy(Symptom symptom) {
        return symptom.wireName().equals(wireName())
                || (symptom == Symptom.SLOW_DISK && (this == FSYNC_LATENCY || this == COMMIT_LATENCY));
    }
}
