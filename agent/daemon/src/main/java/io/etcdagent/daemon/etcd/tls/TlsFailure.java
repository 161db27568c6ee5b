package io.etcdagent.daemon.etcd.tls;

import io.netty.handler.ssl.NotSslRecordException;
import java.security.cert.CertPathBuilderException;
import java.security.cert.CertPathValidatorException;
import java.security.cert.CertificateException;
import java.security.cert.CertificateExpiredException;
import java.security.cert.CertificateNotYetValidException;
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
    /** The server certificate has expired or is not yet valid. */
    SERVER_EXPIRED,
    /** The server certificate does not chain to the agent's CA file. */
    SERVER_UNTRUSTED,
    /** The server certificate is invalid for another reason, such as a host name mismatch. */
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
        if (contains(causes, CertificateExpiredException.class)
                || contains(causes, CertificateNotYetValidException.class)) {
            return Optional.of(SERVER_EXPIRED);
        }
        if (contains(causes, CertPathBuilderException.class) || contains(causes, CertPathValidatorException.class)) {
            return Optional.of(SERVER_UNTRUSTED);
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

    private static boolean contains(List<Throwable> causes, Class<? extends Throwable> type) {
        return causes.stream().anyMatch(type::isInstance);
    }

    private static boolean hasMessage(List<Throwable> causes, String text) {
        return causes.stream()
                .anyMatch(cause -> cause instanceof SSLException
                        && String.valueOf(cause.getMessage()).contains(text));
    }
}
