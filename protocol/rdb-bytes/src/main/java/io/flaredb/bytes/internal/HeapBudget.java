package io.flaredb.bytes.internal;

/**
 * Divides the heap among the queues and caches of a store.
 *
 * <p>From a heap of 512 MiB, the budgets total at most seven eighths of it, of which the two for
 * messages are mostly direct memory. The rest is for the state of regions and connections, for the
 * garbage collector, and for the requests that a full budget still admits to guarantee progress. A
 * new budget must therefore take its share from the others.
 */
public enum HeapBudget {
    /**
     * Requests of clients that are arriving or being decoded. Netty retains entire read buffers for
     * fragments, which can take four times as much direct memory.
     */
    CLIENT_MESSAGES(16, 32, Integer.MAX_VALUE),

    /** The same for other servers, so that clients cannot use up the memory for replication. */
    PEER_MESSAGES(8, 64, Integer.MAX_VALUE),

    /**
     * Writes from their admission to their response. A write is counted once, although its log
     * entry and the messages to followers hold copies.
     */
    WRITES(16, 0, 64),

    /**
     * At most half of {@link #CLIENT_MESSAGES}, because a request that a store forwards to itself
     * counts twice there.
     */
    FORWARDED_REQUESTS(32, 0, 64),

    /** Log entries that followers have received but not applied. */
    UNAPPLIED_ENTRIES(16, 32, Integer.MAX_VALUE),

    /**
     * The drain threshold of the write buffer, which can grow to six times that during a write
     * stall. A drain encodes up to twice the threshold into one array.
     */
    WRITE_BUFFER(64, 0, 256),

    /** Reads that wait for a thread. */
    QUEUED_READS(64, 0, 64),

    /** The responses that the read threads are building. */
    READ_PAGES(16, 0, Integer.MAX_VALUE),

    /** Key-value responses that clients have not read yet. */
    UNSENT_RESPONSES(16, 0, Integer.MAX_VALUE),

    /** Watch responses that clients have not read yet. */
    UNSENT_EVENTS(32, 0, Integer.MAX_VALUE),

    /** The transactions that a store coordinates. */
    TRANSACTIONS(128, 0, 64),

    /** Requests that wait for the locks of transactions. */
    LOCK_WAITS(128, 0, 32),

    /** The newest changes of watched regions. */
    HISTORY_CACHE(64, 0, 32),

    /** The recently used deduplication records. */
    SESSION_CACHE(100, 0, 256),

    /** The nearest deadlines of keys and leases. */
    EXPIRY_QUEUES(32, 0, 256),

    /** The index from leases to their keys. */
    ATTACHED_KEYS(64, 0, 128),

    /** Requests that wait for the lookup or the release of a lease. */
    LEASE_WAITS(64, 0, 32),

    /** The responses, watched revisions and log entries of the etcd API that exceed a page. */
    ETCD_LARGE_REQUESTS(5, 0, 1_024),

    /** The calls that wait in {@code FlareLock/Acquire}, and their views of the queues. */
    GRPC_LOCKS(64, 0, 256),

    /** The Lock and Election calls of the etcd API. */
    ETCD_LOCKS(42, 0, 48);

    private final int divisor;
    private final long minBytes;
    private final long maxBytes;

    HeapBudget(int divisor, long minMebibytes, long maxMebibytes) {
        this.divisor = divisor;
        this.minBytes = minMebibytes << 20;
        this.maxBytes = maxMebibytes << 20;
    }

    /** Returns the budget in this process. */
    public long bytes() {
        return bytesOf(Runtime.getRuntime().maxMemory());
    }

    long bytesOf(long heapBytes) {
        return Math.max(minBytes, Math.min(maxBytes, heapBytes / divisor));
    }
}
