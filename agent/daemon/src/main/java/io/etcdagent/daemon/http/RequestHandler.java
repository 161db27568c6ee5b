package io.etcdagent.daemon.http;

import io.etcdagent.protocol.Problem;
import io.netty.buffer.ByteBuf;
import io.netty.buffer.Unpooled;
import io.netty.channel.Channel;
import io.netty.channel.ChannelException;
import io.netty.channel.ChannelFutureListener;
import io.netty.channel.ChannelHandlerContext;
import io.netty.channel.ChannelInboundHandlerAdapter;
import io.netty.channel.ChannelPipeline;
import io.netty.handler.codec.CodecException;
import io.netty.handler.codec.http.DefaultFullHttpResponse;
import io.netty.handler.codec.http.DefaultHttpResponse;
import io.netty.handler.codec.http.FullHttpRequest;
import io.netty.handler.codec.http.HttpContent;
import io.netty.handler.codec.http.HttpExpectationFailedEvent;
import io.netty.handler.codec.http.HttpHeaderNames;
import io.netty.handler.codec.http.HttpHeaderValues;
import io.netty.handler.codec.http.HttpMessage;
import io.netty.handler.codec.http.HttpObject;
import io.netty.handler.codec.http.HttpObjectAggregator;
import io.netty.handler.codec.http.HttpResponse;
import io.netty.handler.codec.http.HttpResponseStatus;
import io.netty.handler.codec.http.HttpUtil;
import io.netty.handler.codec.http.HttpVersion;
import io.netty.handler.codec.http.LastHttpContent;
import io.netty.handler.timeout.IdleState;
import io.netty.handler.timeout.IdleStateEvent;
import io.netty.util.concurrent.Future;
import java.io.IOException;
import java.nio.charset.StandardCharsets;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.TreeMap;
import java.util.concurrent.RejectedExecutionException;
import java.util.function.Predicate;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Answers the requests of one connection, one after the other. It reads nothing more while it answers one, so a client
 * can make the agent hold no more than one buffer of further requests.
 *
 * <p>The fields are for the connection's event loop only. Workers call the routes, and other threads write bodies; both
 * hand their results to the event loop.
 */
final class RequestHandler extends ChannelInboundHandlerAdapter {

    private static final Logger log = LoggerFactory.getLogger(RequestHandler.class);

    private final HttpServer server;
    private final Router router;
    private final Channel channel;
    private final Caller caller;

    private boolean requestInFlight;
    private @Nullable ResponseStream stream;

    /** Whether the client understands chunks, which show the end of an answer of unknown length. HTTP/1.0 does not. */
    private boolean supportsChunked = true;

    /** Whether the connection ends with the present answer. */
    private boolean closeAfterResponse;

    RequestHandler(HttpServer server, Channel channel, Caller caller) {
        this.server = server;
        this.router = server.service().router();
        this.channel = channel;
        this.caller = caller;
    }

    /**
     * Joins the parts of a request. If a body is too large, Netty's own collector answers without an explanation. This
     * one passes on a {@link Problem}, which then becomes the answer. The rest of the body is discarded, so that a
     * client that is still sending can read the reason.
     */
    static final class BodyAggregator extends HttpObjectAggregator {

        BodyAggregator() {
            super(HttpServer.MAX_BODY_BYTES);
            setMaxCumulationBufferComponents(16);
        }

        /**
         * Copies each part. Otherwise a part of one byte would keep everything that was received with it in memory, and
         * thousands of them could use up the heap.
         */
        @Override
        protected void decode(ChannelHandlerContext ctx, HttpObject message, List<Object> out) throws Exception {
            if (message instanceof HttpContent part) {
                HttpContent copy = part.replace(Unpooled.copiedBuffer(part.content()));
                copy.setDecoderResult(part.decoderResult());
                try {
                    super.decode(ctx, copy, out);
                } finally {
                    copy.release();
                }
            } else {
                super.decode(ctx, message, out);
            }
        }

        /** Answers "100 Continue" only if the body is not too large. */
        @Override
        protected @Nullable Object newContinueResponse(
                HttpMessage start, int maxContentLength, ChannelPipeline pipeline) {
            return HttpUtil.getContentLength(start, 0L) > maxContentLength
                    ? null
                    : super.newContinueResponse(start, maxContentLength, pipeline);
        }

        @Override
        protected void handleOversizedMessage(ChannelHandlerContext ctx, HttpMessage oversized) {
            if (HttpUtil.is100ContinueExpected(oversized)) {
                // The client was not asked to send the body, so what comes next is another request.
                ctx.pipeline().fireUserEventTriggered(HttpExpectationFailedEvent.INSTANCE);
            }
            ctx.fireChannelRead(ProblemType.BODY_TOO_LARGE.toProblem("The limit is " + maxContentLength() + " bytes."));
        }
    }

    boolean belongsTo(Caller client) {
        return caller.client().equals(client.client());
    }

    /** Whether no request is being answered. */
    boolean isIdle() {
        return !requestInFlight;
    }

    /** Whether a streamed answer of that kind is being sent. */
    boolean isStreaming(Predicate<Response> filter) {
        return stream != null && filter.test(stream.response());
    }

    void close(String reason) {
        HttpServer.close(channel, caller.name() + ": " + reason);
    }

    /** Receives a complete request, or the problem that answers a request that is too large. */
    @Override
    public void channelRead(ChannelHandlerContext ctx, Object message) {
        requestInFlight = true;
        channel.config().setAutoRead(false);
        if (message instanceof Problem tooLarge) {
            send(router.malformed(caller, tooLarge));
            return;
        }
        FullHttpRequest httpRequest = (FullHttpRequest) message;
        try {
            Optional<String> error = validate(httpRequest);
            supportsChunked = !httpRequest.protocolVersion().equals(HttpVersion.HTTP_1_0);
            closeAfterResponse = error.isPresent() || !supportsChunked || !HttpUtil.isKeepAlive(httpRequest);
            if (error.isPresent()) {
                send(router.malformed(caller, ProblemType.BAD_REQUEST.toProblem(error.get())));
            } else {
                dispatch(toRequest(httpRequest));
            }
        } finally {
            httpRequest.release();
        }
    }

    /** Why this is no request that can be answered; empty if it is one. */
    private static Optional<String> validate(FullHttpRequest httpRequest) {
        Throwable cause = httpRequest.decoderResult().cause();
        if (cause != null) {
            return Optional.of("This cannot be read as an HTTP/1.1 request: " + cause.getMessage());
        }
        boolean hasSingleHost =
                httpRequest.headers().getAll(HttpHeaderNames.HOST).size() == 1;
        return hasSingleHost || httpRequest.protocolVersion().equals(HttpVersion.HTTP_1_0)
                ? Optional.empty()
                : Optional.of("An HTTP/1.1 request must have one Host header (RFC 9112, section 3.2).");
    }

    private Request toRequest(FullHttpRequest httpRequest) {
        Map<String, String> headers = new TreeMap<>(String.CASE_INSENSITIVE_ORDER);
        httpRequest
                .headers()
                .forEach(header ->
                        headers.merge(header.getKey(), header.getValue(), (first, second) -> first + ", " + second));
        return new Request(
                httpRequest.method().name(),
                httpRequest.uri(),
                headers,
                httpRequest.content().toString(StandardCharsets.UTF_8),
                caller);
    }

    private void dispatch(Request request) {
        try {
            server.service().workerPool(caller).execute(() -> {
                // Otherwise a client could fill the queue by asking and leaving, again and again.
                if (channel.isActive() || !Router.Method.GET.matches(request.method())) {
                    Response response = router.handle(request);
                    runOnEventLoop(() -> send(request, response));
                }
            });
        } catch (RejectedExecutionException e) {
            send(router.busy(request));
        }
    }

    /**
     * Runs a task on the event loop, after all earlier ones. If the event loop has ended, the connection is closed
     * already, and the task is dropped: an uncaught exception would end the agent while it is still cleaning up.
     */
    void runOnEventLoop(Runnable task) {
        try {
            channel.eventLoop().execute(task);
        } catch (RejectedExecutionException e) {
            log.debug("{} is sent nothing more, because the agent is shutting down", caller.name());
        }
    }

    private void send(Request request, Response response) {
        if (response instanceof Response.Document document) {
            send(document);
        } else if (request.method().equals("HEAD")) {
            // Only the head is sent, so no body is made.
            sendHeaders(response.mediaType(), ResponseStream.UNKNOWN_LENGTH);
            endResponse();
        } else if (channel.isActive()) {
            startStream(request, response);
        }
    }

    private void startStream(Request request, Response response) {
        try {
            server.checkStreamLimits(caller, response);
            ResponseStream responseStream = new ResponseStream(this, channel, router, request, response);
            stream = responseStream;
            server.service().streamPool().execute(responseStream);
        } catch (ApiException e) {
            send(router.document(e.problem()));
        } catch (RejectedExecutionException e) {
            send(router.busy(request));
        }
    }

    /** Sends a whole document. */
    void send(Response.Document document) {
        stream = null;
        ByteBuf body = Unpooled.copiedBuffer(document.body(), StandardCharsets.UTF_8);
        HttpResponse response =
                new DefaultFullHttpResponse(HttpVersion.HTTP_1_1, HttpResponseStatus.valueOf(document.status()), body);
        document.headers().forEach(response.headers()::set);
        HttpUtil.setContentLength(response, body.readableBytes());
        setCommonHeaders(response, document.mediaType());
        channel.writeAndFlush(response).addListener(this::onResponseWritten);
    }

    /**
     * Sends the head of an answer whose body follows.
     *
     * @param length of the body; negative if it is not known. Then the body comes in chunks, or up to the end of the
     *     connection
     */
    void sendHeaders(String mediaType, long length) {
        HttpResponse response = new DefaultHttpResponse(HttpVersion.HTTP_1_1, HttpResponseStatus.OK);
        if (length < 0) {
            HttpUtil.setTransferEncodingChunked(response, supportsChunked);
        } else {
            HttpUtil.setContentLength(response, length);
        }
        setCommonHeaders(response, mediaType);
        channel.write(response).addListener(ChannelFutureListener.CLOSE_ON_FAILURE);
    }

    /** Ends a body. */
    void endResponse() {
        channel.writeAndFlush(LastHttpContent.EMPTY_LAST_CONTENT).addListener(this::onResponseWritten);
    }

    /** Sets the headers of every answer. An answer is true only for a moment, so it must not be cached. */
    private void setCommonHeaders(HttpResponse response, String mediaType) {
        response.headers().set(HttpHeaderNames.CONTENT_TYPE, mediaType);
        response.headers().set(HttpHeaderNames.CACHE_CONTROL, HttpHeaderValues.NO_STORE);
        if (closeAfterResponse) {
            response.headers().set(HttpHeaderNames.CONNECTION, HttpHeaderValues.CLOSE);
        }
    }

    private void onResponseWritten(Future<?> writeFuture) {
        stream = null;
        if (closeAfterResponse || !writeFuture.isSuccess()) {
            close("the last answer was given");
            return;
        }
        requestInFlight = false;
        server.markIdle(this);
        channel.config().setAutoRead(true);
    }

    @Override
    public void userEventTriggered(ChannelHandlerContext ctx, Object event) {
        if (event instanceof IdleStateEvent idle) {
            if (idle.state() == IdleState.WRITER_IDLE && stream != null) {
                stream.sendHeartbeat();
            } else if (idle.state() == IdleState.ALL_IDLE && !requestInFlight) {
                close("it is idle");
            }
        } else {
            ctx.fireUserEventTriggered(event);
        }
    }

    /** Closes the connection as soon as a running request is answered. */
    void onServerShutdown() {
        closeAfterResponse = true;
        if (stream != null) {
            stream.onServerShutdown();
        } else if (!requestInFlight) {
            close("the agent is shutting down");
        }
    }

    @Override
    public void channelInactive(ChannelHandlerContext ctx) {
        if (stream != null) {
            stream.markClosed();
        }
        ctx.fireChannelInactive();
    }

    /** Netty catches everything. But an error, such as a lack of memory, must end the agent, as on every other thread. */
    @Override
    public void exceptionCaught(ChannelHandlerContext ctx, Throwable cause) {
        if (cause instanceof Error) {
            Thread thread = Thread.currentThread();
            thread.getUncaughtExceptionHandler().uncaughtException(thread, cause);
        } else if (cause instanceof IOException
                || cause instanceof CodecException
                || cause instanceof ChannelException) {
            log.debug("connection of {} closed: {}", caller.name(), cause.getMessage());
        } else {
            log.error("connection of {} closed by an internal error", caller.name(), cause);
        }
        close("it had an error");
    }
}
