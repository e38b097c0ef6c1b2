package io.flaredb.kv.session;

import io.flaredb.storage.DataCorruptionException;
import java.nio.ByteBuffer;
import java.util.function.ObjLongConsumer;
import org.jspecify.annotations.Nullable;

/**
 * What a session remembers of {@value #SEQUENCES} consecutive sequences. It is stored as one
 * record: a put into RocksDB's memory costs about the same however little is in it, and the writes
 * of a batch are mostly neighbours.
 *
 * <pre>
 * [block u64] n x ([sequence - block x 16, u8][length u32][outcome, see OutcomeCodec])
 * </pre>
 *
 * <p>A block is the sequence divided by {@value #SEQUENCES}. It is written as a whole, from what is
 * in memory at the end of a batch. So it holds less than one written before only by what does not
 * count any more.
 */
final class ResultBlock {
    static final int SEQUENCES = 16;

    /**
     * Places for the blocks of a session. One more than fill the window, which begins in the midst
     * of a block: so two blocks that both hold outcomes in the window never have the same place.
     */
    static final int PLACES = SessionTable.WINDOW / SEQUENCES + 1;

    private static final int HEADER_BYTES = 1 + Integer.BYTES; // of a stored outcome

    /** About what an outcome takes in memory besides itself. */
    private static final int OVERHEAD_BYTES = 80;

    private final long number;
    private final byte[] @Nullable [] outcomes = new byte[SEQUENCES][]; // null: not remembered
    private int forgotten; // so many from the first on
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

    static int place(long block) {
        return (int) (block % PLACES);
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

    /** About how much memory the outcomes take. */
    long bytes() {
        return outcomeBytes + (long) size * OVERHEAD_BYTES;
    }

    /** The lowest sequence that is remembered, if any is. */
    long eldest() {
        int offset = 0;
        while (outcomes[offset] == null && offset < SEQUENCES - 1) {
            offset++;
        }
        return number * SEQUENCES + offset;
    }

    byte @Nullable [] outcome(long sequence) {
        return outcomes[offset(sequence)];
    }

    void remember(long sequence, byte[] outcome) {
        set(offset(sequence), outcome);
    }

    /** For good: nothing below may be remembered afterwards. */
    void forgetBelow(long sequence) {
        long end = Math.min(SEQUENCES, sequence - number * SEQUENCES);
        for (; forgotten < end; forgotten++) {
            set(forgotten, null);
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

    /** In ascending order. */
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
     * @param place that the block was found at
     * @throws DataCorruptionException if the bytes are no block of this place
     * @throws java.nio.BufferUnderflowException if they are cut short
     */
    static void decode(int place, ByteBuffer stored, ObjLongConsumer<byte[]> each) {
        long block = stored.getLong();
        if (place(block) != place) {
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
