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
 * A connection, over a Unix socket or TCP, that a timer closes at its deadline.
 *
 * <p>So its user can simply block: while connecting, in a TLS handshake, in a read or a write. The other side cannot
 * prolong that by sending a byte now and then. Only one thread may use a connection. An interrupt of that thread also
 * ends its wait, and any thread may close the connection.
 */
final class Connection implements AutoCloseable {

    /** Longer than any process lives. */
    static final Duration NO_TIMEOUT = Duration.ofDays(36_500);

    private final SocketChannel channel;
    private InputStream in;
    private OutputStream out;

    /** By {@link System#nanoTime}. Such times are compared by their difference, because they may overflow. */
    private long deadline;

    private boolean timedOut;

    /** When the timer looks at the deadline next. */
    private long nextWakeUp;

    private Connection(SocketChannel channel, Duration timeout) {
        this.channel = channel;
        this.in = Channels.newInputStream(channel);
        this.out = Channels.newOutputStream(channel);
        this.deadline = System.nanoTime() + timeout.toNanos();
        this.nextWakeUp = deadline;
    }

    /**
     * Connects.
     *
     * @param timeout for this and for all that follows, until another one is set
     * @throws SocketTimeoutException if there is no connection within it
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
            throw connection.hasTimedOut() ? new SocketTimeoutException("no connection in time") : e;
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

    /** Sets a new deadline, counted from now. This is cheap, because it is done for every read of a stream. */
    synchronized void setTimeout(Duration timeout) {
        deadline = System.nanoTime() + timeout.toNanos();
        if (deadline - nextWakeUp < 0) {
            notifyAll();
        }
    }

    /** Whether the timer closed it at its deadline. */
    synchronized boolean hasTimedOut() {
        return timedOut;
    }

    /** The socket below TLS. */
    Socket socket() {
        return channel.socket();
    }

    /** Reads and writes through TLS from now on. */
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

    /** Closes the connection. A call of another thread on it then throws. */
    @Override
    public synchronized void close() {
        try {
            channel.close();
        } catch (IOException e) {
            // This does not matter: the answer was read, or its failure is already reported.
            return;
        } finally {
            notifyAll();
        }
    }
}
