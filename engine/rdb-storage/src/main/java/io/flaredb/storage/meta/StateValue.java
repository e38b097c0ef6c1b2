package io.flaredb.storage.meta;

import io.flaredb.storage.DataCorruptionException;
import java.nio.ByteBuffer;
import java.util.UUID;

/**
 * Encodes and decodes the values of the {@code raft_state} column family. {@link StateKey}
 * documents the layouts.
 */
public final class StateValue {
    private static final int IDENTITY_BYTES = 1 + 4 * Long.BYTES;

    private StateValue() {}

    public static byte[] ofU32(int value) {
        return ByteBuffer.allocate(Integer.BYTES).putInt(value).array();
    }

    public static int toU32(StateKey key, byte[] stored) {
        checkSize(key, stored, Integer.BYTES);
        return ByteBuffer.wrap(stored).getInt();
    }

    public static byte[] ofU64(long value) {
        return ByteBuffer.allocate(Long.BYTES).putLong(value).array();
    }

    public static long toU64(StateKey key, byte[] stored) {
        checkSize(key, stored, Long.BYTES);
        return ByteBuffer.wrap(stored).getLong();
    }

    public static byte[] ofIdentity(StoreIdentity identity) {
        return ByteBuffer.allocate(IDENTITY_BYTES)
                .put(roleCode(identity.role()))
                .putLong(identity.uuid().getMostSignificantBits())
                .putLong(identity.uuid().getLeastSignificantBits())
                .putLong(identity.clusterId())
                .putLong(identity.storeId())
                .array();
    }

    public static StoreIdentity toIdentity(byte[] stored) {
        checkSize(StateKey.IDENTITY, stored, IDENTITY_BYTES);
        ByteBuffer in = ByteBuffer.wrap(stored);
        return new StoreIdentity(
                roleOf(in.get()), new UUID(in.getLong(), in.getLong()), in.getLong(), in.getLong());
    }

    private static byte roleCode(ProcessRole role) {
        return switch (role) {
            case PLACEMENT_DRIVER -> 1;
            case STORE -> 2;
        };
    }

    private static ProcessRole roleOf(byte code) {
        for (ProcessRole role : ProcessRole.values()) {
            if (roleCode(role) == code) {
                return role;
            }
        }
        throw new DataCorruptionException("the stored identity has the unknown role " + code);
    }

    private static void checkSize(StateKey key, byte[] stored, int sizeBytes) {
        if (stored.length != sizeBytes) {
            throw new DataCorruptionException(
                    "%s of region %s is stored in %d bytes instead of %d"
                            .formatted(key.kind(), key.region(), stored.length, sizeBytes));
        }
    }
}
