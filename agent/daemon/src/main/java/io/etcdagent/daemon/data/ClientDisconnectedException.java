package io.etcdagent.daemon.data;

import java.io.IOException;

/** The client has left, or has read nothing for too long. */
public class ClientDisconnectedException extends IOException {

    private static final long serialVersionUID = 1;

    public ClientDisconnectedException(String message) {
        super(message);
    }
}
