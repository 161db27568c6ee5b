package io.etcdagent.protocol.client;

import java.io.Closeable;
import java.io.IOException;
import java.io.InputStream;
import java.io.OutputStream;
import java.net.Socket;
import java.net.SocketAddress;
import java.net.SocketTimeoutException;
import java.net.StandardProtocolFamily;
import java.net.UnixDomainSocketAddress;
import java.nio.channels.Channels;
import java.nio.channels.SocketChannel;
import java.time.Duration;
import java.util.concurrent.TimeUnit;

/**
 * A socket, or the pipes of a process, that a timer thread closes at its deadline.
 *
 * <p>The deadline bounds every blocking call, including connect and the TLS handshake, even if the peer sends data
 * slowly. Only one thread may perform I/O. Interrupting that thread aborts a blocked call on a socket, and any thread may close the
 * connection.
 */
final class Connection implements AutoCloseable {

    /** A timeout of 100 years, which is effectively infinite. */
    static final Duration NO_TIMEOUT = Duration.ofDays(36_500);

    private final Closeable resource;
    private InputStream in;
    private OutputStream out;

    /** The {@link System#nanoTime} at which the connection is closed. Compare by subtraction, as it may overflow. */
    private long deadline;

    private boolean timedOut;
    private boolean closed;

    /** The time at which the timer thread next checks the deadline. */
    private long nextWakeUp;

    private Connection(Closeable resource, InputStream in, OutputStream out, Duration timeout) {
        this.resource = resource;
        this.in = in;
        this.out = out;
        this.deadline = System.nanoTime() + timeout.toNanos();
        this.nextWakeUp = deadline;
    }

    /**
     * Opens a connection.
     *
     * @param timeout the timeout for connecting and all subsequent I/O, until {@link #setTimeout} is called
     * @throws SocketTimeoutException if connecting times out
     */
    static Connection open(SocketAddress address, Duration timeout) throws IOException {
        boolean local = address instanceof UnixDomainSocketAddress;
        SocketChannel channel = local ? SocketChannel.open(StandardProtocolFamily.UNIX) : SocketChannel.open();
        Connection connection =
                of(channel, Channels.newInputStream(channel), Channels.newOutputStream(channel), timeout);
        try {
            channel.connect(address);
            return connection;
        } catch (IOException e) {
            connection.close();
            throw connection.hasTimedOut() ? new SocketTimeoutException("connect timed out") : e;
        }
    }

    /** Starts the deadline of a pair of streams. Closing the resource must end any call that is blocked on them. */
    static Connection of(Closeable resource, InputStream in, OutputStream out, Duration timeout) {
        Connection connection = new Connection(resource, in, out, timeout);
        Thread timer = new Thread(connection::closeAtDeadline, "agent-connection-timer");
        timer.setDaemon(true);
        timer.start();
        return connection;
    }

    private synchronized void closeAtDeadline() {
        try {
            while (!closed && deadline - System.nanoTime() > 0) {
                nextWakeUp = deadline;
                TimeUnit.NANOSECONDS.timedWait(this, deadline - System.nanoTime());
            }
        } catch (InterruptedException e) {
            Thread.currentThread().interrupt();
        }
        timedOut = !closed;
        close();
    }

    /** Restarts the timeout. This is called for every stream read, so it wakes the timer only if necessary. */
    synchronized void setTimeout(Duration timeout) {
        deadline = System.nanoTime() + timeout.toNanos();
        if (deadline - nextWakeUp < 0) {
            notifyAll();
        }
    }

    /** Returns whether the timer closed the connection. */
    synchronized boolean hasTimedOut() {
        return timedOut;
    }

    /** Returns the underlying plain socket. */
    Socket socket() {
        return ((SocketChannel) resource).socket();
    }

    /** Routes all further I/O through the given TLS socket. */
    void upgradeToTls(Socket tls) throws IOException {
        in = tls.getInputStream();
        out = tls.getOutputStream();
    }

    OutputStream out() {
        return out;
    }

    InputStream in() {
        return in;
    }

    /** Closes the connection, which aborts any blocked call. */
    @Override
    public synchronized void close() {
        closed = true;
        try {
            resource.close();
        } catch (IOException ignored) {
            // The response has already been read, or its failure has been reported.
        } finally {
            notifyAll();
        }
    }
}
