package io.flaredb.client.internal.transport;

import io.grpc.Attributes;
import io.grpc.ClientStreamTracer;
import io.grpc.Metadata;
import java.util.concurrent.TimeUnit;
import org.jspecify.annotations.Nullable;

/**
 * Records whether a call has been assigned to a connection. Before that, no part of it can have
 * been sent. The actual write would be a more precise signal, but gRPC reports it only afterwards.
 */
public final class SentTracer extends ClientStreamTracer.Factory {
    /** A server is not expected to respond faster than this on a new connection. */
    private static final long MIN_RESPONSE_NANOS = TimeUnit.MILLISECONDS.toNanos(200);

    private final long createdNanos = System.nanoTime();
    private volatile long sentNanos;
    private volatile boolean maybeSent;

    /** Returns false only if the server cannot have received any part of the call. */
    public boolean maybeSent() {
        return maybeSent;
    }

    /**
     * Explains a timeout if the client used up most of the time before it sent the call.
     *
     * @return a phrase that follows the server's name, or null if the call was not sent late
     */
    public @Nullable String describeLateSend() {
        if (!maybeSent) {
            return null;
        }
        long waitedNanos = System.nanoTime() - sentNanos;
        return waitedNanos < Math.min(MIN_RESPONSE_NANOS, sentNanos - createdNanos)
                ? "had no time to respond: the client sent the request only "
                        + TimeUnit.NANOSECONDS.toMillis(waitedNanos)
                        + " ms before the deadline"
                : null;
    }

    @Override
    public ClientStreamTracer newClientStreamTracer(
            ClientStreamTracer.StreamInfo info, Metadata headers) {
        return new ClientStreamTracer() {
            @Override
            public void streamCreated(Attributes transport, Metadata headers) {
                sentNanos = System.nanoTime();
                maybeSent = true;
            }
        };
    }
}
