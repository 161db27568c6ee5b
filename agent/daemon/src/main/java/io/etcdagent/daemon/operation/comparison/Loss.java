package io.etcdagent.daemon.operation.comparison;

import io.etcdagent.protocol.WireEnum;
import java.time.Duration;

/**
 * Something that worked before an operation and no longer does, or an aim that the operation has missed.
 *
 * @param message a sentence that states it
 * @param gracePeriod how long it must last to count
 */
record Loss(Kind kind, String message, Duration gracePeriod) {
    /** The kinds, with the greatest harm first. Their names are part of the API. */
    enum Kind implements WireEnum {
        CLUSTER_ID,
        WRITES,
        ALARM,
        ROLES,
        CLIENT_URL,
        API,
        /** etcd has a new minor version that nobody has named. */
        MINOR_VERSION,
        /** etcd does not have the version that the upgrade has named. */
        TARGET_VERSION,
        RELOAD_NEEDED,
        SETTINGS_NOT_APPLIED,
        SETTINGS_CHANGED,
        NEXT_START,
        SERVICES
    }

    Loss(Kind kind, String message) {
        this(kind, message, Duration.ZERO);
    }
}
