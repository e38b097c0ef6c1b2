package io.flaredb.client;

import io.flaredb.bytes.Bytes;
import io.flaredb.bytes.KeyRange;
import java.util.Collection;
import java.util.List;
import java.util.Map;
import java.util.Optional;

/**
 * The raw key space, in which the last write to a key wins. It is separate from the key space of
 * {@link CasKv}. Keys are 1 byte to 4 KiB long and are ordered as unsigned bytes; values are at
 * most 4 MiB. Instances are thread-safe.
 *
 * <p><b>Consistency.</b> A write is durable when its method returns. Reads are linearizable, except
 * those of {@link #stale()}.
 *
 * <p><b>Timeouts and errors.</b> A method blocks until it completes or the timeout of {@link
 * FlareDbOptions} expires, and reports failure with a {@link FlareDbException}. An argument that
 * exceeds a limit causes {@link InvalidRequestException}. Blocking reads of an embedded store run
 * on the calling thread, so they can exceed the timeout while the disk is stalled; the reads of
 * {@link #async()} cannot.
 *
 * <p><b>Retries.</b> Writes are idempotent: the client retries with the same request ID until the
 * timeout, and the cluster applies each request at most once. If a write may have been sent but no
 * response arrives in time, the method throws {@link OutcomeUnknownException}, which can resolve
 * the outcome later.
 *
 * <p><b>Interrupts.</b> If the calling thread is interrupted before or during a call, a read throws
 * {@link UnavailableException}. A write throws {@link OutcomeUnknownException} unless it has
 * already completed. The interrupt flag remains set.
 */
public interface RawKv {
    /** Sets the value of a key. */
    void put(Bytes key, Bytes value);

    /** Returns the value of a key, or an empty result if the key does not exist. */
    Optional<Bytes> get(Bytes key);

    /** Deletes a key. Deleting a key that does not exist succeeds. */
    void delete(Bytes key);

    /**
     * Deletes all keys in a range. Use {@link KeyRange#startingWith} to delete a prefix. An empty
     * or inverted range deletes nothing; {@link KeyRange#ALL} deletes every raw key.
     *
     * <p>The deletion is atomic within each region, but not across regions. Each region applies its
     * part at most once, so a retry never deletes a key that was written after that part was
     * applied. One timeout covers all regions.
     *
     * @throws OutcomeUnknownException if the outcome is unknown or only some regions applied their
     *     part; {@code resolve()} then returns {@link WriteOutcome.Written}, {@link
     *     WriteOutcome.PartiallyDeleted} or {@link WriteOutcome.NotApplied}
     */
    void deleteRange(KeyRange range);

    /**
     * Reads the first entries of a range into memory, in ascending key order, within one timeout.
     *
     * <p>The scan reads several pages if it spans regions or exceeds 10,000 entries or about 4 MiB.
     * Each page is a consistent snapshot, but different pages are read at different times.
     *
     * @param limit the maximum number of entries to return; 0 or more
     * @return an unmodifiable list
     */
    List<KeyValue> scan(KeyRange range, int limit);

    /** Calls {@link #scan(KeyRange, ScanOptions)} with {@link ScanOptions#DEFAULT}. */
    default Iterable<KeyValue> scan(KeyRange range) {
        return scan(range, ScanOptions.DEFAULT);
    }

    /**
     * Returns the entries of a range, reading them page by page during iteration.
     *
     * <p>Each page is a consistent snapshot and has its own timeout. A page is never larger than
     * the remaining limit. Each iterator starts a new scan, is not thread-safe, and throws {@link
     * FlareDbException} if it cannot read a page.
     */
    Iterable<KeyValue> scan(KeyRange range, ScanOptions options);

    /**
     * Counts the keys in a range without transferring them. An empty or inverted range has none.
     *
     * <p>The cost is proportional to the number of keys. Large ranges are counted page by page;
     * each page is a consistent snapshot and has its own timeout. The result is exact unless keys
     * in the range are created or deleted concurrently.
     */
    long count(KeyRange range);

    /**
     * Reads several keys. Keys that are in the same region and fit in one response (about 4 MiB)
     * are read from one consistent snapshot.
     *
     * @param keys at most 10,000 distinct keys with a total size of at most 16 MiB
     * @return the keys that exist and their values, in the order of {@code keys}
     */
    Map<Bytes, Bytes> batchGet(Collection<Bytes> keys);

    /**
     * Writes several keys. The write is atomic within each region, but not across regions. A region
     * can split between any two keys that do not share a {@linkplain
     * io.flaredb.client.admin.Cluster#protectPrefix protected prefix}.
     *
     * @param entries at most 10,000 entries with at most 16 MiB of keys and values
     * @throws OutcomeUnknownException if the outcome is unknown or only some regions applied their
     *     part; {@code resolve()} then returns {@link WriteOutcome.Written}, {@link
     *     WriteOutcome.PartiallyWritten} or {@link WriteOutcome.NotApplied}
     */
    void batchPut(Map<Bytes, Bytes> entries);

    /**
     * Returns a view of this key space whose reads are spread over all replicas. Stale reads reduce
     * the load on the leader and continue to work while a region has no leader.
     *
     * <p>Each response is a consistent snapshot of one replica, but its age is not bounded. A read
     * may miss this client's own writes and may return older data than the previous read. Writes
     * through the view are not affected.
     */
    RawKv stale();

    /** Returns the non-blocking form of this interface. */
    AsyncRawKv async();
}
