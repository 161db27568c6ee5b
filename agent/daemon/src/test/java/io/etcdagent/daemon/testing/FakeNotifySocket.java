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
import java.util.concurrent.TimeUnit;

/** The receiving end of sd_notify(3): a real datagram socket that records every line. */
public final class FakeNotifySocket implements AutoCloseable {

    private static final Duration TIMEOUT = Duration.ofSeconds(30);

    private final String address;
    private final EventLoopGroup eventLoop = new MultiThreadIoEventLoopGroup(1, EpollIoHandler.newFactory());
    private final List<String> lines = new CopyOnWriteArrayList<>();
    private final Channel channel;

    /** Binds to {@code address}, which is a path or {@code @} followed by the name of an abstract socket. */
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

    /** Returns the value for {@code NOTIFY_SOCKET}. */
    public String address() {
        return address;
    }

    public List<String> lines() {
        return List.copyOf(lines);
    }

    public long count(String line) {
        return lines.stream().filter(line::equals).count();
    }

    /** Waits until the line has been received at least once. */
    public void awaitLine(String line) {
        Await.until(line + " is received", TIMEOUT, this::lines, received -> received.contains(line));
    }

    /** Waits until the line is received again. */
    public void awaitNext(String line) {
        long previousCount = count(line);
        Await.until(
                line + " is received again", TIMEOUT, () -> count(line), currentCount -> currentCount > previousCount);
    }

    @Override
    public void close() {
        channel.close().syncUninterruptibly();
        eventLoop.shutdownGracefully(0, 1, TimeUnit.SECONDS).syncUninterruptibly();
    }
}
