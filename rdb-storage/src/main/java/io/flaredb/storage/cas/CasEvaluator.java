package io.flaredb.storage.cas;

import io.flaredb.bytes.Bytes;
import io.flaredb.bytes.KeyRange;
import io.flaredb.storage.ColumnFamily;
import io.flaredb.storage.meta.ApplyState;
import io.flaredb.storage.mutation.KeyRangeSet;
import io.flaredb.storage.mutation.Mutation;
import io.flaredb.storage.mutation.RangeDeletion;
import io.flaredb.storage.mutation.WriteSet;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.NavigableMap;
import java.util.Set;
import java.util.TreeMap;
import org.jspecify.annotations.Nullable;

/**
 * Evaluates the CAS writes of one batch in one region. This is the only implementation of the
 * version rule:
 *
 * <ul>
 *   <li>Writing an existing key increments its version.
 *   <li>Creating a key assigns the region's version floor plus one.
 *   <li>Deleting a key raises the floor to that key's version.
 *   <li>Deleting a range raises the floor to the highest version ever assigned in the region.
 *   <li>If the key's version or the floor is below the region's version base, the base takes its
 *       place: {@code next = max(version or floor, base) + 1}.
 * </ul>
 *
 * <p>A key therefore never has the same version twice, and no tombstones are needed. Each write
 * sees the earlier writes of the batch, so the outcomes do not depend on how writes are grouped
 * into batches. A method that throws changes nothing. Not thread-safe.
 */
public final class CasEvaluator {
    /** The CAS entries that were committed before the batch. */
    public interface CommittedState {
        /** Returns the key's version, or 0 if the key is absent. */
        long version(Bytes key);

        /** Returns the key's version and value, or null if the key is absent. */
        @Nullable CasValue getVersioned(Bytes key);
    }

    private final CommittedState committed;
    private final KeyRangeSet deletedRanges = new KeyRangeSet();

    /** Overrides {@link #deletedRanges}. A null value marks a deleted key. */
    private Map<Bytes, @Nullable CasValue> written = new HashMap<>();

    private long versionFloor;
    private long highestVersion;
    private long versionBase;

    // The last committed value that was read. Conflicts on a contended key share one copy.
    private @Nullable Bytes lastReadKey;
    private @Nullable CasValue lastReadValue;

    /** Starts a batch from the region's committed version counters. */
    public CasEvaluator(CommittedState committed, ApplyState state) {
        this.committed = committed;
        this.versionFloor = state.versionFloor();
        this.highestVersion = state.highestVersion();
        this.versionBase = state.versionBase();
    }

    /** Writes the key unconditionally and returns its new version. */
    public long put(Bytes key, Bytes value) {
        return write(key, nextVersion(key, version(key)), value);
    }

    /** Writes the key if it has the expected version. */
    public CasOutcome compareAndSwap(Bytes key, long expectedVersion, Bytes value) {
        if (version(key) != expectedVersion) {
            return conflict(key);
        }
        return new CasOutcome.Swapped(write(key, nextVersion(key, expectedVersion), value));
    }

    /** Deletes the key if it has the expected version. */
    public CasOutcome compareAndDelete(Bytes key, long expectedVersion) {
        if (version(key) != expectedVersion) {
            return conflict(key);
        }
        delete(key, expectedVersion);
        return new CasOutcome.Swapped(0);
    }

    /** Executes all steps if every key has its expected version, and none otherwise. */
    public CasBatchOutcome compareAndSwapAll(List<CasStep> steps) {
        List<Long> versions = new ArrayList<>(steps.size());
        Set<Bytes> keys = new HashSet<>();
        boolean conflict = false;
        for (CasStep step : steps) {
            if (!keys.add(step.key())) {
                throw new IllegalArgumentException("key " + step.key() + " is in the batch twice");
            }
            long version = version(step.key());
            versions.add(version);
            conflict |= version != step.expectedVersion();
        }
        if (conflict) {
            return new CasBatchOutcome(false, versions);
        }
        // Compute every version before the first change, because nextVersion may throw.
        List<Long> next = new ArrayList<>(steps.size());
        for (CasStep step : steps) {
            next.add(
                    switch (step) {
                        case CasStep.Swap _ -> nextVersion(step.key(), step.expectedVersion());
                        case CasStep.Delete _ -> 0L;
                        case CasStep.Check _ -> step.expectedVersion();
                    });
        }
        for (int i = 0; i < steps.size(); i++) {
            switch (steps.get(i)) {
                case CasStep.Swap(Bytes key, long _, Bytes value) -> write(key, next.get(i), value);
                case CasStep.Delete(Bytes key, long version) -> delete(key, version);
                case CasStep.Check _ -> {}
            }
        }
        return new CasBatchOutcome(true, next);
    }

    /** Deletes every key in a range without reading any. The range must not be empty. */
    public void deleteRange(KeyRange range) {
        // Batches without range deletions keep the faster hash map.
        NavigableMap<Bytes, @Nullable CasValue> sorted =
                written instanceof NavigableMap<Bytes, @Nullable CasValue> already
                        ? already
                        : new TreeMap<Bytes, @Nullable CasValue>(written);
        sorted.subMap(range.startInclusive(), KeyRangeSet.endOf(range)).clear();
        written = sorted;
        deletedRanges.add(range);
        versionFloor = maxUnsigned(versionFloor, highestVersion);
    }

    /** Raises the version base. A value below the current base has no effect. */
    public void raiseVersionBase(long base) {
        versionBase = maxUnsigned(versionBase, base);
    }

    /** Returns the region's apply state after the writes so far. */
    public ApplyState applyState(long appliedIndex) {
        return new ApplyState(appliedIndex, versionFloor, highestVersion, versionBase);
    }

    /** Adds the net effect of the batch to {@code writes}. */
    public void addTo(WriteSet writes) {
        for (KeyRange range : deletedRanges.ranges()) {
            writes.add(new RangeDeletion(ColumnFamily.CAS, range));
        }
        written.forEach((key, value) ->
                writes.add(
                        new Mutation(
                                ColumnFamily.CAS,
                                key,
                                value == null ? null : CasRecord.encode(value))));
    }

    private long write(Bytes key, long version, Bytes value) {
        written.put(key, new CasValue(version, value));
        highestVersion = maxUnsigned(highestVersion, version);
        return version;
    }

    private void delete(Bytes key, long version) {
        if (version != 0) {
            written.put(key, null);
            versionFloor = maxUnsigned(versionFloor, version);
        }
    }

    private long nextVersion(Bytes key, long currentVersion) {
        long last = maxUnsigned(currentVersion == 0 ? versionFloor : currentVersion, versionBase);
        if (last == -1L) {
            throw new IllegalArgumentException(
                    "key " + key + " has no version left above " + Long.toUnsignedString(last));
        }
        return last + 1;
    }

    private long version(Bytes key) {
        CasValue uncommitted = written.get(key);
        if (uncommitted != null) {
            return uncommitted.version();
        }
        return isDeleted(key) ? 0 : committed.version(key);
    }

    private CasOutcome conflict(Bytes key) {
        CasValue current = get(key);
        return current == null
                ? new CasOutcome.Conflict(0, null)
                : new CasOutcome.Conflict(current.version(), current.value());
    }

    /**
     * Returns the key's version and value after the writes so far, or null if the key is absent.
     */
    public @Nullable CasValue get(Bytes key) {
        CasValue current = written.get(key);
        if (current == null && !isDeleted(key)) {
            if (lastReadKey == null || !lastReadKey.equals(key)) {
                lastReadValue = committed.getVersioned(key);
                lastReadKey = key;
            }
            current = lastReadValue;
        }
        return current;
    }

    /** Valid only for a key that has no uncommitted value. */
    private boolean isDeleted(Bytes key) {
        return written.containsKey(key) || deletedRanges.contains(key);
    }

    private static long maxUnsigned(long a, long b) {
        return Long.compareUnsigned(a, b) >= 0 ? a : b;
    }
}
