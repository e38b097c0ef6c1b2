package io.flaredb.kv.transaction;

import io.flaredb.bytes.Bytes;
import io.flaredb.kv.command.Command;
import io.flaredb.kv.command.RaftCommand;
import io.flaredb.kv.command.RaftCommandCodec;
import io.flaredb.storage.ColumnFamily;
import io.flaredb.storage.DataCorruptionException;
import io.flaredb.storage.RawEntry;
import io.flaredb.storage.RegionId;
import io.flaredb.storage.cas.CasRecord;
import io.flaredb.storage.cas.ExpiryEntry;
import io.flaredb.storage.cas.KeyExpiry;
import io.flaredb.storage.mutation.Mutation;
import java.nio.BufferUnderflowException;
import java.nio.ByteBuffer;
import java.util.List;
import java.util.UUID;
import java.util.function.Consumer;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;

/**
 * Encodes and decodes the entries of the column family {@code transactions}.
 *
 * <pre>
 * prepared part    [region u64][u8 1][ID]   [u32 count] count x [version u64] [Prepare command]
 * commit record    [region u64][u8 2][ID]   [Decide command]
 * deferred expiry  [region u64][u8 3][key]  [expiry, see CasRecord]
 * </pre>
 *
 * <p>A null value yields a deletion.
 */
record TransactionRecords(RegionId region) {
    private static final byte PART = 1;
    private static final byte COMMIT = 2;
    private static final byte DEFERRED_EXPIRY = 3;

    Mutation part(UUID id, @Nullable PreparedPart part) {
        if (part == null) {
            return mutation(PART, encode(id), null);
        }
        byte[] command = encode(part.command());
        ByteBuffer out =
                ByteBuffer.allocate(
                                Integer.BYTES
                                        + part.versions().size() * Long.BYTES
                                        + command.length)
                        .putInt(part.versions().size());
        part.versions().forEach(out::putLong);
        return mutation(PART, encode(id), out.put(command).array());
    }

    Mutation commit(UUID id, Command.@Nullable Decide decision) {
        return mutation(COMMIT, encode(id), decision == null ? null : encode(decision));
    }

    Mutation deferredExpiry(Bytes key, @Nullable KeyExpiry expiry) {
        return mutation(
                DEFERRED_EXPIRY,
                key.unsafeArray(),
                expiry == null ? null : CasRecord.encodeIndexEntry(expiry));
    }

    /** Passes a stored entry to the consumer for its kind. */
    static void decode(
            RawEntry entry,
            Consumer<PreparedPart> parts,
            Consumer<Command.Decide> commits,
            Consumer<ExpiryEntry> expiries) {
        ByteBuffer in = ByteBuffer.wrap(entry.value().unsafeArray());
        try {
            switch (entry.key().unsafeArray()[Long.BYTES]) {
                case PART -> {
                    List<Long> versions = Stream.generate(in::getLong).limit(in.getInt()).toList();
                    var command = (Command.Prepare) getCommand(in);
                    parts.accept(new PreparedPart(command, versions, Footprint.of(command)));
                }
                case COMMIT -> commits.accept((Command.Decide) getCommand(in));
                case DEFERRED_EXPIRY ->
                        expiries.accept(
                                CasRecord.decodeIndexEntry(
                                        entry.key().slice(Long.BYTES + 1), in.array()));
                default -> throw new IllegalArgumentException("unknown kind");
            }
        } catch (BufferUnderflowException
                | IndexOutOfBoundsException
                | IllegalArgumentException
                | ClassCastException e) {
            throw new DataCorruptionException(
                    "the entry " + entry.key() + " in column family transactions is corrupt", e);
        }
    }

    private static Command getCommand(ByteBuffer in) {
        byte[] rest = new byte[in.remaining()];
        in.get(rest);
        return ((RaftCommand.Write) RaftCommandCodec.decode(rest)).command();
    }

    private static byte[] encode(Command command) {
        return RaftCommandCodec.encode(new RaftCommand.Write(command));
    }

    private static byte[] encode(UUID id) {
        return ByteBuffer.allocate(2 * Long.BYTES)
                .putLong(id.getMostSignificantBits())
                .putLong(id.getLeastSignificantBits())
                .array();
    }

    private Mutation mutation(byte kind, byte[] name, byte @Nullable [] value) {
        ByteBuffer key =
                ByteBuffer.allocate(Long.BYTES + 1 + name.length)
                        .putLong(region.value())
                        .put(kind)
                        .put(name);
        return new Mutation(ColumnFamily.TRANSACTIONS, Bytes.wrap(key.array()), value);
    }
}
