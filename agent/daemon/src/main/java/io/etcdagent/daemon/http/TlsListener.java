package io.etcdagent.daemon.http;

import io.etcdagent.daemon.time.Loop;
import io.etcdagent.daemon.time.Time;
import io.etcdagent.daemon.tls.CertificateNames;
import io.etcdagent.daemon.tls.RenewedFiles;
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

    private static final String REMEDY =
            "ETCD_AGENT_REMOTE_OBSERVE, _INSPECT and _OPERATE in /etc/default/etcd-agent on that host say whose"
                    + " certificates have which role.";
    private static final int WORKERS = 2;
    private static final Duration LOOK_EVERY = Duration.ofMillis(500);

    /** A connection is closed if the client acknowledges no data for this time. */
    private static final int UNACKNOWLEDGED_MILLIS = 30_000;

    /** Limits for texts from clients in the log: names in certificates, and reasons for rejections. */
    private static final int NAME_CHARACTERS = 100;

    private static final int REASON_CHARACTERS = 200;

    private final Settings settings;
    private final Limits limits;
    private final String address;
    private final RenewedFiles<ServerTls> files;
    private final Time time;
    private final EventLoopGroup loops;
    private final ThreadPoolExecutor operators;
    private final ThreadPoolExecutor observers;
    private final HttpServer server;

    /** Runs the computations of handshakes, which would block an event loop for too long. */
    private final ExecutorService tls;

    /** Checks the files and the connections. */
    private final Loop checks;

    private final Set<Connection> connections = ConcurrentHashMap.newKeySet();

    /** The number of handshakes that are running. Used by the event loop only. */
    private int handshakes;

    private @Nullable Channel listener;

    /** Why the listener could not bind to its address, for operators. */
    private volatile Optional<String> bindFault = Optional.empty();

    /**
     * The files with the listener's certificates; all are PEM.
     *
     * @param cert the listener's certificate with its intermediates
     * @param key its private key
     * @param clientCa the CAs that sign clients' certificates
     */
    public record Files(Path cert, Path key, Path clientCa) {

        List<Path> all() {
            return List.of(cert, key, clientCa);
        }

        /** Reads the files, and says why they cannot be used, with the remedy; empty if they can. */
        public Optional<String> fault() {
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
    public record Settings(InetSocketAddress address, Files files, CertificateRoles roles) {

        /** The files that contain certificates. */
        public List<Path> certificates() {
            return List.of(files.cert(), files.clientCa());
        }
    }

    /**
     * How much clients may use.
     *
     * @param handshakes the number of handshakes at a time; further connections wait until they are accepted
     * @param handshake how long a handshake may take
     */
    record Limits(HttpServer.Limits http, int handshakes, Duration handshake) {

        static Limits usual() {
            return new Limits(HttpServer.Limits.ofOtherMachines(), 64, Duration.ofSeconds(10));
        }
    }

    /**
     * Reads the files. Nothing is open before {@link #start}.
     *
     * @param writers write streamed bodies; they stay the caller's
     */
    public TlsListener(Settings settings, List<Router.Route> routes, Executor writers, Time time) {
        this(settings, Limits.usual(), routes, writers, time);
    }

    TlsListener(Settings settings, Limits limits, List<Router.Route> routes, Executor writers, Time time) {
        this.settings = settings;
        this.limits = limits;
        this.address = NetUtil.toSocketAddressString(settings.address());
        this.files = new RenewedFiles<>(
                "The TLS listener's files",
                settings.files().all(),
                () -> ServerTls.read(settings.files()),
                log,
                time::nanos);
        this.time = time;
        this.checks = new Loop("remote-checks", this::look, time);
        this.loops = new MultiThreadIoEventLoopGroup(
                1, new DefaultThreadFactory("remote-io", true), EpollIoHandler.newFactory());
        // Each connection has one request at a time, so there is room for all of them to wait.
        this.operators = HttpServer.workers(WORKERS, limits.http().connections(), "remote-worker");
        this.observers = HttpServer.workers(WORKERS, limits.http().connections(), "remote-observer");
        this.tls = Executors.newSingleThreadExecutor(new DefaultThreadFactory("remote-tls", true));
        Router router = new Router(routes, REMEDY, new AuditLog(System::nanoTime));
        this.server = new HttpServer(
                new HttpServer.Service(router, operators, observers, writers), limits.http(), loops.next());
    }

    /** Opens the listener as soon as possible, without waiting for that. */
    public void start() {
        fault().ifPresent(fault -> log.warn("{} See: etcd-agent --check-config", fault));
        checks.start();
    }

    /** Checks the clients' certificates first, because that works even if the files or the address cannot be used. */
    private Duration look() {
        connections.forEach(Connection::closeUnlessValid);
        files.look();
        if (listener == null && files.latest().isPresent()) {
            bind();
        }
        return LOOK_EVERY;
    }

    private void bind() {
        ChannelFuture binding = new ServerBootstrap()
                .group(loops)
                .channelFactory(EpollServerSocketChannel::new)
                .childOption(ChannelOption.TCP_NODELAY, true)
                .childOption(EpollChannelOption.TCP_USER_TIMEOUT, UNACKNOWLEDGED_MILLIS)
                .childHandler(new ChannelInitializer<Channel>() {
                    @Override
                    protected void initChannel(Channel channel) {
                        accept(channel);
                    }
                })
                .bind(settings.address())
                .awaitUninterruptibly();
        if (binding.isSuccess()) {
            listener = binding.channel();
            bindFault = Optional.empty();
            log.info("the API is also served over TLS on {}", address);
            return;
        }
        String fault = "The TLS listener cannot bind to " + address + ": "
                + binding.cause().getMessage() + ". It keeps retrying; see: ss -ltnp 'sport = :"
                + settings.address().getPort() + "'.";
        if (!bindFault.equals(Optional.of(fault))) {
            bindFault = Optional.of(fault);
            log.warn("{}", fault);
        }
    }

    private void accept(Channel channel) {
        ServerTls now = files.latest().orElseThrow();
        SslHandler handshake = new SslHandler(now.context().newEngine(channel.alloc()), tls);
        handshake.setHandshakeTimeout(limits.handshake().toNanos(), TimeUnit.NANOSECONDS);
        channel.pipeline().addLast(handshake).addLast(new Admission(now));
        handshakes(channel, 1);
        handshake.handshakeFuture().addListener(over -> handshakes(channel, -1));
    }

    /** Counts the running handshakes. At the limit, new connections wait in the kernel until a handshake has ended. */
    private void handshakes(Channel channel, int more) {
        handshakes += more;
        if (channel.parent().isActive()) {
            channel.parent().config().setAutoRead(handshakes < limits.handshakes());
        }
    }

    /**
     * Handles the end of a handshake. A client that has passed gets a name and a role, and is served from then on. All
     * others are disconnected before they can send any HTTP.
     */
    private final class Admission extends ChannelInboundHandlerAdapter {

        private final ServerTls usedTls;

        Admission(ServerTls usedTls) {
            this.usedTls = usedTls;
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
            Connection connection = new Connection(ctx.channel(), chain, caller, usedTls);
            Optional<String> fault = connection.fault();
            if (fault.isPresent()) {
                logRejection(ctx.channel(), caller.name(), "its certificate is not valid: " + fault.get());
                HttpServer.close(ctx.channel(), "its certificate is not valid");
                return;
            }
            connections.add(connection);
            ctx.channel().closeFuture().addListener(closed -> connections.remove(connection));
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
    private void logRejection(Channel channel, String who, String why) {
        String host = address(channel).replaceFirst(":[0-9]+$", "");
        server.logRejection(host, who, AuditLog.printable(why, REASON_CHARACTERS));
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
    private Caller caller(X509Certificate certificate, String from) {
        CertificateRoles.Grant grant = settings.roles().grant(certificate);
        String subject = CertificateNames.commonName(certificate)
                .map(name -> '"'
                        + AuditLog.printable(name, NAME_CHARACTERS)
                                .replace("\\", "\\\\")
                                .replace("\"", "\\\"")
                        + '"')
                .orElseGet(() -> "without a common name, serial "
                        + certificate.getSerialNumber().toString(16));
        String granted = grant.by()
                .map(name -> " (" + AuditLog.printable(name.toString()) + ")")
                .orElse("");
        String client = "certificate " + subject + granted;
        return new Caller(client + " from " + from, client, grant.role());
    }

    /** A connection that is served, as long as its client's certificate is valid. */
    private final class Connection {

        private final Channel channel;
        private final List<X509Certificate> chain;
        private final Caller caller;

        /** The settings with which the certificate was last verified. */
        private volatile ServerTls verifiedBy;

        Connection(Channel channel, List<X509Certificate> chain, Caller caller, ServerTls verifiedBy) {
            this.channel = channel;
            this.chain = chain;
            this.caller = caller;
            this.verifiedBy = verifiedBy;
        }

        /**
         * Why the certificate is not valid now; empty if it is. The CAs are consulted only once for each change of the
         * files.
         */
        @SuppressWarnings("ReferenceEquality") // It must be the same instance, not an equal one.
        Optional<String> fault() {
            ServerTls now = files.latest().orElseThrow();
            if (now == verifiedBy) {
                return ServerTls.expired(chain.get(0), time.now());
            }
            Optional<String> fault = now.fault(chain, time.now());
            if (fault.isEmpty()) {
                verifiedBy = now;
            }
            return fault;
        }

        /**
         * Closes the connection, whatever it is doing, if its certificate is no longer valid, or if that cannot be
         * checked.
         */
        void closeUnlessValid() {
            Optional<String> fault;
            try {
                fault = fault();
            } catch (RuntimeException e) {
                log.error("the certificate of {} could not be checked", caller.name(), e);
                fault = Optional.of("checking it failed with an internal error");
            }
            if (fault.isPresent()) {
                // Removed now, so that this is logged only once, however long closing takes.
                connections.remove(this);
                log.warn(
                        "the connection of {} is closed, because its certificate is no longer valid: {}",
                        caller.name(),
                        AuditLog.printable(fault.get()));
                HttpServer.close(channel, "its certificate is no longer valid");
            }
        }
    }

    /** What is wrong with the listener now, in a sentence for operators; empty if nothing is. */
    public Optional<String> fault() {
        return files.fault()
                .map(fault -> files.latest().isPresent()
                        ? "The TLS listener keeps using its old files, because the new ones cannot be used: " + fault
                                + "."
                        : "The TLS listener on " + address + " is closed, because its files cannot be used: " + fault
                                + ".")
                .or(() -> bindFault);
    }

    /**
     * Lets running answers finish, ends the streams, and closes every connection, within a few seconds. A second call
     * does nothing.
     */
    @Override
    public void close() {
        if (loops.isShuttingDown()) {
            return;
        }
        checks.close();
        tls.shutdownNow();
        if (listener != null) {
            listener.close().awaitUninterruptibly();
        }
        server.close();
        operators.shutdownNow();
        observers.shutdownNow();
        if (!loops.shutdownGracefully(0, 1, TimeUnit.SECONDS).awaitUninterruptibly(2, TimeUnit.SECONDS)) {
            log.debug("the event loop of the TLS listener is left behind");
        }
    }
}
