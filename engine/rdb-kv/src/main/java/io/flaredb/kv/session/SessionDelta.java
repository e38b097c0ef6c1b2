package io.flaredb.kv.session;

import io.flaredb.bytes.Bytes;
import io.flaredb.bytes.KeyRange;
import io.flaredb.kv.command.ClientRequestId;
import io.flaredb.kv.command.Command;
import io.flaredb.kv.command.CommandResult;
import io.flaredb.kv.command.ResultCodec;
import io.flaredb.storage.ColumnFamily;
import io.flaredb.storage.mutation.Mutation;
import io.flaredb.storage.mutation.RangeDeletion;
import io.flaredb.storage.mutation.WriteSet;
import java.nio.ByteBuffer;
import java.util.ArrayList;
import java.util.HashSet;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.function.Function;
import org.jspecify.annotations.Nullable;

/**
 * Deduplicates the writes of one apply batch and tracks the resulting changes to the region's
 * {@link SessionTable}, so that they are committed atomically with the writes.
 *
 * <p>The table is updated immediately. The delta only marks result blocks as dirty and writes each
 * one once, at the end of the batch. Confined to the apply thread.
 */
public final class SessionDelta {
    /** A write whose record has this size accepts no further part. */
    private static final int MAX_PARTS_BYTES = 64 * 1024;

    private final long initialHeapBytes;
    private final SessionTable table;
    private final Map<SessionState, DirtyBlocks> touched = new LinkedHashMap<>();
    private final List<SessionId> expired = new ArrayList<>();
    private final Set<Long> changedFloors = new HashSet<>(); // by owner
    private final Set<Long> changedUsages = new HashSet<>(); // besides those of touched sessions
    private @Nullable DirtyBlocks latest; // consecutive writes usually belong to one session

    private static final class DirtyBlocks {
        private final SessionState session;
        private final Set<Long> numbers = new HashSet<>();
        private long last = -1;

        DirtyBlocks(SessionState session) {
            this.session = session;
        }

        void add(long block) {
            if (block != last) { // sequence numbers usually ascend
                last = block;
                numbers.add(block);
            }
        }
    }

    SessionDelta(SessionTable table) {
        this.initialHeapBytes = table.heapBytes();
        this.table = table;
    }

    /**
     * Executes a write unless its request ID is already known. If {@code write} throws, no result
     * is recorded. Another write under a known ID is reported as expired, so that its client starts
     * a new session.
     *
     * @param position increases with every session command in the log; orders sessions for eviction
     * @param nowMillis the time recorded in the log entry; it may move in either direction
     * @return never {@link DedupResult.Fenced}
     */
    public DedupResult execute(
            ClientRequestId id,
            long position,
            long nowMillis,
            Command command,
            Function<Command, CommandResult> write) {
        table.advanceClock(nowMillis);
        DedupResult known = table.find(id);
        if (known == null) {
            CommandResult result = write.apply(command);
            KeyRange part = command.partRange();
            CommandResult recorded =
                    part == KeyRange.ALL ? result : new CommandResult.Written(part);
            table.record(id, position, ResultCodec.encode(recorded, id.fingerprint()), this);
            return new DedupResult.Applied(result);
        }
        if (ClientRequestId.differ(id.fingerprint(), table.fingerprintOf(id))) {
            return table.expired(id);
        }
        table.touch(id, position, this);
        if (known instanceof DedupResult.Duplicate(CommandResult.Written written)) {
            List<Command> remainder = PartialWrites.remainder(command, written);
            if (!remainder.isEmpty()) {
                return executeRemainder(id, position, written, remainder, write);
            }
        }
        return known instanceof DedupResult.Fenced ? table.expired(id) : known;
    }

    private DedupResult executeRemainder(
            ClientRequestId id,
            long position,
            CommandResult.Written before,
            List<Command> remainder,
            Function<Command, CommandResult> write) {
        if (before.fenced() || ResultCodec.encode(before).length >= MAX_PARTS_BYTES) {
            return table.expired(id);
        }
        CommandResult.Written written = before;
        try {
            for (Command part : remainder) {
                var _ = write.apply(part);
                written = PartialWrites.union(written, new CommandResult.Written(part.partRange()));
            }
        } finally { // a transaction's lock may block a later part
            table.record(id, position, ResultCodec.encode(written, table.fingerprintOf(id)), this);
        }
        return new DedupResult.Applied(new CommandResult.Written());
    }

    /**
     * Returns the outcome of a write, and fences the parts of it that have not been executed. The
     * parameters are those of {@link #execute}.
     *
     * @return never {@link DedupResult.Applied}
     */
    public DedupResult resolve(ClientRequestId id, long position, long nowMillis) {
        table.advanceClock(nowMillis);
        DedupResult known = table.find(id);
        if (known == null) {
            table.record(id, position, ResultCodec.fenced(), this);
            return new DedupResult.Fenced();
        }
        if (known instanceof DedupResult.Duplicate(CommandResult.Written written)
                && !written.isWhole()) {
            table.record(
                    id,
                    position,
                    ResultCodec.encode(
                            new CommandResult.Written(written.parts(), true),
                            table.fingerprintOf(id)),
                    this);
        } else {
            table.touch(id, position, this);
        }
        // The log omits the fingerprint of a resolution, so it must affect only the response.
        return ClientRequestId.differ(id.fingerprint(), table.fingerprintOf(id))
                ? table.expired(id)
                : known;
    }

    /** Expires the sessions that were last active before {@code beforeMillis}. */
    public void expireIdle(long beforeMillis) {
        table.expireIdle(beforeMillis, this);
    }

    /** Expires every stored session, and every other one that started before {@code nowMillis}. */
    public void expireAll(long nowMillis) {
        table.expireAll(nowMillis, this);
    }

    /** Returns by how much the batch has increased the heap size of the table. */
    public long addedHeapBytes() {
        return table.heapBytes() - initialHeapBytes;
    }

    SessionTable table() {
        return table;
    }

    void recorded(SessionState session, long sequence) {
        dirtyBlocks(session).add(ResultBlock.of(sequence));
    }

    void touched(SessionState session) {
        dirtyBlocks(session);
    }

    void dropped(SessionState session) {
        touched.remove(session);
        latest = null;
        expired.add(session.id());
        usageChanged(session.id().owner());
    }

    void usageChanged(long owner) {
        changedUsages.add(owner);
    }

    void floorChanged(long owner) {
        changedFloors.add(owner);
    }

    private DirtyBlocks dirtyBlocks(SessionState session) {
        DirtyBlocks blocks = latest;
        if (blocks == null || blocks.session != session) {
            blocks = touched.computeIfAbsent(session, DirtyBlocks::new);
            latest = blocks;
        }
        return blocks;
    }

    /**
     * Returns the changes to the stored sessions, in the layout of {@link SessionKeys}. Call it
     * once.
     */
    public WriteSet toWriteSet() {
        WriteSet writes = new WriteSet();
        SessionKeys keys = table.reader().keys();
        touched.forEach((session, dirty) -> {
            for (long number : dirty.numbers) {
                ResultBlock block = session.block(number);
                // A block that left the window in this batch may share its key with a newer one.
                if (block != null) {
                    writes.add(mutation(keys.block(session.id(), number), block.encode()));
                }
            }
            writes.add(mutation(keys.session(session.id()), session.encode()));
            table.writeUsage(session.id().owner(), writes);
        });
        for (SessionId session : expired) { // an expired session can never be recreated
            writes.add(mutation(keys.session(session), null));
            writes.add(new RangeDeletion(ColumnFamily.REQUESTS, keys.blocksOf(session)));
        }
        changedUsages.forEach(owner -> table.writeUsage(owner, writes));
        for (long owner : changedFloors) {
            Long floor = table.floors().byOwner().get(owner);
            writes.add(
                    mutation(
                            keys.ownerFloor(owner),
                            floor == null
                                    ? null
                                    : ByteBuffer.allocate(Long.BYTES).putLong(floor).array()));
        }
        writes.add(mutation(SessionKeys.summary(keys.region()), table.summary().encode()));
        return writes;
    }

    static Mutation mutation(byte[] key, byte @Nullable [] value) {
        return new Mutation(ColumnFamily.REQUESTS, Bytes.wrap(key), value);
    }
}
