package io.etcdagent.daemon.http;

import io.etcdagent.daemon.tls.AgentPem;
import io.etcdagent.daemon.tls.CipherOrder;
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
 * The listener's TLS settings, made from one version of its files. It speaks TLS 1.2 and 1.3, with authenticated
 * encryption (AEAD) and forward secrecy (ECDHE), and requires a client certificate. The implementation is the JDK's.
 *
 * @param context creates the TLS side of connections
 * @param trustManager verifies the clients' certificates
 */
record ServerTls(SslContext context, X509TrustManager trustManager) {

    private static final String[] PROTOCOLS = {"TLSv1.3", "TLSv1.2"};

    /** The JDK keeps twenty thousand sessions by default, each with the client's certificates. */
    private static final int SESSION_CACHE_SIZE = 64;

    private static final long SESSION_TIMEOUT_SECONDS = 600;

    /** Any value will do, because only the certificate is checked. */
    private static final String AUTH_TYPE = "UNKNOWN";

    /**
     * Reads the files.
     *
     * @throws TlsFilesException if a file is missing, unreadable or not PEM of its kind, or if the key does not match
     *     the certificate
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
                    // HTTP/2 allows exactly the ciphers with AEAD and ECDHE.
                    .ciphers(CipherOrder.fastestFirst(Http2SecurityUtil.CIPHERS), SupportedCipherSuiteFilter.INSTANCE)
                    .sessionCacheSize(SESSION_CACHE_SIZE)
                    .sessionTimeout(SESSION_TIMEOUT_SECONDS)
                    .build();
            return new ServerTls(context, trustManager);
        } catch (SSLException e) {
            throw new TlsFilesException(files.cert(), "cannot initialize TLS: " + e.getMessage(), e);
        }
    }

    /**
     * Why a client's certificate is not valid now; empty if it is.
     *
     * @param chain the client's certificate, followed by the other certificates that it sent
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
            return Optional.of("none of the current CAs has signed it: " + e.getMessage());
        }
    }

    /**
     * Whether, and when, the certificate expired. The JDK does not check this for a certificate that is itself among
     * the trusted ones.
     */
    static Optional<String> checkExpiry(X509Certificate certificate, Instant now) {
        Instant notAfter = certificate.getNotAfter().toInstant();
        return notAfter.isBefore(now) ? Optional.of("it expired at " + notAfter) : Optional.empty();
    }
}
