package io.flaredb.kv.command;

import io.flaredb.bytes.Bytes;
import io.flaredb.bytes.ExpiryLimits;
import io.flaredb.bytes.KeyRange;
import io.flaredb.bytes.internal.Namespace;
import io.flaredb.storage.DataCorruptionException;
import io.flaredb.storage.RawEntry;
import io.flaredb.storage.cas.CasStep;
import io.flaredb.storage.cas.ExpiryChange;
import java.nio.BufferUnderflowException;
import java.nio.ByteBuffer;
import java.util.ArrayList;
import java.util.List;
import java.util.function.Function;

/**
 * Encodes and decodes a {@link Command} within a Raft log entry. All numbers are big-endian. A last
 * field without a size extends to the end of the enclosing buffer.
 *
 * <pre>
 * raw put             [u8 1][u16 key size][key][value]
 * raw delete          [u8 2][key]
 * raw put all         [u8 3][u32 count] count x [u16 key size][key][u32 value size][value]
 * compare-and-swap    [u8 4][expiry][u64 expected version][u16 key size][key][value]
 * compare-and-delete  [u8 5][u64 expected version][key]
 * CAS batch           [u8 8][u32 count] count x [u8 step][u64 expected version][u16 key size][key]
 *                       step 1: swap; 2: delete; 3: check; 4: put; 5: remove; 6: increment
 *                       a put, remove or increment has no expected version
 *                       an increment is followed by [i64 delta][expiry]
 *                       a swap or put is followed by [u32 value size][value][expiry]
 * raw delete range    [u8 13][u16 start size][start][u16 end size][end]
 * CAS delete range    [u8 14][u16 start size][start][u16 end size][end]
 * CAS put             [u8 15][expiry][u16 key size][key][value]
 * CAS increment       [u8 16][expiry][i64 delta][key]
 * CAS delete          [u8 60][key]
 * CAS expire          [u8 61][expiry][key]
 * reject ended lease  [u8 23][lease ID, 16 bytes]
 *
 * expiry              [u8 0] keep; [u8 1] clear; [u8 2][u64 TTL ms]; [u8 3][lease ID, 16 bytes];
 *                     [u8 4][u64 TTL ms] if the key is created
 * </pre>
 *
 * <p>The other codecs of this package share its tags; see {@link RaftCommandCodec}.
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
    private static final byte REJECT_ENDED_LEASE = 23;
    private static final byte EXTENSION = 27;
    private static final byte CAS_DELETE = 60;
    private static final byte CAS_EXPIRE = 61;

    private static final byte STEP_SWAP = 1;
    private static final byte STEP_DELETE = 2;
    private static final byte STEP_CHECK = 3;
    private static final byte STEP_PUT = 4;
    private static final byte STEP_REMOVE = 5;
    private static final byte STEP_INCREMENT = 6;

    private static final byte EXPIRY_KEEP = 0;
    private static final byte EXPIRY_CLEAR = 1;
    private static final byte EXPIRY_AFTER = 2;
    private static final byte EXPIRY_ATTACH = 3;
    private static final byte EXPIRY_AFTER_IF_CREATED = 4;

    private CommandCodec() {}

    static EntryWriter put(EntryWriter out, Command command) {
        return switch (command) {
            case Command.RawPut(Bytes key, Bytes value) -> out.u8(RAW_PUT).key(key).raw(value);
            case Command.RawDelete(Bytes key) -> out.u8(RAW_DELETE).raw(key);
            case Command.RawPutAll(var entries) ->
                    out.u8(RAW_PUT_ALL)
                            .list(entries, (to, entry) -> to.key(entry.key()).value(entry.value()));
            case Command.RawDeleteRange(KeyRange range) -> out.u8(RAW_DELETE_RANGE).range(range);
            case Command.CasPut(Bytes key, Bytes value, var expiry) ->
                    putExpiry(out.u8(CAS_PUT), expiry).key(key).raw(value);
            case Command.CasIncrement(Bytes key, long delta, var expiry) ->
                    putExpiry(out.u8(CAS_INCREMENT), expiry).u64(delta).raw(key);
            case Command.CompareAndSwap(Bytes key, long expected, Bytes value, var expiry) ->
                    putExpiry(out.u8(COMPARE_AND_SWAP), expiry).u64(expected).key(key).raw(value);
            case Command.CompareAndDelete(Bytes key, long expected) ->
                    out.u8(COMPARE_AND_DELETE).u64(expected).raw(key);
            case Command.CasDelete(Bytes key) -> out.u8(CAS_DELETE).raw(key);
            case Command.CasExpire(Bytes key, var expiry) ->
                    putExpiry(out.u8(CAS_EXPIRE), expiry).raw(key);
            case Command.CasBatch(var steps) ->
                    out.u8(CAS_BATCH).list(steps, CommandCodec::putStep);
            case Command.CasDeleteRange(KeyRange range) -> out.u8(CAS_DELETE_RANGE).range(range);
            case Command.RejectEndedLease(Bytes leaseId) -> out.u8(REJECT_ENDED_LEASE).raw(leaseId);
            case Command.Extension(var namespace, var kind, boolean needsStamp, Bytes payload) ->
                    out.u8(EXTENSION)
                            .u8(kind.ordinal())
                            .flag(needsStamp)
                            .key(namespace.prefix())
                            .raw(payload);
            case Command.LeaseCommand lease -> LeaseCommandCodec.put(out, lease);
            case Command.TransactionCommand step -> TransactionCommandCodec.put(out, step);
            case Command.Restore restore -> RestoreCommandCodec.put(out, restore);
        };
    }

    /** Decodes the command whose tag has already been read from {@code in}. */
    static Command get(byte tag, ByteBuffer in) {
        return switch (tag) {
            case RestoreCommandCodec.RESTORE -> RestoreCommandCodec.get(in);
            case EXTENSION -> getExtension(in);
            case RAW_PUT -> new Command.RawPut(getKey(in), getRest(in));
            case RAW_DELETE -> new Command.RawDelete(getRest(in));
            case RAW_PUT_ALL -> new Command.RawPutAll(getList(in, CommandCodec::getEntry));
            case RAW_DELETE_RANGE -> new Command.RawDeleteRange(getRange(in));
            case CAS_PUT -> {
                ExpiryChange expiry = getExpiry(in);
                yield new Command.CasPut(getKey(in), getRest(in), expiry);
            }
            case CAS_INCREMENT -> {
                ExpiryChange expiry = getExpiry(in);
                long delta = in.getLong();
                yield new Command.CasIncrement(getRest(in), delta, expiry);
            }
            case COMPARE_AND_SWAP -> {
                ExpiryChange expiry = getExpiry(in);
                long expected = in.getLong();
                yield new Command.CompareAndSwap(getKey(in), expected, getRest(in), expiry);
            }
            case LeaseCommandCodec.GRANT,
                    LeaseCommandCodec.RENEW,
                    LeaseCommandCodec.REVOKE,
                    LeaseCommandCodec.EXPIRE,
                    LeaseCommandCodec.GRANT_TRACKED,
                    LeaseCommandCodec.REVOKE_TRACKED,
                    LeaseCommandCodec.EXPIRE_TRACKED,
                    LeaseCommandCodec.ADD_RANGES,
                    LeaseCommandCodec.DELETE_ENDED ->
                    LeaseCommandCodec.get(tag, in);
            case TransactionCommandCodec.PREPARE,
                    TransactionCommandCodec.DECIDE,
                    TransactionCommandCodec.FINISH,
                    TransactionCommandCodec.DELETE_COMMIT_RECORDS ->
                    TransactionCommandCodec.get(tag, in);
            case REJECT_ENDED_LEASE -> new Command.RejectEndedLease(getLeaseId(in));
            case COMPARE_AND_DELETE -> {
                long expected = in.getLong();
                yield new Command.CompareAndDelete(getRest(in), expected);
            }
            case CAS_DELETE -> new Command.CasDelete(getRest(in));
            case CAS_EXPIRE -> {
                ExpiryChange expiry = getExpiry(in);
                yield new Command.CasExpire(getRest(in), expiry);
            }
            case CAS_BATCH -> new Command.CasBatch(getList(in, CommandCodec::getStep));
            case CAS_DELETE_RANGE -> new Command.CasDeleteRange(getRange(in));
            default -> throw unknownTag("a Raft log entry", tag);
        };
    }

    private static Command getExtension(ByteBuffer in) {
        var kind = getEnum(in, Command.Extension.Kind.values(), "an extension's command");
        boolean needsStamp = getFlag(in);
        return new Command.Extension(
                Namespace.withPrefix(getKey(in)), kind, needsStamp, getRest(in));
    }

    private static EntryWriter putExpiry(EntryWriter out, ExpiryChange expiry) {
        return switch (expiry) {
            case ExpiryChange.Keep() -> out.u8(EXPIRY_KEEP);
            case ExpiryChange.Clear() -> out.u8(EXPIRY_CLEAR);
            case ExpiryChange.After(long ttlMillis, boolean ifCreated) ->
                    out.u8(ifCreated ? EXPIRY_AFTER_IF_CREATED : EXPIRY_AFTER).u64(ttlMillis);
            case ExpiryChange.Attach(Bytes leaseId) -> out.u8(EXPIRY_ATTACH).raw(leaseId);
        };
    }

    private static ExpiryChange getExpiry(ByteBuffer in) {
        byte tag = in.get();
        return switch (tag) {
            case EXPIRY_KEEP -> ExpiryChange.KEEP;
            case EXPIRY_CLEAR -> ExpiryChange.CLEAR;
            case EXPIRY_AFTER -> new ExpiryChange.After(in.getLong());
            case EXPIRY_AFTER_IF_CREATED -> new ExpiryChange.After(in.getLong(), true);
            case EXPIRY_ATTACH -> new ExpiryChange.Attach(getLeaseId(in));
            default -> throw unknownTag("an expiry in the Raft log", tag);
        };
    }

    static Bytes getLeaseId(ByteBuffer in) {
        return getBytes(in, ExpiryLimits.LEASE_ID_BYTES);
    }

    static EntryWriter putStep(EntryWriter out, CasStep step) {
        return switch (step) {
            case CasStep.Swap(Bytes key, long expected, Bytes value, var expiry) ->
                    putExpiry(out.u8(STEP_SWAP).u64(expected).key(key).value(value), expiry);
            case CasStep.Put(Bytes key, Bytes value, var expiry) ->
                    putExpiry(out.u8(STEP_PUT).key(key).value(value), expiry);
            case CasStep.Increment(Bytes key, long delta, var expiry) ->
                    putExpiry(out.u8(STEP_INCREMENT).key(key).u64(delta), expiry);
            case CasStep.Delete(Bytes key, long expected) ->
                    out.u8(STEP_DELETE).u64(expected).key(key);
            case CasStep.Remove(Bytes key) -> out.u8(STEP_REMOVE).key(key);
            case CasStep.Check(Bytes key, long expected) ->
                    out.u8(STEP_CHECK).u64(expected).key(key);
        };
    }

    static Bytes getKey(ByteBuffer in) {
        return getBytes(in, Short.toUnsignedInt(in.getShort()));
    }

    static Bytes getRest(ByteBuffer in) {
        return getBytes(in, in.remaining());
    }

    static KeyRange getRange(ByteBuffer in) {
        return new KeyRange(getKey(in), getKey(in));
    }

    private static RawEntry getEntry(ByteBuffer in) {
        return new RawEntry(getKey(in), getValue(in));
    }

    static CasStep getStep(ByteBuffer in) {
        byte tag = in.get();
        long expected =
                tag == STEP_PUT || tag == STEP_REMOVE || tag == STEP_INCREMENT ? 0 : in.getLong();
        Bytes key = getKey(in);
        return switch (tag) {
            case STEP_SWAP -> new CasStep.Swap(key, expected, getValue(in), getExpiry(in));
            case STEP_PUT -> new CasStep.Put(key, getValue(in), getExpiry(in));
            case STEP_DELETE -> new CasStep.Delete(key, expected);
            case STEP_REMOVE -> new CasStep.Remove(key);
            case STEP_INCREMENT -> new CasStep.Increment(key, in.getLong(), getExpiry(in));
            case STEP_CHECK -> new CasStep.Check(key, expected);
            default -> throw unknownTag("a CAS batch step in the Raft log", tag);
        };
    }

    static Bytes getValue(ByteBuffer in) {
        return getBytes(in, in.getInt());
    }

    static boolean getFlag(ByteBuffer in) {
        byte flag = in.get();
        if (flag != 0 && flag != 1) {
            throw new IllegalArgumentException("a flag is " + flag);
        }
        return flag == 1;
    }

    static <E> E getEnum(ByteBuffer in, E[] values, String subject) {
        byte ordinal = in.get();
        if (ordinal < 0 || ordinal >= values.length) {
            throw unknownTag(subject + " in the Raft log", ordinal);
        }
        return values[ordinal];
    }

    /** Reads a count and that many elements, each of which has at least one byte. */
    static <T> List<T> getList(ByteBuffer in, Function<ByteBuffer, T> element) {
        return getList(in, in.remaining(), element);
    }

    static <T> List<T> getList(ByteBuffer in, int maxCount, Function<ByteBuffer, T> element) {
        int count = in.getInt();
        if (count < 0 || count > maxCount) {
            throw new BufferUnderflowException();
        }
        List<T> elements = new ArrayList<>();
        for (int i = 0; i < count; i++) {
            elements.add(element.apply(in));
        }
        return elements;
    }

    /** Reads elements up to the end of the buffer. */
    static <T> List<T> getAll(ByteBuffer in, Function<ByteBuffer, T> element) {
        List<T> elements = new ArrayList<>();
        while (in.hasRemaining()) {
            elements.add(element.apply(in));
        }
        return elements;
    }

    private static Bytes getBytes(ByteBuffer in, int size) {
        if (size < 0 || size > in.remaining()) {
            throw new BufferUnderflowException();
        }
        byte[] bytes = new byte[size];
        in.get(bytes);
        return Bytes.wrap(bytes);
    }

    static DataCorruptionException unknownTag(String subject, byte tag) {
        return new DataCorruptionException(
                subject
                        + " has the unknown tag "
                        + Byte.toUnsignedInt(tag)
                        + "; it is corrupt or was written by a newer version of FlareDB");
    }
}
