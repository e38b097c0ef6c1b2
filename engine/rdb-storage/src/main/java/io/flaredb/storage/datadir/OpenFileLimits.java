package io.flaredb.storage.datadir;

import com.sun.management.UnixOperatingSystemMXBean;
import java.lang.management.ManagementFactory;

/**
 * The shares of a process's file descriptor limit that a storage engine may keep open. RocksDB
 * closes the least recently used SST files to stay within them.
 *
 * @param process the descriptor limit of the process ({@code ulimit -n})
 */
public record OpenFileLimits(int process) {
    /** RocksDB raises a lower {@code max_open_files} to this value. */
    private static final int MIN_ROCKSDB_FILES = 20;

    /** Stands for a higher, unlimited or unknown limit. */
    private static final int MAX_PROCESS_FILES = 1 << 20;

    private static final int FILES_PER_SHARD = 64;
    private static final int MAX_SHARD_BITS = 6;

    /** Returns the limits of the running process. */
    public static OpenFileLimits ofThisProcess() {
        long limit =
                ManagementFactory.getOperatingSystemMXBean()
                                instanceof UnixOperatingSystemMXBean unix
                        ? unix.getMaxFileDescriptorCount()
                        : 0;
        return new OpenFileLimits(
                limit <= 0 ? MAX_PROCESS_FILES : (int) Math.min(limit, MAX_PROCESS_FILES));
    }

    /** Returns the share of the RocksDB instance that holds the data. */
    public int data() {
        return Math.max(MIN_ROCKSDB_FILES, process / 4);
    }

    /** Returns the share of the Raft log. */
    public int raftLog() {
        return Math.max(MIN_ROCKSDB_FILES, process / 16);
    }

    /**
     * Returns {@code table_cache_numshardbits} for a share. RocksDB rounds the capacity of each
     * shard up, so its default of 64 shards would exceed a small share.
     */
    public static int tableCacheShardBits(int files) {
        int shards = Math.max(1, files / FILES_PER_SHARD);
        return Math.min(MAX_SHARD_BITS, 31 - Integer.numberOfLeadingZeros(shards));
    }
}
