package io.flaredb.etcd.mvcc;

import io.flaredb.bytes.internal.HeapBudget;
import java.util.concurrent.atomic.AtomicLong;

/**
 * The heap for the responses, watched revisions and log entries that exceed a page. Thread-safe.
 */
public final class LargeRequestMemory {
    /** All key spaces share the heap. */
    public static final LargeRequestMemory OF_PROCESS =
            new LargeRequestMemory(HeapBudget.ETCD_LARGE_REQUESTS.bytes());

    private final AtomicLong usedBytes = new AtomicLong();
    private final long maxBytes;

    public LargeRequestMemory(long maxBytes) {
        this.maxBytes = maxBytes;
    }

    public long maxBytes() {
        return maxBytes;
    }

    public long usedBytes() {
        return usedBytes.get();
    }

    public Reservation newReservation() {
        return new Reservation();
    }

    /** The memory of one request. Not thread-safe. */
    public final class Reservation implements AutoCloseable {
        private long sizeBytes;

        public long sizeBytes() {
            return sizeBytes;
        }

        /** Counts memory even beyond the limit. A negative size shrinks the reservation. */
        public void add(long bytes) {
            if (bytes != 0) {
                sizeBytes += bytes;
                usedBytes.addAndGet(bytes);
            }
        }

        /**
         * Like {@link #add}, but returns false if the request must end because others need the
         * memory. It then releases everything at once, so one of several competing requests
         * succeeds.
         */
        public boolean tryAdd(long bytes) {
            synchronized (LargeRequestMemory.this) {
                add(bytes);
                if (bytes <= 0 || usedBytes.get() <= Math.max(maxBytes, sizeBytes)) {
                    return true;
                }
                close();
                return false;
            }
        }

        @Override
        public void close() {
            add(-sizeBytes);
        }
    }
}
