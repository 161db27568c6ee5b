package io.etcdagent.testkit;

import com.google.common.util.concurrent.Uninterruptibles;
import java.io.IOException;
import java.io.UncheckedIOException;
import java.net.InetSocketAddress;
import java.net.ServerSocket;
import java.net.Socket;
import java.util.Set;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.locks.StampedLock;

/**
 * A TCP proxy from one agent to one member that can simulate a network partition. Not thread-safe.
 *
 * <p>It differs from a real network in two ways. If the member is down, connections are accepted and then reset instead
 * of refused. During a partition, the kernel still acknowledges data until its buffers fill up, so the agent receives
 * no responses but never gets a TCP timeout.
 */
public final class Link implements AutoCloseable {

    private interface IoAction {
        void run() throws IOException;
    }

    private final InetSocketAddress memberAddress;
    private final ServerSocket listener;
    private final Thread acceptor;
    private final Set<Socket> sockets = ConcurrentHashMap.newKeySet();

    /** Forwarding holds the read lock; a partition holds the write lock. */
    private final StampedLock lock = new StampedLock();

    /** The stamp of the write lock during a partition, otherwise 0. */
    private long writeStamp;

    Link(InetSocketAddress listenAddress, InetSocketAddress memberAddress) {
        this.memberAddress = memberAddress;
        try {
            listener = new ServerSocket();
            listener.bind(listenAddress);
        } catch (IOException e) {
            throw new UncheckedIOException("cannot listen on " + listenAddress, e);
        }
        acceptor = startThread(this::accept);
    }

    /**
     * Ends the partition. As on a real network, data sent in the meantime is delivered late, so old requests may still
     * be applied.
     */
    public void restore() {
        if (writeStamp != 0) {
            lock.unlockWrite(writeStamp);
            writeStamp = 0;
        }
    }

    /** Starts a partition: connections stay open and new ones are accepted, but nothing is forwarded. */
    public void blackhole() {
        if (writeStamp == 0) {
            writeStamp = lock.writeLock();
        }
    }

    private static Thread startThread(Runnable action) {
        Thread thread = new Thread(action, "link");
        thread.setDaemon(true);
        thread.start();
        return thread;
    }

    private void accept() {
        while (true) {
            try {
                Socket agent = listener.accept();
                sockets.add(agent);
                startThread(() -> connect(agent));
            } catch (IOException e) {
                return;
            }
        }
    }

    private void connect(Socket agent) {
        Socket upstream = new Socket();
        sockets.add(upstream);
        try {
            runWhenForwarding(() -> upstream.connect(memberAddress));
            Thread reverseThread = startThread(() -> forward(upstream, agent));
            forward(agent, upstream);
            Uninterruptibles.joinUninterruptibly(reverseThread);
            closeQuietly(agent::close);
            closeQuietly(upstream::close);
        } catch (IOException e) {
            reset(agent);
            reset(upstream);
        }
        sockets.remove(agent);
        sockets.remove(upstream);
    }

    /** Forwards one direction of a connection, including the end of stream. */
    private void forward(Socket from, Socket to) {
        byte[] bytes = new byte[64 * 1024];
        try {
            for (int count = from.getInputStream().read(bytes); count >= 0; ) {
                int length = count;
                runWhenForwarding(() -> to.getOutputStream().write(bytes, 0, length));
                count = from.getInputStream().read(bytes);
            }
            runWhenForwarding(to::shutdownOutput);
        } catch (IOException e) {
            reset(from);
            reset(to);
        }
    }

    private void runWhenForwarding(IoAction action) throws IOException {
        long readStamp = lock.readLock();
        try {
            action.run();
        } finally {
            lock.unlockRead(readStamp);
        }
    }

    private static void reset(Socket socket) {
        closeQuietly(() -> {
            if (!socket.isClosed()) {
                // Closing with a linger time of 0 sends a reset (socket(7)).
                socket.setSoLinger(true, 0);
                socket.close();
            }
        });
    }

    private static void closeQuietly(IoAction action) {
        try {
            action.run();
        } catch (IOException ignored) {
            // Already closed.
        }
    }

    /** Resets every connection and refuses new ones. */
    @Override
    public void close() {
        closeQuietly(listener::close);
        // The socket keeps accepting connections while a thread is blocked in accept().
        Uninterruptibles.joinUninterruptibly(acceptor);
        sockets.forEach(Link::reset);
        // Unblock the forwarding threads, which then find their sockets closed.
        restore();
    }
}
