package io.flaredb.rpc;

import io.grpc.Context;
import io.grpc.Metadata;
import io.grpc.MethodDescriptor;
import io.grpc.ServerCall;
import io.grpc.ServerCallHandler;
import io.grpc.ServerInterceptor;
import io.grpc.ServerStreamTracer;
import io.grpc.ServiceDescriptor;
import io.grpc.Status;
import io.grpc.StatusRuntimeException;
import java.util.Map;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.atomic.AtomicLong;
import org.jspecify.annotations.Nullable;

/**
 * Limits the total memory held by in-flight requests across all connections.
 *
 * <p>gRPC has no such limit: it buffers one message of the maximum size for every open call. This
 * class counts bytes as they arrive and fails a request with RESOURCE_EXHAUSTED as soon as it would
 * exceed the limit.
 *
 * <ul>
 *   <li>A request is always admitted if no other request is being counted.
 *   <li>Requests of up to {@value #UNCOUNTED_BYTES} bytes are not counted.
 *   <li>A unary request is counted until its call closes. A stream message is counted until it has
 *       fully arrived; the stream's handler accounts for it after that.
 *   <li>The objects that a unary request is decoded into are counted as well.
 *   <li>On a stream, only messages larger than {@value #LARGE_BYTES} bytes are rejected, because a
 *       rejection closes the stream and fails every request in flight on it.
 * </ul>
 *
 * <p>Thread-safe.
 */
final class InboundMemoryLimiter extends ServerStreamTracer.Factory implements ServerInterceptor {
    /**
     * Below this size, gRPC's own per-call overhead dominates. Skipping small requests also avoids
     * contention on the shared counter.
     */
    private static final int UNCOUNTED_BYTES = 4 * 1024;

    /**
     * Requests up to this size may exceed the limit by 50%, so large requests cannot starve them.
     */
    private static final int LARGE_BYTES = 512 * 1024;

    /** The approximate heap size of a decoded field or list element, without its content. */
    private static final int DECODED_FIELD_BYTES = 48;

    /**
     * The trailer that tells a gRPC client that it may retry the call, and after what delay (gRFC
     * A6).
     */
    private static final Metadata.Key<String> RETRY_PUSHBACK_MILLIS =
            Metadata.Key.of("grpc-retry-pushback-ms", Metadata.ASCII_STRING_MARSHALLER);

    private static final Context.Key<RequestTracer> TRACER = Context.key("arriving-request");

    private static final ServerStreamTracer UNLIMITED = new ServerStreamTracer() {};

    private final AtomicLong bytes = new AtomicLong();
    private final Map<String, MethodDescriptor<?, ?>> methods =
            new ConcurrentHashMap<>(); // by full method name
    private final long maxBytes;
    private final StatusRuntimeException limitExceeded;

    InboundMemoryLimiter(long maxBytes) {
        this.maxBytes = maxBytes;
        this.limitExceeded =
                Status.RESOURCE_EXHAUSTED
                        .withDescription(
                                "server is overloaded: more than %d bytes of large requests are in flight"
                                        .formatted(maxBytes))
                        .asRuntimeException();
    }

    /** Counts the requests of a service against this limit. */
    void add(ServiceDescriptor service) {
        service.getMethods().forEach(method -> methods.put(method.getFullMethodName(), method));
    }

    /**
     * Counts the objects that the current call's request is about to be decoded into.
     *
     * @throws StatusRuntimeException if they exceed the limit
     */
    static void admitDecodedFields(int fields) {
        admitDecodedBytes((long) fields * DECODED_FIELD_BYTES);
    }

    /** Like {@link #admitDecodedFields}, for the size to which a request has expanded. */
    static void admitDecodedBytes(long decodedBytes) {
        RequestTracer request = decodedBytes > UNCOUNTED_BYTES ? TRACER.get() : null;
        if (request != null && request.isUnary) {
            try {
                request.inboundWireSize(decodedBytes);
            } catch (StatusRuntimeException e) {
                throw e.getStatus().asRuntimeException(retryPushback());
            }
        }
    }

    private static Metadata retryPushback() {
        Metadata trailers = new Metadata();
        trailers.put(RETRY_PUSHBACK_MILLIS, "20");
        return trailers;
    }

    @Override
    public ServerStreamTracer newServerStreamTracer(String method, Metadata headers) {
        MethodDescriptor<?, ?> limited = methods.get(method);
        return limited == null
                ? UNLIMITED
                : new RequestTracer(limited.getType().clientSendsOneMessage());
    }

    @Override
    public <Q, R> ServerCall.Listener<Q> interceptCall(
            ServerCall<Q, R> call, Metadata headers, ServerCallHandler<Q, R> next) {
        RequestTracer request = TRACER.get();
        if (request != null) {
            request.call = call;
        }
        return next.startCall(call, headers);
    }

    /**
     * Tracks a unary request, or the current message of a stream. Runs on the connection's event
     * loop.
     */
    private final class RequestTracer extends ServerStreamTracer {
        private final boolean isUnary;
        private @Nullable ServerCall<?, ?> call;
        private long receivedBytes;
        private long countedBytes;

        RequestTracer(boolean isUnary) {
            this.isUnary = isUnary;
        }

        @Override
        public Context filterContext(Context context) {
            return context.withValue(TRACER, this);
        }

        @Override
        public void inboundWireSize(long deltaBytes) {
            receivedBytes += deltaBytes;
            if (receivedBytes <= UNCOUNTED_BYTES) {
                return;
            }
            long totalBytes = bytes.addAndGet(receivedBytes - countedBytes);
            countedBytes = receivedBytes;
            boolean isLarge = receivedBytes > LARGE_BYTES;
            long limit = isLarge ? maxBytes : maxBytes + maxBytes / 2;
            if (totalBytes > limit && totalBytes > receivedBytes && (isLarge || isUnary)) {
                throw limitExceeded; // gRPC fails the call, as it does for an oversized message.
            }
        }

        @Override
        public void inboundMessageRead(int number, long wireBytes, long plainBytes) {
            if (!isUnary) {
                release();
            }
        }

        @Override
        public void streamClosed(Status status) {
            release();
            if (call != null && status.getCode() == Status.Code.RESOURCE_EXHAUSTED) {
                // Allow a retry only if this limiter rejected a unary call. An oversized message
                // would fail again, and earlier requests on a stream may have been applied.
                boolean mayRetry = status == limitExceeded.getStatus() && isUnary;
                closeBeforeReset(call, status, mayRetry ? retryPushback() : new Metadata());
            }
        }

        private void release() {
            bytes.addAndGet(-countedBytes);
            receivedBytes = 0;
            countedBytes = 0;
        }
    }

    /**
     * Closes the call explicitly so that gRPC also resets the HTTP/2 stream. Otherwise gRPC sends
     * only the status and discards further data without sending window updates, so the client would
     * hold its unsent data forever.
     */
    private static void closeBeforeReset(ServerCall<?, ?> call, Status status, Metadata trailers) {
        try {
            call.close(status, trailers);
        } catch (IllegalStateException e) {
            // The service has already closed the call with its own status.
        }
    }
}
