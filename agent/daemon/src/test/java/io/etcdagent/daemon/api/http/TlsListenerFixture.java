package io.etcdagent.daemon.api.http;

import io.etcdagent.daemon.api.FakeAgentApi;
import io.etcdagent.daemon.testing.FakeTime;
import io.etcdagent.testkit.Await;
import io.etcdagent.testkit.LoopbackAddresses;
import io.etcdagent.testkit.TestCertificates;
import io.etcdagent.testkit.TestCertificates.IssuedCertificate;
import java.io.IOException;
import java.io.UncheckedIOException;
import java.net.InetSocketAddress;
import java.net.Socket;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.StandardCopyOption;
import java.security.GeneralSecurityException;
import java.time.Clock;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Optional;
import java.util.concurrent.ExecutorService;
import java.util.concurrent.Executors;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicLong;
import java.util.concurrent.atomic.AtomicReference;
import javax.net.ssl.SSLContext;

/** Runs a {@link TlsListener} on a dedicated loopback address, with certificate files that a test can replace. */
public final class TlsListenerFixture implements AutoCloseable {

    static final Duration TIMEOUT = Duration.ofSeconds(15);
    static final int PORT = 2390;

    static final CertificateRoles ROLES = new CertificateRoles(
            CertificateRoles.Name.parseList("cn:observer"),
            CertificateRoles.Name.parseList("dns:inspector.example"),
            CertificateRoles.Name.parseList("cn:operator"));

    final FakeAgentApi api = new FakeAgentApi();
    final Path directory;
    final TestCertificates authority;
    final TlsListener.TlsFiles files;
    final InetSocketAddress address;
    final AtomicReference<Duration> clockOffset = new AtomicReference<>(Duration.ZERO);
    private final AtomicLong nanosOffset = new AtomicLong();
    final TlsListener listener;
    private final LoopbackAddresses range = LoopbackAddresses.reserve();
    private final ExecutorService streamPool = Executors.newCachedThreadPool();
    private final List<TlsClient> clients = new ArrayList<>();

    /** Runs before the listener is started. */
    @FunctionalInterface
    interface Setup {
        void apply(TlsListenerFixture fixture) throws IOException;
    }

    private TlsListenerFixture(Path directory, TlsListener.Limits limits, Setup setup) throws IOException {
        this.directory = directory;
        this.authority = Pki.AUTHORITY;
        Path pki = Files.createDirectories(directory.resolve("pki"));
        files = new TlsListener.TlsFiles(pki.resolve("cert.pem"), pki.resolve("key.pem"), pki.resolve("client-ca.pem"));
        address = new InetSocketAddress(range.address(1), PORT);
        installCertificate(Pki.getOrIssue("server"));
        replaceFile(authority.ca(), files.clientCa());
        setup.apply(this);
        listener = new TlsListener(
                new TlsListener.Settings(address, files, ROLES),
                limits,
                api.routes(),
                streamPool,
                new FakeTime(
                        () -> System.nanoTime() + nanosOffset.get(),
                        () -> Clock.systemUTC().instant().plus(clockOffset.get())));
        listener.start();
    }

    public static TlsListenerFixture start(Path directory) throws IOException {
        return start(directory, TlsListener.Limits.defaults());
    }

    /** Starts a listener and waits until it is open. */
    static TlsListenerFixture start(Path directory, TlsListener.Limits limits) throws IOException {
        TlsListenerFixture fixture = new TlsListenerFixture(directory, limits, unstarted -> {});
        fixture.awaitOpen();
        return fixture;
    }

    static TlsListenerFixture startWithSetup(Path directory, Setup setup) throws IOException {
        return new TlsListenerFixture(directory, TlsListener.Limits.defaults(), setup);
    }

    /** Returns the given HTTP limits with the specified handshake timeout and per-client limits. */
    static TlsListener.Limits limits(
            HttpServer.Limits http, Duration handshakeTimeout, int maxConnectionsPerClient, int maxStreamsPerClient) {
        return new TlsListener.Limits(
                new HttpServer.Limits(
                        http.maxConnections(),
                        maxConnectionsPerClient,
                        maxStreamsPerClient,
                        http.maxBodies(),
                        http.timeouts()),
                TlsListener.Limits.defaults().maxHandshakes(),
                handshakeTimeout);
    }

    void awaitOpen() {
        Await.until("the listener is open", TIMEOUT, () -> {
            connectPlain().close();
            return true;
        });
    }

    IssuedCertificate issueServer(String name) {
        return authority.issue(name, List.of("IP:" + address.getHostString(), "DNS:localhost"));
    }

    /** Replaces the server certificate. */
    void installCertificate(IssuedCertificate server) throws IOException {
        replaceFile(server.certificate(), files.cert());
        replaceFile(server.key(), files.key());
        triggerReload();
    }

    /** Replaces the trusted client CAs. */
    void trust(Path clientCa) throws IOException {
        replaceFile(clientCa, files.clientCa());
        triggerReload();
    }

    /** Advances the clock past the two-second reload interval. */
    void triggerReload() {
        nanosOffset.addAndGet(TimeUnit.SECONDS.toNanos(2));
    }

    /** Replaces a file atomically. */
    static void replaceFile(Path source, Path file) throws IOException {
        Path temp = file.resolveSibling("new");
        Files.copy(source, temp, StandardCopyOption.REPLACE_EXISTING);
        Files.move(temp, file, StandardCopyOption.ATOMIC_MOVE);
    }

    IssuedCertificate operator() {
        return client("operator");
    }

    /** Returns a client certificate signed by the trusted CA. */
    public IssuedCertificate client(String name) {
        return Pki.getOrIssue(name);
    }

    public SSLContext sslContext(IssuedCertificate identity) throws GeneralSecurityException, IOException {
        return TlsClient.context(Optional.of(identity), authority.ca());
    }

    /** Connects a client, which is closed with this fixture. */
    public TlsClient connect(SSLContext context, String... protocols) throws IOException {
        TlsClient client = TlsClient.connect(address, context, protocols);
        clients.add(client);
        return client;
    }

    Socket connectPlain() throws IOException {
        Socket socket = new Socket();
        socket.connect(address, TlsClient.TIMEOUT_MILLIS);
        socket.setSoTimeout(TlsClient.TIMEOUT_MILLIS);
        return socket;
    }

    /** Requests /livez and returns the response, or "refused: " followed by the error. */
    String probe(SSLContext context, String... protocols) {
        try (TlsClient client = connect(context, protocols)) {
            return client.send(TlsClient.get("/livez")).readUntil("ok\n");
        } catch (IOException e) {
            return "refused: " + e.getMessage();
        }
    }

    @Override
    public void close() throws IOException {
        for (TlsClient client : clients) {
            client.close();
        }
        listener.close();
        streamPool.shutdownNow();
        range.close();
    }

    /** A CA shared by all tests, because running openssl takes longer than a typical test. */
    private static final class Pki {
        private static final Path DIRECTORY = newDirectory();
        private static final TestCertificates AUTHORITY = TestCertificates.create(DIRECTORY);

        /** Creates a new directory, because files from a previous run would belong to another CA. */
        private static Path newDirectory() {
            try {
                return Files.createTempDirectory(Files.createDirectories(Path.of("target")), "pki-")
                        .toAbsolutePath();
            } catch (IOException e) {
                throw new UncheckedIOException(e);
            }
        }

        static IssuedCertificate getOrIssue(String name) {
            IssuedCertificate issued =
                    new IssuedCertificate(DIRECTORY.resolve(name + ".pem"), DIRECTORY.resolve(name + "-key.pem"));
            return Files.exists(issued.certificate())
                    ? issued
                    : AUTHORITY.issue(name, List.of("DNS:" + name + ".example", "DNS:localhost"));
        }
    }
}
