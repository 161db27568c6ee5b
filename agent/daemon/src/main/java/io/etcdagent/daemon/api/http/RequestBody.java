package io.etcdagent.daemon.api.http;

import io.netty.buffer.ByteBufUtil;
import io.netty.channel.Channel;
import io.netty.channel.ChannelFutureListener;
import io.netty.handler.codec.http.DefaultFullHttpResponse;
import io.netty.handler.codec.http.HttpContent;
import io.netty.handler.codec.http.HttpResponseStatus;
import io.netty.handler.codec.http.HttpVersion;
import io.netty.handler.codec.http.LastHttpContent;
import java.io.EOFException;
import java.io.IOException;
import java.io.InputStream;
import java.io.InterruptedIOException;
import java.net.SocketTimeoutException;
import java.nio.ByteBuffer;
import java.time.Duration;
import java.util.concurrent.BlockingQueue;
import java.util.concurrent.LinkedBlockingQueue;
import java.util.concurrent.TimeUnit;

/**
 * A request body that one thread reads while it arrives. The event loop reads from the socket only as fast as that
 * thread, so the memory does not depend on the length.
 */
public final class RequestBody extends InputStream {

    /** The number of waiting chunks, of up to 8 KiB each, at which the event loop stops reading. */
    private static final int MAX_CHUNKS = 32;

    /** Follows the last chunk, whether or not the body is complete. */
    private static final ByteBuffer END = ByteBuffer.allocate(0);

    private final Channel channel;
    private final long length;
    private final Duration idleTimeout;
    private final BlockingQueue<ByteBuffer> chunks = new LinkedBlockingQueue<>();

    // Confined to the reading thread.
    private boolean clientAwaitsContinue;
    private ByteBuffer current = ByteBuffer.allocate(0);
    private long remainingBytes;

    RequestBody(Channel channel, long length, boolean clientAwaitsContinue, Duration idleTimeout) {
        this.channel = channel;
        this.length = length;
        this.remainingBytes = length;
        this.clientAwaitsContinue = clientAwaitsContinue;
        this.idleTimeout = idleTimeout;
    }

    /** Returns the Content-Length. */
    public long length() {
        return length;
    }

    // ---- called on the event loop ----

    void add(HttpContent content) {
        if (content.content().isReadable()) {
            chunks.add(ByteBuffer.wrap(ByteBufUtil.getBytes(content.content())));
        }
        if (content instanceof LastHttpContent) {
            // Reading goes on, so that the end of the connection is noticed at once.
            channel.config().setAutoRead(true);
        } else if (chunks.size() >= MAX_CHUNKS) {
            channel.config().setAutoRead(false);
        }
    }

    void onDisconnect() {
        chunks.add(END);
    }

    // ---- called by the reading thread ----

    @Override
    public int read() throws IOException {
        byte[] single = new byte[1];
        return read(single, 0, 1) < 0 ? -1 : Byte.toUnsignedInt(single[0]);
    }

    @Override
    public int read(byte[] target, int offset, int maxBytes) throws IOException {
        if (maxBytes == 0) {
            return 0;
        }
        if (remainingBytes == 0) {
            return -1;
        }
        if (!current.hasRemaining()) {
            current = takeChunk();
        }
        int count = Math.min(maxBytes, current.remaining());
        current.get(target, offset, count);
        remainingBytes -= count;
        return count;
    }

    private ByteBuffer takeChunk() throws IOException {
        if (clientAwaitsContinue) {
            clientAwaitsContinue = false;
            channel.writeAndFlush(new DefaultFullHttpResponse(HttpVersion.HTTP_1_1, HttpResponseStatus.CONTINUE))
                    .addListener(ChannelFutureListener.CLOSE_ON_FAILURE);
        }
        if (chunks.isEmpty() && channel.isActive()) {
            // As a task, this cannot be undone by a suspension that the event loop has already decided on.
            channel.eventLoop().execute(() -> channel.config().setAutoRead(true));
        }
        try {
            ByteBuffer chunk = chunks.poll(idleTimeout.toNanos(), TimeUnit.NANOSECONDS);
            if (chunk == null) {
                throw new SocketTimeoutException("the client has stopped sending");
            }
            if (!chunk.hasRemaining()) {
                throw new EOFException("the client has disconnected");
            }
            return chunk;
        } catch (InterruptedException e) {
            Thread.currentThread().interrupt();
            throw new InterruptedIOException("the agent is shutting down");
        }
    }
}
