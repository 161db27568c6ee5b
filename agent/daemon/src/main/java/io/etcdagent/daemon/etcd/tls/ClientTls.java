package io.etcdagent.daemon.etcd.tls;

import io.etcdagent.daemon.host.certificates.AgentPem;
import io.etcdagent.daemon.host.certificates.FileReloader;
import io.etcdagent.protocol.tls.KeyManagers;
import io.etcdagent.protocol.tls.TlsFilesException;
import io.grpc.netty.GrpcSslContexts;
import io.netty.handler.codec.http2.Http2SecurityUtil;
import io.netty.handler.ssl.SslContext;
import io.netty.handler.ssl.SslContextBuilder;
import io.netty.handler.ssl.SslProvider;
import io.netty.handler.ssl.SupportedCipherSuiteFilter;
import java.security.cert.CertificateException;
import java.time.Clock;
import java.util.List;
import java.util.Optional;
import java.util.function.LongSupplier;
import javax.net.ssl.KeyManagerFactory;
import javax.net.ssl.SSLException;
import javax.net.ssl.X509KeyManager;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/** The client TLS context for connections to etcd. Reloads certificates that are renewed at runtime. */
public final class ClientTls {

    private static final Logger log = LoggerFactory.getLogger(ClientTls.class);

    /** A handshake is always real, so it takes the host's clock, as the JDK's own trust manager does. */
    private static final Clock CLOCK = Clock.systemUTC();

    private final TlsFiles files;
    private final LongSupplier nanoClock;
    private @Nullable FileReloader<SslContext> reloader;

    public ClientTls(TlsFiles files, LongSupplier nanoClock) {
        this.files = files;
        this.nanoClock = nanoClock;
    }

    /** Creates the reloader on first use, because validating the key is slow and must not delay agent startup. */
    private synchronized FileReloader<SslContext> reloader() {
        if (reloader == null) {
            reloader = new FileReloader<>(
                    "etcd client TLS files", files.all(), () -> createContext(files), log, nanoClock);
        }
        return reloader;
    }

    /**
     * Returns the context for new connections, reloading the files if necessary.
     *
     * @throws IllegalArgumentException if the files have never been loaded successfully
     */
    public SslContext context() {
        reloader().reloadIfChanged();
        return reloader().latest().orElseThrow(() -> new IllegalArgumentException(error().orElse("no certificates")));
    }

    /** Returns a counter that increases with each reload, reloading the files first if necessary. */
    public long generation() {
        reloader().reloadIfChanged();
        return reloader().generation();
    }

    /** Returns {@code STALE_CA} if the server has rejected a certificate that the CA file on disk accepts. */
    public TlsFailure refine(TlsFailure failure) {
        return failure == TlsFailure.CLIENT_REJECTED && isClientCertificateTrusted() ? TlsFailure.STALE_CA : failure;
    }

    /** Returns whether the client certificate on disk is currently valid and chains to the CA file on disk. */
    private boolean isClientCertificateTrusted() {
        if (files.cert().isEmpty()) {
            return false;
        }
        try {
            TrustedAuthorities.read(List.of(files.ca()))
                    .verify(AgentPem.of(files.cert().get()).certificates(), Purpose.CLIENT, CLOCK.instant());
            return true;
        } catch (TlsFilesException | CertificateException e) {
            log.debug("{} is not trusted by {}: {}", files.cert().get(), files.ca(), e.getMessage());
            return false;
        }
    }

    /** Returns the reason why the files on disk could not be loaded, or empty if they are in use. */
    public Optional<String> error() {
        return reloader().error();
    }

    /**
     * Creates a context from the files, using the JDK's TLS provider.
     *
     * @throws TlsFilesException if a file is missing, unreadable or malformed, or the key does not match the
     *     certificate
     */
    public static SslContext createContext(TlsFiles files) throws TlsFilesException {
        // The cipher list prefers AES-GCM. On a processor without AES instructions, Go's TLS server selects ChaCha20
        // anyway.
        SslContextBuilder builder = GrpcSslContexts.configure(SslContextBuilder.forClient(), SslProvider.JDK)
                .ciphers(Http2SecurityUtil.CIPHERS, SupportedCipherSuiteFilter.INSTANCE)
                // A resumed session skips the certificates, and would hide that they have been replaced.
                .sessionTimeout(1)
                .trustManager(new EtcdTrustManager(TrustedAuthorities.read(List.of(files.ca())), CLOCK));
        if (files.cert().isPresent() && files.key().isPresent()) {
            KeyManagerFactory keys = KeyManagers.read(
                    AgentPem.of(files.cert().get()), AgentPem.of(files.key().get()));
            builder.keyManager(new EtcdKeyManager((X509KeyManager) keys.getKeyManagers()[0]));
        }
        try {
            return builder.build();
        } catch (SSLException e) {
            throw new TlsFilesException(files.ca(), "cannot initialize TLS: " + e.getMessage(), e);
        }
    }
}
