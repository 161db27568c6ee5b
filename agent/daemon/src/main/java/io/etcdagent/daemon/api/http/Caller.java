package io.etcdagent.daemon.api.http;

/**
 * The authenticated sender of a request.
 *
 * @param name the user and process, or the certificate and address, as shown in the audit log and in operations
 * @param client the part of the name that is common to all connections from the same client
 */
public record Caller(String name, String client, Role role) {

    /** Creates a caller whose name also serves as its client identifier. */
    public Caller(String name, Role role) {
        this(name, name, role);
    }
}
