package io.flaredb.runtime;

import java.util.Collections;
import java.util.List;
import java.util.Set;
import java.util.WeakHashMap;
import java.util.function.LongSupplier;

/**
 * Divides the heap among the queues and caches of a store.
 *
 * <p>The shares {@linkplain #isOnHeap on the heap} total less than the heap, each at its peak. The
 * minimums for messages hold a log entry or a response of the maximum size beside small ones. No
 * user can add to a share. The rest is for the state of regions and connections, for the garbage
 * collector, and for the one large request that a share admits beyond its size. A new share must
 * therefore take its memory from the others.
 */
public enum HeapBudget {
    /**
     * Requests of clients that are arriving or being decoded. Netty retains entire read buffers for
     * fragments, which can take four times as much direct memory.
     */
    CLIENT_MESSAGES(16, 33, Integer.MAX_VALUE),

    /** The same for other servers, so that clients cannot use up the memory for replication. */
    PEER_MESSAGES(8, 20, Integer.MAX_VALUE),

    /** The gRPC messages that connections have not sent yet, in direct memory. */
    UNSENT_MESSAGES(3, 48, Integer.MAX_VALUE),

    /** The RocksDB blocks that scans and compactions of large values pin, in native memory. */
    PINNED_BLOCKS(4, 0, Integer.MAX_VALUE),

    /** The state and the headers of open gRPC calls. */
    OPEN_CALLS(8, 0, Integer.MAX_VALUE),

    /** The calls that wait before gRPC starts them, and paused uploads. */
    WAITING_CALLS(32, 0, Integer.MAX_VALUE),

    /** The calls whose rejection has not been sent yet. */
    REJECTED_CALLS(64, 0, Integer.MAX_VALUE),

    /** All calls and messages of callers without credentials. */
    ANONYMOUS_CALLS(64, 0, Integer.MAX_VALUE),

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
    UNAPPLIED_ENTRIES(16, 0, Integer.MAX_VALUE),

    /** The newest log entries of all replicas. */
    ENTRY_CACHES(128, 0, 256),

    /** The write buffer at its peak, which it reaches during a write stall. */
    WRITE_BUFFER(11, 0, 1_536),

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

    /** Requests that wait for a large write of the etcd API. */
    LARGE_WRITE_WAITS(128, 0, 32),

    /** The newest changes of watched regions. */
    HISTORY_CACHE(64, 0, 32),

    /** The recently used deduplication records. */
    SESSION_CACHE(100, 0, 256),

    /** The nearest deadlines of keys and leases. */
    EXPIRY_QUEUES(64, 0, 256),

    /** Ended leases, and the pages of their keys that are being deleted. */
    LEASE_RELEASES(64, 0, 128),

    /** Writes that wait for the check of a lease. */
    LEASE_WAITS(64, 0, 32),

    /** The responses, watched revisions and log entries of the etcd API that exceed a page. */
    ETCD_LARGE_REQUESTS(8, 0, 1_024),

    /** The pages of the large responses that the etcd API is sending. */
    ETCD_PAGES(32, 0, 512),

    /** The newest events of all watched etcd key spaces. */
    ETCD_EVENT_CACHES(64, 0, 32),

    /** The requests that etcd watch streams have queued. */
    ETCD_WATCH_REQUESTS(64, 0, Integer.MAX_VALUE),

    /** The etcd requests that wait for their key space's access policy. */
    ETCD_POLICY_WAITS(64, 0, 64),

    /** The bodies of the JSON requests that are arriving. */
    ETCD_JSON_BODIES(64, 0, Integer.MAX_VALUE),

    /** The calls that wait in {@code FlareLock/Acquire}, and their views of the queues. */
    GRPC_LOCKS(64, 0, 256),

    /** The Lock and Election calls of the etcd API. */
    ETCD_LOCKS(42, 0, 48);

    /** The maximum heap of this process. */
    public static final long HEAP_BYTES = Runtime.getRuntime().maxMemory();

    private final int divisor;
    private final long minBytes;
    private final long maxBytes;

    @SuppressWarnings("ImmutableEnumChecker") // the heap belongs to the process, like the constant
    private final Set<LongSupplier> meters = Collections.newSetFromMap(new WeakHashMap<>());

    HeapBudget(int divisor, long minMebibytes, long maxMebibytes) {
        this.divisor = divisor;
        this.minBytes = minMebibytes << 20;
        this.maxBytes = maxMebibytes << 20;
    }

    /** Returns the budget in this process. */
    public long bytes() {
        return bytesOf(HEAP_BYTES);
    }

    /** Adds a source of {@link #usedBytes}, for as long as the caller refers to it. */
    public synchronized void addMeter(LongSupplier usedBytes) {
        meters.add(usedBytes);
    }

    /**
     * Returns whether {@link #usedBytes} is known. The caches and buffers count their own memory.
     */
    public boolean isMetered() {
        return switch (this) {
            case PINNED_BLOCKS,
                    UNAPPLIED_ENTRIES,
                    ENTRY_CACHES,
                    WRITE_BUFFER,
                    READ_PAGES,
                    HISTORY_CACHE,
                    SESSION_CACHE,
                    EXPIRY_QUEUES ->
                    false;
            default -> true;
        };
    }

    /** Returns false for a share of direct or native memory, which only scales with the heap. */
    boolean isOnHeap() {
        return switch (this) {
            case CLIENT_MESSAGES, PEER_MESSAGES, UNSENT_MESSAGES, PINNED_BLOCKS -> false;
            default -> true;
        };
    }

    public long usedBytes() {
        List<LongSupplier> current;
        synchronized (this) {
            current = List.copyOf(meters);
        }
        return current.stream().mapToLong(LongSupplier::getAsLong).sum();
    }

    long bytesOf(long heapBytes) {
        return Math.max(minBytes, Math.min(maxBytes, heapBytes / divisor));
    }
}
