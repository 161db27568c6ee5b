package io.etcdagent.daemon.testing;

import io.etcdagent.testkit.Await;
import io.netty.bootstrap.Bootstrap;
import io.netty.channel.Channel;
import io.netty.channel.ChannelHandlerContext;
import io.netty.channel.EventLoopGroup;
import io.netty.channel.MultiThreadIoEventLoopGroup;
import io.netty.channel.SimpleChannelInboundHandler;
import io.netty.channel.epoll.EpollDomainDatagramChannel;
import io.netty.channel.epoll.EpollIoHandler;
import io.netty.channel.unix.DomainDatagramPacket;
import io.netty.channel.unix.DomainSocketAddress;
import java.nio.charset.StandardCharsets;
import java.time.Duration;
import java.util.List;
import java.util.concurrent.CopyOnWriteArrayList;

/** The receiving end of sd_notify(3): a real datagram socket that keeps every line. */
public final class FakeNotifySocket implements AutoCloseable {

    private static final Duration TIMEOUT = Duration.ofSeconds(30);

    private final String address;
    private final EventLoopGroup eventLoop = new MultiThreadIoEventLoopGroup(1, EpollIoHandler.newFactory());
    private final List<String> lines = new CopyOnWriteArrayList<>();
    private final Channel channel;

    /** @param address a path, or {@code @} and the name of an abstract socket */
    public FakeNotifySocket(String address) {
        this.address = address;
        channel = new Bootstrap()
                .group(eventLoop)
                .channel(EpollDomainDatagramChannel.class)
                .handler(new SimpleChannelInboundHandler<DomainDatagramPacket>() {
                    @Override
                    protected void channelRead0(ChannelHandlerContext context, DomainDatagramPacket packet) {
                        packet.content()
                                .toString(StandardCharsets.UTF_8)
                                .lines()
                                .forEach(lines::add);
                    }
                })
                .bind(new DomainSocketAddress(address.startsWith("@") ? "\0" + address.substring(1) : address))
                .syncUninterruptibly()
                .channel();
    }

    /** The value for {@code NOTIFY_SOCKET}. */
    public String address() {
        return address;
    }

    /** All lines so far. */
    public List<String> lines() {
        return List.copyOf(lines);
    }

    public long count(String line) {
        return lines.stream().filter(line::equals).count();
    }

    /** Waits until this line has come. */
    public void awaitLine(String line) {
        Await.until("the supervisor hears " + line, TIMEOUT, this::lines, received -> received.contains(line));
    }

    /** Waits until this line has come once more. */
    public void awaitNext(String line) {
        long previousCount = count(line);
        Await.until(
                "the supervisor hears " + line + " again",
                TIMEOUT,
                () -> count(line),
                currentCount -> currentCount > previousCount);
    }

    @Override
    public void close() {
        channel.close().syncUninterruptibly();
        eventLoop
                .shutdownGracefully(0, 1, java.util.concurrent.TimeUnit.SECONDS)
                .syncUninterruptibly();
    }
}
