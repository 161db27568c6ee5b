package io.etcdagent.daemon.space;

import io.etcdagent.protocol.WireEnum;

/**
 * How a member is defragmented, and why. A stopped member closes its connections, so its clients go elsewhere at once. One that
 * defragments online stays connected and answers nothing, so requests fail and leases expire.
 */
public enum DefragmentMethod implements WireEnum {
    OFFLINE("so that clients use the other members"),
    SMALL_DATABASE("the database is small"),
    NO_SPARE_VOTER("there are fewer than three voters"),
    UNMANAGED("the agent cannot stop etcd"),
    NO_TOOL("no usable etcdutl is installed"),
    FILE_NOT_REPLACEABLE("the agent cannot replace the database file"),
    PENDING_CHANGES("a restart could apply pending changes"),
    STOP_REFUSED("a restart would be refused"),
    /** Never planned: etcd was stopped, but did not stay down, as beside a service that requires it and restarts at once. */
    STARTED_EARLY("another program started it again"),
    /** The member's agent has not told its method. */
    UNKNOWN("the agent has not said that it can stop etcd");

    private final String reason;

    DefragmentMethod(String reason) {
        this.reason = reason;
    }

    /** Returns a sentence about the members with these names. */
    public String describe(String names) {
        return this == OFFLINE
                ? "etcd is stopped meanwhile on " + names + ", " + reason + "."
                : "etcd stays online on " + names + ", because " + reason + ". Its clients wait meanwhile.";
    }

    String describeAfterward() {
        return this == OFFLINE
                ? "etcd was stopped meanwhile, so that clients used the other members."
                : (this == STARTED_EARLY ? "etcd was defragmented online" : "etcd stayed online") + ", because "
                        + reason + ". Its clients had to wait.";
    }
}
