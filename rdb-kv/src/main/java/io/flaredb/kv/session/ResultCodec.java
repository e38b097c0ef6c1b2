package io.flaredb.kv.session;

import io.flaredb.kv.command.CommandResult;
import io.flaredb.storage.DataCorruptionException;
import java.nio.ByteBuffer;
import java.util.ArrayList;
import java.util.List;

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
 * </pre>
 */
final class ResultCodec {
    private static final byte WRITTEN = 1;
    private static final byte SWAPPED = 2;
    private static final byte CONFLICT = 3;
    private static final byte BATCH_SWAPPED = 4;
    private static final byte BATCH_CONFLICT = 5;
    private static final byte FENCED = 6;

    // Shared by all records, so that a plain write allocates no array. Must not be modified.
    private static final byte[] ENCODED_WRITTEN = {WRITTEN};
    private static final byte[] ENCODED_FENCED = {FENCED};

    private ResultCodec() {}

    static byte[] fenced() {
        return ENCODED_FENCED;
    }

    static boolean isFenced(byte[] stored) {
        return stored[0] == FENCED;
    }

    static byte[] encode(CommandResult outcome) {
        return switch (outcome) {
            case CommandResult.Written _ -> ENCODED_WRITTEN;
            case CommandResult.Swapped(long version) -> of(SWAPPED, List.of(version));
            case CommandResult.Conflict conflict ->
                    of(CONFLICT, List.of(conflict.currentVersion()));
            case CommandResult.BatchSwapped(List<Long> versions) -> of(BATCH_SWAPPED, versions);
            case CommandResult.BatchConflict(List<Long> versions) -> of(BATCH_CONFLICT, versions);
        };
    }

    private static byte[] of(byte kind, List<Long> versions) {
        ByteBuffer out = ByteBuffer.allocate(1 + versions.size() * Long.BYTES).put(kind);
        versions.forEach(out::putLong);
        return out.array();
    }

    /**
     * Decodes a result.
     *
     * @throws DataCorruptionException if the bytes are not a valid result
     */
    static CommandResult decode(byte[] stored) {
        ByteBuffer in = ByteBuffer.wrap(stored);
        byte kind = in.get();
        List<Long> versions = new ArrayList<>(in.remaining() / Long.BYTES);
        while (in.remaining() >= Long.BYTES) {
            versions.add(in.getLong());
        }
        return switch (kind) {
            case WRITTEN -> new CommandResult.Written();
            case SWAPPED -> new CommandResult.Swapped(only(versions));
            case CONFLICT -> new CommandResult.Conflict(only(versions), null);
            case BATCH_SWAPPED -> new CommandResult.BatchSwapped(versions);
            case BATCH_CONFLICT -> new CommandResult.BatchConflict(versions);
            default -> throw corrupt();
        };
    }

    private static long only(List<Long> versions) {
        if (versions.size() != 1) {
            throw corrupt();
        }
        return versions.getFirst();
    }

    static DataCorruptionException corrupt() {
        return new DataCorruptionException(
                "a deduplication record in column family requests is corrupt", null);
    }
}
