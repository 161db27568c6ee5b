package io.etcdagent.protocol.client;

import org.jspecify.annotations.Nullable;

/** Thrown when a response is invalid, for example because it came from another program or an incompatible agent. */
public final class AgentProtocolException extends AgentException {

    private static final long serialVersionUID = 1;

    AgentProtocolException(String message, @Nullable Throwable cause) {
        super(message, cause);
    }
}
