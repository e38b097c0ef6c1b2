package io.flaredb.server.admission;

import com.google.protobuf.MessageLite;
import io.flaredb.proto.kv.ExtensionRequest;
import java.util.concurrent.atomic.AtomicLong;

/**
 * Bounds the memory of accepted requests, so that a slow disk or quorum causes {@code ServerIsBusy}
 * instead of exhausting the heap. Thread-safe.
 */
public final class RequestMemoryBudget {
    /** The approximate overhead of a request: its call state, futures and queue nodes. */
    public static final int REQUEST_OVERHEAD_BYTES = 2_048;

    private final AtomicLong reservedBytes = new AtomicLong();
    private final long maxBytes;
    private volatile boolean closed;

    public RequestMemoryBudget(long maxBytes) {
        this.maxBytes = maxBytes;
    }

    /**
     * Returns the size to reserve for a request. The decoded form of an extension's payload counts
     * as at most half of the budget, so that one request leaves room for others.
     */
    public static int sizeOf(MessageLite request, long budgetBytes) {
        int sizeBytes = request.getSerializedSize();
        return request instanceof ExtensionRequest call
                ? Math.max(
                        sizeBytes,
                        (int) Math.min((long) sizeBytes + call.getDecodedBytes(), budgetBytes / 2))
                : sizeBytes;
    }

    /** Reserves memory for a request. Returns false if the budget is exhausted or closed. */
    public boolean tryReserve(long requestBytes) {
        long bytes = requestBytes + REQUEST_OVERHEAD_BYTES;
        // Reserve before reading closed. Shutdown sets closed before it checks isEmpty().
        long before = reservedBytes.getAndAdd(bytes);
        // A request larger than the budget is admitted if it is the only one.
        boolean fits = before == 0 || before + bytes <= maxBytes;
        if (fits && !closed) {
            return true;
        }
        reservedBytes.addAndGet(-bytes);
        return false;
    }

    public void release(long requestBytes) {
        reservedBytes.addAndGet(-requestBytes - REQUEST_OVERHEAD_BYTES);
    }

    /** Rejects all further reservations, so that the budget drains under any load. */
    public void close() {
        closed = true;
    }

    /** Returns the reserved memory, including the overhead of each request. */
    long reservedBytes() {
        return reservedBytes.get();
    }

    /** Returns whether no memory is reserved. */
    public boolean isEmpty() {
        return reservedBytes.get() == 0;
    }
}
