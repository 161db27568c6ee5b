package io.etcdagent.daemon.cluster.coordination;

import io.etcdagent.daemon.etcd.model.LeaseId;
import io.etcdagent.daemon.etcd.model.MemberId;

/**
 * The layout of the agents' keys in etcd.
 *
 * @param prefix must start with a slash and must not end with one
 */
public record Keys(String prefix) {

    public Keys {
        if (!prefix.startsWith("/") || prefix.endsWith("/")) {
            throw new IllegalArgumentException(
                    "The prefix must start with a slash and must not end with one: " + prefix);
        }
    }

    /** Returns the name of the restart lock, as passed to {@code etcdctl lock}. */
    public String restartLockName() {
        return prefix + "/lock/restart";
    }

    /** Returns the prefix of the restart lock's queue. The oldest key holds the lock. */
    public String restartLockQueue() {
        return restartLockName() + "/";
    }

    /** Returns the queue key for a lease, named as {@code etcdctl lock} would name it. */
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

    /** Returns the prefix of the per-member records of high-water marks and rollbacks. */
    public String highWaterMarks() {
        return prefix + "/high-water/";
    }

    /** Returns the key that records the rebuild from which this cluster originated. */
    public String rebuild() {
        return prefix + "/rebuild";
    }

    /** Returns the key that is written and deleted to test whether a member accepts writes. */
    public String spaceCheck() {
        return prefix + "/space-check";
    }

    public String diskSpaceReports() {
        return prefix + "/disk-space/";
    }

    /** Returns the key in which a member's agent reports its free disk space. */
    public String diskSpace(MemberId member) {
        return diskSpaceReports() + member.hex();
    }

    public String findings() {
        return prefix + "/findings/";
    }

    /** Returns the key in which a member's agent publishes its first finding. */
    public String finding(MemberId member) {
        return findings() + member.hex();
    }

    /** Returns the key that describes the latest successful backup. */
    public String latestBackup() {
        return prefix + "/backup/latest";
    }

    /** Returns the key whose revision asks every agent to run its preflight. Its value marks a defragmentation. */
    public String preflightRequest() {
        return prefix + "/preflight-request";
    }

    public String preflightAnswers() {
        return prefix + "/preflight/";
    }

    public String preflightAnswer(MemberId member) {
        return preflightAnswers() + member.hex();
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
