package io.flaredb.storage.engine;

import io.flaredb.bytes.Bytes;
import io.flaredb.bytes.SizeLimits;
import io.flaredb.kv.command.ClientRequestId;
import io.flaredb.kv.command.Command;
import io.flaredb.kv.command.CommandResult;
import io.flaredb.kv.session.DedupResult;
import io.flaredb.kv.session.ResultCodec;
import io.flaredb.kv.session.SessionDelta;
import io.flaredb.kv.session.SessionTable;
import io.flaredb.storage.ColumnFamily;
import io.flaredb.storage.DataCorruptionException;
import io.flaredb.storage.FailPoint;
import io.flaredb.storage.RegionId;
import io.flaredb.storage.WriteFailedException;
import io.flaredb.storage.cas.CasEvaluator;
import io.flaredb.storage.cas.CasStep;
import io.flaredb.storage.meta.ApplyState;
import io.flaredb.storage.meta.RegionMetadata;
import io.flaredb.storage.mutation.Mutation;
import io.flaredb.storage.mutation.WriteSet;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import org.jspecify.annotations.Nullable;

/**
 * Commands that are decided one after another, each seeing the effects of those before it, and then
 * committed together or not at all.
 *
 * <p>The effects wait in lists and maps, which are all there is to look into and all there is to
 * write. RocksDB's indexed batch would do the same with a call into native code per command and a
 * second place where native memory can leak.
 *
 * <p>Belongs to the thread that made it, which must close it: until then no other can write (but
 * see {@link ReplicaStorage#newBatch()}).
 */
public final class StorageBatch implements AutoCloseable {
    private final StorageEngine engine;
    private final List<Mutation> raw = new ArrayList<>(); // of a key the last counts
    private final CasEvaluator cas;
    private final Map<RegionId, ApplyState> progress = new HashMap<>();
    private final Map<RegionId, SessionDelta> requests = new HashMap<>();
    private final boolean logged;
    private @Nullable SharedEntry shared; // null: each command has an index of its own
    private boolean done;
    private boolean committed;

    /** An entry of the log with several commands. */
    private static final class SharedEntry {
        private final RegionId region;
        private final long index;
        private int parts; // so far

        SharedEntry(RegionId region, long index) {
            this.region = region;
            this.index = index;
        }

        boolean isAt(RegionId otherRegion, long otherIndex) {
            return index == otherIndex && region.equals(otherRegion);
        }
    }

    /** Most commands of one index, so that they can be told apart, see {@link #order}. */
    public static final int MAX_SHARING = 1_024;

    /**
     * @param logged whether a commit is durable; else it is only kept in memory, in one piece
     */
    StorageBatch(StorageEngine engine, boolean logged) {
        this.engine = engine;
        this.logged = logged;
        this.cas = new CasEvaluator(engine.records());
    }

    /**
     * The commands that follow at this index are the parts of one entry: all or none of them are
     * committed with it.
     *
     * @throws IllegalArgumentException if the index does not exceed the applied one
     */
    public void share(RegionId region, long index) {
        reached(region, index);
        shared = new SharedEntry(region, index);
    }

    /**
     * Changes nothing, but swaps of these keys that follow at once are decided sooner: the
     * processor waits for the memory of all their versions at the same time. Never asks the disk.
     */
    public void prefetchVersions(List<Bytes> keys) {
        engine.records().prefetchVersions(keys);
    }

    /**
     * Decides a command. Nothing is written before {@link #commit()}.
     *
     * <p>A command that is refused by an exception leaves the batch as it was.
     *
     * @param index the command's place in the region's log, unsigned; must exceed that of every
     *     command applied in the region before, in this batch or a committed one, but for those it
     *     {@link #share shares} it with. A command that was applied already is not skipped in
     *     silence, since its outcome is not known any more: who replays a log starts behind {@link
     *     StorageEngine#appliedIndex}
     * @throws IllegalArgumentException if the index does not exceed the applied one, a key or value
     *     is not within {@link SizeLimits}, or the next version would exceed the largest u64
     * @throws DataCorruptionException if the key's record is damaged
     */
    public CommandResult apply(RegionId region, long index, Command command) {
        return decide(region, reached(region, index), command);
    }

    /**
     * Decides a command that may come again. If it has come before, what it came to then is the
     * answer and nothing changes. The outcome is remembered with the effects.
     *
     * @param index as in {@link #apply(RegionId, long, Command)}
     * @param nowMillis the time as the log tells it, milliseconds since 1970; may jump
     * @return never {@link DedupResult.Fenced}
     * @throws IllegalArgumentException as in {@link #apply(RegionId, long, Command)}; nothing is
     *     remembered then
     */
    public DedupResult apply(
            RegionId region, long index, ClientRequestId id, long nowMillis, Command command) {
        ApplyState after = reached(region, index);
        SessionDelta changes = changes(region);
        SessionTable table = changes.table();
        table.tick(nowMillis);
        DedupResult known = table.find(id);
        if (known == null) {
            CommandResult outcome = decide(region, after, command);
            table.remember(id, order(region, index), ResultCodec.encode(outcome), changes);
            return new DedupResult.Applied(outcome);
        }
        progress.put(region, after);
        table.touch(id, order(region, index), changes);
        return known instanceof DedupResult.Fenced ? table.expired() : known;
    }

    /**
     * Finds out what became of a numbered write, and if it has not happened makes sure that it
     * never will.
     *
     * @return never {@link DedupResult.Applied}
     */
    public DedupResult settle(RegionId region, long index, ClientRequestId id, long nowMillis) {
        progress.put(region, reached(region, index));
        SessionDelta changes = changes(region);
        SessionTable table = changes.table();
        table.tick(nowMillis);
        DedupResult known = table.find(id);
        if (known == null) {
            table.remember(id, order(region, index), ResultCodec.fenced(), changes);
            return new DedupResult.Fenced();
        }
        table.touch(id, order(region, index), changes);
        return known;
    }

    /** Forgets the numbered writes of sessions that have been idle since before a time. */
    public void forgetIdle(RegionId region, long index, long beforeMillis) {
        progress.put(region, reached(region, index));
        SessionDelta changes = changes(region);
        changes.table().expireIdle(beforeMillis, changes);
    }

    private SessionDelta changes(RegionId region) {
        return requests.computeIfAbsent(
                region, id -> new SessionDelta(id, engine.requests().of(id)));
    }

    /** Ascends through the log, also within an entry that several commands share. */
    private long order(RegionId region, long index) {
        SharedEntry entry = shared;
        int part = entry != null && entry.isAt(region, index) ? entry.parts++ : 0;
        return index * MAX_SHARING + part;
    }

    private ApplyState reached(RegionId region, long index) {
        checkOpen();
        ApplyState before = progress(region);
        SharedEntry entry = shared;
        if (entry != null && entry.isAt(region, index)) {
            return before.withAppliedIndex(index);
        }
        if (Long.compareUnsigned(index, before.appliedIndex()) <= 0) {
            throw new IllegalArgumentException(
                    "command %s of region %s is already applied: it is at %s"
                            .formatted(
                                    Long.toUnsignedString(index),
                                    region,
                                    Long.toUnsignedString(before.appliedIndex())));
        }
        return before.withAppliedIndex(index);
    }

    private CommandResult decide(RegionId region, ApplyState after, Command command) {
        return switch (command) {
            case Command.RawPut(Bytes key, Bytes value) -> {
                checkSizes(key, value);
                write(key, value.unsafeArray());
                yield written(region, after);
            }
            case Command.RawDelete(Bytes key) -> {
                checkKey(key);
                write(key, null);
                yield written(region, after);
            }
            case Command.RawPutAll(var entries) -> {
                entries.forEach(entry -> checkSizes(entry.key(), entry.value()));
                entries.forEach(entry -> write(entry.key(), entry.value().unsafeArray()));
                yield written(region, after);
            }
            case Command.CompareAndSwap(Bytes key, long expected, Bytes value) -> {
                checkSizes(key, value);
                yield versioned(region, cas.swap(after, key, expected, value));
            }
            case Command.CompareAndDelete(Bytes key, long expected) -> {
                checkKey(key);
                yield versioned(region, cas.delete(after, key, expected));
            }
            case Command.CasBatch(List<CasStep> steps) -> {
                steps.forEach(StorageBatch::checkSizes);
                yield versioned(region, cas.batch(after, steps));
            }
        };
    }

    /**
     * Writes everything, the regions' applied indexes and version floors included, in one write.
     * Durable when it returns, unless the batch came from {@link ReplicaStorage#newBatch()}. An
     * empty batch writes nothing.
     *
     * @throws WriteFailedException if the disk failed; whether the batch took effect is unknown,
     *     {@link StorageEngine#appliedIndex} tells once writes are possible again
     */
    public void commit() {
        checkOpen();
        done = true;
        if (!progress.isEmpty()) {
            FailPoint.APPLYING.reached();
            engine.commit(logged, effects(), progress);
            FailPoint.APPLIED.reached();
        }
        committed = true;
        requests.values().forEach(changes -> changes.table().noteIdle());
    }

    /** Lets others write. Without a commit nothing has happened. Closing again does nothing. */
    @Override
    public void close() {
        done = true;
        if (!committed) { // the tables are ahead of what is stored
            requests.keySet().forEach(engine.requests()::reload);
        }
        engine.release(this);
    }

    private void write(Bytes key, byte @Nullable [] stored) {
        raw.add(new Mutation(ColumnFamily.RAW, key, stored));
    }

    private CommandResult written(RegionId region, ApplyState after) {
        progress.put(region, after);
        return new CommandResult.Written();
    }

    private CommandResult versioned(RegionId region, CasEvaluator.Decision decision) {
        progress.put(region, decision.after());
        return decision.outcome();
    }

    private ApplyState progress(RegionId region) {
        ApplyState waiting = progress.get(region);
        return waiting != null ? waiting : engine.applyState(region);
    }

    private WriteSet effects() {
        WriteSet effects = new WriteSet();
        effects.changes().addAll(raw);
        cas.addTo(effects.changes());
        requests.values().forEach(changes -> changes.addTo(effects));
        progress.forEach((region, reached) ->
                effects.changes().addAll(RegionMetadata.progress(region, reached)));
        return effects;
    }

    private void checkOpen() {
        if (done) {
            throw new IllegalStateException("the batch is committed or closed");
        }
    }

    private static void checkSizes(CasStep step) {
        switch (step) {
            case CasStep.Swap(Bytes key, long _, Bytes value) -> checkSizes(key, value);
            case CasStep.Delete(Bytes key, long _) -> checkKey(key);
            case CasStep.Check(Bytes key, long _) -> checkKey(key);
        }
    }

    private static void checkSizes(Bytes key, Bytes value) {
        checkKey(key);
        refuse(SizeLimits.valueProblem(value.size()));
    }

    private static void checkKey(Bytes key) {
        refuse(SizeLimits.keyProblem(key.size()));
    }

    private static void refuse(@Nullable String problem) {
        if (problem != null) {
            throw new IllegalArgumentException(problem);
        }
    }
}
