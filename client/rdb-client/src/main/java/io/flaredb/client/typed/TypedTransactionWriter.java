package io.flaredb.client.typed;

import io.flaredb.client.Expiry;
import io.flaredb.client.transaction.TransactionWriter;

/**
 * The writes of a typed view within a blocking or asynchronous transaction. They never block. See
 * {@link TransactionWriter}. Thread-safe.
 *
 * @param <V> the type of the values
 */
public abstract sealed class TypedTransactionWriter<V>
        permits TypedTransaction, AsyncTypedTransaction {
    private final TransactionWriter tx;
    final EntryMapper<V> mapper;

    TypedTransactionWriter(TransactionWriter tx, EntryMapper<V> mapper) {
        this.tx = tx;
        this.mapper = mapper;
    }

    /** Writes a key, and removes its TTL or lease. */
    public void put(String key, V value) {
        put(key, value, Expiry.none());
    }

    /** Writes a key, and sets or keeps its expiry. */
    public void put(String key, V value, Expiry expiry) {
        tx.put(mapper.encodeKey(key), mapper.encode(key, value), expiry);
    }

    /**
     * Adds to a counter without a conflict. See {@link TransactionWriter#increment}. Requires
     * {@link Codec#LONG}.
     */
    public void increment(String key, long delta) {
        increment(key, delta, Expiry.keep());
    }

    /** Like {@link #increment(String, long)}, but also sets or clears the key's expiry. */
    public void increment(String key, long delta, Expiry expiry) {
        tx.increment(mapper.encodeCounterKey(key), delta, expiry);
    }

    /** Deletes a key if it exists. */
    public void delete(String key) {
        tx.delete(mapper.encodeKey(key));
    }
}
