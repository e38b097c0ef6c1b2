package io.flaredb.client.transaction;

import io.flaredb.bytes.Bytes;
import io.flaredb.client.Expiry;

/**
 * The writes of a transaction. They are buffered in the client until the commit, so these methods
 * never block. See {@link Transaction} for limits and errors.
 */
public interface TransactionWriter {
    /** Writes a key, and removes its TTL or lease. */
    default void put(Bytes key, Bytes value) {
        put(key, value, Expiry.none());
    }

    /**
     * Writes a key, and sets or keeps its expiry. A TTL counts from the commit. If a lease has
     * ended, the transaction fails with {@link io.flaredb.client.LeaseEndedException}.
     */
    void put(Bytes key, Bytes value, Expiry expiry);

    /**
     * Adds to a counter without reading it, so other writes of the counter cause no conflict,
     * unless an update or a transaction has reserved it. The format is that of {@link
     * io.flaredb.client.CasKv#increment}, and a key that does not exist counts as 0.
     *
     * <p>A later get or scan in this transaction sees the sum, and conflicts like any read. A later
     * put or delete replaces the increment. If the value is not an integer, or the sum of the
     * deltas or the result overflows, the transaction fails with {@link
     * io.flaredb.client.InvalidRequestException} and writes nothing.
     */
    default void increment(Bytes key, long delta) {
        increment(key, delta, Expiry.keep());
    }

    /**
     * Like {@link #increment(Bytes, long)}, but also sets or clears the key's expiry. Such
     * increments of one key commit one after another, as do those whose delta exceeds an {@code
     * int}.
     */
    void increment(Bytes key, long delta, Expiry expiry);

    /** Deletes a key if it exists. */
    void delete(Bytes key);
}
