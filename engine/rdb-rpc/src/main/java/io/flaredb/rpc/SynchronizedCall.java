package io.flaredb.rpc;

import io.grpc.ForwardingServerCall.SimpleForwardingServerCall;
import io.grpc.Metadata;
import io.grpc.ServerCall;
import io.grpc.Status;
import java.util.concurrent.RejectedExecutionException;

/**
 * A server call that the server may close while its service is still sending. Output after the
 * first close, a cancellation or the shutdown is discarded. Thread-safe.
 */
final class SynchronizedCall<Q, R> extends SimpleForwardingServerCall<Q, R> {
    /**
     * An error message may quote the request. A client rejects trailers above 8 KiB, and would then
     * lose the status code as well.
     */
    private static final int MAX_DESCRIPTION_CHARS = 2_000;

    private boolean closed; // Guarded by this; ServerCall is not thread-safe.

    SynchronizedCall(ServerCall<Q, R> call) {
        super(call);
    }

    @Override
    public void request(int messages) {
        unlessTerminated(() -> super.request(messages));
    }

    @Override
    public synchronized void sendHeaders(Metadata headers) {
        if (isOpen()) {
            unlessTerminated(() -> super.sendHeaders(headers));
        }
    }

    @Override
    public synchronized void sendMessage(R message) {
        if (isOpen()) {
            unlessTerminated(() -> super.sendMessage(message));
        }
    }

    @Override
    public synchronized void close(Status status, Metadata trailers) {
        if (isOpen()) {
            closed = true;
            unlessTerminated(() -> super.close(abbreviate(status), trailers));
        }
    }

    /** The event loops can terminate after a handler's thread has found its call open. */
    private static void unlessTerminated(Runnable operation) {
        try {
            operation.run();
        } catch (RejectedExecutionException terminated) {
            // The connection is already closed.
        }
    }

    private boolean isOpen() {
        return !closed && !isCancelled();
    }

    private static Status abbreviate(Status status) {
        String description = status.getDescription();
        return description == null || description.length() <= MAX_DESCRIPTION_CHARS
                ? status
                : status.withDescription(description.substring(0, MAX_DESCRIPTION_CHARS) + "...");
    }
}
