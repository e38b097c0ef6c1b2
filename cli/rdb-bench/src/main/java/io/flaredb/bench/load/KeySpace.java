package io.flaredb.bench.load;

import io.flaredb.bench.DataSet;
import io.flaredb.bytes.Bytes;
import java.util.Arrays;
import java.util.Random;
import java.util.SplittableRandom;

/** Holds the pregenerated values of a data set and the last known version of each CAS key. */
final class KeySpace {
    private static final int MAX_VALUES = 1_024;
    private static final int VALUES_BYTES = 16 << 20;
    private static final long UNKNOWN_VERSION = -1;

    private final DataSet set;
    private final Bytes[] values;
    private long[] versions = {}; // each element is accessed only by the slot that owns the key

    KeySpace(DataSet set) {
        this.set = set;
        this.values = new Bytes[Math.clamp(VALUES_BYTES / set.valueBytes(), 1, MAX_VALUES)];
        Random random = new Random(set.seed());
        for (int i = 0; i < values.length; i++) {
            // Random bytes are incompressible, so compression cannot reduce the disk traffic.
            byte[] bytes = new byte[set.valueBytes()];
            random.nextBytes(bytes);
            values[i] = Bytes.wrap(bytes);
        }
    }

    int keys() {
        return set.keys();
    }

    int contendedKeys() {
        return set.contendedKeys();
    }

    Bytes value(int number) {
        return values[number % values.length];
    }

    Bytes value(SplittableRandom random) {
        return values[random.nextInt(values.length)];
    }

    /** Allocates the version table, which only CAS workloads need. */
    void trackVersions() {
        if (versions.length == 0) {
            versions = new long[set.keys()];
            Arrays.fill(versions, UNKNOWN_VERSION);
        }
    }

    boolean isVersionKnown(int key) {
        return versions[key] != UNKNOWN_VERSION;
    }

    long version(int key) {
        return versions[key];
    }

    void setVersion(int key, long version) {
        versions[key] = version;
    }

    /** Marks the version as unknown, after a failure or a conflict. */
    void invalidateVersion(int key) {
        versions[key] = UNKNOWN_VERSION;
    }
}
