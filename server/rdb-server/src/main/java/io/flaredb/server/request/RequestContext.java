package io.flaredb.server.request;

import com.google.protobuf.MessageLite;
import io.flaredb.net.flow.CongestionWindow;
import io.flaredb.rpc.auth.CallerIdentity;
import io.flaredb.server.write.WritePipeline;
import java.time.Duration;
import java.util.concurrent.Executor;
import org.jspecify.annotations.Nullable;

/**
 * Describes the caller of a request and the capabilities of its transport. One context may serve
 * many requests, such as all commands of a stream. Implementations must be thread-safe.
 */
public interface RequestContext {
    CallerIdentity caller();

    /**
     * Returns whether the caller has cancelled the request or its deadline has passed. A read then
     * stops. A write that has been accepted is not affected.
     */
    default boolean isCancelled() {
        return false;
    }

    /** Returns the time until the caller's deadline, or null if it has set none. */
    default @Nullable Duration remainingTime() {
        return null;
    }

    /**
     * Returns whether the transport can buffer another large response. If it cannot, reads are
     * rejected with {@code ServerIsBusy} and conflicts omit the current value.
     */
    default boolean hasResponseCapacity() {
        return true;
    }

    /** Returns whether the transport can buffer this response. A small one always fits. */
    default boolean hasCapacityFor(Object response) {
        return hasResponseCapacity()
                || ((MessageLite) response).getSerializedSize()
                        < CongestionWindow.MIN_REQUEST_BYTES;
    }

    /**
     * Returns the executor that submits writes to the Raft log and completes them. If it defers a
     * task until the current message has been dispatched, that message's writes share one log
     * entry. It must return the same instance each time.
     */
    default Executor writeExecutor() {
        return WritePipeline.UNBATCHED;
    }

    /**
     * Returns the executor for gets that can be served from memory without blocking, or null to run
     * them like any other read.
     */
    default @Nullable Executor memoryReadExecutor() {
        return null;
    }

    /**
     * Returns whether a read may block the thread that calls {@link KvHandler#execute}, which saves
     * a thread switch. A read that must first wait for ReadIndex still runs on a read thread.
     */
    default boolean mayBlockCallingThread() {
        return false;
    }
}
