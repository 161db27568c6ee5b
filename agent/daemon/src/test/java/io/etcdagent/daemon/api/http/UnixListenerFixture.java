package io.etcdagent.daemon.api.http;

import io.etcdagent.daemon.api.FakeAgentApi;
import io.etcdagent.datadir.files.CurrentUser;
import io.netty.channel.EventLoopGroup;
import io.netty.channel.MultiThreadIoEventLoopGroup;
import io.netty.channel.epoll.EpollIoHandler;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.ArrayBlockingQueue;
import java.util.concurrent.CountDownLatch;
import java.util.concurrent.ExecutorService;
import java.util.concurrent.Executors;
import java.util.concurrent.ThreadPoolExecutor;
import java.util.concurrent.TimeUnit;

/** Runs a {@link UnixListener} in a temporary directory whose path is short enough for a socket. */
public final class UnixListenerFixture implements AutoCloseable {

    public static final int MAX_CONNECTIONS = 3;
    public static final int WORKERS = 2;
    public static final int QUEUE_SIZE = 2;

    /** Long enough not to expire during a test, even on a loaded machine. */
    private static final Duration LONG_TIMEOUT = Duration.ofSeconds(60);

    public final FakeAgentApi api = new FakeAgentApi();
    public final Path directory;
    public final Path socket;
    public final UnixListener listener;
    private final EventLoopGroup eventLoops = new MultiThreadIoEventLoopGroup(1, EpollIoHandler.newFactory());
    private final ThreadPoolExecutor workers =
            new ThreadPoolExecutor(WORKERS, WORKERS, 0, TimeUnit.SECONDS, new ArrayBlockingQueue<>(QUEUE_SIZE));

    private final ExecutorService streamPool = Executors.newCachedThreadPool();

    private final ThreadPoolExecutor observerPool =
            new ThreadPoolExecutor(1, 1, 0, TimeUnit.SECONDS, new ArrayBlockingQueue<>(QUEUE_SIZE));

    private final List<RawClient> clients = new ArrayList<>();

    public UnixListenerFixture(HttpServer.Limits limits) throws IOException {
        directory = Files.createTempDirectory("agent");
        socket = directory.resolve("agent.sock");
        listener = UnixListener.open(socket, api.routes(), limits, eventLoops, workers, observerPool, streamPool);
    }

    /** Returns the UID that the server sees for test clients. */
    public static int currentUid() throws IOException {
        return CurrentUser.effectiveUid();
    }

    public static UnixListenerFixture withDefaults() throws IOException {
        return new UnixListenerFixture(HttpServer.Limits.local());
    }

    /** Returns limits with few connections, frequent heartbeats and timeouts that do not expire during a test. */
    public static HttpServer.Limits longTimeouts() {
        return limits(MAX_CONNECTIONS, LONG_TIMEOUT, Duration.ofMillis(100));
    }

    /** Like {@link #longTimeouts()}, but with near-continuous heartbeats. */
    public static HttpServer.Limits rapidHeartbeats() {
        return limits(MAX_CONNECTIONS, LONG_TIMEOUT, Duration.ofNanos(100_000));
    }

    /** Returns limits whose timeouts are short enough to wait for, but long enough for a loaded machine. */
    public static HttpServer.Limits shortTimeouts() {
        return limits(10, Duration.ofSeconds(3), Duration.ofMillis(100));
    }

    /** Returns limits under which code that waits for a timeout, a heartbeat or the shutdown grace period hangs. */
    static HttpServer.Limits noTimers() {
        // Longer than any wait of a test, but a failed test must still be able to close the listener.
        Duration never = LONG_TIMEOUT.multipliedBy(4);
        return limits(MAX_CONNECTIONS, new HttpServer.Timeouts(never, never, never, never));
    }

    private static HttpServer.Limits limits(int connections, Duration timeout, Duration heartbeat) {
        return limits(connections, new HttpServer.Timeouts(timeout, timeout, heartbeat, Duration.ofSeconds(20)));
    }

    private static HttpServer.Limits limits(int connections, HttpServer.Timeouts timeouts) {
        HttpServer.Limits defaults = HttpServer.Limits.local();
        return new HttpServer.Limits(
                connections, connections, defaults.maxStreamsPerClient(), defaults.maxBodies(), timeouts);
    }

    public Curl.Result curl(String... arguments) throws IOException, InterruptedException {
        return Curl.run(socket, arguments);
    }

    /** Connects a client, which is closed with this fixture. */
    public RawClient connect() throws IOException {
        RawClient client = RawClient.connect(socket);
        clients.add(client);
        return client;
    }

    /** Blocks a worker thread until the test releases the latch. */
    public static void await(CountDownLatch latch) {
        try {
            if (!latch.await(LONG_TIMEOUT.toSeconds(), TimeUnit.SECONDS)) {
                throw new AssertionError("latch was not released in time");
            }
        } catch (InterruptedException e) {
            throw new AssertionError(e);
        }
    }

    @Override
    public void close() throws IOException {
        for (RawClient client : clients) {
            client.close();
        }
        listener.close();
        workers.shutdownNow();
        observerPool.shutdownNow();
        streamPool.shutdownNow();
        awaitWorkers();
        eventLoops.shutdownGracefully(0, 5, TimeUnit.SECONDS).awaitUninterruptibly();
        Files.deleteIfExists(directory);
    }

    private void awaitWorkers() {
        try {
            if (!workers.awaitTermination(LONG_TIMEOUT.toSeconds(), TimeUnit.SECONDS)) {
                throw new IllegalStateException("workers did not terminate");
            }
        } catch (InterruptedException e) {
            Thread.currentThread().interrupt();
            throw new IllegalStateException(e);
        }
    }
}
