package io.etcdagent.daemon.http;

import io.etcdagent.daemon.time.Loop;
import io.etcdagent.daemon.time.Time;
import io.etcdagent.daemon.tls.CertificateNames;
import io.etcdagent.daemon.tls.FileReloader;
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
 * Serves the API over mutual TLS, for controllers on other machines. It has its own event loop, threads and limits, so
 * remote clients cannot use up those of the control socket.
 *
 * <p>The agent works without it. As long as its files cannot be used or its address is not available, it reports that
 * and keeps trying. Once open, it stays open: if its files are replaced by unusable ones, it keeps using the old ones.
 *
 * <p>A client's certificate must be valid for as long as the connection lasts, and not only when it is opened.
 */
public final class TlsListener implements AutoCloseable {

    private static final Logger log = LoggerFactory.getLogger(TlsListener.class);

    private static final String FORBIDDEN_HINT =
            "ETCD_AGENT_REMOTE_OBSERVE, _INSPECT and _OPERATE in /etc/default/etcd-agent on that host say whose"
                    + " certificates have which role.";
    private static final int WORKER_THREADS = 2;
    private static final Duration POLL_INTERVAL = Duration.ofMillis(500);

    /** A connection is closed if the client acknowledges no data for this time. */
    private static final int TCP_USER_TIMEOUT_MILLIS = 30_000;

    /** Limits for texts from clients in the log: names in certificates, and reasons for rejections. */
    private static final int MAX_NAME_LENGTH = 100;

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

    /** Runs the computations of handshakes, which would block an event loop for too long. */
    private final ExecutorService handshakeExecutor;

    /** Checks the files and the connections. */
    private final Loop pollLoop;

    private final Set<Connection> connections = ConcurrentHashMap.newKeySet();

    /** The number of handshakes that are running. Used by the event loop only. */
    private int activeHandshakes;

    private @Nullable Channel listener;

    /** Why the listener could not bind to its address, for operators. */
    private volatile Optional<String> bindError = Optional.empty();

    /**
     * The files with the listener's certificates; all are PEM.
     *
     * @param cert the listener's certificate with its intermediates
     * @param key its private key
     * @param clientCa the CAs that sign clients' certificates
     */
    public record TlsFiles(Path cert, Path key, Path clientCa) {

        List<Path> all() {
            return List.of(cert, key, clientCa);
        }

        /** Reads the files, and says why they cannot be used, with the remedy; empty if they can. */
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
     * Where the agent listens for clients on other machines, and what they may do.
     *
     * @param address an address of this host, or the wildcard address for all of them
     */
    public record Settings(InetSocketAddress address, TlsFiles files, CertificateRoles roles) {

        /** The files that contain certificates. */
        public List<Path> certificates() {
            return List.of(files.cert(), files.clientCa());
        }
    }

    /**
     * How much clients may use.
     *
     * @param maxHandshakes the number of handshakes at a time; further connections wait until they are accepted
     * @param handshakeTimeout how long a handshake may take
     */
    record Limits(HttpServer.Limits http, int maxHandshakes, Duration handshakeTimeout) {

        static Limits defaults() {
            return new Limits(HttpServer.Limits.remote(), 64, Duration.ofSeconds(10));
        }
    }

    /**
     * Reads the files. Nothing is open before {@link #start}.
     *
     * @param streamPool write streamed bodies; they stay the caller's
     */
    public TlsListener(Settings settings, List<Router.Route> routes, Executor streamPool, Time time) {
        this(settings, Limits.defaults(), routes, streamPool, time);
    }

    TlsListener(Settings settings, Limits limits, List<Router.Route> routes, Executor streamPool, Time time) {
        this.settings = settings;
        this.limits = limits;
        this.address = NetUtil.toSocketAddressString(settings.address());
        this.files = new FileReloader<>(
                "TLS listener files", settings.files().all(), () -> ServerTls.read(settings.files()), log, time::nanos);
        this.time = time;
        this.pollLoop = new Loop("remote-checks", this::poll, time);
        this.eventLoops = new MultiThreadIoEventLoopGroup(
                1, new DefaultThreadFactory("remote-io", true), EpollIoHandler.newFactory());
        // Each connection has one request at a time, so there is room for all of them to wait.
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

    /** Opens the listener as soon as possible, without waiting for that. */
    public void start() {
        error().ifPresent(error -> log.warn("{} See: etcd-agent --check-config", error));
        pollLoop.start();
    }

    /** Checks the clients' certificates first, because that works even if the files or the address cannot be used. */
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
            bindError = Optional.empty();
            log.info("the API is also served over TLS on {}", address);
            return;
        }
        String error = "The TLS listener cannot bind to " + address + ": "
                + bindFuture.cause().getMessage() + ". It keeps retrying; see: ss -ltnp 'sport = :"
                + settings.address().getPort() + "'.";
        if (!bindError.equals(Optional.of(error))) {
            bindError = Optional.of(error);
            log.warn("{}", error);
        }
    }

    private void accept(Channel channel) {
        ServerTls currentTls = files.latest().orElseThrow();
        SslHandler sslHandler = new SslHandler(currentTls.context().newEngine(channel.alloc()), handshakeExecutor);
        sslHandler.setHandshakeTimeout(limits.handshakeTimeout().toNanos(), TimeUnit.NANOSECONDS);
        channel.pipeline().addLast(sslHandler).addLast(new HandshakeHandler(currentTls));
        updateHandshakeCount(channel, 1);
        sslHandler.handshakeFuture().addListener(future -> updateHandshakeCount(channel, -1));
    }

    /** Counts the running handshakes. At the limit, new connections wait in the kernel until a handshake has ended. */
    private void updateHandshakeCount(Channel channel, int delta) {
        activeHandshakes += delta;
        if (channel.parent().isActive()) {
            channel.parent().config().setAutoRead(activeHandshakes < limits.maxHandshakes());
        }
    }

    /**
     * Handles the end of a handshake. A client that has passed gets a name and a role, and is served from then on. All
     * others are disconnected before they can send any HTTP.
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
                // A client that has just left was not rejected. The TLS handler closes the connection after a failed
                // handshake.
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
                logRejection(ctx.channel(), caller.name(), "its certificate is not valid: " + error.get());
                HttpServer.close(ctx.channel(), "its certificate is not valid");
                return;
            }
            connections.add(connection);
            ctx.channel().closeFuture().addListener(future -> connections.remove(connection));
            if (server.serve(ctx.channel(), caller)) {
                ctx.pipeline().remove(this);
            }
        }

        /** Errors before a client is admitted come from the client, and are no defects of the agent. */
        @Override
        public void exceptionCaught(ChannelHandlerContext ctx, Throwable cause) {
            HttpServer.close(ctx.channel(), "it ended before it was served: " + cause);
        }
    }

    /**
     * Logs a rejection, a few times for each host, so that a port scan does not hide the rejection of other clients.
     */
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
     * Names the client by its certificate, which is the same wherever it connects from. The name is put in quotes, and
     * its own quotes are escaped.
     */
    private Caller caller(X509Certificate certificate, String remoteAddress) {
        CertificateRoles.Grant grant = settings.roles().grant(certificate);
        String subject = CertificateNames.commonName(certificate)
                .map(name -> '"'
                        + AuditLog.sanitize(name, MAX_NAME_LENGTH)
                                .replace("\\", "\\\\")
                                .replace("\"", "\\\"")
                        + '"')
                .orElseGet(() -> "without a common name, serial "
                        + certificate.getSerialNumber().toString(16));
        String matchedName = grant.matchedName()
                .map(name -> " (" + AuditLog.sanitize(name.toString()) + ")")
                .orElse("");
        String client = "certificate " + subject + matchedName;
        return new Caller(client + " from " + remoteAddress, client, grant.role());
    }

    /** A connection that is served, as long as its client's certificate is valid. */
    private final class Connection {

        private final Channel channel;
        private final List<X509Certificate> chain;
        private final Caller caller;

        /** The settings with which the certificate was last verified. */
        private volatile ServerTls verifiedWith;

        Connection(Channel channel, List<X509Certificate> chain, Caller caller, ServerTls verifiedWith) {
            this.channel = channel;
            this.chain = chain;
            this.caller = caller;
            this.verifiedWith = verifiedWith;
        }

        /**
         * Why the certificate is not valid now; empty if it is. The CAs are consulted only once for each change of the
         * files.
         */
        @SuppressWarnings("ReferenceEquality") // It must be the same instance, not an equal one.
        Optional<String> validate() {
            ServerTls currentTls = files.latest().orElseThrow();
            if (currentTls == verifiedWith) {
                return ServerTls.checkExpiry(chain.get(0), time.now());
            }
            Optional<String> error = currentTls.validate(chain, time.now());
            if (error.isEmpty()) {
                verifiedWith = currentTls;
            }
            return error;
        }

        /**
         * Closes the connection, whatever it is doing, if its certificate is no longer valid, or if that cannot be
         * checked.
         */
        void closeIfInvalid() {
            Optional<String> error;
            try {
                error = validate();
            } catch (RuntimeException e) {
                log.error("the certificate of {} could not be checked", caller.name(), e);
                error = Optional.of("checking it failed with an internal error");
            }
            if (error.isPresent()) {
                // Removed now, so that this is logged only once, however long closing takes.
                connections.remove(this);
                log.warn(
                        "the connection of {} is closed, because its certificate is no longer valid: {}",
                        caller.name(),
                        AuditLog.sanitize(error.get()));
                HttpServer.close(channel, "its certificate is no longer valid");
            }
        }
    }

    /** What is wrong with the listener now, in a sentence for operators; empty if nothing is. */
    public Optional<String> error() {
        return files.error()
                .map(error -> files.latest().isPresent()
                        ? "The TLS listener keeps using its old files, because the new ones cannot be used: " + error
                                + "."
                        : "The TLS listener on " + address + " is closed, because its files cannot be used: " + error
                                + ".")
                .or(() -> bindError);
    }

    /**
     * Lets running answers finish, ends the streams, and closes every connection, within a few seconds. A second call
     * does nothing.
     */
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
            log.debug("the event loop of the TLS listener is left behind");
        }
    }
}
