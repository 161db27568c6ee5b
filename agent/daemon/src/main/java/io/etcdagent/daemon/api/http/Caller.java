package io.etcdagent.daemon.api.http;

import io.etcdagent.protocol.Routes;

/**
 * The authenticated sender of a request.
 *
 * @param name the user and process, or the certificate and address, as shown in the audit log
 * @param client the part of the name that is common to all connections from the same client
 * @param local whether the sender is a process on this host
 * @param requester the name without numbers, as shown in operations
 */
public record Caller(String name, String client, Role role, boolean local, String requester) {

    public Caller(String name, String client, Role role) {
        this(name, client, role, /* local= */ false, name);
    }

    /** Creates a caller whose name also serves as its client identifier. */
    public Caller(String name, Role role) {
        this(name, name, role);
    }

    /**
     * Adds the login name that the sender states. The agent's sandbox hides other users' processes, so it takes the word of
     * root and of its own user, who could change its files anyway, and of nobody else.
     */
    Caller withSudoUser(String user) {
        return local && role == Role.OPERATE && Routes.USER_NAME.matcher(user).matches()
                ? new Caller(user + " through sudo, " + name, client, role, local, user + " through sudo")
                : this;
    }
}
