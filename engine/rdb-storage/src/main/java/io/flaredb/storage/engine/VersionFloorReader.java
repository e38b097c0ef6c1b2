package io.flaredb.storage.engine;

import io.flaredb.bytes.Bytes;
import io.flaredb.bytes.KeyRange;
import io.flaredb.storage.BatchPage;
import io.flaredb.storage.ColumnFamily;
import io.flaredb.storage.CountPage;
import io.flaredb.storage.RegionId;
import io.flaredb.storage.ScanPage;
import io.flaredb.storage.cas.CasEntry;
import io.flaredb.storage.meta.RegionMetadata;
import io.flaredb.storage.rocks.EntryCursor;
import io.flaredb.storage.rocks.EntrySnapshot;
import java.util.List;
import java.util.function.ObjIntConsumer;

/**
 * Reads a page of a region's CAS keys together with its version floor, so that a client can detect
 * changes between two reads. The floor comes from the storage snapshot of the page, because {@link
 * StorageEngine#applyState} is published after the data and could miss a deletion. Thread-safe.
 */
public final class VersionFloorReader {
    private final StorageEngine engine;
    private final RegionId region;

    public VersionFloorReader(StorageEngine engine, RegionId region) {
        this.engine = engine;
        this.region = region;
    }

    /** A page, and the version floor at the same point in time. */
    public record FlooredPage<P>(P page, long versionFloor) {}

    /**
     * The count of a page, with a summary of its versions.
     *
     * @param versionSum modulo 2^64
     */
    public record VersionCount(CountPage count, long versionSum, long keysAboveFloor) {}

    /** Reads like {@link KvView#scanVersioned}. */
    public FlooredPage<ScanPage<CasEntry>> scan(RangeScan scan) {
        return engine.atSnapshot(snapshot -> {
            var page = KvReader.scan(snapshot, ColumnFamily.CAS, scan, KvReader::casEntry);
            return new FlooredPage<>(engine.toRegionTime().page(page), floorAt(snapshot));
        });
    }

    /** Reads like {@link KvView#getAllVersioned}. */
    public FlooredPage<BatchPage<CasEntry>> getAll(List<Bytes> keys, long maxBytes) {
        return engine.atSnapshot(snapshot -> {
            var page =
                    KvReader.getAll(snapshot, ColumnFamily.CAS, keys, maxBytes, KvReader::casEntry);
            return new FlooredPage<>(engine.toRegionTime().page(page), floorAt(snapshot));
        });
    }

    /** Counts like {@link KvView#countVersioned}. */
    public FlooredPage<VersionCount> count(KeyRange range, int limit) {
        return engine.atSnapshot(snapshot -> {
            VersionTally tally = new VersionTally(floorAt(snapshot));
            CountPage page = KvReader.count(snapshot, ColumnFamily.CAS, range, limit, tally);
            return new FlooredPage<>(
                    new VersionCount(page, tally.sum, tally.aboveFloor), tally.floor);
        });
    }

    private long floorAt(EntrySnapshot snapshot) {
        return RegionMetadata.readVersionFloor(snapshot, region);
    }

    private static final class VersionTally implements ObjIntConsumer<EntryCursor> {
        private final long floor;
        private long sum;
        private long aboveFloor;

        VersionTally(long floor) {
            this.floor = floor;
        }

        @Override
        public void accept(EntryCursor cursor, int valueSize) {
            long version =
                    KvReader.casHeader(Bytes.wrap(cursor.key()), cursor, valueSize).version();
            sum += version;
            if (Long.compareUnsigned(version, floor) > 0) {
                aboveFloor++;
            }
        }
    }
}
