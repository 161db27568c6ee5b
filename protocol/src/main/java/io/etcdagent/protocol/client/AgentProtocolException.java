package io.etcdagent.protocol.client;

import org.jspecify.annotations.Nullable;

/** The answer is not one of an agent. Another program may have sent it, or an agent of an incompatible version. */
public final class AgentProtocolException extends AgentException {

    private static final long serialVersionUID = 1;

    AgentProtocolException(String message, @Nullable Throwable cause) {
        super(message, cause);
    }
}
