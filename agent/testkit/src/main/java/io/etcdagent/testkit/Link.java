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
 * A proxy through which one agent reaches one member. It forwards every connection, and can be silenced. Not
 * thread-safe.
 *
 * <p>Two things differ from a real network. If the member does not listen, a connection is not refused, but accepted
 * and then reset. And while the link is silent, the kernel still acknowledges what the agent sends, until its buffers
 * are full. So there is never a TCP time-out: the agent only notices that no answer comes.
 */
public final class Link implements AutoCloseable {

    private interface IoAction {
        void run() throws IOException;
    }

    private final InetSocketAddress member;
    private final ServerSocket listener;
    private final Thread acceptor;
    private final Set<Socket> sockets = ConcurrentHashMap.newKeySet();

    /** Held for reading while something is forwarded. */
    private final StampedLock lock = new StampedLock();

    /** The stamp of the lock that is held for writing; 0 while the link is open. */
    private long silence;

    Link(InetSocketAddress listenAddress, InetSocketAddress member) {
        this.member = member;
        try {
            listener = new ServerSocket();
            listener.bind(listenAddress);
        } catch (IOException e) {
            throw new UncheckedIOException(listenAddress + " cannot be listened on", e);
        }
        acceptor = startThread(this::accept);
    }

    /**
     * Forwards again. What either side sent during the silence arrives late, as it does when a real network has healed.
     * So a very old request may still be carried out.
     */
    public void restore() {
        if (silence != 0) {
            lock.unlockWrite(silence);
            silence = 0;
        }
    }

    /** Keeps all connections and accepts new ones, but forwards nothing any more once this has returned. */
    public void blackhole() {
        if (silence == 0) {
            silence = lock.writeLock();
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
            runWhenForwarding(() -> upstream.connect(member));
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

    /** Forwards what one side sends, and finally its end of stream. */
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
        } catch (IOException e) {
            // It is closed, as it should be.
        }
    }

    /** Resets every connection and refuses new ones. */
    @Override
    public void close() {
        closeQuietly(listener::close);
        // The kernel accepts connections as long as a thread waits for one.
        Uninterruptibles.joinUninterruptibly(acceptor);
        sockets.forEach(Link::reset);
        // Threads that were held by the silence continue, and find their connections closed.
        restore();
    }
}
