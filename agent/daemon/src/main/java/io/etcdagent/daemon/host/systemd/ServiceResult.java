package io.etcdagent.daemon.host.systemd;

import io.etcdagent.protocol.WireEnum;

/** How the last run of a service has ended; see $SERVICE_RESULT in systemd.exec(5). */
public enum ServiceResult implements WireEnum {
    SUCCESS,
    EXIT_CODE,
    SIGNAL,
    CORE_DUMP,
    OOM_KILL,
    TIMEOUT,
    WATCHDOG,
    START_LIMIT_HIT,
    RESOURCES,
    PROTOCOL,
    EXEC_CONDITION,
    /** No result is recorded, as for a static pod. */
    NONE,
    /** A result that this version does not recognize. */
    UNKNOWN;

    /** Returns the result that systemd calls by this name. */
    public static ServiceResult parse(String name) {
        return WireEnum.find(values(), name).orElse(UNKNOWN);
    }

    @Override
    public String wireName() {
        return this == NONE ? "" : WireEnum.super.wireName();
    }
}
