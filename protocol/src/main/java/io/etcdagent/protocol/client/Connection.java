package io.etcdagent.protocol.client;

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
 * A Unix socket or TCP connection that a timer thread closes at its deadline.
 *
 * <p>The deadline bounds every blocking call, including connect and the TLS handshake, even if the peer sends data
 * slowly. Only one thread may perform I/O. Interrupting that thread aborts a blocked call, and any thread may close the
 * connection.
 */
final class Connection implements AutoCloseable {

    /** A timeout of 100 years, which is effectively infinite. */
    static final Duration NO_TIMEOUT = Duration.ofDays(36_500);

    private final SocketChannel channel;
    private InputStream in;
    private OutputStream out;

    /** A {@link System#nanoTime} value. Compare by subtraction, because it may overflow. */
    private long deadline;

    private boolean timedOut;

    /** The time at which the timer thread next checks the deadline. */
    private long nextWakeUp;

    private Connection(SocketChannel channel, Duration timeout) {
        this.channel = channel;
        this.in = Channels.newInputStream(channel);
        this.out = Channels.newOutputStream(channel);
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
        Connection connection =
                new Connection(local ? SocketChannel.open(StandardProtocolFamily.UNIX) : SocketChannel.open(), timeout);
        Thread timer = new Thread(connection::closeAtDeadline, "agent-connection-timer");
        timer.setDaemon(true);
        timer.start();
        try {
            connection.channel.connect(address);
            return connection;
        } catch (IOException e) {
            connection.close();
            throw connection.hasTimedOut() ? new SocketTimeoutException("connect timed out") : e;
        }
    }

    private synchronized void closeAtDeadline() {
        try {
            while (channel.isOpen() && deadline - System.nanoTime() > 0) {
                nextWakeUp = deadline;
                TimeUnit.NANOSECONDS.timedWait(this, deadline - System.nanoTime());
            }
        } catch (InterruptedException e) {
            Thread.currentThread().interrupt();
        }
        timedOut = channel.isOpen();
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
        return channel.socket();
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
        try {
            channel.close();
        } catch (IOException ignored) {
            // The response has already been read, or its failure has been reported.
        } finally {
            notifyAll();
        }
    }
}
