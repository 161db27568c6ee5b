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
final class Threads implements AutoCloseable {

    private static final Logger log = LoggerFactory.getLogger(Threads.class);
    private static final int MOST_AT_A_TIME = 64;
    private static final int WORKERS = 4;
    private static final int OBSERVERS = 2;
    private static final int WAITING_REQUESTS = 64;

    /** For sockets and timers. Nothing here may block. */
    final EventLoopGroup eventLoop =
            new MultiThreadIoEventLoopGroup(1, new DefaultThreadFactory("io", true), EpollIoHandler.newFactory());

    /** The kind of TCP socket that goes with the event loop. */
    final Class<? extends Channel> socketType = EpollSocketChannel.class;

    /** For calls to all members in parallel. */
    final ExecutorService askers = poolWithoutQueue("ask");

    /** For requests on the control socket from callers who may do everything, and for the metrics port. */
    final ThreadPoolExecutor workers = HttpServer.newWorkerPool(WORKERS, WAITING_REQUESTS, "worker");

    /** For requests on the control socket from callers with read-only access. */
    final ThreadPoolExecutor observers = HttpServer.newWorkerPool(OBSERVERS, WAITING_REQUESTS, "observer");

    /** For reading etcd's data, and for subscribing to events. */
    final ExecutorService inspectors = poolWithoutQueue("inspect");

    /** A pool without a queue; idle threads end. */
    private static ExecutorService poolWithoutQueue(String name) {
        return new ThreadPoolExecutor(
                0,
                MOST_AT_A_TIME,
                10,
                TimeUnit.SECONDS,
                new SynchronousQueue<>(),
                new DefaultThreadFactory(name, true));
    }

    @Override
    public void close() {
        inspectors.shutdownNow();
        workers.shutdownNow();
        observers.shutdownNow();
        askers.shutdownNow();
        if (!eventLoop.shutdownGracefully(0, 1, TimeUnit.SECONDS).awaitUninterruptibly(2, TimeUnit.SECONDS)) {
            log.debug("the event loop is left behind");
        }
    }
}
