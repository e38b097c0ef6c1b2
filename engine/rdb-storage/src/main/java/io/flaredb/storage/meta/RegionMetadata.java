package io.flaredb.storage.meta;

import io.flaredb.bytes.Bytes;
import io.flaredb.bytes.KeyRange;
import io.flaredb.storage.ColumnFamily;
import io.flaredb.storage.DataCorruptionException;
import io.flaredb.storage.RegionId;
import io.flaredb.storage.meta.StateKey.Kind;
import io.flaredb.storage.mutation.Mutation;
import io.flaredb.storage.mutation.WriteSet;
import io.flaredb.storage.rocks.EntrySnapshot;
import io.flaredb.storage.rocks.RangeCursor;
import io.flaredb.storage.rocks.RocksStore;
import java.nio.ByteBuffer;
import java.util.EnumMap;
import java.util.HashMap;
import java.util.Map;
import org.rocksdb.ColumnFamilyHandle;
import org.rocksdb.ReadOptions;
import org.rocksdb.RocksDBException;
import org.rocksdb.WriteBatch;

/**
 * The stored metadata of all regions in a store.
 *
 * @param descriptors opaque to the storage engine
 * @param applyStates absent for a region that has applied nothing
 */
public record RegionMetadata(
        Map<RegionId, byte[]> descriptors, Map<RegionId, ApplyState> applyStates) {

    static RegionMetadata read(RocksStore store) {
        Map<RegionId, byte[]> descriptors = new HashMap<>();
        Map<RegionId, ApplyState> applyStates = new HashMap<>();
        try (RangeCursor cursor = store.cursor(ColumnFamily.RAFT_STATE, KeyRange.ALL, false);
                ReadOptions options = new ReadOptions()) {
            while (cursor.next()) {
                StateKey key = StateKey.decode(cursor.key());
                if (key.kind() == Kind.TOMBSTONE) {
                    continue;
                }
                if (key.kind() == Kind.DESCRIPTOR) {
                    descriptors.put(key.region(), cursor.value());
                }
                applyStates.computeIfAbsent(key.region(), id -> readApplyState(store, options, id));
            }
        }
        applyStates.values().removeIf(ApplyState.NONE::equals);
        return new RegionMetadata(descriptors, applyStates);
    }

    /** Reads a region's apply state from RocksDB, bypassing the write buffer. */
    public static ApplyState readApplyState(
            RocksStore store, ReadOptions options, RegionId region) {
        Map<RegionVariable, Long> variables = new EnumMap<>(RegionVariable.class);
        for (RegionVariable variable : RegionVariable.values()) {
            variables.put(variable, readU64(store, options, new StateKey(region, variable.kind())));
        }
        return new ApplyState(
                readU64(store, options, new StateKey(region, Kind.APPLIED_INDEX)),
                readU64(store, options, new StateKey(region, Kind.VERSION_FLOOR)),
                readU64(store, options, new StateKey(region, Kind.HIGHEST_VERSION)),
                readU64(store, options, new StateKey(region, Kind.VERSION_BASE)),
                new RegionVariables(variables),
                readBounds(store, options, region),
                readDeadlineOffsets(store, options, region));
    }

    /** Reads a region's applied index, which is 0 if it has applied nothing. */
    public static long readAppliedIndex(EntrySnapshot snapshot, RegionId region) {
        return readU64(snapshot, new StateKey(region, Kind.APPLIED_INDEX));
    }

    /** Reads a region's {@link ApplyState#versionFloor}. */
    public static long readVersionFloor(EntrySnapshot snapshot, RegionId region) {
        return readU64(snapshot, new StateKey(region, Kind.VERSION_FLOOR));
    }

    private static long readU64(EntrySnapshot snapshot, StateKey key) {
        byte[] stored = snapshot.get(ColumnFamily.RAFT_STATE, Bytes.wrap(key.encode()));
        return stored == null ? 0 : StateValue.toU64(key, stored);
    }

    private static RegionBounds readBounds(RocksStore store, ReadOptions options, RegionId region) {
        byte[] key = new StateKey(region, Kind.BOUNDS).encode();
        byte[] stored = store.get(ColumnFamily.RAFT_STATE, options, key);
        try {
            return stored == null
                    ? RegionBounds.NONE
                    : RegionBounds.decode(ByteBuffer.wrap(stored));
        } catch (IllegalArgumentException e) {
            throw new DataCorruptionException("the range of region " + region + " is corrupt", e);
        }
    }

    private static DeadlineOffsets readDeadlineOffsets(
            RocksStore store, ReadOptions options, RegionId region) {
        byte[] key = new StateKey(region, Kind.DEADLINE_OFFSETS).encode();
        byte[] stored = store.get(ColumnFamily.RAFT_STATE, options, key);
        try {
            return stored == null
                    ? DeadlineOffsets.NONE
                    : DeadlineOffsets.decode(ByteBuffer.wrap(stored));
        } catch (IllegalArgumentException e) {
            throw new DataCorruptionException(
                    "the deadline offsets of region " + region + " are corrupt", e);
        }
    }

    private static long readU64(RocksStore store, ReadOptions options, StateKey key) {
        byte[] stored = store.get(ColumnFamily.RAFT_STATE, options, key.encode());
        return stored == null ? 0 : StateValue.toU64(key, stored);
    }

    /** Adds the mutations that change a region's stored apply state from one value to another. */
    public static void addChanges(
            WriteSet writes, RegionId region, ApplyState from, ApplyState to) {
        addChange(writes, region, Kind.APPLIED_INDEX, from.appliedIndex(), to.appliedIndex());
        addChange(writes, region, Kind.VERSION_FLOOR, from.versionFloor(), to.versionFloor());
        addChange(writes, region, Kind.HIGHEST_VERSION, from.highestVersion(), to.highestVersion());
        addChange(writes, region, Kind.VERSION_BASE, from.versionBase(), to.versionBase());
        if (!to.bounds().equals(from.bounds())) {
            writes.add(put(region, Kind.BOUNDS, to.bounds().encode()));
        }
        if (!to.deadlineOffsets().equals(from.deadlineOffsets())) {
            writes.add(put(region, Kind.DEADLINE_OFFSETS, to.deadlineOffsets().encode()));
        }
        if (!to.variables().equals(from.variables())) {
            for (RegionVariable variable : RegionVariable.values()) {
                long value = to.variables().get(variable);
                addChange(writes, region, variable.kind(), from.variables().get(variable), value);
            }
        }
    }

    private static void addChange(WriteSet writes, RegionId region, Kind kind, long from, long to) {
        if (to != from) {
            writes.add(put(region, kind, StateValue.ofU64(to)));
        }
    }

    private static Mutation put(RegionId region, Kind kind, byte[] value) {
        Bytes key = Bytes.wrap(new StateKey(region, kind).encode());
        return new Mutation(ColumnFamily.RAFT_STATE, key, value);
    }

    /** Adds the deletion of all metadata of a region, except its tombstone, to {@code batch}. */
    public static void delete(RocksStore store, WriteBatch batch, RegionId region)
            throws RocksDBException {
        ColumnFamilyHandle family = store.handle(ColumnFamily.RAFT_STATE);
        for (StateKey.Kind kind : Kind.values()) {
            if (kind != Kind.TOMBSTONE) {
                batch.delete(family, new StateKey(region, kind).encode());
            }
        }
    }
}
