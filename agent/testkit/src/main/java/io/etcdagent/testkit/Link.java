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

    private interface Work {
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

    Link(InetSocketAddress here, InetSocketAddress member) {
        this.member = member;
        try {
            listener = new ServerSocket();
            listener.bind(here);
        } catch (IOException e) {
            throw new UncheckedIOException(here + " cannot be listened on", e);
        }
        acceptor = start(this::accept);
    }

    /**
     * Forwards again. What either side sent during the silence arrives late, as it does when a real network has healed.
     * So a very old request may still be carried out.
     */
    public void open() {
        if (silence != 0) {
            lock.unlockWrite(silence);
            silence = 0;
        }
    }

    /** Keeps all connections and accepts new ones, but forwards nothing any more once this has returned. */
    public void silence() {
        if (silence == 0) {
            silence = lock.writeLock();
        }
    }

    private static Thread start(Runnable work) {
        Thread thread = new Thread(work, "link");
        thread.setDaemon(true);
        thread.start();
        return thread;
    }

    private void accept() {
        while (true) {
            try {
                Socket agent = listener.accept();
                sockets.add(agent);
                start(() -> connect(agent));
            } catch (IOException e) {
                return;
            }
        }
    }

    private void connect(Socket agent) {
        Socket there = new Socket();
        sockets.add(there);
        try {
            whenOpen(() -> there.connect(member));
            Thread back = start(() -> forward(there, agent));
            forward(agent, there);
            Uninterruptibles.joinUninterruptibly(back);
            close(agent::close);
            close(there::close);
        } catch (IOException e) {
            reset(agent);
            reset(there);
        }
        sockets.remove(agent);
        sockets.remove(there);
    }

    /** Forwards what one side sends, and finally its end of stream. */
    private void forward(Socket from, Socket to) {
        byte[] bytes = new byte[64 * 1024];
        try {
            for (int count = from.getInputStream().read(bytes); count >= 0; ) {
                int read = count;
                whenOpen(() -> to.getOutputStream().write(bytes, 0, read));
                count = from.getInputStream().read(bytes);
            }
            whenOpen(to::shutdownOutput);
        } catch (IOException e) {
            reset(from);
            reset(to);
        }
    }

    private void whenOpen(Work work) throws IOException {
        long reading = lock.readLock();
        try {
            work.run();
        } finally {
            lock.unlockRead(reading);
        }
    }

    private static void reset(Socket socket) {
        close(() -> {
            if (!socket.isClosed()) {
                // Closing with a linger time of 0 sends a reset (socket(7)).
                socket.setSoLinger(true, 0);
                socket.close();
            }
        });
    }

    private static void close(Work work) {
        try {
            work.run();
        } catch (IOException e) {
            // It is closed, as it should be.
        }
    }

    /** Resets every connection and refuses new ones. */
    @Override
    public void close() {
        close(listener::close);
        // The kernel accepts connections as long as a thread waits for one.
        Uninterruptibles.joinUninterruptibly(acceptor);
        sockets.forEach(Link::reset);
        // Threads that were held by the silence continue, and find their connections closed.
        open();
    }
}
