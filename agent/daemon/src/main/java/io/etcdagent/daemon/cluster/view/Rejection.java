package io.etcdagent.daemon.cluster.view;

import io.etcdagent.protocol.WireEnum;
import java.util.regex.Pattern;
import java.util.stream.Stream;

/** Why etcd has rejected a connection, in a form that can be published. The patterns are errors of Go's TLS library. */
public enum Rejection implements WireEnum {
    BY_OTHER_SIDE("remote error", "the other side does not accept its certificate"),
    EXPIRED("expired or is not yet valid", "their certificate has expired or is not yet valid"),
    UNKNOWN_AUTHORITY("unknown authority", "their certificate is from an unknown CA"),
    NO_CERTIFICATE("didn't provide a certificate", "they present no certificate from a CA that it trusts"),
    NOT_TLS("does not look like a TLS handshake", "they come without TLS"),
    NAME(
            "authentication failed|does not match any of|certificate is valid for",
            "their certificate does not have a name that it allows"),
    OTHER("", "their handshake fails");

    private final Pattern error;
    private final String description;

    Rejection(String error, String description) {
        this.error = Pattern.compile(error);
        this.description = description;
    }

    public static Rejection of(String logMessage) {
        return Stream.of(values())
                .filter(reason -> reason.error.matcher(logMessage).find())
                .findFirst()
                .orElseThrow();
    }

    String describe() {
        return description;
    }
}
