package io.flaredb.server.admission;

import io.flaredb.runtime.HeapBudget;

/**
 * The thread and memory limits for reads. When a limit is reached, the store rejects reads with
 * {@code ServerIsBusy}. All values must be positive.
 *
 * @param threads the number of read threads. It should exceed the number of CPU cores because reads
 *     block on the disk.
 * @param maxQueuedBytes the maximum total size of queued requests, including 2 KiB of overhead for
 *     each
 * @param maxResponseBytes the size of keys and values at which a scan or batch get ends its page.
 *     The default keeps a message below 4 MiB, the default limit of gRPC clients.
 * @param maxUnsentBytes the maximum total size of responses that clients have not read yet. Above
 *     it, reads are rejected and conflicts omit the current value.
 */
public record ReadLimits(
        int threads, long maxQueuedBytes, int maxResponseBytes, long maxUnsentBytes) {

    private static final int DEFAULT_RESPONSE_BYTES = (4 << 20) - (256 << 10);

    /** Long scans may occupy two. */
    private static final int MIN_THREADS = 3;

    public static final ReadLimits DEFAULT = forMachine(Runtime.getRuntime().availableProcessors());

    /** Limits the thread count so that one full response per thread fits in their budget. */
    private static ReadLimits forMachine(int cores) {
        long maxThreads =
                Math.max(MIN_THREADS, HeapBudget.READ_PAGES.bytes() / DEFAULT_RESPONSE_BYTES);
        return new ReadLimits(
                (int) Math.min(Math.max(16, 4 * cores), maxThreads),
                HeapBudget.QUEUED_READS.bytes(),
                DEFAULT_RESPONSE_BYTES,
                HeapBudget.UNSENT_RESPONSES.bytes());
    }

    public ReadLimits {
        requirePositive("threads", threads);

        requirePositive("max-queued-bytes", maxQueuedBytes);
        requirePositive("max-response-bytes", maxResponseBytes);
        requirePositive("max-unsent-bytes", maxUnsentBytes);
    }

    private static void requirePositive(String name, long value) {
        if (value <= 0) {
            throw new IllegalArgumentException(
                    "read." + name + " is " + value + "; it must be at least 1");
        }
    }
}
