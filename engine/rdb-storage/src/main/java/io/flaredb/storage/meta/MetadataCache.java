package io.flaredb.storage.meta;

import io.flaredb.storage.ColumnFamily;
import io.flaredb.storage.RegionId;
import io.flaredb.storage.rocks.RocksStore;
import java.util.Map;
import java.util.TreeMap;
import java.util.concurrent.ConcurrentHashMap;
import org.jspecify.annotations.Nullable;

/**
 * Caches the {@code raft_state} column family, which is small and is read for every request.
 *
 * <p>The cache is updated after the corresponding write, by the holder of the engine's writer lock
 * or, for the apply state of a replicated region, by its apply thread. Any thread may read it.
 */
public final class MetadataCache {
    private final Map<RegionId, byte[]> descriptors = new ConcurrentHashMap<>();
    private final Map<RegionId, ApplyState> applyStates = new ConcurrentHashMap<>();
    private volatile @Nullable StoreIdentity identity;
    private volatile DeadlineOffsets deadlineOffsets = DeadlineOffsets.NONE;

    /** Loads the stored metadata, at startup and after a write with an unknown outcome. */
    public void load(RocksStore database) {
        RegionMetadata stored = RegionMetadata.read(database);
        descriptors.keySet().retainAll(stored.descriptors().keySet());
        descriptors.putAll(stored.descriptors());
        applyStates.keySet().retainAll(stored.applyStates().keySet());
        applyStates.putAll(stored.applyStates());
        combineDeadlineOffsets();
        byte[] identityBytes = database.get(ColumnFamily.RAFT_STATE, StateKey.IDENTITY.encode());
        identity = identityBytes == null ? null : StateValue.toIdentity(identityBytes);
    }

    public @Nullable StoreIdentity identity() {
        return identity;
    }

    public void identity(StoreIdentity written) {
        identity = written;
    }

    public ApplyState applyState(RegionId region) {
        return applyStates.getOrDefault(region, ApplyState.NONE);
    }

    public void applyState(RegionId region, ApplyState written) {
        ApplyState before = applyStates.put(region, written);
        if (before == null
                || !before.bounds().equals(written.bounds())
                || !before.deadlineOffsets().equals(written.deadlineOffsets())) {
            combineDeadlineOffsets();
        }
    }

    /** Returns the deadline offsets of all regions. */
    public DeadlineOffsets deadlineOffsets() {
        return deadlineOffsets;
    }

    private synchronized void combineDeadlineOffsets() {
        deadlineOffsets = DeadlineOffsets.ofStore(applyStates.values());
    }

    /** Returns a copy of all region descriptors. */
    public Map<RegionId, byte[]> descriptors() {
        Map<RegionId, byte[]> copy = new TreeMap<>();
        descriptors.forEach((id, descriptor) -> copy.put(id, descriptor.clone()));
        return copy;
    }

    public void descriptor(RegionId region, byte[] written) {
        descriptors.put(region, written);
    }

    public void remove(RegionId region) {
        descriptors.remove(region);
        applyStates.remove(region);
        combineDeadlineOffsets();
    }
}
