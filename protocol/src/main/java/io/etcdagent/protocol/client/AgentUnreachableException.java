package io.etcdagent.protocol.client;

import org.jspecify.annotations.Nullable;

/** Thrown when no complete response was received. The agent may or may not have executed the request. */
public final class AgentUnreachableException extends AgentException {

    private static final long serialVersionUID = 1;

    /** The cause of the failure, with a suggested remedy. */
    public enum Reason {
        SOCKET_MISSING("no such socket", "Check that the agent is running on this host: systemctl status etcd-agent"),
        SOCKET_REFUSED(
                "connection refused",
                "Start the agent: systemctl start etcd-agent; if it exits again: journalctl -u etcd-agent -n 50"),
        PERMISSION_DENIED(
                "permission denied",
                "Run as root, or join the etcd-agent group and log in again: usermod -aG etcd-agent USER"),
        BUSY("the agent is not accepting connections", "Check the agent's log: journalctl -u etcd-agent -n 50"),
        TIMED_OUT("request timed out", "Check the agent's log: journalctl -u etcd-agent -n 50"),
        CONNECTION_LOST(
                "connection closed before the response was complete",
                "The agent exited, or dropped this client for not reading for a minute. Check: systemctl status etcd-agent"),
        UNKNOWN_HOST("unknown host", "Check the host name: getent hosts NAME"),
        NOT_LISTENING(
                "connection refused",
                "On that node, check that ETCD_AGENT_LISTEN is set in /etc/default/etcd-agent and that the agent is running: systemctl status etcd-agent; ss -ltn"),
        HOST_UNREACHABLE(
                "host unreachable", "Check that the host is up and that no firewall blocks the port: nc -vz HOST PORT"),
        TLS_HANDSHAKE_FAILED(
                "TLS 1.3 handshake failed",
                "Check the port against ETCD_AGENT_LISTEN in /etc/default/etcd-agent on that node, and the agent's log: journalctl -u etcd-agent -n 20"),
        SERVER_CERTIFICATE_UNTRUSTED(
                "server certificate verification failed",
                "Check that the certificate is signed by the CA in --cacert and is valid for this host: openssl s_client -connect HOST:PORT </dev/null | openssl x509 -noout -issuer -dates -ext subjectAltName,extendedKeyUsage"),
        CLIENT_CERTIFICATE_REJECTED(
                "client certificate rejected",
                "The --cert file must be valid for client authentication and signed by a CA in the agent's ETCD_AGENT_LISTEN_CACERT. Check: openssl x509 -noout -issuer -enddate -ext extendedKeyUsage -in FILE; on that node: journalctl -u etcd-agent -n 20");

        private final String description;
        private final String remedy;

        Reason(String description, String remedy) {
            this.description = description;
            this.remedy = remedy;
        }
    }

    private final Reason reason;

    /** If a cause is given, the message of its root cause is appended. */
    AgentUnreachableException(Reason reason, String agent, @Nullable Throwable cause) {
        super("cannot reach the agent at " + agent + ": " + reason.description + detail(cause), cause);
        this.reason = reason;
    }

    public Reason reason() {
        return reason;
    }

    /** Returns the suggested action, including a command to run. */
    public String remedy() {
        return reason.remedy;
    }

    private static String detail(@Nullable Throwable cause) {
        String detail = cause == null ? null : rootCause(cause).getMessage();
        return detail == null ? "" : " (" + detail + ")";
    }

    /** Returns the root cause, whose message is more informative than those of its wrappers. */
    static Throwable rootCause(Throwable failure) {
        Throwable cause = failure;
        while (cause.getCause() != null) {
            cause = cause.getCause();
        }
        return cause;
    }
}
