package io.flaredb.kv.apply;

import io.flaredb.bytes.Bytes;
import io.flaredb.kv.command.Command;
import io.flaredb.kv.command.RaftCommand;
import io.flaredb.kv.lease.LeaseCounts;
import io.flaredb.kv.restore.RestorePhase;
import io.flaredb.kv.session.DedupResult;
import io.flaredb.kv.session.SessionCache;
import io.flaredb.kv.session.SessionStore;
import io.flaredb.kv.transaction.BlockedException;
import io.flaredb.kv.transaction.TransactionStore;
import io.flaredb.kv.transaction.TransactionTable;
import io.flaredb.runtime.RejectionReason;
import io.flaredb.storage.ColumnFamily;
import io.flaredb.storage.NotWritableException;
import io.flaredb.storage.RegionId;
import io.flaredb.storage.StorageException;
import io.flaredb.storage.engine.ReplicaStorage;
import io.flaredb.storage.engine.StorageBatch;
import io.flaredb.storage.meta.RegionBounds;
import io.flaredb.storage.meta.RegionVariable;
import io.flaredb.storage.snapshot.Canonicalizer;
import java.util.ArrayList;
import java.util.List;
import java.util.ListIterator;
import java.util.concurrent.CopyOnWriteArrayList;
import org.jspecify.annotations.Nullable;

/**
 * The replicated state machine of one region: applies committed Raft log entries to the storage
 * engine.
 *
 * <p>Commands are evaluated in log order. Of two swaps that expect the same version, exactly one
 * succeeds, and it is the same one on every replica. The state depends only on the log, not on how
 * entries are grouped into calls.
 *
 * <p>One thread at a time may apply entries. Any thread may query {@link #sessions()}.
 */
public final class KvStateMachine {
    /** Supplies the replica-independent form of the state machine's entries to checksums. */
    public static final Canonicalizer CANONICALIZER =
            (family, stored, checksum) -> {
                if (family == ColumnFamily.REQUESTS) {
                    SessionStore.canonicalize(stored, checksum);
                } else {
                    Canonicalizer.AS_STORED.canonicalize(family, stored, checksum);
                }
            };

    /**
     * A committed log entry.
     *
     * @param index unsigned
     */
    public record CommittedEntry(long index, RaftCommand command) {}

    /**
     * Handles the entries whose effects lie outside the key-value data, on the apply thread. These
     * entries may be replayed after a restart.
     */
    public interface AdminHandler {
        /** Handles {@link RaftCommand.UpdateRegion}. Must be idempotent and durable on return. */
        void updateRegion(Bytes descriptor);

        /**
         * Called after a change of the range or the merge phase is committed, and before the next
         * entry.
         */
        default void onRangeChanged() {}

        /**
         * Creates the child's replica. It must run {@code commit}, which gives the child its keys.
         */
        default void split(RaftCommand.Split split, long index, Runnable commit) {
            commit.run();
        }

        /** Called before the region takes over the keys of a frozen source. */
        default void beforeMerge(RegionId source) {}

        /** Called after the entry at {@code index} is committed, and before the next entry. */
        default void updatePins(RaftCommand.PinCommand command, long index) {}

        /**
         * Handles {@link RaftCommand.ComputeHash}. During the call, storage reflects exactly the
         * entries before {@code index}.
         */
        void computeHash(long checkId, long index);

        /** Returns whether an earlier check has confirmed the data that the replica now has. */
        default boolean isDataConfirmed() {
            return false;
        }
    }

    private static final ApplyResult DONE = new ApplyResult.Done();

    private final ReplicaStorage storage;
    private final RegionId region;
    private final RegionBounds initialBounds;
    private final SessionStore sessions;
    private final TransactionStore transactions;
    private final LeaseCounts leaseCounts;
    private final @Nullable ApplyObserver observer;
    private final List<ExpiryObserver> expiryObservers = new CopyOnWriteArrayList<>();

    /**
     * Creates the state machine of a replica. A region must have only one at a time.
     *
     * @param initialBounds the bounds at the start of the log
     * @param observer null to collect no changes
     * @param sessionCache shared by the replicas of a store
     */
    public KvStateMachine(
            ReplicaStorage storage,
            RegionId region,
            RegionBounds initialBounds,
            @Nullable ApplyObserver observer,
            SessionCache sessionCache) {
        this.storage = storage;
        this.region = region;
        this.initialBounds = initialBounds;
        this.sessions = new SessionStore(storage, region, sessionCache);
        this.transactions = new TransactionStore(storage, region);
        this.leaseCounts = new LeaseCounts(storage, region, () -> bounds().range());
        this.observer = observer;
    }

    public RegionId region() {
        return region;
    }

    /** Returns the range and the epoch version at the applied index. Any thread. */
    public RegionBounds bounds() {
        RegionBounds applied = storage.applyState(region).bounds();
        return applied.version() == 0 ? initialBounds : applied;
    }

    /** Reports the lease and expiry changes of later batches to an observer. Any thread. */
    public void addExpiryObserver(ExpiryObserver expiryObserver) {
        expiryObservers.add(expiryObserver);
    }

    /** Returns the counts of the region's leases. */
    public LeaseCounts leaseCounts() {
        return leaseCounts;
    }

    /**
     * Stops reporting to an observer. A call that is in progress may still reach it. Any thread.
     */
    public void removeExpiryObserver(ExpiryObserver expiryObserver) {
        expiryObservers.remove(expiryObserver);
    }

    /**
     * Returns the region's transactions. The first call, also after a snapshot install, reads from
     * disk.
     */
    public TransactionTable transactions() {
        return transactions.table();
    }

    /** Returns the region's client sessions. */
    public SessionStore sessions() {
        return sessions;
    }

    /**
     * Starts a batch that applies commands one at a time.
     *
     * @throws NotWritableException if an earlier write to storage failed
     */
    public ApplyBatch newBatch() {
        return new ApplyBatch(
                storage.newBatch(region),
                bounds(),
                sessions,
                transactions,
                leaseCounts,
                observer,
                expiryObservers);
    }

    /**
     * Applies entries and commits their effects.
     *
     * @param entries in log order, all above the region's applied index
     * @return one result per entry
     * @throws StorageException if the storage engine failed; the replica must then stop
     */
    public List<ApplyResult> apply(List<CommittedEntry> entries, AdminHandler admin) {
        List<ApplyResult> results = new ArrayList<>(entries.size());
        ConflictValueBudget budget = new ConflictValueBudget();
        ListIterator<CommittedEntry> remaining = entries.listIterator();
        while (remaining.hasNext()) {
            if (storage.applyState(region).mergePhase().isFrozen()) {
                results.add(applyFrozen(remaining.next(), admin));
            } else {
                applyBatch(remaining, admin, budget, results);
            }
        }
        return results;
    }

    /**
     * A frozen region writes nothing, not even its applied index: the target reads its state at a
     * different time on each store.
     */
    private ApplyResult applyFrozen(CommittedEntry entry, AdminHandler admin) {
        return entry.command() instanceof RaftCommand.Stamped stamped
                        && stamped.command()
                                instanceof
                                RaftCommand.InEpoch(long version, RaftCommand.Merge merge)
                        && merge.step() == RaftCommand.Merge.Step.RELEASE
                        && version == bounds().version()
                        && version == merge.source().version()
                ? changeRange(entry.index(), merge, admin)
                : new ApplyResult.WrongRange();
    }

    /** Applies an entry in a batch of its own, because it reads committed state. */
    private ApplyResult changeRange(
            long index, RaftCommand.RangeChange command, AdminHandler admin) {
        try (ApplyBatch batch = newBatch()) {
            if (!batch.beginEntry(index).rangeChanges(storage, region).execute(command)) {
                batch.commit();
                return new ApplyResult.Blocked(RejectionReason.CONFLICTING_CHANGE);
            }
            switch (command) {
                case RaftCommand.Split split -> {
                    admin.split(
                            split,
                            index,
                            () -> {
                                sessions.copyTo(split.child());
                                batch.commit();
                            });
                    leaseCounts.invalidate();
                }
                case RaftCommand.Merge(var step, var source) when step.commits() -> {
                    admin.beforeMerge(source.id());
                    batch.commit();
                    sessions.invalidate();
                }
                case RaftCommand.Merge _ -> batch.commit();
            }
        }
        admin.onRangeChanged();
        return DONE;
    }

    /** Applies entries in one batch. A checksum entry ends it, since it reads committed data. */
    private void applyBatch(
            ListIterator<CommittedEntry> entries,
            AdminHandler admin,
            ConflictValueBudget budget,
            List<ApplyResult> results) {
        RegionBounds bounds = bounds();
        try (ApplyBatch batch = newBatch()) {
            StorageBatch state = batch.storage();
            state.limitConflictValues(budget::tryReserve);
            // Readers must see that a restore has closed the region before they can see its data.
            RestorePhase phase = RestorePhase.of(state);
            while (entries.hasNext() && RestorePhase.of(state) == phase && !batch.isFull()) {
                CommittedEntry entry = entries.next();
                RaftCommand unstamped = entry.command();
                if (unstamped instanceof RaftCommand.Stamped stamped) {
                    if (batch.advanceTime(stamped)) {
                        // Only the next batch reads the moved deadlines. It finds no more downtime.
                        batch.commit();
                        entries.previous();
                        return;
                    }
                    unstamped = stamped.command();
                }
                if (!unstamped.isValidIn(bounds)) {
                    batch.beginEntry(entry.index());
                    results.add(new ApplyResult.WrongRange());
                    continue;
                }
                switch (unstamped instanceof RaftCommand.InEpoch inEpoch
                        ? inEpoch.command()
                        : unstamped) {
                    case RaftCommand.Wrapper wrapper ->
                            throw new IllegalArgumentException("an entry is wrapped twice");
                    case RaftCommand.ClientCommand command ->
                            results.add(
                                    applyCommand(batch.beginEntry(entry.index()), command, budget));
                    case RaftCommand.Batch(var parts) -> {
                        batch.beginEntry(entry.index()).prefetch(parts);
                        List<ApplyResult> partResults = new ArrayList<>(parts.size());
                        for (RaftCommand.ClientCommand part : parts) {
                            partResults.add(applyCommand(batch, part, budget));
                        }
                        results.add(new ApplyResult.Batch(partResults));
                    }
                    case RaftCommand.Maintenance command -> {
                        batch.beginEntry(entry.index()).execute(command);
                        results.add(DONE);
                    }
                    case RaftCommand.PinCommand command -> {
                        batch.beginEntry(entry.index());
                        if (command instanceof RaftCommand.Cut) {
                            state.raise(RegionVariable.CUT_TIMESTAMP, command.timestamp());
                        }
                        batch.commit();
                        admin.updatePins(command, entry.index());
                        results.add(DONE);
                        return;
                    }
                    case RaftCommand.MarkWatched() -> {
                        batch.beginEntry(entry.index()).storage().raise(RegionVariable.WATCHED, 1);
                        results.add(DONE);
                        // Every replica must report the changes from the next entry on.
                        batch.commit();
                        return;
                    }
                    case RaftCommand.RenewVersions(var keys) -> {
                        List<Bytes> owned = keys.stream().filter(bounds.range()::contains).toList();
                        results.add(renewVersions(batch.beginEntry(entry.index()), owned));
                        // The entry is small, but the values that it rewrites may be large.
                        batch.commit();
                        return;
                    }
                    case RaftCommand.RangeChange command -> {
                        batch.commit();
                        results.add(changeRange(entry.index(), command, admin));
                        return;
                    }
                    case RaftCommand.ChangeRange(RegionBounds next) -> {
                        batch.beginEntry(entry.index()).storage().advanceBounds(next);
                        batch.commit();
                        leaseCounts.invalidate();
                        admin.onRangeChanged();
                        results.add(DONE);
                        return;
                    }
                    case RaftCommand.InheritDeadlineOffsets(var offsets) -> {
                        batch.beginEntry(entry.index()).storage().setDeadlineOffsets(offsets);
                        batch.commit();
                        results.add(DONE);
                        return;
                    }
                    case RaftCommand.UpdateRegion(Bytes descriptor) -> {
                        admin.updateRegion(descriptor);
                        results.add(DONE);
                    }
                    case RaftCommand.ComputeHash(long checkId) -> {
                        if (admin.isDataConfirmed()) { // only this thread may write the state
                            state.set(RegionVariable.UNCHECKED_COPY, 0);
                        }
                        batch.commit();
                        admin.computeHash(checkId, entry.index());
                        results.add(DONE);
                        return;
                    }
                }
            }
            batch.commit();
        }
    }

    private static ApplyResult renewVersions(ApplyBatch batch, List<Bytes> keys) {
        try {
            keys.forEach(batch::renewVersion);
            return DONE;
        } catch (IllegalArgumentException e) {
            return new ApplyResult.Rejected(String.valueOf(e.getMessage()));
        }
    }

    private static ApplyResult applyCommand(
            ApplyBatch batch, RaftCommand.ClientCommand command, ConflictValueBudget budget) {
        try {
            DedupResult outcome =
                    switch (command) {
                        case RaftCommand.Write(Command write) ->
                                new DedupResult.Applied(batch.apply(write));
                        case RaftCommand.IdempotentWrite(var id, long nowMillis, Command write) ->
                                batch.apply(id, nowMillis, write);
                        case RaftCommand.ResolveWrite(var id, long nowMillis) ->
                                batch.resolve(id, nowMillis);
                    };
            return new ApplyResult.Completed(budget.limit(outcome));
        } catch (BlockedException e) {
            return new ApplyResult.Blocked(e.reason());
        } catch (IllegalArgumentException e) {
            return new ApplyResult.Rejected(String.valueOf(e.getMessage()));
        }
    }
}
