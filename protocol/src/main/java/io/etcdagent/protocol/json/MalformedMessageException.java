package io.etcdagent.protocol.json;

import org.jspecify.annotations.Nullable;

/** Thrown when the input is not valid JSON or does not match the expected message type. */
public final class MalformedMessageException extends Exception {

    private static final long serialVersionUID = 1;

    MalformedMessageException(String message, @Nullable Throwable cause) {
        super(message, cause);
    }
}
