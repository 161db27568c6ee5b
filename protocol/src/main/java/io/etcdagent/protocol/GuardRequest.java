package io.etcdagent.protocol;

import io.avaje.jsonb.Json;

/**
 * The body of {@code POST /v1/guard}, which checks whether a pending systemd job may stop etcd now.
 *
 * @param lastAttempt whether the caller's timeout has expired. If true, the job no longer waits for another member
 */
@Json
public record GuardRequest(Job job, boolean lastAttempt) {

    /** The type of the systemd job that is about to stop etcd. */
    public enum Job implements WireEnum {
        RESTART,
        REBOOT
    }
}
