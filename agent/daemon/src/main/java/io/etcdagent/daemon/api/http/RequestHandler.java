package io.etcdagent.daemon.api.http;

import io.etcdagent.protocol.Problem;
import io.netty.buffer.ByteBuf;
import io.netty.buffer.Unpooled;
import io.netty.channel.Channel;
import io.netty.channel.ChannelException;
import io.netty.channel.ChannelFutureListener;
import io.netty.channel.ChannelHandlerContext;
import io.netty.channel.ChannelInboundHandlerAdapter;
import io.netty.channel.ChannelOutboundHandlerAdapter;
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
import io.netty.handler.codec.http.HttpRequest;
import io.netty.handler.codec.http.HttpResponse;
import io.netty.handler.codec.http.HttpResponseStatus;
import io.netty.handler.codec.http.HttpUtil;
import io.netty.handler.codec.http.HttpVersion;
import io.netty.handler.codec.http.LastHttpContent;
import io.netty.handler.codec.http.TooLongHttpLineException;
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
 * Handles the requests of one connection sequentially. Reading is suspended while a request is in flight, so at most
 * one buffer of pipelined requests is held in memory.
 *
 * <p>All fields are confined to the connection's event loop. Routes and body writers run on other threads and pass
 * their results to the event loop.
 */
final class RequestHandler extends ChannelInboundHandlerAdapter {

    private static final Logger log = LoggerFactory.getLogger(RequestHandler.class);

    private final HttpServer server;
    private final Router router;
    private final Channel channel;
    private final Caller caller;

    private boolean requestInFlight;
    private @Nullable ResponseStream stream;

    /** While a slow request waits or runs, takes it out of its queue. */
    private @Nullable Runnable withdrawSlowRequest;

    /** Whether the client accepts chunked responses, which HTTP/1.0 clients do not. */
    private boolean supportsChunked = true;

    private boolean closeAfterResponse;

    RequestHandler(HttpServer server, Channel channel, Caller caller) {
        this.server = server;
        this.router = server.service().router();
        this.channel = channel;
        this.caller = caller;
    }

    /**
     * Keeps reading suspended while auto-read is off. Netty's decoders would otherwise keep reading while a pipelined
     * request is incomplete.
     */
    static final class ReadSuspender extends ChannelOutboundHandlerAdapter {

        @Override
        public void read(ChannelHandlerContext ctx) {
            if (ctx.channel().config().isAutoRead()) {
                ctx.read();
            }
        }
    }

    /**
     * Aggregates a request. Netty rejects an oversized body without an explanation, so this class emits a {@link
     * Problem} instead. The rest of the body is discarded, so that a client that is still sending can read the
     * response.
     */
    static final class BodyAggregator extends HttpObjectAggregator {

        BodyAggregator() {
            super(HttpServer.MAX_BODY_BYTES);
            setMaxCumulationBufferComponents(16);
        }

        /**
         * Copies each chunk. Otherwise, a one-byte chunk would retain its entire receive buffer, and thousands of them
         * could exhaust the heap.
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

        /** Sends "100 Continue" only if the body is within the limit. */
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
                // The client will not send the body, so the decoder must expect a new request.
                ctx.pipeline().fireUserEventTriggered(HttpExpectationFailedEvent.INSTANCE);
            }
            ctx.fireChannelRead(ProblemType.BODY_TOO_LARGE.toProblem(
                    "The request body exceeds the limit of " + maxContentLength() + " bytes."));
        }
    }

    boolean belongsTo(Caller otherCaller) {
        return caller.client().equals(otherCaller.client());
    }

    boolean isIdle() {
        return !requestInFlight;
    }

    boolean hasSlowRequest() {
        return withdrawSlowRequest != null;
    }

    /** Returns whether a stream that matches the filter is in progress. */
    boolean isStreaming(Predicate<Response> filter) {
        return stream != null && filter.test(stream.response());
    }

    void close(String reason) {
        HttpServer.close(channel, caller.name() + ": " + reason);
    }

    /** Handles a complete request, an upload, or the {@link Problem} emitted for an oversized one. */
    @Override
    public void channelRead(ChannelHandlerContext ctx, Object message) {
        requestInFlight = true;
        channel.config().setAutoRead(false);
        if (message instanceof Problem tooLarge) {
            send(router.malformedRequestResponse(caller, tooLarge));
            return;
        }
        if (message instanceof UploadDecoder.Upload upload) {
            handle(upload.head(), "", Optional.of(upload.body()));
            return;
        }
        FullHttpRequest httpRequest = (FullHttpRequest) message;
        try {
            handle(httpRequest, httpRequest.content().toString(StandardCharsets.UTF_8), Optional.empty());
        } finally {
            httpRequest.release();
        }
    }

    private void handle(HttpRequest head, String body, Optional<RequestBody> upload) {
        Optional<String> error = validate(head);
        supportsChunked = !head.protocolVersion().equals(HttpVersion.HTTP_1_0);
        closeAfterResponse = error.isPresent() || upload.isPresent() || !supportsChunked || !HttpUtil.isKeepAlive(head);
        if (error.isPresent()) {
            send(router.malformedRequestResponse(caller, ProblemType.BAD_REQUEST.toProblem(error.get())));
        } else {
            dispatch(new Request(head.method().name(), head.uri(), headersOf(head), body, upload, caller));
        }
    }

    /** Returns an error message if the request is malformed. */
    private static Optional<String> validate(HttpRequest httpRequest) {
        Throwable cause = httpRequest.decoderResult().cause();
        if (cause instanceof TooLongHttpLineException) {
            return Optional.of("The request's URL exceeds the agent's limit of " + HttpServer.MAX_REQUEST_LINE_BYTES
                    + " bytes. To read a key with a longer name, list the keys with a shorter prefix of it.");
        }
        if (cause != null) {
            return Optional.of("Malformed HTTP/1.1 request: " + cause.getMessage());
        }
        boolean hasSingleHost =
                httpRequest.headers().getAll(HttpHeaderNames.HOST).size() == 1;
        return hasSingleHost || httpRequest.protocolVersion().equals(HttpVersion.HTTP_1_0)
                ? Optional.empty()
                : Optional.of("An HTTP/1.1 request must have exactly one Host header (RFC 9112, section 3.2).");
    }

    private static Map<String, String> headersOf(HttpRequest httpRequest) {
        Map<String, String> headers = new TreeMap<>(String.CASE_INSENSITIVE_ORDER);
        httpRequest
                .headers()
                .forEach(header ->
                        headers.merge(header.getKey(), header.getValue(), (first, second) -> first + ", " + second));
        return headers;
    }

    private void dispatch(Request request) {
        Runnable task = () -> respond(request);
        Optional<Router.Route> slowRoute = router.findSlowRoute(request);
        try {
            if (slowRoute.isEmpty()) {
                server.service().workerPool(caller).execute(task);
            } else if (Router.Method.GET.matches(request.method()) && !server.admitsSlowRead(caller)) {
                send(router.busyResponse(request));
            } else {
                RouteQueue queue = server.queueOf(slowRoute.get(), caller);
                queue.execute(task);
                withdrawSlowRequest = () -> {
                    if (queue.remove(task)) {
                        router.abandon(request);
                    }
                };
            }
        } catch (RejectedExecutionException e) {
            send(router.busyResponse(request));
        }
    }

    /**
     * Handles a request on a worker thread, unless its caller has gone. That caller was told of a failure, and may have
     * done something else since.
     */
    private void respond(Request request) {
        if (!channel.isActive()) {
            router.abandon(request);
            return;
        }
        Response response = router.handle(request);
        runOnEventLoop(() -> {
            withdrawSlowRequest = null;
            send(request, response);
        });
    }

    /**
     * Queues a task on the event loop. If the loop has shut down, the connection is already closed and the task is
     * dropped, because an uncaught exception would terminate the agent during cleanup.
     */
    void runOnEventLoop(Runnable task) {
        try {
            channel.eventLoop().execute(task);
        } catch (RejectedExecutionException e) {
            log.debug("Dropping response to {}: the agent is shutting down", caller.name());
        }
    }

    private void send(Request request, Response response) {
        if (response instanceof Response.Document document) {
            send(document);
        } else if (request.method().equals("HEAD")) {
            // Do not produce the body for a HEAD request.
            sendHeaders(response.mediaType(), ResponseStream.UNKNOWN_LENGTH, Map.of());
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
            send(router.busyResponse(request));
        }
    }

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
     * Sends the headers of a streamed response.
     *
     * @param length the body length, or a negative value if unknown. In that case, the body is chunked or ends when the
     *     connection closes
     */
    void sendHeaders(String mediaType, long length, Map<String, String> headers) {
        HttpResponse response = new DefaultHttpResponse(HttpVersion.HTTP_1_1, HttpResponseStatus.OK);
        if (length < 0) {
            HttpUtil.setTransferEncodingChunked(response, supportsChunked);
        } else {
            HttpUtil.setContentLength(response, length);
        }
        setCommonHeaders(response, mediaType);
        headers.forEach(response.headers()::set);
        channel.write(response).addListener(ChannelFutureListener.CLOSE_ON_FAILURE);
    }

    void endResponse() {
        channel.writeAndFlush(LastHttpContent.EMPTY_LAST_CONTENT).addListener(this::onResponseWritten);
    }

    /** Sets the headers that all responses share. Caching is disabled, because responses describe transient state. */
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
            close("final response sent");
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
                close("idle timeout");
            }
        } else {
            ctx.fireUserEventTriggered(event);
        }
    }

    /** Closes the connection once any in-flight request has completed. */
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
        if (withdrawSlowRequest != null) {
            withdrawSlowRequest.run();
        }
        ctx.fireChannelInactive();
    }

    /**
     * Closes the connection on an exception. An {@link Error}, which Netty would swallow, is passed to the uncaught
     * exception handler so that it terminates the agent, as on any other thread.
     */
    @Override
    public void exceptionCaught(ChannelHandlerContext ctx, Throwable cause) {
        if (cause instanceof Error) {
            Thread thread = Thread.currentThread();
            thread.getUncaughtExceptionHandler().uncaughtException(thread, cause);
        } else if (cause instanceof IOException
                || cause instanceof CodecException
                || cause instanceof ChannelException) {
            log.debug("Connection from {} closed: {}", caller.name(), cause.getMessage());
        } else {
            log.error("Internal error on connection from {}", caller.name(), cause);
        }
        close("connection error");
    }
}
