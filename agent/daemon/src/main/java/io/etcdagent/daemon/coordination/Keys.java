package io.etcdagent.daemon.coordination;

import io.etcdagent.daemon.etcd.LeaseId;
import io.etcdagent.daemon.etcd.MemberId;

/**
 * The keys in etcd under which the agents of a cluster keep what they share.
 *
 * @param prefix begins with a slash and does not end with one
 */
public record Keys(String prefix) {

    public Keys {
        if (!prefix.startsWith("/") || prefix.endsWith("/")) {
            throw new IllegalArgumentException("the prefix must begin with a slash and not end with one: " + prefix);
        }
    }

    /** The name of the restart lock for {@code etcdctl lock}. */
    public String restartLockName() {
        return prefix + "/lock/restart";
    }

    /** The prefix of the keys in the queue for the restart lock. The oldest key holds the lock. */
    public String restartLockQueue() {
        return restartLockName() + "/";
    }

    /** The key in that queue for a lease, the same that {@code etcdctl lock} would create. */
    public String restartLockKey(LeaseId lease) {
        return restartLockQueue() + lease.hex();
    }

    public String disruption() {
        return prefix + "/disruption";
    }

    public String agents() {
        return prefix + "/agents/";
    }

    public String agent(MemberId member) {
        return agents() + member.hex();
    }

    /**
     * The prefix of one key for each member: how far its log certainly reached on disk, and whether it was rolled back.
     */
    public String highWaterMarks() {
        return prefix + "/high-water/";
    }

    /** What the rebuild that created this cluster took. */
    public String rebuild() {
        return prefix + "/rebuild";
    }

    /** Returns the key that is written and deleted to test whether a member accepts writes. */
    public String spaceCheck() {
        return prefix + "/space-check";
    }

    /** The free disk space of a member, as its agent reports it. */
    public String diskSpace(MemberId member) {
        return prefix + "/disk-space/" + member.hex();
    }

    /** The prefix of the keys about the cluster's backups. */
    public String backups() {
        return prefix + "/backup/";
    }

    /** Names the newest good backup. */
    public String latestBackup() {
        return backups() + "newest";
    }

    /** Names the member whose agent makes the next backup. */
    public String backupClaim() {
        return backups() + "turn";
    }

    public String rollouts() {
        return prefix + "/rollouts/";
    }

    public String currentRollout() {
        return rollouts() + "current";
    }

    public String rollout(String id) {
        return rollouts() + id;
    }
}
