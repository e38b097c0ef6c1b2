package io.flaredb.kv.command;

import io.flaredb.bytes.Bytes;
import java.nio.ByteBuffer;
import java.nio.charset.CharacterCodingException;
import java.nio.charset.StandardCharsets;
import java.util.List;
import java.util.Objects;
import org.jspecify.annotations.Nullable;

/**
 * Encodes and decodes the lease commands for {@link CommandCodec}.
 *
 * <pre>
 * grant lease    [u8 36][u64 ID prefix][u64 TTL ms][u32 owner limit][u32 region limit][owner]
 * renew leases   [u8 37][u32 count] count x [lease ID, 16 bytes] [requester]
 * revoke lease   [u8 38][lease ID, 16 bytes][requester]
 * expire leases  [u8 39][u32 count] count x [lease ID, 16 bytes] [u64 outage end][u64 duration ms]
 * add ranges     [u8 98][u32 count] count x [lease ID, 16 bytes][u32 n] n x [range]
 * delete ended   [u8 99][u32 count] count x [lease ID, 16 bytes]
 * </pre>
 *
 * <p>A grant, a revocation and an expiry that track keys have the tags 95, 96 and 97.
 *
 * <p>A name is UTF-8 and extends to the end of the command. An empty requester is an administrator.
 */
final class LeaseCommandCodec {
    static final byte GRANT = 36;
    static final byte RENEW = 37;
    static final byte REVOKE = 38;
    static final byte EXPIRE = 39;
    static final byte GRANT_TRACKED = 95;
    static final byte REVOKE_TRACKED = 96;
    static final byte EXPIRE_TRACKED = 97;
    static final byte ADD_RANGES = 98;
    static final byte DELETE_ENDED = 99;

    private LeaseCommandCodec() {}

    static EntryWriter put(EntryWriter out, Command.LeaseCommand command) {
        return switch (command) {
            case Command.GrantLease grant ->
                    out.u8(grant.tracksKeys() ? GRANT_TRACKED : GRANT)
                            .u64(grant.idPrefix())
                            .u64(grant.ttlMillis())
                            .u32(grant.ownerLimit())
                            .u32(grant.regionLimit())
                            .raw(encode(grant.owner()));
            case Command.RenewLeases(var leaseIds, var requester) ->
                    out.u8(RENEW).list(leaseIds, EntryWriter::raw).raw(encode(requester));
            case Command.RevokeLease(var leaseId, var requester, var tracksKeys) ->
                    out.u8(tracksKeys ? REVOKE_TRACKED : REVOKE)
                            .raw(leaseId)
                            .raw(encode(requester));
            case Command.ExpireLeases(var leaseIds, var outage, var tracksKeys) ->
                    out.u8(tracksKeys ? EXPIRE_TRACKED : EXPIRE)
                            .list(leaseIds, EntryWriter::raw)
                            .u64(outage.endMillis())
                            .u64(outage.durationMillis());
            case Command.AddLeaseRanges(var additions) ->
                    out.u8(ADD_RANGES)
                            .list(
                                    additions,
                                    (fields, each) ->
                                            fields.raw(each.leaseId())
                                                    .list(each.ranges(), EntryWriter::range));
            case Command.DeleteEndedLeases(var leaseIds) ->
                    out.u8(DELETE_ENDED).list(leaseIds, EntryWriter::raw);
        };
    }

    /** Decodes the command whose tag has already been read from {@code in}. */
    static Command.LeaseCommand get(byte tag, ByteBuffer in) {
        return switch (tag) {
            case GRANT, GRANT_TRACKED ->
                    new Command.GrantLease(
                            in.getLong(),
                            in.getLong(),
                            in.getInt(),
                            in.getInt(),
                            getName(in),
                            tag == GRANT_TRACKED);
            case RENEW -> new Command.RenewLeases(getIds(in), getRequester(in));
            case REVOKE, REVOKE_TRACKED ->
                    new Command.RevokeLease(
                            CommandCodec.getLeaseId(in), getRequester(in), tag == REVOKE_TRACKED);
            case EXPIRE, EXPIRE_TRACKED ->
                    new Command.ExpireLeases(
                            getIds(in),
                            new Outage(in.getLong(), in.getLong()),
                            tag == EXPIRE_TRACKED);
            case ADD_RANGES ->
                    new Command.AddLeaseRanges(
                            CommandCodec.getList(in, LeaseCommandCodec::getAddition));
            case DELETE_ENDED -> new Command.DeleteEndedLeases(getIds(in));
            default -> throw new IllegalArgumentException("tag " + tag + " is not a lease command");
        };
    }

    private static Command.AddLeaseRanges.Addition getAddition(ByteBuffer in) {
        return new Command.AddLeaseRanges.Addition(
                CommandCodec.getLeaseId(in), CommandCodec.getList(in, CommandCodec::getRange));
    }

    private static List<Bytes> getIds(ByteBuffer in) {
        return CommandCodec.getList(in, CommandCodec::getLeaseId);
    }

    private static Bytes encode(@Nullable String name) {
        return Bytes.wrap(Objects.requireNonNullElse(name, "").getBytes(StandardCharsets.UTF_8));
    }

    private static String getName(ByteBuffer in) {
        try {
            return StandardCharsets.UTF_8.newDecoder().decode(in).toString();
        } catch (CharacterCodingException e) {
            throw new IllegalArgumentException("a user name is not valid UTF-8", e);
        }
    }

    private static @Nullable String getRequester(ByteBuffer in) {
        return in.hasRemaining() ? getName(in) : null;
    }
}
