package io.flaredb.storage.engine;

import io.flaredb.bytes.Bytes;
import io.flaredb.bytes.KeyRange;
import io.flaredb.storage.ColumnFamily;
import io.flaredb.storage.rocks.RangeCursor;
import io.flaredb.storage.rocks.RocksStore;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.Comparator;
import java.util.List;
import java.util.NavigableSet;
import java.util.TreeSet;
import java.util.function.DoubleFunction;
import org.jspecify.annotations.Nullable;
import org.rocksdb.ReadOptions;

/**
 * Estimates the size and the middle of the raw and CAS data in a key range.
 *
 * <p>A range that is within the caller's scan limit is read, because RocksDB's estimate includes
 * deleted and overwritten entries and is coarse for memtables. Thread-safe; the methods block.
 */
public final class RangeEstimator {
    private static final List<ColumnFamily> FAMILIES =
            List.of(
                    ColumnFamily.RAW,
                    ColumnFamily.CAS,
                    ColumnFamily.LARGE_CAS,
                    ColumnFamily.EXTENSIONS);
    private static final int SAMPLES = 256;
    private static final int SLICES = 8;
    private static final int MAX_BISECTIONS = 256;
    private static final double MIN_SHARE = 0.4;

    /**
     * The size of a range.
     *
     * @param bytes the length of the keys and values if the range was read; otherwise an
     *     extrapolation that is at most their size in RocksDB, but more than the scan limit
     * @param isExact whether the entire range was read
     */
    public record Estimate(long bytes, long keys, boolean isExact) {
        private Estimate plus(Estimate other) {
            return new Estimate(bytes + other.bytes, keys + other.keys, isExact && other.isExact);
        }
    }

    /** A key, and the bytes since the previous sample of its key space. */
    private record Sample(Bytes key, long bytes) {}

    private final RocksHandle rocks;
    private final KvReader reader;

    RangeEstimator(RocksHandle rocks, KvReader reader) {
        this.rocks = rocks;
        this.reader = reader;
    }

    /**
     * Estimates a range's size. Reads about twice {@code scanLimitBytes} of each key space at most.
     */
    public Estimate estimate(KeyRange range, long scanLimitBytes) {
        Estimate whole = scan(range, scanLimitBytes, new ArrayList<>());
        if (whole.isExact) {
            return whole;
        }
        Estimate sampled = sample(range, SLICES, scanLimitBytes / SLICES);
        return new Estimate(Math.max(scanLimitBytes + 1, sampled.bytes), sampled.keys, false);
    }

    /** Extrapolates from the start of several slices, because the share of dead data varies. */
    private Estimate sample(KeyRange range, int slices, long sliceLimitBytes) {
        Bytes first = firstKey(range);
        Bytes last = lastKey(range);
        if (first == null || last == null) {
            return new Estimate(0, 0, true);
        }
        if (slices == 1 || first.compareTo(last) >= 0) {
            return scan(new KeyRange(first, last.next()), sliceLimitBytes, new ArrayList<>());
        }
        Bytes middle = bisect(first, last, 0.5);
        return sample(new KeyRange(first, middle), slices / 2, sliceLimitBytes)
                .plus(sample(new KeyRange(middle, last.next()), slices / 2, sliceLimitBytes));
    }

    private Estimate scan(KeyRange range, long limitBytes, List<Sample> samples) {
        Estimate total = new Estimate(0, 0, true);
        for (ColumnFamily family : FAMILIES) {
            total =
                    total.plus(
                            rocks.use(store ->
                                    scanFamily(store, family, range, limitBytes, samples)));
        }
        return total;
    }

    private static Estimate scanFamily(
            RocksStore store,
            ColumnFamily family,
            KeyRange range,
            long limitBytes,
            List<Sample> samples) {
        long bytes = 0;
        long keys = 0;
        long sampledBytes = 0;
        try (var _ = store.largeValues().reserveScan(family);
                ReadOptions uncached = new ReadOptions().setFillCache(false);
                RangeCursor cursor = new RangeCursor(store, family, range, uncached, false)) {
            while (cursor.next()) {
                Bytes key = Bytes.wrap(cursor.key());
                if (bytes > limitBytes) {
                    long total = store.approximateBytes(family, List.of(range))[0];
                    long files = store.approximateFileBytes(family, range);
                    long scanned =
                            store.approximateFileBytes(
                                    family, new KeyRange(range.startInclusive(), key));
                    // Files are compressed, and memtables are not.
                    double scale =
                            Math.max(
                                    (double) files / (scanned == 0 ? bytes : scanned),
                                    (double) (total - files) / bytes);
                    return new Estimate(
                            Math.max(bytes, Math.min(total, (long) (bytes * scale))),
                            Math.max(keys, (long) (keys * scale)),
                            false);
                }
                bytes += key.size() + cursor.valueSize();
                if (family != ColumnFamily.LARGE_CAS) { // its keys are counted by their stubs
                    keys++;
                }
                if (bytes - sampledBytes >= limitBytes / SAMPLES) {
                    samples.add(new Sample(key, bytes - sampledBytes));
                    sampledBytes = bytes;
                }
            }
        }
        return new Estimate(bytes, keys, true);
    }

    /**
     * Returns the shortest key that leaves at least two fifths of the range's data on each side, or
     * null if the range has fewer than two keys. A boundary thus has little of any stored key.
     */
    public @Nullable Bytes middle(KeyRange range, long scanLimitBytes) {
        Bytes first = firstKey(range);
        Bytes last = lastKey(range);
        if (first == null || last == null || first.compareTo(last) >= 0) {
            return null;
        }
        List<Sample> samples = new ArrayList<>();
        boolean isExact = scan(range, scanLimitBytes, samples).isExact();
        DoubleFunction<Bytes> keyAt =
                share ->
                        isExact
                                ? quantile(samples, first, last, share)
                                : bisect(first, last, share);
        Bytes low = keyAt.apply(MIN_SHARE);
        Bytes high = keyAt.apply(1 - MIN_SHARE);
        Bytes before = lastKey(new KeyRange(first, low.compareTo(high) < 0 ? low : high));
        return before == null ? null : between(before, high);
    }

    private static Bytes quantile(List<Sample> samples, Bytes first, Bytes last, double share) {
        samples.sort(Comparator.comparing(Sample::key));
        long remaining = (long) (share * samples.stream().mapToLong(Sample::bytes).sum());
        for (Sample sample : samples) {
            remaining -= sample.bytes();
            if (remaining < 0 && sample.key().compareTo(first) > 0) {
                return sample.key();
            }
        }
        return last;
    }

    /**
     * Both bounds move to existing keys, so a common prefix or a gap between keys costs one step.
     */
    private Bytes bisect(Bytes first, Bytes last, double share) {
        long wanted = (long) (share * bytesBetween(first, last.next()));
        Bytes best = last;
        long bestError = Long.MAX_VALUE;
        Bytes low = first;
        Bytes high = last;
        for (int i = 0;
                i < MAX_BISECTIONS
                        && bestError > wanted / 32
                        && high != null
                        && low.compareTo(high) < 0;
                i++) {
            Bytes key = firstKey(new KeyRange(between(low, high), high.next()));
            if (key == null) {
                break; // deleted meanwhile
            }
            long excess = bytesBetween(first, key) - wanted;
            if (Math.abs(excess) < bestError) {
                best = key;
                bestError = Math.abs(excess);
            }
            if (excess < 0) {
                low = key;
            } else {
                high = lastKey(new KeyRange(low, key));
            }
        }
        return best;
    }

    /**
     * Returns a key above {@code low} and at most {@code high}, by halving their first difference.
     */
    private static Bytes between(Bytes low, Bytes high) {
        int index = Arrays.mismatch(low.unsafeArray(), high.unsafeArray());
        byte[] key = Arrays.copyOf(high.unsafeArray(), index + 1);
        int lowByte = index < low.size() ? Byte.toUnsignedInt(low.unsafeArray()[index]) : -1;
        key[index] = (byte) ((lowByte + Byte.toUnsignedInt(key[index]) + 1) / 2);
        return Bytes.wrap(key);
    }

    private long bytesBetween(Bytes start, Bytes end) {
        return reader.approximateSizesBytes(
                        List.of(new KeyRange(start, end)), /* drainFirst= */ false)[0];
    }

    /** Returns whether the range contains a raw or CAS key. */
    public boolean hasKeys(KeyRange range) {
        return firstKey(range) != null;
    }

    private @Nullable Bytes firstKey(KeyRange range) {
        return outerKeys(range, false).pollFirst();
    }

    private @Nullable Bytes lastKey(KeyRange range) {
        return outerKeys(range, true).pollLast();
    }

    private NavigableSet<Bytes> outerKeys(KeyRange range, boolean reverse) {
        return rocks.use(store -> {
            NavigableSet<Bytes> keys = new TreeSet<>();
            for (ColumnFamily family : FAMILIES) {
                try (var _ = store.largeValues().reserveScan(family);
                        RangeCursor cursor = store.cursor(family, range, reverse)) {
                    if (cursor.next()) {
                        keys.add(Bytes.wrap(cursor.key()));
                    }
                }
            }
            return keys;
        });
    }
}
