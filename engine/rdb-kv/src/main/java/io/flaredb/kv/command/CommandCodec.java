package io.flaredb.kv.command;

import io.flaredb.bytes.Bytes;
import io.flaredb.bytes.ExpiryLimits;
import io.flaredb.bytes.KeyRange;
import io.flaredb.bytes.SizeLimits;
import io.flaredb.bytes.internal.Namespace;
import io.flaredb.storage.DataCorruptionException;
import io.flaredb.storage.RawEntry;
import io.flaredb.storage.cas.CasStep;
import io.flaredb.storage.cas.ExpiryChange;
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
 * <p>{@link LeaseCommandCodec}, {@link TransactionCommandCodec} and {@link RaftCommandCodec} use
 * the other tags.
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

    private static final int MAX_ENCODED_KEY_BYTES = 0xFFFF;

    private CommandCodec() {}

    static int sizeOf(Command command) {
        return 1
                + (command instanceof Command.CasWrite write ? expirySize(write.expiry()) : 0)
                + switch (command) {
                    case Command.RejectEndedLease(Bytes leaseId) -> leaseId.size();
                    case Command.Extension(var namespace, var unused, var unused2, Bytes payload) ->
                            2 + keySize(namespace.prefix()) + payload.size();
                    case Command.LeaseCommand lease -> LeaseCommandCodec.sizeOf(lease);
                    case Command.TransactionCommand step -> TransactionCommandCodec.sizeOf(step);
                    case Command.RawPut(Bytes key, Bytes value) -> keySize(key) + value.size();
                    case Command.RawDelete(Bytes key) -> key.size();
                    case Command.Restore restore -> RestoreCommandCodec.sizeOf(restore);
                    case Command.RawPutAll(var entries) -> {
                        int size = Integer.BYTES;
                        for (RawEntry entry : entries) {
                            size += keySize(entry.key()) + Integer.BYTES + entry.value().size();
                        }
                        yield size;
                    }
                    case Command.RawDeleteRange(KeyRange range) -> rangeSize(range);
                    case Command.CasPut(Bytes key, Bytes value, var unused) ->
                            keySize(key) + value.size();
                    case Command.CasIncrement(Bytes key, var unused, var unused2) ->
                            Long.BYTES + key.size();
                    case Command.CompareAndSwap(Bytes key, var unused, Bytes value, var unused2) ->
                            Long.BYTES + keySize(key) + value.size();
                    case Command.CompareAndDelete(Bytes key, long unused) ->
                            Long.BYTES + key.size();
                    case Command.CasDelete(Bytes key) -> key.size();
                    case Command.CasExpire(Bytes key, var unused) -> key.size();
                    case Command.CasBatch(var steps) -> stepsSize(steps);
                    case Command.CasDeleteRange(KeyRange range) -> rangeSize(range);
                };
    }

    static ByteBuffer put(ByteBuffer out, Command command) {
        return switch (command) {
            case Command.LeaseCommand lease -> LeaseCommandCodec.put(out, lease);
            case Command.TransactionCommand step -> TransactionCommandCodec.put(out, step);
            case Command.RejectEndedLease(Bytes leaseId) ->
                    out.put(REJECT_ENDED_LEASE).put(leaseId.unsafeArray());
            case Command.RawPut(Bytes key, Bytes value) ->
                    putKey(out.put(RAW_PUT), key).put(value.unsafeArray());
            case Command.Restore restore -> RestoreCommandCodec.put(out, restore);
            case Command.Extension(var namespace, var kind, boolean needsStamp, Bytes payload) -> {
                out.put(EXTENSION).put((byte) kind.ordinal()).put((byte) (needsStamp ? 1 : 0));
                yield putKey(out, namespace.prefix()).put(payload.unsafeArray());
            }
            case Command.RawDelete(Bytes key) -> out.put(RAW_DELETE).put(key.unsafeArray());
            case Command.RawPutAll(var entries) -> {
                out.put(RAW_PUT_ALL).putInt(entries.size());
                entries.forEach(entry -> putValue(putKey(out, entry.key()), entry.value()));
                yield out;
            }
            case Command.RawDeleteRange(KeyRange range) ->
                    putRange(out.put(RAW_DELETE_RANGE), range);
            case Command.CasPut(Bytes key, Bytes value, var expiry) ->
                    putKey(putExpiry(out.put(CAS_PUT), expiry), key).put(value.unsafeArray());
            case Command.CasIncrement(Bytes key, long delta, var expiry) ->
                    putExpiry(out.put(CAS_INCREMENT), expiry).putLong(delta).put(key.unsafeArray());
            case Command.CompareAndSwap(Bytes key, long expected, Bytes value, var expiry) ->
                    putKey(putExpiry(out.put(COMPARE_AND_SWAP), expiry).putLong(expected), key)
                            .put(value.unsafeArray());
            case Command.CompareAndDelete(Bytes key, long expected) ->
                    out.put(COMPARE_AND_DELETE).putLong(expected).put(key.unsafeArray());
            case Command.CasDelete(Bytes key) -> out.put(CAS_DELETE).put(key.unsafeArray());
            case Command.CasExpire(Bytes key, var expiry) ->
                    putExpiry(out.put(CAS_EXPIRE), expiry).put(key.unsafeArray());
            case Command.CasBatch(var steps) -> putSteps(out.put(CAS_BATCH), steps);
            case Command.CasDeleteRange(KeyRange range) ->
                    putRange(out.put(CAS_DELETE_RANGE), range);
        };
    }

    /** Decodes the command whose tag has already been read from {@code in}. */
    static Command get(byte tag, ByteBuffer in) {
        return switch (tag) {
            case RestoreCommandCodec.RESTORE -> RestoreCommandCodec.get(in);
            case EXTENSION -> getExtension(in);
            case RAW_PUT -> new Command.RawPut(getKey(in), getRest(in));
            case RAW_DELETE -> new Command.RawDelete(getRest(in));
            case RAW_PUT_ALL -> new Command.RawPutAll(getEntries(in));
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
                    LeaseCommandCodec.EXPIRE ->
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
            case CAS_BATCH -> new Command.CasBatch(getSteps(in));
            case CAS_DELETE_RANGE -> new Command.CasDeleteRange(getRange(in));
            default -> throw unknownTag("a Raft log entry", tag);
        };
    }

    private static Command getExtension(ByteBuffer in) {
        Command.Extension.Kind[] kinds = Command.Extension.Kind.values();
        byte kind = in.get();
        byte needsStamp = in.get();
        if (kind < 0 || kind >= kinds.length || (needsStamp & ~1) != 0) {
            throw unknownTag("an extension's command in the Raft log", kind);
        }
        return new Command.Extension(
                Namespace.withPrefix(getKey(in)), kinds[kind], needsStamp == 1, getRest(in));
    }

    private static int expirySize(ExpiryChange expiry) {
        return switch (expiry) {
            case ExpiryChange.Keep() -> 1;
            case ExpiryChange.Clear() -> 1;
            case ExpiryChange.After unused -> 1 + Long.BYTES;
            case ExpiryChange.Attach(Bytes leaseId) -> 1 + leaseId.size();
        };
    }

    private static ByteBuffer putExpiry(ByteBuffer out, ExpiryChange expiry) {
        return switch (expiry) {
            case ExpiryChange.Keep() -> out.put(EXPIRY_KEEP);
            case ExpiryChange.Clear() -> out.put(EXPIRY_CLEAR);
            case ExpiryChange.After(long ttlMillis, boolean ifCreated) ->
                    out.put(ifCreated ? EXPIRY_AFTER_IF_CREATED : EXPIRY_AFTER).putLong(ttlMillis);
            case ExpiryChange.Attach(Bytes leaseId) ->
                    out.put(EXPIRY_ATTACH).put(leaseId.unsafeArray());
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

    static int keySize(Bytes key) {
        return Short.BYTES + key.size();
    }

    static int rangeSize(KeyRange range) {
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

    static void putValue(ByteBuffer out, Bytes value) {
        out.putInt(value.size()).put(value.unsafeArray());
    }

    static ByteBuffer putRange(ByteBuffer out, KeyRange range) {
        return putKey(putKey(out, range.startInclusive()), range.endExclusive());
    }

    private static byte stepTag(CasStep step) {
        return switch (step) {
            case CasStep.Swap unused -> STEP_SWAP;
            case CasStep.Put unused -> STEP_PUT;
            case CasStep.Remove unused -> STEP_REMOVE;
            case CasStep.Increment unused -> STEP_INCREMENT;
            case CasStep.Delete unused -> STEP_DELETE;
            case CasStep.Check unused -> STEP_CHECK;
        };
    }

    static int stepsSize(List<CasStep> steps) {
        int size = Integer.BYTES;
        for (CasStep step : steps) {
            size += stepSize(step);
        }
        return size;
    }

    static ByteBuffer putSteps(ByteBuffer out, List<CasStep> steps) {
        out.putInt(steps.size());
        steps.forEach(step -> putStep(out, step));
        return out;
    }

    private static int stepSize(CasStep step) {
        int size = 1 + keySize(step.key()) + (step instanceof CasStep.Conditional ? Long.BYTES : 0);
        if (step instanceof CasStep.Write write) {
            size += Integer.BYTES + write.value().size() + expirySize(write.expiry());
        } else if (step instanceof CasStep.Increment) {
            size += Long.BYTES + expirySize(step.expiry());
        }
        return size;
    }

    private static void putStep(ByteBuffer out, CasStep step) {
        out.put(stepTag(step));
        if (step instanceof CasStep.Conditional conditional) {
            out.putLong(conditional.expectedVersion());
        }
        putKey(out, step.key());
        if (step instanceof CasStep.Write write) {
            putValue(out, write.value());
            putExpiry(out, write.expiry());
        } else if (step instanceof CasStep.Increment add) {
            putExpiry(out.putLong(add.delta()), add.expiry());
        }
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

    private static List<RawEntry> getEntries(ByteBuffer in) {
        int count = getCount(in);
        List<RawEntry> entries = new ArrayList<>();
        for (int i = 0; i < count; i++) {
            entries.add(new RawEntry(getKey(in), getBytes(in, in.getInt())));
        }
        return entries;
    }

    static List<CasStep> getSteps(ByteBuffer in) {
        int count = getCount(in);
        List<CasStep> steps = new ArrayList<>();
        for (int i = 0; i < count; i++) {
            byte tag = in.get();
            long expected =
                    tag == STEP_PUT || tag == STEP_REMOVE || tag == STEP_INCREMENT
                            ? 0
                            : in.getLong();
            Bytes key = getKey(in);
            steps.add(
                    switch (tag) {
                        case STEP_SWAP ->
                                new CasStep.Swap(
                                        key, expected, getBytes(in, in.getInt()), getExpiry(in));
                        case STEP_PUT ->
                                new CasStep.Put(key, getBytes(in, in.getInt()), getExpiry(in));
                        case STEP_DELETE -> new CasStep.Delete(key, expected);
                        case STEP_REMOVE -> new CasStep.Remove(key);
                        case STEP_INCREMENT ->
                                new CasStep.Increment(key, in.getLong(), getExpiry(in));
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

    static Bytes getBytes(ByteBuffer in, int size) {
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
                        + "; it is corrupt or was written by a newer version of FlareDB",
                null);
    }
}
