package io.etcdagent.protocol.json;

import org.jspecify.annotations.Nullable;

/** A text that is not the expected message: it is not JSON, or lacks a required field. */
public final class MalformedMessageException extends Exception {

    private static final long serialVersionUID = 1;

    MalformedMessageException(String message, @Nullable Throwable cause) {
        super(message, cause);
    }
}
