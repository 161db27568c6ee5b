package io.etcdagent.daemon.etcd;

import io.etcdagent.daemon.tls.AgentPem;
import io.etcdagent.daemon.tls.CipherOrder;
import io.etcdagent.daemon.tls.FileReloader;
import io.etcdagent.protocol.tls.KeyManagers;
import io.etcdagent.protocol.tls.TlsFilesException;
import io.grpc.netty.GrpcSslContexts;
import io.netty.handler.codec.http2.Http2SecurityUtil;
import io.netty.handler.ssl.SslContext;
import io.netty.handler.ssl.SslContextBuilder;
import io.netty.handler.ssl.SslProvider;
import io.netty.handler.ssl.SupportedCipherSuiteFilter;
import java.security.cert.CertificateException;
import java.security.cert.X509Certificate;
import java.util.Optional;
import java.util.function.LongSupplier;
import javax.net.ssl.SSLException;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * TLS for connections to members. Its files may be renewed while the agent runs: each call checks whether they have
 * changed.
 */
public final class ClientTls {

    private static final Logger log = LoggerFactory.getLogger(ClientTls.class);

    private final TlsFiles files;
    private final LongSupplier nanoClock;
    private @Nullable FileReloader<SslContext> reloader;

    /** Reads nothing yet. */
    public ClientTls(TlsFiles files, LongSupplier nanoClock) {
        this.files = files;
        this.nanoClock = nanoClock;
    }

    /** Loads the files on first use, because checking the key is slow and must not delay the start of the agent. */
    private synchronized FileReloader<SslContext> reloader() {
        if (reloader == null) {
            reloader = new FileReloader<>("The TLS files", files.all(), () -> createContext(files), log, nanoClock);
        }
        return reloader;
    }

    /**
     * The context for new connections. Checks the files first, if a check is due.
     *
     * @throws IllegalArgumentException if there have never been usable certificates; the message says why
     */
    SslContext context() {
        reloader().reloadIfChanged();
        return reloader().latest().orElseThrow(() -> new IllegalArgumentException(error().orElse("no certificates")));
    }

    /** A number that changes with the certificates. Checks the files first, if a check is due. */
    public long generation() {
        reloader().reloadIfChanged();
        return reloader().generation();
    }

    /** Whether the client certificate on disk is valid now, and chains to the CA file on disk. */
    public boolean isClientCertificateTrusted() {
        if (files.cert().isEmpty()) {
            return false;
        }
        try {
            X509Certificate[] chain =
                    AgentPem.of(files.cert().get()).certificates().toArray(X509Certificate[]::new);
            AgentPem.of(files.ca())
                    .trustManager()
                    .checkClientTrusted(chain, chain[0].getPublicKey().getAlgorithm());
            return true;
        } catch (TlsFilesException | CertificateException e) {
            log.debug("{} is not trusted by {}: {}", files.cert().get(), files.ca(), e.getMessage());
            return false;
        }
    }

    /** Why the current files are not used, with the remedy; empty if they are used. */
    public Optional<String> error() {
        return reloader().error();
    }

    /**
     * Reads the files and makes a context of them, which uses the JDK's implementation of TLS.
     *
     * @throws TlsFilesException if a file is missing, unreadable or not PEM of its kind, or if the key does not match
     *     the certificate
     */
    public static SslContext createContext(TlsFiles files) throws TlsFilesException {
        // etcd follows this order where it supports both kinds of ciphers: Go's crypto/tls assumes that a client which
        // prefers ChaCha20 to AES has no hardware support for AES.
        SslContextBuilder builder = GrpcSslContexts.configure(SslContextBuilder.forClient(), SslProvider.JDK)
                .ciphers(CipherOrder.fastestFirst(Http2SecurityUtil.CIPHERS), SupportedCipherSuiteFilter.INSTANCE)
                .trustManager(AgentPem.of(files.ca()).trustManager());
        if (files.cert().isPresent() && files.key().isPresent()) {
            builder.keyManager(KeyManagers.read(
                    AgentPem.of(files.cert().get()), AgentPem.of(files.key().get())));
        }
        try {
            return builder.build();
        } catch (SSLException e) {
            throw new TlsFilesException(files.ca(), "cannot initialize TLS: " + e.getMessage(), e);
        }
    }
}
