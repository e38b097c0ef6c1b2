package io.flaredb.storage.buffer;

import io.flaredb.storage.ColumnFamily;
import java.util.Map;

/**
 * Encodes entries in RocksDB's {@code WriteBatch} format. The {@code WriteBatch} methods produce
 * the same bytes, but make one JNI call per entry, which costs three times as much as all the other
 * work.
 *
 * <pre>
 * [sequence number u64, set by RocksDB][n u32] n x
 *       [1]        [key][value]     a put in column family 0
 *       [5][family][key][value]     a put in another column family
 *       [0]        [key]            a delete in column family 0
 *       [4][family][key]            a delete in another column family
 * </pre>
 *
 * <p>Keys and values are length-prefixed. Lengths and column family IDs are varints, and the other
 * numbers are little-endian. See RocksDB's db/write_batch.cc. The format is stable because the WAL
 * also uses it.
 */
final class WriteBatchEncoder {
    private static final byte DELETION = 0;
    private static final byte PUT = 1;
    private static final byte IN_FAMILY = 4; // added to the tag for other column families

    private static final int COUNT_AT = Long.BYTES;
    private static final int HEADER_BYTES = COUNT_AT + Integer.BYTES;
    private static final int VARINT_BITS = 7;
    private static final int VARINT_MORE = 1 << VARINT_BITS;

    private final byte[] bytes;
    private int end = HEADER_BYTES;

    private WriteBatchEncoder(int size) {
        bytes = new byte[size];
    }

    /**
     * Encodes a batch.
     *
     * @param addresses the entries to encode, in batch order
     * @param ascending the same addresses in memory order, which is faster to read
     * @param ids RocksDB's column family IDs
     * @throws ArithmeticException if the batch does not fit in an array
     */
    static byte[] of(
            EntryArena arena, int[] addresses, int[] ascending, Map<ColumnFamily, Integer> ids) {
        WriteBatchEncoder batch = new WriteBatchEncoder(size(arena, ascending, ids));
        for (int i = 0; i < Integer.BYTES; i++) {
            batch.bytes[COUNT_AT + i] = (byte) (addresses.length >>> (i * Byte.SIZE));
        }
        for (int address : addresses) {
            batch.add(arena, address, id(arena.family(address), ids));
        }
        return batch.bytes;
    }

    private static int size(EntryArena arena, int[] addresses, Map<ColumnFamily, Integer> ids) {
        long size = HEADER_BYTES;
        for (int address : addresses) {
            int id = id(arena.family(address), ids);
            size += 1 + (id == 0 ? 0 : varintSize(id)) + sizeWithLength(arena.keySize(address));
            size += arena.isDeleted(address) ? 0 : sizeWithLength(arena.valueSize(address));
        }
        return Math.toIntExact(size);
    }

    private static int id(ColumnFamily family, Map<ColumnFamily, Integer> ids) {
        Integer id = ids.get(family);
        if (id == null) {
            throw new IllegalArgumentException("no column family " + family.familyName());
        }
        return id;
    }

    private static int sizeWithLength(int length) {
        return varintSize(length) + length;
    }

    private static int varintSize(int value) {
        int bits = Integer.SIZE - Integer.numberOfLeadingZeros(value | 1);
        return (bits + VARINT_BITS - 1) / VARINT_BITS;
    }

    private void add(EntryArena arena, int address, int id) {
        byte kind = arena.isDeleted(address) ? DELETION : PUT;
        if (id == 0) {
            bytes[end++] = kind;
        } else {
            bytes[end++] = (byte) (kind + IN_FAMILY);
            addVarint(id);
        }
        int keySize = arena.keySize(address);
        addVarint(keySize);
        System.arraycopy(arena.chunk(address), EntryArena.keyAt(address), bytes, end, keySize);
        end += keySize;
        if (kind == PUT) {
            int valueSize = arena.valueSize(address);
            addVarint(valueSize);
            arena.copyValue(address, bytes, end);
            end += valueSize;
        }
    }

    private void addVarint(int value) {
        int rest = value;
        while (rest >= VARINT_MORE) {
            bytes[end++] = (byte) (rest | VARINT_MORE);
            rest >>>= VARINT_BITS;
        }
        bytes[end++] = (byte) rest;
    }
}
