package io.etcdagent.protocol;

import io.avaje.jsonb.Json;

/**
 * The body of {@code POST /v1/guard}, which asks whether a pending systemd job may stop etcd now.
 *
 * @param lastAttempt whether the caller's timeout has expired, so that the job is refused unless it can proceed
 */
@Json
public record GuardRequest(Job job, boolean lastAttempt) {

    /** The reason why systemd is about to stop etcd. */
    public enum Job implements WireEnum {
        STOP,
        RESTART,
        REBOOT
    }
}
