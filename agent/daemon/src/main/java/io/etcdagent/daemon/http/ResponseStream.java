package io.etcdagent.daemon.http;

import io.etcdagent.daemon.data.ClientDisconnectedException;
import io.etcdagent.daemon.data.Output;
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
import java.util.concurrent.Semaphore;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * An answer that is sent piece by piece while it is made. The writer of a body waits for the client: it makes one part
 * while the previous one is being sent. The source of events does not wait, so a client that reads them too slowly is
 * disconnected.
 *
 * <p>Other threads write and send events. The event loop puts them on the connection in the same order, and it alone
 * decides how the answer ends. There is no lock here, so the source of the events may hold a lock of its own while it
 * calls this, and take the same lock when the subscription ends.
 */
final class ResponseStream implements Runnable, Output, Response.Subscriber<Record> {

    private static final Logger log = LoggerFactory.getLogger(ResponseStream.class);

    /** The length of a body that is not known before its end. */
    static final long UNKNOWN_LENGTH = -1;

    private static final String CLIENT_DISCONNECTED = "the client has left, or has read nothing for too long";
    private static final byte NEWLINE = '\n';

    /** How many bytes of events may wait for a client that does not read. */
    private static final int MAX_PENDING_BYTES = 64 * 1024;

    private final RequestHandler connection;
    private final Channel channel;
    private final Router router;
    private final Request request;
    private final Response response;
    private final boolean jsonLines;

    /** The permit to write one part, which is returned when the client has read the part, or has left. */
    private final Semaphore writePermit = new Semaphore(1);

    // Used by the writing thread. The event loop reads the length with the first part.
    private long length = UNKNOWN_LENGTH;
    private long bytesWritten;

    /** Whether the answer has ended: all was sent, or the client is gone. */
    private volatile boolean closed;

    private volatile Runnable whenGone = () -> {};

    // Used by the event loop only.
    private boolean headersSent;
    private boolean atLineStart = true;
    private long pendingBytes;

    /** There is no limit at first, because all earlier events are sent at once, however fast the client reads. */
    private long pendingBytesLimit = Long.MAX_VALUE;

    /** Sends nothing before it is run. */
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

    /** Writes the body, or subscribes to the events. May block for as long as the client takes. */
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
                // The client has left, and the writer has failed only because of that.
                abort(CLIENT_DISCONNECTED);
            } else {
                Problem problem = router.problem(request, e);
                connection.runOnEventLoop(() -> fail(problem));
            }
        }
    }

    private void abort(@Nullable String reason) {
        log.debug(
                "the answer to {} for {} was not sent completely: {}",
                request.target(),
                request.caller().name(),
                reason);
        connection.close("its answer is incomplete");
    }

    // --- A body, written by one thread

    @Override
    public void setContentLength(long bytes) {
        length = bytes;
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
        // Copied to a direct buffer, which the kernel can read, and not to the small heap.
        ByteBuf chunk = channel.alloc().directBuffer(count).writeBytes(bytes, offset, count);
        bytesWritten += count;
        connection.runOnEventLoop(() -> send(chunk).addListener(this::onChunkWritten));
    }

    private void onChunkWritten(Future<?> future) {
        if (future.isSuccess()) {
            writePermit.release();
        } else {
            markClosed();
        }
    }

    /**
     * Ends the body. If it does not have the announced length, the connection is closed, because the client notices
     * only that.
     */
    private void complete() throws ClientDisconnectedException {
        if (length != UNKNOWN_LENGTH && bytesWritten != length) {
            throw new ClientDisconnectedException(
                    "it ended after " + bytesWritten + " of the " + length + " bytes that were announced");
        }
        connection.runOnEventLoop(this::finish);
    }

    @Override
    public void onDisconnect(Runnable callback) {
        whenGone = callback;
        if (closed) {
            callback.run();
        }
    }

    // --- Events, sent by any thread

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
                    "{} does not read the events it follows: more than {} bytes are waiting; its connection is closed",
                    request.caller().name(),
                    MAX_PENDING_BYTES);
            markClosed();
            connection.close("its client does not read");
            return;
        }
        pendingBytes += size;
        send(line).addListener(future -> pendingBytes -= size);
    }

    @Override
    public void onComplete() {
        connection.runOnEventLoop(this::finish);
    }

    // --- What is sent: on the event loop

    private void ensureHeadersSent() {
        if (!headersSent) {
            headersSent = true;
            connection.sendHeaders(response.mediaType(), length);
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

    /** Sends an empty line, which shows that the stream is alive; only between two lines. */
    void sendHeartbeat() {
        if (headersSent && !closed && jsonLines && atLineStart) {
            send(Unpooled.wrappedBuffer(new byte[] {NEWLINE})).addListener(ChannelFutureListener.CLOSE_ON_FAILURE);
        }
    }

    /** Ends the answer properly, so that the client knows that it has all of it. */
    private void finish() {
        if (!closed) {
            ensureHeadersSent();
            markClosed();
            connection.endResponse();
        }
    }

    /** Tells the client that the answer failed: by another answer, by a last line, or by closing the connection. */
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
                "the answer to {} for {} is incomplete: {}",
                request.target(),
                request.caller().name(),
                problem.detail());
        if (jsonLines && atLineStart) {
            send(encodeLine(InspectLine.of(problem))).addListener(ChannelFutureListener.CLOSE_ON_FAILURE);
            finish();
        } else {
            connection.close("its answer is incomplete");
        }
    }

    /**
     * When the server closes, events end properly. A body is cut off, so that the client sees that it is incomplete.
     */
    void onServerShutdown() {
        if (response instanceof Response.Events) {
            finish();
        } else {
            connection.close("the agent is shutting down");
        }
    }

    /** Marks the answer as ended, and runs what was to be done then. */
    void markClosed() {
        if (!closed) {
            closed = true;
            // The writer may be waiting for a part that will never be sent.
            writePermit.release();
            whenGone.run();
        }
    }
}
