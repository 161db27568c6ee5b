package io.etcdagent.daemon.host.systemd;

import io.etcdagent.systemd.SystemdException;
import org.jspecify.annotations.Nullable;

/** Thrown when a unit cannot be inspected or controlled. The message is shown to operators. */
public final class UnitException extends Exception {

    private static final long serialVersionUID = 1;

    /** The failures that callers need to distinguish. */
    public enum Kind {
        /** systemd has no unit with the configured name. */
        NOT_FOUND,
        /** The unit is masked and cannot be started. */
        MASKED,
        /** The unit exists, but systemd cannot load it, for example because of an invalid setting. */
        LOAD_FAILED,
        /** The unit is down, but etcd's ports do not refuse connections. */
        STILL_LISTENING,
        /** The unit has stopped, but processes remain in its control group. */
        PROCESSES_LEFT,
        /** The agent is configured without a unit. */
        UNMANAGED,

        /** Any other failure. The state of the unit may be unknown. */
        OTHER
    }

    private final Kind kind;

    public UnitException(String message) {
        this(Kind.OTHER, message, null);
    }

    public UnitException(String message, Throwable cause) {
        this(Kind.OTHER, message, cause);
    }

    public UnitException(Kind kind, String message) {
        this(kind, message, null);
    }

    /** Wraps a failed {@code systemctl} or {@code journalctl} call and keeps its message. */
    public UnitException(SystemdException cause) {
        this(Kind.OTHER, String.valueOf(cause.getMessage()), cause);
    }

    private UnitException(Kind kind, String message, @Nullable Throwable cause) {
        super(message, cause);
        this.kind = kind;
    }

    public Kind kind() {
        return kind;
    }

    /** Returns the message, which is never null. */
    @Override
    public String getMessage() {
        String message = super.getMessage();
        return message == null ? toString() : message;
    }
}
