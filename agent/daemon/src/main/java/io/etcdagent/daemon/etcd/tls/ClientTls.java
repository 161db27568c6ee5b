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
import java.nio.file.Path;
import java.security.cert.CertificateException;
import java.time.Clock;
import java.util.List;
import java.util.Optional;
import java.util.function.LongSupplier;
import java.util.function.Supplier;
import javax.net.ssl.KeyManagerFactory;
import javax.net.ssl.SSLException;
import javax.net.ssl.X509KeyManager;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * The client TLS context for connections to etcd. It follows certificates that are renewed, and files that get other
 * paths, because a restart of etcd can change them and the same agent must then verify the member. Thread-safe.
 */
public final class ClientTls {

    /** For clients that have no certificate authority. */
    public static final ClientTls NONE = new ClientTls(Optional::empty, () -> 0);

    private static final Logger log = LoggerFactory.getLogger(ClientTls.class);

    /** A handshake is always real, so it takes the host's clock, as the JDK's own trust manager does. */
    private static final Clock CLOCK = Clock.systemUTC();

    /**
     * What was loaded from one set of paths.
     *
     * @param firstGeneration exceeds every generation of the paths before
     */
    private record Loaded(Optional<TlsFiles> files, Optional<FileReloader<SslContext>> reloader, long firstGeneration) {

        long generation() {
            return firstGeneration + reloader.map(FileReloader::generation).orElse(0L);
        }
    }

    private final Supplier<Optional<TlsFiles>> files;
    private final LongSupplier nanoClock;

    // Guarded by this.
    private Loaded loaded = new Loaded(Optional.empty(), Optional.empty(), 0);

    /**
     * Creates an instance without reading a file, because validating the key is slow and must not delay agent startup.
     *
     * @param files returns the present paths without blocking
     */
    public ClientTls(Supplier<Optional<TlsFiles>> files, LongSupplier nanoClock) {
        this.files = files;
        this.nanoClock = nanoClock;
    }

    /** Returns the present paths, or empty if no certificate authority is configured. */
    public Optional<TlsFiles> files() {
        return files.get();
    }

    /** Returns the path of the client certificate, if there is one. */
    public Optional<Path> certificate() {
        return files().flatMap(TlsFiles::cert);
    }

    private synchronized Loaded load() {
        Optional<TlsFiles> present = files();
        if (!present.equals(loaded.files())) {
            Optional<FileReloader<SslContext>> reloader = present.map(paths -> new FileReloader<>(
                    "etcd client TLS files", paths.all(), () -> createContext(paths), log, nanoClock));
            loaded = new Loaded(present, reloader, loaded.generation() + 1);
        }
        return loaded;
    }

    /**
     * Returns the context for new connections, reloading the files if necessary.
     *
     * @throws IllegalArgumentException if there are no files, or they have never been loaded successfully
     */
    public SslContext context() {
        FileReloader<SslContext> reloader = load().reloader()
                .orElseThrow(() -> new IllegalArgumentException("no certificate authority is configured"));
        reloader.reloadIfChanged();
        return reloader.latest()
                .orElseThrow(() -> new IllegalArgumentException(reloader.error().orElse("no certificates")));
    }

    /** Returns a counter that increases with each reload, reloading the files first if necessary. */
    public long generation() {
        Loaded present = load();
        present.reloader().ifPresent(FileReloader::reloadIfChanged);
        return present.generation();
    }

    /** Returns {@code STALE_CA} if the server has rejected a certificate that the CA file on disk accepts. */
    public TlsFailure refine(TlsFailure failure) {
        return failure == TlsFailure.CLIENT_REJECTED && isClientCertificateTrusted() ? TlsFailure.STALE_CA : failure;
    }

    /** Returns whether the client certificate on disk is currently valid and chains to the CA file on disk. */
    private boolean isClientCertificateTrusted() {
        TlsFiles paths = files().orElse(null);
        if (paths == null || paths.cert().isEmpty()) {
            return false;
        }
        try {
            TrustedAuthorities.read(List.of(paths.ca()))
                    .verify(AgentPem.of(paths.cert().get()).certificates(), Purpose.CLIENT, CLOCK.instant());
            return true;
        } catch (TlsFilesException | CertificateException e) {
            log.debug("{} is not trusted by {}: {}", paths.cert().get(), paths.ca(), e.getMessage());
            return false;
        }
    }

    /** Returns the reason why the files on disk could not be loaded, or empty if they are in use. */
    public Optional<String> error() {
        return load().reloader().flatMap(FileReloader::error);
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
