package io.etcdagent.daemon.coordination;

import io.etcdagent.daemon.etcd.EtcdException;
import org.jspecify.annotations.Nullable;

/**
 * The lock, the record or the registry could not be read or written, or this agent must not change what it found there.
 */
public sealed class CoordinationException extends Exception {

    private static final long serialVersionUID = 1;

    /**
     * This agent cannot understand a value in etcd or on disk: another version wrote it, or it is not an agent's value.
     */
    public static final class UnsupportedFormatException extends CoordinationException {

        private static final long serialVersionUID = 1;

        UnsupportedFormatException(String message, @Nullable Throwable cause) {
            super(message, cause);
        }
    }

    /** A call to etcd. */
    public interface EtcdCall<T> {
        T call() throws EtcdException, CoordinationException;
    }

    /**
     * Makes a call to etcd and converts its failure.
     *
     * @param message what could not be done; the message begins with it
     */
    public static <T> T call(String message, EtcdCall<T> call) throws CoordinationException {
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

    /** For operators; never null. */
    @Override
    public String getMessage() {
        String message = super.getMessage();
        return message == null ? toString() : message;
    }
}
