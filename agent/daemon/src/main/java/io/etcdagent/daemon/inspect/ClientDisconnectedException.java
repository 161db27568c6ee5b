package io.etcdagent.daemon.inspect;

import java.io.IOException;

/** Thrown when the client has disconnected or stopped reading. */
public class ClientDisconnectedException extends IOException {

    private static final long serialVersionUID = 1;

    public ClientDisconnectedException(String message) {
        super(message);
    }
}
