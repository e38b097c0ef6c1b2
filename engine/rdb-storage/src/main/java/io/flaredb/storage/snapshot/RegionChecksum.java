package io.flaredb.storage.snapshot;

import io.flaredb.bytes.KeyRange;
import io.flaredb.storage.ColumnFamily;
import io.flaredb.storage.RegionId;
import io.flaredb.storage.meta.ApplyState;
import io.flaredb.storage.meta.RegionMetadata;
import io.flaredb.storage.meta.RegionVariable;
import io.flaredb.storage.meta.StateValue;
import io.flaredb.storage.rocks.RangeCursor;
import io.flaredb.storage.rocks.RocksStore;
import java.nio.ByteBuffer;
import java.util.EnumMap;
import java.util.Map;
import java.util.concurrent.CancellationException;
import java.util.function.BooleanSupplier;
import java.util.zip.CRC32;
import java.util.zip.CRC32C;
import org.rocksdb.ReadOptions;
import org.rocksdb.Snapshot;

/**
 * A checksum of a replica at one point in time, for comparison with the region's other replicas.
 *
 * @param checksum covers every replicated column family except the history, and the region's range,
 *     version counters and variables. It consists of a CRC-32 and a CRC-32C, so it detects
 *     accidental divergence but not tampering
 * @param rawKeys the number of raw keys
 * @param casKeys the number of CAS keys
 * @param sizeBytes the uncompressed size of the data that the checksum covers
 */
public record RegionChecksum(long checksum, long rawKeys, long casKeys, long sizeBytes) {
    private static final int ENTRIES_BETWEEN_CHECKS = 256; // an entry is up to 4 MiB

    /**
     * Computes the checksum on the calling thread.
     *
     * @param cancelled polled periodically
     * @param onSnapshot called as soon as later writes can no longer affect the result
     * @throws CancellationException if {@code cancelled} returned true
     */
    public static RegionChecksum of(
            RocksStore store,
            RegionId region,
            KeyRange range,
            Canonicalizer canonicalizer,
            BooleanSupplier cancelled,
            Runnable onSnapshot) {
        Snapshot snapshot = store.snapshot();
        onSnapshot.run();
        try (ReadOptions options = new ReadOptions().setSnapshot(snapshot).setFillCache(false)) {
            Hasher hasher = new Hasher();
            Map<ColumnFamily, Long> counts = new EnumMap<>(ColumnFamily.class);
            for (ColumnFamily family : ColumnFamily.replicated()) {
                if (family == ColumnFamily.HISTORY) {
                    continue;
                }
                hasher.add(family.nameBytes());
                try (RangeCursor cursor =
                        new RangeCursor(
                                store, family, family.rangeOf(region, range), options, false)) {
                    if (family.isKeyedByUserKey()) {
                        counts.put(family, addEntries(hasher, cursor, cancelled));
                    } else {
                        canonicalizer.canonicalize(family, cursor.entries(), hasher::add);
                    }
                }
            }
            ApplyState state = RegionMetadata.readApplyState(store, options, region);
            hasher.add(state.bounds().encode());
            state.deadlineOffsets()
                    .byStartKey()
                    .forEach((start, offset) -> {
                        hasher.add(start.unsafeArray());
                        hasher.add(StateValue.ofU64(offset.leaseMillis()));
                        if (!offset.isUniform()) {
                            hasher.add(StateValue.ofU64(offset.keyMillis()));
                        }
                    });
            hasher.add(StateValue.ofU64(state.versionFloor()));
            hasher.add(StateValue.ofU64(state.highestVersion()));
            hasher.add(StateValue.ofU64(state.versionBase()));
            state.variables()
                    .with(RegionVariable.UNCHECKED_COPY, 0)
                    .byCode()
                    .forEach((code, value) -> {
                        hasher.add(StateValue.ofU32(code));
                        hasher.add(StateValue.ofU64(value));
                    });
            return new RegionChecksum(
                    hasher.value(),
                    counts.getOrDefault(ColumnFamily.RAW, 0L),
                    counts.getOrDefault(ColumnFamily.CAS, 0L),
                    hasher.sizeBytes);
        } finally {
            store.release(snapshot);
        }
    }

    private static long addEntries(Hasher hasher, RangeCursor cursor, BooleanSupplier cancelled) {
        long count = 0;
        for (; cursor.next(); count++) {
            if (count % ENTRIES_BETWEEN_CHECKS == 0 && cancelled.getAsBoolean()) {
                throw new CancellationException("checksum of a region");
            }
            hasher.add(cursor.key());
            hasher.add(cursor.value());
        }
        hasher.add(StateValue.ofU64(count));
        return count;
    }

    private static final class Hasher {
        private final CRC32 high = new CRC32();
        private final CRC32C low = new CRC32C();
        private long sizeBytes;

        /** Includes the length, so that moving a boundary between fields changes the checksum. */
        void add(byte[] field) {
            byte[] length = ByteBuffer.allocate(Integer.BYTES).putInt(field.length).array();
            high.update(length);
            high.update(field);
            low.update(length);
            low.update(field);
            sizeBytes += length.length + field.length;
        }

        long value() {
            return high.getValue() << Integer.SIZE | low.getValue();
        }
    }
}
