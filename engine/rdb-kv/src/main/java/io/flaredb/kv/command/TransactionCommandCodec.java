package io.flaredb.kv.command;

import io.flaredb.bytes.Bytes;
import java.nio.ByteBuffer;
import java.util.List;
import java.util.UUID;
import java.util.function.Function;

/**
 * Encodes and decodes a {@link Command.TransactionCommand}, with the conventions of {@link
 * CommandCodec}.
 *
 * <pre>
 * prepare         [u8 50][ID, 16 bytes][u16 anchor size][anchor][steps, as in a CAS batch]
 *                 [u32 count] count x [range] [u8 1 if it reports versions]
 * decide          [u8 51][ID][u32 count] count x [u16 key size][key] [result, see ResultCodec]
 * finish          [u8 52][ID][u8 1 to commit]
 * delete records  [u8 53][u32 count] count x [ID]
 * </pre>
 */
final class TransactionCommandCodec {
    static final byte PREPARE = 50;
    static final byte DECIDE = 51;
    static final byte FINISH = 52;
    static final byte DELETE_COMMIT_RECORDS = 53;

    private static final int ID_BYTES = 2 * Long.BYTES;

    private TransactionCommandCodec() {}

    /** Returns the size without the tag. */
    static int sizeOf(Command.TransactionCommand command) {
        return switch (command) {
            case Command.Prepare(var unused, Bytes anchor, var batch, var ranges, var unused2) ->
                    ID_BYTES
                            + CommandCodec.keySize(anchor)
                            + CommandCodec.stepsSize(batch.steps())
                            + Integer.BYTES
                            + ranges.stream().mapToInt(CommandCodec::rangeSize).sum()
                            + 1;
            case Command.Decide(var unused, var result, var participants) ->
                    ID_BYTES
                            + RaftCommandCodec.keysSize(participants)
                            + ResultCodec.encode(result).length;
            case Command.Finish unused -> ID_BYTES + 1;
            case Command.DeleteCommitRecords(var ids) -> Integer.BYTES + ids.size() * ID_BYTES;
        };
    }

    static ByteBuffer put(ByteBuffer out, Command.TransactionCommand command) {
        return switch (command) {
            case Command.Prepare prepare -> {
                CommandCodec.putKey(putId(out.put(PREPARE), prepare.id()), prepare.anchor());
                CommandCodec.putSteps(out, prepare.batch().steps()).putInt(prepare.ranges().size());
                prepare.ranges().forEach(range -> CommandCodec.putRange(out, range));
                yield putFlag(out, prepare.reportsVersions());
            }
            case Command.Decide(UUID id, var result, var participants) ->
                    RaftCommandCodec.putKeys(putId(out.put(DECIDE), id), participants)
                            .put(ResultCodec.encode(result));
            case Command.Finish(UUID id, boolean commit) ->
                    putFlag(putId(out.put(FINISH), id), commit);
            case Command.DeleteCommitRecords(var ids) -> {
                out.put(DELETE_COMMIT_RECORDS).putInt(ids.size());
                ids.forEach(id -> putId(out, id));
                yield out;
            }
        };
    }

    static Command get(byte tag, ByteBuffer in) {
        return switch (tag) {
            case PREPARE ->
                    new Command.Prepare(
                            getId(in),
                            CommandCodec.getKey(in),
                            new Command.CasBatch(CommandCodec.getSteps(in)),
                            getList(in, CommandCodec::getRange),
                            getFlag(in));
            case DECIDE -> {
                UUID id = getId(in);
                List<Bytes> participants = getList(in, CommandCodec::getKey);
                yield new Command.Decide(
                        id,
                        ResultCodec.decode(CommandCodec.getRest(in).unsafeArray()),
                        participants);
            }
            case FINISH -> new Command.Finish(getId(in), getFlag(in));
            case DELETE_COMMIT_RECORDS ->
                    new Command.DeleteCommitRecords(getList(in, TransactionCommandCodec::getId));
            default -> throw new IllegalArgumentException("unknown tag " + tag);
        };
    }

    private static <T> List<T> getList(ByteBuffer in, Function<ByteBuffer, T> element) {
        return RaftCommandCodec.getList(in, in.remaining(), element);
    }

    private static ByteBuffer putId(ByteBuffer out, UUID id) {
        return out.putLong(id.getMostSignificantBits()).putLong(id.getLeastSignificantBits());
    }

    private static UUID getId(ByteBuffer in) {
        return new UUID(in.getLong(), in.getLong());
    }

    private static ByteBuffer putFlag(ByteBuffer out, boolean flag) {
        return out.put((byte) (flag ? 1 : 0));
    }

    private static boolean getFlag(ByteBuffer in) {
        byte flag = in.get();
        if (flag != 0 && flag != 1) {
            throw new IllegalArgumentException("a flag is " + flag);
        }
        return flag == 1;
    }
}
