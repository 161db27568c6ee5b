package io.etcdagent.daemon.api.http;

import java.io.Closeable;
import java.io.IOException;
import java.net.SocketException;
import java.net.UnixDomainSocketAddress;
import java.nio.ByteBuffer;
import java.nio.channels.SelectionKey;
import java.nio.channels.Selector;
import java.nio.channels.SocketChannel;
import java.nio.charset.StandardCharsets;
import java.nio.file.Path;
import java.time.Duration;

/** A Unix socket client that sends raw bytes. All blocking calls have a timeout. */
public final class RawClient implements Closeable {

    private static final Duration TIMEOUT = Duration.ofSeconds(60);

    private final SocketChannel channel;
    private final Selector selector;
    private final StringBuilder received = new StringBuilder();

    private RawClient(SocketChannel channel, Selector selector) {
        this.channel = channel;
        this.selector = selector;
    }

    static RawClient connect(Path socket) throws IOException {
        SocketChannel channel = SocketChannel.open(UnixDomainSocketAddress.of(socket));
        channel.configureBlocking(false);
        Selector selector = Selector.open();
        channel.register(selector, SelectionKey.OP_READ);
        return new RawClient(channel, selector);
    }

    public static String get(String path) {
        return "GET " + path + " HTTP/1.1\r\nHost: localhost\r\n\r\n";
    }

    public RawClient send(String bytes) throws IOException {
        ByteBuffer buffer = ByteBuffer.wrap(bytes.getBytes(StandardCharsets.ISO_8859_1));
        long deadline = System.nanoTime() + TIMEOUT.toNanos();
        while (buffer.hasRemaining()) {
            channel.write(buffer);
            if (System.nanoTime() - deadline > 0) {
                throw new IOException("write timed out");
            }
        }
        return this;
    }

    /** Sends until a write blocks for half a second or {@code maxBytes} is reached, and returns the byte count. */
    public long sendUntilBlocked(String chunk, long maxBytes) throws IOException {
        byte[] bytes = chunk.getBytes(StandardCharsets.ISO_8859_1);
        long sent = 0;
        try (Selector writable = Selector.open()) {
            channel.register(writable, SelectionKey.OP_WRITE);
            while (sent < maxBytes && writable.select(500) > 0) {
                writable.selectedKeys().clear();
                sent += channel.write(ByteBuffer.wrap(bytes));
            }
        }
        return sent;
    }

    /** Writes until a write fails or the timeout expires, and returns whether the server closed the connection. */
    public boolean writeUntilDisconnected() throws IOException {
        long deadline = System.nanoTime() + TIMEOUT.toNanos();
        try (Selector sleeper = Selector.open()) {
            while (System.nanoTime() - deadline < 0) {
                sleeper.select(20);
                channel.write(ByteBuffer.wrap(new byte[] {'x'}));
            }
            return false;
        } catch (IOException e) {
            return true;
        }
    }

    /** Reads until the text arrives, and returns everything received so far. */
    public String readUntil(String text) throws IOException {
        while (received.indexOf(text) < 0) {
            if (!readSome()) {
                throw new IOException("connection closed while waiting for \"" + text + "\", received: " + received);
            }
        }
        return received.toString();
    }

    /** Reads until the server closes the connection, and returns everything received. */
    public String readToEnd() throws IOException {
        boolean open = true;
        while (open) {
            open = readSome();
        }
        return received.toString();
    }

    private boolean readSome() throws IOException {
        if (selector.select(TIMEOUT.toMillis()) == 0) {
            throw new IOException("read timed out, received: " + received);
        }
        selector.selectedKeys().clear();
        ByteBuffer buffer = ByteBuffer.allocate(64 * 1024);
        try {
            if (channel.read(buffer) < 0) {
                return false;
            }
        } catch (SocketException e) {
            // Closing a connection with unread data causes a reset.
            return false;
        }
        received.append(StandardCharsets.ISO_8859_1.decode(buffer.flip()));
        return true;
    }

    @Override
    public void close() throws IOException {
        selector.close();
        channel.close();
    }
}
