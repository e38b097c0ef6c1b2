package io.flaredb.pd.tso;

/**
 * Persists the timestamp oracle's high-water mark, an exclusive upper bound on all allocated
 * timestamps. Called by one thread at a time.
 */
public interface HighWaterMarkStore {
    /** Returns the last persisted high-water mark, or 0 if there is none. */
    long load();

    /**
     * Persists a high-water mark. It is durable when this method returns.
     *
     * @throws RuntimeException if it may not be durable; the oracle keeps the previous mark and
     *     retries
     */
    void persist(long highWaterMark);
}
