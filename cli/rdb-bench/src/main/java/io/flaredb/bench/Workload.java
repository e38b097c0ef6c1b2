package io.flaredb.bench;

/** The type of operation that a load issues. */
public enum Workload {
    /** Writes a raw key. */
    PUT,
    /** Reads an existing raw key with linearizable consistency. */
    GET,
    /** Reads an existing raw key from any replica. */
    GET_STALE,
    /** Writes a CAS key with a known version and no concurrent writer. */
    CAS,
    /**
     * Reads the version of one of a few CAS keys, then writes it with that version. Concurrent
     * operations cause conflicts.
     */
    CAS_CONTENDED,
    /** Scans 100 consecutive raw keys with their values. */
    SCAN,
    /** 50% {@link #GET}, 45% {@link #PUT} and 5% {@link #CAS}. */
    MIXED,
    /** Allocates one timestamp. */
    TSO,
    /** Writes a CAS key and waits until one watcher has received the event. */
    WATCH_LATENCY,
    /**
     * Writes a CAS key and waits until {@link DataSet#watchers} watchers have received the event.
     */
    WATCH_FANOUT,
    /** Acquires and releases one lock. Each operation in flight is a separate contender. */
    LOCK,
    /** Reads two random accounts and writes both in a transaction, including its retries. */
    TRANSFER
}
