package io.etcdagent.protocol.client;

import org.jspecify.annotations.Nullable;

/** Thrown when a call to an agent fails. */
public abstract sealed class AgentException extends Exception
        permits AgentUnreachableException, AgentProblemException, AgentProtocolException {

    private static final long serialVersionUID = 1;

    AgentException(String message, @Nullable Throwable cause) {
        super(message, cause);
    }
}
