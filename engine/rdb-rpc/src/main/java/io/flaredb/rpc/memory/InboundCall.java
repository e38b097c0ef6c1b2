package io.flaredb.rpc.memory;

import io.grpc.Metadata;
import io.grpc.Status;
import java.util.concurrent.TimeUnit;

/**
 * Lets a service delay a call whose request has not been decoded. Confined to the call's event
 * loop. The default methods suit a transport that limits its own memory.
 */
public interface InboundCall {
    /** Replaces an absent or later deadline. */
    long MAX_TIMEOUT_NANOS = TimeUnit.MINUTES.toNanos(1);

    /** The queue of a method, as the transport sees it. */
    interface MethodQueue {
        /** Returns whether calls of any connection are waiting. */
        boolean hasWaitingCalls();

        void addWaiting(int calls);

        /** Counts a rejection, and returns its status, which must be a constant. */
        Status reject();
    }

    /**
     * Returns how long a request may wait. Half of its timeout, up to a second, is needed to
     * execute it.
     */
    static long maxWaitNanos(long timeoutNanos) {
        return Math.min(timeoutNanos, MAX_TIMEOUT_NANOS)
                - Math.min(timeoutNanos / 2, TimeUnit.SECONDS.toNanos(1));
    }

    /** Returns the call that is starting. */
    static InboundCall current() {
        CallMemory memory = InboundMemoryLimiter.currentCall();
        return memory == null ? (InboundCall) ResponseWriter.OF_OTHER_TRANSPORT.get() : memory;
    }

    /** Returns the trailers of a call that had no effect and may be retried. */
    static Metadata retryPushback(Status rejection) {
        return CallMemory.retryPushback(rejection);
    }

    /**
     * Buffers the request of a unary call. The caller must not ask gRPC for it until then. If there
     * is no memory for a large request, flow control keeps it at the client for up to {@code
     * maxWaitNanos}.
     */
    default void awaitRequest(long maxWaitNanos, MethodQueue methodQueue, Runnable onReceived) {
        onReceived.run();
    }

    /** Returns the size of a single request, or of a stream's last delivered message. */
    long messageBytes();

    /**
     * Allows the eviction of a call whose request has been received, until {@link #tryResume}.
     * Meanwhile, the connection's further calls of the method wait before gRPC starts them.
     */
    default void suspend() {}

    /**
     * Counts a stream's last message until {@link #releaseDelivered}. The stream fails if there is
     * no memory.
     */
    default void retainDelivered() {}

    default void releaseDelivered() {}

    /** Returns false if the call has been evicted. */
    default boolean tryResume() {
        return true;
    }
}
