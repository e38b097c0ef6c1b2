package io.flaredb.storage.rocks;

import io.flaredb.storage.StorageOptions;
import io.flaredb.storage.datadir.OpenFileLimits;
import java.util.Properties;
import org.rocksdb.BloomFilter;
import org.rocksdb.Cache;
import org.rocksdb.ColumnFamilyOptions;
import org.rocksdb.CompressionType;
import org.rocksdb.DBOptions;
import org.rocksdb.IndexType;
import org.rocksdb.LRUCache;
import org.rocksdb.WALRecoveryMode;

/**
 * Creates the RocksDB options of a store and owns their native memory. Close it after the database.
 */
public final class RocksOptionsFactory implements AutoCloseable {
    private static final double BLOOM_BITS_PER_KEY = 10;

    private static final int PROCESSORS = Runtime.getRuntime().availableProcessors();

    /** The number of flush and compaction threads. */
    public static final int BACKGROUND_JOBS = Math.clamp(PROCESSORS / 2, 2, 8);

    /** The threads per compaction, limited so that a small machine has CPU left for requests. */
    private static final int MAX_SUBCOMPACTIONS = Math.clamp(PROCESSORS / 4, 1, 4);

    /**
     * The minimum size of a block cache shard. A block that does not fit its shard is reread on
     * every access, and the filter block of an SST file takes 1.25 bytes per key.
     */
    private static final long MIN_SHARD_BYTES = 16L << 20;

    private static final int MAX_SHARD_BITS = 6;

    /**
     * The share of the block cache reserved for indexes and filters, so that scans do not evict
     * them.
     */
    private static final double HIGH_PRIORITY_RATIO = 0.5;

    /** A memtable is flushed when a scan skips this many deleted or overwritten entries in it. */
    private static final int SCAN_FLUSH_TRIGGER = 20_000;

    /**
     * Up to this many cores, the write group leader inserts all of the group's writes into the
     * memtable. Waking the other writers costs more than it saves unless the leader is the
     * bottleneck. Inserts take 20 to 25% of the total CPU time of a write.
     */
    private static final int MAX_CORES_FOR_SERIAL_INSERTS = 4;

    /**
     * A memtable with this many range tombstones is flushed. The first read after each new
     * tombstone processes all of them again, so an unbounded number would take quadratic time.
     */
    private static final int MAX_MEMTABLE_RANGE_TOMBSTONES = 256;

    private static final long KIB = 1024;
    private static final long MIB = 1024 * KIB;
    private static final long GIB = 1024 * MIB;

    /**
     * The thresholds for stopping writes. RocksDB's default of 36 files leaves leaders too little
     * time to slow bulk writes down. The slowdown thresholds (by default 20 files and 64 GiB) are
     * raised to the same values. Writes here never wait inside RocksDB (see {@link
     * WriteStallRetry}), and a slowdown admits only writers that do. It would therefore block any
     * write above a few KiB like a full stop, and for longer.
     */
    static final int LEVEL_0_STOP_FILES = 64;

    /** The stop threshold on a small or nearly full disk. */
    static final int MIN_LEVEL_0_STOP_FILES = 6;

    private static final long MAX_PENDING_COMPACTION_BYTES = 256 * GIB;

    /**
     * Schedules an SST file for compaction if half of any 10,000 consecutive entries are
     * tombstones.
     */
    private static final String COMPACT_ON_DELETION =
            "{id=CompactOnDeletionCollector;window_size=10000;deletion_trigger=5000}";

    /** RocksDB's default size limit of a compaction job. */
    private static final long MAX_COMPACTION_BYTES = 1_600 * MIB;

    /** A compaction job is limited to the disk capacity divided by this number. */
    private static final int JOBS_PER_DISK = 16;

    /** With smaller memtables, the levels and files do not shrink further. */
    private static final long MIN_SCALING_MEMTABLE_BYTES = 4 * MIB;

    static {
        NativeLibrary.load();
    }

    private final Cache blockCache;
    private final BloomFilter bloomFilter = new BloomFilter(BLOOM_BITS_PER_KEY);
    private final DBOptions database;
    private final ColumnFamilyOptions family;

    RocksOptionsFactory(StorageOptions options, long diskBytes) {
        blockCache = blockCache(options.blockCacheBytes());
        database = databaseOptions(options);
        family = familyOptions(options);
        scaleLevelsToMemtable(family);
        limitCompactionJobs(family, diskBytes);
    }

    /**
     * Keeps the proportions of RocksDB's default sizes to a memtable of 32 MiB. Otherwise each
     * compaction of a few small files would rewrite up to 256 MiB, while level 0 grows.
     */
    private static void scaleLevelsToMemtable(ColumnFamilyOptions family) {
        long memtableBytes = Math.max(MIN_SCALING_MEMTABLE_BYTES, family.writeBufferSize());
        family.setMaxBytesForLevelBase(Math.min(family.maxBytesForLevelBase(), 8 * memtableBytes))
                .setTargetFileSizeBase(Math.min(family.targetFileSizeBase(), 2 * memtableBytes));
    }

    /**
     * Scales RocksDB's default sizes down on a small disk. A compaction needs free space for its
     * whole output, so its input must be small compared with the disk reserve.
     */
    private static void limitCompactionJobs(ColumnFamilyOptions family, long diskBytes) {
        long jobBytes = Math.max(4 * MIB, diskBytes / JOBS_PER_DISK);
        // One job compacts all of level 0, whatever the size limit is.
        int level0Files =
                Math.clamp(
                        2 * jobBytes / family.writeBufferSize(),
                        MIN_LEVEL_0_STOP_FILES,
                        LEVEL_0_STOP_FILES);
        family.setLevel0SlowdownWritesTrigger(level0Files)
                .setLevel0StopWritesTrigger(level0Files)
                .setMaxCompactionBytes(Math.min(MAX_COMPACTION_BYTES, jobBytes))
                .setMaxBytesForLevelBase(Math.min(family.maxBytesForLevelBase(), jobBytes))
                .setTargetFileSizeBase(Math.min(family.targetFileSizeBase(), jobBytes / 4));
    }

    private static Cache blockCache(long bytes) {
        long shards = Math.max(1, bytes / MIN_SHARD_BYTES);
        int bits = Math.min(MAX_SHARD_BITS, 63 - Long.numberOfLeadingZeros(shards));
        return new LRUCache(bytes, bits, false, HIGH_PRIORITY_RATIO);
    }

    DBOptions database() {
        return database;
    }

    /** Returns the options for every column family. RocksDB copies them. */
    ColumnFamilyOptions family() {
        return family;
    }

    /**
     * Returns the options that the data and the Raft log share, among them those that detect
     * corruption.
     */
    public static DBOptions commonOptions(int maxOpenFiles) {
        Properties withoutSetter = new Properties();
        // Fail to open if a WAL file other than the newest is missing or truncated.
        withoutSetter.setProperty("track_and_verify_wals_in_manifest", "true");
        return DBOptions.getDBOptionsFromProps(withoutSetter)
                .setMaxOpenFiles(maxOpenFiles)
                .setTableCacheNumshardbits(OpenFileLimits.tableCacheShardBits(maxOpenFiles))
                .setParanoidChecks(true)
                // Tolerate only a short last record. WalVerifier finds the other torn writes. The
                // default, point-in-time recovery, silently drops everything after a corrupt byte.
                .setWalRecoveryMode(WALRecoveryMode.TolerateCorruptedTailRecords)
                // A recycled WAL file ends with stale records, which hide its real end.
                .setRecycleLogFileNum(0)
                // Write SST files back incrementally, so that they do not delay a WAL fsync.
                .setBytesPerSync(MIB)
                .setMaxLogFileSize(MIB)
                .setKeepLogFileNum(2)
                .setStatsDumpPeriodSec(0);
    }

    private static DBOptions databaseOptions(StorageOptions options) {
        return commonOptions(OpenFileLimits.ofThisProcess().data())
                .setCreateIfMissing(true)
                // Replicated data is written without the WAL. After a crash, the applied index
                // matches the data only if all column families are flushed atomically.
                .setAtomicFlush(true)
                .setAllowConcurrentMemtableWrite(PROCESSORS > MAX_CORES_FOR_SERIAL_INSERTS)
                // The WAL holds only metadata. Preallocating it would take a memtable's worth
                // of the disk reserve after a restart.
                .setAllowFAllocate(false)
                // Flush when the memtables of all column families together reach this size.
                .setDbWriteBufferSize(2 * options.writeBufferBytes())
                .setMaxTotalWalSize(4 * options.writeBufferBytes())
                .setMaxBackgroundJobs(BACKGROUND_JOBS)
                .setMaxSubcompactions(MAX_SUBCOMPACTIONS);
    }

    private ColumnFamilyOptions familyOptions(StorageOptions options) {
        Properties withoutSetter = new Properties();
        // Drains insert sorted keys. Using the previous insert position as a hint, for any prefix,
        // saves a third of the time.
        withoutSetter.setProperty("memtable_insert_with_hint_prefix_extractor", "capped:0");
        setIfKnown(
                withoutSetter,
                "memtable_op_scan_flush_trigger",
                String.valueOf(SCAN_FLUSH_TRIGGER));
        withoutSetter.setProperty(
                "memtable_max_range_deletions", String.valueOf(MAX_MEMTABLE_RANGE_TOMBSTONES));
        withoutSetter.setProperty("table_properties_collectors", COMPACT_ON_DELETION);
        // A compaction holds the index of its output in memory, so the file size must include it.
        setIfKnown(withoutSetter, "target_file_size_is_upper_bound", "true");
        return ColumnFamilyOptions.getColumnFamilyOptionsFromProps(withoutSetter)
                .setWriteBufferSize(options.writeBufferBytes())
                // The total counts whole blocks, and each column family has a partly filled one.
                .setArenaBlockSize(Math.min(MIB, options.writeBufferBytes() / 32))
                .setMaxWriteBufferNumber(3) // 4 would enable write slowdowns
                .setSoftPendingCompactionBytesLimit(MAX_PENDING_COMPACTION_BYTES)
                .setHardPendingCompactionBytesLimit(MAX_PENDING_COMPACTION_BYTES)
                .setCompressionType(CompressionType.LZ4_COMPRESSION)
                .setTableFormatConfig(
                        TableFormat.newConfig()
                                .setBlockCache(blockCache)
                                .setCacheIndexAndFilterBlocks(true)
                                .setCacheIndexAndFilterBlocksWithHighPriority(true)

                                // Long keys can make an index as large as the uncompressed data.
                                // These four settings keep it within the cache and the level sizes.
                                .setIndexType(IndexType.kTwoLevelIndexSearch)
                                .setMetadataBlockSize(256 * KIB)
                                .setPinTopLevelIndexAndFilter(false)
                                .setEnableIndexCompression(false)
                                .setFilterPolicy(bloomFilter)
                                .setOptimizeFiltersForMemory(true)
                                .setBlockSize(4 * KIB));
    }

    /** Sets a tuning option that the older RocksDB of an embedding application may lack. */
    private static void setIfKnown(Properties options, String name, String value) {
        Properties probe = new Properties();
        probe.setProperty(name, value);
        try (ColumnFamilyOptions parsed =
                ColumnFamilyOptions.getColumnFamilyOptionsFromProps(probe)) {
            if (parsed != null) {
                options.setProperty(name, value);
            }
        }
    }

    @Override
    public void close() {
        family.close();
        database.close();
        bloomFilter.close();
        blockCache.close();
    }
}
