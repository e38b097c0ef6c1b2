package io.flaredb.kv.command;

import io.flaredb.bytes.Bytes;
import io.flaredb.storage.DataCorruptionException;
import io.flaredb.storage.RegionId;
import io.flaredb.storage.meta.DeadlineOffsets;
import io.flaredb.storage.meta.RegionBounds;
import java.nio.BufferUnderflowException;
import java.nio.ByteBuffer;
import java.util.ArrayList;
import java.util.List;
import java.util.function.Function;

/**
 * Encodes and decodes the entries of a region's Raft log. All numbers are big-endian.
 *
 * <pre>
 * write             a command, see CommandCodec (tags 1 to 5, 8, 13 to 16 and 23)
 * update region     [u8 6][descriptor]
 * compute hash      [u8 7][u64 check id]
 * idempotent write  [u8 9][request id][u64 now ms][command]
 * resolve write     [u8 10][request id][u64 now ms]
 * expire sessions   [u8 11][u64 before ms]
 * batch             [u8 12][u32 count] count x [u32 size][write, idempotent write or resolve write]
 * version base      [u8 17][u64 base]
 * renew versions    [u8 18][u32 count] count x [u16 key size][key]
 * expire all        [u8 19][u64 now ms]
 * tick              [u8 24]
 * expire            [u8 25][u32 count] count x [u16 key size][key]
 * expire attached   [u8 26][u32 count] count x [u16 key size][key][lease ID]
 * stamped           [u8 32][u64 region time ms][any other entry]
 * in epoch          [u8 33][u64 epoch version][any entry except stamped and in epoch]
 * change range      [u8 34][bounds, see RegionBounds]
 * mark watched      [u8 44]
 * split             [u8 90][u64 child ID][u16 key size][key][descriptor]
 * merge             [u8 91][u8 step][u64 source ID][u64 version][u64 conf_version]
 * inherit offsets   [u8 92][see DeadlineOffsets]
 *
 * request id        [u64 client id][u64 session start ms][u64 sequence][u64 lowest in flight]
 *                   [u64 owner, or 0]
 * </pre>
 *
 * <p>This class and {@link CommandCodec} share one tag space.
 */
public final class RaftCommandCodec {
    private static final byte UPDATE_REGION = 6;
    private static final byte COMPUTE_HASH = 7;
    private static final byte IDEMPOTENT_WRITE = 9;
    private static final byte RESOLVE_WRITE = 10;
    private static final byte EXPIRE_SESSIONS = 11;
    private static final byte BATCH = 12;
    private static final byte RAISE_VERSION_BASE = 17;
    private static final byte RENEW_VERSIONS = 18;
    private static final byte EXPIRE_ALL_SESSIONS = 19;
    private static final byte TICK = 24;
    private static final byte EXPIRE = 25;
    private static final byte EXPIRE_ATTACHED = 26;
    private static final byte STAMPED = 32;
    private static final byte IN_EPOCH = 33;
    private static final byte CHANGE_RANGE = 34;
    private static final byte MARK_WATCHED = 44;
    private static final byte SPLIT = 90;
    private static final byte MERGE = 91;
    private static final byte INHERIT_DEADLINE_OFFSETS = 92;

    /** The tag, the request ID and the time. */
    private static final int SESSION_HEADER_BYTES = 1 + 5 * Long.BYTES + Long.BYTES;

    private RaftCommandCodec() {}

    /**
     * Encodes a log entry.
     *
     * @throws IllegalArgumentException if a key is too long for its length field
     */
    public static byte[] encode(RaftCommand entry) {
        return put(ByteBuffer.allocate(sizeOf(entry)), entry).array();
    }

    /** Returns the length of the entry's encoding, in bytes. */
    public static int sizeOf(RaftCommand entry) {
        return switch (entry) {
            case RaftCommand.Write(Command command) -> CommandCodec.sizeOf(command);
            case RaftCommand.IdempotentWrite(var unused, var unused2, Command command) ->
                    SESSION_HEADER_BYTES + CommandCodec.sizeOf(command);
            case RaftCommand.ResolveWrite(var unused, var unused2) -> SESSION_HEADER_BYTES;
            case RaftCommand.Batch(var parts) -> {
                int size = 1 + Integer.BYTES;
                for (RaftCommand.ClientCommand part : parts) {
                    size += Integer.BYTES + sizeOf(part);
                }
                yield size;
            }
            case RaftCommand.Tick() -> 1;
            case RaftCommand.MarkWatched() -> 1;
            case RaftCommand.PinCommand pin -> PinCommandCodec.sizeOf(pin);
            case RaftCommand.Split(var unused, Bytes key, Bytes descriptor) ->
                    1 + Long.BYTES + CommandCodec.keySize(key) + descriptor.size();
            case RaftCommand.Merge unused -> 2 + 3 * Long.BYTES;
            case RaftCommand.Expire(var keys) -> 1 + keysSize(keys);
            case RaftCommand.ExpireAttached(var attachments) ->
                    1
                            + Integer.BYTES
                            + attachments.stream()
                                    .mapToInt(each ->
                                            CommandCodec.keySize(each.key())
                                                    + each.leaseId().size())
                                    .sum();
            case RaftCommand.ExpireSessions unused -> 1 + Long.BYTES;
            case RaftCommand.ComputeHash unused -> 1 + Long.BYTES;
            case RaftCommand.RaiseVersionBase unused -> 1 + Long.BYTES;
            case RaftCommand.ExpireAllSessions unused -> 1 + Long.BYTES;
            case RaftCommand.RenewVersions(var keys) -> 1 + keysSize(keys);
            case RaftCommand.InEpoch(var unused, RaftCommand command) ->
                    1 + Long.BYTES + sizeOf(command);
            case RaftCommand.ChangeRange(var bounds) -> 1 + bounds.encode().length;
            case RaftCommand.InheritDeadlineOffsets(var offsets) -> 1 + offsets.encode().length;
            case RaftCommand.Stamped(var unused, RaftCommand command) ->
                    1 + Long.BYTES + sizeOf(command);
            case RaftCommand.UpdateRegion(Bytes descriptor) -> 1 + descriptor.size();
        };
    }

    private static ByteBuffer put(ByteBuffer out, RaftCommand entry) {
        return switch (entry) {
            case RaftCommand.Write(Command command) -> CommandCodec.put(out, command);
            case RaftCommand.IdempotentWrite(var id, long nowMillis, Command command) ->
                    CommandCodec.put(
                            putId(out.put(IDEMPOTENT_WRITE), id).putLong(nowMillis), command);
            case RaftCommand.ResolveWrite(var id, long nowMillis) ->
                    putId(out.put(RESOLVE_WRITE), id).putLong(nowMillis);
            case RaftCommand.Batch(var parts) -> {
                out.put(BATCH).putInt(parts.size());
                parts.forEach(part -> put(out.putInt(sizeOf(part)), part));
                yield out;
            }
            case RaftCommand.ExpireSessions(long beforeMillis) ->
                    out.put(EXPIRE_SESSIONS).putLong(beforeMillis);
            case RaftCommand.UpdateRegion(Bytes descriptor) ->
                    out.put(UPDATE_REGION).put(descriptor.unsafeArray());
            case RaftCommand.InEpoch(long version, RaftCommand command) ->
                    put(out.put(IN_EPOCH).putLong(version), command);
            case RaftCommand.ChangeRange(var bounds) -> out.put(CHANGE_RANGE).put(bounds.encode());
            case RaftCommand.InheritDeadlineOffsets(var offsets) ->
                    out.put(INHERIT_DEADLINE_OFFSETS).put(offsets.encode());
            case RaftCommand.Stamped(long timeMillis, RaftCommand command) ->
                    put(out.put(STAMPED).putLong(timeMillis), command);
            case RaftCommand.ComputeHash(long checkId) -> out.put(COMPUTE_HASH).putLong(checkId);
            case RaftCommand.RaiseVersionBase(long base) ->
                    out.put(RAISE_VERSION_BASE).putLong(base);
            case RaftCommand.RenewVersions(var keys) -> putKeys(out.put(RENEW_VERSIONS), keys);
            case RaftCommand.Tick() -> out.put(TICK);
            case RaftCommand.PinCommand pin -> PinCommandCodec.put(out, pin);
            case RaftCommand.Split(var child, Bytes key, Bytes descriptor) ->
                    CommandCodec.putKey(out.put(SPLIT).putLong(child.value()), key)
                            .put(descriptor.unsafeArray());
            case RaftCommand.Merge(var step, var source) ->
                    out.put(MERGE)
                            .put((byte) step.ordinal())
                            .putLong(source.id().value())
                            .putLong(source.version())
                            .putLong(source.confVersion());
            case RaftCommand.MarkWatched() -> out.put(MARK_WATCHED);
            case RaftCommand.Expire(var keys) -> putKeys(out.put(EXPIRE), keys);
            case RaftCommand.ExpireAttached(var attachments) -> {
                out.put(EXPIRE_ATTACHED).putInt(attachments.size());
                attachments.forEach(each ->
                        CommandCodec.putKey(out, each.key()).put(each.leaseId().unsafeArray()));
                yield out;
            }
            case RaftCommand.ExpireAllSessions(long nowMillis) ->
                    out.put(EXPIRE_ALL_SESSIONS).putLong(nowMillis);
        };
    }

    static int keysSize(List<Bytes> keys) {
        return Integer.BYTES + keys.stream().mapToInt(CommandCodec::keySize).sum();
    }

    static ByteBuffer putKeys(ByteBuffer out, List<Bytes> keys) {
        out.putInt(keys.size());
        keys.forEach(key -> CommandCodec.putKey(out, key));
        return out;
    }

    private static ByteBuffer putId(ByteBuffer out, ClientRequestId id) {
        return out.putLong(id.clientId())
                .putLong(id.sessionStartMillis())
                .putLong(id.sequence())
                .putLong(id.lowestInFlight())
                .putLong(id.owner());
    }

    /**
     * Decodes a log entry.
     *
     * @throws DataCorruptionException if the bytes are not a valid entry
     */
    public static RaftCommand decode(byte[] bytes) {
        try {
            ByteBuffer in = ByteBuffer.wrap(bytes);
            // Only the outermost command can be stamped.
            return skipTag(in, STAMPED)
                    ? new RaftCommand.Stamped(in.getLong(), decodeUnstamped(in))
                    : decodeUnstamped(in);
        } catch (BufferUnderflowException | IllegalArgumentException e) {
            throw new DataCorruptionException("a Raft log entry is truncated or corrupt", e);
        }
    }

    private static RaftCommand decodeUnstamped(ByteBuffer in) {
        return skipTag(in, IN_EPOCH)
                ? new RaftCommand.InEpoch(in.getLong(), decode(in))
                : decode(in);
    }

    private static boolean skipTag(ByteBuffer in, byte tag) {
        boolean matches = in.mark().get() == tag;
        if (!matches) {
            in.reset();
        }
        return matches;
    }

    /** Decodes a command that must fill the buffer. */
    private static RaftCommand decode(ByteBuffer in) {
        RaftCommand command = get(in);
        if (in.hasRemaining()) {
            throw new IllegalArgumentException(in.remaining() + " bytes follow the command");
        }
        return command;
    }

    private static RaftCommand get(ByteBuffer in) {
        byte tag = in.get();
        return switch (tag) {
            case UPDATE_REGION -> new RaftCommand.UpdateRegion(CommandCodec.getRest(in));
            case INHERIT_DEADLINE_OFFSETS ->
                    new RaftCommand.InheritDeadlineOffsets(DeadlineOffsets.decode(in));
            case CHANGE_RANGE -> new RaftCommand.ChangeRange(RegionBounds.decode(in));
            case COMPUTE_HASH -> new RaftCommand.ComputeHash(in.getLong());
            case IDEMPOTENT_WRITE ->
                    new RaftCommand.IdempotentWrite(
                            getId(in), in.getLong(), CommandCodec.get(in.get(), in));
            case RESOLVE_WRITE -> new RaftCommand.ResolveWrite(getId(in), in.getLong());
            case EXPIRE_SESSIONS -> new RaftCommand.ExpireSessions(in.getLong());
            case BATCH -> getBatch(in);
            case RAISE_VERSION_BASE -> new RaftCommand.RaiseVersionBase(in.getLong());
            case RENEW_VERSIONS ->
                    new RaftCommand.RenewVersions(
                            getList(in, RaftCommand.RenewVersions.MAX_KEYS, CommandCodec::getKey));
            case SPLIT ->
                    new RaftCommand.Split(
                            new RegionId(in.getLong()),
                            CommandCodec.getKey(in),
                            CommandCodec.getRest(in));
            case MERGE -> getMerge(in);
            case TICK -> new RaftCommand.Tick();
            case PinCommandCodec.CUT, PinCommandCodec.UPDATE_PIN -> PinCommandCodec.get(tag, in);
            case MARK_WATCHED -> new RaftCommand.MarkWatched();
            case EXPIRE ->
                    new RaftCommand.Expire(
                            getList(in, RaftCommand.Expire.MAX_KEYS, CommandCodec::getKey));
            case EXPIRE_ATTACHED ->
                    new RaftCommand.ExpireAttached(
                            getList(
                                    in,
                                    RaftCommand.Expire.MAX_KEYS,
                                    RaftCommandCodec::getAttachment));
            case EXPIRE_ALL_SESSIONS -> new RaftCommand.ExpireAllSessions(in.getLong());
            default -> new RaftCommand.Write(CommandCodec.get(tag, in));
        };
    }

    static <T> List<T> getList(ByteBuffer in, int maxCount, Function<ByteBuffer, T> element) {
        int count = in.getInt();
        if (count < 0 || count > maxCount) {
            throw new BufferUnderflowException();
        }
        List<T> elements = new ArrayList<>(count);
        for (int i = 0; i < count; i++) {
            elements.add(element.apply(in));
        }
        return elements;
    }

    private static RaftCommand.ExpireAttached.Attachment getAttachment(ByteBuffer in) {
        return new RaftCommand.ExpireAttached.Attachment(
                CommandCodec.getKey(in), CommandCodec.getLeaseId(in));
    }

    private static RaftCommand getMerge(ByteBuffer in) {
        RaftCommand.Merge.Step[] steps = RaftCommand.Merge.Step.values();
        int step = Byte.toUnsignedInt(in.get());
        if (step >= steps.length) {
            throw new IllegalArgumentException("unknown merge step " + step);
        }
        return new RaftCommand.Merge(
                steps[step],
                new MergeSource(new RegionId(in.getLong()), in.getLong(), in.getLong()));
    }

    private static RaftCommand getBatch(ByteBuffer in) {
        int count = in.getInt();
        if (count < 1 || count > RaftCommand.Batch.MAX_PARTS) {
            throw new BufferUnderflowException();
        }
        List<RaftCommand.ClientCommand> parts = new ArrayList<>(count);
        for (int i = 0; i < count; i++) {
            int size = in.getInt();
            if (size < 1 || size > in.remaining()) {
                throw new BufferUnderflowException();
            }
            ByteBuffer encoded = in.slice(in.position(), size);
            in.position(in.position() + size);
            // Check the tag first, because deeply nested batches would overflow the stack.
            if (encoded.get(0) == BATCH
                    || !(decode(encoded) instanceof RaftCommand.ClientCommand part)) {
                throw new DataCorruptionException(
                        "a batch in the Raft log contains an entry that is not a client command",
                        null);
            }
            parts.add(part);
        }
        return new RaftCommand.Batch(parts);
    }

    private static ClientRequestId getId(ByteBuffer in) {
        return new ClientRequestId(
                in.getLong(), in.getLong(), in.getLong(), in.getLong(), in.getLong());
    }
}
