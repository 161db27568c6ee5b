package io.etcdagent.daemon.api.http;

import io.etcdagent.protocol.Routes;
import io.netty.channel.ChannelHandlerContext;
import io.netty.channel.ChannelInboundHandlerAdapter;
import io.netty.handler.codec.http.HttpContent;
import io.netty.handler.codec.http.HttpHeaderNames;
import io.netty.handler.codec.http.HttpMethod;
import io.netty.handler.codec.http.HttpRequest;
import io.netty.handler.codec.http.HttpUtil;
import io.netty.handler.codec.http.LastHttpContent;
import io.netty.util.ReferenceCountUtil;
import java.time.Duration;
import org.jspecify.annotations.Nullable;

/**
 * Takes an upload, which is a PUT of bytes with a known length, past the aggregation of request bodies and its limit.
 * An upload is the last request of its connection: whatever follows it is discarded. Confined to the event loop.
 */
final class UploadDecoder extends ChannelInboundHandlerAdapter {

    /** An upload whose body has yet to arrive. */
    record Upload(HttpRequest head, RequestBody body) {}

    private final Caller caller;
    private final Duration idleTimeout;
    private @Nullable RequestBody body;
    private boolean keepsContent;

    UploadDecoder(Caller caller, Duration idleTimeout) {
        this.caller = caller;
        this.idleTimeout = idleTimeout;
    }

    @Override
    public void channelRead(ChannelHandlerContext ctx, Object message) {
        if (body != null) {
            if (keepsContent && message instanceof HttpContent content) {
                body.add(content);
                keepsContent = !(content instanceof LastHttpContent);
            }
            ReferenceCountUtil.release(message);
        } else if (message instanceof HttpRequest head && isUpload(head)) {
            body = new RequestBody(
                    ctx.channel(), HttpUtil.getContentLength(head), HttpUtil.is100ContinueExpected(head), idleTimeout);
            // The router refuses any other caller, who must not be able to occupy memory until then.
            keepsContent = caller.role().includes(Role.OPERATE);
            ctx.fireChannelRead(new Upload(head, body));
        } else {
            ctx.fireChannelRead(message);
        }
    }

    private static boolean isUpload(HttpRequest head) {
        return head.decoderResult().isSuccess()
                && head.method().equals(HttpMethod.PUT)
                && head.headers().contains(HttpHeaderNames.CONTENT_TYPE, Routes.OCTET_STREAM, /* ignoreCase= */ true)
                && HttpUtil.isContentLengthSet(head)
                && !head.headers().contains(HttpHeaderNames.TRANSFER_ENCODING);
    }

    @Override
    public void channelInactive(ChannelHandlerContext ctx) {
        if (body != null) {
            body.onDisconnect();
        }
        ctx.fireChannelInactive();
    }
}
