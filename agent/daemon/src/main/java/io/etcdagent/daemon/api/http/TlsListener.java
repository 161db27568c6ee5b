package io.etcdagent.daemon.api.http;

import io.etcdagent.daemon.host.certificates.CertificateNames;
import io.etcdagent.daemon.host.certificates.FileReloader;
import io.etcdagent.daemon.host.time.Loop;
import io.etcdagent.daemon.host.time.Time;
import io.etcdagent.protocol.tls.TlsFilesException;
import io.netty.bootstrap.ServerBootstrap;
import io.netty.channel.Channel;
import io.netty.channel.ChannelFuture;
import io.netty.channel.ChannelHandlerContext;
import io.netty.channel.ChannelInboundHandlerAdapter;
import io.netty.channel.ChannelInitializer;
import io.netty.channel.ChannelOption;
import io.netty.channel.EventLoopGroup;
import io.netty.channel.MultiThreadIoEventLoopGroup;
import io.netty.channel.epoll.EpollChannelOption;
import io.netty.channel.epoll.EpollIoHandler;
import io.netty.channel.epoll.EpollServerSocketChannel;
import io.netty.handler.ssl.SslHandler;
import io.netty.handler.ssl.SslHandshakeCompletionEvent;
import io.netty.util.NetUtil;
import io.netty.util.concurrent.DefaultThreadFactory;
import java.net.InetSocketAddress;
import java.nio.channels.ClosedChannelException;
import java.nio.file.Path;
import java.security.cert.X509Certificate;
import java.time.Duration;
import java.util.List;
import java.util.Optional;
import java.util.Set;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.Executor;
import java.util.concurrent.ExecutorService;
import java.util.concurrent.Executors;
import java.util.concurrent.ThreadPoolExecutor;
import java.util.concurrent.TimeUnit;
import java.util.stream.Stream;
import javax.net.ssl.SSLPeerUnverifiedException;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Serves the API over mutual TLS for remote controllers. It has its own event loop, threads and limits, so that remote
 * clients cannot starve the control socket.
 *
 * <p>The agent does not depend on this listener. If the files are unusable or the address is unavailable, the listener
 * reports the error and retries. Once open, the listener keeps its current certificates if the files are replaced with
 * invalid ones.
 *
 * <p>Client certificates are validated for the lifetime of a connection, not only during the handshake.
 */
public final class TlsListener implements AutoCloseable {

    private static final Logger log = LoggerFactory.getLogger(TlsListener.class);

    private static final String FORBIDDEN_HINT =
            "Roles are assigned by the ETCD_AGENT_REMOTE_* settings in /etc/default/etcd-agent on the agent's host.";
    private static final int WORKER_THREADS = 2;
    private static final Duration POLL_INTERVAL = Duration.ofMillis(500);

    /** The maximum time that sent data may remain unacknowledged. */
    private static final int TCP_USER_TIMEOUT_MILLIS = 30_000;

    /** The maximum length of a client's common name in the log. */
    private static final int MAX_NAME_LENGTH = 100;

    /** The maximum length of a rejection reason in the log. */
    private static final int MAX_REASON_LENGTH = 200;

    private final Settings settings;
    private final Limits limits;
    private final String address;
    private final FileReloader<ServerTls> files;
    private final Time time;
    private final EventLoopGroup eventLoops;
    private final ThreadPoolExecutor operatorPool;
    private final ThreadPoolExecutor observerPool;
    private final HttpServer server;

    /** Runs the CPU-intensive handshake tasks off the event loop. */
    private final ExecutorService handshakeExecutor;

    /** Reloads the files and revalidates the connections. */
    private final Loop pollLoop;

    private final Set<Connection> connections = ConcurrentHashMap.newKeySet();

    /** The unfinished TLS handshakes. Confined to the event loop. */
    private final PendingHandshakes handshakes;

    private @Nullable Channel listener;

    private volatile @Nullable String bindError;

    /**
     * The listener's PEM files.
     *
     * @param cert the server certificate, followed by any intermediate certificates
     * @param key the private key
     * @param clientCa the CAs that sign client certificates
     */
    public record TlsFiles(Path cert, Path key, Path clientCa) {

        List<Path> all() {
            return List.of(cert, key, clientCa);
        }

        /** Loads the files and returns an error message if they are unusable. */
        public Optional<String> validate() {
            try {
                ServerTls.read(this);
                return Optional.empty();
            } catch (TlsFilesException e) {
                return Optional.of(String.valueOf(e.getMessage()));
            }
        }
    }

    /**
     * The listener configuration.
     *
     * @param address a local address or the wildcard address
     */
    public record Settings(InetSocketAddress address, TlsFiles files, CertificateRoles roles) {

        /** Returns the files that contain certificates. */
        public List<Path> certificates() {
            return List.of(files.cert(), files.clientCa());
        }
    }

    /**
     * The resource limits of the listener.
     *
     * @param maxHandshakes the maximum number of concurrent handshakes; see {@link PendingHandshakes}
     */
    record Limits(HttpServer.Limits http, int maxHandshakes, Duration handshakeTimeout) {

        static Limits defaults() {
            return new Limits(HttpServer.Limits.remote(), 64, Duration.ofSeconds(10));
        }
    }

    /**
     * Loads the files. The port is not opened until {@link #start} is called.
     *
     * @param streamPool the executor for streamed bodies, owned by the caller
     */
    public TlsListener(Settings settings, List<Router.Route> routes, Executor streamPool, Time time) {
        this(settings, Limits.defaults(), routes, streamPool, time);
    }

    TlsListener(Settings settings, Limits limits, List<Router.Route> routes, Executor streamPool, Time time) {
        this.settings = settings;
        this.limits = limits;
        this.handshakes = new PendingHandshakes(limits.maxHandshakes());
        this.address = NetUtil.toSocketAddressString(settings.address());
        this.files = new FileReloader<>(
                "TLS listener files", settings.files().all(), () -> ServerTls.read(settings.files()), log, time::nanos);
        this.time = time;
        this.pollLoop = new Loop("remote-checks", this::poll, time);
        this.eventLoops = new MultiThreadIoEventLoopGroup(
                1, new DefaultThreadFactory("remote-io", true), EpollIoHandler.newFactory());
        // Each connection has at most one request in flight, so the queues cannot overflow.
        this.operatorPool =
                HttpServer.newWorkerPool(WORKER_THREADS, limits.http().maxConnections(), "remote-worker");
        this.observerPool =
                HttpServer.newWorkerPool(WORKER_THREADS, limits.http().maxConnections(), "remote-observer");
        this.handshakeExecutor = Executors.newSingleThreadExecutor(new DefaultThreadFactory("remote-tls", true));
        Router router = new Router(routes, FORBIDDEN_HINT, new AuditLog(System::nanoTime));
        this.server = new HttpServer(
                new HttpServer.Service(router, operatorPool, observerPool, streamPool),
                limits.http(),
                eventLoops.next());
    }

    /** Opens the listener in the background. */
    public void start() {
        error().ifPresent(error -> log.warn("{} To check the configuration: etcd-agent --check-config", error));
        pollLoop.start();
    }

    /**
     * Revalidates the connections, reloads changed files, and binds the port if it is not open yet. Revalidation comes
     * first, so that a failure in a later step cannot skip it.
     */
    private Duration poll() {
        connections.forEach(Connection::closeIfInvalid);
        files.reloadIfChanged();
        if (listener == null && files.latest().isPresent()) {
            bind();
        }
        return POLL_INTERVAL;
    }

    private void bind() {
        ChannelFuture bindFuture = new ServerBootstrap()
                .group(eventLoops)
                .channelFactory(EpollServerSocketChannel::new)
                .childOption(ChannelOption.TCP_NODELAY, true)
                .childOption(EpollChannelOption.TCP_USER_TIMEOUT, TCP_USER_TIMEOUT_MILLIS)
                .childHandler(new ChannelInitializer<Channel>() {
                    @Override
                    protected void initChannel(Channel channel) {
                        accept(channel);
                    }
                })
                .bind(settings.address())
                .awaitUninterruptibly();
        if (bindFuture.isSuccess()) {
            listener = bindFuture.channel();
            bindError = null;
            log.info("Serving the API over TLS on {}", address);
            return;
        }
        String error = "The TLS listener cannot bind to " + address + ": "
                + bindFuture.cause().getMessage()
                + ". The agent keeps retrying. To find the process using the port: ss -ltnp 'sport = :"
                + settings.address().getPort() + "'";
        if (!error.equals(bindError)) {
            bindError = error;
            log.warn("{}", error);
        }
    }

    private void accept(Channel channel) {
        ServerTls currentTls = files.latest().orElseThrow();
        SslHandler sslHandler =
                new SslHandler(currentTls.context().newEngine(channel.alloc()), handshakeExecutorFor(channel));
        sslHandler.setHandshakeTimeout(limits.handshakeTimeout().toNanos(), TimeUnit.NANOSECONDS);
        channel.pipeline()
                .addLast(new HandshakeInputLimit(
                        sslHandler.handshakeFuture(), () -> abortHandshake(channel, "too much data in the handshake")))
                .addLast(sslHandler)
                .addLast(new HandshakeHandler(currentTls));
        handshakes.add(channel).ifPresent(evicted -> abortHandshake(evicted, "too many unfinished handshakes"));
        sslHandler.handshakeFuture().addListener(future -> handshakes.remove(channel));
    }

    private void abortHandshake(Channel channel, String reason) {
        logRejection(channel, address(channel), reason);
        // Bypass the SslHandler, whose graceful close would wait for a running handshake task.
        HttpServer.close(channel.pipeline().firstContext(), reason);
    }

    /**
     * Returns an executor that skips the tasks of closed connections, so that evicted handshakes do not delay new
     * clients.
     */
    private Executor handshakeExecutorFor(Channel channel) {
        return task -> handshakeExecutor.execute(() -> {
            if (channel.isActive()) {
                task.run();
            }
        });
    }

    /**
     * Assigns a name and a role to an authenticated client and starts serving it. Other clients are disconnected before
     * any HTTP is read.
     */
    private final class HandshakeHandler extends ChannelInboundHandlerAdapter {

        private final ServerTls serverTls;

        HandshakeHandler(ServerTls serverTls) {
            this.serverTls = serverTls;
        }

        @Override
        public void userEventTriggered(ChannelHandlerContext ctx, Object event) throws SSLPeerUnverifiedException {
            if (!(event instanceof SslHandshakeCompletionEvent handshake)) {
                ctx.fireUserEventTriggered(event);
            } else if (handshake.isSuccess()) {
                admit(ctx);
            } else if (!(handshake.cause() instanceof ClosedChannelException)) {
                // ClosedChannelException means that the client disconnected, which is not logged as a rejection.
                // SslHandler itself closes the connection after a failed handshake.
                logRejection(
                        ctx.channel(),
                        address(ctx.channel()),
                        String.valueOf(handshake.cause().getMessage()));
            }
        }

        private void admit(ChannelHandlerContext ctx) throws SSLPeerUnverifiedException {
            List<X509Certificate> chain = Stream.of(ctx.pipeline()
                            .get(SslHandler.class)
                            .engine()
                            .getSession()
                            .getPeerCertificates())
                    .map(X509Certificate.class::cast)
                    .toList();
            Caller caller = caller(chain.get(0), address(ctx.channel()));
            Connection connection = new Connection(ctx.channel(), chain, caller, serverTls);
            Optional<String> error = connection.validate();
            if (error.isPresent()) {
                logRejection(ctx.channel(), caller.name(), "invalid certificate: " + error.get());
                HttpServer.close(ctx.channel(), "invalid certificate");
                return;
            }
            connections.add(connection);
            ctx.channel().closeFuture().addListener(future -> connections.remove(connection));
            if (server.serve(ctx.channel(), caller)) {
                ctx.pipeline().remove(this);
            }
        }

        /** Closes the connection. An error before authentication is the client's, so it is not logged as internal. */
        @Override
        public void exceptionCaught(ChannelHandlerContext ctx, Throwable cause) {
            HttpServer.close(ctx.channel(), "error before authentication: " + cause);
        }
    }

    /** Logs a rejection, rate limited per host so that a port scan cannot hide other rejections. */
    private void logRejection(Channel channel, String callerName, String reason) {
        String host = address(channel).replaceFirst(":[0-9]+$", "");
        server.logRejection(host, callerName, AuditLog.sanitize(reason, MAX_REASON_LENGTH));
    }

    private static String address(Channel channel) {
        return channel.remoteAddress() instanceof InetSocketAddress inet
                ? NetUtil.toSocketAddressString(inet)
                : "an unknown address";
    }

    /**
     * Identifies the client by its certificate, independently of its address. The common name is quoted and escaped.
     * The name that granted the role is appended if it differs from the common name.
     */
    private Caller caller(X509Certificate certificate, String remoteAddress) {
        CertificateRoles.Grant grant = settings.roles().resolve(certificate);
        String subject = CertificateNames.commonName(certificate)
                .map(name -> '"'
                        + AuditLog.sanitize(name, MAX_NAME_LENGTH)
                                .replace("\\", "\\\\")
                                .replace("\"", "\\\"")
                        + '"')
                .orElseGet(() -> "without a common name, serial "
                        + certificate.getSerialNumber().toString(16));
        Optional<String> commonNameEntry =
                CertificateNames.commonName(certificate).map(name -> "cn:" + name);
        String matchedName = grant.matchedName()
                .filter(name -> !commonNameEntry.equals(Optional.of(name.toString())))
                .map(name -> " (" + AuditLog.sanitize(name.toString()) + ")")
                .orElse("");
        String client = "certificate " + subject + matchedName;
        return new Caller(client + " from " + remoteAddress, client, grant.role());
    }

    /** An established connection, which is closed when its certificate becomes invalid. */
    private final class Connection {

        private final Channel channel;
        private final List<X509Certificate> chain;
        private final Caller caller;

        /** The configuration with which the certificate was last verified. */
        private volatile ServerTls lastVerifiedTls;

        Connection(Channel channel, List<X509Certificate> chain, Caller caller, ServerTls lastVerifiedTls) {
            this.channel = channel;
            this.chain = chain;
            this.caller = caller;
            this.lastVerifiedTls = lastVerifiedTls;
        }

        /**
         * Returns an error message if the certificate is not currently valid. The chain is verified only once per
         * reload.
         */
        @SuppressWarnings("ReferenceEquality") // A new instance indicates a reload.
        Optional<String> validate() {
            ServerTls currentTls = files.latest().orElseThrow();
            if (currentTls == lastVerifiedTls) {
                return ServerTls.checkExpiry(chain.get(0), time.now());
            }
            Optional<String> error = currentTls.validate(chain, time.now());
            if (error.isEmpty()) {
                lastVerifiedTls = currentTls;
            }
            return error;
        }

        /** Closes the connection immediately if its certificate is no longer valid or cannot be checked. */
        void closeIfInvalid() {
            Optional<String> error;
            try {
                error = validate();
            } catch (RuntimeException e) {
                log.error("Cannot check the certificate of {}", caller.name(), e);
                error = Optional.of("internal error during validation");
            }
            if (error.isPresent()) {
                // Remove the connection now, so that the warning is not repeated if closing is slow.
                connections.remove(this);
                log.warn(
                        "Closing connection from {}: certificate is no longer valid: {}",
                        caller.name(),
                        AuditLog.sanitize(error.get()));
                HttpServer.close(channel, "certificate is no longer valid");
            }
        }
    }

    /** Returns the listener's current error as a complete sentence, if any. */
    public Optional<String> error() {
        return files.error()
                .map(error -> files.latest().isPresent()
                        ? "The TLS listener is still using its previous files because the new ones are invalid: "
                                + error + "."
                        : "The TLS listener on " + address + " is not open because its files are invalid: " + error
                                + ".")
                .or(() -> Optional.ofNullable(bindError));
    }

    /** Waits a few seconds for in-flight responses, ends all streams and closes all connections. Idempotent. */
    @Override
    public void close() {
        if (eventLoops.isShuttingDown()) {
            return;
        }
        pollLoop.close();
        handshakeExecutor.shutdownNow();
        if (listener != null) {
            listener.close().awaitUninterruptibly();
        }
        server.close();
        operatorPool.shutdownNow();
        observerPool.shutdownNow();
        if (!eventLoops.shutdownGracefully(0, 1, TimeUnit.SECONDS).awaitUninterruptibly(2, TimeUnit.SECONDS)) {
            log.debug("The TLS listener's event loop did not terminate in time");
        }
    }
}
