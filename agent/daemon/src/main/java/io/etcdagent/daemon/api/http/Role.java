package io.etcdagent.daemon.api.http;

import io.etcdagent.protocol.WireEnum;

/** The permissions of a caller. Each role includes the preceding ones. */
public enum Role implements WireEnum {
    /** No access. */
    NONE,
    /** Read access to health, status, gates, the lock and metrics. */
    OBSERVE,
    /** Read access to the data in etcd and to etcd's log. */
    INSPECT,
    /** Full access. */
    OPERATE;

    public boolean includes(Role other) {
        return compareTo(other) >= 0;
    }
}
