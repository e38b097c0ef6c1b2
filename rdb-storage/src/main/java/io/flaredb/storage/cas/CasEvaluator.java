package io.flaredb.storage.cas;

import io.flaredb.bytes.Bytes;
import io.flaredb.kv.command.CommandResult;
import io.flaredb.storage.ColumnFamily;
import io.flaredb.storage.engine.KvReader;
import io.flaredb.storage.meta.ApplyState;
import io.flaredb.storage.mutation.Mutation;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Set;
import org.jspecify.annotations.Nullable;

/**
 * The rules of versions, and what they have come to so far in one batch. A key that exists goes up
 * by one with each swap. A key that is created gets a version above the region's version floor,
 * which is at least that of every record ever deleted there: so no version comes twice.
 */
public final class CasEvaluator {
    private final KvReader stored;
    private final Map<Bytes, @Nullable CasValue> changed = new HashMap<>(); // null: deleted
    private @Nullable Bytes lastRead;
    private @Nullable CasValue lastRecord; // stored under it; null: none

    /** What came of a command, and where its region stands behind it. */
    public record Decision(CommandResult outcome, ApplyState after) {}

    public CasEvaluator(KvReader stored) {
        this.stored = stored;
    }

    /**
     * @param reached where the region stands with this command counted as applied; so in all
     *     methods
     */
    public Decision swap(ApplyState reached, Bytes key, long expected, Bytes value) {
        long version = version(key);
        if (version != expected) {
            return conflict(reached, current(key));
        }
        long next = nextVersion(key, version, reached);
        changed.put(key, new CasValue(next, value));
        return new Decision(new CommandResult.Swapped(next), reached);
    }

    public Decision delete(ApplyState reached, Bytes key, long expected) {
        long version = version(key);
        if (version != expected) {
            return conflict(reached, current(key));
        }
        if (version != 0) {
            changed.put(key, null);
        }
        return new Decision(new CommandResult.Swapped(0), reached.withFloorAtLeast(version));
    }

    /** Finds out everything before it changes anything, since it may be refused on the way. */
    public Decision batch(ApplyState reached, List<CasStep> steps) {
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
            return new Decision(new CommandResult.BatchConflict(versions), reached);
        }
        List<Long> next = new ArrayList<>(steps.size());
        ApplyState after = reached;
        for (CasStep step : steps) {
            long version = step.expectedVersion();
            switch (step) {
                case CasStep.Swap swap -> next.add(nextVersion(swap.key(), version, reached));
                case CasStep.Delete _ -> {
                    next.add(0L);
                    after = after.withFloorAtLeast(version);
                }
                case CasStep.Check _ -> next.add(version);
            }
        }
        for (int i = 0; i < steps.size(); i++) {
            switch (steps.get(i)) {
                case CasStep.Swap(Bytes key, long _, Bytes value) ->
                        changed.put(key, new CasValue(next.get(i), value));
                case CasStep.Delete(Bytes key, long version) -> {
                    if (version != 0) {
                        changed.put(key, null);
                    }
                }
                case CasStep.Check _ -> {}
            }
        }
        return new Decision(new CommandResult.BatchSwapped(next), after);
    }

    public void addTo(List<Mutation> changes) {
        changed.forEach((key, record) -> {
            byte[] stored = record == null ? null : CasRecord.encode(record);
            changes.add(new Mutation(ColumnFamily.CAS, key, stored));
        });
    }

    private static Decision conflict(ApplyState reached, @Nullable CasValue current) {
        CommandResult outcome =
                current == null
                        ? new CommandResult.Conflict(0, null)
                        : new CommandResult.Conflict(current.version(), current.value());
        return new Decision(outcome, reached);
    }

    /** 0: the key is absent. */
    private long version(Bytes key) {
        CasValue waiting = changed.get(key);
        if (waiting != null) {
            return waiting.version();
        }
        return changed.containsKey(key) ? 0 : stored.version(key);
    }

    private @Nullable CasValue current(Bytes key) {
        CasValue waiting = changed.get(key);
        return waiting != null || changed.containsKey(key) ? waiting : read(key);
    }

    /** Many may be refused on one key, and share what they are told: nothing changes it yet. */
    private @Nullable CasValue read(Bytes key) {
        if (lastRead == null || !lastRead.equals(key)) {
            lastRecord = stored.getVersioned(key);
            lastRead = key;
        }
        return lastRecord;
    }

    /**
     * @param version the key is at; 0: it is absent
     */
    private static long nextVersion(Bytes key, long version, ApplyState progress) {
        long last = version == 0 ? progress.versionFloor() : version;
        if (last == -1L) {
            throw new IllegalArgumentException(
                    "key " + key + " has no version left above " + Long.toUnsignedString(last));
        }
        return last + 1;
    }
}
