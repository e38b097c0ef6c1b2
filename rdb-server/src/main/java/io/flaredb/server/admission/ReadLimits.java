package io.flaredb.server.admission;

/**
 * What a store reads at once before it answers {@code ServerIsBusy}.
 *
 * @param threads that read; more than processors, since reads wait for the disk
 * @param maxQueued most reads that wait for a thread
 * @param maxQueuedBytes of requests whose reads wait for a thread, with 2 KiB for each
 * @param maxResponseBytes size of keys and values at which a scan or batch get ends one response;
 *     by default the whole message is less than 4 MiB, the most that gRPC's clients take unless
 *     told otherwise
 * @param maxUnsentBytes of answers that wait to be sent, because their callers do not take them;
 *     beyond that nothing is read, and conflicts leave their values out
 */
public record ReadLimits(
        int threads,
        int maxQueued,
        long maxQueuedBytes,
        int maxResponseBytes,
        long maxUnsentBytes) {

    private static final int USUAL_RESPONSE_BYTES = (4 << 20) - (256 << 10);

    public static final ReadLimits DEFAULT =
            forMachine(
                    Runtime.getRuntime().availableProcessors(), Runtime.getRuntime().maxMemory());

    /** Each thread may have an answer in its hands: all together take an eighth of the heap. */
    static ReadLimits forMachine(int processors, long heapBytes) {
        long most = Math.max(2, heapBytes / 8 / USUAL_RESPONSE_BYTES);
        return new ReadLimits(
                (int) Math.min(Math.max(16, 4 * processors), most),
                16_384,
                Math.min(64L << 20, heapBytes / 16),
                USUAL_RESPONSE_BYTES,
                heapBytes / 8);
    }

    public ReadLimits {
        requirePositive("threads", threads);
        requirePositive("max-waiting", maxQueued);
        requirePositive("max-waiting-bytes", maxQueuedBytes);
        requirePositive("max-response-bytes", maxResponseBytes);
        requirePositive("max-unsent-bytes", maxUnsentBytes);
    }

    private static void requirePositive(String name, long value) {
        if (value <= 0) {
            throw new IllegalArgumentException(
                    "read." + name + " is " + value + ": allowed are 1 and more");
        }
    }
}
