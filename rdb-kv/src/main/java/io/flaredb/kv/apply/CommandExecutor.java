package io.flaredb.kv.apply;

import io.flaredb.bytes.Bytes;
import io.flaredb.bytes.KeyRange;
import io.flaredb.kv.command.Command;
import io.flaredb.kv.command.CommandResult;
import io.flaredb.storage.RawEntry;
import io.flaredb.storage.RegionId;
import io.flaredb.storage.cas.CasBatchOutcome;
import io.flaredb.storage.cas.CasOutcome;
import io.flaredb.storage.cas.CasStep;
import io.flaredb.storage.engine.StorageBatch;
import java.util.List;
import org.jspecify.annotations.Nullable;

/**
 * Executes client commands against a storage batch and collects the changes for the observer.
 * Confined to the apply thread.
 */
final class CommandExecutor {
    private static final CommandResult WRITTEN = new CommandResult.Written();

    private final StorageBatch batch;
    private final RegionId region;
    private final KeyRange regionRange;
    private final @Nullable List<KvChange> changes;

    /**
     * @param changes receives the changes in order; null if there is no observer
     */
    CommandExecutor(
            StorageBatch batch,
            RegionId region,
            KeyRange regionRange,
            @Nullable List<KvChange> changes) {
        this.batch = batch;
        this.region = region;
        this.regionRange = regionRange;
        this.changes = changes;
    }

    /**
     * Executes one command of the log entry at {@code index}.
     *
     * @throws IllegalArgumentException if the command is invalid; it then has no effect
     */
    CommandResult execute(long index, Command command) {
        return switch (command) {
            case Command.RawPut(Bytes key, Bytes value) -> {
                batch.put(key, value);
                emitPut(index, KvChange.Space.RAW, key, 0, value);
                yield WRITTEN;
            }
            case Command.RawDelete(Bytes key) -> {
                batch.delete(key);
                emitDelete(index, KvChange.Space.RAW, key, 0);
                yield WRITTEN;
            }
            case Command.RawPutAll(List<RawEntry> entries) -> {
                batch.putAll(entries);
                for (RawEntry entry : entries) {
                    emitPut(index, KvChange.Space.RAW, entry.key(), 0, entry.value());
                }
                yield WRITTEN;
            }
            case Command.RawDeleteRange(KeyRange range) -> {
                batch.deleteRange(checkInRegion(range));
                emitDeleteRange(index, KvChange.Space.RAW, range);
                yield WRITTEN;
            }
            case Command.CasPut(Bytes key, Bytes value) -> {
                long version = batch.putVersioned(key, value);
                emitPut(index, KvChange.Space.CAS, key, version, value);
                yield new CommandResult.Swapped(version);
            }
            case Command.CompareAndSwap(Bytes key, long expected, Bytes value) -> {
                CasOutcome outcome = batch.compareAndSwap(key, expected, value);
                if (outcome instanceof CasOutcome.Swapped(long version)) {
                    emitPut(index, KvChange.Space.CAS, key, version, value);
                }
                yield toResult(outcome);
            }
            case Command.CompareAndDelete(Bytes key, long expected) -> {
                CasOutcome outcome = batch.compareAndDelete(key, expected);
                if (outcome instanceof CasOutcome.Swapped && expected != 0) {
                    emitDelete(index, KvChange.Space.CAS, key, expected);
                }
                yield toResult(outcome);
            }
            case Command.CasBatch(List<CasStep> steps) -> executeCasBatch(index, steps);
            case Command.CasDeleteRange(KeyRange range) -> {
                batch.deleteRangeVersioned(checkInRegion(range));
                emitDeleteRange(index, KvChange.Space.CAS, range);
                yield WRITTEN;
            }
        };
    }

    private CommandResult executeCasBatch(long index, List<CasStep> steps) {
        CasBatchOutcome outcome = batch.compareAndSwapAll(steps);
        if (!outcome.applied()) {
            return new CommandResult.BatchConflict(outcome.versions());
        }
        for (int i = 0; i < steps.size(); i++) {
            switch (steps.get(i)) {
                case CasStep.Swap(Bytes key, long _, Bytes value) ->
                        emitPut(index, KvChange.Space.CAS, key, outcome.versions().get(i), value);
                case CasStep.Delete(Bytes key, long version) -> {
                    if (version != 0) {
                        emitDelete(index, KvChange.Space.CAS, key, version);
                    }
                }
                case CasStep.Check _ -> {}
            }
        }
        return new CommandResult.BatchSwapped(outcome.versions());
    }

    /** Regions share column families, so a wider range would delete another region's keys. */
    private KeyRange checkInRegion(KeyRange range) {
        if (!range.isEmpty() && !range.intersect(regionRange).equals(range)) {
            throw new IllegalArgumentException(
                    "range [%s, %s) is not within region %s; split it at the region boundaries"
                            .formatted(range.startInclusive(), range.endExclusive(), region));
        }
        return range;
    }

    private static CommandResult toResult(CasOutcome outcome) {
        return switch (outcome) {
            case CasOutcome.Swapped(long version) -> new CommandResult.Swapped(version);
            case CasOutcome.Conflict conflict ->
                    new CommandResult.Conflict(conflict.currentVersion(), conflict.currentValue());
        };
    }

    private void emitPut(long index, KvChange.Space space, Bytes key, long version, Bytes value) {
        if (changes != null) {
            changes.add(new KvChange.Put(region, index, space, key, version, value));
        }
    }

    private void emitDelete(long index, KvChange.Space space, Bytes key, long version) {
        if (changes != null) {
            changes.add(new KvChange.Delete(region, index, space, key, version));
        }
    }

    private void emitDeleteRange(long index, KvChange.Space space, KeyRange range) {
        if (changes != null && !range.isEmpty()) {
            changes.add(new KvChange.DeleteRange(region, index, space, range));
        }
    }
}
