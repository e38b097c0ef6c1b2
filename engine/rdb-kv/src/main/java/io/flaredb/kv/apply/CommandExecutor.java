package io.flaredb.kv.apply;

import io.flaredb.bytes.Bytes;
import io.flaredb.bytes.KeyRange;
import io.flaredb.bytes.internal.CounterFormat;
import io.flaredb.kv.command.Command;
import io.flaredb.kv.command.CommandResult;
import io.flaredb.kv.extension.ExtensionExecutors;
import io.flaredb.kv.lease.LeaseExecutor;
import io.flaredb.kv.restore.RestoreExecutor;
import io.flaredb.kv.restore.RestorePhase;
import io.flaredb.kv.transaction.BlockedException;
import io.flaredb.kv.transaction.Footprint;
import io.flaredb.kv.transaction.PreparedPart;
import io.flaredb.kv.transaction.TransactionTable;
import io.flaredb.runtime.RejectionReason;
import io.flaredb.storage.RawEntry;
import io.flaredb.storage.cas.CasBatchOutcome;
import io.flaredb.storage.cas.CasOutcome;
import io.flaredb.storage.cas.CasStep;
import io.flaredb.storage.cas.CasValue;
import io.flaredb.storage.cas.ExpiryChange;
import io.flaredb.storage.cas.ExpiryEntry;
import io.flaredb.storage.cas.KeyExpiry;
import io.flaredb.storage.engine.StorageBatch;
import io.flaredb.storage.meta.RegionVariable;
import java.util.List;
import java.util.OptionalLong;
import java.util.SortedMap;
import java.util.UUID;
import org.jspecify.annotations.Nullable;

/**
 * Executes client commands against a storage batch and collects the changes for the observer.
 * Confined to the apply thread.
 */
final class CommandExecutor {
    private static final CommandResult WRITTEN = new CommandResult.Written();
    private static final CommandResult ABSENT = new CommandResult.Conflict(0, null);

    /**
     * Transactions may increment a counter concurrently while its magnitude is below this. Their
     * deltas have 32 bits, so an overflow would take 2^31 prepared transactions.
     */
    private static final long MAX_SHARED_COUNTER = 1L << 62;

    /** The approximate heap size of an event, in addition to its key. */
    private static final int EVENT_OVERHEAD_BYTES = 128;

    /**
     * Once the range deletes and expiry changes of a log entry have loaded this much, its further
     * ones are deferred. All replicas must use the same limit.
     */
    private static final int MAX_ENTRY_LOADED_BYTES = 1 << 20;

    private final StorageBatch batch;
    private final LeaseExecutor leases;
    private final ExtensionExecutors extensions;
    private final TransactionTable transactions;
    private final @Nullable List<KvChange> changes;
    private long loadedBytes;
    private long loadedBytesBeforeEntry;

    /**
     * @param changes receives the changes in order; null if they are not needed
     */
    CommandExecutor(
            StorageBatch batch,
            LeaseExecutor leases,
            TransactionTable transactions,
            @Nullable List<KvChange> changes) {
        this.batch = batch;
        this.leases = leases;
        this.extensions = new ExtensionExecutors(batch);
        this.transactions = transactions;
        this.changes = changes;
    }

    void beginEntry() {
        loadedBytesBeforeEntry = loadedBytes;
    }

    /**
     * Returns the approximate size of the keys that range deletes have listed for watchers, and of
     * the values that expiry changes have copied.
     */
    long loadedBytes() {
        return loadedBytes;
    }

    /**
     * Executes one command of the log entry at {@code index}. A failure that depends on stored data
     * must be a result and not an exception, which is not stored for deduplication. A delayed
     * duplicate could otherwise succeed.
     *
     * @throws IllegalArgumentException if the command is invalid; it then changes no key
     * @throws BlockedException if a transaction has locked one of its keys, or the entry has done
     *     too much work
     */
    CommandResult execute(long index, Command command) {
        if (!RestorePhase.of(batch).isServing() && !RestorePhase.alwaysAllows(command)) {
            throw new BlockedException(RejectionReason.RESTORE);
        }
        Bytes endedLease = leases.prepareAttachments(command);
        if (endedLease != null) {
            return new CommandResult.LeaseEnded(endedLease);
        }
        if (command.needsStamp()) {
            expireBeforeCreation(index, command);
        }
        if (transactions.hasLocks()
                && !(command instanceof Command.Prepare)
                && transactions.blocksCommand(Footprint.of(command))) {
            throw new BlockedException(RejectionReason.KEY_LOCKED);
        }
        return switch (command) {
            case Command.RawPut(Bytes key, Bytes value) -> {
                batch.put(key, value);
                yield WRITTEN;
            }
            case Command.Restore restore -> {
                new RestoreExecutor(batch).execute(restore);
                yield WRITTEN;
            }
            case Command.RawDelete(Bytes key) -> {
                batch.delete(key);
                yield WRITTEN;
            }
            case Command.RawPutAll(List<RawEntry> entries) -> {
                batch.putAll(entries);
                yield WRITTEN;
            }
            case Command.RawDeleteRange(KeyRange range) -> {
                batch.deleteRange(range);
                yield WRITTEN;
            }
            case Command.CasPut(Bytes key, Bytes value, ExpiryChange expiry) ->
                    new CommandResult.Swapped(put(index, key, value, expiry));
            case Command.CasIncrement(Bytes key, long delta, ExpiryChange expiry) ->
                    increment(index, key, delta, expiry);
            case Command.CompareAndSwap(
                            Bytes key,
                            long expected,
                            Bytes value,
                            ExpiryChange expiry) -> {
                CasOutcome outcome = batch.compareAndSwap(key, expected, value, expiry);
                if (outcome instanceof CasOutcome.Swapped(long version)) {
                    emitPut(index, key, version, value);
                }
                yield toResult(outcome);
            }
            case Command.CompareAndDelete(Bytes key, long expected) -> {
                CasOutcome outcome = batch.compareAndDelete(key, expected);
                if (outcome instanceof CasOutcome.Swapped && expected != 0) {
                    emitDelete(index, key, expected);
                }
                yield toResult(outcome);
            }
            case Command.CasDelete(Bytes key) ->
                    delete(index, key) ? new CommandResult.Swapped(0) : ABSENT;
            case Command.CasExpire(Bytes key, ExpiryChange expiry) ->
                    changeExpiry(index, key, expiry);
            case Command.CasBatch(List<CasStep> steps) -> executeCasBatch(index, steps);
            case Command.CasDeleteRange(KeyRange range) -> {
                emitDeleteRange(index, range);
                batch.deleteRangeVersioned(range);
                yield WRITTEN;
            }
            case Command.Prepare prepare -> prepare(prepare);
            case Command.Decide decision -> decide(index, decision);
            case Command.Finish(UUID id, boolean commit) -> {
                finish(index, id, commit);
                yield WRITTEN;
            }
            case Command.DeleteCommitRecords(var ids) -> {
                ids.forEach(transactions::removeCommit);
                yield WRITTEN;
            }
            case Command.LeaseCommand lease ->
                    leases.execute(
                            lease,
                            (key, leaseId) -> {
                                expireIfAttached(index, key, leaseId);
                                return !isLocked(key);
                            });
            case Command.Extension extension -> extensions.execute(index, extension);
            case Command.RejectEndedLease(Bytes leaseId) -> new CommandResult.LeaseEnded(leaseId);
        };
    }

    /** Writes a CAS key and returns its new version. */
    long put(long index, Bytes key, Bytes value, ExpiryChange expiry) {
        long version = batch.putVersioned(key, value, expiry);
        emitPut(index, key, version, value);
        return version;
    }

    /** Deletes a CAS key and returns whether it existed. */
    private boolean delete(long index, Bytes key) {
        long version = batch.getHeader(key).version();
        if (version != 0) {
            batch.compareAndDelete(key, version);
            emitDelete(index, key, version);
        }
        return version != 0;
    }

    private CommandResult changeExpiry(long index, Bytes key, ExpiryChange expiry) {
        checkMayLoad();
        CasValue current = batch.getVersioned(key);
        if (current == null) {
            return ABSENT;
        }
        loadedBytes += current.value().size();
        return new CommandResult.Swapped(put(index, key, current.value(), expiry));
    }

    private void checkMayLoad() {
        if (loadedBytes - loadedBytesBeforeEntry >= MAX_ENTRY_LOADED_BYTES) {
            throw new BlockedException(RejectionReason.LOG_ENTRY_FULL);
        }
    }

    /**
     * Deletes the overdue keys whose writes have a TTL only for a new key. Such a write would
     * otherwise keep the old deadline, and disappear with the key a moment later.
     */
    private void expireBeforeCreation(long index, Command command) {
        if (command instanceof Command.CasWrite write) {
            expireBeforeCreation(index, write.key(), write.expiry());
        } else if (command instanceof Command.Prepare prepare) {
            expireBeforeCreation(index, prepare.batch());
        } else if (command instanceof Command.CasBatch(List<CasStep> steps)) {
            steps.forEach(step -> expireBeforeCreation(index, step.key(), step.expiry()));
        }
    }

    private void expireBeforeCreation(long index, Bytes key, ExpiryChange expiry) {
        if (expiry instanceof ExpiryChange.After after && after.ifCreated()) {
            expireIfDue(index, key);
        }
    }

    private CommandResult prepare(Command.Prepare command) {
        CasBatchOutcome outcome = batch.evaluate(command.batch().steps());
        if (outcome.applied() || command.reportsVersions()) {
            Footprint footprint = Footprint.of(command);
            if (transactions.blocksCommand(footprint) || transactions.part(command.id()) != null) {
                throw new BlockedException(RejectionReason.KEY_LOCKED);
            }
            for (CasStep step : command.batch().steps()) {
                if (step instanceof CasStep.Increment add && !canIncrement(add)) {
                    return new CommandResult.IncrementFailed(add.key());
                }
            }
            transactions.add(new PreparedPart(command, outcome.versions(), footprint));
        }
        return command.reportsVersions()
                ? new CommandResult.Prepared(
                        outcome.applied(),
                        command.keys().stream().map(key -> batch.getHeader(key).version()).toList(),
                        outcome.versions())
                : new CommandResult.Prepared(outcome.applied(), List.of(), List.of());
    }

    /** Returns whether an increment will succeed, whichever of the prepared ones commit first. */
    private boolean canIncrement(CasStep.Increment step) {
        OptionalLong current = readCounter(step.key());
        if (current.isEmpty()) {
            return false;
        }
        long value = current.getAsLong();
        if ((value >= MAX_SHARED_COUNTER || value <= -MAX_SHARED_COUNTER) && isLocked(step.key())) {
            throw new BlockedException(RejectionReason.KEY_LOCKED);
        }
        return !CounterFormat.overflows(value, step.delta());
    }

    private CommandResult decide(long index, Command.Decide decision) {
        // Without the anchor's part, the participants may already have released their locks.
        boolean needsLocks =
                decision.commits() || decision.result() instanceof CommandResult.BatchConflict;
        if (needsLocks && transactions.part(decision.id()) == null) {
            throw new BlockedException(RejectionReason.COMMIT_INTERRUPTED);
        }

        if (decision.commits() && !decision.participants().isEmpty()) {
            transactions.addCommit(decision); // first, so that the transaction is never absent
        }
        finish(index, decision.id(), decision.commits());
        return decision.result();
    }

    private void finish(long index, UUID id, boolean commit) {
        PreparedPart part = transactions.part(id);
        if (part == null) {
            return;
        }
        if (commit) {
            executeEvaluated(index, part.command().batch().steps(), part.versions());
        }
        for (ExpiryEntry deferred : transactions.remove(part)) {
            switch (deferred.expiry()) {
                case KeyExpiry.Deadline _ -> expireIfDue(index, deferred.key());
                case KeyExpiry.Attached(Bytes leaseId) ->
                        expireIfAttached(index, deferred.key(), leaseId);
            }
        }
    }

    /** Deletes a CAS key if its deadline has passed, or defers that while the key is locked. */
    void expireIfDue(long index, Bytes key) {
        if (!isLocked(key)) {
            emitExpire(index, key, batch.expireIfDue(key));
        } else if (batch.getHeader(key).expiry() instanceof KeyExpiry.Deadline deadline
                && deadline.hasPassed(batch.variable(RegionVariable.REGION_TIME))) {
            transactions.deferExpiry(key, deadline);
        }
    }

    /** Deletes a CAS key if it is attached to the lease, or defers that while the key is locked. */
    void expireIfAttached(long index, Bytes key, Bytes leaseId) {
        if (!isLocked(key)) {
            emitExpire(index, key, batch.expireIfAttached(key, leaseId));
        } else if (batch.getHeader(key).expiry() instanceof KeyExpiry.Attached attached
                && attached.leaseId().equals(leaseId)) {
            transactions.deferExpiry(key, attached);
        }
    }

    private boolean isLocked(Bytes key) {
        return transactions.hasLocks() && transactions.blocksCommand(Footprint.writing(key));
    }

    private void emitExpire(long index, Bytes key, long version) {
        if (changes != null && version != 0) {
            changes.add(new KvChange.Expire(index, key, version));
        }
    }

    private CommandResult increment(long index, Bytes key, long delta, ExpiryChange expiry) {
        OptionalLong current = readCounter(key);
        if (current.isEmpty()) {
            return new CommandResult.NotAnInteger();
        }
        if (CounterFormat.overflows(current.getAsLong(), delta)) {
            return new CommandResult.Overflow(current.getAsLong());
        }
        long sum = current.getAsLong() + delta;
        return new CommandResult.Incremented(
                put(index, key, CounterFormat.format(sum), expiry), sum);
    }

    /** Returns 0 for an absent key, and an empty result if the value is not an integer. */
    private OptionalLong readCounter(Bytes key) {
        if (batch.getHeader(key).isLarge()) {
            return OptionalLong.empty();
        }
        CasValue current = batch.getVersioned(key);
        return current == null ? OptionalLong.of(0) : CounterFormat.parse(current.value());
    }

    private CommandResult executeCasBatch(long index, List<CasStep> steps) {
        CasBatchOutcome outcome = batch.evaluate(steps);
        if (!outcome.applied()) {
            return new CommandResult.BatchConflict(outcome.versions());
        }
        executeEvaluated(index, steps, outcome.versions());
        return new CommandResult.BatchSwapped(outcome.versions());
    }

    private void executeEvaluated(long index, List<CasStep> steps, List<Long> versions) {
        for (int i = 0; i < steps.size(); i++) {
            CasStep step = steps.get(i);
            switch (step) {
                case CasStep.Write write ->
                        emitPut(
                                index,
                                step.key(),
                                batch.putEvaluated(write, versions.get(i)),
                                write.value());
                case CasStep.Increment add ->
                        increment(index, add.key(), add.delta(), add.expiry());
                case CasStep.Deletion deletion -> delete(index, deletion.key());
                case CasStep.Check _ -> {}
            }
        }
    }

    private static CommandResult toResult(CasOutcome outcome) {
        return switch (outcome) {
            case CasOutcome.Swapped(long version) -> new CommandResult.Swapped(version);
            case CasOutcome.Conflict conflict ->
                    new CommandResult.Conflict(conflict.currentVersion(), conflict.currentValue());
        };
    }

    private void emitPut(long index, Bytes key, long version, Bytes value) {
        if (changes != null) {
            changes.add(new KvChange.Put(index, key, version, value));
        }
    }

    private void emitDelete(long index, Bytes key, long version) {
        if (changes != null) {
            changes.add(new KvChange.Delete(index, key, version));
        }
    }

    /** Must precede the deletion, because it reads the keys. */
    private void emitDeleteRange(long index, KeyRange range) {
        if (changes == null) {
            return;
        }
        checkMayLoad();
        SortedMap<Bytes, Long> versions = batch.listVersions(range);
        if (versions == null) {
            loadedBytes += MAX_ENTRY_LOADED_BYTES;
            changes.add(new KvChange.DeleteRange(index, range));
        } else {
            versions.forEach((key, version) -> {
                loadedBytes += key.size() + EVENT_OVERHEAD_BYTES;
                emitDelete(index, key, version);
            });
        }
    }

    /** Ends the batch. */
    void close() {
        extensions.close();
    }
}
