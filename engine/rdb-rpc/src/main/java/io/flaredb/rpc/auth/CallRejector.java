package io.flaredb.rpc.auth;

import io.grpc.Context;
import io.grpc.Metadata;
import io.grpc.ServerCall;
import io.grpc.ServerStreamTracer;
import io.grpc.Status;
import org.jspecify.annotations.Nullable;

/**
 * Rejects a call without buffering its request.
 *
 * <p>If the server only closed a unary call, gRPC would discard further data without sending window
 * updates, and a Java client would retain the unsent part of a large request until the connection
 * closes. This tracer therefore waits for the start of the request. If the request is large, it
 * throws after closing the call, which makes gRPC reset the HTTP/2 stream.
 *
 * <p>An instance is confined to the event loop of its connection.
 */
public final class CallRejector extends ServerStreamTracer {
    /** Must be installed on every server that has an {@link AccessInterceptor}. */
    public static final ServerStreamTracer.Factory FACTORY =
            new ServerStreamTracer.Factory() {
                @Override
                public ServerStreamTracer newServerStreamTracer(String method, Metadata headers) {
                    return new CallRejector();
                }
            };

    private static final int MAX_DISCARDED_BYTES = 4 * 1024;
    private static final Context.Key<CallRejector> CURRENT = Context.key("call-rejector");

    private @Nullable ServerCall<?, ?> rejected; // null unless a rejected call is still open
    private Status status = Status.OK;
    private long receivedBytes;

    private CallRejector() {}

    /** Rejects the current call, and returns its listener. */
    public static <Q> ServerCall.Listener<Q> reject(ServerCall<Q, ?> call, Status status) {
        CallRejector rejector = CURRENT.get();
        if (rejector == null) { // the call does not use HTTP/2
            call.close(status, new Metadata());
            return new ServerCall.Listener<>() {};
        }
        rejector.rejected = call;
        rejector.status = status;
        if (call.getMethodDescriptor().getType().clientSendsOneMessage()) {
            call.request(1);
        } else {
            rejector.close(); // the client resets a stream that it has not half-closed
        }
        return new ServerCall.Listener<>() {
            @Override
            public void onMessage(Q request) {
                rejector.close();
            }

            @Override
            public void onHalfClose() {
                rejector.close();
            }
        };
    }

    @Override
    public Context filterContext(Context context) {
        return context.withValue(CURRENT, this);
    }

    @Override
    public void inboundWireSize(long bytes) {
        receivedBytes += bytes;
        if (rejected != null && receivedBytes > MAX_DISCARDED_BYTES) {
            close();
            throw status.asRuntimeException();
        }
    }

    private void close() {
        ServerCall<?, ?> call = rejected;
        rejected = null;
        if (call != null) {
            call.close(status, new Metadata());
        }
    }
}
