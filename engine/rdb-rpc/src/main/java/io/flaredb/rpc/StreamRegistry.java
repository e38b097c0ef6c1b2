package io.flaredb.rpc;

import io.grpc.ForwardingServerCallListener.SimpleForwardingServerCallListener;
import io.grpc.Metadata;
import io.grpc.MethodDescriptor.MethodType;
import io.grpc.ServerCall;
import io.grpc.ServerCallHandler;
import io.grpc.ServerInterceptor;
import io.grpc.Status;
import java.util.Set;
import java.util.concurrent.ConcurrentHashMap;

/**
 * Tracks open streaming calls so that the server can close them at shutdown. Streams such as health
 * watches are normally closed by the client and would otherwise delay a graceful shutdown.
 * Thread-safe.
 */
public final class StreamRegistry implements ServerInterceptor {
    private final Status closeStatus;
    private final Set<SynchronizedCall<?, ?>> open = ConcurrentHashMap.newKeySet();
    private volatile boolean shutDown;

    /**
     * Creates a registry.
     *
     * @param closeStatus the status that clients receive when the server closes their streams
     */
    public StreamRegistry(Status closeStatus) {
        this.closeStatus = closeStatus;
    }

    @Override
    public <Q, R> ServerCall.Listener<Q> interceptCall(
            ServerCall<Q, R> call, Metadata headers, ServerCallHandler<Q, R> next) {
        if (call.getMethodDescriptor().getType() == MethodType.UNARY) {
            return next.startCall(call, headers);
        }
        SynchronizedCall<Q, R> stream = new SynchronizedCall<>(call);
        open.add(stream);
        if (shutDown) { // A concurrent closeAll() may have missed this stream.
            stream.close(closeStatus, new Metadata());
        }
        return new SimpleForwardingServerCallListener<>(next.startCall(stream, headers)) {
            @Override
            public void onComplete() {
                open.remove(stream);
                super.onComplete();
            }

            @Override
            public void onCancel() {
                open.remove(stream);
                super.onCancel();
            }
        };
    }

    /** Closes all open streams. Streams that open later are closed immediately. */
    public void closeAll() {
        shutDown = true;
        closeOpen();
    }

    public boolean isEmpty() {
        return open.isEmpty();
    }

    /** Returns the number of open streams. */
    public int size() {
        return open.size();
    }

    /** Closes the open streams, and accepts further ones. */
    public void closeOpen() {
        open.forEach(stream -> stream.close(closeStatus, new Metadata()));
    }
}
