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
    public static final class NotUnderstood extends CoordinationException {

        private static final long serialVersionUID = 1;

        NotUnderstood(String message, @Nullable Throwable cause) {
            super(message, cause);
        }
    }

    /** A call to etcd. */
    public interface Question<T> {
        T ask() throws EtcdException, CoordinationException;
    }

    /**
     * Makes a call to etcd and converts its failure.
     *
     * @param failed what could not be done; the message begins with it
     */
    public static <T> T ask(String failed, Question<T> question) throws CoordinationException {
        try {
            return question.ask();
        } catch (EtcdException e) {
            throw new CoordinationException(failed + ": " + e.getMessage(), e);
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
