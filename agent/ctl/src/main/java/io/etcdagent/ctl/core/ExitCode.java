package io.etcdagent.ctl.core;

import io.etcdagent.protocol.OperationState;
import io.etcdagent.protocol.Verdict;

/** The exit status of a command. Keep in sync with the help text in {@link EtcdAgentCtl}. */
public enum ExitCode {
    OK(0),
    FAILED(1),
    USAGE(2),
    REFUSED(3),
    UNAVAILABLE(4),
    DEGRADED(5),
    UNREACHABLE(6);

    private final int code;

    ExitCode(int code) {
        this.code = code;
    }

    public int code() {
        return code;
    }

    public static ExitCode of(OperationState state) {
        return switch (state) {
            case SUCCEEDED -> OK;
            case REFUSED -> REFUSED;
            case RUNNING, CANCELED, FAILED -> FAILED;
        };
    }

    public static ExitCode of(Verdict verdict) {
        return switch (verdict) {
            case HEALTHY -> OK;
            case DEGRADED, UNKNOWN -> DEGRADED;
            case UNAVAILABLE -> UNAVAILABLE;
        };
    }
}
