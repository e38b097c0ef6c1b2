package io.flaredb.storage.meta;

import io.flaredb.bytes.Bytes;
import io.flaredb.storage.ColumnFamily;
import io.flaredb.storage.RegionId;
import io.flaredb.storage.meta.StateKey.Kind;
import io.flaredb.storage.mutation.Mutation;
import io.flaredb.storage.rocks.RocksStore;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import org.rocksdb.ColumnFamilyHandle;
import org.rocksdb.ReadOptions;
import org.rocksdb.RocksDBException;
import org.rocksdb.RocksIterator;
import org.rocksdb.WriteBatch;

/**
 * What a store remembers about its regions, as stored.
 *
 * @param descriptors opaque to the engine
 * @param progress of the regions that applied anything
 */
public record RegionMetadata(
        Map<RegionId, byte[]> descriptors, Map<RegionId, ApplyState> progress) {
    static RegionMetadata read(RocksStore database) {
        Map<RegionId, byte[]> descriptors = new HashMap<>();
        Map<RegionId, ApplyState> progress = new HashMap<>();
        try (ReadOptions options = new ReadOptions();
                RocksIterator iterator = database.iterator(ColumnFamily.RAFT_STATE, options)) {
            for (iterator.seekToFirst(); iterator.isValid(); iterator.next()) {
                StateKey key = StateKey.decode(iterator.key());
                byte[] value = iterator.value();
                ApplyState known = progress.getOrDefault(key.region(), ApplyState.NONE);
                switch (key.kind()) {
                    case FORMAT, IDENTITY, RAFT_LOG_ENGINE, SNAPSHOT, INSTALLING -> {}
                    case DESCRIPTOR -> descriptors.put(key.region(), value);
                    case APPLIED_INDEX ->
                            progress.put(
                                    key.region(),
                                    known.withAppliedIndex(StateValue.toU64(key, value)));
                    case VERSION_FLOOR ->
                            progress.put(
                                    key.region(),
                                    known.withFloorAtLeast(StateValue.toU64(key, value)));
                }
            }
            database.checkEnd(iterator);
        }
        return new RegionMetadata(descriptors, progress);
    }

    /** A floor of 0 is not written: whatever there is stays, see {@link #noProgress}. */
    public static List<Mutation> progress(RegionId region, ApplyState progress) {
        Mutation index = change(region, Kind.APPLIED_INDEX, progress.appliedIndex());
        return progress.versionFloor() == 0
                ? List.of(index)
                : List.of(index, change(region, Kind.VERSION_FLOOR, progress.versionFloor()));
    }

    /** Back to {@link ApplyState#NONE}. */
    public static List<Mutation> noProgress(RegionId region) {
        byte[] floor = new StateKey(region, Kind.VERSION_FLOOR).encode();
        return List.of(
                change(region, Kind.APPLIED_INDEX, 0),
                new Mutation(ColumnFamily.RAFT_STATE, Bytes.wrap(floor), null));
    }

    private static Mutation change(RegionId region, Kind kind, long value) {
        return new Mutation(
                ColumnFamily.RAFT_STATE,
                Bytes.wrap(new StateKey(region, kind).encode()),
                StateValue.ofU64(value));
    }

    public static void delete(RocksStore database, WriteBatch batch, RegionId region)
            throws RocksDBException {
        ColumnFamilyHandle family = database.handle(ColumnFamily.RAFT_STATE);
        for (Kind kind : Kind.values()) {
            batch.delete(family, new StateKey(region, kind).encode());
        }
    }
}
