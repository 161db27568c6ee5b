package io.etcdagent.daemon.operation.state;

import io.etcdagent.protocol.WireEnum;

/**
 * What a finished operation has done to the member. It is part of the last checkpoint, so that the history and a
 * rollout get the same answer after an agent restart.
 */
public enum OperationOutcome implements WireEnum {
    /** The operation has left the member as it was. */
    NO_EFFECT,

    /** A restart has stopped etcd, and the member is healthy again.  */
    RESTARTED,

    /** The operation has succeeded. */
    COMPLETED,

    /** etcd is running again, but has failed a start gate for good, for example because it has older data. */
    FAILED_VERIFICATION,

    /** The operation may have affected the member. */
    UNKNOWN
}
