package io.flaredb.storage.cas;

import io.flaredb.bytes.Bytes;
import java.util.SortedMap;
import java.util.TreeMap;
import org.jspecify.annotations.Nullable;

/**
 * Collects the versions of the CAS keys in a range, up to fixed limits. Whether a range exceeds
 * them does not depend on the order of its keys.
 *
 * <p>Watch positions count the listed keys, so all replicas must use the same limits.
 */
final class VersionListing {
    private static final int MAX_KEYS = 10_000;
    private static final int MAX_KEY_BYTES = 4 << 20;

    /** RocksDB reads the values together with the keys. */
    private static final int MAX_STORED_BYTES = 64 << 20;

    private final SortedMap<Bytes, Long> versions = new TreeMap<>();
    private long keyBytes;
    private long storedBytes;

    /** Adds a key. Returns false if the listing has exceeded a limit. */
    boolean add(Bytes key, long version, int storedSize) {
        versions.put(key, version);
        keyBytes += key.size();
        storedBytes += storedSize;
        return isWithinLimits();
    }

    boolean isWithinLimits() {
        return versions.size() <= MAX_KEYS
                && keyBytes <= MAX_KEY_BYTES
                && storedBytes <= MAX_STORED_BYTES;
    }

    /** Returns the versions by key, or null if the listing has exceeded a limit. */
    @Nullable SortedMap<Bytes, Long> result() {
        return isWithinLimits() ? versions : null;
    }
}
