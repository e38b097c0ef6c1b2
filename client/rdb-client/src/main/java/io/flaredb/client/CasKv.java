package io.flaredb.client;

import io.flaredb.bytes.Bytes;
import io.flaredb.bytes.KeyRange;
import java.util.Collection;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.OptionalLong;
import java.util.function.Consumer;
import java.util.function.Function;

/**
 * The compare-and-swap (CAS) key space, in which every key has a version and a write can require a
 * specific version. It is separate from the key space of {@link RawKv}.
 *
 * <p>Version 0 means that the key does not exist. A key's version is never reused, even after the
 * key is deleted and created again. Versions are unsigned 64-bit numbers; format them with {@link
 * Long#toUnsignedString(long)}.
 *
 * <p>A key can have a time to live or belong to a lease; see {@link Expiry}. Without an expiry
 * argument, a put that names no version makes the key permanent, and every other write keeps the
 * key's expiry.
 *
 * <p>{@link #batchGet}, {@link #count}, {@link #forEach} and the scans that return a list are
 * linearizable: the result is the state at one moment during the call, in all regions. A result of
 * several pages or regions is validated by reading its versions again. If writes keep invalidating
 * it, the call reads a snapshot, which needs the Placement Driver and briefly pauses the writes of
 * those regions. If that fails, it throws {@link UnavailableException}. The scans that return an
 * {@link Iterable} are cursors, which read each page at a different time.
 *
 * <p>Size limits, timeouts, errors, retries, interrupts and thread safety are the same as in {@link
 * RawKv}.
 */
public interface CasKv {
    /**
     * Sets the value of a key if the key has the expected version.
     *
     * @param expectedVersion the required version, or 0 if the key must not exist
     * @return the new version, or a conflict with the current version and value
     */
    default CasResult put(Bytes key, long expectedVersion, Bytes value) {
        return put(key, expectedVersion, value, Expiry.keep());
    }

    /** Like {@link #put(Bytes, long, Bytes)}, but also sets or clears the key's {@link Expiry}. */
    CasResult put(Bytes key, long expectedVersion, Bytes value, Expiry expiry);

    /**
     * Sets the value of a key regardless of its version, creating the key if necessary. The key
     * loses its TTL or lease. The version advances exactly once, however often the request is
     * retried.
     *
     * @return the new version: greater than any that the key has had. For an existing key it is
     *     normally the previous version plus 1, but versions jump after a disaster recovery
     * @throws OutcomeUnknownException if the outcome is unknown; {@code resolve()} then returns
     *     {@link WriteOutcome.Swap} with the new version, or {@link WriteOutcome.NotApplied}
     */
    default long put(Bytes key, Bytes value) {
        return put(key, value, Expiry.none());
    }

    /** Like {@link #put(Bytes, Bytes)}, but sets or keeps the key's {@link Expiry}. */
    long put(Bytes key, Bytes value, Expiry expiry);

    /**
     * Adds a number to the value of a key atomically. The region computes the sum, so concurrent
     * increments never conflict. The increment is applied exactly once, however often the request
     * is retried, and advances the version like any other write.
     *
     * <p>The value is a signed 64-bit integer in decimal ASCII, as {@link Long#toString(long)}
     * formats it, so {@link #get} and {@link #put} work on the same key. A key that does not exist
     * counts as 0 and is created.
     *
     * @param delta may be negative or 0
     * @throws InvalidRequestException if the key's value has any other format or the sum overflows;
     *     the key is then unchanged
     * @throws OutcomeUnknownException if the outcome is unknown; {@code resolve()} then returns
     *     {@link WriteOutcome.Increment} or {@link WriteOutcome.NotApplied}
     */
    default IncrementResult increment(Bytes key, long delta) {
        return increment(key, delta, Expiry.keep());
    }

    /** Like {@link #increment(Bytes, long)}, but also sets or clears the key's {@link Expiry}. */
    IncrementResult increment(Bytes key, long delta, Expiry expiry);

    /** Returns the version and value of a key, or an empty result if the key does not exist. */
    Optional<VersionedValue> get(Bytes key);

    /**
     * Deletes a key if it has the expected version.
     *
     * @param expectedVersion the required version; 0 matches a key that does not exist, and changes
     *     nothing
     * @return version 0 on success, or a conflict with the current version and value
     */
    CasResult delete(Bytes key, long expectedVersion);

    /**
     * Deletes a key regardless of its version, exactly once.
     *
     * @return whether the key existed
     * @throws OutcomeUnknownException if the outcome is unknown; {@code resolve()} then returns
     *     {@link WriteOutcome.Swap}, with a conflict if the key did not exist, or {@link
     *     WriteOutcome.NotApplied}
     */
    boolean delete(Bytes key);

    /**
     * Sets or clears the expiry of a key without sending its value. Never creates the key.
     *
     * <p>This is a write like any other: the key gets a new version, watchers see a put of the same
     * value, and a transaction that has read the key has a conflict.
     *
     * @param expiry {@link Expiry#after}, {@link Expiry#lease} or {@link Expiry#none}
     * @return the new version, or an empty result if the key does not exist
     * @throws OutcomeUnknownException as for {@link #delete(Bytes)}
     */
    OptionalLong expire(Bytes key, Expiry expiry);

    /**
     * Deletes all keys in a range regardless of their versions, with the guarantees and errors of
     * {@link RawKv#deleteRange}. A key that is created again gets a version greater than any that
     * it had before.
     */
    void deleteRange(KeyRange range);

    /**
     * Atomically writes, deletes and checks several keys in any regions. If any key does not have
     * its expected version, nothing changes.
     *
     * <p>A batch within one region is one log entry. Across regions, it takes a two-phase commit.
     *
     * @param operations 1 to 1,000 operations on distinct keys, with at most 16 MiB of keys and
     *     values
     * @throws InvalidRequestException if the batch exceeds a limit
     */
    CasBatchResult batch(List<CasOperation> operations);

    /**
     * Replaces the value of a key with the result of a function. Reads the key, applies the
     * function and writes with compare-and-swap. After a conflict it starts again, all within one
     * timeout. A client runs its updates of one key in sequence, unless one takes longer than 100
     * ms.
     *
     * <p>Updates that have had a conflict reserve the key in arrival order, so a function that
     * takes less than 5 s succeeds even against faster writers. A reservation delays the other
     * writes of the key, but not plain reads. The timeout must cover two runs of the function and
     * the updates that are queued before it.
     *
     * @param change receives the current value, or an empty one if the key does not exist, and
     *     returns the new value. It runs once per attempt, so it should have no side effects. If it
     *     throws, the key is unchanged and this method throws the same exception. An {@link
     *     OutcomeUnknownException} becomes the cause of a {@link RequestRejectedException}. A
     *     transaction or a write of the same key through this client fails with {@link
     *     InvalidRequestException}, and so does the update.
     * @return the version and value that were written, with the expiry that the update set or last
     *     read
     * @throws OutcomeUnknownException if the outcome of the last compare-and-swap is unknown;
     *     {@code resolve()} returns that outcome and makes no further attempt
     */
    default VersionedValue update(Bytes key, Function<Optional<Bytes>, Bytes> change) {
        return update(key, change, Expiry.keep());
    }

    /** Like {@link #update(Bytes, Function)}, but also sets or clears the key's {@link Expiry}. */
    VersionedValue update(Bytes key, Function<Optional<Bytes>, Bytes> change, Expiry expiry);

    /**
     * Reads the first entries of a range into memory, from a single point in time.
     *
     * @param limit the maximum number of entries to return; 0 or more
     * @return an unmodifiable list
     */
    List<VersionedEntry> scan(KeyRange range, int limit);

    /** Calls {@link #scan(KeyRange, ScanOptions)} with {@link ScanOptions#DEFAULT}. */
    default Iterable<VersionedEntry> scan(KeyRange range) {
        return scan(range, ScanOptions.DEFAULT);
    }

    /**
     * Returns a cursor over a range, which reads page by page during iteration. It can see a part
     * of a transaction, also if it has a limit; {@link #forEach} cannot. A keys-only scan includes
     * the versions. See {@link RawKv#scan(KeyRange, ScanOptions)}.
     */
    Iterable<VersionedEntry> scan(KeyRange range, ScanOptions options);

    /**
     * Passes the entries of a range to an action, from a single point in time and with bounded
     * memory. A result of more than about 4 MiB or 30,000 entries is streamed from a snapshot,
     * which stays open until the method returns. Each page has its own timeout.
     *
     * @param action runs on the calling thread. Its exception ends the scan and is rethrown.
     */
    void forEach(KeyRange range, ScanOptions options, Consumer<VersionedEntry> action);

    /**
     * Counts the keys in a range at a single point in time, without transferring them. The cost is
     * proportional to the number of keys, and each page has its own timeout.
     */
    long count(KeyRange range);

    /**
     * Reads several keys with their versions, from a single point in time. The limits of {@link
     * RawKv#batchGet} apply.
     *
     * @return the keys that exist with their versions and values, in the order of {@code keys}
     */
    Map<Bytes, VersionedValue> batchGet(Collection<Bytes> keys);

    /**
     * Returns a view of this key space whose reads are spread over all replicas. See {@link
     * RawKv#stale}. It is safe to write with a version from a stale read: an outdated version
     * causes a conflict.
     *
     * <p>Stale reads are not validated. Only each page is from a single point in time, so a result
     * can contain a part of a transaction that spans pages or regions.
     */
    CasKv stale();

    /** Returns the non-blocking form of this interface. */
    AsyncCasKv async();
}
