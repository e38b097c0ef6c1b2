package io.flaredb.rpc;

import io.grpc.ForwardingServerCall.SimpleForwardingServerCall;
import io.grpc.Metadata;
import io.grpc.ServerCall;
import io.grpc.Status;

/**
 * A server call that the server may close while its service is still sending. Output after the
 * first close or after a cancellation is discarded. Thread-safe.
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
    public synchronized void sendHeaders(Metadata headers) {
        if (isOpen()) {
            super.sendHeaders(headers);
        }
    }

    @Override
    public synchronized void sendMessage(R message) {
        if (isOpen()) {
            super.sendMessage(message);
        }
    }

    @Override
    public synchronized void close(Status status, Metadata trailers) {
        if (isOpen()) {
            closed = true;
            super.close(abbreviate(status), trailers);
        }
    }

    /** A cancelled call may have outlived the server, whose event loops then reject all output. */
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
