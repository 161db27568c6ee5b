package io.etcdagent.daemon.supervision;

import io.netty.bootstrap.Bootstrap;
import io.netty.buffer.Unpooled;
import io.netty.channel.Channel;
import io.netty.channel.ChannelFuture;
import io.netty.channel.ChannelFutureListener;
import io.netty.channel.ChannelInitializer;
import io.netty.channel.EventLoopGroup;
import io.netty.channel.epoll.EpollDomainDatagramChannel;
import io.netty.channel.unix.DomainSocketAddress;
import java.nio.charset.StandardCharsets;
import java.time.Duration;
import java.time.temporal.ChronoUnit;
import java.util.Map;
import java.util.Optional;
import java.util.concurrent.RejectedExecutionException;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Sends systemd notifications about this process (sd_notify(3)). Each message uses a new socket, as in libsystemd, so
 * that messages still arrive after systemd was restarted.
 */
public final class SystemdNotifier {

    private static final Logger log = LoggerFactory.getLogger(SystemdNotifier.class);

    /**
     * What systemd expects of this process (sd_notify(3), sd_watchdog_enabled(3)).
     *
     * @param socket where systemd listens: a path, or {@code @} and an abstract name; empty if it does not
     * @param watchdog systemd kills the process after this time without a notification; empty for never
     */
    public record Environment(Optional<String> socket, Optional<Duration> watchdog) {

        /**
         * Reads the variables that systemd has set.
         *
         * @param pid this process: the watchdog may be meant for another process, from which the variables were
         *     inherited
         */
        public static Environment of(Map<String, String> variables, long pid) {
            Optional<String> socket =
                    Optional.ofNullable(variables.get("NOTIFY_SOCKET")).filter(address -> !address.isEmpty());
            String pidText = Long.toString(pid);
            boolean watchdogEnabled = socket.isPresent()
                    && variables.getOrDefault("WATCHDOG_PID", pidText).equals(pidText);
            return new Environment(
                    socket,
                    Optional.ofNullable(variables.get("WATCHDOG_USEC"))
                            .filter(value -> watchdogEnabled)
                            .map(microseconds -> Duration.of(Long.parseLong(microseconds), ChronoUnit.MICROS)));
        }
    }

    private final DomainSocketAddress address;
    private final Bootstrap bootstrap;

    /**
     * @param socket a path, or {@code @} and the name of an abstract socket
     * @param eventLoopGroup an epoll event loop group, which stays the caller's. If it is stuck nothing is sent, which is right,
     *     because then the agent is stuck
     */
    public SystemdNotifier(String socket, EventLoopGroup eventLoopGroup) {
        this.address = new DomainSocketAddress(socket.startsWith("@") ? "\0" + socket.substring(1) : socket);
        this.bootstrap = new Bootstrap()
                .group(eventLoopGroup)
                .channel(EpollDomainDatagramChannel.class)
                .handler(new ChannelInitializer<>() {
                    @Override
                    protected void initChannel(Channel channel) {
                        // Nothing is ever received.
                    }
                });
    }

    /**
     * Sends a message, and returns at once without waiting for the result.
     *
     * @param assignments lines {@code NAME=VALUE} as in sd_notify(3)
     */
    public void send(String assignments) {
        try {
            bootstrap.connect(address).addListener((ChannelFuture connectFuture) -> {
                if (connectFuture.isSuccess()) {
                    connectFuture
                            .channel()
                            .writeAndFlush(Unpooled.copiedBuffer(assignments, StandardCharsets.UTF_8))
                            .addListener((ChannelFuture writeFuture) -> logIfFailed(writeFuture, assignments))
                            .addListener(ChannelFutureListener.CLOSE);
                } else {
                    logIfFailed(connectFuture, assignments);
                }
            });
        } catch (RejectedExecutionException e) {
            log.warn("systemd could not be told {}: {}", assignments.replace('\n', ' '), e.toString());
        }
    }

    private static void logIfFailed(ChannelFuture future, String assignments) {
        if (!future.isSuccess()) {
            log.warn(
                    "systemd could not be told {}: {}", assignments.replace('\n', ' '), String.valueOf(future.cause()));
        }
    }
}
