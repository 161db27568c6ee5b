package io.etcdagent.daemon.etcd.tls;

import io.netty.handler.ssl.NotSslRecordException;
import java.security.cert.CertificateException;
import java.util.List;
import java.util.Objects;
import java.util.Optional;
import java.util.stream.Stream;
import javax.net.ssl.SSLException;

/**
 * The cause of a failed TLS handshake with a member. Each of these failures implies that a process is listening on the
 * port.
 */
public enum TlsFailure {
    SERVER_EXPIRED,
    SERVER_NOT_YET_VALID,
    /** A CA above the server certificate has expired or is not yet valid. */
    SERVER_CA_OUT_OF_DATE,
    /** The server certificate does not chain to the agent's CA file. */
    SERVER_UNTRUSTED,
    /** The server certificate is valid, but not for the host of the URL. */
    SERVER_WRONG_NAME,
    /** The extended key usage of the server certificate, or of a CA above it, lacks serverAuth. */
    SERVER_WRONG_USAGE,
    /** The server certificate is malformed or breaks another rule, such as a constraint of its CA. */
    SERVER_INVALID,
    /**
     * The server cannot load its certificate or key. etcd reads both for each handshake, and Go's TLS library answers a
     * failure with the alert {@code internal_error}.
     */
    SERVER_UNUSABLE,
    /** The server sent another alert, rejecting the client certificate or the TLS version. */
    CLIENT_REJECTED,
    /**
     * The server rejects a certificate that chains to the CA file on disk. etcd loads its CA file only at startup, so
     * it still trusts the previous CAs.
     */
    STALE_CA,
    /** The server does not use TLS. */
    NOT_TLS;

    private static final int MAX_CAUSES = 20;

    /** Classifies an exception by its cause chain. Returns empty if it is not a handshake failure. */
    public static Optional<TlsFailure> of(Throwable error) {
        List<Throwable> causes = Stream.iterate(error, Objects::nonNull, Throwable::getCause)
                .limit(MAX_CAUSES)
                .toList();
        for (Throwable cause : causes) {
            if (cause instanceof InvalidCertificateException invalid) {
                return Optional.of(of(invalid.reason()));
            }
        }
        // The JDK's sockets have no exception type for this.
        if (contains(causes, NotSslRecordException.class) || hasMessage(causes, "unrecognized SSL message")) {
            return Optional.of(NOT_TLS);
        }
        // Outside a handshake, a CertificateException refers to the agent's own files.
        if (contains(causes, SSLException.class) && contains(causes, CertificateException.class)) {
            return Optional.of(SERVER_INVALID);
        }
        // The JDK has no exception type for a received alert.
        if (hasMessage(causes, "Received fatal alert: internal_error")) {
            return Optional.of(SERVER_UNUSABLE);
        }
        return hasMessage(causes, "Received fatal alert") ? Optional.of(CLIENT_REJECTED) : Optional.empty();
    }

    private static TlsFailure of(InvalidCertificateException.Reason reason) {
        return switch (reason) {
            case EXPIRED -> SERVER_EXPIRED;
            case NOT_YET_VALID -> SERVER_NOT_YET_VALID;
            case CA_OUT_OF_DATE -> SERVER_CA_OUT_OF_DATE;
            case UNKNOWN_AUTHORITY -> SERVER_UNTRUSTED;
            case WRONG_NAME -> SERVER_WRONG_NAME;
            case WRONG_USAGE -> SERVER_WRONG_USAGE;
            case BROKEN_RULE -> SERVER_INVALID;
        };
    }

    private static boolean contains(List<Throwable> causes, Class<? extends Throwable> type) {
        return causes.stream().anyMatch(type::isInstance);
    }

    private static boolean hasMessage(List<Throwable> causes, String text) {
        return causes.stream()
                .anyMatch(cause -> cause instanceof SSLException
                        && String.valueOf(cause.getMessage()).contains(text));
    }
}
