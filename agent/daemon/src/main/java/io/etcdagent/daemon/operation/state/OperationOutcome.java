package io.etcdagent.daemon.operation.state;

import io.etcdagent.protocol.WireEnum;

/**
 * What a finished operation has done to the member. It is part of the last checkpoint, so that the history and a
 * rollout get the same answer after an agent restart.
 */
public enum OperationOutcome implements WireEnum {
    /** The operation has left the member as it was, and has run no hook. */
    NO_EFFECT,

    /** A restart has stopped etcd, and the member is healthy again. Its hook, if any, is not known to have succeeded. */
    RESTARTED,

    /** The operation has succeeded, including its hook. */
    COMPLETED,

    /** etcd is running again, but has failed a start gate for good, for example because it has older data. */
    FAILED_VERIFICATION,

    /** The operation may have affected the member, and may have run its hook. */
    UNKNOWN
}
