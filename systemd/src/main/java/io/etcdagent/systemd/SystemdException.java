package io.etcdagent.systemd;

/** Thrown when one of systemd's tools fails, times out or cannot be run. The message is meant for operators. */
public final class SystemdException extends Exception {

    private static final long serialVersionUID = 1;

    public SystemdException(String message) {
        super(message);
    }

    SystemdException(String message, Throwable cause) {
        super(message, cause);
    }
}
