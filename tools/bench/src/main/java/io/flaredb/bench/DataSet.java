package io.flaredb.bench;

import io.flaredb.bytes.Bytes;
import java.nio.charset.StandardCharsets;
import java.util.List;
import java.util.stream.IntStream;

/**
 * The keys and values of a load.
 *
 * @param keys how many raw and how many versioned keys there are, at least 1; operations pick them
 *     at random, evenly
 * @param contendedKeys how many keys {@link Workload#CAS_CONTENDED} has, at least 1
 * @param valueBytes size of each value, 1 to 4 MiB
 * @param seed of the random picks
 */
public record DataSet(int keys, int contendedKeys, int valueBytes, long seed) {
    private static final int USUAL_KEYS = 100_000;
    private static final int USUAL_BYTES = 1 << 30;
    private static final byte[] KEY = "bench-0000000000".getBytes(StandardCharsets.US_ASCII);
    private static final byte[] CONTENDED_KEY =
            "contended-000000".getBytes(StandardCharsets.US_ASCII);

    public DataSet {
        if (keys < 1 || contendedKeys < 1 || valueBytes < 1) {
            throw new IllegalArgumentException(
                    "keys, contended keys and value size are %d, %d and %d: allowed are 1 and more"
                            .formatted(keys, contendedKeys, valueBytes));
        }
    }

    /**
     * How many keys there are where nobody says: 100,000, and of large values no more than 1 GiB,
     * which would else fill disks before anything is measured.
     *
     * @param mostInFlight each operation under way has a key of its own
     */
    public static int usualKeys(int valueBytes, int mostInFlight) {
        if (valueBytes < 1) {
            throw new IllegalArgumentException("value size is " + valueBytes + ": 1 and more");
        }
        return Math.max(Math.min(USUAL_KEYS, USUAL_BYTES / valueBytes), mostInFlight);
    }

    /**
     * Where to cut the key space so that each region gets the same share of a load. Ascending, and
     * ASCII.
     *
     * @param regions 1 to {@code keys}
     */
    public static List<Bytes> splitKeys(int keys, int regions) {
        if (regions < 1 || regions > keys) {
            throw new IllegalArgumentException(
                    "regions is %d: allowed are 1 to %d, one for each key"
                            .formatted(regions, keys));
        }
        return IntStream.range(1, regions)
                .mapToObj(region -> key((int) ((long) keys * region / regions)))
                .toList();
    }

    /** Returns the 16-byte key with this index. Keys sort in index order. */
    public static Bytes key(int index) {
        return withIndex(KEY, index);
    }

    /** Returns the 16-byte key with this index for {@link Workload#CAS_CONTENDED}. */
    public static Bytes contendedKey(int index) {
        return withIndex(CONTENDED_KEY, index);
    }

    private static Bytes withIndex(byte[] template, int index) {
        byte[] key = template.clone();
        int rest = index;
        for (int i = key.length - 1; rest > 0; i--) {
            key[i] = (byte) ('0' + rest % 10);
            rest /= 10;
        }
        return Bytes.wrap(key);
    }
}
