package io.flaredb.storage;

/** A number that describes the current state of the RocksDB instance that holds the data. */
public enum RocksStatistic {
    SST_BYTES("flaredb.rocksdb.sst.size.bytes", "Size of the live SST files"),
    LEVEL0_FILES(
            "flaredb.rocksdb.level0.files",
            "SST files on level 0 of the column family that has the most"),
    MEMTABLE_BYTES("flaredb.rocksdb.memtable.size.bytes", "Size of the unflushed memtables"),
    BLOCK_CACHE_BYTES(
            "flaredb.rocksdb.block.cache.usage.bytes", "Memory that the block cache uses"),
    PENDING_COMPACTION_BYTES(
            "flaredb.rocksdb.pending.compaction.bytes",
            "Estimated data that compactions have to rewrite"),
    RUNNING_COMPACTIONS("flaredb.rocksdb.running.compactions", "Compactions that are running"),
    RUNNING_FLUSHES("flaredb.rocksdb.running.flushes", "Flushes that are running"),
    WRITE_STALL("flaredb.rocksdb.write.stall", "1 while RocksDB delays or stops writes"),
    BACKGROUND_ERRORS(
            "flaredb.rocksdb.background.errors",
            "Flushes and compactions that have failed since RocksDB was opened");

    private final String metricName;
    private final String description;

    RocksStatistic(String metricName, String description) {
        this.metricName = metricName;
        this.description = description;
    }

    public String metricName() {
        return metricName;
    }

    public String description() {
        return description;
    }
}
