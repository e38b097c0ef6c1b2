package io.flaredb.kv.command;

import static io.flaredb.kv.command.CommandCodec.getFlag;
import static io.flaredb.kv.command.CommandCodec.getKey;
import static io.flaredb.kv.command.CommandCodec.getList;
import static io.flaredb.kv.command.CommandCodec.getRest;

import io.flaredb.bytes.Bytes;
import java.nio.ByteBuffer;
import java.util.List;
import java.util.UUID;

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

    private TransactionCommandCodec() {}

    static EntryWriter put(EntryWriter out, Command.TransactionCommand command) {
        return switch (command) {
            case Command.Prepare prepare ->
                    putId(out.u8(PREPARE), prepare.id())
                            .key(prepare.anchor())
                            .list(prepare.batch().steps(), CommandCodec::putStep)
                            .list(prepare.ranges(), EntryWriter::range)
                            .flag(prepare.reportsVersions());
            case Command.Decide(UUID id, var result, var participants) ->
                    putId(out.u8(DECIDE), id)
                            .list(participants, EntryWriter::key)
                            .raw(Bytes.wrap(ResultCodec.encode(result)));
            case Command.Finish(UUID id, boolean commit) -> putId(out.u8(FINISH), id).flag(commit);
            case Command.DeleteCommitRecords(var ids) ->
                    out.u8(DELETE_COMMIT_RECORDS).list(ids, TransactionCommandCodec::putId);
        };
    }

    static Command get(byte tag, ByteBuffer in) {
        return switch (tag) {
            case PREPARE ->
                    new Command.Prepare(
                            getId(in),
                            getKey(in),
                            new Command.CasBatch(getList(in, CommandCodec::getStep)),
                            getList(in, CommandCodec::getRange),
                            getFlag(in));
            case DECIDE -> {
                UUID id = getId(in);
                List<Bytes> participants = getList(in, CommandCodec::getKey);
                yield new Command.Decide(
                        id, ResultCodec.decode(getRest(in).unsafeArray()), participants);
            }
            case FINISH -> new Command.Finish(getId(in), getFlag(in));
            case DELETE_COMMIT_RECORDS ->
                    new Command.DeleteCommitRecords(getList(in, TransactionCommandCodec::getId));
            default -> throw new IllegalArgumentException("unknown tag " + tag);
        };
    }

    private static EntryWriter putId(EntryWriter out, UUID id) {
        return out.u64(id.getMostSignificantBits()).u64(id.getLeastSignificantBits());
    }

    private static UUID getId(ByteBuffer in) {
        return new UUID(in.getLong(), in.getLong());
    }
}
