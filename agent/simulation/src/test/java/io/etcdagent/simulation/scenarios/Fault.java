package io.etcdagent.simulation.scenarios;

/** The faults of a {@link DisasterSchedule}, with their relative frequencies. */
public enum Fault {
    AGENT_CRASH(4),
    AGENT_RESTART(1),
    AGENT_FREEZE(2),
    /** The agent crashes just before a randomly chosen file change. */
    CRASH_AT_FILE_CHANGE(3),
    POWER_CUT_AT_FILE_CHANGE(3),
    POWER_CUT(3),
    ETCD_KILLED(3),
    PARTITION(2),
    ISOLATION(2),
    PACKET_LOSS(1),
    ELECTION(1),
    LEASE_EXPIRY(1),
    SYSTEMCTL_FAILURE(1),
    /** The data directory is deleted while etcd is running. */
    DATA_DELETED(1),
    /** etcd is stopped, and its data directory is deleted. */
    DATA_WIPED(4),
    /** The host is reinstalled, and etcd starts at boot. */
    DISK_WIPED(2),
    DATA_ROLLED_BACK(2),
    DISK_ROLLED_BACK(2),
    DATA_DISK_FULL(1),
    STATE_DISK_FULL(1),
    HOST_LOST(3),
    /** A majority of the hosts is lost. */
    QUORUM_LOST(2),
    /** A host that was considered lost is powered on again. */
    HOST_RETURNS(3),
    CANNOT_AUTHENTICATE(2),
    FORCE_NEW_CLUSTER(2),
    WRONG_VERSION(1),
    NOSPACE(2),
    MANUAL_STOP(2),
    MANUAL_START(2);

    private final int weight;

    Fault(int weight) {
        this.weight = weight;
    }

    int weight() {
        return weight;
    }
}
