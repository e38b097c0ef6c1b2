package io.flaredb.kv.apply;

import io.flaredb.bytes.Bytes;
import io.flaredb.bytes.KeyRange;
import io.flaredb.kv.command.Command;
import io.flaredb.kv.command.CommandResult;
import io.flaredb.kv.lease.LeaseExecutor;
import io.flaredb.storage.RawEntry;
import io.flaredb.storage.cas.CasBatchOutcome;
import io.flaredb.storage.cas.CasOutcome;
import io.flaredb.storage.cas.CasStep;
import io.flaredb.storage.cas.CasValue;
import io.flaredb.storage.cas.ExpiryChange;
import io.flaredb.storage.engine.StorageBatch;
import java.nio.charset.StandardCharsets;
import java.util.List;
import java.util.OptionalLong;
import java.util.SortedMap;
import org.jspecify.annotations.Nullable;

/**
 * Executes client commands against a storage batch and collects the changes for the observer.
 * Confined to the apply thread.
 */
final class CommandExecutor {
    private static final CommandResult WRITTEN = new CommandResult.Written();
    private static final int MAX_INTEGER_BYTES = Long.toString(Long.MIN_VALUE).length();

    private final StorageBatch batch;
    private final LeaseExecutor leases;
    private final @Nullable List<KvChange> changes;

    /**
     * @param changes receives the changes in order; null if they are not needed
     */
    CommandExecutor(StorageBatch batch, LeaseExecutor leases, @Nullable List<KvChange> changes) {
        this.batch = batch;
        this.leases = leases;
        this.changes = changes;
    }

    /**
     * Executes one command of the log entry at {@code index}.
     *
     * @throws IllegalArgumentException if the command is invalid; it then has no effect
     */
    CommandResult execute(long index, Command command) {
        Bytes endedLease = leases.findEndedLease(command);
        if (endedLease != null) {
            return new CommandResult.LeaseEnded(endedLease);
        }
        return switch (command) {
            case Command.RawPut(Bytes key, Bytes value) -> {
                batch.put(key, value);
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
            case Command.CasPut(Bytes key, Bytes value, ExpiryChange expiry) -> {
                long version = batch.putVersioned(key, value, expiry);
                emitPut(index, key, version, value);
                yield new CommandResult.Swapped(version);
            }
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
            case Command.CasBatch(List<CasStep> steps) -> executeCasBatch(index, steps);
            case Command.CasDeleteRange(KeyRange range) -> {
                emitDeleteRange(index, range);
                batch.deleteRangeVersioned(range);
                yield WRITTEN;
            }
            case Command.LeaseCommand lease -> leases.execute(lease);
            case Command.RejectEndedLease(Bytes leaseId) -> new CommandResult.LeaseEnded(leaseId);
        };
    }

    /** Deletes a CAS key if its deadline has passed. */
    void expireIfDue(long index, Bytes key) {
        emitExpire(index, key, batch.expireIfDue(key));
    }

    /** Deletes a CAS key if it is attached to the lease. */
    void expireIfAttached(long index, Bytes key, Bytes leaseId) {
        emitExpire(index, key, batch.expireIfAttached(key, leaseId));
    }

    private void emitExpire(long index, Bytes key, long version) {
        if (changes != null && version != 0) {
            changes.add(new KvChange.Expire(index, key, version));
        }
    }

    /**
     * Returns a failure as a result instead of throwing, so that it is stored for deduplication.
     * Otherwise a delayed duplicate could succeed after the client has received the failure.
     */
    private CommandResult increment(long index, Bytes key, long delta, ExpiryChange expiry) {
        CasValue current = batch.getVersioned(key);
        OptionalLong parsed = current == null ? OptionalLong.of(0) : parseInteger(current.value());
        if (parsed.isEmpty()) {
            return new CommandResult.NotAnInteger();
        }
        long sum;
        try {
            sum = Math.addExact(parsed.getAsLong(), delta);
        } catch (ArithmeticException e) {
            return new CommandResult.Overflow(parsed.getAsLong());
        }
        Bytes value = Bytes.utf8(Long.toString(sum));
        long version = batch.putVersioned(key, value, expiry);
        emitPut(index, key, version, value);
        return new CommandResult.Incremented(version, sum);
    }

    /** Accepts only the text that {@link Long#toString(long)} produces. */
    private static OptionalLong parseInteger(Bytes value) {
        if (value.size() > MAX_INTEGER_BYTES) {
            return OptionalLong.empty();
        }
        String text = new String(value.unsafeArray(), StandardCharsets.US_ASCII);
        try {
            long number = Long.parseLong(text);
            return Long.toString(number).equals(text)
                    ? OptionalLong.of(number)
                    : OptionalLong.empty();
        } catch (NumberFormatException e) {
            return OptionalLong.empty();
        }
    }

    private CommandResult executeCasBatch(long index, List<CasStep> steps) {
        CasBatchOutcome outcome = batch.compareAndSwapAll(steps);
        if (!outcome.applied()) {
            return new CommandResult.BatchConflict(outcome.versions());
        }
        for (int i = 0; i < steps.size(); i++) {
            switch (steps.get(i)) {
                case CasStep.Write write ->
                        emitPut(index, write.key(), outcome.versions().get(i), write.value());
                case CasStep.Delete(Bytes key, long version) -> {
                    if (version != 0) {
                        emitDelete(index, key, version);
                    }
                }
                case CasStep.Check _ -> {}
            }
        }
        return new CommandResult.BatchSwapped(outcome.versions());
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
        SortedMap<Bytes, Long> versions = batch.listVersions(range);
        if (versions == null) {
            changes.add(new KvChange.DeleteRange(index, range));
        } else {
            versions.forEach((key, version) -> emitDelete(index, key, version));
        }
    }
}
