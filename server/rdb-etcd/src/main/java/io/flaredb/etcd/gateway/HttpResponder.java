package io.flaredb.etcd.gateway;

import io.grpc.Status;
import io.grpc.netty.shaded.io.netty.buffer.ByteBuf;
import io.grpc.netty.shaded.io.netty.buffer.Unpooled;
import io.grpc.netty.shaded.io.netty.channel.ChannelFuture;
import io.grpc.netty.shaded.io.netty.channel.ChannelHandlerContext;
import io.grpc.netty.shaded.io.netty.handler.codec.http.DefaultFullHttpResponse;
import io.grpc.netty.shaded.io.netty.handler.codec.http.DefaultHttpContent;
import io.grpc.netty.shaded.io.netty.handler.codec.http.DefaultHttpResponse;
import io.grpc.netty.shaded.io.netty.handler.codec.http.DefaultLastHttpContent;
import io.grpc.netty.shaded.io.netty.handler.codec.http.HttpHeaderNames;
import io.grpc.netty.shaded.io.netty.handler.codec.http.HttpRequest;
import io.grpc.netty.shaded.io.netty.handler.codec.http.HttpResponse;
import io.grpc.netty.shaded.io.netty.handler.codec.http.HttpResponseStatus;
import io.grpc.netty.shaded.io.netty.handler.codec.http.HttpUtil;
import io.grpc.netty.shaded.io.netty.handler.codec.http.HttpVersion;
import io.grpc.netty.shaded.io.netty.util.concurrent.EventExecutor;
import io.grpc.netty.shaded.io.netty.util.concurrent.Future;
import io.grpc.netty.shaded.io.netty.util.concurrent.Promise;

/** Sends the response to one request, whole or as a stream. Confined to its event loop. */
final class HttpResponder {
    static final String JSON = "application/json";
    static final String TEXT = "text/plain; charset=utf-8";

    private final ChannelHandlerContext context;
    private final HttpVersion version;
    private final Promise<Boolean> ended;
    private boolean keepAlive;
    private boolean started;

    HttpResponder(ChannelHandlerContext context, HttpRequest request) {
        this.context = context;
        this.version =
                request.protocolVersion().isKeepAliveDefault()
                        ? HttpVersion.HTTP_1_1
                        : HttpVersion.HTTP_1_0;
        this.keepAlive = HttpUtil.isKeepAlive(request);
        this.ended = context.executor().newPromise();
    }

    EventExecutor loop() {
        return context.executor();
    }

    /** Completes with true when the response has been sent, or with false if it cannot be. */
    Future<Boolean> ended() {
        return ended;
    }

    /** Makes this the last response of its connection. */
    void closeAfterwards() {
        keepAlive = false;
    }

    /** Closes the connection, and drops the unsent data. */
    void abort() {
        context.close();
        ended.trySuccess(false);
    }

    void sendContinue() {
        context.writeAndFlush(new DefaultFullHttpResponse(version, HttpResponseStatus.CONTINUE));
    }

    void fail(Status status) {
        send(JsonResponses.httpStatusOf(status), JSON, JsonResponses.error(status, false));
    }

    void send(HttpResponseStatus status, String contentType, ByteBuf body) {
        HttpResponse head = newHead(status, contentType);
        HttpUtil.setContentLength(head, body.readableBytes());
        start(head);
        finish(body);
    }

    void send(JsonMessage message) {
        HttpResponse head = newHead(HttpResponseStatus.OK, JSON);
        HttpUtil.setContentLength(head, message.jsonBytes());
        start(head);
        context.write(message.between("", ""));
        finish(Unpooled.EMPTY_BUFFER);
    }

    /**
     * Sends a message of a stream as one HTTP chunk, because some clients decode each chunk
     * separately.
     */
    ChannelFuture sendPart(JsonMessage message) {
        startStream(HttpResponseStatus.OK);
        String prefix = "{\"result\":";
        String suffix = "}\n";
        if (version.equals(HttpVersion.HTTP_1_1)) { // the message bypasses the HTTP encoder
            prefix =
                    Long.toHexString(prefix.length() + message.jsonBytes() + suffix.length())
                            + "\r\n"
                            + prefix;
            suffix += "\r\n";
        }
        return context.writeAndFlush(message.between(prefix, suffix));
    }

    /** Sends a piece of a body of unknown length, which {@link #sendLastPart} ends. */
    Future<?> sendPiece(byte[] piece) {
        startStream(HttpResponseStatus.OK);
        return context.writeAndFlush(new DefaultHttpContent(Unpooled.wrappedBuffer(piece)));
    }

    boolean hasStarted() {
        return started;
    }

    /** Ends a stream. The status applies only if no message has been sent. */
    void sendLastPart(HttpResponseStatus status, ByteBuf part) {
        startStream(status);
        finish(part);
    }

    private void startStream(HttpResponseStatus status) {
        if (!started) {
            HttpResponse head = newHead(status, JSON);
            boolean hasChunks = version.equals(HttpVersion.HTTP_1_1);
            HttpUtil.setTransferEncodingChunked(head, hasChunks);
            keepAlive &= hasChunks;
            start(head);
        }
    }

    private HttpResponse newHead(HttpResponseStatus status, String contentType) {
        HttpResponse head = new DefaultHttpResponse(version, status);
        head.headers()
                .set(HttpHeaderNames.CONTENT_TYPE, contentType)
                .set("x-content-type-options", "nosniff");
        if (status.equals(HttpResponseStatus.METHOD_NOT_ALLOWED)) {
            head.headers().set(HttpHeaderNames.ALLOW, "GET");
        }
        return head;
    }

    private void start(HttpResponse head) {
        started = true;
        HttpUtil.setKeepAlive(head, keepAlive);
        context.write(head);
    }

    private void finish(ByteBuf last) {
        context.writeAndFlush(new DefaultLastHttpContent(last))
                .addListener(write -> {
                    if (!keepAlive || !write.isSuccess()) {
                        context.close();
                    }
                    ended.trySuccess(write.isSuccess());
                });
    }
}
