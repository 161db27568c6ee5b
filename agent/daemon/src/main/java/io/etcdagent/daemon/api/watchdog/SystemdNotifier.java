package io.etcdagent.daemon.api.watchdog;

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
 * Sends notifications to systemd (sd_notify(3)). As in libsystemd, each message uses a new socket, so delivery survives
 * a restart of systemd.
 */
public final class SystemdNotifier {

    private static final Logger log = LoggerFactory.getLogger(SystemdNotifier.class);

    /**
     * The notification settings that systemd passed to this process (sd_notify(3), sd_watchdog_enabled(3)).
     *
     * @param socket a path, or an abstract socket name prefixed with an at sign. Empty if systemd is not listening
     * @param watchdog the watchdog timeout, or empty if the watchdog is disabled
     */
    public record Environment(Optional<String> socket, Optional<Duration> watchdog) {

        /**
         * Parses the environment variables.
         *
         * @param pid the ID of this process. If {@code WATCHDOG_PID} names another process, the watchdog is disabled
         */
        public static Environment of(Map<String, String> variables, long pid) {
            Optional<String> socket =
                    Optional.ofNullable(variables.get("NOTIFY_SOCKET")).filter(address -> !address.isEmpty());
            String pidText = Long.toString(pid);
            String timeoutMicros = variables.get("WATCHDOG_USEC");
            if (socket.isEmpty()
                    || timeoutMicros == null
                    || !variables.getOrDefault("WATCHDOG_PID", pidText).equals(pidText)) {
                return new Environment(socket, Optional.empty());
            }
            return new Environment(socket, Optional.of(Duration.of(Long.parseLong(timeoutMicros), ChronoUnit.MICROS)));
        }
    }

    private final DomainSocketAddress address;
    private final Bootstrap bootstrap;

    /**
     * Creates a notifier.
     *
     * @param socket a path, or an abstract socket name prefixed with an at sign
     * @param eventLoopGroup an epoll group owned by the caller. If it stalls, nothing is sent, which correctly triggers
     *     the watchdog
     */
    public SystemdNotifier(String socket, EventLoopGroup eventLoopGroup) {
        this.address = new DomainSocketAddress(socket.startsWith("@") ? "\0" + socket.substring(1) : socket);
        this.bootstrap = new Bootstrap()
                .group(eventLoopGroup)
                .channel(EpollDomainDatagramChannel.class)
                .handler(new ChannelInitializer<>() {
                    @Override
                    protected void initChannel(Channel channel) {
                        // The channel is write-only.
                    }
                });
    }

    /**
     * Sends a message asynchronously.
     *
     * @param assignments {@code NAME=VALUE} lines as in sd_notify(3)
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
            log.warn("Cannot send {} to systemd: {}", assignments.replace('\n', ' '), e.toString());
        }
    }

    private static void logIfFailed(ChannelFuture future, String assignments) {
        if (!future.isSuccess()) {
            log.warn("Cannot send {} to systemd: {}", assignments.replace('\n', ' '), String.valueOf(future.cause()));
        }
    }
}
