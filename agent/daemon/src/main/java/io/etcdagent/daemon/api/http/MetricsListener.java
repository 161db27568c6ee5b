package io.etcdagent.daemon.api.http;

import io.etcdagent.protocol.Routes;
import io.netty.bootstrap.ServerBootstrap;
import io.netty.channel.Channel;
import io.netty.channel.ChannelFuture;
import io.netty.channel.ChannelInitializer;
import io.netty.channel.EventLoopGroup;
import io.netty.channel.epoll.EpollChannelOption;
import io.netty.channel.epoll.EpollServerSocketChannel;
import io.netty.util.NetUtil;
import java.net.InetAddress;
import java.net.InetSocketAddress;
import java.net.URI;
import java.net.URISyntaxException;
import java.net.UnknownHostException;
import java.util.List;
import java.util.Optional;
import java.util.concurrent.Executor;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Serves the metrics and the probes over plain HTTP, to anyone who reaches the port. On a loopback address, the Host header
 * is checked, so that a web page cannot read them through DNS rebinding.
 */
public final class MetricsListener implements AutoCloseable {

    private static final Logger log = LoggerFactory.getLogger(MetricsListener.class);

    /** The connection limit: enough for several scrapers, but too few to exhaust the shared workers. */
    private static final int MAX_CONNECTIONS = 16;

    private final Channel listener;
    private final HttpServer server;

    private MetricsListener(Channel listener, HttpServer server) {
        this.listener = listener;
        this.server = server;
    }

    /**
     * Opens the port and starts serving. Must not be called on an event loop.
     *
     * @param routes all that it serves
     * @param eventLoops an epoll event loop group, owned by the caller
     * @param workers the executor for requests, owned by the caller
     * @return the listener, or empty if the port cannot be opened. The failure is only logged, because the agent works
     *     without this listener
     */
    public static Optional<MetricsListener> open(
            InetSocketAddress address, List<Router.Route> routes, EventLoopGroup eventLoops, Executor workers) {
        // The routes are open to every caller, so no hint about roles is needed.
        Router router = new Router(
                address.getAddress().isLoopbackAddress()
                        ? routes.stream()
                                .map(MetricsListener::requireLocalHostHeader)
                                .toList()
                        : routes,
                "",
                new AuditLog(System::nanoTime));
        HttpServer server = new HttpServer(
                new HttpServer.Service(router, workers, workers, workers),
                HttpServer.Limits.local().withMaxConnections(MAX_CONNECTIONS),
                eventLoops.next());
        Caller scraper = new Caller("metrics client", Role.OBSERVE);
        ChannelFuture bindFuture = new ServerBootstrap()
                .group(eventLoops)
                .channelFactory(EpollServerSocketChannel::new)
                // At boot, the agent may start before the host has its address.
                .option(EpollChannelOption.IP_FREEBIND, true)
                .childHandler(new ChannelInitializer<Channel>() {
                    @Override
                    protected void initChannel(Channel channel) {
                        server.serve(channel, scraper);
                    }
                })
                .bind(address)
                .awaitUninterruptibly();
        if (!bindFuture.isSuccess()) {
            log.warn(
                    "Cannot open the metrics port {}: {}. /metrics is still available on the other listeners. To find"
                            + " the process using the port: ss -ltnp 'sport = :{}'; then: systemctl restart etcd-agent",
                    NetUtil.toSocketAddressString(address),
                    bindFuture.cause().getMessage(),
                    address.getPort());
            return Optional.empty();
        }
        MetricsListener opened = new MetricsListener(bindFuture.channel(), server);
        log.info("Serving metrics at http://{}{}", NetUtil.toSocketAddressString(opened.address()), Routes.METRICS);
        return Optional.of(opened);
    }

    /**
     * Wraps a route to reject requests whose Host header is not local. In a DNS rebinding attack, the browser sends the
     * attacker's host name even though it resolves to a loopback address.
     */
    private static Router.Route requireLocalHostHeader(Router.Route route) {
        return new Router.Route(route.method(), route.path(), route.role(), route.mediaType(), request -> {
            Optional<String> host = request.header("Host");
            if (host.isPresent() && !isLocalHost(host.get())) {
                throw ProblemType.MISDIRECTED.toException("The Host header must be localhost or a loopback address.");
            }
            return route.endpoint().handle(request);
        });
    }

    /**
     * Returns whether a Host header names this host. The port is ignored, because the client may connect through a
     * tunnel.
     */
    private static boolean isLocalHost(String hostHeader) {
        try {
            String host = String.valueOf(new URI("http://" + hostHeader).getHost());
            byte[] address = NetUtil.createByteArrayFromIpAddressString(host);
            return host.equalsIgnoreCase("localhost")
                    || (address != null && InetAddress.getByAddress(address).isLoopbackAddress());
        } catch (URISyntaxException | UnknownHostException e) {
            return false;
        }
    }

    InetSocketAddress address() {
        return (InetSocketAddress) listener.localAddress();
    }

    /** Closes the port and waits for in-flight responses. Must not be called on an event loop. */
    @Override
    public void close() {
        listener.close().awaitUninterruptibly();
        server.close();
    }
}
