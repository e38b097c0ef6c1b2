package io.flaredb.kv.command;

import static io.flaredb.kv.command.CommandCodec.getAll;
import static io.flaredb.kv.command.CommandCodec.getLeaseId;
import static io.flaredb.kv.command.CommandCodec.getRest;

import io.flaredb.bytes.Bytes;
import io.flaredb.storage.DataCorruptionException;
import java.nio.BufferUnderflowException;
import java.nio.ByteBuffer;
import java.util.List;
import java.util.stream.Stream;

/**
 * Encodes and decodes the results in deduplication records. All numbers are big-endian.
 *
 * <pre>
 * 1 written         [u8 1]
 * 2 swapped         [u8 2][version u64]
 * 3 conflict        [u8 3][version u64]        without the value
 * 4 batch swapped   [u8 4] n x [version u64]
 * 5 batch conflict  [u8 5] n x [version u64]
 * 6 fenced          [u8 6]                     the write was resolved before it was applied
 * 7 incremented     [u8 7][version u64][value i64]
 * 8 not an integer  [u8 8]
 * 9 overflow        [u8 9][current value i64]
 * 10 lease ended    [u8 10][lease ID, 16 bytes]
 * 11 lease granted  [u8 11][lease ID, 16 bytes]
 * 12 too many       [u8 12][u64 1 if the limit is the owner's, else 0][limit u64]
 * 13 leases renewed [u8 13] n x [TTL ms u64]
 * 14 lease denied   [u8 14][lease ID, 16 bytes]
 * 15 parts written  [u8 15][u8 1 if fenced] n x ([length u16][start key][length u16][end key])
 * 16 prepared       [u8 16][u64 1 if matched] n x [current version u64] n x [next version u64]
 * 17 committed      [u8 17][timestamp u64]
 * 18 aborted        [u8 18]
 * 19 opaque         [u8 19][retained bytes]
 * 20 bad increment  [u8 20][key]
 * 21 fingerprinted  [u8 21][fingerprint u64][any result above, except fenced]
 * </pre>
 */
public final class ResultCodec {
    private static final byte WRITTEN = 1;
    private static final byte SWAPPED = 2;
    private static final byte CONFLICT = 3;
    private static final byte BATCH_SWAPPED = 4;
    private static final byte BATCH_CONFLICT = 5;
    private static final byte FENCED = 6;
    private static final byte INCREMENTED = 7;
    private static final byte NOT_AN_INTEGER = 8;
    private static final byte OVERFLOW = 9;
    private static final byte LEASE_ENDED = 10;
    private static final byte LEASE_GRANTED = 11;
    private static final byte TOO_MANY_LEASES = 12;
    private static final byte LEASES_RENEWED = 13;
    private static final byte LEASE_DENIED = 14;
    private static final byte PART_WRITTEN = 15;
    private static final byte PREPARED = 16;
    private static final byte COMMITTED = 17;
    private static final byte ABORTED = 18;
    private static final byte OPAQUE = 19;
    private static final byte INCREMENT_FAILED = 20;
    private static final byte FINGERPRINTED = 21;

    private static final int FINGERPRINT_HEADER_BYTES = 1 + Long.BYTES;

    // Shared by all records, so that a plain write allocates no array. Must not be modified.
    private static final byte[] ENCODED_WRITTEN = {WRITTEN};
    private static final byte[] ENCODED_FENCED = {FENCED};

    private ResultCodec() {}

    public static byte[] fenced() {
        return ENCODED_FENCED;
    }

    public static boolean isFenced(byte[] stored) {
        return stored[0] == FENCED;
    }

    /**
     * Encodes a result with the {@linkplain ClientRequestId#fingerprint fingerprint} of its write.
     */
    public static byte[] encode(CommandResult outcome, long fingerprint) {
        byte[] result = encode(outcome);
        return fingerprint == ClientRequestId.NO_FINGERPRINT
                ? result
                : ByteBuffer.allocate(FINGERPRINT_HEADER_BYTES + result.length)
                        .put(FINGERPRINTED)
                        .putLong(fingerprint)
                        .put(result)
                        .array();
    }

    /** Returns the fingerprint of a record, or {@link ClientRequestId#NO_FINGERPRINT}. */
    public static long fingerprintOf(byte[] stored) {
        return stored.length > FINGERPRINT_HEADER_BYTES && stored[0] == FINGERPRINTED
                ? ByteBuffer.wrap(stored).getLong(1)
                : ClientRequestId.NO_FINGERPRINT;
    }

    public static byte[] encode(CommandResult outcome) {
        return switch (outcome) {
            case CommandResult.Written written ->
                    written.isWhole() ? ENCODED_WRITTEN : ofParts(written);
            case CommandResult.Swapped(long version) -> of(SWAPPED, List.of(version));
            case CommandResult.Conflict conflict ->
                    of(CONFLICT, List.of(conflict.currentVersion()));
            case CommandResult.BatchSwapped(List<Long> versions) -> of(BATCH_SWAPPED, versions);
            case CommandResult.BatchConflict(List<Long> versions) -> of(BATCH_CONFLICT, versions);
            case CommandResult.Incremented(long version, long value) ->
                    of(INCREMENTED, List.of(version, value));
            case CommandResult.NotAnInteger() -> of(NOT_AN_INTEGER, List.of());
            case CommandResult.Overflow(long currentValue) -> of(OVERFLOW, List.of(currentValue));
            case CommandResult.LeaseEnded(Bytes leaseId) -> of(LEASE_ENDED, leaseId);
            case CommandResult.LeaseGranted(Bytes leaseId) -> of(LEASE_GRANTED, leaseId);
            case CommandResult.TooManyLeases(boolean ofOwner, int limit) ->
                    of(TOO_MANY_LEASES, List.of(ofOwner ? 1L : 0L, (long) limit));
            case CommandResult.LeasesRenewed(List<Long> ttlsMillis) ->
                    of(LEASES_RENEWED, ttlsMillis);
            case CommandResult.LeaseDenied(Bytes leaseId) -> of(LEASE_DENIED, leaseId);
            case CommandResult.Prepared(boolean matched, var current, var next) ->
                    of(
                            PREPARED,
                            Stream.of(List.of(matched ? 1L : 0L), current, next)
                                    .flatMap(List::stream)
                                    .toList());
            case CommandResult.Committed(long timestamp) -> of(COMMITTED, List.of(timestamp));
            case CommandResult.Aborted() -> of(ABORTED, List.of());
            case CommandResult.IncrementFailed(Bytes key) -> of(INCREMENT_FAILED, key);
            case CommandResult.Opaque opaque -> of(OPAQUE, opaque.retained());
        };
    }

    private static byte[] ofParts(CommandResult.Written written) {
        return EntryWriter.encode(
                written,
                (out, each) ->
                        out.u8(PART_WRITTEN)
                                .flag(each.fenced())
                                .each(each.parts(), EntryWriter::range));
    }

    private static byte[] of(byte kind, Bytes bytes) {
        return ByteBuffer.allocate(1 + bytes.size()).put(kind).put(bytes.unsafeArray()).array();
    }

    private static byte[] of(byte kind, List<Long> numbers) {
        ByteBuffer out = ByteBuffer.allocate(1 + numbers.size() * Long.BYTES).put(kind);
        numbers.forEach(out::putLong);
        return out.array();
    }

    /**
     * Decodes a result.
     *
     * @throws DataCorruptionException if the bytes are not a valid result
     */
    public static CommandResult decode(byte[] stored) {
        ByteBuffer in = ByteBuffer.wrap(stored);
        if (fingerprintOf(stored) != ClientRequestId.NO_FINGERPRINT) {
            in.position(FINGERPRINT_HEADER_BYTES);
        }
        try {
            CommandResult result = get(in);
            if (in.hasRemaining()) {
                throw corrupt();
            }
            return result;
        } catch (BufferUnderflowException e) {
            throw corrupt();
        }
    }

    private static CommandResult get(ByteBuffer in) {
        return switch (in.get()) {
            case WRITTEN -> new CommandResult.Written();
            case SWAPPED -> new CommandResult.Swapped(in.getLong());
            case CONFLICT -> new CommandResult.Conflict(in.getLong(), null);
            case BATCH_SWAPPED -> new CommandResult.BatchSwapped(getAll(in, ByteBuffer::getLong));
            case BATCH_CONFLICT -> new CommandResult.BatchConflict(getAll(in, ByteBuffer::getLong));
            case INCREMENTED -> new CommandResult.Incremented(in.getLong(), in.getLong());
            case NOT_AN_INTEGER -> new CommandResult.NotAnInteger();
            case OVERFLOW -> new CommandResult.Overflow(in.getLong());
            case LEASE_ENDED -> new CommandResult.LeaseEnded(getLeaseId(in));
            case LEASE_GRANTED -> new CommandResult.LeaseGranted(getLeaseId(in));
            case TOO_MANY_LEASES ->
                    new CommandResult.TooManyLeases(in.getLong() != 0, (int) in.getLong());
            case LEASES_RENEWED -> new CommandResult.LeasesRenewed(getAll(in, ByteBuffer::getLong));
            case LEASE_DENIED -> new CommandResult.LeaseDenied(getLeaseId(in));
            case PART_WRITTEN -> {
                boolean fenced = in.get() != 0;
                yield new CommandResult.Written(
                        getAll(requireMore(in), CommandCodec::getRange), fenced);
            }
            case PREPARED -> {
                boolean matched = in.getLong() != 0;
                List<Long> versions = getAll(in, ByteBuffer::getLong);
                if (versions.size() % 2 != 0) {
                    throw corrupt();
                }
                int middle = versions.size() / 2;
                yield new CommandResult.Prepared(
                        matched,
                        versions.subList(0, middle),
                        versions.subList(middle, versions.size()));
            }
            case COMMITTED -> new CommandResult.Committed(in.getLong());
            case ABORTED -> new CommandResult.Aborted();
            case OPAQUE -> new CommandResult.Opaque(getRest(in), Bytes.EMPTY);
            case INCREMENT_FAILED -> new CommandResult.IncrementFailed(getRest(requireMore(in)));
            default -> throw corrupt();
        };
    }

    private static ByteBuffer requireMore(ByteBuffer in) {
        if (!in.hasRemaining()) {
            throw corrupt();
        }
        return in;
    }

    public static DataCorruptionException corrupt() {
        return new DataCorruptionException("a deduplication record is truncated or corrupt");
    }
}
