package io.flaredb.storage.engine;

import io.flaredb.bytes.Bytes;
import io.flaredb.bytes.KeyRange;
import io.flaredb.bytes.SizeLimits;
import io.flaredb.storage.ColumnFamily;
import io.flaredb.storage.DataCorruptionException;
import io.flaredb.storage.FailPoint;
import io.flaredb.storage.RawEntry;
import io.flaredb.storage.RegionId;
import io.flaredb.storage.WriteFailedException;
import io.flaredb.storage.cas.CasBatchOutcome;
import io.flaredb.storage.cas.CasEvaluator;
import io.flaredb.storage.cas.CasHeader;
import io.flaredb.storage.cas.CasOutcome;
import io.flaredb.storage.cas.CasStep;
import io.flaredb.storage.cas.CasValue;
import io.flaredb.storage.cas.DeadlineConverter;
import io.flaredb.storage.cas.ExpiryChange;
import io.flaredb.storage.cas.ExpiryUpdate;
import io.flaredb.storage.cas.KeyExpiry;
import io.flaredb.storage.meta.ApplyState;
import io.flaredb.storage.meta.DeadlineOffsets;
import io.flaredb.storage.meta.RegionBounds;
import io.flaredb.storage.meta.RegionMetadata;
import io.flaredb.storage.meta.RegionVariable;
import io.flaredb.storage.mutation.Mutation;
import io.flaredb.storage.mutation.RangeDeletion;
import io.flaredb.storage.mutation.WriteSet;
import java.util.Collections;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.SortedMap;
import java.util.function.IntPredicate;
import org.jspecify.annotations.Nullable;

/**
 * An atomic batch of writes to one region. Writes take effect in call order, and each one sees the
 * earlier ones. Readers see nothing before {@link #commit()}.
 *
 * <p>A write throws {@link IllegalArgumentException} if a key or value exceeds {@link SizeLimits}
 * or a key has exhausted its versions, and {@link DataCorruptionException} if it reads a corrupt
 * entry. A write that throws leaves the batch unchanged and usable. The caller must keep all keys
 * and ranges within the region. Versions are unsigned, and version 0 means that a key is absent.
 *
 * <p>The changes are held on the Java heap. RocksDB's indexed write batch would cost a native call
 * per write and would be another place to leak native memory.
 *
 * <p>A batch is confined to the thread that created it, and that thread must close it.
 */
public final class StorageBatch implements AutoCloseable {
    private final StorageEngine engine;
    private final RegionId region;
    private final boolean sync;
    private final ApplyState committedState;
    private final WriteSet writes = new WriteSet();
    private final CasEvaluator cas;
    private final ExtensionBatch extensions;
    private final Map<Bytes, @Nullable Bytes> leases = new HashMap<>(); // null marks a deletion
    private Map<RegionId, ApplyState> neighbors = Map.of();
    private long appliedIndex;
    private RegionBounds bounds;
    private DeadlineOffsets deadlineOffsets;
    private boolean finished;

    /**
     * @param sync whether a commit syncs the WAL; otherwise it writes to memory only
     */
    StorageBatch(StorageEngine engine, RegionId region, boolean sync) {
        this.engine = engine;
        this.region = region;
        this.sync = sync;
        this.committedState = engine.applyState(region);
        this.appliedIndex = committedState.appliedIndex();
        this.bounds = committedState.bounds();
        this.deadlineOffsets = committedState.deadlineOffsets();
        this.cas = new CasEvaluator(engine.reader(), committedState);
        this.extensions = ExtensionBatch.over(engine.extensions());
    }

    /**
     * Advances the region's applied index, which is committed atomically with the writes.
     *
     * @param index a log index, unsigned. Log replay must start after {@link
     *     StorageEngine#appliedIndex}
     * @throws IllegalArgumentException if {@code index} is not above the current applied index
     */
    public void advanceTo(long index) {
        checkOpen();
        if (Long.compareUnsigned(index, appliedIndex) <= 0) {
            throw new IllegalArgumentException(
                    "entry %s of region %s is already applied; the applied index is %s"
                            .formatted(
                                    Long.toUnsignedString(index),
                                    region,
                                    Long.toUnsignedString(appliedIndex)));
        }
        appliedIndex = index;
    }

    /**
     * Sets the region's range, unless it already has this epoch version or a later one. Moves no
     * data.
     */
    public void advanceBounds(RegionBounds next) {
        checkOpen();
        if (next.isNewerThan(bounds)) {
            bounds = next;
        }
    }

    /**
     * Commits the apply state of the other region of a split or merge with this batch. That region
     * must not be writing.
     */
    public void setNeighborState(RegionId neighbor, ApplyState state) {
        checkOpen();
        neighbors = Map.of(neighbor, state);
    }

    /** Raises the version counters to those of another region. */
    public void inheritVersions(ApplyState other) {
        checkOpen();
        cas.inheritVersions(other);
    }

    /**
     * Sets the offsets of later batches. The reads and writes of this batch use the previous ones.
     */
    public void setDeadlineOffsets(DeadlineOffsets next) {
        checkOpen();
        deadlineOffsets = next;
    }

    /** See {@link CasEvaluator#limitConflictValues}. */
    public void limitConflictValues(IntPredicate budget) {
        cas.limitConflictValues(budget);
    }

    /** Writes a raw key. */
    public void put(Bytes key, Bytes value) {
        checkEntry(key, value);
        writes.add(new Mutation(ColumnFamily.RAW, key, value.unsafeArray()));
    }

    /** Writes raw keys in list order. If any entry is invalid, none is written. */
    public void putAll(List<RawEntry> entries) {
        checkOpen();
        entries.forEach(entry -> checkEntry(entry.key(), entry.value()));
        for (RawEntry entry : entries) {
            writes.add(new Mutation(ColumnFamily.RAW, entry.key(), entry.value().unsafeArray()));
        }
    }

    /** Deletes a raw key if it exists. */
    public void delete(Bytes key) {
        checkKey(key);
        writes.add(new Mutation(ColumnFamily.RAW, key, null));
    }

    /** Deletes all raw keys in a range. */
    public void deleteRange(KeyRange range) {
        checkRange(range);
        if (!range.isEmpty()) {
            writes.add(new RangeDeletion(ColumnFamily.RAW, range));
        }
    }

    /** Reads a CAS key, including the writes of this batch. Returns null if the key is absent. */
    public @Nullable CasValue getVersioned(Bytes key) {
        checkKey(key);
        return cas.get(key);
    }

    /** Reads the version and expiry of a CAS key, including the writes of this batch. */
    public CasHeader getHeader(Bytes key) {
        checkKey(key);
        return cas.header(key);
    }

    /**
     * Writes a CAS key regardless of its current version and returns its new version.
     *
     * @param expiry a TTL counts from the current {@link RegionVariable#REGION_TIME}
     */
    public long putVersioned(Bytes key, Bytes value, ExpiryChange expiry) {
        checkEntry(key, value);
        return cas.put(key, value, expiry);
    }

    /** Writes a CAS key if it has the expected version; see {@link #putVersioned}. */
    public CasOutcome compareAndSwap(
            Bytes key, long expectedVersion, Bytes value, ExpiryChange expiry) {
        checkEntry(key, value);
        return cas.compareAndSwap(key, expectedVersion, value, expiry);
    }

    /** Writes a CAS key if it has the expected version, and keeps its expiry. */
    public CasOutcome compareAndSwap(Bytes key, long expectedVersion, Bytes value) {
        return compareAndSwap(key, expectedVersion, value, ExpiryChange.KEEP);
    }

    /**
     * Deletes a CAS key if its deadline has passed in region time. Returns the version that it had,
     * or 0 if nothing was deleted.
     */
    public long expireIfDue(Bytes key) {
        checkOpen();
        long nowMillis = variable(RegionVariable.REGION_TIME);
        return cas.expire(
                key,
                expiry ->
                        expiry instanceof KeyExpiry.Deadline deadline
                                && deadline.hasPassed(nowMillis));
    }

    /**
     * Deletes a CAS key if it is attached to the lease. Returns the version that it had, or 0 if
     * nothing was deleted.
     */
    public long expireIfAttached(Bytes key, Bytes leaseId) {
        checkOpen();
        long version = cas.expire(key, new KeyExpiry.Attached(leaseId)::equals);
        if (version == 0) {
            writes.add(LeaseKeyIndex.removal(leaseId, key)); // it may be stale
        }
        return version;
    }

    /** Returns the changes that this batch has made to the expiry index, in order. */
    public List<ExpiryUpdate> expiryUpdates() {
        return cas.expiryUpdates();
    }

    /**
     * Returns the stored form of a lease, including the writes of this batch, or null if there is
     * none.
     */
    public @Nullable Bytes getLease(Bytes leaseId) {
        checkKey(leaseId);
        Bytes stored =
                leases.containsKey(leaseId)
                        ? leases.get(leaseId)
                        : engine.reader().getLease(leaseId);
        return stored == null
                ? null
                : DeadlineConverter.toRegionTime(committedState.deadlineOffsets())
                        .lease(leaseId, stored);
    }

    /**
     * Writes a lease. The engine interprets only its deadline; see {@link DeadlineConverter#lease}.
     */
    public void putLease(Bytes leaseId, Bytes stored) {
        checkEntry(leaseId, stored);
        leases.put(
                leaseId,
                DeadlineConverter.toStored(committedState.deadlineOffsets())
                        .lease(leaseId, stored));
    }

    /** Deletes a lease if it exists. The keys that are attached to it are not deleted. */
    public void deleteLease(Bytes leaseId) {
        checkKey(leaseId);
        leases.put(leaseId, null);
    }

    /** Returns the part of this batch that changes the entries of extensions. */
    public ExtensionBatch extensions() {
        return extensions;
    }

    /** Returns the value of a region variable, including the changes of this batch. */
    public long variable(RegionVariable variable) {
        return cas.variable(variable);
    }

    /**
     * Raises a region variable to {@code value}, which is unsigned. A lower value has no effect.
     */
    public void raise(RegionVariable variable, long value) {
        checkOpen();
        cas.raise(variable, value);
    }

    /** Returns the region's version base, unsigned, including the changes of this batch. */
    public long versionBase() {
        return applyState().versionBase();
    }

    /** Sets a region variable. */
    public void set(RegionVariable variable, long value) {
        checkOpen();
        cas.set(variable, value);
    }

    /** See {@link CasEvaluator#restore}. */
    public void restoreVersioned(Bytes key, long version, Bytes value, ExpiryChange expiry) {
        checkEntry(key, value);
        cas.restore(key, version, value, expiry);
    }

    /** Deletes a CAS key if it has the expected version. */
    public CasOutcome compareAndDelete(Bytes key, long expectedVersion) {
        checkKey(key);
        return cas.compareAndDelete(key, expectedVersion);
    }

    /**
     * Returns the outcome that executing the steps would have. Changes nothing.
     *
     * @throws IllegalArgumentException if two steps have the same key
     */
    public CasBatchOutcome evaluate(List<CasStep> steps) {
        checkOpen();
        for (CasStep step : steps) {
            checkEntry(
                    step.key(), step instanceof CasStep.Write write ? write.value() : Bytes.EMPTY);
        }
        return cas.evaluate(steps);
    }

    /** See {@link CasEvaluator#putEvaluated}. */
    public long putEvaluated(CasStep.Write step, long version) {
        checkOpen();
        return cas.putEvaluated(step, version);
    }

    /**
     * Returns the versions of the CAS keys in a range, including the writes of this batch. Returns
     * null if the range has more than 10,000 keys, 4 MiB of keys or 64 MiB of records and stubs.
     */
    public @Nullable SortedMap<Bytes, Long> listVersions(KeyRange range) {
        checkRange(range);
        return range.isEmpty() ? Collections.emptySortedMap() : cas.listVersions(range);
    }

    /** Returns the region's apply state, including the changes of this batch. */
    public ApplyState applyState() {
        return cas.applyState(appliedIndex, bounds, deadlineOffsets);
    }

    /**
     * Deletes all CAS keys in a range. Keys created afterwards, anywhere in the region, get
     * versions above every version assigned so far.
     */
    public void deleteRangeVersioned(KeyRange range) {
        checkRange(range);
        if (!range.isEmpty()) {
            cas.deleteRange(range);
        }
    }

    /**
     * Makes every later write in the region assign a version above {@code base}, which is unsigned.
     * Stored entries keep their versions. The base never decreases.
     */
    public void raiseVersionBase(long base) {
        checkOpen();
        cas.raiseVersionBase(base);
    }

    /**
     * Adds changes to the column families that are keyed by region. The engine replicates these
     * entries without interpreting them.
     *
     * @throws IllegalArgumentException if a change targets any other column family
     */
    public void writeRegionState(WriteSet changes) {
        checkOpen();
        List<RangeDeletion> deletions = changes.rangeDeletions();
        List<Mutation> mutations = changes.mutations();
        deletions.forEach(deletion -> checkKeyedByRegion(deletion.family()));
        mutations.forEach(mutation -> checkKeyedByRegion(mutation.family()));
        deletions.forEach(writes::add);
        mutations.forEach(writes::add);
    }

    /**
     * Loads the cached versions of these CAS keys into the CPU cache, so that the cache misses of
     * the writes that follow overlap. Never reads from disk.
     */
    public void prefetchVersions(List<Bytes> keys) {
        engine.reader().prefetchVersions(keys);
    }

    /**
     * Writes the changes and the region's {@link ApplyState} atomically. They are durable on return
     * unless the batch came from {@link ReplicaStorage#newBatch}. An empty batch writes nothing.
     *
     * @throws WriteFailedException if the disk failed; the batch may or may not have taken effect
     */
    public void commit() {
        checkOpen();
        finished = true;
        ApplyState state = applyState();
        cas.addTo(writes);
        extensions.addTo(writes);
        leases.forEach((id, stored) ->
                writes.add(
                        new Mutation(
                                ColumnFamily.LEASES,
                                id,
                                stored == null ? null : stored.unsafeArray())));
        RegionMetadata.addChanges(writes, region, committedState, state);
        if (!writes.isEmpty()) {
            FailPoint.APPLYING.reached();
            engine.leaseKeys()
                    .commitWith(
                            cas.expiryUpdates(),
                            writes,
                            () -> engine.commit(sync, writes, neighbors, region, state));
            FailPoint.APPLIED.reached();
        }
    }

    /** Discards the batch unless it was committed, and releases the writer lock. Idempotent. */
    @Override
    public void close() {
        finished = true;
        engine.release(this);
    }

    private void checkOpen() {
        if (finished) {
            throw new IllegalStateException("the batch is committed or closed");
        }
    }

    private void checkEntry(Bytes key, Bytes value) {
        checkKey(key);
        reject(SizeLimits.valueProblem(value.size()));
    }

    private void checkKey(Bytes key) {
        checkOpen();
        reject(SizeLimits.keyProblem(key.size()));
    }

    private void checkRange(KeyRange range) {
        checkOpen();
        int size = Math.max(range.startInclusive().size(), range.endExclusive().size());
        if (size > SizeLimits.MAX_BOUND_BYTES) {
            throw new IllegalArgumentException(
                    "range bound is "
                            + size
                            + " bytes; the maximum is "
                            + SizeLimits.MAX_BOUND_BYTES);
        }
    }

    static void checkKeyedByRegion(ColumnFamily family) {
        if (family.scope() != ColumnFamily.Scope.REGION) {
            throw new IllegalArgumentException(
                    "column family " + family.familyName() + " is not keyed by region");
        }
    }

    private static void reject(@Nullable String problem) {
        if (problem != null) {
            throw new IllegalArgumentException(problem);
        }
    }
}
