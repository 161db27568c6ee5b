package io.etcdagent.daemon.http;

import io.etcdagent.daemon.data.Output;
import io.etcdagent.daemon.data.OutputGone;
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
    static final long UNKNOWN = -1;

    private static final String GONE = "the client has left, or has read nothing for too long";
    private static final byte LINE_END = '\n';

    /** How many bytes of events may wait for a client that does not read. */
    private static final int MOST_UNREAD_BYTES = 64 * 1024;

    private final RequestHandler connection;
    private final Channel channel;
    private final Router router;
    private final Request request;
    private final Response response;
    private final boolean lines;

    /** The permit to write one part, which is returned when the client has read the part, or has left. */
    private final Semaphore room = new Semaphore(1);

    // Used by the writing thread. The event loop reads the length with the first part.
    private long length = UNKNOWN;
    private long written;

    /** Whether the answer has ended: all was sent, or the client is gone. */
    private volatile boolean over;

    private volatile Runnable whenGone = () -> {};

    // Used by the event loop only.
    private boolean begun;
    private boolean atLineStart = true;
    private long unread;

    /** There is no limit at first, because all earlier events are sent at once, however fast the client reads. */
    private long mostUnread = Long.MAX_VALUE;

    /** Sends nothing before it is run. */
    ResponseStream(RequestHandler connection, Channel channel, Router router, Request request, Response response) {
        this.connection = connection;
        this.channel = channel;
        this.router = router;
        this.request = request;
        this.response = response;
        this.lines = response.mediaType().equals(Routes.JSON_LINES);
    }

    Response response() {
        return response;
    }

    /** Writes the body, or subscribes to the events. May block for as long as the client takes. */
    @Override
    public void run() {
        try {
            if (response instanceof Response.Events<?> events) {
                follow(events);
            } else if (response instanceof Response.Body body) {
                body.writer().write(this);
                complete();
            }
        } catch (OutputGone e) {
            giveUp(e.getMessage());
        } catch (ApiException | RuntimeException e) {
            if (over) {
                // The client has left, and the writer has failed only because of that.
                giveUp(GONE);
            } else {
                Problem problem = router.problem(request, e);
                connection.handOn(() -> fail(problem));
            }
        }
    }

    private void giveUp(@Nullable String why) {
        log.debug(
                "the answer to {} for {} was not sent completely: {}",
                request.target(),
                request.caller().name(),
                why);
        connection.close("its answer is incomplete");
    }

    // --- A body, written by one thread

    @Override
    public void expect(long bytes) {
        length = bytes;
    }

    @Override
    public void write(byte[] bytes, int from, int count) throws OutputGone {
        if (count == 0) {
            return;
        }
        try {
            room.acquire();
        } catch (InterruptedException e) {
            Thread.currentThread().interrupt();
            throw new OutputGone("the agent is shutting down");
        }
        if (over) {
            room.release();
            throw new OutputGone(GONE);
        }
        // Copied to a direct buffer, which the kernel can read, and not to the small heap.
        ByteBuf part = channel.alloc().directBuffer(count).writeBytes(bytes, from, count);
        written += count;
        connection.handOn(() -> send(part).addListener(this::taken));
    }

    private void taken(Future<?> part) {
        if (part.isSuccess()) {
            room.release();
        } else {
            leave();
        }
    }

    /**
     * Ends the body. If it does not have the announced length, the connection is closed, because the client notices
     * only that.
     */
    private void complete() throws OutputGone {
        if (length != UNKNOWN && written != length) {
            throw new OutputGone("it ended after " + written + " of the " + length + " bytes that were announced");
        }
        connection.handOn(this::finish);
    }

    @Override
    public void whenGone(Runnable then) {
        whenGone = then;
        if (over) {
            then.run();
        }
    }

    // --- Events, sent by any thread

    private void follow(Response.Events<?> events) throws ApiException {
        whenGone(events.source().subscribe(this));
        connection.handOn(() -> {
            begin();
            channel.flush();
            mostUnread = unread + MOST_UNREAD_BYTES;
        });
    }

    @Override
    public void next(Record event) {
        ByteBuf line = line(event);
        connection.handOn(() -> sendEvent(line));
    }

    private void sendEvent(ByteBuf line) {
        int size = line.readableBytes();
        if (over) {
            return;
        }
        if (unread + size > mostUnread) {
            log.warn(
                    "{} does not read the events it follows: more than {} bytes are waiting; its connection is closed",
                    request.caller().name(),
                    MOST_UNREAD_BYTES);
            leave();
            connection.close("its client does not read");
            return;
        }
        unread += size;
        send(line).addListener(taken -> unread -= size);
    }

    @Override
    public void end() {
        connection.handOn(this::finish);
    }

    // --- What is sent: on the event loop

    private void begin() {
        if (!begun) {
            begun = true;
            connection.begin(response.mediaType(), length);
        }
    }

    private ChannelFuture send(ByteBuf part) {
        begin();
        atLineStart = part.getByte(part.writerIndex() - 1) == LINE_END;
        return channel.writeAndFlush(new DefaultHttpContent(part));
    }

    private ByteBuf line(Record message) {
        return Unpooled.wrappedBuffer(Messages.toBytes(message), new byte[] {LINE_END});
    }

    /** Sends an empty line, which shows that the stream is alive; only between two lines. */
    void heartbeat() {
        if (begun && !over && lines && atLineStart) {
            send(Unpooled.wrappedBuffer(new byte[] {LINE_END})).addListener(ChannelFutureListener.CLOSE_ON_FAILURE);
        }
    }

    /** Ends the answer properly, so that the client knows that it has all of it. */
    private void finish() {
        if (!over) {
            begin();
            leave();
            connection.end();
        }
    }

    /** Tells the client that the answer failed: by another answer, by a last line, or by closing the connection. */
    private void fail(Problem problem) {
        if (over) {
            return;
        }
        if (!begun) {
            leave();
            connection.send(router.document(problem));
            return;
        }
        log.warn(
                "the answer to {} for {} is incomplete: {}",
                request.target(),
                request.caller().name(),
                problem.detail());
        if (lines && atLineStart) {
            send(line(InspectLine.of(problem))).addListener(ChannelFutureListener.CLOSE_ON_FAILURE);
            finish();
        } else {
            connection.close("its answer is incomplete");
        }
    }

    /**
     * When the server closes, events end properly. A body is cut off, so that the client sees that it is incomplete.
     */
    void serverCloses() {
        if (response instanceof Response.Events) {
            finish();
        } else {
            connection.close("the agent is shutting down");
        }
    }

    /** Marks the answer as ended, and runs what was to be done then. */
    void leave() {
        if (!over) {
            over = true;
            // The writer may be waiting for a part that will never be sent.
            room.release();
            whenGone.run();
        }
    }
}
