package io.flaredb.bench;

import io.flaredb.bytes.Bytes;
import java.nio.charset.StandardCharsets;
import java.util.List;
import java.util.stream.IntStream;

/**
 * Describes the keys and values that a benchmark uses.
 *
 * @param keys the number of raw keys, and also of CAS keys; at least 1. Operations choose keys
 *     uniformly at random
 * @param contendedKeys the number of keys for {@link Workload#CAS_CONTENDED}; at least 1
 * @param valueBytes the size of each value, 1 byte to 4 MiB
 * @param seed the seed for key choices and values
 * @param watchers the number of watchers for {@link Workload#WATCH_FANOUT}; at least 1
 */
public record DataSet(int keys, int contendedKeys, int valueBytes, long seed, int watchers) {
    /** The number of watchers, unless the caller chooses another. */
    public static final int DEFAULT_WATCHERS = 1_000;

    private static final int DEFAULT_KEYS = 100_000;
    private static final int MAX_DEFAULT_BYTES = 1 << 30;
    private static final byte[] KEY = "bench-0000000000".getBytes(StandardCharsets.US_ASCII);
    private static final byte[] CONTENDED_KEY =
            "contended-000000".getBytes(StandardCharsets.US_ASCII);

    public DataSet {
        if (keys < 1 || contendedKeys < 1 || valueBytes < 1) {
            throw new IllegalArgumentException(
                    ("key count is %d, contended key count is %d and value size is %d;"
                                    + " each must be at least 1")
                            .formatted(keys, contendedKeys, valueBytes));
        }
        if (watchers < 1) {
            throw new IllegalArgumentException(
                    "watcher count is " + watchers + "; it must be at least 1");
        }
    }

    /** Creates a data set with the default number of watchers. */
    public DataSet(int keys, int contendedKeys, int valueBytes, long seed) {
        this(keys, contendedKeys, valueBytes, seed, DEFAULT_WATCHERS);
    }

    /**
     * Returns the default key count: 100,000, reduced for large values so that the data stays
     * within 1 GiB. Otherwise preloading could fill the disk.
     *
     * @param maxInFlight a lower bound on the result, because each in-flight operation needs its
     *     own key
     */
    public static int defaultKeyCount(int valueBytes, int maxInFlight) {
        if (valueBytes < 1) {
            throw new IllegalArgumentException(
                    "value size is " + valueBytes + "; it must be at least 1");
        }
        return Math.max(Math.min(DEFAULT_KEYS, MAX_DEFAULT_BYTES / valueBytes), maxInFlight);
    }

    /**
     * Returns ascending ASCII split keys that give each region an equal share of the keys.
     *
     * @param regions the number of regions, 1 to {@code keys}
     */
    public static List<Bytes> splitKeys(int keys, int regions) {
        if (regions < 1 || regions > keys) {
            throw new IllegalArgumentException(
                    "region count is %d; it must be between 1 and the key count, %d"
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

    /** Returns an account for {@link Workload#TRANSFER}, in the same region as {@link #key}. */
    public static Bytes account(int index) {
        return Bytes.utf8(key(index).utf8() + "-account");
    }

    /** Adds to the value of an account, which is a decimal number. */
    public static Bytes addToBalance(Bytes balance, long amount) {
        return Bytes.utf8(Long.toString(Long.parseLong(balance.utf8()) + amount));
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
