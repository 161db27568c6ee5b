package io.etcdagent.daemon.api.http;

import io.netty.buffer.ByteBuf;
import io.netty.channel.ChannelHandlerContext;
import io.netty.channel.ChannelInboundHandlerAdapter;
import java.util.concurrent.Future;

/**
 * Limits the input of a client that is not authenticated yet. Must precede the {@code SslHandler}, which buffers all
 * input while a handshake task is queued or running.
 */
final class HandshakeInputLimit extends ChannelInboundHandlerAdapter {

    /** The input limit, with room for a first request that arrives while the client's certificate is being verified. */
    static final int MAX_BYTES = 2 * HttpServer.MAX_BODY_BYTES;

    private final Future<?> handshake;
    private final Runnable onExceeded;
    private long receivedBytes;

    /**
     * Creates the handler for one connection.
     *
     * @param onExceeded must close the connection
     */
    HandshakeInputLimit(Future<?> handshake, Runnable onExceeded) {
        this.handshake = handshake;
        this.onExceeded = onExceeded;
    }

    @Override
    public void channelRead(ChannelHandlerContext ctx, Object message) {
        ByteBuf input = (ByteBuf) message;
        receivedBytes += input.readableBytes();
        if (receivedBytes <= MAX_BYTES || handshake.isDone()) {
            ctx.fireChannelRead(input);
        } else {
            input.release();
            onExceeded.run();
        }
    }
}
