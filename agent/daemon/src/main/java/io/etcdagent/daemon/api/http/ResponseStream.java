package io.etcdagent.daemon.api.http;

import io.etcdagent.daemon.inspect.ClientDisconnectedException;
import io.etcdagent.daemon.inspect.Output;
import io.etcdagent.protocol.InspectLine;
import io.etcdagent.protocol.Problem;
import io.etcdagent.protocol.Routes;
import io.etcdagent.protocol.json.Messages;
import io.netty.buffer.ByteBuf;
import io.netty.buffer.Unpooled;
import io.netty.channel.Channel;
import io.netty.channel.ChannelFuture;
import io.netty.channel.ChannelFutureListener;
import io.netty.handler.codec.http.DefaultHttpContent;
import io.netty.util.concurrent.Future;
import java.util.HashMap;
import java.util.Map;
import java.util.concurrent.Semaphore;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Streams a response while it is being produced. A body writer is subject to backpressure: it produces one chunk while
 * the previous one is being sent. An event source cannot be slowed down, so slow clients are disconnected.
 *
 * <p>Writers and event sources run on other threads. The event loop sends their output in order and decides how the
 * response ends. This class takes no locks, so an event source may hold its own lock while publishing and acquire the
 * same lock when unsubscribing.
 */
final class ResponseStream implements Runnable, Output, Response.Subscriber<Record> {

    private static final Logger log = LoggerFactory.getLogger(ResponseStream.class);

    static final long UNKNOWN_LENGTH = -1;

    private static final String CLIENT_DISCONNECTED = "the client disconnected or stopped reading";
    private static final byte NEWLINE = '\n';

    /** The maximum size of the events buffered for a slow client. */
    private static final int MAX_PENDING_BYTES = 64 * 1024;

    private final RequestHandler connection;
    private final Channel channel;
    private final Router router;
    private final Request request;
    private final Response response;
    private final boolean jsonLines;

    /** Allows one chunk in flight. Released when the chunk has been written or the client disconnects. */
    private final Semaphore writePermit = new Semaphore(1);

    // Confined to the writer thread, except that the event loop reads the length and the headers with the first chunk.
    private final Map<String, String> headers = new HashMap<>();
    private long length = UNKNOWN_LENGTH;
    private long bytesWritten;

    /** Whether the response has completed or the client has disconnected. */
    private volatile boolean closed;

    private volatile Runnable disconnectCallback = () -> {};

    // Confined to the event loop.
    private boolean headersSent;
    private boolean atLineStart = true;
    private long pendingBytes;

    /** The limit for {@link #pendingBytes}. Initially unlimited, because all past events are replayed at once. */
    private long pendingBytesLimit = Long.MAX_VALUE;

    ResponseStream(RequestHandler connection, Channel channel, Router router, Request request, Response response) {
        this.connection = connection;
        this.channel = channel;
        this.router = router;
        this.request = request;
        this.response = response;
        this.jsonLines = response.mediaType().equals(Routes.JSON_LINES);
    }

    Response response() {
        return response;
    }

    /** Writes the body or subscribes to the events. May block until the client has read the body. */
    @Override
    public void run() {
        try {
            if (response instanceof Response.Events<?> events) {
                subscribe(events);
            } else if (response instanceof Response.Body body) {
                body.writer().write(this);
                complete();
            }
        } catch (ClientDisconnectedException e) {
            abort(e.getMessage());
        } catch (ApiException | RuntimeException e) {
            if (closed) {
                // The writer failed only because the client disconnected.
                abort(CLIENT_DISCONNECTED);
            } else {
                Problem problem = router.toProblem(request, e);
                connection.runOnEventLoop(() -> fail(problem));
            }
        }
    }

    private void abort(@Nullable String reason) {
        log.debug(
                "Aborted response to {} for {}: {}",
                request.target(),
                request.caller().name(),
                reason);
        connection.close("incomplete response");
    }

    // --- Body output, called by the writer thread

    @Override
    public void setContentLength(long bytes) {
        length = bytes;
    }

    @Override
    public void setHeader(String name, String value) {
        headers.put(name, value);
    }

    @Override
    public void write(byte[] bytes, int offset, int count) throws ClientDisconnectedException {
        if (count == 0) {
            return;
        }
        try {
            writePermit.acquire();
        } catch (InterruptedException e) {
            Thread.currentThread().interrupt();
            throw new ClientDisconnectedException("the agent is shutting down");
        }
        if (closed) {
            writePermit.release();
            throw new ClientDisconnectedException(CLIENT_DISCONNECTED);
        }
        // Use a direct buffer to keep the chunk off the small heap.
        ByteBuf chunk = channel.alloc().directBuffer(count).writeBytes(bytes, offset, count);
        bytesWritten += count;
        connection.runOnEventLoop(() -> send(chunk).addListener(this::onChunkWritten));
    }

    @Override
    public boolean isWritable() {
        return writePermit.availablePermits() > 0;
    }

    private void onChunkWritten(Future<?> future) {
        if (future.isSuccess()) {
            writePermit.release();
        } else {
            markClosed();
        }
    }

    /**
     * Ends the body. On a length mismatch, the connection is closed, which is the only way to signal the error to the
     * client.
     */
    private void complete() throws ClientDisconnectedException {
        if (length != UNKNOWN_LENGTH && bytesWritten != length) {
            throw new ClientDisconnectedException("wrote " + bytesWritten + " bytes, but Content-Length is " + length);
        }
        connection.runOnEventLoop(this::finish);
    }

    @Override
    public void onDisconnect(Runnable callback) {
        disconnectCallback = callback;
        if (closed) {
            callback.run();
        }
    }

    // --- Event output, called by any thread

    private void subscribe(Response.Events<?> events) throws ApiException {
        onDisconnect(events.source().subscribe(this));
        connection.runOnEventLoop(() -> {
            ensureHeadersSent();
            channel.flush();
            pendingBytesLimit = pendingBytes + MAX_PENDING_BYTES;
        });
    }

    @Override
    public void onNext(Record event) {
        ByteBuf line = encodeLine(event);
        connection.runOnEventLoop(() -> sendEvent(line));
    }

    private void sendEvent(ByteBuf line) {
        int size = line.readableBytes();
        if (closed) {
            return;
        }
        if (pendingBytes + size > pendingBytesLimit) {
            log.warn(
                    "Disconnecting slow client {}: more than {} bytes of events are pending",
                    request.caller().name(),
                    MAX_PENDING_BYTES);
            markClosed();
            connection.close("slow client");
            return;
        }
        pendingBytes += size;
        send(line).addListener(future -> pendingBytes -= size);
    }

    @Override
    public void onComplete() {
        connection.runOnEventLoop(this::finish);
    }

    // --- Called on the event loop

    private void ensureHeadersSent() {
        if (!headersSent) {
            headersSent = true;
            connection.sendHeaders(response.mediaType(), length, headers);
        }
    }

    private ChannelFuture send(ByteBuf chunk) {
        ensureHeadersSent();
        atLineStart = chunk.getByte(chunk.writerIndex() - 1) == NEWLINE;
        return channel.writeAndFlush(new DefaultHttpContent(chunk));
    }

    private ByteBuf encodeLine(Record message) {
        return Unpooled.wrappedBuffer(Messages.toBytes(message), new byte[] {NEWLINE});
    }

    /** Sends an empty line, unless a line is partially written. */
    void sendHeartbeat() {
        if (headersSent && !closed && jsonLines && atLineStart) {
            send(Unpooled.wrappedBuffer(new byte[] {NEWLINE})).addListener(ChannelFutureListener.CLOSE_ON_FAILURE);
        }
    }

    /** Ends the response normally. */
    private void finish() {
        if (!closed) {
            ensureHeadersSent();
            markClosed();
            connection.endResponse();
        }
    }

    /** Reports a failure as an error response, as a final line, or by closing the connection. */
    private void fail(Problem problem) {
        if (closed) {
            return;
        }
        if (!headersSent) {
            markClosed();
            connection.send(router.document(problem));
            return;
        }
        log.warn(
                "Incomplete response to {} for {}: {}",
                request.target(),
                request.caller().name(),
                problem.detail());
        if (jsonLines && atLineStart) {
            send(encodeLine(InspectLine.of(problem))).addListener(ChannelFutureListener.CLOSE_ON_FAILURE);
            finish();
        } else {
            connection.close("incomplete response");
        }
    }

    /** Ends an event stream normally, but aborts a body so that the client can detect the truncation. */
    void onServerShutdown() {
        if (response instanceof Response.Events) {
            finish();
        } else {
            connection.close("the agent is shutting down");
        }
    }

    /** Marks the response as closed and runs the disconnect callback. */
    void markClosed() {
        if (!closed) {
            closed = true;
            // Unblock a writer that is waiting for a chunk that will never be sent.
            writePermit.release();
            disconnectCallback.run();
        }
    }
}
