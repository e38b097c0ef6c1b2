package io.flaredb.storage.raftlog;

import io.flaredb.storage.StorageOptions;
import io.flaredb.storage.datadir.OpenFileLimits;
import io.flaredb.storage.rocks.RocksOptionsFactory;
import io.flaredb.storage.rocks.TableFormat;
import java.util.Properties;
import org.rocksdb.ColumnFamilyOptions;
import org.rocksdb.CompressionType;
import org.rocksdb.DBOptions;
import org.rocksdb.Env;
import org.rocksdb.Priority;

/**
 * RocksDB options for the Raft log, whose entries are written in order, rarely read and soon
 * deleted. This object owns native memory and must be closed after the database.
 */
final class RocksLogOptions implements AutoCloseable {
    private static final long KIB = 1024;

    /** With four or more memtables, RocksDB throttles writes before it stops them. */
    private static final int MEMTABLES = 3;

    /**
     * Compaction rewrites the live entries and drops the deleted ones. A high trigger makes
     * rewrites rare, and delays reclaiming at most this many memtables' worth of disk space.
     */
    private static final int LEVEL_0_COMPACTION_TRIGGER = 16;

    /** Entries of this size are stored in blob files instead of SST files. */
    private static final long MIN_BLOB_BYTES = 1024 * KIB;

    private final long memtableBytes;
    private final DBOptions database;
    private final ColumnFamilyOptions family;

    RocksLogOptions(StorageOptions options) {
        memtableBytes = Math.max(64 * KIB, options.writeBufferBytes() / 2);
        database = databaseOptions(memtableBytes);
        family = familyOptions(memtableBytes);
        // All RocksDB instances of a process share two thread pools. Make each pool larger than the
        // data instance can occupy, so that the log's jobs never queue behind the data's.
        Env env = Env.getDefault();
        env.incBackgroundThreadsIfNeeded(RocksOptionsFactory.BACKGROUND_JOBS, Priority.HIGH);
        env.incBackgroundThreadsIfNeeded(RocksOptionsFactory.BACKGROUND_JOBS, Priority.LOW);
    }

    long memtableBytes() {
        return memtableBytes;
    }

    DBOptions database() {
        return database;
    }

    /** Returns the options for every column family. */
    ColumnFamilyOptions family() {
        return family;
    }

    private static DBOptions databaseOptions(long memtableBytes) {
        return RocksOptionsFactory.commonOptions(OpenFileLimits.ofThisProcess().raftLog())
                // Flush raft_state together with raft_log, so that it does not pin old WAL files.
                .setAtomicFlush(true)
                .setMaxTotalWalSize((MEMTABLES + 1) * memtableBytes)
                // Writes are serialized anyway, and insert hints require a single writer.
                .setAllowConcurrentMemtableWrite(false)
                .setAvoidUnnecessaryBlockingIO(true)
                .setMaxBackgroundJobs(2)
                .setManifestPreallocationSize(64 * KIB);
    }

    private static ColumnFamilyOptions familyOptions(long memtableBytes) {
        Properties withoutSetter = new Properties();
        // Each region appends in key order, so one hint per region replaces the skip list search.
        withoutSetter.setProperty(
                "memtable_insert_with_hint_prefix_extractor", "fixed:" + LogKeys.PREFIX_BYTES);
        return ColumnFamilyOptions.getColumnFamilyOptionsFromProps(withoutSetter)
                .setWriteBufferSize(memtableBytes)
                .setMaxWriteBufferNumber(MEMTABLES)
                // A compaction holds a block of each input file in memory, and one entry can have
                // 16 MiB. Blob files are never copied. Each is deleted with its last entry.
                .setEnableBlobFiles(true)
                .setMinBlobSize(MIN_BLOB_BYTES)
                .setCompressionType(CompressionType.NO_COMPRESSION)
                .setLevel0FileNumCompactionTrigger(LEVEL_0_COMPACTION_TRIGGER)
                .setMaxBytesForLevelBase(2 * LEVEL_0_COMPACTION_TRIGGER * memtableBytes)
                // A compaction preallocates a whole output file even if most of its input has been
                // deleted. With the default of 64 MiB, that could exhaust the disk reserve.
                .setTargetFileSizeBase(memtableBytes)
                // A compaction backlog never stalls appends. The disk reserve bounds it instead.
                .setLevel0SlowdownWritesTrigger(Integer.MAX_VALUE)
                .setLevel0StopWritesTrigger(Integer.MAX_VALUE)
                .setSoftPendingCompactionBytesLimit(0)
                .setHardPendingCompactionBytesLimit(0)
                // The replication layer caches recent entries, and older ones are read only once.
                .setTableFormatConfig(
                        TableFormat.newConfig().setNoBlockCache(true).setBlockSize(16 * KIB));
    }

    @Override
    public void close() {
        family.close();
        database.close();
    }
}
