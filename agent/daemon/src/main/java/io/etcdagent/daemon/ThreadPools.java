package io.etcdagent.daemon;

import io.etcdagent.daemon.http.HttpServer;
import io.netty.channel.Channel;
import io.netty.channel.EventLoopGroup;
import io.netty.channel.MultiThreadIoEventLoopGroup;
import io.netty.channel.epoll.EpollIoHandler;
import io.netty.channel.epoll.EpollSocketChannel;
import io.netty.util.concurrent.DefaultThreadFactory;
import java.util.concurrent.ExecutorService;
import java.util.concurrent.SynchronousQueue;
import java.util.concurrent.ThreadPoolExecutor;
import java.util.concurrent.TimeUnit;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/** The threads that several parts of the daemon share. */
final class ThreadPools implements AutoCloseable {

    private static final Logger log = LoggerFactory.getLogger(ThreadPools.class);
    private static final int MAX_THREADS = 64;
    private static final int WORKER_THREADS = 4;
    private static final int OBSERVER_THREADS = 2;
    private static final int MAX_QUEUED_REQUESTS = 64;

    /** For sockets and timers. Nothing here may block. */
    final EventLoopGroup eventLoop =
            new MultiThreadIoEventLoopGroup(1, new DefaultThreadFactory("io", true), EpollIoHandler.newFactory());

    /** The kind of TCP socket that goes with the event loop. */
    final Class<? extends Channel> socketType = EpollSocketChannel.class;

    /** For calls to all members in parallel. */
    final ExecutorService probeExecutor = newCachedPool("ask");

    /** For requests on the control socket from callers who may do everything, and for the metrics port. */
    final ThreadPoolExecutor workerExecutor = HttpServer.newWorkerPool(WORKER_THREADS, MAX_QUEUED_REQUESTS, "worker");

    /** For requests on the control socket from callers with read-only access. */
    final ThreadPoolExecutor observerExecutor =
            HttpServer.newWorkerPool(OBSERVER_THREADS, MAX_QUEUED_REQUESTS, "observer");

    /** For reading etcd's data, and for subscribing to events. */
    final ExecutorService streamExecutor = newCachedPool("inspect");

    /** A pool without a queue; idle threads end. */
    private static ExecutorService newCachedPool(String name) {
        return new ThreadPoolExecutor(
                0, MAX_THREADS, 10, TimeUnit.SECONDS, new SynchronousQueue<>(), new DefaultThreadFactory(name, true));
    }

    @Override
    public void close() {
        streamExecutor.shutdownNow();
        workerExecutor.shutdownNow();
        observerExecutor.shutdownNow();
        probeExecutor.shutdownNow();
        if (!eventLoop.shutdownGracefully(0, 1, TimeUnit.SECONDS).awaitUninterruptibly(2, TimeUnit.SECONDS)) {
            log.debug("the event loop is left behind");
        }
    }
}
