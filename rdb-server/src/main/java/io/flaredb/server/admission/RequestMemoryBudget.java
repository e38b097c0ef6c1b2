package io.flaredb.server.admission;

import java.util.concurrent.atomic.AtomicLong;

/**
 * The memory of requests that were accepted and wait, bounded, so that a slow disk or a slow
 * majority turns into {@code ServerIsBusy} and not into a full heap. Thread-safe.
 */
public final class RequestMemoryBudget {
    /**
     * What a request takes beside its bytes, roughly: the state of its call, the futures that lead
     * to its answer, its place in the queues.
     */
    static final int REQUEST_BYTES = 2_048;

    private final AtomicLong waitingBytes = new AtomicLong();
    private final long maxBytes;
    private volatile boolean closed;

    public RequestMemoryBudget(long maxBytes) {
        this.maxBytes = maxBytes;
    }

    /** Whether there is room for one more of so many bytes; if so it counts until it leaves. */
    public boolean tryReserve(long requestBytes) {
        long bytes = requestBytes + REQUEST_BYTES;
        // Before looking whether it is closed: who closes does it the other way round.
        long before = waitingBytes.getAndAdd(bytes);
        // A single request larger than the bound still passes when nothing else waits.
        boolean fits = before == 0 || before + bytes <= maxBytes;
        if (fits && !closed) {
            return true;
        }
        waitingBytes.addAndGet(-bytes);
        return false;
    }

    public void release(long requestBytes) {
        waitingBytes.addAndGet(-requestBytes - REQUEST_BYTES);
    }

    /** There is room for none any more, so that it becomes empty however many come. */
    public void close() {
        closed = true;
    }

    /** Whether nothing waits. */
    public boolean isEmpty() {
        return waitingBytes.get() == 0;
    }
}
