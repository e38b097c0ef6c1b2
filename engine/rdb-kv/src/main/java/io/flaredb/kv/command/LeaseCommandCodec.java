package io.flaredb.kv.command;

import io.flaredb.bytes.Bytes;
import io.flaredb.bytes.ExpiryLimits;
import java.nio.ByteBuffer;
import java.nio.charset.CharacterCodingException;
import java.nio.charset.StandardCharsets;
import java.util.ArrayList;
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

    /** Returns the size of the encoding without its tag. */
    static int sizeOf(Command.LeaseCommand command) {
        return switch (command) {
            case Command.GrantLease grant ->
                    2 * Long.BYTES + 2 * Integer.BYTES + encode(grant.owner()).length;
            case Command.RenewLeases(var leaseIds, var requester) ->
                    idsSize(leaseIds) + encode(requester).length;
            case Command.RevokeLease(var leaseId, var requester) ->
                    leaseId.size() + encode(requester).length;
            case Command.ExpireLeases(var leaseIds, var unused) ->
                    idsSize(leaseIds) + 2 * Long.BYTES;
        };
    }

    static ByteBuffer put(ByteBuffer out, Command.LeaseCommand command) {
        return switch (command) {
            case Command.GrantLease grant ->
                    out.put(GRANT)
                            .putLong(grant.idPrefix())
                            .putLong(grant.ttlMillis())
                            .putInt(grant.ownerLimit())
                            .putInt(grant.regionLimit())
                            .put(encode(grant.owner()));
            case Command.RenewLeases(var leaseIds, var requester) ->
                    putIds(out.put(RENEW), leaseIds).put(encode(requester));
            case Command.RevokeLease(var leaseId, var requester) ->
                    out.put(REVOKE).put(leaseId.unsafeArray()).put(encode(requester));
            case Command.ExpireLeases(var leaseIds, var outage) ->
                    putIds(out.put(EXPIRE), leaseIds)
                            .putLong(outage.endMillis())
                            .putLong(outage.durationMillis());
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

    private static int idsSize(List<Bytes> leaseIds) {
        return Integer.BYTES + leaseIds.size() * ExpiryLimits.LEASE_ID_BYTES;
    }

    private static ByteBuffer putIds(ByteBuffer out, List<Bytes> leaseIds) {
        out.putInt(leaseIds.size());
        leaseIds.forEach(leaseId -> out.put(leaseId.unsafeArray()));
        return out;
    }

    private static List<Bytes> getIds(ByteBuffer in) {
        List<Bytes> leaseIds = new ArrayList<>();
        for (long count = Integer.toUnsignedLong(in.getInt()); count > 0; count--) {
            leaseIds.add(CommandCodec.getLeaseId(in));
        }
        return leaseIds;
    }

    private static byte[] encode(@Nullable String name) {
        return Objects.requireNonNullElse(name, "").getBytes(StandardCharsets.UTF_8);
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
