package io.flaredb.kv.apply;

import io.flaredb.bytes.Bytes;
import io.flaredb.bytes.KeyRange;
import io.flaredb.bytes.internal.Namespace;
import io.flaredb.kv.command.MergeSource;
import io.flaredb.kv.command.RaftCommand;
import io.flaredb.kv.restore.RestorePhase;
import io.flaredb.kv.session.SessionStore;
import io.flaredb.kv.transaction.TransactionTable;
import io.flaredb.storage.ColumnFamily;
import io.flaredb.storage.DataCorruptionException;
import io.flaredb.storage.RawEntry;
import io.flaredb.storage.RegionId;
import io.flaredb.storage.engine.ReplicaStorage;
import io.flaredb.storage.engine.StorageBatch;
import io.flaredb.storage.meta.ApplyState;
import io.flaredb.storage.meta.DeadlineOffsets;
import io.flaredb.storage.meta.MergePhase;
import io.flaredb.storage.meta.RegionBounds;
import io.flaredb.storage.meta.RegionVariable;
import io.flaredb.storage.mutation.Mutation;
import io.flaredb.storage.mutation.WriteSet;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;

/**
 * Executes a split or a merge step as the only entry of a batch. User keys stay where they are,
 * because all regions of a store share the column families.
 */
final class RangeChangeExecutor {
    private final ReplicaStorage storage;
    private final RegionId region;
    private final StorageBatch batch;
    private final SessionStore sessions;
    private final TransactionTable transactions;
    private final @Nullable ApplyObserver observer;

    RangeChangeExecutor(
            ReplicaStorage storage,
            RegionId region,
            StorageBatch batch,
            SessionStore sessions,
            TransactionTable transactions,
            @Nullable ApplyObserver observer) {
        this.storage = storage;
        this.region = region;
        this.batch = batch;
        this.sessions = sessions;
        this.transactions = transactions;
        this.observer = observer;
    }

    /** Returns false if the entry has no effect. That depends only on this region's state. */
    boolean execute(RaftCommand.RangeChange command) {
        return switch (command) {
            case RaftCommand.Split split -> split(split);
            case RaftCommand.Merge merge -> merge(merge.step(), merge.source());
        };
    }

    /** A prepared transaction belongs to one range, so there must be none. */
    private boolean isIdleIn(MergePhase phase) {
        return batch.applyState().mergePhase() == phase
                && RestorePhase.of(batch).isServing()
                && !transactions.hasLocks();
    }

    private boolean split(RaftCommand.Split split) {
        ApplyState state = batch.applyState();
        KeyRange range = state.bounds().range();
        if (!isIdleIn(MergePhase.NONE)
                || !range.contains(split.key())
                || split.key().equals(range.startInclusive())
                || Namespace.isDividedAt(split.key())
                || split.child().equals(region)) {
            return false;
        }
        long version = state.bounds().version() + 1;
        batch.advanceBounds(
                new RegionBounds(version, new KeyRange(range.startInclusive(), split.key())));
        KeyRange right = new KeyRange(split.key(), range.endExclusive());
        batch.setNeighborState(split.child(), state.withBounds(new RegionBounds(version, right)));
        // Neither results nor commit records contain their keys, so both halves get all of them.
        // KvStateMachine copies the results, which may be too large for this batch.
        copy(ColumnFamily.TRANSACTIONS, split.child());
        if (observer != null && state.isWatched()) {
            observer.beforeSplit(batch, split.child(), right);
        }
        return true;
    }

    private void copy(ColumnFamily family, RegionId child) {
        WriteSet writes = new WriteSet();
        for (RawEntry entry : storage.readRegionState(family, region, Stream::toList)) {
            byte[] key = child.replaceIn(entry.key());
            writes.add(new Mutation(family, Bytes.wrap(key), entry.value().unsafeArray()));
        }
        batch.writeRegionState(writes);
    }

    private boolean merge(RaftCommand.Merge.Step step, MergeSource source) {
        ApplyState state = batch.applyState();
        if (!allows(step, source, state)) {
            return false;
        }
        switch (step) {
            case PREPARE -> setPhase(MergePhase.PREPARED, source);
            case FREEZE -> setPhase(MergePhase.FROZEN, MergeSource.NONE);
            case COMMIT, FORCE_COMMIT -> commit(source, state);
            case ABORT -> setPhase(MergePhase.ABORTED, source);
            case RELEASE -> release(state);
            case FINISH -> setPhase(MergePhase.NONE, MergeSource.NONE);
        }
        return true;
    }

    private boolean allows(RaftCommand.Merge.Step step, MergeSource source, ApplyState state) {
        boolean isTarget = MergeSource.of(state).equals(source);
        boolean isSource =
                source.id().equals(region) && source.version() == state.bounds().version();
        return switch (step) {
            case PREPARE -> isIdleIn(MergePhase.NONE);
            case FREEZE -> isSource && isIdleIn(MergePhase.NONE);
            case COMMIT -> isTarget && isIdleIn(MergePhase.PREPARED);
            case ABORT, FORCE_COMMIT -> isTarget && state.mergePhase() == MergePhase.PREPARED;
            case RELEASE -> isSource;
            case FINISH -> isTarget && state.mergePhase() == MergePhase.ABORTED;
        };
    }

    private void setPhase(MergePhase phase, MergeSource source) {
        batch.set(RegionVariable.MERGE_PHASE, phase.ordinal());
        batch.set(RegionVariable.MERGE_SOURCE, source.id().value());
        batch.set(RegionVariable.MERGE_SOURCE_VERSION, source.version());
        batch.set(RegionVariable.MERGE_SOURCE_CONF_VERSION, source.confVersion());
    }

    private void release(ApplyState state) {
        if (state.mergePhase()
                == MergePhase.FROZEN) { // otherwise it may be the target of another merge
            setPhase(MergePhase.NONE, MergeSource.NONE);
        }
        batch.advanceBounds(new RegionBounds(state.bounds().version() + 1, state.bounds().range()));
    }

    private void commit(MergeSource expected, ApplyState target) {
        ApplyState source = storage.applyState(expected.id());
        if (source.mergePhase() != MergePhase.FROZEN
                || source.bounds().version() != expected.version()) {
            throw new DataCorruptionException(
                    "region %s merges with region %s, which is not frozen on this store"
                            .formatted(region, expected.id()));
        }
        setPhase(MergePhase.NONE, MergeSource.NONE);
        batch.setNeighborState(expected.id(), source.withMergePhase(MergePhase.MERGED));
        batch.advanceBounds(
                new RegionBounds(
                        Math.max(target.bounds().version(), expected.version()) + 1,
                        new KeyRange(
                                target.bounds().range().startInclusive(),
                                source.bounds().range().endExclusive())));
        batch.inheritVersions(source);
        for (RegionVariable variable : RegionVariable.values()) {
            batch.raise(variable, inherited(variable, source, target));
        }
        batch.writeRegionState(sessions.mergeWith(expected.id()));
        new TransactionTable(storage, expected.id()).commits().forEach(transactions::addCommit);
        batch.setDeadlineOffsets(
                DeadlineOffsets.ofMerge(target, source, storage::hasExpiringEntries));
        if (observer != null && batch.applyState().isWatched()) {
            observer.beforeMerge(batch, expected.id());
        }
    }

    /** Returns the value that the merged region must have at least. */
    private static long inherited(RegionVariable variable, ApplyState source, ApplyState target) {
        return switch (variable) {
            case LEASE_SEQUENCE, WATCHED, CUT_TIMESTAMP, RESTORE_ATTEMPT, UNCHECKED_COPY ->
                    source.variables().get(variable);
            case HISTORY_OFFSET -> Math.max(0, source.historyIndex() - target.appliedIndex());
            case REGION_TIME,
                    WALL_OFFSET,
                    RESTORE_PHASE,
                    RESTORE_BACKUP,
                    MERGE_PHASE,
                    MERGE_SOURCE,
                    MERGE_SOURCE_VERSION,
                    MERGE_SOURCE_CONF_VERSION ->
                    0;
        };
    }
}
