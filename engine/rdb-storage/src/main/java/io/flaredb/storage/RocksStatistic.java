package io.flaredb.storage;

/** A number that describes the current state of the RocksDB instance that holds the data. */
public enum RocksStatistic {
    /** The size of the live SST files. */
    SST_BYTES,
    /** The number of SST files on level 0 of the column family that has the most. */
    LEVEL0_FILES,
    MEMTABLE_BYTES,
    BLOCK_CACHE_BYTES,
    /** The estimated amount of data that compactions have to rewrite. */
    PENDING_COMPACTION_BYTES,
    RUNNING_COMPACTIONS,
    RUNNING_FLUSHES,
    /** 1 while RocksDB delays or stops writes, and otherwise 0. */
    WRITE_STALL,
    /** The number of failed flushes and compactions since the instance was opened. */
    BACKGROUND_ERRORS
}
