package io.flaredb.kv.session;

import io.flaredb.kv.command.ResultCodec;
import java.nio.ByteBuffer;
import java.util.BitSet;
import java.util.Map;
import java.util.TreeMap;
import java.util.stream.LongStream;
import org.jspecify.annotations.Nullable;

/**
 * The deduplication state of one client session, which reads its result blocks on demand. Owned by
 * a {@link SessionTable}.
 *
 * <pre>
 * [lowest u64][last active ms u64][last position u64][size of results u64][bitmap of blocks]
 * </pre>
 *
 * <p>A position is the log index times 1,024, plus the command's offset within a batch entry.
 */
final class SessionState {
    private static final int HEADER_BYTES = 4 * Long.BYTES;

    // Approximate heap sizes, including the entries in maps.
    private static final int SESSION_HEAP_BYTES = 320;
    private static final int BLOCK_HEAP_BYTES = 184;

    private final SessionReader reader;
    private final SessionId id;
    private final Map<Long, ResultBlock> cached = new TreeMap<>(); // includes all dirty blocks
    private BitSet present = new BitSet(); // the blocks with results, from the block of lowest
    private @Nullable ResultBlock latest; // the last block written; the next write usually hits it
    private long lowest = 1; // results below this sequence number have expired
    private long lastActiveMillis;
    private long lastPosition;
    private long bytes;
    private long cachedBytes;

    SessionState(SessionReader reader, SessionId id) {
        this.reader = reader;
        this.id = id;
    }

    static SessionState decode(SessionReader reader, SessionId id, ByteBuffer stored) {
        if (stored.remaining() < HEADER_BYTES) {
            throw ResultCodec.corrupt();
        }
        SessionState session = new SessionState(reader, id);
        session.lowest = stored.getLong();
        session.lastActiveMillis = stored.getLong();
        session.lastPosition = stored.getLong();
        session.bytes = stored.getLong();
        session.present = BitSet.valueOf(stored);
        return session;
    }

    byte[] encode() {
        byte[] bitmap = present.toByteArray();
        return ByteBuffer.allocate(HEADER_BYTES + bitmap.length)
                .putLong(lowest)
                .putLong(lastActiveMillis)
                .putLong(lastPosition)
                .putLong(bytes)
                .put(bitmap)
                .array();
    }

    SessionId id() {
        return id;
    }

    long lowest() {
        return lowest;
    }

    long lastActiveMillis() {
        return lastActiveMillis;
    }

    long lastPosition() {
        return lastPosition;
    }

    /** Returns the size of all results, which is the same on every replica. */
    long bytes() {
        return bytes;
    }

    long heapBytes() {
        return SESSION_HEAP_BYTES + (long) cached.size() * BLOCK_HEAP_BYTES + cachedBytes;
    }

    /** Returns the numbers of the blocks that have results, in ascending order. */
    LongStream blockNumbers() {
        return present.stream().mapToLong(bit -> ResultBlock.of(lowest) + bit);
    }

    /** Returns a block without caching it, or null if it has no results. */
    @Nullable ResultBlock block(long number) {
        if (latest != null && latest.number() == number) {
            return latest;
        }
        if (!has(number)) {
            return null;
        }
        ResultBlock block = cached.get(number);
        return block != null ? block : reader.block(id, number, lowest);
    }

    private boolean has(long number) {
        long bit = number - ResultBlock.of(lowest);
        return bit >= 0 && bit < ResultBlock.SLOTS && present.get((int) bit);
    }

    private int bit(long number) {
        return Math.toIntExact(number - ResultBlock.of(lowest));
    }

    /** Caches a block, and creates it if it has no results. */
    private ResultBlock load(long number) {
        ResultBlock block =
                latest != null && latest.number() == number ? latest : cached.get(number);
        if (block == null) {
            block = has(number) ? reader.block(id, number, lowest) : new ResultBlock(number);
            cached.put(number, block);
            cachedBytes += block.bytes();
            present.set(bit(number));
        }
        return block;
    }

    private long firstBlock() {
        return ResultBlock.of(lowest) + present.nextSetBit(0);
    }

    byte @Nullable [] outcome(long sequence) {
        ResultBlock block = block(ResultBlock.of(sequence));
        return block == null ? null : block.outcome(sequence);
    }

    void touch(long nowMillis, long position) {
        lastActiveMillis = nowMillis;
        lastPosition = position;
    }

    /** Records a result at or above {@link #lowest}, and moves the window to include it. */
    void put(long sequence, byte[] outcome) {
        raiseLowest(sequence - SessionTable.WINDOW + 1);
        ResultBlock block = load(ResultBlock.of(sequence));
        long before = block.bytes();
        block.put(sequence, outcome);
        addBytes(block.bytes() - before);
        latest = block;
    }

    /** Adds a new block within the window, which the caller stores. */
    void addStored(ResultBlock block) {
        present.set(bit(block.number()));
        bytes += block.bytes();
    }

    private void addBytes(long change) {
        bytes += change;
        cachedBytes += change;
    }

    /** Discards the results below {@code sequence}. */
    void raiseLowest(long sequence) {
        if (sequence <= lowest) {
            return;
        }
        while (!present.isEmpty() && firstBlock() <= ResultBlock.of(sequence)) {
            ResultBlock first = load(firstBlock());
            long before = first.bytes();
            first.expireBelow(sequence);
            addBytes(first.bytes() - before);
            if (!first.isEmpty()) {
                break;
            }
            present.clear(bit(first.number()));
            cached.remove(first.number());
            latest = null;
        }
        long shift = ResultBlock.of(sequence) - ResultBlock.of(lowest);
        if (shift > 0 && !present.isEmpty()) {
            present = present.get((int) shift, present.length());
        }
        lowest = sequence;
    }

    /** Discards the result with the lowest sequence number. */
    void evictOldestResult() {
        raiseLowest(load(firstBlock()).lowestSequence() + 1);
    }

    boolean hasMultipleResults() {
        return present.cardinality() > 1 || (!present.isEmpty() && load(firstBlock()).size() > 1);
    }
}
