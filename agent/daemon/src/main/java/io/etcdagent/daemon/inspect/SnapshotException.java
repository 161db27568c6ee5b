package io.etcdagent.daemon.inspect;

import java.util.Objects;
import org.jspecify.annotations.Nullable;

/** Thrown when a snapshot cannot be taken or is invalid. The message is user-facing. */
public final class SnapshotException extends Exception {

    private static final long serialVersionUID = 1;

    public SnapshotException(String message) {
        this(message, null);
    }

    public SnapshotException(String message, @Nullable Throwable cause) {
        super(message, cause);
    }

    /** Returns the message, which is never null. */
    @Override
    public String getMessage() {
        return Objects.requireNonNull(super.getMessage());
    }
}
