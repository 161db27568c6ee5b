package io.etcdagent.daemon.cluster.coordination;

import io.etcdagent.daemon.etcd.client.EtcdException;
import io.etcdagent.protocol.GateId;
import org.jspecify.annotations.Nullable;

/** Thrown when the agents' shared state in etcd cannot be read or written, or an update conflicts with it. */
public sealed class CoordinationException extends Exception {

    private static final long serialVersionUID = 1;

    /** Thrown when a value in etcd or on disk is malformed or was written by an incompatible agent version. */
    public static final class UnsupportedFormatException extends CoordinationException {

        private static final long serialVersionUID = 1;

        private final boolean possiblyNewer;

        UnsupportedFormatException(String message, @Nullable Throwable cause) {
            this(message, cause, false);
        }

        UnsupportedFormatException(String message, @Nullable Throwable cause, boolean possiblyNewer) {
            super(message, cause);
            this.possiblyNewer = possiblyNewer;
        }

        /** Returns whether a newer agent may have written the value, in which case it must not be discarded. */
        public boolean isPossiblyNewer() {
            return possiblyNewer;
        }
    }

    /**
     * Thrown when it is not the caller's turn: another operation has the disruption record, or the caller's key has left
     * the lock queue. etcd has answered, and nothing was written.
     */
    public static final class ContentionException extends CoordinationException {

        private static final long serialVersionUID = 1;

        private final GateId gate;

        ContentionException(GateId gate, String message) {
            super(message);
            this.gate = gate;
        }

        /** Returns the gate that checks the same condition. */
        public GateId gate() {
            return gate;
        }
    }

    /** A call to etcd. */
    public interface EtcdCall<T> {
        T call() throws EtcdException, CoordinationException;
    }

    /**
     * Runs a call to etcd and converts its exception.
     *
     * @param message describes the failed action. The cause is appended after a colon
     */
    public static <T> T wrap(String message, EtcdCall<T> call) throws CoordinationException {
        try {
            return call.call();
        } catch (EtcdException e) {
            throw new CoordinationException(message + ": " + e.getMessage(), e);
        }
    }

    public CoordinationException(String message) {
        super(message);
    }

    public CoordinationException(String message, @Nullable Throwable cause) {
        super(message, cause);
    }

    /** Returns whether etcd was reachable, but the stored data is invalid or too large. */
    public boolean isCausedByInvalidData() {
        return this instanceof UnsupportedFormatException
                || (getCause() instanceof EtcdException cause && cause.kind() == EtcdException.Kind.TOO_LARGE);
    }

    /** Returns the message, which is never null. */
    @Override
    public String getMessage() {
        String message = super.getMessage();
        return message == null ? toString() : message;
    }
}
