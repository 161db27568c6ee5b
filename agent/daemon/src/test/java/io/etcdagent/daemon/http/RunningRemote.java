package io.etcdagent.daemon.http;

import io.etcdagent.daemon.api.FakeAgentApi;
import io.etcdagent.daemon.testing.TestTime;
import io.etcdagent.testkit.Await;
import io.etcdagent.testkit.LoopbackAddresses;
import io.etcdagent.testkit.TestCertificates;
import io.etcdagent.testkit.TestCertificates.Issued;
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

/** A TLS listener on a loopback address of its own, with real certificates in files that a test may replace. */
public final class RunningRemote implements AutoCloseable {

    static final Duration SOON = Duration.ofSeconds(15);
    static final int PORT = 2390;

    /** Who has which role. */
    static final CertificateRoles ROLES = new CertificateRoles(
            CertificateRoles.Name.list("cn:observer"),
            CertificateRoles.Name.list("dns:inspector.example"),
            CertificateRoles.Name.list("cn:operator"));

    final FakeAgentApi api = new FakeAgentApi();
    final Path directory;
    final TestCertificates authority;
    final TlsListener.Files files;
    final InetSocketAddress address;
    final AtomicReference<Duration> clockAhead = new AtomicReference<>(Duration.ZERO);
    private final AtomicLong nanosAhead = new AtomicLong();
    final TlsListener listener;
    private final LoopbackAddresses range = LoopbackAddresses.reserve();
    private final ExecutorService inspectors = Executors.newCachedThreadPool();
    private final List<TlsClient> clients = new ArrayList<>();

    /** Runs before the listener is started. */
    @FunctionalInterface
    interface Preparation {
        void prepare(RunningRemote running) throws IOException;
    }

    private RunningRemote(Path directory, TlsListener.Limits limits, Preparation preparation) throws IOException {
        this.directory = directory;
        this.authority = Pki.AUTHORITY;
        Path pki = Files.createDirectories(directory.resolve("pki"));
        files = new TlsListener.Files(pki.resolve("cert.pem"), pki.resolve("key.pem"), pki.resolve("client-ca.pem"));
        address = new InetSocketAddress(range.address(1), PORT);
        show(Pki.issued("server"));
        put(authority.ca(), files.clientCa());
        preparation.prepare(this);
        listener = new TlsListener(
                new TlsListener.Settings(address, files, ROLES),
                limits,
                api.routes(),
                inspectors,
                new TestTime(
                        () -> System.nanoTime() + nanosAhead.get(),
                        () -> Clock.systemUTC().instant().plus(clockAhead.get())));
        listener.start();
    }

    public static RunningRemote in(Path directory) throws IOException {
        return in(directory, TlsListener.Limits.usual());
    }

    /** Returns when the listener is open. */
    static RunningRemote in(Path directory, TlsListener.Limits limits) throws IOException {
        RunningRemote running = new RunningRemote(directory, limits, prepared -> {});
        running.awaitOpen();
        return running;
    }

    static RunningRemote prepared(Path directory, Preparation preparation) throws IOException {
        return new RunningRemote(directory, TlsListener.Limits.usual(), preparation);
    }

    /** These limits, but with other ones for a single client. */
    static TlsListener.Limits limits(
            HttpServer.Limits http, Duration handshake, int connectionsOfOne, int streamsOfOne) {
        return new TlsListener.Limits(
                new HttpServer.Limits(
                        http.connections(),
                        connectionsOfOne,
                        streamsOfOne,
                        http.endless(),
                        http.bodies(),
                        http.times()),
                TlsListener.Limits.usual().handshakes(),
                handshake);
    }

    void awaitOpen() {
        Await.until("the listener is open", SOON, () -> {
            connectPlain().close();
            return true;
        });
    }

    Issued issueServer(String name) {
        return authority.issue(name, List.of("IP:" + address.getHostString(), "DNS:localhost"));
    }

    /** Replaces the certificate of the listener. */
    void show(Issued server) throws IOException {
        put(server.certificate(), files.cert());
        put(server.key(), files.key());
        lookNow();
    }

    /** Replaces the CAs whose client certificates the listener accepts. */
    void trust(Path clientCa) throws IOException {
        put(clientCa, files.clientCa());
        lookNow();
    }

    /** Makes the next check of the files due, which comes every two seconds. */
    void lookNow() {
        nanosAhead.addAndGet(TimeUnit.SECONDS.toNanos(2));
    }

    /** Replaces a file atomically. */
    static void put(Path content, Path file) throws IOException {
        Path beside = file.resolveSibling("new");
        Files.copy(content, beside, StandardCopyOption.REPLACE_EXISTING);
        Files.move(beside, file, StandardCopyOption.ATOMIC_MOVE);
    }

    Issued operator() {
        return client("operator");
    }

    /** A client certificate from the CA that the listener trusts. */
    public Issued client(String name) {
        return Pki.issued(name);
    }

    public SSLContext by(Issued own) throws GeneralSecurityException, IOException {
        return TlsClient.context(Optional.of(own), authority.ca());
    }

    /** Connects a client, which is closed with the listener at the latest. */
    public TlsClient connect(SSLContext context, String... protocols) throws IOException {
        TlsClient client = TlsClient.connect(address, context, protocols);
        clients.add(client);
        return client;
    }

    Socket connectPlain() throws IOException {
        Socket socket = new Socket();
        socket.connect(address, TlsClient.PATIENCE_MILLIS);
        socket.setSoTimeout(TlsClient.PATIENCE_MILLIS);
        return socket;
    }

    /** Requests /livez, and returns the answer, or the error if the client is refused. */
    String ask(SSLContext context, String... protocols) {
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
        inspectors.shutdownNow();
        range.close();
    }

    /** One CA for all tests of the process, because openssl takes longer than most of them. */
    private static final class Pki {
        private static final Path DIRECTORY = newDirectory();
        private static final TestCertificates AUTHORITY = TestCertificates.create(DIRECTORY);

        /** A new directory, because files from an earlier run would be from another CA. */
        private static Path newDirectory() {
            try {
                return Files.createTempDirectory(Files.createDirectories(Path.of("target")), "pki-")
                        .toAbsolutePath();
            } catch (IOException e) {
                throw new UncheckedIOException(e);
            }
        }

        static Issued issued(String name) {
            Issued issued = new Issued(DIRECTORY.resolve(name + ".pem"), DIRECTORY.resolve(name + "-key.pem"));
            return Files.exists(issued.certificate())
                    ? issued
                    : AUTHORITY.issue(name, List.of("DNS:" + name + ".example", "DNS:localhost"));
        }
    }
}
