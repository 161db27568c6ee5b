package io.etcdagent.daemon.api.http;

import io.etcdagent.daemon.host.certificates.AgentPem;
import io.etcdagent.protocol.tls.KeyManagers;
import io.etcdagent.protocol.tls.TlsFilesException;
import io.netty.handler.codec.http2.Http2SecurityUtil;
import io.netty.handler.ssl.ClientAuth;
import io.netty.handler.ssl.SslContext;
import io.netty.handler.ssl.SslContextBuilder;
import io.netty.handler.ssl.SslProvider;
import io.netty.handler.ssl.SupportedCipherSuiteFilter;
import java.security.cert.CertificateException;
import java.security.cert.X509Certificate;
import java.time.Instant;
import java.util.List;
import java.util.Optional;
import javax.net.ssl.KeyManagerFactory;
import javax.net.ssl.SSLException;
import javax.net.ssl.X509TrustManager;

/**
 * The TLS configuration built from one version of the listener's files. It uses the JDK provider, allows TLS 1.2 and
 * 1.3 with AEAD ciphers and ECDHE, and requires a client certificate.
 */
record ServerTls(SslContext context, X509TrustManager trustManager) {

    private static final String[] PROTOCOLS = {"TLSv1.3", "TLSv1.2"};

    /** How many TLS sessions are cached. Each retains the client's certificates, and the default is about 20,000. */
    private static final int SESSION_CACHE_SIZE = 64;

    private static final long SESSION_TIMEOUT_SECONDS = 600;

    /**
     * The authentication type passed to the trust manager. Its value is irrelevant, because only the certificate is
     * checked.
     */
    private static final String AUTH_TYPE = "UNKNOWN";

    /**
     * Loads the files.
     *
     * @throws TlsFilesException if a file is missing, unreadable or malformed, or the key does not match the
     *     certificate
     */
    static ServerTls read(TlsListener.TlsFiles files) throws TlsFilesException {
        KeyManagerFactory keyManagers = KeyManagers.read(AgentPem.of(files.cert()), AgentPem.of(files.key()));
        X509TrustManager trustManager = AgentPem.of(files.clientCa()).trustManager();
        try {
            SslContext context = SslContextBuilder.forServer(keyManagers)
                    .sslProvider(SslProvider.JDK)
                    .trustManager(trustManager)
                    .clientAuth(ClientAuth.REQUIRE)
                    .protocols(PROTOCOLS)
                    // The HTTP/2 list contains exactly the AEAD ciphers with ECDHE.
                    .ciphers(Http2SecurityUtil.CIPHERS, SupportedCipherSuiteFilter.INSTANCE)
                    .sessionCacheSize(SESSION_CACHE_SIZE)
                    .sessionTimeout(SESSION_TIMEOUT_SECONDS)
                    .build();
            return new ServerTls(context, trustManager);
        } catch (SSLException e) {
            throw new TlsFilesException(files.cert(), "cannot initialize TLS: " + e.getMessage(), e);
        }
    }

    /**
     * Returns an error message if the client certificate is not currently valid.
     *
     * @param chain the certificate chain sent by the client, leaf first
     */
    Optional<String> validate(List<X509Certificate> chain, Instant now) {
        Optional<String> expiryError = checkExpiry(chain.get(0), now);
        if (expiryError.isPresent()) {
            return expiryError;
        }
        try {
            trustManager.checkClientTrusted(chain.toArray(X509Certificate[]::new), AUTH_TYPE);
            return Optional.empty();
        } catch (CertificateException e) {
            return Optional.of("not signed by a trusted CA: " + e.getMessage());
        }
    }

    /**
     * Returns an error message if the certificate has expired. The JDK skips this check for a certificate that is
     * itself a trust anchor.
     */
    static Optional<String> checkExpiry(X509Certificate certificate, Instant now) {
        Instant notAfter = certificate.getNotAfter().toInstant();
        return notAfter.isBefore(now) ? Optional.of("expired at " + notAfter) : Optional.empty();
    }
}
