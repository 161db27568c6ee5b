package io.etcdagent.daemon.etcd;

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

/** Why a TLS handshake with a member failed. Each reason proves that a process listens there. */
public enum TlsFailure {
    /** The member's certificate has expired, or is not valid yet. */
    SERVER_EXPIRED,
    /** The member's certificate does not chain to the agent's CA file. */
    SERVER_UNTRUSTED,
    /** The member's certificate is unacceptable for another reason, such as its names. */
    SERVER_INVALID,
    /** The member sent an alert: it does not accept the agent's certificate, or its TLS version. */
    CLIENT_REJECTED,
    /**
     * The member rejects a certificate that the agent's CA file vouches for. It trusts other CAs than those on disk,
     * because etcd reads its CA file only at startup.
     */
    STALE_CA,
    /** The member does not speak TLS. */
    NOT_TLS;

    private static final int MAX_CAUSES = 20;

    /** Classifies an exception by its causes; empty if the member sent nothing that made a handshake fail. */
    public static Optional<TlsFailure> of(Throwable e) {
        List<Throwable> causes = Stream.iterate(e, Objects::nonNull, Throwable::getCause)
                .limit(MAX_CAUSES)
                .toList();
        if (contains(causes, CertificateExpiredException.class)
                || contains(causes, CertificateNotYetValidException.class)) {
            return Optional.of(SERVER_EXPIRED);
        }
        if (contains(causes, CertPathBuilderException.class) || contains(causes, CertPathValidatorException.class)) {
            return Optional.of(SERVER_UNTRUSTED);
        }
        if (contains(causes, NotSslRecordException.class)) {
            return Optional.of(NOT_TLS);
        }
        // Without a handshake, a CertificateException is about the agent's own files.
        if (contains(causes, SSLException.class) && contains(causes, CertificateException.class)) {
            return Optional.of(SERVER_INVALID);
        }
        // The JDK has no type for a received alert.
        boolean alert = causes.stream()
                .anyMatch(cause -> cause instanceof SSLException
                        && String.valueOf(cause.getMessage()).contains("Received fatal alert"));
        return alert ? Optional.of(CLIENT_REJECTED) : Optional.empty();
    }

    private static boolean contains(List<Throwable> causes, Class<? extends Throwable> type) {
        return causes.stream().anyMatch(type::isInstance);
    }
}
