package io.etcdagent.daemon;

import io.etcdagent.daemon.api.http.HttpServer;
import io.etcdagent.daemon.config.AgentConfig;
import io.etcdagent.daemon.etcd.client.EtcdConnections;
import io.etcdagent.daemon.etcd.grpc.GrpcConnections;
import io.etcdagent.daemon.etcd.tls.ClientTls;
import io.netty.channel.EventLoopGroup;
import io.netty.channel.MultiThreadIoEventLoopGroup;
import io.netty.channel.epoll.EpollIoHandler;
import io.netty.util.concurrent.DefaultThreadFactory;
import java.net.URI;
import java.util.concurrent.ExecutorService;
import java.util.concurrent.SynchronousQueue;
import java.util.concurrent.ThreadPoolExecutor;
import java.util.concurrent.TimeUnit;
import java.util.function.Supplier;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/** The thread pools shared by the components of the daemon. */
final class ThreadPools implements AutoCloseable {

    private static final Logger log = LoggerFactory.getLogger(ThreadPools.class);
    private static final int MAX_THREADS = 64;
    private static final int WORKER_THREADS = 4;
    private static final int OBSERVER_THREADS = 2;
    private static final int MAX_QUEUED_REQUESTS = 64;

    /** Runs socket I/O and timers. Tasks must not block. */
    final EventLoopGroup eventLoop =
            new MultiThreadIoEventLoopGroup(1, new DefaultThreadFactory("io", true), EpollIoHandler.newFactory());

    /** Runs parallel requests to members. */
    final ExecutorService probeExecutor = newCachedPool("probe");

    /** Handles quick control socket requests from callers with full access, and the metrics port. */
    final ThreadPoolExecutor workerExecutor = HttpServer.newWorkerPool(WORKER_THREADS, MAX_QUEUED_REQUESTS, "worker");

    /** Handles quick control socket requests from read-only callers. */
    final ThreadPoolExecutor observerExecutor =
            HttpServer.newWorkerPool(OBSERVER_THREADS, MAX_QUEUED_REQUESTS, "observer");

    /** Handles slow requests, and writes streaming responses: etcd data and event subscriptions. */
    final ExecutorService streamExecutor = newCachedPool("stream");

    /** Creates a bounded pool without a queue, whose idle threads exit. */
    private static ExecutorService newCachedPool(String name) {
        return new ThreadPoolExecutor(
                0, MAX_THREADS, 10, TimeUnit.SECONDS, new SynchronousQueue<>(), new DefaultThreadFactory(name, true));
    }

    /** Creates the connections to etcd, which run on these threads. */
    EtcdConnections connect(AgentConfig config, ClientTls tls, Supplier<URI> localEndpoint) {
        return new GrpcConnections(eventLoop, probeExecutor, tls, config.credentials(tls), localEndpoint);
    }

    @Override
    public void close() {
        streamExecutor.shutdownNow();
        workerExecutor.shutdownNow();
        observerExecutor.shutdownNow();
        probeExecutor.shutdownNow();
        if (!eventLoop.shutdownGracefully(0, 1, TimeUnit.SECONDS).awaitUninterruptibly(2, TimeUnit.SECONDS)) {
            log.debug("The event loop did not terminate in time");
        }
    }
}
