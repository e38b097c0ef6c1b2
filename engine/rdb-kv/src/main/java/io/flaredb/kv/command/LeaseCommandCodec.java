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
 * </pre>
 *
 * <p>A name is UTF-8 and extends to the end of the command. An empty requester is an administrator.
 */
final class LeaseCommandCodec {
    static final byte GRANT = 36;
    static final byte RENEW = 37;
    static final byte REVOKE = 38;
    static final byte EXPIRE = 39;

    private LeaseCommandCodec() {}

    static EntryWriter put(EntryWriter out, Command.LeaseCommand command) {
        return switch (command) {
            case Command.GrantLease grant ->
                    out.u8(GRANT)
                            .u64(grant.idPrefix())
                            .u64(grant.ttlMillis())
                            .u32(grant.ownerLimit())
                            .u32(grant.regionLimit())
                            .raw(encode(grant.owner()));
            case Command.RenewLeases(var leaseIds, var requester) ->
                    out.u8(RENEW).list(leaseIds, EntryWriter::raw).raw(encode(requester));
            case Command.RevokeLease(var leaseId, var requester) ->
                    out.u8(REVOKE).raw(leaseId).raw(encode(requester));
            case Command.ExpireLeases(var leaseIds, var outage) ->
                    out.u8(EXPIRE)
                            .list(leaseIds, EntryWriter::raw)
                            .u64(outage.endMillis())
                            .u64(outage.durationMillis());
        };
    }

    /** Decodes the command whose tag has already been read from {@code in}. */
    static Command.LeaseCommand get(byte tag, ByteBuffer in) {
        return switch (tag) {
            case GRANT ->
                    new Command.GrantLease(
                            in.getLong(), in.getLong(), in.getInt(), in.getInt(), getName(in));
            case RENEW -> new Command.RenewLeases(getIds(in), getRequester(in));
            case REVOKE -> new Command.RevokeLease(CommandCodec.getLeaseId(in), getRequester(in));
            case EXPIRE ->
                    new Command.ExpireLeases(getIds(in), new Outage(in.getLong(), in.getLong()));
            default -> throw new IllegalArgumentException("tag " + tag + " is not a lease command");
        };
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
