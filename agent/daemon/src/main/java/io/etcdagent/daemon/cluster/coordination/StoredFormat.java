package io.etcdagent.daemon.cluster.coordination;

/**
 * The JSON formats that outlive an agent, each with its own version, so that a change to one leaves the others readable.
 * {@code packaging/docs/reference/internals.md} lists them.
 *
 * <p>A new optional field needs no new version. Raise a version if an older agent would misunderstand the new content,
 * and add a reader for the former one, because {@link VersionedJson} accepts only the version that is named here.
 */
public enum StoredFormat {
    // Keys in etcd
    LOCK_CLAIM(1),
    DISRUPTION(1),
    REGISTRATION(1),
    ROLLOUT(1),
    CURRENT_ROLLOUT(1),
    PREFLIGHT_ANSWER(1),
    HIGH_WATER_RECORD(1),
    ROLLBACK_ACCEPTANCE(1),
    LATEST_BACKUP(1),
    DISK_SPACE(1),
    FINDINGS(1),
    REBUILD_RECORD(1),

    // Files
    CHECKPOINT(1),
    OPERATION_HISTORY(1),
    ROLLOUT_HISTORY(1),
    UNDELETE_HISTORY(1),
    INCIDENTS(1),
    MEMBERS(1),
    HIGH_WATER_FILE(1),
    BASELINE(1),
    DAMAGE(1),
    BACKUP_NOTES(1),
    DEPENDENTS(1),
    BEFORE(1),
    DIVERGENCE(1),
    LAST_GOOD(1),
    REBUILD_FILE(1),
    REBUILD_MANIFEST(1);

    private final int version;

    StoredFormat(int version) {
        this.version = version;
    }

    public int version() {
        return version;
    }
}
