package io.flaredb.kv.apply;

import io.flaredb.bytes.Bytes;
import io.flaredb.kv.command.ClientRequestId;
import io.flaredb.kv.command.Command;
import io.flaredb.kv.command.CommandResult;
import io.flaredb.kv.command.RaftCommand;
import io.flaredb.kv.command.WallTime;
import io.flaredb.kv.lease.LeaseCounts;
import io.flaredb.kv.lease.LeaseExecutor;
import io.flaredb.kv.session.DedupResult;
import io.flaredb.kv.session.SessionDelta;
import io.flaredb.kv.session.SessionStore;
import io.flaredb.kv.transaction.BlockedException;
import io.flaredb.kv.transaction.TransactionStore;
import io.flaredb.kv.transaction.TransactionTable;
import io.flaredb.storage.RegionId;
import io.flaredb.storage.StorageException;
import io.flaredb.storage.cas.CasValue;
import io.flaredb.storage.cas.ExpiryChange;
import io.flaredb.storage.cas.ExpiryUpdate;
import io.flaredb.storage.engine.ReplicaStorage;
import io.flaredb.storage.engine.StorageBatch;
import io.flaredb.storage.meta.ApplyState;
import io.flaredb.storage.meta.RegionBounds;
import io.flaredb.storage.meta.RegionVariable;
import io.flaredb.storage.mutation.Mutation;
import java.util.ArrayList;
import java.util.Collection;
import java.util.Collections;
import java.util.List;
import org.jspecify.annotations.Nullable;

/**
 * Applies consecutive log entries of one region and commits their effects atomically: the data, the
 * deduplication records and the applied index.
 *
 * <p>Call {@link #beginEntry} for each log entry, followed by that entry's commands. The batch is
 * confined to the apply thread, which must close it.
 */
public final class ApplyBatch implements AutoCloseable {
    private static final long MAX_CHANGE_BYTES = 8L << 20;
    private static final int MAX_DELETIONS = 256;
    private static final long MAX_SESSION_BYTES = 1L << 20;

    private final StorageBatch storage;
    private final SessionStore sessions;
    private final TransactionStore transactionStore;
    private final TransactionTable transactions;
    private final @Nullable ApplyObserver observer;
    private final List<KvChange> changes = new ArrayList<>();
    private final List<ExpiryObserver> expiryObservers;
    private final LeaseExecutor leases;
    private final CommandExecutor executor;
    private @Nullable SessionDelta delta; // null until a command uses a session
    private long index; // as in watch positions

    private long position;
    private boolean ttlsMoved;
    private boolean committed;

    ApplyBatch(
            StorageBatch storage,
            RegionBounds bounds,
            SessionStore sessions,
            TransactionStore transactionStore,
            LeaseCounts leaseCounts,
            @Nullable ApplyObserver observer,
            List<ExpiryObserver> expiryObservers) {
        this.expiryObservers = expiryObservers;
        this.storage = storage;
        this.sessions = sessions;
        this.transactionStore = transactionStore;
        this.transactions = transactionStore.table();
        this.observer = observer;
        storage.advanceBounds(bounds); // the first batch stores the initial bounds
        this.leases = new LeaseExecutor(storage, bounds.range(), leaseCounts);
        this.executor =
                new CommandExecutor(
                        storage,
                        leases,
                        transactions,
                        observer != null && isWatched() ? changes : null);
    }

    /**
     * Starts the log entry at {@code index}, which becomes the applied index on commit.
     *
     * @return this batch
     * @throws IllegalArgumentException if {@code index} is not above the applied index
     */
    public ApplyBatch beginEntry(long index) {
        storage.advanceTo(index);
        executor.beginEntry();
        this.index = index + storage.variable(RegionVariable.HISTORY_OFFSET);
        this.position = index * RaftCommand.Batch.MAX_PARTS;
        return this;
    }

    /**
     * Advances the region time to a stamp, and deducts any downtime from the TTLs of all keys.
     *
     * @return whether it has moved deadlines. The batch must then be committed without another
     *     entry
     */
    boolean advanceTime(RaftCommand.Stamped stamped) {
        long timeMillis = stamped.timeMillis();
        WallTime wall = stamped.wallTime();
        if (wall == null) {
            storage.set(RegionVariable.WALL_OFFSET, 0);
        } else if (wall.isKnown() && timeMillis >= storage.variable(RegionVariable.REGION_TIME)) {
            long downtimeMillis =
                    wall.downtimeMillis(timeMillis, storage.variable(RegionVariable.WALL_OFFSET));
            storage.set(RegionVariable.WALL_OFFSET, wall.latestMillis() - timeMillis);
            if (downtimeMillis > 0) {
                ApplyState state = storage.applyState();
                storage.setDeadlineOffsets(
                        state.deadlineOffsets()
                                .afterDowntime(state.bounds().range(), downtimeMillis));
                ttlsMoved = true;
            }
        }
        storage.raise(RegionVariable.REGION_TIME, timeMillis);
        return ttlsMoved;
    }

    /**
     * Executes a write without deduplication.
     *
     * @throws IllegalArgumentException if the command is invalid; the batch remains usable
     * @throws BlockedException if a transaction has locked one of its keys
     */
    public CommandResult apply(Command command) {
        return executor.execute(index, command);
    }

    /**
     * Executes a write unless it is a duplicate, and records its result.
     *
     * @param nowMillis the time recorded in the log entry
     * @throws IllegalArgumentException if the command is invalid; no result is recorded
     */
    public DedupResult apply(ClientRequestId id, long nowMillis, Command command) {
        return delta().execute(id, position++, nowMillis, command, this::apply);
    }

    /** Returns the outcome of a write, and fences the write if it has not been executed. */
    public DedupResult resolve(ClientRequestId id, long nowMillis) {
        return delta().resolve(id, position++, nowMillis);
    }

    /** Executes a command that has no result. */
    public void execute(RaftCommand.Maintenance command) {
        switch (command) {
            case RaftCommand.ExpireSessions(long beforeMillis) -> delta().expireIdle(beforeMillis);
            case RaftCommand.ExpireAllSessions(long nowMillis) -> delta().expireAll(nowMillis);
            case RaftCommand.RaiseVersionBase(long base) -> storage.raiseVersionBase(base);
            case RaftCommand.Tick() -> {}
            case RaftCommand.Expire(var keys) ->
                    keys.forEach(key -> executor.expireIfDue(index, key));
            case RaftCommand.ExpireAttached(var attachments) ->
                    attachments.forEach(
                            each -> executor.expireIfAttached(index, each.key(), each.leaseId()));
        }
    }

    /** Returns the executor for a batch whose only entry is a {@link RaftCommand.RangeChange}. */
    RangeChangeExecutor rangeChanges(ReplicaStorage replicas, RegionId region) {
        return new RangeChangeExecutor(replicas, region, storage, sessions, transactions, observer);
    }

    /**
     * Returns whether the batch should end. A range delete, a change of an expiry, a renewal or a
     * command of an extension is small, but can change much.
     */
    boolean isFull() {
        return storage.extensions().sizeBytes() + executor.loadedBytes() + leases.writtenBytes()
                        >= MAX_CHANGE_BYTES
                || storage.extensions().deletions() >= MAX_DELETIONS
                || (delta != null && delta.addedHeapBytes() >= MAX_SESSION_BYTES);
    }

    /** Returns the underlying batch, for the entries that change only the region's apply state. */
    StorageBatch storage() {
        return storage;
    }

    private boolean isWatched() {
        return storage.variable(RegionVariable.WATCHED) != 0;
    }

    /** Writes a CAS key's current value again, if the key exists. The key keeps its expiry. */
    void renewVersion(Bytes key) {
        CasValue current = storage.getVersioned(key);
        if (current != null) {
            executor.put(index, key, current.value(), ExpiryChange.KEEP); // ignores locks
        }
    }

    /** Prefetches the versions that the idempotent CAS writes of a batch entry will compare. */
    void prefetch(List<RaftCommand.ClientCommand> parts) {
        List<Bytes> keys = new ArrayList<>(parts.size());
        for (RaftCommand.ClientCommand part : parts) {
            if (part instanceof RaftCommand.IdempotentWrite write
                    && write.command() instanceof Command.CompareAndSwap swap) {
                keys.add(swap.key());
            }
        }
        if (!keys.isEmpty()) {
            storage.prefetchVersions(keys);
        }
    }

    private SessionDelta delta() {
        if (delta == null) {
            delta = sessions.newDelta();
        }
        return delta;
    }

    /**
     * Makes the effects visible to readers, then notifies the observer. The commit is not synced:
     * after a crash, the Raft log is replayed from the last flushed index.
     *
     * @throws StorageException if the storage engine failed
     */
    public void commit() {
        transactions.writeTo(storage);
        if (delta != null) {
            storage.writeRegionState(delta.toWriteSet());
        }
        if (observer != null && isWatched()) {
            observer.beforeCommit(storage, Collections.unmodifiableList(changes));
        }
        storage.commit();
        committed = true;
        if (delta != null) {
            sessions.committed(delta);
        }
        notifyExpiryObservers();
        if (observer != null && isWatched()) {
            observer.onApplied(storage.applyState(), Collections.unmodifiableList(changes));
        }
        transactions.committed();
    }

    private void notifyExpiryObservers() {
        List<ExpiryUpdate> updates = storage.expiryUpdates();
        if (!updates.isEmpty()) {
            expiryObservers.forEach(each -> each.onExpiryUpdates(updates));
        }
        if (ttlsMoved) {
            expiryObservers.forEach(ExpiryObserver::onKeyDeadlinesMoved);
        }
        Collection<Mutation> extensionChanges = storage.extensions().changes();
        if (!extensionChanges.isEmpty()) {
            expiryObservers.forEach(each -> each.onExtensionChanges(extensionChanges));
        }
        if (!leases.updates().isEmpty()) {
            expiryObservers.forEach(each -> each.onLeaseUpdates(leases.updates()));
        }
    }

    /** Discards the batch unless it was committed. */
    @Override
    public void close() {
        if (!committed && delta != null) {
            sessions.invalidate(); // the cached table has changes that storage does not have
        }
        if (!committed && transactions.isDirty()) {
            transactionStore.invalidate();
        }
        if (!committed) {
            leases.discard();
        }
        executor.close();
        storage.close();
    }
}
