package io.etcdagent.daemon.http;

import io.etcdagent.daemon.api.FakeAgentApi;
import io.etcdagent.daemon.storage.ReadAccess;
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

/** A server on a socket of its own, in a directory whose path is short enough wherever the tests run. */
public final class RunningServer implements AutoCloseable {

    public static final int CONNECTIONS = 3;
    public static final int WORKERS = 2;
    public static final int QUEUE = 2;

    /** Far more than a busy machine needs. */
    private static final Duration AMPLE = Duration.ofSeconds(60);

    public final FakeAgentApi api = new FakeAgentApi();
    public final Path directory;
    public final Path socket;
    public final UnixListener server;
    private final EventLoopGroup loops = new MultiThreadIoEventLoopGroup(1, EpollIoHandler.newFactory());
    private final ThreadPoolExecutor workers =
            new ThreadPoolExecutor(WORKERS, WORKERS, 0, TimeUnit.SECONDS, new ArrayBlockingQueue<>(QUEUE));

    private final ExecutorService inspectors = Executors.newCachedThreadPool();

    private final ThreadPoolExecutor observers =
            new ThreadPoolExecutor(1, 1, 0, TimeUnit.SECONDS, new ArrayBlockingQueue<>(QUEUE));

    private final List<RawClient> clients = new ArrayList<>();

    public RunningServer(HttpServer.Limits limits) throws IOException {
        directory = Files.createTempDirectory("agent");
        socket = directory.resolve("agent.sock");
        server = UnixListener.open(socket, api.routes(), limits, loops, workers, observers, inspectors);
    }

    /** The user that the kernel reports when a test connects. */
    public static int ownUid() throws IOException {
        return ReadAccess.ownUid();
    }

    public static RunningServer usual() throws IOException {
        return new RunningServer(HttpServer.Limits.ofThisMachine());
    }

    /**
     * Limits under which no client times out, with few connections, frequent heartbeats, and so much time for running
     * answers at the close that a test notices who uses it.
     */
    public static HttpServer.Limits patient() {
        return limits(CONNECTIONS, AMPLE, Duration.ofMillis(100));
    }

    /** Like {@link #patient()}, but with constant heartbeats. */
    public static HttpServer.Limits lively() {
        return limits(CONNECTIONS, AMPLE, Duration.ofNanos(100_000));
    }

    /**
     * Like {@link #patient()}, but with time limits so short that a test can wait for them, and still long enough for a
     * client that has just connected on a busy machine.
     */
    public static HttpServer.Limits impatient() {
        return limits(10, Duration.ofSeconds(3), Duration.ofMillis(100));
    }

    private static HttpServer.Limits limits(int connections, Duration time, Duration heartbeat) {
        HttpServer.Limits usual = HttpServer.Limits.ofThisMachine();
        return new HttpServer.Limits(
                connections,
                connections,
                usual.streamsOfOne(),
                usual.endless(),
                usual.bodies(),
                new HttpServer.Times(time, time, heartbeat, Duration.ofSeconds(20)));
    }

    public Curl.Answer curl(String... arguments) throws IOException, InterruptedException {
        return Curl.run(socket, arguments);
    }

    /** Connects a client, which is closed with the server at the latest. */
    public RawClient connect() throws IOException {
        RawClient client = RawClient.connect(socket);
        clients.add(client);
        return client;
    }

    /** Blocks the thread that answers a request until a test releases it. */
    public static void await(CountDownLatch latch) {
        try {
            if (!latch.await(AMPLE.toSeconds(), TimeUnit.SECONDS)) {
                throw new AssertionError("nothing came");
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
        server.close();
        workers.shutdownNow();
        observers.shutdownNow();
        inspectors.shutdownNow();
        awaitWorkers();
        loops.shutdownGracefully(0, 5, TimeUnit.SECONDS).awaitUninterruptibly();
        Files.deleteIfExists(directory);
    }

    private void awaitWorkers() {
        try {
            if (!workers.awaitTermination(AMPLE.toSeconds(), TimeUnit.SECONDS)) {
                throw new IllegalStateException("a worker is stuck");
            }
        } catch (InterruptedException e) {
            Thread.currentThread().interrupt();
            throw new IllegalStateException(e);
        }
    }
}
