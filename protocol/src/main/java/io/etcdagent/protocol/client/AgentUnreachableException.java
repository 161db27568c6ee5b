package io.etcdagent.protocol.client;

import org.jspecify.annotations.Nullable;

/** The agent did not answer, or not completely. It is then not known whether it carried out the request. */
public final class AgentUnreachableException extends AgentException {

    private static final long serialVersionUID = 1;

    /** Why, and what to do about it. */
    public enum Reason {
        SOCKET_MISSING(
                "there is no such socket", "Check that the agent is running on this host: systemctl status etcd-agent"),
        SOCKET_REFUSED(
                "the socket is there, but nobody listens on it",
                "Start the agent: systemctl start etcd-agent; if it ends again: journalctl -u etcd-agent -n 50"),
        PERMISSION_DENIED(
                "permission denied",
                "Run this as root, or as a member of the group etcd-agent: usermod -aG etcd-agent USER, and log in again"),
        BUSY("it accepts no connection", "See what it is busy with: journalctl -u etcd-agent -n 50"),
        TIMED_OUT("no complete answer in time", "See what it is busy with: journalctl -u etcd-agent -n 50"),
        CONNECTION_LOST(
                "the connection was lost before the answer was complete",
                "The agent ended, or it disconnected this client because it read nothing for a minute; to check: systemctl"
                        + " status etcd-agent"),
        UNKNOWN_HOST("the name of its host cannot be resolved", "Check the name: getent hosts NAME"),
        NOT_LISTENING(
                "nobody listens there",
                "On that node: is ETCD_AGENT_LISTEN set in /etc/default/etcd-agent, and does the agent run? systemctl"
                        + " status etcd-agent; ss -ltn"),
        HOST_UNREACHABLE(
                "its host cannot be reached",
                "Is the host up, and does a firewall let this port through? nc -vz HOST PORT"),
        TLS_HANDSHAKE_FAILED(
                "what answers there does not speak TLS 1.3",
                "Is the port right? An agent listens where ETCD_AGENT_LISTEN in /etc/default/etcd-agent says; its log"
                        + " may have the reason: journalctl -u etcd-agent -n 20"),
        SERVER_CERTIFICATE_UNTRUSTED(
                "its certificate is not accepted",
                "Did the authority in --cacert sign it, and is it valid for this host? openssl s_client -connect HOST:PORT"
                        + " </dev/null | openssl x509 -noout -issuer -dates -ext subjectAltName,extendedKeyUsage"),
        CLIENT_CERTIFICATE_REJECTED(
                "it does not accept your certificate",
                "Is --cert good, for clients, and signed by an authority in the file that ETCD_AGENT_LISTEN_CACERT names"
                        + " there? openssl x509 -noout -issuer -enddate -ext extendedKeyUsage -in FILE; the agent's log"
                        + " has its reason: journalctl -u etcd-agent -n 20");

        private final String description;
        private final String remedy;

        Reason(String description, String remedy) {
            this.description = description;
            this.remedy = remedy;
        }
    }

    private final Reason reason;

    /** @param cause the message of its root cause is added; null if the reason alone is clear enough */
    AgentUnreachableException(Reason reason, String agent, @Nullable Throwable cause) {
        super("cannot reach the agent at " + agent + ": " + reason.description + detail(cause), cause);
        this.reason = reason;
    }

    public Reason reason() {
        return reason;
    }

    /** What an operator can do next, with the command to run. */
    public String remedy() {
        return reason.remedy;
    }

    private static String detail(@Nullable Throwable cause) {
        String detail = cause == null ? null : rootCause(cause).getMessage();
        return detail == null ? "" : " (" + detail + ")";
    }

    /** The root cause of a failure. Its message says what happened, and the exceptions around it add nothing. */
    static Throwable rootCause(Throwable failure) {
        Throwable cause = failure;
        while (cause.getCause() != null) {
            cause = cause.getCause();
        }
        return cause;
    }
}
