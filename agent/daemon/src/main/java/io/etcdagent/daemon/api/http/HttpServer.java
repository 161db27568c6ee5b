package io.etcdagent.daemon.api.http;

import io.netty.channel.Channel;
import io.netty.channel.ChannelOutboundInvoker;
import io.netty.channel.group.ChannelGroup;
import io.netty.channel.group.DefaultChannelGroup;
import io.netty.handler.codec.http.DefaultHttpHeadersFactory;
import io.netty.handler.codec.http.HttpDecoderConfig;
import io.netty.handler.codec.http.HttpServerCodec;
import io.netty.handler.flow.FlowControlHandler;
import io.netty.handler.timeout.IdleStateHandler;
import io.netty.handler.timeout.WriteTimeoutHandler;
import io.netty.util.concurrent.DefaultThreadFactory;
import io.netty.util.concurrent.EventExecutor;
import java.time.Duration;
import java.util.HashMap;
import java.util.LinkedHashSet;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.concurrent.ArrayBlockingQueue;
import java.util.concurrent.Executor;
import java.util.concurrent.ThreadPoolExecutor;
import java.util.concurrent.TimeUnit;
import java.util.function.Predicate;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Serves HTTP/1.1 on the connections accepted by a listener. Connections are limited in total and per client. At either
 * limit, the longest-idle connection is evicted, so that clients that hold many idle connections cannot lock out
 * others.
 *
 * <p>Each class of caller has its own server, threads and limits, so that remote clients and observers cannot starve
 * local operators.
 */
public final class HttpServer implements AutoCloseable {

    private static final Logger log = LoggerFactory.getLogger(HttpServer.class);

    private static final int KIB = 1024;
    static final int MAX_REQUEST_LINE_BYTES = 8 * KIB;
    private static final int MAX_HEADER_BYTES = 8 * KIB;
    static final int MAX_BODY_BYTES = 64 * KIB;

    /** The maximum number of outstanding requests per connection. */
    private static final int MAX_PIPELINE_DEPTH = 16;

    /**
     * The maximum number of concurrent streams across all clients. Streams buffer unread data and are never evicted, so
     * this reserves half of the remote connections for regular requests.
     */
    private static final int MAX_STREAMS = 64;

    private static final int WORKER_KEEP_ALIVE_SECONDS = 10;

    /** How many requests of one slow route run at once, for operators and for all other callers. */
    static final int MAX_RUNNING_PER_ROUTE = 4;

    private static final int MAX_OBSERVERS_PER_ROUTE = 2;

    /** Slow reads leave one in this many connections free, because a waiting request is never evicted. */
    private static final int RESERVED_CONNECTIONS_DIVISOR = 16;

    private record QueueKey(Router.Route route, boolean forOperators) {}

    /** Confined to the event loop. */
    private final Map<QueueKey, RouteQueue> routeQueues = new HashMap<>();

    private final Service service;
    private final Limits limits;
    private final LogRateLimiter rejectionLogLimiter;
    private final EventExecutor eventLoop;
    private final ChannelGroup channels;

    /** The open connections, with idle ones ordered by idle time, longest first. Confined to the event loop. */
    private final Set<RequestHandler> connections = new LinkedHashSet<>();

    /**
     * The router and the executors that handle requests.
     *
     * @param operatorPool handles the quick requests of operators. If it is full, requests fail with {@link ProblemType#BUSY}
     * @param observerPool handles those of all other callers, so that they cannot delay operators
     * @param streamPool handles slow requests, writes streamed bodies and subscribes to events. {@link RouteQueue} and
     *     {@link Limits} bound its concurrency
     */
    record Service(Router router, Executor operatorPool, Executor observerPool, Executor streamPool) {

        Executor workerPool(Caller caller) {
            return caller.role() == Role.OPERATE ? operatorPool : observerPool;
        }
    }

    /**
     * The resource limits of a server.
     *
     * @param maxBodies the maximum number of concurrent streamed response bodies. Event streams do not count
     */
    public record Limits(
            int maxConnections,
            int maxConnectionsPerClient,
            int maxStreamsPerClient,

            int maxBodies,
            Timeouts timeouts) {

        /** Returns the limits for local clients, sized for a heap of about 32 MiB. */
        public static Limits local() {
            return new Limits(64, 64, 64, 6, Timeouts.DEFAULT);
        }

        /**
         * Returns the limits for remote clients. Each connection uses about 30 KiB for TLS and up to 64 KiB for a
         * request or response.
         */
        static Limits remote() {
            return new Limits(128, 32, 8, 2, Timeouts.DEFAULT);
        }

        Limits withMaxConnections(int max) {
            return new Limits(max, max, maxStreamsPerClient, maxBodies, timeouts);
        }
    }

    /**
     * The timeouts for client connections.
     *
     * @param idle the maximum time from the end of a response until the next request is fully received, and the
     *     longest pause in an upload
     * @param write the maximum time that a client may go without reading its response
     * @param heartbeat the interval at which an idle stream sends an empty line to detect a disconnected client
     * @param shutdown the grace period for in-flight responses when the server closes
     */
    public record Timeouts(Duration idle, Duration write, Duration heartbeat, Duration shutdown) {

        static final Timeouts DEFAULT = new Timeouts(
                Duration.ofSeconds(60), Duration.ofSeconds(60), Duration.ofSeconds(15), Duration.ofSeconds(2));
    }

    /** Creates a server whose connections all run on {@code eventLoop}. */
    HttpServer(Service service, Limits limits, EventExecutor eventLoop) {
        this.service = service;
        this.limits = limits;
        this.rejectionLogLimiter = new LogRateLimiter(log, 3, 8, System::nanoTime);
        this.eventLoop = eventLoop;
        this.channels = new DefaultChannelGroup(eventLoop);
    }

    /** Creates a bounded pool for route handlers. Idle threads time out. */
    public static ThreadPoolExecutor newWorkerPool(int maxThreads, int queueSize, String name) {
        ThreadPoolExecutor workers = new ThreadPoolExecutor(
                maxThreads,
                maxThreads,
                WORKER_KEEP_ALIVE_SECONDS,
                TimeUnit.SECONDS,
                new ArrayBlockingQueue<>(queueSize),
                new DefaultThreadFactory(name, true));
        workers.allowCoreThreadTimeOut(true);
        return workers;
    }

    Service service() {
        return service;
    }

    /**
     * Starts serving a connection, or closes it if the connection limit is reached. Must be called on the event loop.
     *
     * @return whether the connection was accepted
     */
    boolean serve(Channel channel, Caller caller) {
        if (!ensureCapacity(limits.maxConnectionsPerClient(), handler -> handler.belongsTo(caller))
                || !ensureCapacity(limits.maxConnections(), handler -> true)) {
            logRejection(caller.client(), caller.name(), "connection limit reached");
            close(channel, "connection limit reached");
            return false;
        }
        RequestHandler connection = new RequestHandler(this, channel, caller);
        connections.add(connection);
        channels.add(channel);
        channel.closeFuture().addListener(future -> connections.remove(connection));
        HttpDecoderConfig config = new HttpDecoderConfig()
                .setMaxInitialLineLength(MAX_REQUEST_LINE_BYTES)
                .setMaxHeaderSize(MAX_HEADER_BYTES)
                .setHeadersFactory(new BoundedHeadersFactory(DefaultHttpHeadersFactory.headersFactory()))
                .setTrailersFactory(new BoundedHeadersFactory(DefaultHttpHeadersFactory.trailersFactory()));
        Timeouts timeouts = limits.timeouts();
        channel.pipeline()
                .addLast(new WriteTimeoutHandler(timeouts.write().toNanos(), TimeUnit.NANOSECONDS))
                .addLast(new RequestHandler.ReadSuspender())
                .addLast(new HttpServerCodec(config, MAX_PIPELINE_DEPTH))
                .addLast(new UploadDecoder(caller, timeouts.idle()))
                .addLast(new RequestHandler.BodyAggregator())
                // Placed after the aggregator, so that only complete requests reset the idle timer. This protects
                // against clients that send a request one byte at a time.
                .addLast(new IdleStateHandler(
                        0, timeouts.heartbeat().toNanos(), timeouts.idle().toNanos(), TimeUnit.NANOSECONDS))
                // Delivers one request at a time and queues pipelined requests.
                .addLast(new FlowControlHandler())
                .addLast(connection);
        return true;
    }

    /** Logs a rejected connection, rate limited per client. */
    void logRejection(String client, String name, String reason) {
        if (rejectionLogLimiter.tryAcquire(client)) {
            log.warn("Rejected connection from {}: {}", name, reason);
        }
    }

    /** Returns whether another connection fits within the limit, evicting the longest-idle connection if necessary. */
    private boolean ensureCapacity(int max, Predicate<RequestHandler> filter) {
        if (connections.stream().filter(filter).count() < max) {
            return true;
        }
        Optional<RequestHandler> longestIdle = connections.stream()
                .filter(filter)
                .filter(RequestHandler::isIdle)
                .findFirst();
        longestIdle.ifPresent(connection -> {
            connections.remove(connection);
            connection.close("evicted as the longest-idle connection");
        });
        return longestIdle.isPresent();
    }

    /** Moves the connection to the end of the eviction order. */
    void markIdle(RequestHandler connection) {
        if (connections.remove(connection)) {
            connections.add(connection);
        }
    }

    /** Returns where the caller's requests for a slow route wait. Must be called on the event loop. */
    RouteQueue queueOf(Router.Route route, Caller caller) {
        return routeQueues.computeIfAbsent(
                new QueueKey(route, caller.role() == Role.OPERATE),
                key -> new RouteQueue(
                        service.streamPool(), key.forOperators() ? MAX_RUNNING_PER_ROUTE : MAX_OBSERVERS_PER_ROUTE));
    }

    /** Returns whether one more slow read leaves connections for other requests. Must be called on the event loop. */
    boolean admitsSlowRead(Caller caller) {
        return leavesReserve(limits.maxConnections(), handler -> true)
                && leavesReserve(limits.maxConnectionsPerClient(), handler -> handler.belongsTo(caller));
    }

    private boolean leavesReserve(int max, Predicate<RequestHandler> filter) {
        long slow = connections.stream()
                .filter(filter)
                .filter(RequestHandler::hasSlowRequest)
                .count();
        return slow < max - max / RESERVED_CONNECTIONS_DIVISOR;
    }

    /**
     * Checks that another stream can be started. Must be called on the event loop.
     *
     * @throws ApiException if a stream limit is reached
     */
    void checkStreamLimits(Caller caller, Response stream) throws ApiException {
        checkLimit(
                limits.maxStreamsPerClient(),
                "open streams for " + caller.client(),
                handler -> handler.belongsTo(caller) && handler.isStreaming(response -> true));
        checkLimit(MAX_STREAMS, "open streams", handler -> handler.isStreaming(response -> true));
        if (stream instanceof Response.Body) {
            checkLimit(
                    limits.maxBodies(),
                    "concurrent data reads",
                    handler -> handler.isStreaming(Response.Body.class::isInstance));
        }
    }

    private void checkLimit(int max, String description, Predicate<RequestHandler> filter) throws ApiException {
        if (connections.stream().filter(filter).count() >= max) {
            throw ProblemType.BUSY.toException("Too many " + description + " (limit: "
                    + max
                    + "). Try again later. Lost connections are released within a minute.");
        }
    }

    @SuppressWarnings("FutureReturnValueIgnored") // Fails only if the event loop has already closed the channel.
    static void close(ChannelOutboundInvoker channel, String reason) {
        log.debug("Closing connection: {}", reason);
        channel.close();
    }

    /**
     * Waits for in-flight responses, ends all streams and closes all connections. Must not be called on an event loop.
     */
    @Override
    public void close() {
        // Iterate over a copy, because closing a connection removes it from the set.
        eventLoop.execute(() -> List.copyOf(connections).forEach(RequestHandler::onServerShutdown));
        if (!channels.newCloseFuture()
                .awaitUninterruptibly(limits.timeouts().shutdown().toNanos(), TimeUnit.NANOSECONDS)) {
            channels.close().awaitUninterruptibly();
        }
    }
}
