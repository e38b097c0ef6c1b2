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
import java.util.Collection;
import java.util.Map;
import java.util.concurrent.atomic.AtomicLong;
import java.util.function.Function;
import java.util.stream.Collectors;
import org.jspecify.annotations.Nullable;

/**
 * Bounds the memory that clients' requests take until they are answered, over all connections. gRPC
 * takes in whatever is sent, as many messages of the largest size at once as there are calls; so a
 * request is refused with RESOURCE_EXHAUSTED while it arrives, as soon as there is no room for more
 * of it.
 *
 * <p>One that is alone has room whatever its size. Up to {@value #UNCOUNTED_BYTES} bytes of each
 * are not counted. What comes on a stream counts until it is whole, and then belongs to who reads
 * the stream; of these only messages of more than {@value #LARGE_BYTES} bytes are refused, since
 * with one goes its stream and all that is under way there. Thread-safe.
 */
final class InboundMemoryLimiter extends ServerStreamTracer.Factory implements ServerInterceptor {
    /** gRPC itself takes more for a call, and what is small need not share a counter. */
    private static final int UNCOUNTED_BYTES = 4 * 1024;

    /** Others have half as much room again: large ones must not keep small ones out. */
    private static final int LARGE_BYTES = 512 * 1024;

    /** A trailer by which gRPC's clients know that they may repeat a call, and when (gRFC A6). */
    private static final Metadata.Key<String> COME_AGAIN_MILLIS =
            Metadata.Key.of("grpc-retry-pushback-ms", Metadata.ASCII_STRING_MARSHALLER);

    private static final Context.Key<Request> OF_CALL = Context.key("arriving-request");

    private static final ServerStreamTracer UNLIMITED = new ServerStreamTracer() {};

    private final AtomicLong bytes = new AtomicLong();
    private final Map<String, MethodDescriptor<?, ?>> methods; // by their full names
    private final long maxBytes;
    private final StatusRuntimeException tooMuch;

    /**
     * @param services those of clients; what comes to others is not limited
     */
    InboundMemoryLimiter(Collection<ServiceDescriptor> services, long maxBytes) {
        this.methods =
                services.stream()
                        .flatMap(service -> service.getMethods().stream())
                        .collect(
                                Collectors.toUnmodifiableMap(
                                        MethodDescriptor::getFullMethodName, Function.identity()));
        this.maxBytes = maxBytes;
        this.tooMuch =
                Status.RESOURCE_EXHAUSTED
                        .withDescription(
                                "more than %d bytes of large requests are on their way to this server"
                                        .formatted(maxBytes))
                        .asRuntimeException();
    }

    @Override
    public ServerStreamTracer newServerStreamTracer(String method, Metadata headers) {
        MethodDescriptor<?, ?> limited = methods.get(method);
        return limited == null ? UNLIMITED : new Request(limited.getType().clientSendsOneMessage());
    }

    @Override
    public <Q, R> ServerCall.Listener<Q> interceptCall(
            ServerCall<Q, R> call, Metadata headers, ServerCallHandler<Q, R> next) {
        Request request = OF_CALL.get();
        if (request != null) {
            request.call = call;
        }
        return next.startCall(call, headers);
    }

    /** Of one call, or one message of a stream after the other; on its connection's event loop. */
    private final class Request extends ServerStreamTracer {
        private final boolean isAlone;
        private @Nullable ServerCall<?, ?> call;
        private long arrived;
        private long counted;

        Request(boolean isAlone) {
            this.isAlone = isAlone;
        }

        @Override
        public Context filterContext(Context context) {
            return context.withValue(OF_CALL, this);
        }

        @Override
        public void inboundWireSize(long more) {
            arrived += more;
            if (arrived <= UNCOUNTED_BYTES) {
                return;
            }
            long all = bytes.addAndGet(arrived - counted);
            counted = arrived;
            boolean isLarge = arrived > LARGE_BYTES;
            long room = isLarge ? maxBytes : maxBytes + maxBytes / 2;
            if (all > room && all > arrived && (isLarge || isAlone)) {
                throw tooMuch; // ends the call, as gRPC does with a message that is too large
            }
        }

        @Override
        public void inboundMessageRead(int number, long wireBytes, long plainBytes) {
            if (!isAlone) {
                forget();
            }
        }

        @Override
        public void streamClosed(Status status) {
            forget();
            if (call != null && status.getCode() == Status.Code.RESOURCE_EXHAUSTED) {
                Metadata trailers = new Metadata();
                // Not for its size, say, nor with others that may have happened.
                if (status == tooMuch.getStatus() && isAlone) {
                    trailers.put(COME_AGAIN_MILLIS, "20");
                }
                closeBeforeReset(call, status, trailers);
            }
        }

        private void forget() {
            bytes.addAndGet(-counted);
            arrived = 0;
            counted = 0;
        }
    }

    /**
     * gRPC, left alone, would only say why it refuses a message. Then it drops what still comes,
     * and tells nobody that there is room for more: a client that has sent all it has to say would
     * keep the rest for ever. Where the answer has gone before, it resets the stream too.
     */
    private static void closeBeforeReset(ServerCall<?, ?> call, Status status, Metadata trailers) {
        try {
            call.close(status, trailers);
        } catch (IllegalStateException e) {
            // It is closed: the status is the service's own.
        }
    }
}
