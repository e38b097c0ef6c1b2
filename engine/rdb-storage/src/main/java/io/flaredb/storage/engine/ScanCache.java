package io.flaredb.storage.engine;

import io.flaredb.bytes.Bytes;
import io.flaredb.bytes.KeyRange;
import io.flaredb.storage.mutation.KeyRangeSet;
import java.util.NavigableMap;
import java.util.TreeMap;
import org.jspecify.annotations.Nullable;

/**
 * Caches the scanned ranges of entries that do not change. A scan also skips RocksDB's tombstones,
 * which a limit on a log entry cannot count, because their number differs between replicas. With
 * this cache, they are skipped again only after the cache has filled up.
 *
 * <p>A visitor must not scan. Not thread-safe.
 */
final class ScanCache implements ExtensionReader {
    private static final int ENTRY_OVERHEAD_BYTES = 128;

    /** Limits the number of ranges, which every scan searches. */
    private static final int RANGE_OVERHEAD_BYTES = 8 << 10;

    private final ExtensionReader source;
    private final long maxBytes;
    private final NavigableMap<Bytes, byte[]> entries = new TreeMap<>();
    private KeyRangeSet cached = new KeyRangeSet();
    private long sizeBytes;

    ScanCache(ExtensionReader source, long maxBytes) {
        this.source = source;
        this.maxBytes = maxBytes;
    }

    @Override
    public byte @Nullable [] get(Bytes key) {
        return source.get(key);
    }

    @Override
    public void scan(KeyRange range, Visitor visitor) {
        if (range.isEmpty()) {
            return;
        }
        if (sizeBytes >= maxBytes) {
            entries.clear();
            cached = new KeyRangeSet();
            sizeBytes = 0;
        }
        Bytes position = range.startInclusive();
        for (KeyRange gap : cached.gapsIn(range)) {
            if (!visitCached(position, gap.startInclusive(), visitor) || !load(gap, visitor)) {
                return;
            }
            position = gap.endExclusive();
        }
        visitCached(position, KeyRangeSet.endOf(range), visitor);
    }

    private boolean visitCached(Bytes start, Bytes end, Visitor visitor) {
        for (var each : entries.subMap(start, end).entrySet()) {
            if (!visitor.visit(each.getKey(), each.getValue())) {
                return false;
            }
        }
        return true;
    }

    /** Returns false if the visitor has ended the scan. */
    private boolean load(KeyRange gap, Visitor visitor) {
        var loader =
                new Visitor() {
                    Bytes cachedEnd = gap.startInclusive();
                    boolean wanted = true;

                    @Override
                    public boolean visit(Bytes key, byte[] value) {
                        if (sizeBytes < maxBytes) {
                            entries.put(key, value);
                            sizeBytes += (long) ENTRY_OVERHEAD_BYTES + key.size() + value.length;
                            cachedEnd = key.next();
                        }
                        wanted = visitor.visit(key, value);
                        return wanted;
                    }
                };
        try {
            source.scan(gap, loader);
            if (loader.wanted && sizeBytes < maxBytes) {
                loader.cachedEnd = gap.endExclusive();
            }
            return loader.wanted;
        } finally { // a visitor throws when its request reaches a limit
            if (!loader.cachedEnd.equals(gap.startInclusive())) {
                cached.add(new KeyRange(gap.startInclusive(), loader.cachedEnd));
                sizeBytes +=
                        (long) RANGE_OVERHEAD_BYTES
                                + gap.startInclusive().size()
                                + loader.cachedEnd.size();
            }
        }
    }
}
