package io.etcdagent.protocol.client;

import io.etcdagent.protocol.client.AgentUnreachableException.Reason;
import java.time.Duration;
import java.util.Optional;

/** Opens connections to an agent. */
public abstract sealed class Transport permits UnixSocketTransport, TlsTransport, SshTransport {

    /** Returns the agent's address for error messages, such as the socket path. */
    public abstract String name();

    /**
     * Opens a connection that is ready for a request.
     *
     * @throws AgentUnreachableException if connecting fails or times out
     */
    abstract Connection connect(Duration timeout) throws AgentUnreachableException;

    /** Returns the reason to report if the agent closes the connection without responding. */
    Reason earlyCloseReason() {
        return Reason.CONNECTION_LOST;
    }

    /** Returns the user who has run this process through sudo, if that is of interest to the agent. */
    Optional<String> sudoUser() {
        return Optional.empty();
    }
}
