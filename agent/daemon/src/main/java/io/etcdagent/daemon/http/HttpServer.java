package io.etcdagent.daemon.http;

import io.netty.channel.Channel;
import io.netty.channel.group.ChannelGroup;
import io.netty.channel.group.DefaultChannelGroup;
import io.netty.handler.codec.http.HttpDecoderConfig;
import io.netty.handler.codec.http.HttpServerCodec;
import io.netty.handler.flow.FlowControlHandler;
import io.netty.handler.timeout.IdleStateHandler;
import io.netty.handler.timeout.WriteTimeoutHandler;
import io.netty.util.concurrent.DefaultThreadFactory;
import io.netty.util.concurrent.EventExecutor;
import java.time.Duration;
import java.util.LinkedHashSet;
import java.util.List;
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
 * Serves HTTP/1.1 on the connections that a listener accepts. The number of connections is limited, in all and for each
 * client. If there is no room for a new one, the connection that has been idle the longest is closed. So idle clients
 * keep nobody out, and no client can take all connections.
 *
 * <p>There are several servers, each with its own threads and limits. So clients on other machines, and clients that
 * may only read, cannot use up what the operators on this machine need.
 */
public final class HttpServer implements AutoCloseable {

    private static final Logger log = LoggerFactory.getLogger(HttpServer.class);

    private static final int KIB = 1024;
    private static final int MAX_REQUEST_LINE_BYTES = 8 * KIB;
    private static final int MAX_HEADER_BYTES = 8 * KIB;
    static final int MAX_BODY_BYTES = 64 * KIB;

    /** How many requests of one connection may wait for their answers. */
    private static final int MAX_PIPELINE_DEPTH = 16;

    /**
     * The maximum number of streamed answers to all clients at a time. Each may hold data that its client has not read
     * yet, and none is closed to make room for a new connection. So half of the connections from other machines stay
     * free for requests.
     */
    private static final int MAX_STREAMS = 64;

    private static final int WORKER_KEEP_ALIVE_SECONDS = 10;

    private final Service service;
    private final Limits limits;
    private final LogRateLimiter rejectionLogLimiter;
    private final EventExecutor eventLoop;
    private final ChannelGroup channels;

    /** For the event loop only. The idle ones are in the order in which they became idle, the longest idle first. */
    private final Set<RequestHandler> connections = new LinkedHashSet<>();

    /**
     * What answers the requests.
     *
     * @param operatorPool call the routes for callers who may do everything; a request that they have no room for is
     *     answered with {@link ProblemType#BUSY}
     * @param observerPool call the routes for all other callers, who never keep an operator waiting
     * @param streamPool write streamed bodies, which takes as long as the client takes, and subscribe to events;
     *     {@link Limits} say how many at a time
     */
    record Service(Router router, Executor operatorPool, Executor observerPool, Executor streamPool) {

        Executor workerPool(Caller caller) {
            return caller.role() == Role.OPERATE ? operatorPool : observerPool;
        }
    }

    /**
     * How much clients may use.
     *
     * @param maxConnections open connections
     * @param maxConnectionsPerClient open connections of one client
     * @param maxStreamsPerClient streamed answers to one client at a time
     * @param maxUnboundedBodies streamed bodies to all clients at a time that go on until the client leaves, without events.
     *     There can only be a few, and clients on other machines must leave some for those on this one
     * @param maxBoundedBodies the same for bodies that come to an end
     */
    public record Limits(
            int maxConnections,
            int maxConnectionsPerClient,
            int maxStreamsPerClient,
            int maxUnboundedBodies,
            int maxBoundedBodies,
            Timeouts timeouts) {

        /** For clients on this machine, which all have the same limits: as much as a heap of some 32 MiB allows. */
        public static Limits local() {
            return new Limits(64, 64, 64, 64, 6, Timeouts.DEFAULT);
        }

        /**
         * For clients on other machines: per connection some 30 KiB for TLS, and 64 KiB at most for a request or an
         * answer.
         */
        static Limits remote() {
            return new Limits(128, 32, 8, 1, 2, Timeouts.DEFAULT);
        }

        /** The same with another number of connections. */
        Limits withMaxConnections(int max) {
            return new Limits(max, max, maxStreamsPerClient, maxUnboundedBodies, maxBoundedBodies, timeouts);
        }
    }

    /**
     * Time limits for clients.
     *
     * @param idle from the last answer until the next request has arrived completely
     * @param write how long a client may read nothing of its answer
     * @param heartbeat how often a stream without news sends an empty line, to notice that its client has left
     * @param shutdown how long answers may still take when the server closes
     */
    public record Timeouts(Duration idle, Duration write, Duration heartbeat, Duration shutdown) {

        static final Timeouts DEFAULT = new Timeouts(
                Duration.ofSeconds(60), Duration.ofSeconds(60), Duration.ofSeconds(15), Duration.ofSeconds(2));
    }

    /** @param eventLoop the event loop of all connections */
    HttpServer(Service service, Limits limits, EventExecutor eventLoop) {
        this.service = service;
        this.limits = limits;
        this.rejectionLogLimiter = new LogRateLimiter(log, 3, 8, System::nanoTime);
        this.eventLoop = eventLoop;
        this.channels = new DefaultChannelGroup(eventLoop);
    }

    /**
     * Creates threads that call the routes.
     *
     * @param maxThreads the number of threads; idle ones end
     * @param queueSize how many more requests may wait for a thread
     */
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
     * Starts to serve a connection. If there is no room for it, logs that and closes it. Call this on the event loop.
     *
     * @return whether the connection is served
     */
    boolean serve(Channel channel, Caller caller) {
        if (!ensureCapacity(limits.maxConnectionsPerClient(), handler -> handler.belongsTo(caller))
                || !ensureCapacity(limits.maxConnections(), handler -> true)) {
            logRejection(caller.client(), caller.name(), "all connections are in use");
            close(channel, "there are too many connections");
            return false;
        }
        RequestHandler connection = new RequestHandler(this, channel, caller);
        connections.add(connection);
        channels.add(channel);
        channel.closeFuture().addListener(future -> connections.remove(connection));
        HttpDecoderConfig config = new HttpDecoderConfig()
                .setMaxInitialLineLength(MAX_REQUEST_LINE_BYTES)
                .setMaxHeaderSize(MAX_HEADER_BYTES);
        Timeouts timeouts = limits.timeouts();
        channel.pipeline()
                .addLast(new WriteTimeoutHandler(timeouts.write().toNanos(), TimeUnit.NANOSECONDS))
                .addLast(new HttpServerCodec(config, MAX_PIPELINE_DEPTH))
                .addLast(new RequestHandler.BodyAggregator())
                // Behind the collector, this sees only complete requests. So a client that sends its request byte by
                // byte counts as idle.
                .addLast(new IdleStateHandler(
                        0, timeouts.heartbeat().toNanos(), timeouts.idle().toNanos(), TimeUnit.NANOSECONDS))
                // Passes on one request at a time. The others wait here, and nothing more is read.
                .addLast(new FlowControlHandler())
                .addLast(connection);
        return true;
    }

    /** Logs that somebody is not served, a few times for each client. */
    void logRejection(String client, String name, String reason) {
        if (rejectionLogLimiter.tryAcquire(client)) {
            log.warn("{} is rejected: {}", name, reason);
        }
    }

    /**
     * Whether there is room for another connection. If not, makes room by closing the one that has been idle the
     * longest, if any is idle.
     */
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
            connection.close("it was idle the longest, and another connection needs its place");
        });
        return longestIdle.isPresent();
    }

    /** Notes that the connection is idle from now on. */
    void markIdle(RequestHandler connection) {
        if (connections.remove(connection)) {
            connections.add(connection);
        }
    }

    /**
     * Fails if the limits allow no further streamed answer now. Call this on the event loop.
     *
     * @throws ApiException if too many are being sent
     */
    void checkStreamLimits(Caller caller, Response stream) throws ApiException {
        if (isUnbounded(stream)) {
            checkLimit(
                    limits.maxUnboundedBodies(),
                    "endless answers",
                    handler -> handler.isStreaming(HttpServer::isUnbounded));
        }
        checkLimit(
                limits.maxStreamsPerClient(),
                "streams to " + caller.client(),
                handler -> handler.belongsTo(caller) && handler.isStreaming(response -> true));
        checkLimit(MAX_STREAMS, "streams", handler -> handler.isStreaming(response -> true));
        if (isBounded(stream)) {
            checkLimit(
                    limits.maxBoundedBodies(),
                    "answers of this kind",
                    handler -> handler.isStreaming(HttpServer::isBounded));
        }
    }

    private static boolean isUnbounded(Response stream) {
        return stream instanceof Response.Body body && body.unbounded();
    }

    private static boolean isBounded(Response stream) {
        return stream instanceof Response.Body body && !body.unbounded();
    }

    private void checkLimit(int max, String description, Predicate<RequestHandler> filter) throws ApiException {
        if (connections.stream().filter(filter).count() >= max) {
            throw ProblemType.BUSY.toException(max + " " + description
                    + " are running, which is the limit. Nothing was sent; try again when one has ended. A"
                    + " lost connection is noticed within a minute.");
        }
    }

    @SuppressWarnings("FutureReturnValueIgnored") // It fails if the event loop has ended and closed the channel.
    static void close(Channel channel, String reason) {
        log.debug("a connection is closed: {}", reason);
        channel.close();
    }

    /**
     * Lets running answers finish, ends the streams, and closes every connection. Do not call this on an event loop.
     */
    @Override
    public void close() {
        // A copy, because those that are closed at once are removed.
        eventLoop.execute(() -> List.copyOf(connections).forEach(RequestHandler::onServerShutdown));
        if (!channels.newCloseFuture()
                .awaitUninterruptibly(limits.timeouts().shutdown().toNanos(), TimeUnit.NANOSECONDS)) {
            channels.close().awaitUninterruptibly();
        }
    }
}
