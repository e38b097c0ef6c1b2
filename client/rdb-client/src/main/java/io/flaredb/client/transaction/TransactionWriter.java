package io.flaredb.client.transaction;

import io.flaredb.bytes.Bytes;
import io.flaredb.client.Expiry;

/**
 * The writes of a transaction. They are buffered in the client until the commit, so these methods
 * never block. See {@link Transaction} for limits and errors.
 */
public interface TransactionWriter {
    /** Writes a key, and keeps its expiry. */
    default void put(Bytes key, Bytes value) {
        put(key, value, Expiry.keep());
    }

    /**
     * Writes a key, and sets or clears its expiry. A TTL counts from the commit. If a lease has
     * ended, the transaction fails with {@link io.flaredb.client.LeaseEndedException}.
     */
    void put(Bytes key, Bytes value, Expiry expiry);

    /** Deletes a key if it exists. */
    void delete(Bytes key);
}
