package io.flaredb.storage.engine;

import io.flaredb.bytes.KeyRange;
import io.flaredb.storage.ColumnFamily;
import io.flaredb.storage.RawEntry;
import io.flaredb.storage.RegionId;
import io.flaredb.storage.mutation.WriteSet;
import io.flaredb.storage.rocks.RangeCursor;
import java.util.function.Function;
import java.util.stream.Stream;
import org.rocksdb.ReadOptions;

/**
 * Reads and trims the regions' watch history. New entries are written by the batches that apply
 * them. Thread-safe.
 */
public final class HistoryStorage {
    private final RocksHandle rocks;
    private final ReplicaStorage replicas;

    HistoryStorage(RocksHandle rocks, ReplicaStorage replicas) {
        this.rocks = rocks;
        this.replicas = replicas;
    }

    /**
     * Reads a range of {@link ColumnFamily#HISTORY} at a single point in time, without filling the
     * block cache.
     *
     * @param reader receives the entries; the stream is valid only during the call
     */
    public <T> T read(KeyRange keys, boolean reverse, Function<Stream<RawEntry>, T> reader) {
        return rocks.use(database -> {
            try (ReadOptions options = new ReadOptions().setFillCache(false);
                    RangeCursor cursor =
                            new RangeCursor(
                                    database, ColumnFamily.HISTORY, keys, options, reverse)) {
                return reader.apply(cursor.entries());
            }
        });
    }

    /**
     * Atomically changes old entries of a region's history, in memory. The region may apply entries
     * meanwhile.
     *
     * @return false if nothing was written, because the region has another {@link
     *     ReplicaStorage#generation}
     */
    public boolean trim(RegionId region, long generation, WriteSet writes) {
        return replicas.stageInGeneration(region, generation, writes);
    }
}
