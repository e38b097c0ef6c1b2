package io.flaredb.kv.session;

import io.flaredb.kv.command.ResultCodec;
import io.flaredb.storage.DataCorruptionException;
import java.nio.ByteBuffer;
import java.util.function.ObjLongConsumer;
import org.jspecify.annotations.Nullable;

/**
 * Holds the results of {@value #SEQUENCES} consecutive sequence numbers of one session. A block is
 * stored as one RocksDB entry, because the cost of a memtable insert hardly depends on its size and
 * the writes of a batch usually have adjacent sequence numbers.
 *
 * <pre>
 * [block u64] n x ([sequence - block x 16, u8][length u32][result, see ResultCodec])
 * </pre>
 *
 * <p>The block number is the sequence number divided by {@value #SEQUENCES}. The whole block is
 * written from memory at the end of a batch, so rewriting it drops only expired results.
 */
final class ResultBlock {
    static final int SEQUENCES = 16;

    /**
     * The number of storage slots for the blocks of a session. The window can start in the middle
     * of a block, so one extra slot ensures that two live blocks never share a slot.
     */
    static final int SLOTS = SessionTable.WINDOW / SEQUENCES + 1;

    private static final int HEADER_BYTES = 1 + Integer.BYTES; // per stored result

    /** The approximate heap overhead of one result. */
    private static final int OVERHEAD_BYTES = 80;

    private final long number;
    private final byte[] @Nullable [] outcomes = new byte[SEQUENCES][]; // null: no result
    private int expiredCount; // the number of leading results that have expired
    private int size;
    private int outcomeBytes;

    ResultBlock(long number) {
        this.number = number;
    }

    static long of(long sequence) {
        return sequence / SEQUENCES;
    }

    private static int offset(long sequence) {
        return (int) (sequence % SEQUENCES);
    }

    static int slot(long block) {
        return (int) (block % SLOTS);
    }

    long number() {
        return number;
    }

    int size() {
        return size;
    }

    boolean isEmpty() {
        return size == 0;
    }

    /** Returns the approximate heap size of the results. */
    long bytes() {
        return outcomeBytes + (long) size * OVERHEAD_BYTES;
    }

    /** Returns the lowest sequence number that has a result. The block must not be empty. */
    long lowestSequence() {
        int offset = 0;
        while (outcomes[offset] == null && offset < SEQUENCES - 1) {
            offset++;
        }
        return number * SEQUENCES + offset;
    }

    byte @Nullable [] outcome(long sequence) {
        return outcomes[offset(sequence)];
    }

    void put(long sequence, byte[] outcome) {
        set(offset(sequence), outcome);
    }

    /** Discards the results below {@code sequence}. None may be added below it afterwards. */
    void expireBelow(long sequence) {
        long end = Math.min(SEQUENCES, sequence - number * SEQUENCES);
        for (; expiredCount < end; expiredCount++) {
            set(expiredCount, null);
        }
    }

    private void set(int offset, byte @Nullable [] outcome) {
        byte[] before = outcomes[offset];
        if (before != null) {
            size--;
            outcomeBytes -= before.length;
        }
        if (outcome != null) {
            size++;
            outcomeBytes += outcome.length;
        }
        outcomes[offset] = outcome;
    }

    /** Visits the results in ascending sequence order. */
    void forEach(ObjLongConsumer<byte[]> each) {
        for (int i = 0; i < SEQUENCES; i++) {
            byte[] outcome = outcomes[i];
            if (outcome != null) {
                each.accept(outcome, number * SEQUENCES + i);
            }
        }
    }

    byte[] encode() {
        ByteBuffer out =
                ByteBuffer.allocate(Long.BYTES + size * HEADER_BYTES + outcomeBytes)
                        .putLong(number);
        forEach((outcome, sequence) ->
                out.put((byte) offset(sequence)).putInt(outcome.length).put(outcome));
        return out.array();
    }

    /**
     * Decodes a stored block and passes each result to {@code each}.
     *
     * @param slot the slot in which the block was stored
     * @throws DataCorruptionException if the bytes are not a valid block for this slot
     * @throws java.nio.BufferUnderflowException if the bytes are truncated
     */
    static void decode(int slot, ByteBuffer stored, ObjLongConsumer<byte[]> each) {
        long block = stored.getLong();
        if (block < 0 || block > of(Long.MAX_VALUE) || slot(block) != slot) {
            throw ResultCodec.corrupt();
        }
        while (stored.hasRemaining()) {
            int offset = Byte.toUnsignedInt(stored.get());
            int length = stored.getInt();
            if (offset >= SEQUENCES || length < 1 || length > stored.remaining()) {
                throw ResultCodec.corrupt();
            }
            byte[] outcome = new byte[length];
            stored.get(outcome);
            each.accept(outcome, block * SEQUENCES + offset);
        }
    }
}
