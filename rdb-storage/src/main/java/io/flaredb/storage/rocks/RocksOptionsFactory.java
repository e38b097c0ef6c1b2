package io.flaredb.storage.rocks;

import io.flaredb.storage.StorageOptions;
import java.util.Properties;
import org.rocksdb.BlockBasedTableConfig;
import org.rocksdb.BloomFilter;
import org.rocksdb.Cache;
import org.rocksdb.ColumnFamilyOptions;
import org.rocksdb.CompressionType;
import org.rocksdb.DBOptions;
import org.rocksdb.LRUCache;
import org.rocksdb.RocksDB;
import org.rocksdb.WALRecoveryMode;

/** RocksDB's options for a store. Owns their native memory; close it after the database. */
public final class RocksOptionsFactory implements AutoCloseable {
    private static final double BLOOM_BITS_PER_KEY = 10;

    private static final int PROCESSORS = Runtime.getRuntime().availableProcessors();

    /** Threads that flush and compact. */
    public static final int BACKGROUND_JOBS = Math.clamp(PROCESSORS / 2, 2, 8);

    /** Of one compaction: with few of them nothing else would go on. */
    private static final int COMPACTING_THREADS = Math.clamp(PROCESSORS / 4, 1, 4);

    /**
     * Least size of the parts that the block cache has, each with a lock of its own. An entry that
     * does not fit its part is read again each time, and a table's filter has 1.25 B for each key.
     */
    private static final long LEAST_SHARD_BYTES = 16L << 20;

    private static final int MOST_SHARD_BITS = 6;

    /** Of the block cache, for indexes and filters: a scan would drive them out. */
    private static final double HIGH_PRIORITY_PART = 0.5;

    /** Deleted or overwritten records that a scan may pass in memory before that is flushed. */
    private static final int MOST_PASSED_IN_MEMORY = 20_000;

    /**
     * Of writes that come at the same time one thread fills the memtable. To wake the others, so
     * that each does its own, costs more than it saves, unless that one thread cannot keep up: it
     * takes a fifth to a quarter of the processor time of a write, on all threads together.
     */
    private static final int FEW_PROCESSORS = 4;

    /**
     * A memtable with this many range tombstones is flushed. The first read after each new
     * tombstone processes all of them again, so an unbounded number would take quadratic time.
     */
    private static final int MAX_MEMTABLE_RANGE_TOMBSTONES = 256;

    private static final long KIB = 1024;
    private static final long MIB = 1024 * KIB;
    private static final long GIB = 1024 * MIB;

    /**
     * Where writes stop until compacting has caught up: RocksDB's defaults. It would slow them down
     * before that (from 20 tables and 64 GiB on), which is of no use here: writes to a log don't
     * wait inside RocksDB, see {@link WriteStallRetry}, and of those that it slows down it gives
     * room only to who waits there. One of more than some KiB that tries again and again comes
     * through as little as if writes were stopped, but for as long as compacting takes to get below
     * those.
     */
    private static final int STOP_AT_LEVEL_0_TABLES = 36;

    private static final long STOP_AT_BYTES_TO_COMPACT = 256 * GIB;

    /**
     * Tables are compacted soon where half of 10,000 records in a row are marks of deleted ones.
     */
    private static final String COMPACT_DELETED =
            "{id=CompactOnDeletionCollector;window_size=10000;deletion_trigger=5000}";

    static {
        RocksDB.loadLibrary();
    }

    private final Cache blockCache;
    private final BloomFilter bloomFilter = new BloomFilter(BLOOM_BITS_PER_KEY);
    private final DBOptions database;
    private final ColumnFamilyOptions family;

    RocksOptionsFactory(StorageOptions options) {
        blockCache = blockCache(options.blockCacheBytes());
        database = databaseOptions(options);
        family = familyOptions(options);
    }

    private static Cache blockCache(long bytes) {
        long shards = Math.max(1, bytes / LEAST_SHARD_BYTES);
        int bits = Math.min(MOST_SHARD_BITS, 63 - Long.numberOfLeadingZeros(shards));
        return new LRUCache(bytes, bits, false, HIGH_PRIORITY_PART);
    }

    DBOptions database() {
        return database;
    }

    /** Those of each column family: RocksDB copies them. */
    ColumnFamilyOptions family() {
        return family;
    }

    private static DBOptions databaseOptions(StorageOptions options) {
        Properties withoutSetter = new Properties();
        // A log that is missing or cut short, though a later one exists, stops the store.
        withoutSetter.setProperty("track_and_verify_wals_in_manifest", "true");
        return DBOptions.getDBOptionsFromProps(withoutSetter)
                .setCreateIfMissing(true)
                .setParanoidChecks(true)
                // Replicated records are written without a log. Only if all column families reach
                // the disk together does the applied index found after a crash fit the records.
                .setAtomicFlush(true)
                .setAllowConcurrentMemtableWrite(PROCESSORS > FEW_PROCESSORS)
                // An unfinished last record is what a power loss leaves: it was never acknowledged.
                // Anything else stops the store. The default (point in time) would drop whatever
                // follows a flipped byte, without a word.
                .setWalRecoveryMode(WALRecoveryMode.TolerateCorruptedTailRecords)
                // A recycled log ends in an old log's records, which hides its real end.
                .setRecycleLogFileNum(0)
                .setMaxTotalWalSize(4 * options.writeBufferBytes())
                .setMaxBackgroundJobs(BACKGROUND_JOBS)
                .setMaxSubcompactions(COMPACTING_THREADS)
                .setBytesPerSync(MIB)
                .setMaxLogFileSize(MIB)
                .setKeepLogFileNum(2)
                .setStatsDumpPeriodSec(0);
    }

    private ColumnFamilyOptions familyOptions(StorageOptions options) {
        Properties withoutSetter = new Properties();
        // Records come many at a time in the order of their keys: the place of each is sought from
        // that of the one before, whatever they begin with, which takes a third less time.
        withoutSetter.setProperty("memtable_insert_with_hint_prefix_extractor", "capped:0");
        withoutSetter.setProperty(
                "memtable_op_scan_flush_trigger", String.valueOf(MOST_PASSED_IN_MEMORY));
        withoutSetter.setProperty(
                "memtable_max_range_deletions", String.valueOf(MAX_MEMTABLE_RANGE_TOMBSTONES));
        withoutSetter.setProperty("table_properties_collectors", COMPACT_DELETED);
        return ColumnFamilyOptions.getColumnFamilyOptionsFromProps(withoutSetter)
                .setWriteBufferSize(options.writeBufferBytes())
                .setMaxWriteBufferNumber(3) // with 4 it would slow writes down as well
                .setLevel0SlowdownWritesTrigger(STOP_AT_LEVEL_0_TABLES)
                .setLevel0StopWritesTrigger(STOP_AT_LEVEL_0_TABLES)
                .setSoftPendingCompactionBytesLimit(STOP_AT_BYTES_TO_COMPACT)
                .setHardPendingCompactionBytesLimit(STOP_AT_BYTES_TO_COMPACT)
                .setCompressionType(CompressionType.LZ4_COMPRESSION)
                .setTableFormatConfig(
                        new BlockBasedTableConfig()
                                .setBlockCache(blockCache)
                                .setCacheIndexAndFilterBlocks(true)
                                .setCacheIndexAndFilterBlocksWithHighPriority(true)
                                .setPinL0FilterAndIndexBlocksInCache(true)
                                .setFilterPolicy(bloomFilter)
                                .setOptimizeFiltersForMemory(true)
                                .setBlockSize(4 * KIB));
    }

    @Override
    public void close() {
        family.close();
        database.close();
        bloomFilter.close();
        blockCache.close();
    }
}
