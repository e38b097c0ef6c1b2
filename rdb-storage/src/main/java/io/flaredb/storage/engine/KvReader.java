package io.flaredb.storage.engine;

import io.flaredb.bytes.Bytes;
import io.flaredb.bytes.KeyRange;
import io.flaredb.bytes.SizeLimits;
import io.flaredb.storage.BatchPage;
import io.flaredb.storage.ColumnFamily;
import io.flaredb.storage.RawEntry;
import io.flaredb.storage.ScanPage;
import io.flaredb.storage.cache.RowCache;
import io.flaredb.storage.cas.CasEntry;
import io.flaredb.storage.cas.CasRecord;
import io.flaredb.storage.cas.CasValue;
import io.flaredb.storage.mutation.Mutation;
import io.flaredb.storage.rocks.RocksStore;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.List;
import org.jspecify.annotations.Nullable;
import org.rocksdb.Range;
import org.rocksdb.ReadOptions;
import org.rocksdb.Slice;
import org.rocksdb.Snapshot;

/**
 * Reads raw and compare-and-swap records; what each method means stands at the engine's. Single
 * records come from the cache if they are there: what RocksDB has verified once.
 */
public final class KvReader {
    private final RocksHandle live;

    KvReader(RocksHandle live) {
        this.live = live;
    }

    @Nullable Bytes get(Bytes key) {
        byte[] value = stored(ColumnFamily.RAW, key);
        return value == null ? null : Bytes.wrap(value);
    }

    public @Nullable CasValue getVersioned(Bytes key) {
        byte[] record = stored(ColumnFamily.CAS, key);
        return record == null ? null : CasRecord.decode(key, record);
    }

    /** Of a compare-and-swap record; 0: there is none. */
    public long version(Bytes key) {
        byte[] start = read(ColumnFamily.CAS, key, Long.BYTES, RocksStore::get);
        return start == null ? 0 : CasRecord.version(key, start);
    }

    void prefetchVersions(List<Bytes> keys) {
        live.prefetch(ColumnFamily.CAS, keys);
    }

    @Nullable Bytes getFromMemory(Bytes key) {
        byte[] value = inMemory(ColumnFamily.RAW, key);
        return value == null ? null : Bytes.wrap(value);
    }

    @Nullable CasValue getVersionedFromMemory(Bytes key) {
        byte[] record = inMemory(ColumnFamily.CAS, key);
        return record == null ? null : CasRecord.decode(key, record);
    }

    private byte @Nullable [] inMemory(ColumnFamily family, Bytes key) {
        return read(family, key, Integer.MAX_VALUE, RocksStore::getFromMemory);
    }

    BatchPage getAll(List<Bytes> keys, long maxBytes) {
        return live.use(database -> {
            // RocksDB's own call for many keys answers a damaged one as if it were absent.
            Snapshot snapshot = database.snapshot();
            try (ReadOptions options = new ReadOptions().setSnapshot(snapshot)) {
                return batchPage(database, options, keys, maxBytes);
            } finally {
                database.release(snapshot);
            }
        });
    }

    private static BatchPage batchPage(
            RocksStore database, ReadOptions options, List<Bytes> keys, long maxBytes) {
        List<RawEntry> found = new ArrayList<>();
        long bytes = 0;
        for (int i = 0; i < keys.size(); i++) {
            Bytes key = keys.get(i);
            byte[] value = database.get(ColumnFamily.RAW, options, key.unsafeArray());
            if (value != null) {
                bytes += key.size() + value.length;
                if (bytes > maxBytes && !found.isEmpty()) {
                    return new BatchPage(found, i);
                }
                found.add(new RawEntry(key, Bytes.wrap(value)));
            }
        }
        return new BatchPage(found, keys.size());
    }

    ScanPage<RawEntry> scan(KeyRange range, int limit, long maxBytes) {
        RangeScan scan = new RangeScan(ColumnFamily.RAW, range, limit, maxBytes);
        return live.use(database ->
                scan.read(database, (key, value) -> new RawEntry(key, Bytes.wrap(value))));
    }

    ScanPage<CasEntry> scanVersioned(KeyRange range, int limit, long maxBytes) {
        RangeScan scan = new RangeScan(ColumnFamily.CAS, range, limit, maxBytes);
        return live.use(database -> scan.read(database, KvReader::versionedEntry));
    }

    long[] approximateSizesBytes(List<KeyRange> ranges) {
        return live.use(database -> {
            List<Slice> bounds = new ArrayList<>();
            try {
                List<Range> between = new ArrayList<>();
                for (KeyRange range : ranges) {
                    byte[] start = range.startInclusive().unsafeArray();
                    Slice from = new Slice(start);
                    bounds.add(from);
                    Slice to = new Slice(range.isEmpty() ? start : endOf(range));
                    bounds.add(to);
                    between.add(new Range(from, to));
                }
                long[] raw = database.approximateSizesBytes(ColumnFamily.RAW, between);
                long[] versioned = database.approximateSizesBytes(ColumnFamily.CAS, between);
                Arrays.setAll(raw, i -> raw[i] + versioned[i]);
                return raw;
            } finally {
                bounds.forEach(Slice::close);
            }
        });
    }

    private byte @Nullable [] stored(ColumnFamily family, Bytes key) {
        return read(family, key, Integer.MAX_VALUE, RocksStore::get);
    }

    private interface Reading {
        byte @Nullable [] of(RocksStore database, ColumnFamily family, byte[] key);
    }

    /**
     * @param enoughBytes from the record's beginning; there may be more
     */
    private byte @Nullable [] read(
            ColumnFamily family, Bytes key, int enoughBytes, Reading reading) {
        Mutation pending = live.pending(family, key);
        if (pending != null) {
            return pending.stored();
        }
        RowCache cache = live.cache();
        byte[] array = key.unsafeArray();
        byte[] cached = cache.get(family, array, enoughBytes);
        if (cached != null) {
            return cached;
        }
        long stamp = cache.stamp(family, array);
        byte[] stored =
                live.<byte @Nullable []>use(database -> reading.of(database, family, array));
        if (stored != null) {
            cache.keep(family, array, stored, stamp);
        }
        return stored;
    }

    private static CasEntry versionedEntry(Bytes key, byte[] stored) {
        CasValue record = CasRecord.decode(key, stored);
        return new CasEntry(key, record.version(), record.value());
    }

    /** The range's end as a key, also if it has none. */
    static byte[] endOf(KeyRange range) {
        if (!range.endExclusive().isEmpty()) {
            return range.endExclusive().unsafeArray();
        }
        byte[] key = new byte[SizeLimits.MAX_KEY_BYTES + 1]; // above every key there can be
        Arrays.fill(key, (byte) 0xff);
        return key;
    }
}
