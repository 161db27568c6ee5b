package io.etcdagent.protocol.client;

import io.etcdagent.protocol.client.AgentUnreachableException.Reason;
import java.time.Duration;

/** How to connect to one agent. */
public abstract sealed class Transport permits UnixSocketTransport, TlsTransport {

    /** Names the agent in messages for operators, for example by the path of its socket. */
    public abstract String name();

    /**
     * Opens a connection that is ready for a request.
     *
     * @throws AgentUnreachableException if there is none within the timeout
     */
    abstract Connection connect(Duration timeout) throws AgentUnreachableException;

    /** The reason to report if an agent closes a connection before it has sent anything. */
    Reason earlyCloseReason() {
        return Reason.CONNECTION_LOST;
    }
}
