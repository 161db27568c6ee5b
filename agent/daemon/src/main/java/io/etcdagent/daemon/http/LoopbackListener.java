package io.etcdagent.daemon.http;

import io.netty.bootstrap.ServerBootstrap;
import io.netty.channel.Channel;
import io.netty.channel.ChannelFuture;
import io.netty.channel.ChannelInitializer;
import io.netty.channel.EventLoopGroup;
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
 * Serves the metrics without TLS on a loopback port, for a scraper on this host. Every user of this host can read them,
 * and do nothing else. Web pages from other hosts cannot read them through a browser on this one.
 */
public final class LoopbackListener implements AutoCloseable {

    private static final Logger log = LoggerFactory.getLogger(LoopbackListener.class);

    /** Enough for several scrapers at once, and too few to take all workers from others. */
    private static final int MAX_CONNECTIONS = 8;

    private final Channel listener;
    private final HttpServer server;

    private LoopbackListener(Channel listener, HttpServer server) {
        this.listener = listener;
        this.server = server;
    }

    /**
     * Opens the port and serves it until this is closed. Do not call it on an event loop.
     *
     * @param address a loopback address
     * @param metrics the only route
     * @param eventLoops an epoll event loop group, which stays the caller's
     * @param workers produce the pages; they stay the caller's
     * @return empty if the port cannot be opened. That is only logged, because nothing else depends on it
     */
    public static Optional<LoopbackListener> open(
            InetSocketAddress address, Router.Route metrics, EventLoopGroup eventLoops, Executor workers) {
        // There is only this route, and everybody may use it, so nobody needs another role.
        Router router = new Router(List.of(requireLocalHostHeader(metrics)), "", new AuditLog(System::nanoTime));
        HttpServer server = new HttpServer(
                new HttpServer.Service(router, workers, workers, workers),
                HttpServer.Limits.local().withMaxConnections(MAX_CONNECTIONS),
                eventLoops.next());
        Caller scraper = new Caller("a client of the metrics port", Role.OBSERVE);
        ChannelFuture bindFuture = new ServerBootstrap()
                .group(eventLoops)
                .channelFactory(EpollServerSocketChannel::new)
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
                    "The port for metrics {} cannot be opened: {}. Everything else works, and /metrics is on the other"
                            + " listeners. See who has it: ss -ltnp 'sport = :{}'; then: systemctl restart etcd-agent",
                    NetUtil.toSocketAddressString(address),
                    bindFuture.cause().getMessage(),
                    address.getPort());
            return Optional.empty();
        }
        LoopbackListener loopbackListener = new LoopbackListener(bindFuture.channel(), server);
        log.info(
                "metrics are at http://{}{}",
                NetUtil.toSocketAddressString(loopbackListener.address()),
                metrics.path());
        return Optional.of(loopbackListener);
    }

    /**
     * Serves a route only if the Host header names this machine. The browser of a page from another host sends the name
     * of that host, even if DNS resolves it to this machine. So such a page can read nothing here.
     */
    private static Router.Route requireLocalHostHeader(Router.Route route) {
        return new Router.Route(route.method(), route.path(), route.role(), route.mediaType(), request -> {
            if (!request.header("Host").map(LoopbackListener::isLocalHost).orElse(true)) {
                throw ProblemType.MISDIRECTED.toException(
                        "The Host header must name localhost or a loopback address: use localhost in the URL.");
            }
            return route.endpoint().handle(request);
        });
    }

    /** Accepts any port, because the client may use a tunnel. */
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

    /** The address on which it listens. */
    InetSocketAddress address() {
        return (InetSocketAddress) listener.localAddress();
    }

    /** Closes the port, lets running answers finish, and closes the connections. Do not call it on an event loop. */
    @Override
    public void close() {
        listener.close().awaitUninterruptibly();
        server.close();
    }
}
