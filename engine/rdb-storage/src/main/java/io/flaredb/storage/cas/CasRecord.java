package io.flaredb.storage.cas;

import io.flaredb.bytes.Bytes;
import io.flaredb.bytes.ExpiryLimits;
import io.flaredb.storage.ColumnFamily;
import io.flaredb.storage.DataCorruptionException;
import java.nio.ByteBuffer;
import java.util.Arrays;
import org.jspecify.annotations.Nullable;

/**
 * Encodes and decodes the stored value of a CAS key, and its entry in the expiry index. All numbers
 * are big-endian.
 *
 * <pre>
 * permanent key   [u64 version, not 0][value]
 * expiring key    [u64 0][u64 version, not 0][expiry][value]
 * stub            [u64 0][u64 version, not 0][u8 3][u32 value size][expiry, if any]
 * index entry     [expiry]
 *
 * expiry          [u8 1][u64 deadline in region time, ms] or [u8 2][lease ID, 16 bytes]
 * </pre>
 */
public final class CasRecord {
    /** The maximum number of bytes that precede the value, or that a stub has. */
    public static final int MAX_HEADER_BYTES =
            2 * Long.BYTES + 1 + Integer.BYTES + 1 + ExpiryLimits.LEASE_ID_BYTES;

    /** A record with a longer value is stored in {@link ColumnFamily#LARGE_CAS}. */
    public static final int MAX_INLINE_BYTES = 16 * 1024;

    private static final byte DEADLINE = 1;
    private static final byte ATTACHED = 2;
    private static final byte STUB = 3;

    private CasRecord() {}

    public static byte[] encode(CasValue record) {
        byte[] value = record.value().unsafeArray();
        KeyExpiry expiry = record.expiry();
        ByteBuffer out = ByteBuffer.allocate(headerSize(expiry) + value.length);
        if (expiry == null) {
            out.putLong(record.version());
        } else {
            putExpiry(out.putLong(0).putLong(record.version()), expiry);
        }
        return out.put(value).array();
    }

    /** Encodes the stub that takes the place of a large record. */
    static byte[] encodeStub(CasHeader header) {
        ByteBuffer out = ByteBuffer.allocate(MAX_HEADER_BYTES);
        out.putLong(0).putLong(header.version()).put(STUB).putInt(header.largeValueBytes());
        if (header.expiry() != null) {
            putExpiry(out, header.expiry());
        }
        return Arrays.copyOf(out.array(), out.position());
    }

    public static boolean isStub(byte[] stored) {
        return stored.length > 2 * Long.BYTES
                && stored[2 * Long.BYTES] == STUB
                && longAt(stored, 0) == 0;
    }

    /** Returns the size of a record's entry in {@link ColumnFamily#CAS}. */
    static int inlineSize(CasValue record) {
        CasHeader header = CasHeader.of(record);
        return header.isLarge()
                ? encodeStub(header).length
                : headerSize(record.expiry()) + record.value().size();
    }

    /**
     * Decodes a stored value.
     *
     * @throws DataCorruptionException if {@code stored} is a stub or has no valid header
     */
    public static CasValue decode(Bytes key, byte[] stored) {
        CasHeader header = header(key, stored);
        if (header.isLarge()) {
            throw corrupt(key, ColumnFamily.CAS, "value");
        }
        byte[] value = Arrays.copyOfRange(stored, headerSize(header.expiry()), stored.length);
        return new CasValue(header.version(), Bytes.wrap(value), header.expiry());
    }

    /**
     * Decodes only the version and expiry.
     *
     * @param stored the stored value, or at least its first {@link #MAX_HEADER_BYTES} bytes
     * @throws DataCorruptionException if {@code stored} has no valid header
     */
    public static CasHeader header(Bytes key, byte[] stored) {
        long version = longAt(stored, 0);
        if (version != 0) {
            return new CasHeader(version, null);
        }
        version = longAt(stored, Long.BYTES);
        if (version == 0) {
            throw corrupt(key, ColumnFamily.CAS, "version");
        }
        ByteBuffer in = ByteBuffer.wrap(stored).position(2 * Long.BYTES);
        if (!isStub(stored)) {
            return new CasHeader(version, getExpiry(key, ColumnFamily.CAS, in));
        }
        in.get();
        int size = in.remaining() < Integer.BYTES ? 0 : in.getInt();
        if (size <= 0) {
            throw corrupt(key, ColumnFamily.CAS, "value size");
        }
        return new CasHeader(
                version, in.hasRemaining() ? getExpiry(key, ColumnFamily.CAS, in) : null, size);
    }

    /** Returns the number of bytes that precede the value of a key with this expiry. */
    private static int headerSize(@Nullable KeyExpiry expiry) {
        return expiry == null ? Long.BYTES : 2 * Long.BYTES + sizeOf(expiry);
    }

    /** Encodes an entry of the expiry index. */
    public static byte[] encodeIndexEntry(KeyExpiry expiry) {
        return putExpiry(ByteBuffer.allocate(sizeOf(expiry)), expiry).array();
    }

    /**
     * Decodes an entry of the expiry index.
     *
     * @throws DataCorruptionException if {@code stored} is not a valid entry
     */
    public static ExpiryEntry decodeIndexEntry(Bytes key, byte[] stored) {
        KeyExpiry expiry = getExpiry(key, ColumnFamily.EXPIRY, ByteBuffer.wrap(stored));
        if (stored.length != sizeOf(expiry)) {
            throw corrupt(key, ColumnFamily.EXPIRY, "valid expiry");
        }
        return new ExpiryEntry(key, expiry);
    }

    /** Returns 0 if the array is too short. */
    private static long longAt(byte[] stored, int offset) {
        return stored.length < offset + Long.BYTES ? 0 : ByteBuffer.wrap(stored).getLong(offset);
    }

    private static int sizeOf(KeyExpiry expiry) {
        return 1
                + (expiry instanceof KeyExpiry.Deadline ? Long.BYTES : ExpiryLimits.LEASE_ID_BYTES);
    }

    private static ByteBuffer putExpiry(ByteBuffer out, KeyExpiry expiry) {
        return switch (expiry) {
            case KeyExpiry.Deadline(long millis) -> out.put(DEADLINE).putLong(millis);
            case KeyExpiry.Attached(Bytes leaseId) -> out.put(ATTACHED).put(leaseId.unsafeArray());
        };
    }

    private static KeyExpiry getExpiry(Bytes key, ColumnFamily family, ByteBuffer in) {
        byte kind = in.hasRemaining() ? in.get() : 0;
        if (kind == DEADLINE && in.remaining() >= Long.BYTES) {
            long millis = in.getLong();
            if (millis >= 0) {
                return new KeyExpiry.Deadline(millis);
            }
        } else if (kind == ATTACHED && in.remaining() >= ExpiryLimits.LEASE_ID_BYTES) {
            byte[] leaseId = new byte[ExpiryLimits.LEASE_ID_BYTES];
            in.get(leaseId);
            return new KeyExpiry.Attached(Bytes.wrap(leaseId));
        }
        throw corrupt(key, family, "valid expiry");
    }

    private static DataCorruptionException corrupt(Bytes key, ColumnFamily family, String field) {
        return new DataCorruptionException(
                "the entry of key %s in column family %s has no %s"
                        .formatted(key, family.familyName(), field));
    }
}
