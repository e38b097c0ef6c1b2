package io.flaredb.storage.engine;

import io.flaredb.bytes.Bytes;
import io.flaredb.bytes.KeyRange;
import io.flaredb.storage.BatchPage;
import io.flaredb.storage.ColumnFamily;
import io.flaredb.storage.CountPage;
import io.flaredb.storage.RawEntry;
import io.flaredb.storage.ScanPage;
import io.flaredb.storage.cache.RowCache;
import io.flaredb.storage.cas.CasEntry;
import io.flaredb.storage.cas.CasEvaluator;
import io.flaredb.storage.cas.CasHeader;
import io.flaredb.storage.cas.CasRecord;
import io.flaredb.storage.cas.CasValue;
import io.flaredb.storage.mutation.Mutation;
import io.flaredb.storage.rocks.EntryCursor;
import io.flaredb.storage.rocks.EntrySnapshot;
import io.flaredb.storage.rocks.MergedSnapshot;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.List;
import java.util.function.BiFunction;
import java.util.function.Function;
import java.util.function.ObjIntConsumer;
import org.jspecify.annotations.Nullable;

/**
 * Reads committed raw and CAS entries. {@link StorageEngine} documents the operations.
 *
 * <p>A point read checks the write buffer, then the row cache, then RocksDB. Range and multi-key
 * reads use one {@link MergedSnapshot}. Thread-safe.
 */
final class KvReader implements CasEvaluator.CommittedState {
    /**
     * Bounds the work of one keys-only scan or count. RocksDB stores values with their keys, so it
     * reads them from disk even when they are not returned.
     */
    static final long MAX_SKIPPED_VALUE_BYTES = 64L << 20;

    private final RocksHandle handle;

    KvReader(RocksHandle handle) {
        this.handle = handle;
    }

    @Nullable Bytes get(Bytes key) {
        byte[] value = read(ColumnFamily.RAW, key, Integer.MAX_VALUE, Source.ALL);
        return value == null ? null : Bytes.wrap(value);
    }

    @Override
    public @Nullable CasValue getVersioned(Bytes key) {
        byte[] stored = read(ColumnFamily.CAS, key, Integer.MAX_VALUE, Source.ALL);
        if (stored != null && CasRecord.isStub(stored)) {
            // The key may change between two reads.
            stored =
                    this.<byte @Nullable []>atSnapshot(
                            snapshot -> getRecord(snapshot, ColumnFamily.CAS, key));
        }
        return stored == null ? null : CasRecord.decode(key, stored);
    }

    @Override
    public CasHeader header(Bytes key) {
        byte[] prefix = read(ColumnFamily.CAS, key, CasRecord.MAX_HEADER_BYTES, Source.ALL);
        return prefix == null ? CasHeader.ABSENT : CasRecord.header(key, prefix);
    }

    @Override
    public void visitVersions(KeyRange range, CasEvaluator.VersionVisitor visitor) {
        this.<@Nullable Void>atSnapshot(snapshot -> {
            try (EntryCursor cursor = snapshot.cursor(ColumnFamily.CAS, range, false)) {
                boolean wanted = true;
                while (wanted && cursor.next()) {
                    Bytes key = Bytes.wrap(cursor.key());
                    int size = cursor.valueSize();
                    long version = casHeader(key, cursor, size).version();
                    wanted = visitor.visit(key, version, size);
                }
            }
            return null;
        });
    }

    @Nullable Bytes getLease(Bytes leaseId) {
        byte[] stored = read(ColumnFamily.LEASES, leaseId, Integer.MAX_VALUE, Source.ALL);
        return stored == null ? null : Bytes.wrap(stored);
    }

    void prefetchVersions(List<Bytes> keys) {
        handle.prefetch(ColumnFamily.CAS, keys);
    }

    @Nullable Bytes getFromMemory(Bytes key) {
        byte[] value = read(ColumnFamily.RAW, key, Integer.MAX_VALUE, Source.MEMORY);
        return value == null ? null : Bytes.wrap(value);
    }

    @Nullable CasValue getVersionedFromMemory(Bytes key) {
        byte[] stored = read(ColumnFamily.CAS, key, Integer.MAX_VALUE, Source.MEMORY);
        return stored == null || CasRecord.isStub(stored) ? null : CasRecord.decode(key, stored);
    }

    /** Returns a key's record, or null if the key is absent. */
    static byte @Nullable [] getRecord(EntrySnapshot source, ColumnFamily family, Bytes key) {
        byte[] stored = source.get(family, key);
        return stored == null ? null : resolveStub(source, family, key, stored);
    }

    /**
     * Returns the stub itself if its record is missing, so that decoding reports the corruption.
     */
    private static byte[] resolveStub(
            EntrySnapshot source, ColumnFamily family, Bytes key, byte[] stored) {
        byte[] large =
                family == ColumnFamily.CAS && CasRecord.isStub(stored)
                        ? source.get(ColumnFamily.LARGE_CAS, key)
                        : null;
        return large == null ? stored : large;
    }

    /** Reads the keys one by one, because RocksDB's multiGet reports a corrupt key as absent. */
    static <E> BatchPage<E> getAll(
            EntrySnapshot source,
            ColumnFamily family,
            List<Bytes> keys,
            long maxBytes,
            BiFunction<Bytes, byte[], E> decode) {
        List<E> found = new ArrayList<>();
        long bytes = 0;
        for (int i = 0; i < keys.size(); i++) {
            Bytes key = keys.get(i);
            byte[] stored = getRecord(source, family, key);
            if (stored != null) {
                bytes += key.size() + stored.length;
                if (bytes > maxBytes && !found.isEmpty()) {
                    return new BatchPage<>(found, i);
                }
                found.add(decode.apply(key, stored));
            }
        }
        return new BatchPage<>(found, keys.size());
    }

    <T extends @Nullable Object> T atSnapshot(Function<EntrySnapshot, T> reader) {
        return handle.<T>use(store -> {
            try (MergedSnapshot snapshot = store.mergedSnapshot()) {
                return reader.apply(snapshot);
            }
        });
    }

    static CasHeader casHeader(Bytes key, EntryCursor cursor, int size) {
        return CasRecord.header(
                key, cursor.valuePrefix(Math.min(CasRecord.MAX_HEADER_BYTES, size)));
    }

    private static byte[] withEmptyValue(CasHeader header) {
        return CasRecord.encode(new CasValue(header.version(), Bytes.EMPTY, header.expiry()));
    }

    /** Reads one page of a scan. */
    static <E> ScanPage<E> scan(
            EntrySnapshot source,
            ColumnFamily family,
            RangeScan scan,
            BiFunction<Bytes, byte[], E> decode) {
        List<E> entries = new ArrayList<>();
        long returnedBytes = 0;
        long skippedBytes = 0;
        Bytes lastKey = null;
        try (var _ = source.reserveScan(family);
                EntryCursor cursor = source.cursor(family, scan.range(), scan.reverse())) {
            while (cursor.next()) {
                Bytes key = Bytes.wrap(cursor.key());
                Bytes resumeKey = scan.reverse() ? lastKey : key;
                if (entries.size() == scan.limit() || skippedBytes >= MAX_SKIPPED_VALUE_BYTES) {
                    return new ScanPage<>(entries, resumeKey);
                }
                byte[] stored;
                if (scan.keysOnly()) {
                    int size = cursor.valueSize();
                    skippedBytes += size;
                    stored =
                            family == ColumnFamily.CAS
                                    ? withEmptyValue(casHeader(key, cursor, size))
                                    : cursor.valuePrefix(0);
                } else {
                    stored = resolveStub(source, family, key, cursor.value());
                }
                returnedBytes += key.size() + stored.length;
                if (returnedBytes > scan.maxBytes() && !entries.isEmpty()) {
                    return new ScanPage<>(entries, resumeKey);
                }
                entries.add(decode.apply(key, stored));
                lastKey = key;
            }
        }
        return new ScanPage<>(entries, null);
    }

    /** Counts the keys of one page. */
    static CountPage count(EntrySnapshot source, ColumnFamily family, KeyRange range, int limit) {
        return count(source, family, range, limit, (_, _) -> {});
    }

    /** Also passes the cursor at each counted key, and the size of its value, to a visitor. */
    static CountPage count(
            EntrySnapshot source,
            ColumnFamily family,
            KeyRange range,
            int limit,
            ObjIntConsumer<EntryCursor> visitor) {
        if (limit < 1) {
            throw new IllegalArgumentException(
                    "count limit is " + limit + "; it must be at least 1");
        }
        long count = 0;
        long skippedBytes = 0;
        try (var _ = source.reserveScan(family);
                EntryCursor cursor = source.cursor(family, range, false)) {
            for (; cursor.next(); count++) {
                if (count == limit || skippedBytes >= MAX_SKIPPED_VALUE_BYTES) {
                    return new CountPage(count, Bytes.wrap(cursor.key()));
                }
                int size = cursor.valueSize();
                skippedBytes += size;
                visitor.accept(cursor, size);
            }
        }
        return new CountPage(count, null);
    }

    long[] approximateSizesBytes(List<KeyRange> ranges, boolean drainFirst) {
        return handle.use(store -> {
            if (drainFirst) {
                store.drainBeforeRead();
            }
            long[] totals = new long[ranges.size()];
            for (ColumnFamily family : ColumnFamily.replicated()) {
                if (family.isKeyedByUserKey()) {
                    long[] sizes = store.approximateBytes(family, ranges);
                    Arrays.setAll(totals, i -> totals[i] + sizes[i]);
                }
            }
            return totals;
        });
    }

    enum Source {
        /** The write buffer and the row cache. */
        MEMORY,
        /** RocksDB as well. */
        ALL
    }

    /**
     * @param neededBytes the length of the value's prefix that the caller needs; the result may be
     *     longer
     */
    byte @Nullable [] read(ColumnFamily family, Bytes key, int neededBytes, Source source) {
        Mutation buffered = handle.buffered(family, key);
        if (buffered != null) {
            return buffered.stored();
        }
        RowCache cache = handle.cache();
        byte[] array = key.unsafeArray();
        byte[] cached = cache.get(family, array, neededBytes);
        if (cached != null || source == Source.MEMORY) {
            return cached;
        }
        long stamp = cache.stamp(family, array);
        byte[] stored = handle.<byte @Nullable []>use(store -> store.get(family, array));
        if (stored != null) {
            cache.fill(family, array, stored, stamp);
        }
        return stored;
    }

    static RawEntry rawEntry(Bytes key, byte[] stored) {
        return new RawEntry(key, Bytes.wrap(stored));
    }

    static CasEntry casEntry(Bytes key, byte[] stored) {
        CasValue decoded = CasRecord.decode(key, stored);
        return new CasEntry(key, decoded.version(), decoded.value(), decoded.expiry());
    }
}
