package io.flaredb.kv.session;

import io.flaredb.bytes.Bytes;
import io.flaredb.storage.ColumnFamily;
import io.flaredb.storage.RegionId;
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
import org.jspecify.annotations.Nullable;

/**
 * What one batch changes in a region's {@link SessionTable}, to be written with its effects.
 *
 * <p>Of outcomes only the blocks are noted, which are then written as the table has them at the end
 * of the batch: one record for each, however many of its outcomes are new.
 */
public final class SessionDelta {
    private final RegionId region;
    private final SessionTable table;
    private final Map<SessionState, Blocks> touched = new LinkedHashMap<>();
    private @Nullable Blocks latest; // noted last; the next write is mostly of the same session
    private final List<SessionId> dropped = new ArrayList<>();

    /** Blocks of a session that got an outcome. */
    private static final class Blocks {
        private final SessionState session;
        private final Set<Long> numbers = new HashSet<>();
        private long last = -1;

        Blocks(SessionState session) {
            this.session = session;
        }

        void add(long block) {
            if (block != last) { // sequences mostly ascend
                last = block;
                numbers.add(block);
            }
        }
    }

    public SessionDelta(RegionId region, SessionTable table) {
        this.region = region;
        this.table = table;
    }

    public SessionTable table() {
        return table;
    }

    void remembered(SessionState session, long sequence) {
        blocks(session).add(ResultBlock.of(sequence));
    }

    void touched(SessionState session) {
        blocks(session);
    }

    private Blocks blocks(SessionState session) {
        Blocks blocks = latest;
        if (blocks == null || blocks.session != session) {
            blocks = touched.computeIfAbsent(session, Blocks::new);
            latest = blocks;
        }
        return blocks;
    }

    void dropped(SessionState session) {
        touched.remove(session);
        latest = null;
        dropped.add(session.id());
    }

    public void addTo(WriteSet effects) {
        for (var entry : touched.entrySet()) {
            SessionState session = entry.getKey();
            for (long block : entry.getValue().numbers) {
                put(session, block, effects);
            }
            put(
                    effects,
                    SessionKeys.session(region, session.id()),
                    ByteBuffer.allocate(3 * Long.BYTES)
                            .putLong(session.lowest())
                            .putLong(session.lastActiveMillis())
                            .putLong(session.lastPlace())
                            .array());
        }
        for (SessionId session : dropped) { // never begins again, so nothing above is of it
            byte[] key = SessionKeys.session(region, session);
            effects.changes().add(new Mutation(ColumnFamily.REQUESTS, Bytes.wrap(key), null));
            effects.cleared()
                    .add(
                            new RangeDeletion(
                                    ColumnFamily.REQUESTS,
                                    SessionKeys.beforeBlocks(region, session),
                                    SessionKeys.behindBlocks(region, session)));
        }
        put(
                effects,
                SessionKeys.clock(region),
                ByteBuffer.allocate(2 * Long.BYTES)
                        .putLong(table.clockMillis())
                        .putLong(table.retainedFromMillis())
                        .array());
    }

    private void put(SessionState session, long block, WriteSet effects) {
        ResultBlock remembered = session.block(block);
        if (remembered == null) {
            return; // forgotten within the batch; another block may have the place by now
        }
        put(effects, SessionKeys.block(region, session.id(), block), remembered.encode());
    }

    private static void put(WriteSet effects, byte[] key, byte[] value) {
        effects.changes().add(new Mutation(ColumnFamily.REQUESTS, Bytes.wrap(key), value));
    }
}
