package io.flaredb.rpc.memory;

import io.flaredb.rpc.auth.CallerIdentity;
import io.flaredb.runtime.HeapBudget;
import io.flaredb.runtime.RejectionReason;
import io.grpc.Attributes;
import io.grpc.Context;
import io.grpc.ForwardingServerCall.SimpleForwardingServerCall;
import io.grpc.Metadata;
import io.grpc.MethodDescriptor;
import io.grpc.ServerCall;
import io.grpc.ServerCallHandler;
import io.grpc.ServerInterceptor;
import io.grpc.ServerStreamTracer;
import io.grpc.ServerTransportFilter;
import io.grpc.ServiceDescriptor;
import io.grpc.Status;
import io.grpc.netty.shaded.io.grpc.netty.NettyServerBuilder;
import io.grpc.netty.shaded.io.netty.channel.Channel;
import io.grpc.netty.shaded.io.netty.handler.codec.http2.Http2ConnectionHandler;
import java.util.Objects;
import java.util.Set;
import java.util.concurrent.ConcurrentHashMap;
import java.util.function.Consumer;
import java.util.function.Function;
import java.util.function.LongSupplier;
import org.jspecify.annotations.Nullable;

/**
 * Limits the memory of the open calls and the buffered requests of a server, for all its ports and
 * connections together. gRPC has no such limit: it accepts any number of calls, and buffers a
 * message of the maximum size for each.
 *
 * <p>This class owns the pools. An {@link Http2Guard} observes each connection, and a {@link
 * CallMemory} charges each call. Thread-safe.
 */
public final class InboundMemoryLimiter {
    /** The maximum size of a request without credentials, on a server with TLS. */
    public static final int MAX_ANONYMOUS_REQUEST_BYTES = 4 << 10;

    /** The status of a request above {@link #MAX_ANONYMOUS_REQUEST_BYTES}. */
    public static final Status ANONYMOUS_REQUEST_TOO_LARGE =
            Status.RESOURCE_EXHAUSTED.withDescription(
                    "the request exceeds %d bytes, the maximum without credentials"
                            .formatted(MAX_ANONYMOUS_REQUEST_BYTES));

    /** The approximate heap size of a decoded field or list element, without its content. */
    private static final int DECODED_FIELD_BYTES = 48;

    private static final int CLIENT_STREAM_WINDOW_BYTES = 192 << 10;
    private static final int PEER_STREAM_WINDOW_BYTES = 8 << 20;

    private static final Attributes.Key<Http2Guard> GUARD = Attributes.Key.create("http2-guard");
    private static final Context.Key<MessageTracer> TRACER = Context.key("message-tracer");

    private final FairMemoryPool openCalls;
    private final FairMemoryPool rejectedCalls;
    private final FairMemoryPool clientMessages;
    private final FairMemoryPool peerMessages;
    private final FairMemoryPool unsentData;

    /** For paused uploads, and for the calls in a {@link CallBacklog}. */
    private final FairMemoryPool waitingCalls;

    private final RejectionBudget rejections;

    /** Replaces the pools for calls and messages for callers without credentials. */
    private final FairMemoryPool anonymous;

    private final Set<String> peerMethods = ConcurrentHashMap.newKeySet();
    private final int maxMessageBytes;
    private final boolean authenticates;
    private final LongSupplier nanoClock;
    private volatile Consumer<RejectionReason> onRejection = reason -> {};

    /**
     * Creates a limiter.
     *
     * @param clientBytes the memory for the messages of clients, which also sizes the pools for
     *     calls
     * @param authenticates whether the server authenticates its callers
     */
    public InboundMemoryLimiter(
            long clientBytes, int maxMessageBytes, boolean authenticates, LongSupplier nanoClock) {
        double scale = (double) clientBytes / HeapBudget.CLIENT_MESSAGES.bytes();
        Function<HeapBudget, FairMemoryPool> pools =
                share ->
                        new FairMemoryPool(Math.round(scale * (double) share.bytes()), nanoClock)
                                .meteredAs(share);
        this.openCalls = pools.apply(HeapBudget.OPEN_CALLS);
        this.rejectedCalls = pools.apply(HeapBudget.REJECTED_CALLS);
        this.clientMessages = pools.apply(HeapBudget.CLIENT_MESSAGES);
        this.peerMessages =
                new FairMemoryPool(HeapBudget.PEER_MESSAGES.bytes(), nanoClock)
                        .meteredAs(HeapBudget.PEER_MESSAGES);
        this.unsentData = pools.apply(HeapBudget.UNSENT_MESSAGES);
        this.waitingCalls = pools.apply(HeapBudget.WAITING_CALLS);
        this.anonymous = pools.apply(HeapBudget.ANONYMOUS_CALLS);
        this.maxMessageBytes = maxMessageBytes;
        this.authenticates = authenticates;
        this.nanoClock = nanoClock;
        this.rejections =
                new RejectionBudget(RejectionBudget.DEFAULT_PER_SECOND, nanoClock.getAsLong());
    }

    /**
     * Applies the limits to a port with a direct executor. Add the interceptors that authenticate
     * calls afterwards, so that they run first.
     *
     * @param channels returns the channel of a transport, or null if it is closed
     */
    public void install(NettyServerBuilder port, Function<Attributes, @Nullable Channel> channels) {
        port.flowControlWindow(CallMemory.INITIAL_WINDOW_BYTES);
        port.addTransportFilter(
                new ServerTransportFilter() {
                    @Override
                    public Attributes transportReady(Attributes transport) {
                        Channel channel = channels.apply(transport);
                        if (channel == null) {
                            return transport;
                        }
                        var http2 = channel.pipeline().context(Http2ConnectionHandler.class);
                        var guard =
                                new Http2Guard(
                                        http2,
                                        anonymous,
                                        rejectedCalls,
                                        unsentData,
                                        waitingCalls,
                                        rejections,
                                        nanoClock);
                        return transport.toBuilder().set(GUARD, guard).build();
                    }
                });
        port.addStreamTracerFactory(
                new ServerStreamTracer.Factory() {
                    @Override
                    public ServerStreamTracer newServerStreamTracer(
                            String method, Metadata headers) {
                        return new MessageTracer();
                    }
                });
        port.intercept(new Admission());
    }

    /** Sets the listener that counts the rejected calls. It must not block. */
    public void onRejection(Consumer<RejectionReason> listener) {
        onRejection = listener;
    }

    /** Counts the requests of a service as messages of other servers. */
    public void addPeerService(ServiceDescriptor service) {
        service.getMethods().forEach(method -> peerMethods.add(method.getFullMethodName()));
    }

    /**
     * Counts the objects that the current call's request is about to be decoded into.
     *
     * @throws io.grpc.StatusRuntimeException if they exceed the limit
     */
    public static void admitDecodedFields(int fields) {
        admitDecodedBytes((long) fields * DECODED_FIELD_BYTES);
    }

    /** Like {@link #admitDecodedFields}, for the size to which a request has expanded. */
    public static void admitDecodedBytes(long decodedBytes) {
        CallMemory memory = decodedBytes > CallMemory.SMALL_BYTES ? currentCall() : null;
        if (memory != null) {
            memory.addDecoded(decodedBytes);
        }
    }

    /** Returns the maximum size of a request of the current call. */
    public static int maxRequestBytes() {
        CallMemory memory = currentCall();
        return memory == null ? Integer.MAX_VALUE : memory.maxMessageBytes();
    }

    static ResponseWriter currentResponse() {
        return Objects.requireNonNull(TRACER.get().response);
    }

    static @Nullable CallMemory currentCall() {
        MessageTracer tracer = TRACER.get();
        return tracer == null ? null : tracer.memory;
    }

    private CallMemory.Limits limitsOf(CallerIdentity caller, MethodDescriptor<?, ?> method) {
        if (authenticates && caller.kind() == CallerIdentity.Kind.ANONYMOUS) {
            return new CallMemory.Limits(
                    anonymous,
                    anonymous,
                    anonymous,
                    MAX_ANONYMOUS_REQUEST_BYTES,
                    0,
                    true,
                    onRejection);
        }
        boolean isPeer = peerMethods.contains(method.getFullMethodName());
        return new CallMemory.Limits(
                openCalls,
                isPeer ? peerMessages : clientMessages,
                waitingCalls,
                maxMessageBytes,
                isPeer ? PEER_STREAM_WINDOW_BYTES : CLIENT_STREAM_WINDOW_BYTES,
                false,
                onRejection);
    }

    private final class Admission implements ServerInterceptor {
        @Override
        public <Q, R> ServerCall.Listener<Q> interceptCall(
                ServerCall<Q, R> call, Metadata headers, ServerCallHandler<Q, R> next) {
            Http2Guard guard = call.getAttributes().get(GUARD);
            if (guard == null) { // the connection is closed
                return new ServerCall.Listener<>() {};
            }
            CallerIdentity caller = CallerIdentity.current();
            MethodDescriptor<Q, R> method = call.getMethodDescriptor();
            CallMemory.Limits limits = limitsOf(caller, method);
            CallMemory memory = guard.tryAdmit(caller, method.getType(), limits);
            if (memory == null) {
                Status rejection = limits.reject(RejectionReason.CALL_MEMORY);
                call.close(rejection, CallMemory.retryPushback(rejection));
                return new ServerCall.Listener<>() {};
            }
            TRACER.get().memory = memory;
            TRACER.get().response = guard.startingResponse();
            return next.startCall(
                    new SimpleForwardingServerCall<>(call) {
                        @Override
                        public void close(Status status, Metadata trailers) {
                            memory.onFinished();
                            super.close(status, trailers);
                        }
                    },
                    headers);
        }
    }

    /** Confined to the connection's event loop. */
    private static final class MessageTracer extends ServerStreamTracer {
        private @Nullable CallMemory memory;
        private @Nullable ResponseWriter response;

        @Override
        public Context filterContext(Context context) {
            return context.withValue(TRACER, this);
        }

        @Override
        public void inboundMessageRead(int number, long wireBytes, long plainBytes) {
            if (memory != null) {
                memory.onDelivered(wireBytes);
            }
        }
    }
}
