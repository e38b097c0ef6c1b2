package io.flaredb.kv.command;

import io.flaredb.bytes.Bytes;
import io.flaredb.bytes.KeyRange;
import io.flaredb.bytes.SizeLimits;
import io.flaredb.storage.DataCorruptionException;
import io.flaredb.storage.RawEntry;
import io.flaredb.storage.cas.CasStep;
import java.nio.BufferUnderflowException;
import java.nio.ByteBuffer;
import java.util.ArrayList;
import java.util.List;

/**
 * Encodes and decodes a {@link Command} within a Raft log entry. All numbers are big-endian. A last
 * field without a size extends to the end of the enclosing buffer.
 *
 * <pre>
 * raw put             [u8 1][u16 key size][key][value]
 * raw delete          [u8 2][key]
 * raw put all         [u8 3][u32 count] count x [u16 key size][key][u32 value size][value]
 * compare-and-swap    [u8 4][u64 expected version][u16 key size][key][value]
 * compare-and-delete  [u8 5][u64 expected version][key]
 * CAS batch           [u8 8][u32 count] count x [u8 step][u64 expected version][u16 key size][key]
 *                       step 1: swap, followed by [u32 value size][value]; 2: delete; 3: check
 * raw delete range    [u8 13][u16 start size][start][u16 end size][end]
 * CAS delete range    [u8 14][u16 start size][start][u16 end size][end]
 * CAS put             [u8 15][u16 key size][key][value]
 * CAS increment       [u8 16][i64 delta][key]
 * </pre>
 *
 * <p>{@link RaftCommandCodec} uses tags 6, 7, 9 to 12 and 17 to 19.
 */
final class CommandCodec {
    private static final byte RAW_PUT = 1;
    private static final byte RAW_DELETE = 2;
    private static final byte RAW_PUT_ALL = 3;
    private static final byte COMPARE_AND_SWAP = 4;
    private static final byte COMPARE_AND_DELETE = 5;
    private static final byte CAS_BATCH = 8;
    private static final byte RAW_DELETE_RANGE = 13;
    private static final byte CAS_DELETE_RANGE = 14;
    private static final byte CAS_PUT = 15;
    private static final byte CAS_INCREMENT = 16;

    private static final byte STEP_SWAP = 1;
    private static final byte STEP_DELETE = 2;
    private static final byte STEP_CHECK = 3;

    private static final int MAX_ENCODED_KEY_BYTES = 0xFFFF;

    private CommandCodec() {}

    static int sizeOf(Command command) {
        return 1
                + switch (command) {
                    case Command.RawPut(Bytes key, Bytes value) -> keySize(key) + value.size();
                    case Command.RawDelete(Bytes key) -> key.size();
                    case Command.RawPutAll(var entries) -> {
                        int size = Integer.BYTES;
                        for (RawEntry entry : entries) {
                            size += keySize(entry.key()) + Integer.BYTES + entry.value().size();
                        }
                        yield size;
                    }
                    case Command.RawDeleteRange(KeyRange range) -> rangeSize(range);
                    case Command.CasPut(Bytes key, Bytes value) -> keySize(key) + value.size();
                    case Command.CasIncrement(Bytes key, long _) -> Long.BYTES + key.size();
                    case Command.CompareAndSwap(Bytes key, long _, Bytes value) ->
                            Long.BYTES + keySize(key) + value.size();
                    case Command.CompareAndDelete(Bytes key, long _) -> Long.BYTES + key.size();
                    case Command.CasBatch(var steps) -> {
                        int size = Integer.BYTES;
                        for (CasStep step : steps) {
                            size += 1 + Long.BYTES + keySize(step.key());
                            if (step instanceof CasStep.Swap swap) {
                                size += Integer.BYTES + swap.value().size();
                            }
                        }
                        yield size;
                    }
                    case Command.CasDeleteRange(KeyRange range) -> rangeSize(range);
                };
    }

    static ByteBuffer put(ByteBuffer out, Command command) {
        return switch (command) {
            case Command.RawPut(Bytes key, Bytes value) ->
                    putKey(out.put(RAW_PUT), key).put(value.unsafeArray());
            case Command.RawDelete(Bytes key) -> out.put(RAW_DELETE).put(key.unsafeArray());
            case Command.RawPutAll(var entries) -> {
                out.put(RAW_PUT_ALL).putInt(entries.size());
                entries.forEach(entry -> putValue(putKey(out, entry.key()), entry.value()));
                yield out;
            }
            case Command.RawDeleteRange(KeyRange range) ->
                    putRange(out.put(RAW_DELETE_RANGE), range);
            case Command.CasPut(Bytes key, Bytes value) ->
                    putKey(out.put(CAS_PUT), key).put(value.unsafeArray());
            case Command.CasIncrement(Bytes key, long delta) ->
                    out.put(CAS_INCREMENT).putLong(delta).put(key.unsafeArray());
            case Command.CompareAndSwap(Bytes key, long expected, Bytes value) ->
                    putKey(out.put(COMPARE_AND_SWAP).putLong(expected), key)
                            .put(value.unsafeArray());
            case Command.CompareAndDelete(Bytes key, long expected) ->
                    out.put(COMPARE_AND_DELETE).putLong(expected).put(key.unsafeArray());
            case Command.CasBatch(var steps) -> {
                out.put(CAS_BATCH).putInt(steps.size());
                steps.forEach(step -> putStep(out, step));
                yield out;
            }
            case Command.CasDeleteRange(KeyRange range) ->
                    putRange(out.put(CAS_DELETE_RANGE), range);
        };
    }

    /** Decodes the command whose tag has already been read from {@code in}. */
    static Command get(byte tag, ByteBuffer in) {
        return switch (tag) {
            case RAW_PUT -> new Command.RawPut(getKey(in), getRest(in));
            case RAW_DELETE -> new Command.RawDelete(getRest(in));
            case RAW_PUT_ALL -> new Command.RawPutAll(getEntries(in));
            case RAW_DELETE_RANGE -> new Command.RawDeleteRange(getRange(in));
            case CAS_PUT -> new Command.CasPut(getKey(in), getRest(in));
            case CAS_INCREMENT -> {
                long delta = in.getLong();
                yield new Command.CasIncrement(getRest(in), delta);
            }
            case COMPARE_AND_SWAP -> {
                long expected = in.getLong();
                yield new Command.CompareAndSwap(getKey(in), expected, getRest(in));
            }
            case COMPARE_AND_DELETE -> {
                long expected = in.getLong();
                yield new Command.CompareAndDelete(getRest(in), expected);
            }
            case CAS_BATCH -> new Command.CasBatch(getSteps(in));
            case CAS_DELETE_RANGE -> new Command.CasDeleteRange(getRange(in));
            default -> throw unknownTag("a Raft log entry", tag);
        };
    }

    static int keySize(Bytes key) {
        return Short.BYTES + key.size();
    }

    private static int rangeSize(KeyRange range) {
        return keySize(range.startInclusive()) + keySize(range.endExclusive());
    }

    /** A truncated size would make the followers apply a different key than the leader. */
    static ByteBuffer putKey(ByteBuffer out, Bytes key) {
        if (key.size() > MAX_ENCODED_KEY_BYTES) {
            throw new IllegalArgumentException(
                    "key is " + key.size() + " bytes; the maximum is " + SizeLimits.MAX_KEY_BYTES);
        }
        return out.putShort((short) key.size()).put(key.unsafeArray());
    }

    private static void putValue(ByteBuffer out, Bytes value) {
        out.putInt(value.size()).put(value.unsafeArray());
    }

    private static ByteBuffer putRange(ByteBuffer out, KeyRange range) {
        return putKey(putKey(out, range.startInclusive()), range.endExclusive());
    }

    private static void putStep(ByteBuffer out, CasStep step) {
        byte tag =
                switch (step) {
                    case CasStep.Swap _ -> STEP_SWAP;
                    case CasStep.Delete _ -> STEP_DELETE;
                    case CasStep.Check _ -> STEP_CHECK;
                };
        putKey(out.put(tag).putLong(step.expectedVersion()), step.key());
        if (step instanceof CasStep.Swap swap) {
            putValue(out, swap.value());
        }
    }

    static Bytes getKey(ByteBuffer in) {
        return getBytes(in, Short.toUnsignedInt(in.getShort()));
    }

    static Bytes getRest(ByteBuffer in) {
        return getBytes(in, in.remaining());
    }

    private static KeyRange getRange(ByteBuffer in) {
        return new KeyRange(getKey(in), getKey(in));
    }

    private static List<RawEntry> getEntries(ByteBuffer in) {
        int count = getCount(in);
        List<RawEntry> entries = new ArrayList<>();
        for (int i = 0; i < count; i++) {
            entries.add(new RawEntry(getKey(in), getBytes(in, in.getInt())));
        }
        return entries;
    }

    private static List<CasStep> getSteps(ByteBuffer in) {
        int count = getCount(in);
        List<CasStep> steps = new ArrayList<>();
        for (int i = 0; i < count; i++) {
            byte tag = in.get();
            long expected = in.getLong();
            Bytes key = getKey(in);
            steps.add(
                    switch (tag) {
                        case STEP_SWAP ->
                                new CasStep.Swap(key, expected, getBytes(in, in.getInt()));
                        case STEP_DELETE -> new CasStep.Delete(key, expected);
                        case STEP_CHECK -> new CasStep.Check(key, expected);
                        default -> throw unknownTag("a CAS batch step in the Raft log", tag);
                    });
        }
        return steps;
    }

    private static int getCount(ByteBuffer in) {
        int count = in.getInt();
        if (count < 0) {
            throw new BufferUnderflowException();
        }
        return count;
    }

    private static Bytes getBytes(ByteBuffer in, int size) {
        if (size < 0 || size > in.remaining()) {
            throw new BufferUnderflowException();
        }
        byte[] bytes = new byte[size];
        in.get(bytes);
        return Bytes.wrap(bytes);
    }

    private static DataCorruptionException unknownTag(String subject, byte tag) {
        return new DataCorruptionException(
                subject
                        + " has the unknown tag "
                        + Byte.toUnsignedInt(tag)
                        + "; it is corrupt or was written by a newer version of FlareDB",
                null);
    }
}
