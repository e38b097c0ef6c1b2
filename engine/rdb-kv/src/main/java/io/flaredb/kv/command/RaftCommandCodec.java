package io.flaredb.kv.command;

import static io.flaredb.kv.command.CommandCodec.getKey;
import static io.flaredb.kv.command.CommandCodec.getLeaseId;
import static io.flaredb.kv.command.CommandCodec.getList;
import static io.flaredb.kv.command.CommandCodec.getRest;

import io.flaredb.bytes.Bytes;
import io.flaredb.storage.DataCorruptionException;
import io.flaredb.storage.RegionId;
import io.flaredb.storage.meta.DeadlineOffsets;
import io.flaredb.storage.meta.RegionBounds;
import java.nio.BufferUnderflowException;
import java.nio.ByteBuffer;
import java.nio.charset.StandardCharsets;
import java.util.ArrayList;
import java.util.List;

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
 * cut               [u8 70][u64 timestamp][range][u32 count]
 *                   count x [u16 owner size][owner][u64 ID][u64 lifetime ms][u8 1 if privileged]
 * update pin        [u8 71][u64 timestamp][u16 owner size][owner][u64 ID][u8 1 to release]
 * split             [u8 90][u64 child ID][u16 key size][key][descriptor]
 * merge             [u8 91][u8 step][u64 source ID][u64 version][u64 conf_version]
 * inherit offsets   [u8 92][see DeadlineOffsets]
 * checked write     [u8 93][request id][u64 fingerprint][u64 now ms][command]
 * stamped with time [u8 94][u64 region time ms][u64 earliest ms][u64 latest ms]
 *                   [u64 maximum downtime ms][any other entry]
 *
 * request id        [u64 client id][u64 session start ms][u64 sequence][u64 lowest in flight]
 *                   [u64 owner, or 0]
 * </pre>
 *
 * <p>All {@code *CommandCodec} classes share one tag space. A new entry takes the highest tag plus
 * one, because the gaps were used before.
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
    private static final byte CUT = 70;
    private static final byte UPDATE_PIN = 71;
    private static final byte SPLIT = 90;
    private static final byte MERGE = 91;
    private static final byte INHERIT_DEADLINE_OFFSETS = 92;
    private static final byte CHECKED_WRITE = 93;
    private static final byte STAMPED_WITH_WALL_TIME = 94;

    private RaftCommandCodec() {}

    /**
     * Encodes a log entry.
     *
     * @throws IllegalArgumentException if a key is too long for its length field
     */
    public static byte[] encode(RaftCommand entry) {
        return EntryWriter.encode(entry, RaftCommandCodec::put);
    }

    /** Returns the length of the entry's encoding, in bytes. */
    public static int sizeOf(RaftCommand entry) {
        return EntryWriter.sizeOf(entry, RaftCommandCodec::put);
    }

    private static EntryWriter put(EntryWriter out, RaftCommand entry) {
        return switch (entry) {
            case RaftCommand.Write(Command command) -> CommandCodec.put(out, command);
            case RaftCommand.IdempotentWrite(var id, long nowMillis, Command command) -> {
                EntryWriter header =
                        id.fingerprint() == ClientRequestId.NO_FINGERPRINT
                                ? putId(out.u8(IDEMPOTENT_WRITE), id)
                                : putId(out.u8(CHECKED_WRITE), id).u64(id.fingerprint());
                yield CommandCodec.put(header.u64(nowMillis), command);
            }
            case RaftCommand.ResolveWrite(var id, long nowMillis) ->
                    putId(out.u8(RESOLVE_WRITE), id).u64(nowMillis);
            case RaftCommand.Batch(var parts) ->
                    out.u8(BATCH).list(parts, (to, part) -> to.sized(part, RaftCommandCodec::put));
            case RaftCommand.InEpoch(long version, RaftCommand command) ->
                    put(out.u8(IN_EPOCH).u64(version), command);
            case RaftCommand.Stamped stamped -> put(putStamp(out, stamped), stamped.command());
            case RaftCommand.ExpireSessions(long before) -> out.u8(EXPIRE_SESSIONS).u64(before);
            case RaftCommand.ExpireAllSessions(long now) -> out.u8(EXPIRE_ALL_SESSIONS).u64(now);
            case RaftCommand.UpdateRegion(Bytes region) -> out.u8(UPDATE_REGION).raw(region);
            case RaftCommand.ChangeRange(var bounds) ->
                    out.u8(CHANGE_RANGE).raw(Bytes.wrap(bounds.encode()));
            case RaftCommand.InheritDeadlineOffsets(var offsets) ->
                    out.u8(INHERIT_DEADLINE_OFFSETS).raw(Bytes.wrap(offsets.encode()));
            case RaftCommand.ComputeHash(long checkId) -> out.u8(COMPUTE_HASH).u64(checkId);
            case RaftCommand.RaiseVersionBase(long base) -> out.u8(RAISE_VERSION_BASE).u64(base);
            case RaftCommand.RenewVersions(var keys) ->
                    out.u8(RENEW_VERSIONS).list(keys, EntryWriter::key);
            case RaftCommand.Tick() -> out.u8(TICK);
            case RaftCommand.Cut(long timestamp, var range, var handles) ->
                    out.u8(CUT)
                            .u64(timestamp)
                            .range(range)
                            .list(handles, RaftCommandCodec::putHandle);
            case RaftCommand.UpdatePin(long timestamp, String owner, long id, boolean release) ->
                    out.u8(UPDATE_PIN).u64(timestamp).key(Bytes.utf8(owner)).u64(id).flag(release);
            case RaftCommand.Split(var child, Bytes key, Bytes descriptor) ->
                    out.u8(SPLIT).u64(child.value()).key(key).raw(descriptor);
            case RaftCommand.Merge(var step, MergeSource(var id, long version, long confVersion)) ->
                    out.u8(MERGE).u8(step.ordinal()).u64(id.value()).u64(version).u64(confVersion);
            case RaftCommand.MarkWatched() -> out.u8(MARK_WATCHED);
            case RaftCommand.Expire(var keys) -> out.u8(EXPIRE).list(keys, EntryWriter::key);
            case RaftCommand.ExpireAttached(var attachments) ->
                    out.u8(EXPIRE_ATTACHED)
                            .list(
                                    attachments,
                                    (to, each) -> to.key(each.key()).raw(each.leaseId()));
        };
    }

    private static EntryWriter putStamp(EntryWriter out, RaftCommand.Stamped stamped) {
        WallTime wall = stamped.wallTime();
        return wall == null
                ? out.u8(STAMPED).u64(stamped.timeMillis())
                : out.u8(STAMPED_WITH_WALL_TIME)
                        .u64(stamped.timeMillis())
                        .u64(wall.earliestMillis())
                        .u64(wall.latestMillis())
                        .u64(wall.maxDowntimeMillis());
    }

    private static void putHandle(EntryWriter out, SnapshotHandle handle) {
        out.key(Bytes.utf8(handle.owner()))
                .u64(handle.id())
                .u64(handle.lifetimeMillis())
                .flag(handle.privileged());
    }

    private static EntryWriter putId(EntryWriter out, ClientRequestId id) {
        return out.u64(id.clientId())
                .u64(id.sessionStartMillis())
                .u64(id.sequence())
                .u64(id.lowestInFlight())
                .u64(id.owner());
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
            if (skipTag(in, STAMPED_WITH_WALL_TIME)) {
                return new RaftCommand.Stamped(
                        in.getLong(),
                        new WallTime(in.getLong(), in.getLong(), in.getLong()),
                        decodeUnstamped(in));
            }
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
            case UPDATE_REGION -> new RaftCommand.UpdateRegion(getRest(in));
            case INHERIT_DEADLINE_OFFSETS ->
                    new RaftCommand.InheritDeadlineOffsets(DeadlineOffsets.decode(in));
            case CHANGE_RANGE -> new RaftCommand.ChangeRange(RegionBounds.decode(in));
            case COMPUTE_HASH -> new RaftCommand.ComputeHash(in.getLong());
            case IDEMPOTENT_WRITE ->
                    new RaftCommand.IdempotentWrite(
                            getId(in), in.getLong(), CommandCodec.get(in.get(), in));
            case CHECKED_WRITE ->
                    new RaftCommand.IdempotentWrite(
                            getCheckedId(in), in.getLong(), CommandCodec.get(in.get(), in));
            case RESOLVE_WRITE -> new RaftCommand.ResolveWrite(getId(in), in.getLong());
            case EXPIRE_SESSIONS -> new RaftCommand.ExpireSessions(in.getLong());
            case BATCH -> getBatch(in);
            case RAISE_VERSION_BASE -> new RaftCommand.RaiseVersionBase(in.getLong());
            case RENEW_VERSIONS ->
                    new RaftCommand.RenewVersions(
                            getList(in, RaftCommand.RenewVersions.MAX_KEYS, CommandCodec::getKey));
            case SPLIT ->
                    new RaftCommand.Split(new RegionId(in.getLong()), getKey(in), getRest(in));
            case MERGE -> getMerge(in);
            case TICK -> new RaftCommand.Tick();
            case CUT ->
                    new RaftCommand.Cut(
                            in.getLong(),
                            CommandCodec.getRange(in),
                            getList(in, SnapshotHandle.MAX_OPEN, RaftCommandCodec::getHandle));
            case UPDATE_PIN ->
                    new RaftCommand.UpdatePin(
                            in.getLong(), getOwner(in), in.getLong(), in.get() != 0);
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

    private static RaftCommand.ExpireAttached.Attachment getAttachment(ByteBuffer in) {
        return new RaftCommand.ExpireAttached.Attachment(getKey(in), getLeaseId(in));
    }

    private static SnapshotHandle getHandle(ByteBuffer in) {
        return new SnapshotHandle(getOwner(in), in.getLong(), in.getLong(), in.get() != 0);
    }

    private static String getOwner(ByteBuffer in) {
        return new String(getKey(in).unsafeArray(), StandardCharsets.UTF_8);
    }

    private static RaftCommand getMerge(ByteBuffer in) {
        return new RaftCommand.Merge(
                CommandCodec.getEnum(in, RaftCommand.Merge.Step.values(), "a merge step"),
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
                        "a batch in the Raft log contains an entry that is not a client command");
            }
            parts.add(part);
        }
        return new RaftCommand.Batch(parts);
    }

    private static ClientRequestId getId(ByteBuffer in) {
        return new ClientRequestId(
                in.getLong(), in.getLong(), in.getLong(), in.getLong(), in.getLong());
    }

    private static ClientRequestId getCheckedId(ByteBuffer in) {
        var id =
                new ClientRequestId(
                        in.getLong(),
                        in.getLong(),
                        in.getLong(),
                        in.getLong(),
                        in.getLong(),
                        in.getLong());
        if (id.fingerprint() == ClientRequestId.NO_FINGERPRINT) {
            throw new IllegalArgumentException("a checked write has no fingerprint");
        }
        return id;
    }
}
