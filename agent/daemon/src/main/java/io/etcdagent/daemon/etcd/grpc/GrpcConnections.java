package io.etcdagent.daemon.etcd.grpc;

import io.etcdagent.daemon.etcd.client.EtcdConnection;
import io.etcdagent.daemon.etcd.client.EtcdConnections;
import io.etcdagent.daemon.etcd.client.EtcdException;
import io.etcdagent.daemon.etcd.client.HeldWrite;
import io.etcdagent.daemon.etcd.client.Transaction;
import io.etcdagent.daemon.etcd.model.UrlHost;
import io.etcdagent.daemon.etcd.net.PortState;
import io.etcdagent.daemon.etcd.tls.ClientTls;
import io.grpc.ManagedChannel;
import io.grpc.Metadata;
import io.grpc.netty.NettyChannelBuilder;
import io.netty.channel.ChannelOption;
import io.netty.channel.EventLoopGroup;
import io.netty.channel.epoll.EpollSocketChannel;
import java.net.InetAddress;
import java.net.URI;
import java.net.UnknownHostException;
import java.time.Duration;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.Executor;
import java.util.concurrent.TimeUnit;
import java.util.function.Supplier;

/** The gRPC implementation of {@link EtcdConnections}. The caller owns the event loops and the executor. */
public final class GrpcConnections implements EtcdConnections {

    /** How long connecting may take. It is below gRPC's default of 20 s, so that a recovered host is retried sooner. */
    private static final int CONNECT_TIMEOUT_MILLIS = 3_000;

    /**
     * The idle time before a keepalive ping on a connection with an active call. This is gRPC's minimum. etcd closes
     * connections that ping more often than every 5 s or without an active call ({@code --grpc-keepalive-min-time}).
     */
    private static final long KEEPALIVE_TIME_SECONDS = 10;

    /** How long to wait for the answer to a keepalive ping. gRPC also uses this value for TCP_USER_TIMEOUT. */
    private static final long KEEPALIVE_TIMEOUT_SECONDS = 5;

    /**
     * The HTTP/2 flow control window. It is fixed to save memory: gRPC would grow it to 8 MiB during a snapshot. {@code
     * HeldSnapshot} relies on its size.
     */
    private static final int FLOW_CONTROL_WINDOW_BYTES = 1 << 20;

    private static final long CLOSE_TIMEOUT_SECONDS = 2;

    private final EventLoopGroup eventLoops;
    private final Executor executor;
    private final ClientTls tls;
    private final Credentials credentials;
    private final Supplier<URI> localEndpoint;
    private final Set<EtcdChannel> loginChannels = ConcurrentHashMap.newKeySet();

    // Guarded by this.
    private final Map<URI, GrpcEtcdConnection> connections = new HashMap<>();
    private boolean closed;

    /**
     * Creates the cache without opening any connection.
     *
     * @param eventLoops must use epoll
     * @param executor runs DNS lookups and watch listeners
     * @param tls the TLS configuration for {@code https} endpoints
     * @param localEndpoint returns the configured client URL of the local member
     */
    public GrpcConnections(
            EventLoopGroup eventLoops,
            Executor executor,
            ClientTls tls,
            Credentials credentials,
            Supplier<URI> localEndpoint) {
        this.eventLoops = eventLoops;
        this.executor = executor;
        this.tls = tls;
        this.credentials = credentials;
        this.localEndpoint = localEndpoint;
    }

    @Override
    public EtcdConnection get(URI endpoint) {
        return getOrCreate(endpoint);
    }

    private synchronized GrpcEtcdConnection getOrCreate(URI endpoint) {
        return connections.computeIfAbsent(endpoint, this::createConnection);
    }

    @Override
    public PortState probePort(URI url, Duration timeout) {
        return PortState.probe(url, timeout);
    }

    @Override
    public void checkNewConnection(URI endpoint, int padding, Duration timeout) throws EtcdException {
        EtcdChannel channel = new EtcdChannel(() -> createChannel(endpoint), () -> 0L);
        // Skip the login, because password hashing is expensive for etcd. A permission error also proves connectivity.
        Credentials anonymous = new Credentials(Optional.empty(), Optional::empty, credentials.prefix());
        try {
            new GrpcEtcdConnection(endpoint, channel, anonymous, () -> false, loginChannels).ping(padding, timeout);
        } catch (EtcdException e) {
            if (e.kind() == EtcdException.Kind.UNREACHABLE || e.kind() == EtcdException.Kind.TIMEOUT) {
                throw e;
            }
        } finally {
            channel.close();
        }
    }

    /** {@inheritDoc} It uses the token of the local endpoint, because a login would take etcd a tenth of a second. */
    @Override
    public HeldWrite holdWrite(URI localUrl, Transaction write, Duration timeout) throws EtcdException {
        Metadata headers = canSendPassword(localUrl)
                ? getOrCreate(localEndpoint.get()).rpc().currentHeaders()
                : new Metadata();
        ManagedChannel channel;
        try {
            channel = createChannel(localUrl);
        } catch (IllegalArgumentException e) {
            throw new EtcdException(EtcdException.Kind.UNREACHABLE, localUrl + ": " + e.getMessage(), e);
        }
        return GrpcHeldWrite.begin(
                channel, headers, write.toRequest(), new GrpcErrorMapper(localUrl, credentials), timeout);
    }

    private GrpcEtcdConnection createConnection(URI endpoint) {
        EtcdChannel channel = new EtcdChannel(() -> createChannel(endpoint), tls::generation);
        if (closed) {
            channel.close();
        }
        return new GrpcEtcdConnection(endpoint, channel, credentials, () -> canSendPassword(endpoint), loginChannels);
    }

    /**
     * Returns whether the password may be sent to the endpoint. If the agent uses TLS, the password is not sent to
     * plaintext URLs that members advertise, including loopback URLs, on which any local user can listen. The local
     * endpoint is exempt because root configured it. If the agent does not use TLS, plaintext is the only option.
     */
    private boolean canSendPassword(URI endpoint) {
        return tls.files().isEmpty() || "https".equals(endpoint.getScheme()) || endpoint.equals(localEndpoint.get());
    }

    /**
     * Creates an unconnected channel.
     *
     * @throws IllegalArgumentException if the endpoint is unsupported
     */
    private ManagedChannel createChannel(URI endpoint) {
        if (UrlHost.port(endpoint) < 0) {
            throw new IllegalArgumentException("invalid endpoint: expected https://host:port");
        }
        return switch (String.valueOf(endpoint.getScheme())) {
            case "http" -> builder(endpoint).usePlaintext().build();
            case "https" -> builder(endpoint).sslContext(tls.context()).build();
            default -> throw new IllegalArgumentException("unsupported URL scheme: expected http or https");
        };
    }

    private NettyChannelBuilder builder(URI endpoint) {
        return builderForAddress(endpoint)
                .eventLoopGroup(eventLoops)
                .channelType(EpollSocketChannel.class)
                .executor(executor)
                .offloadExecutor(executor)
                .flowControlWindow(FLOW_CONTROL_WINDOW_BYTES)
                .withOption(ChannelOption.CONNECT_TIMEOUT_MILLIS, CONNECT_TIMEOUT_MILLIS)
                .keepAliveTime(KEEPALIVE_TIME_SECONDS, TimeUnit.SECONDS)
                .keepAliveTimeout(KEEPALIVE_TIMEOUT_SECONDS, TimeUnit.SECONDS)
                .disableRetry()
                .disableServiceConfigLookUp()
                // Bypass any proxy configured in the environment.
                .proxyDetector(target -> null);
    }

    /**
     * Sets the address and the authority for TLS verification. gRPC rejects host names that {@link URI} cannot parse,
     * so such a name is resolved here, once per channel, and the original name is passed as the authority.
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
            // This name never resolves (RFC 6761), so calls fail as they do for any unknown host.
            address = "unknown.invalid";
        }
        return NettyChannelBuilder.forAddress(address, UrlHost.port(endpoint)).overrideAuthority(host);
    }

    /** Cancels all calls and watches, and closes the sockets. */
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
