package io.flaredb.rpc.memory;

import io.grpc.Metadata;

/**
 * Lets a service delay a call whose request has not been decoded. Confined to the call's event
 * loop. The default methods suit a transport that limits its own memory.
 */
public interface InboundCall {
    /** Returns the call that is starting. */
    static InboundCall current() {
        CallMemory memory = InboundMemoryLimiter.currentCall();
        return memory == null ? new InboundCall() {} : memory;
    }

    /** Returns the trailers of a call that had no effect and may be retried. */
    static Metadata retryPushback() {
        return CallMemory.retryPushback();
    }

    /**
     * Buffers the request of a unary call. The caller must not ask gRPC for it until then. If there
     * is no memory for a large request, flow control keeps it at the client for up to {@code
     * maxWaitNanos}.
     */
    default void awaitRequest(long maxWaitNanos, Runnable onReceived) {
        onReceived.run();
    }

    /** Returns the size of a single request, or of a stream's last delivered message. */
    default long messageBytes() {
        return 0;
    }

    /** Allows the eviction of a call whose request has been received, until {@link #tryResume}. */
    default void suspend() {}

    /** Returns false if the call has been evicted. */
    default boolean tryResume() {
        return true;
    }
}
