package io.etcdagent.protocol.client;

import io.etcdagent.protocol.Action.ControlAgent;
import io.etcdagent.protocol.Action.Shell;
import io.etcdagent.protocol.NextStep;
import io.etcdagent.protocol.Notice;
import io.etcdagent.protocol.Place;
import org.jspecify.annotations.Nullable;

/** Thrown when no complete response was received. The agent may or may not have executed the request. */
public final class AgentUnreachableException extends AgentException {

    private static final long serialVersionUID = 1;

    private static final NextStep CHECK_STATUS = NextStep.here("To check the agent", ControlAgent.STATUS);
    private static final NextStep CHECK_LOG = NextStep.here("To see the agent's log", ControlAgent.LOG_TAIL);
    private static final NextStep CHECK_REMOTE_LOG =
            NextStep.at(Place.OPERATOR_CHOOSES, "To see the agent's log", new Shell("journalctl -u etcd-agent -n 20"));

    /** The cause of the failure. */
    public enum Reason {
        SOCKET_MISSING("no such socket"),
        SOCKET_REFUSED("connection refused"),
        PERMISSION_DENIED("permission denied"),
        BUSY("the agent is not accepting connections"),
        TIMED_OUT("request timed out"),
        CONNECTION_LOST("connection closed"),
        UNKNOWN_HOST("unknown host"),
        NOT_LISTENING("connection refused"),
        HOST_UNREACHABLE("host unreachable"),
        TLS_HANDSHAKE_FAILED("TLS 1.3 handshake failed"),
        SERVER_CERTIFICATE_UNTRUSTED("server certificate verification failed"),
        CLIENT_CERTIFICATE_REJECTED("client certificate rejected"),
        SSH_FAILED("ssh failed"),
        SSH_REJECTED("the login or the command failed");

        private final String description;

        Reason(String description) {
            this.description = description;
        }

        /** Returns whether the steps of {@link AgentUnreachableException#notice} are for the agent's host instead of the caller's. */
        public boolean isOnAgentHost() {
            return switch (this) {
                case SOCKET_MISSING, SOCKET_REFUSED, PERMISSION_DENIED, BUSY, TIMED_OUT, CONNECTION_LOST -> true;
                default -> false;
            };
        }

        /** Returns whether nothing shows that the host is up. */
        public boolean mayMeanHostIsDown() {
            return this == SSH_FAILED || this == TIMED_OUT || this == UNKNOWN_HOST || this == HOST_UNREACHABLE;
        }
    }

    private final Reason reason;

    /** Creates an exception whose message includes the message of the root cause, if any. */
    AgentUnreachableException(Reason reason, String agent, @Nullable Throwable cause) {
        super(
                (reason == Reason.CONNECTION_LOST ? "Incomplete response from" : "Cannot reach") + " the agent at "
                        + agent + ": " + reason.description + detail(cause),
                cause);
        this.reason = reason;
    }

    public Reason reason() {
        return reason;
    }

    /** Returns the failure together with troubleshooting steps. */
    public Notice notice() {
        Notice notice = Notice.of(getMessage() + ".");
        return switch (reason) {
            case SOCKET_MISSING -> notice.withNext(CHECK_STATUS);
            case SOCKET_REFUSED ->
                notice.withNext(NextStep.here("To start the agent", ControlAgent.START))
                        .withNext(CHECK_LOG);
            case PERMISSION_DENIED ->
                notice.withDetail("Run as root, or join the etcd-agent group and log in again.")
                        .withNext(NextStep.here("To join the group", new Shell("usermod -aG etcd-agent USER")));
            case BUSY, TIMED_OUT -> notice.withNext(CHECK_LOG);
            case CONNECTION_LOST ->
                notice.withDetail("Either the agent exited, or it disconnected this client after a 60 s write timeout.")
                        .withNext(CHECK_STATUS);
            case SSH_FAILED -> notice;
            case SSH_REJECTED ->
                notice.withDetail("The host must accept your SSH login, and have etcd-agent installed.");
            case UNKNOWN_HOST ->
                notice.withNext(NextStep.here("To check the host name", new Shell("getent hosts NAME")));
            case NOT_LISTENING ->
                notice.withDetail("The agent must be running with ETCD_AGENT_LISTEN set in /etc/default/etcd-agent.")
                        .withNext(NextStep.at(
                                Place.OPERATOR_CHOOSES,
                                "To check the agent",
                                new Shell("systemctl status etcd-agent; ss -ltn")));
            case HOST_UNREACHABLE ->
                notice.withDetail("The host may be down, or a firewall may block the port.")
                        .withNext(NextStep.here("To test the port", new Shell("nc -vz HOST PORT")));
            case TLS_HANDSHAKE_FAILED ->
                notice.withDetail("The port must match ETCD_AGENT_LISTEN in the agent's /etc/default/etcd-agent.")
                        .withNext(CHECK_REMOTE_LOG);
            case SERVER_CERTIFICATE_UNTRUSTED ->
                notice.withDetail("The certificate must be signed by a CA in --cacert and be valid for this host.")
                        .withNext(NextStep.here(
                                "To inspect it",
                                new Shell("openssl s_client -connect HOST:PORT </dev/null | openssl x509 -noout -issuer"
                                        + " -dates -ext subjectAltName,extendedKeyUsage")));
            case CLIENT_CERTIFICATE_REJECTED ->
                notice.withDetail("The --cert file must be valid for client authentication and be signed by a CA in"
                                + " the agent's ETCD_AGENT_LISTEN_CACERT.")
                        .withNext(NextStep.here(
                                "To inspect it",
                                new Shell("openssl x509 -noout -issuer -enddate -ext extendedKeyUsage -in FILE")))
                        .withNext(CHECK_REMOTE_LOG);
        };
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
