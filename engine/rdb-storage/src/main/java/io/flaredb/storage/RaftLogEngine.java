package io.flaredb.storage;

import java.util.Locale;

/**
 * The implementation that stores the Raft log of a data directory. It is chosen when the directory
 * is created and cannot be changed afterwards.
 */
public enum RaftLogEngine {
    /** The column family {@code raft_log} in a dedicated RocksDB instance. This is the default. */
    ROCKSDB,
    /** Preallocated, recycled segment files. */
    SEGMENTS;

    /** Returns the name used in options and messages: {@code rocksdb} or {@code segments}. */
    @Override
    public String toString() {
        return name().toLowerCase(Locale.ROOT);
    }
}
