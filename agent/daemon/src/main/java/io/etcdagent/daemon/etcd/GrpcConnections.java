package io.etcdagent.daemon.etcd;

import io.grpc.ManagedChannel;
import io.grpc.netty.NettyChannelBuilder;
import io.netty.channel.Channel;
import io.netty.channel.ChannelOption;
import io.netty.channel.EventLoopGroup;
import java.net.InetAddress;
import java.net.URI;
import java.net.UnknownHostException;
import java.time.Duration;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.concurrent.Executor;
import java.util.concurrent.TimeUnit;

/** Connections over gRPC, one for each endpoint, on an event loop and an executor that the caller owns and closes. */
public final class GrpcConnections implements EtcdConnections {

    /** Shorter than gRPC's 20 s, so that a host that comes back is soon tried again. */
    private static final int CONNECT_TIMEOUT_MILLIS = 3_000;

    /**
     * After this time without data a connection with a call on it is probed. etcd closes connections that are probed
     * more often than every 5 s, or without a call on them ({@code --grpc-keepalive-min-time}); gRPC allows no less
     * than 10 s.
     */
    private static final long KEEPALIVE_TIME_SECONDS = 10;

    /** gRPC also sets the socket's TCP_USER_TIMEOUT to this. */
    private static final long KEEPALIVE_TIMEOUT_SECONDS = 5;

    /** Fixed, because gRPC would let it grow to 8 MiB during a snapshot, and this process has little memory. */
    private static final int FLOW_CONTROL_WINDOW_BYTES = 1 << 20;

    private static final long CLOSE_TIMEOUT_SECONDS = 2;

    private final EventLoopGroup eventLoops;
    private final Class<? extends Channel> socketType;
    private final Executor executor;
    private final Optional<ClientTls> tls;
    private final Credentials credentials;

    // Guarded by this.
    private final Map<URI, GrpcEtcdConnection> connections = new HashMap<>();
    private boolean closed;

    /**
     * Opens nothing yet.
     *
     * @param eventLoops run sockets and timers
     * @param socketType the kind of socket that fits the event loops
     * @param executor resolves host names and calls the listeners of watches
     * @param tls for {@code https} endpoints
     * @param credentials who the agent is where etcd requires a user
     */
    public GrpcConnections(
            EventLoopGroup eventLoops,
            Class<? extends Channel> socketType,
            Executor executor,
            Optional<ClientTls> tls,
            Credentials credentials) {
        this.eventLoops = eventLoops;
        this.socketType = socketType;
        this.executor = executor;
        this.tls = tls;
        this.credentials = credentials;
    }

    @Override
    public synchronized EtcdConnection get(URI endpoint) {
        return connections.computeIfAbsent(endpoint, this::createConnection);
    }

    @Override
    public PortState probePort(URI url, Duration timeout) {
        return PortState.probe(url, timeout);
    }

    @Override
    public void checkNewConnection(URI endpoint, Duration timeout) throws EtcdException {
        EtcdChannel channel = new EtcdChannel(() -> createChannel(endpoint), () -> 0L);
        // A login would make etcd hash a password, and a refusal proves the connection just as well.
        Credentials anonymous = new Credentials(Optional.empty(), Optional.empty(), credentials.prefix());
        try {
            new GrpcEtcdConnection(endpoint, channel, anonymous).status(timeout);
        } catch (EtcdException e) {
            if (e.kind() == EtcdException.Kind.UNREACHABLE || e.kind() == EtcdException.Kind.TIMEOUT) {
                throw e;
            }
        } finally {
            channel.close();
        }
    }

    private GrpcEtcdConnection createConnection(URI endpoint) {
        EtcdChannel channel = new EtcdChannel(
                () -> createChannel(endpoint),
                () -> tls.map(ClientTls::generation).orElse(0L));
        if (closed) {
            channel.close();
        }
        return new GrpcEtcdConnection(endpoint, channel, credentials);
    }

    /**
     * Makes a channel, which connects when a call needs it.
     *
     * @throws IllegalArgumentException if this agent cannot connect to the endpoint; the message says why
     */
    private ManagedChannel createChannel(URI endpoint) {
        if (UrlHost.port(endpoint) < 0) {
            throw new IllegalArgumentException("it is not of the form https://host:port");
        }
        return switch (String.valueOf(endpoint.getScheme())) {
            case "http" -> builder(endpoint).usePlaintext().build();
            case "https" ->
                builder(endpoint)
                        .sslContext(tls.orElseThrow(
                                        () -> new IllegalArgumentException("no certificate authority is configured"))
                                .context())
                        .build();
            default -> throw new IllegalArgumentException("it is neither http nor https");
        };
    }

    private NettyChannelBuilder builder(URI endpoint) {
        return builderForAddress(endpoint)
                .eventLoopGroup(eventLoops)
                .channelType(socketType)
                .executor(executor)
                .offloadExecutor(executor)
                .flowControlWindow(FLOW_CONTROL_WINDOW_BYTES)
                .withOption(ChannelOption.CONNECT_TIMEOUT_MILLIS, CONNECT_TIMEOUT_MILLIS)
                .keepAliveTime(KEEPALIVE_TIME_SECONDS, TimeUnit.SECONDS)
                .keepAliveTimeout(KEEPALIVE_TIMEOUT_SECONDS, TimeUnit.SECONDS)
                .disableRetry()
                .disableServiceConfigLookUp()
                // Ignores any proxy in the environment of this machine.
                .proxyDetector(target -> null);
    }

    /**
     * Sets the address, and the host name that TLS verifies the certificate against. gRPC rejects host names that
     * {@link URI} cannot parse. Such a name is resolved here, anew for each channel, and set separately from the
     * address.
     */
    private static NettyChannelBuilder builderForAddress(URI endpoint) {
        String host = UrlHost.of(endpoint);
        if (endpoint.getHost() != null) {
            return NettyChannelBuilder.forAddress(host, UrlHost.port(endpoint));
        }
        String address;
        try {
            address = InetAddress.getByName(host).getHostAddress();
        } catch (UnknownHostException e) {
            // Calls then fail as they do for any other unknown host: this name never resolves (RFC 6761).
            address = "unknown.invalid";
        }
        return NettyChannelBuilder.forAddress(address, UrlHost.port(endpoint)).overrideAuthority(host);
    }

    /** Ends all calls and watches, and closes the sockets. */
    @Override
    public void close() {
        List<ManagedChannel> channels;
        synchronized (this) {
            closed = true;
            channels = connections.values().stream()
                    .flatMap(connection -> connection.channel().close().stream())
                    .toList();
        }
        long deadlineNanos = System.nanoTime() + TimeUnit.SECONDS.toNanos(CLOSE_TIMEOUT_SECONDS);
        try {
            for (ManagedChannel channel : channels) {
                channel.awaitTermination(deadlineNanos - System.nanoTime(), TimeUnit.NANOSECONDS);
            }
        } catch (InterruptedException e) {
            Thread.currentThread().interrupt();
        }
    }
}
