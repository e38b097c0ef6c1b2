package io.flaredb.cli.daemon;

import io.flaredb.cli.command.Converters;
import io.flaredb.storage.StorageOptions;
import java.util.List;
import org.jspecify.annotations.Nullable;
import picocli.CommandLine.Option;

/** The options for a store's storage engine: cache and memtable sizes. */
public final class StorageFlags {
    private static final String SMALL_MACHINES = " less on machines with under 2 GiB of memory.";

    @Option(
            names = "--block-cache-size",
            paramLabel = "SIZE",
            converter = Converters.CacheSize.class,
            description =
                    "Size of the RocksDB block cache, from 1MiB to 1024GiB. Default: 128MiB;"
                            + SMALL_MACHINES)
    private @Nullable Long blockCacheBytes;

    @Option(
            names = "--row-cache-size",
            paramLabel = "SIZE",
            converter = Converters.CacheSizeOrNone.class,
            description =
                    "Size of the cache of recently read small entries, from 1MiB to 1024GiB; 0"
                            + " disables it. Default: 64MiB;"
                            + SMALL_MACHINES)
    private @Nullable Long rowCacheBytes;

    @Option(
            names = "--write-buffer-size",
            paramLabel = "SIZE",
            converter = Converters.BufferSize.class,
            description =
                    "Size of each column family's memtable, from 64KiB to 4GiB. Up to three times"
                            + " as much is used when flushes fall behind. Default: 32MiB;"
                            + SMALL_MACHINES)
    private @Nullable Long writeBufferBytes;

    /** Returns these options as arguments for a child process. */
    public List<String> arguments() {
        StorageOptions options = storage();
        long rowCache = options.rowCacheBytes();
        return List.of(
                "--block-cache-size=" + (options.blockCacheBytes() >> 10) + "KiB",
                "--row-cache-size=" + (rowCache == 0 ? "0" : (rowCache >> 10) + "KiB"),
                "--write-buffer-size=" + (options.writeBufferBytes() >> 10) + "KiB");
    }

    public StorageOptions storage() {
        StorageOptions defaults = StorageOptions.ofThisMachine();
        return new StorageOptions(
                blockCacheBytes == null ? defaults.blockCacheBytes() : blockCacheBytes,
                rowCacheBytes == null ? defaults.rowCacheBytes() : rowCacheBytes,
                writeBufferBytes == null ? defaults.writeBufferBytes() : writeBufferBytes);
    }
}
